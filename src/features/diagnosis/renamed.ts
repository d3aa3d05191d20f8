/**
 * Decides why pods of one workload hold different locks: because a rollout renamed the lock, which gives two leaders, or because the pods
 * are shards with one lock each. Pure.
 */
import { arePodsOfDifferentReplicaSets } from './abandoned.ts';

/** A pod that holds locks, with the pods of the same workload that held those locks before it. */
export interface HolderPodWithEarlierHolders {
  readonly pod: string;
  readonly earlierPods: readonly string[];
}

/**
 * Whether a rollout has renamed a lock: the two holders belong to different revisions of a Deployment, and neither revision has held the
 * other's lock. Shards, in contrast, hand their locks on from one revision to the next.
 */
export function wasLockRenamedByRollout(
  a: HolderPodWithEarlierHolders,
  b: HolderPodWithEarlierHolders,
): boolean {
  const keepsOut = (
    { earlierPods }: HolderPodWithEarlierHolders,
    { pod }: HolderPodWithEarlierHolders,
  ): boolean => earlierPods.every((each) => arePodsOfDifferentReplicaSets(each, pod));
  return arePodsOfDifferentReplicaSets(a.pod, b.pod) && keepsOut(a, b) && keepsOut(b, a);
}
