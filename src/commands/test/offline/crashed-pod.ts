/** What the kubelet would report after a `crash` step. */
import type { PodRef } from '../../../core/facts.ts';
import type { PodProcessStatus } from '../../../core/holder/process.ts';

/** The status of a pod whose only container ended at `endedAt`, and has not yet been restarted. */
export function podStatusAfterCrash(
  { name, uid }: PodRef,
  container: string,
  endedAt: number,
): PodProcessStatus {
  const containers = [{ name: container, endedAt, isOver: true, runningSince: null }];
  const flags = { isDeleted: false, isLast: false, isScheduled: true, restartsAll: false };
  return { name, uid, createdAt: null, ...flags, containers, uuids: [], hostNames: [] };
}
