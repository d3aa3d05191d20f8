/**
 * Tests whether lockwarden's ServiceAccount is *confined*: whether an admission policy, called the limits, restricts what it may write. The
 * command impersonates the account instead of trusting the replicas' report, which a stolen token could forge.
 */
import type { KubeConfig } from '@kubernetes/client-node';
import {
  checkConfinement,
  checkParamKinds,
  limitsLoadedWithinMs,
  limitsName,
  withoutLimits,
  type Confinement,
} from '../../../features/stand-in/confinement.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError, nullOnKubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import { withImpersonation } from '../../../kube-client/impersonation.ts';
import type { KubeObject } from '../../../kube-client/objects.ts';
import { get } from '../../../kube-client/requests.ts';
import { admissionPolicies, admissionPolicyBindings } from '../../../kube-client/resources.ts';
import type { ClusterReader } from './cluster-reader.ts';
import { ageMsOf } from '../snapshot/write-age.ts';
import { deploymentPlace } from './installation.ts';

const stillLoading: Confinement = {
  state: 'Unknown',
  why: `the admission policy ${limitsName} has just been written, and the API servers may still be loading it`,
};

/** Checks whether the replicas' ServiceAccount is confined. Null if the Deployment cannot be read, or names no account. */
export async function readConfinement(
  reading: ClusterReader,
  config: KubeConfig,
): Promise<Confinement | null> {
  const { client, ownNamespace } = reading;
  const deployment = await nullOnKubeError(get(client, deploymentPlace(ownNamespace)));
  const name = deployment?.spec?.template?.spec?.serviceAccountName;
  if (name === undefined) return null;
  const user = `system:serviceaccount:${ownNamespace}:${name}`;
  const nowMs = reading.time().dateMs;
  const result = await resultOrKubeError(
    withImpersonation(config, { user, groups: [] }, async (account) => {
      const found = await checkConfinement(account, ownNamespace);
      return found.state === 'Confined' ? ((await checkParamKinds(account, ownNamespace)) ?? found) : found;
    }),
  );
  if (result === withoutLimits) return mayBeLoading(await readLimits(client), nowMs) ? stillLoading : result;
  if (!(result instanceof KubeError)) return result;
  if ((await readLimits(client)).includes(null)) return withoutLimits;
  const isDenied = result.missing?.verb === 'impersonate';
  const advice = 'you may not impersonate it; ask an administrator to run this command';
  return { state: 'Unknown', why: isDenied ? advice : result.message };
}

/** The limits' admission policy and its binding. Null stands for one that does not exist. */
type Limits = readonly (KubeObject | KubeError | null)[];

function readLimits(client: KubeClient): Promise<Limits> {
  const places = [admissionPolicies, admissionPolicyBindings].map((each) => ({ ...each, name: limitsName }));
  return Promise.all(places.map((place) => resultOrKubeError(get<KubeObject>(client, place))));
}

/** Whether both objects exist, and an installation or an upgrade has only just written one of them. */
function mayBeLoading(limits: Limits, nowMs: number): boolean {
  if (limits.includes(null)) return false;
  return limits.some(
    (each) => !(each instanceof KubeError) && ageMsOf(each, { nowMs }) < limitsLoadedWithinMs,
  );
}
