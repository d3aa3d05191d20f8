/** Finds the locks that have no leader because lockwarden rejects their candidates. Pure. */
import { parseLockRef, describeLock } from '../../../core/lock.ts';
import { describeLockout, lockoutRemedy, type Lockout } from '../../../features/lockouts/lockout.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { strandedIn, strandedRemedy } from './lost-namespace.ts';
import { currentLockoutsIn, isClosedToCandidates } from '../rows/claims.ts';
import { isAbandonedLock, type LockRow } from '../rows/lock-rows.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';

export interface LockedOutLock {
  readonly lock: string;
  readonly message: string;
  /** A sentence with the step that lets the candidates take the lock again. */
  readonly remedy: string;
}

/**
 * Finds the locks whose candidates are being rejected. The rejections come from replicas, which report them, or from the API server, if the
 * webhook is down and the policy has `failurePolicy: Fail`. An abandoned lock has no candidate to reject. A null namespace means all.
 */
export function lockedOutLocksIn(
  snapshot: ClusterSnapshot,
  rows: readonly LockRow[],
  namespace: string | null,
): readonly LockedOutLock[] {
  const { nowMs } = snapshot.objects;
  const live = new Map(rows.filter(({ lease }) => lease === 'live').map((row) => [describeLock(row), row]));
  const rejected = currentLockoutsIn(snapshot)
    .filter((each) => !wasRenewedSince(each, live.get(each.lock), nowMs))
    .map((each) => ({
      lock: each.lock,
      message: describeLockout(each),
      remedy: lockoutRemedy(each),
    }));
  // Changing the policy may not help, because only a running replica applies the change.
  const remedyIn = (closed: string): string =>
    strandedIn(snapshot.objects) === null
      ? `To get a leader before lockwarden answers again: ${shellStep`lockwarden suspend -n ${closed} --reason TEXT`}`
      : strandedRemedy();
  const closed = rows
    .filter(({ lease }) => lease === 'free' || lease === 'expired')
    .filter((row) => !isAbandonedLock(row) && isClosedToCandidates(snapshot, row))
    .map((row) => ({
      lock: describeLock(row),
      message: 'its policy fails closed, and lockwarden does not answer',
      remedy: remedyIn(row.namespace),
    }));
  return [...rejected, ...closed].filter(
    ({ lock }) => namespace === null || parseLockRef(lock).namespace === namespace,
  );
}

/** LIMIT: the times of a renewal and a rejection are each known only to a second or two. */
const impreciseMs = 3_000;

/**
 * Whether a live lock may have been renewed or taken since the rejection. The report of a lockout may be outdated, because the replica that
 * wrote it may have stopped.
 */
function wasRenewedSince({ refusedAtMs }: Lockout, live: LockRow | undefined, nowMs: number): boolean {
  return live !== undefined && (live.renewedAgoMs?.min ?? 0) <= nowMs - refusedAtMs + impreciseMs;
}
