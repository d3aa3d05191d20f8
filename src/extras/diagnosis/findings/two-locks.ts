/** Finds a rollout that has renamed the lock, so that the old and the new revision each have a leader. Pure. */
import { containersOf } from '../../../kube-client/pod-reports.ts';
import { parseLockRef } from '../../../core/lock.ts';
import { containsNodeName, containsPodName } from '../../../core/holder/pod-names.ts';
import { wasLockRenamed, type HolderSuccession } from '../evidence/renamed.ts';
import { workloadNameOf, type WorkloadPod } from '../../../inspect/cluster/snapshot/pods/workloads.ts';
import type { FetchedPod } from './replica-findings.ts';

export interface HeldLock {
  readonly lock: string;
  readonly createdMs: number;
  readonly leader: WorkloadPod;
  /** The other pods of the workload that held the lock earlier, as `NAMESPACE/NAME`. */
  readonly earlierPods: readonly string[];
}

/**
 * Describes a rollout that has renamed the lock, if that seems to have happened. `newer` is the suspected new lock, `held` has all locks
 * that the workload holds, and `replicas` has its pods.
 */
export function describeRenamedLock(
  newer: HeldLock,
  held: readonly HeldLock[],
  replicas: readonly FetchedPod[],
): string | undefined {
  const { own = [], older = [] } = Object.groupBy(held, ({ leader }) =>
    leader.name === newer.leader.name ? 'own' : 'older',
  );
  // With more than two leading pods, the locks are probably shards.
  const leaders = new Set([newer, ...older].map(({ leader }) => leader.name));
  const [newPod, oldPod, third] = [...leaders].map((name) => replicas.find((each) => each.name === name));
  if (newPod === undefined || oldPod === undefined || third !== undefined) return undefined;
  const rolledOutMs = Math.min(
    ...replicas.filter(({ revision }) => revision === newPod.revision).map(({ createdMs }) => createdMs),
  );
  const isNew = own.every(({ createdMs }) => createdMs >= rolledOutMs);
  const isOld = older.every(({ createdMs }) => createdMs <= newer.createdMs);
  // The new lock may belong to a new sidecar with its own election.
  const hasNewContainer = containerCount(newPod) > containerCount(oldPod);
  if (!isNew || !isOld || hasNewContainer || isPerPodLock(newer, newPod)) return undefined;
  if (!wasLockRenamed(successionOf(newPod, own), successionOf(oldPod, older))) return undefined;
  const others = older.map(({ lock }) => lock).join(' and ');
  return `${workloadNameOf(newPod.name, newPod.object)} seems to have two leaders, because a rollout has changed its lock: the new pod ${newPod.name} holds this one, and the old pod ${oldPod.name} holds ${others}`;
}

function successionOf({ pod }: WorkloadPod, locks: readonly HeldLock[]): HolderSuccession {
  return { pod, earlierPods: locks.flatMap(({ earlierPods }) => earlierPods) };
}

function containerCount({ object }: FetchedPod): number {
  return containersOf(object).length;
}

/** Whether a lock is named after its holder's pod or node. Some programs keep one Lease per pod or node, and those are not elections. */
function isPerPodLock({ lock }: HeldLock, { name, object }: FetchedPod): boolean {
  const ofLock = parseLockRef(lock).name;
  return containsPodName(ofLock, name) || containsNodeName(ofLock, object.spec?.nodeName ?? '');
}
