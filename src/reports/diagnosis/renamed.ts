/** Tells a lock that a rollout has renamed from the locks of shards. Pure. */
import { arePodsOfDifferentReplicaSets } from './abandoned.ts';

/** A pod that holds locks, with the pods that held those locks before it. All pods are replicas of one workload. */
export interface HolderPodWithPredecessors {
  readonly pod: string;
  readonly earlierPods: readonly string[];
}

/** Whether each of two revisions of a Deployment keeps to its own lock. Shards hand their locks on from one revision to the next. */
export function wasLockRenamedByRollout(a: HolderPodWithPredecessors, b: HolderPodWithPredecessors): boolean {
  const keepsOut = (
    { earlierPods }: HolderPodWithPredecessors,
    { pod }: HolderPodWithPredecessors,
  ): boolean => earlierPods.every((each) => arePodsOfDifferentReplicaSets(each, pod));
  return arePodsOfDifferentReplicaSets(a.pod, b.pod) && keepsOut(a, b) && keepsOut(b, a);
}
