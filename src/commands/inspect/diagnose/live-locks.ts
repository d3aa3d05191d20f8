/** Reads what an early release depends on, for the locks that have lost a leader. */
import type { KubeClient } from '../../../api-server/client.ts';
import { KubeError } from '../../../api-server/errors.ts';
import { podReportOf } from '../../../api-server/pod-reports.ts';
import { describedLock, type LockRef, type LockState } from '../../../core/lock.ts';
import type { Loss } from '../../../reports/diagnosis/evidence.ts';
import { failoverRole } from '../../../reports/diagnosis/remedy/early-release.ts';
import type { LiveLock, ReleaseSetup } from '../../../reports/diagnosis/remedy/subject.ts';
import { olderKindOf } from '../../../enforcement/failover/dual-lock.ts';
import { suspensionPlace } from '../../../enforcement/judge/suspension.ts';
import { textAt } from '../../../core/locks/json.ts';
import { readObject } from '../cluster/installation.ts';
import { requirePolicies } from '../cluster/policies.ts';
import { lacksReleaseRight, readReleaseStop } from '../cluster/release-obstacles.ts';
import type { ClusterEvidence } from './cluster.ts';
import { forEach } from './for-each.ts';

/** LIMIT: each namespace takes eight requests. The remedies in further ones say that their policies were not read. */
const namespacesMax = 100;

export async function readLiveLocks(
  { client, ownNamespace }: { readonly client: KubeClient; readonly ownNamespace: string },
  cluster: ClusterEvidence,
): Promise<(loss: Loss) => LiveLock | null> {
  const lost = cluster.losses().filter(({ lock }) => cluster.holders.has(lock));
  const namespaces = new Set(lost.map(({ lock }) => describedLock(lock).namespace));
  const setups = new Map<string, ReleaseSetup | null>();
  await forEach([...namespaces].slice(0, namespacesMax), async (namespace) =>
    setups.set(namespace, await readSetup(client, ownNamespace, namespace)),
  );

  const stateOf = (lock: LockRef): LockState | null => cluster.locks.get(lock)?.last?.state ?? null;
  return (loss) => {
    const lock = describedLock(loss.lock);
    const state = stateOf(lock);
    const setup = setups.get(lock.namespace) ?? null;
    return state && { state, olderKind: olderKindOf(lock, stateOf), holder: holderOf(cluster, loss), setup };
  };
}

function holderOf(cluster: ClusterEvidence, loss: Loss): LiveLock['holder'] {
  const object = cluster.candidateOf({ ...loss, pod: null, holder: null })?.pod;
  const report = podReportOf(object, false);
  if (report === null) return null;
  const pod = { namespace: textAt(object, 'metadata', 'namespace'), name: report.name, uid: report.uid };
  return { pod, report, isSeen: cluster.locks.get(describedLock(loss.lock))?.holderPod()?.uid === pod.uid };
}

/** Null if it cannot be read. The diagnosis is still useful then, and its remedy promises nothing. */
async function readSetup(
  client: KubeClient,
  ownNamespace: string,
  namespace: string,
): Promise<ReleaseSetup | null> {
  const exists = async (path: string): Promise<boolean> => (await readObject(client, path)).kind === 'found';
  try {
    const [{ store, statuses }, isSuspended, hasRoleBinding] = await Promise.all([
      requirePolicies(client, namespace, ownNamespace),
      exists(suspensionPlace(ownNamespace).path),
      exists(`/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings/${failoverRole}`),
    ]);
    const obstacle = await readReleaseStop({ client, ownNamespace, isSuspended }, namespace);
    return { policies: store, obstacle, lacksRight: lacksReleaseRight(statuses, namespace), hasRoleBinding };
  } catch (error) {
    if (error instanceof KubeError) return null;
    throw error;
  }
}
