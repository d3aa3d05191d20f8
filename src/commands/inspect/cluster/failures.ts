/** Reads which tasks fail at the replicas, and why. */
import type { KubeClient, KubeRequest } from '../../../api-server/client.ts';
import { KubeError, nullIf } from '../../../api-server/errors.ts';
import { patchConfigMap } from '../../../api-server/patch-config-map.ts';
import { doubtAboutSettings, ownDryRun, type Failure } from '../../../enforcement/judge/failures.ts';
import { at, listAt, textAt, type JsonObject } from '../../../core/locks/json.ts';
import { isStoppedByOthers } from '../../../stored/own-objects.ts';
import { living, presenceLabels, presenceName, readReplicas } from '../../../stored/presence.ts';
import { objectOf, readObject } from './installation.ts';
import { bindingPath, namespaceOfService } from './own-namespace.ts';

interface Known {
  readonly namespace: string;
  readonly configuration: JsonObject | null;
  /** The failures in a replica's answer to the canary. Null if the command got no such answer. */
  readonly answered: readonly Failure[] | null;
  /** The time of the slowest API server. */
  readonly nowMs: number;
}

export interface FailureReading {
  /** One for each replica and task. */
  readonly failures: readonly Failure[];
  /** Why a claim of protection may be wrong all the same; null if it is certain. */
  readonly doubt: string | null;
}

/** @throws KubeError */
export async function readFailures(client: KubeClient, known: Known): Promise<FailureReading> {
  const { namespace, configuration, answered, nowMs } = known;
  const [roster, unbound] = await Promise.all([
    readObject(client, `/api/v1/namespaces/${namespace}/configmaps/${presenceName}`),
    lostBinding(client, configuration),
  ]);
  const listed = readReplicas(objectOf(roster));
  const replicas = living(listed, nowMs);
  const all = [...unbound, ...replicas.flatMap((each) => each.failures ?? []), ...(answered ?? [])];
  const failures = [...new Map(all.map((each) => [`${each.replica} ${each.task}`, each])).values()];
  const doubt = doubtAboutSettings(failures);
  if (doubt !== null || answered !== null || replicas.length > 0) return { failures, doubt };
  const unknown = 'whether the replicas work is not known';
  if (roster.kind === 'refused') return { failures, doubt: `${unknown}: ${roster.why}` };
  const silent = `${unknown}: none has written \`configmap/${presenceName}\` lately, and the canary could not be tried`;
  // A standalone process keeps no list.
  return { failures, doubt: listed.length > 0 ? silent : null };
}

/** A second installation takes the ClusterRoleBinding from the first. The replicas notice that they lack rights, but cannot see why. */
async function lostBinding(
  client: KubeClient,
  configuration: JsonObject | null,
): Promise<readonly Failure[]> {
  const serving = namespaceOfService(configuration);
  if (serving === null) return [];
  const subjects = listAt(objectOf(await readObject(client, bindingPath)), 'subjects');
  const account = subjects.find((each) => textAt(each, 'kind') === 'ServiceAccount');
  if (account === undefined || subjects.some((each) => textAt(each, 'namespace') === serving)) return [];
  // Another binding may grant the same rights.
  const spec = {
    user: `system:serviceaccount:${serving}:${textAt(account, 'name')}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${serving}`, 'system:authenticated'],
    resourceAttributes: { verb: 'get', resource: 'pods' },
  };
  const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews';
  const review = await client.request({ method: 'POST', path, body: { spec } }).catch(nullIf('forbidden'));
  if (at(review?.body, 'status', 'allowed') !== false) return [];
  const reason = `the ClusterRoleBinding \`lockwarden\` is for the namespace \`${textAt(account, 'namespace')}\`, as after a second installation; repeat the command that installed lockwarden in \`${serving}\``;
  return [{ replica: 'every replica', task: 'PodLookups', reason }];
}

/** A replica that can neither write its report nor answer the canary has no way to say why. A dry run of that write may meet the same cause. */
export async function tryReport(client: KubeClient, namespace: string): Promise<readonly Failure[]> {
  const request = (sent: KubeRequest) => client.request({ ...sent, query: { dryRun: 'All' } });
  try {
    await patchConfigMap({ request }, { namespace, name: presenceName, labels: presenceLabels }, {});
    return [];
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    // The user's own rights say nothing about the replicas.
    const isAboutNamespace = error.missing === null && /quota|being terminated/u.test(error.message);
    const isCause = isAboutNamespace || isStoppedByOthers(error.message);
    return isCause ? [{ replica: ownDryRun, task: 'ReplicaReports', reason: error.message }] : [];
  }
}
