/** Finds a rollout that has renamed the lock, so that the old and the new revision each have a leader. Pure. */
import { parseLockRef } from '../../../../core/lock.ts';
import { identityContainsNodeName, identityContainsPodName } from '../../../../core/pod-names.ts';
import {
  wasLockRenamedByRollout,
  type HolderPodWithPredecessors,
} from '../../../../reports/diagnosis/renamed.ts';
import { workloadNameOf, type WorkloadPod } from '../pods/workloads.ts';
import type { WorkloadPodWithObject } from './replica-findings.ts';

/** A lock that a pod holds and renews. */
export interface LockWithLeader {
  readonly lock: string;
  readonly createdMs: number;
  readonly leader: WorkloadPod;
  /** The replicas that held it before, as `NAMESPACE/NAME`. */
  readonly earlierPods: readonly string[];
}

/**
 * Describes a rollout that has renamed the lock. `led` has all locks of the workload whose pod holds `newer`, and `replicas` has its pods.
 */
export function describeRenamedLock(
  newer: LockWithLeader,
  led: readonly LockWithLeader[],
  replicas: readonly WorkloadPodWithObject[],
): string | undefined {
  const { own = [], older = [] } = Object.groupBy(led, ({ leader }) =>
    leader.name === newer.leader.name ? 'own' : 'older',
  );
  // Shards are spread over more pods than two.
  const [newPod, oldPod, third] = [...new Set([newer, ...older].map(({ leader }) => leader.name))].map(
    (name) => replicas.find((each) => each.name === name),
  );
  if (newPod === undefined || oldPod === undefined || third !== undefined) return undefined;
  const rolledOutMs = Math.min(
    ...replicas.filter(({ revision }) => revision === newPod.revision).map(({ createdMs }) => createdMs),
  );
  const isNew = own.every(({ createdMs }) => createdMs >= rolledOutMs);
  const isOld = older.every(({ createdMs }) => createdMs <= newer.createdMs);
  // A new sidecar brings its own election.
  const hasNewContainer = containersOf(newPod) > containersOf(oldPod);
  if (!isNew || !isOld || hasNewContainer || isOwnLock(newer, newPod)) return undefined;
  if (!wasLockRenamedByRollout(successionOf(newPod, own), successionOf(oldPod, older))) return undefined;
  const others = older.map(({ lock }) => lock).join(' and ');
  return `${workloadNameOf(newPod.name, newPod.object)} seems to have two leaders, because a rollout has changed its lock: the new pod ${newPod.name} holds this one, and the old pod ${oldPod.name} holds ${others}`;
}

function successionOf({ pod }: WorkloadPod, locks: readonly LockWithLeader[]): HolderPodWithPredecessors {
  return { pod, earlierPods: locks.flatMap(({ earlierPods }) => earlierPods) };
}

function containersOf({ object }: WorkloadPodWithObject): number {
  return object.spec?.containers?.length ?? 0;
}

/** Whether a Lease is named after its pod or node. Some programs keep one for each, and those are no elections. */
function isOwnLock({ lock }: LockWithLeader, { name, object }: WorkloadPodWithObject): boolean {
  const ofLock = parseLockRef(lock).name;
  return (
    identityContainsPodName(ofLock, name) || identityContainsNodeName(ofLock, object.spec?.nodeName ?? '')
  );
}
