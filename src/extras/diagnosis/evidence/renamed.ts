/** Tells why pods of one workload hold different locks: a rollout renamed the lock, which gives two leaders, or they are shards. Pure. */
import { differInReplicaSet } from '../../../core/holder/pod-names.ts';

/** A holder, with the pods of its workload that held its locks before it. */
export interface HolderSuccession {
  readonly pod: string;
  readonly earlierPods: readonly string[];
}

/**
 * Whether two holders have different locks because a rollout renamed the lock. After a rename, the holders belong to different revisions of
 * a Deployment, and neither revision has held the other's lock. Shards hand their locks on from one revision to the next.
 */
export function wasLockRenamed(a: HolderSuccession, b: HolderSuccession): boolean {
  const keepsOut = ({ earlierPods }: HolderSuccession, { pod }: HolderSuccession): boolean =>
    earlierPods.every((each) => differInReplicaSet(each, pod));
  return differInReplicaSet(a.pod, b.pod) && keepsOut(a, b) && keepsOut(b, a);
}
