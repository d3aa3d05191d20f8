/**
 * Gives the advice of `diagnose` the present state of each lock that has lost a leader: its content, its holder's pod, and the policies and
 * permissions that decide whether lockwarden may release it early.
 */
import type { KubeClient } from '../../../kube-client/client.ts';
import { podProcessesOf } from '../../../kube-client/pod-reports.ts';
import { roleBindings } from '../../../kube-client/resources.ts';
import { parseLockRef, type LockRef, type LockState } from '../../../core/lock.ts';
import { readReleaseStop } from '../../failover/stop.ts';
import { readStoredSuspensions } from '../../../inspect/cluster/reading/suspensions.ts';
import { failoverClusterRoleName } from '../../diagnosis/remedies/early-release.ts';
import type { CurrentLockInCluster, ReleaseSetup } from '../../diagnosis/remedies/inputs.ts';
import { readIfPermitted } from '../../../inspect/cluster/reading/installation.ts';
import { loadPolicies } from '../../../inspect/cluster/reading/policies.ts';
import type { ClusterEvidenceReader } from './cluster.ts';
import { forEachConcurrently } from './for-each.ts';
import { isReleaseDenied } from '../../../inspect/cluster/snapshot/loaded-policies.ts';
import { nullOnErrorKind, nullOnKubeError } from '../../../kube-client/errors.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import { dualLockKindOf } from '../../../core/locks/dual-lock.ts';

/**
 * LIMIT: the policies of at most this many namespaces are read, because each takes nine requests. For further namespaces, the advice says
 * that their policies were not read.
 */
const namespacesMax = 100;

/** Resolves to a function that gives the present state of a lost lock, with its holder's pod and its policies. */
export async function readLiveLocks(
  { client, ownNamespace }: { readonly client: KubeClient; readonly ownNamespace: string },
  cluster: ClusterEvidenceReader,
): Promise<(loss: LockLoss) => CurrentLockInCluster | null> {
  const lost = cluster.losses().filter(({ lock }) => cluster.holders.has(lock));
  const namespaces = new Set(lost.map(({ lock }) => parseLockRef(lock).namespace));
  const setups = new Map<string, ReleaseSetup | null>();
  await forEachConcurrently([...namespaces].slice(0, namespacesMax), async (namespace) =>
    setups.set(namespace, await nullOnKubeError(readSetup(client, ownNamespace, namespace))),
  );

  const stateOf = (lock: LockRef): LockState | null => cluster.locks.get(lock)?.last?.state ?? null;
  return (loss) => {
    const lock = parseLockRef(loss.lock);
    const state = stateOf(lock);
    const setup = setups.get(lock.namespace) ?? null;
    const holder = holderPodIn(cluster, loss);
    return state && { state, olderKind: dualLockKindOf(lock, stateOf), holder, setup };
  };
}

function holderPodIn(cluster: ClusterEvidenceReader, loss: LockLoss): CurrentLockInCluster['holder'] {
  const object = cluster.candidateOf({ ...loss, pod: null, holder: null })?.pod;
  const report = podProcessesOf(object);
  if (report === null) return null;
  const pod = { namespace: object?.metadata?.namespace ?? '', name: report.name, uid: report.uid };
  return { pod, report, isSeen: cluster.locks.get(parseLockRef(loss.lock))?.holderPod()?.uid === pod.uid };
}

/**
 * Reads whether lockwarden may release dead holders' locks early in a namespace. Null if the policies cannot be read; the advice then
 * promises no early release.
 *
 * @throws KubeError
 */
async function readSetup(
  client: KubeClient,
  ownNamespace: string,
  namespace: string,
): Promise<ReleaseSetup | null> {
  const [policies, stored, failoverBinding] = await Promise.all([
    loadPolicies({ client, namespace, ownNamespace }, { isOfOneNamespace: true }),
    readStoredSuspensions(client, ownNamespace, namespace).catch(nullOnErrorKind('forbidden')),
    readIfPermitted(client, { ...roleBindings, namespace, name: failoverClusterRoleName }),
  ]);
  if (policies.errors.length > 0) return null;
  const isSuspended = stored?.some(({ suspension }) => (suspension.namespace ?? namespace) === namespace);
  const obstacle = isSuspended
    ? 'lockwarden is suspended'
    : await nullOnKubeError(readReleaseStop(client, ownNamespace, namespace));
  return {
    policies: policies.store,
    obstacle,
    lacksPermission: isReleaseDenied(policies, namespace),
    hasRoleBinding: failoverBinding.kind === 'found',
  };
}
