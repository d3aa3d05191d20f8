/** Finds the locks that have no leader because of lockwarden. Pure. */
import { parseLockRef, describeLock } from '../../../core/lock.ts';
import {
  describeLockoutOrigin,
  lockoutRemedy,
  readLockouts,
  type Lockout,
} from '../../../enforcement/judge/lockout.ts';
import { lockProtectionInSnapshot } from './rows/claims.ts';
import type { LockRow } from './rows/lock-rows.ts';
import type { ClusterSnapshot } from './snapshot.ts';

export interface LockWithRejectedCandidates {
  readonly lock: string;
  readonly message: string;
  /** A sentence that ends with the one command that ends the lockout. */
  readonly remedy: string;
}

/** Replicas report the candidates that they reject. While none answers, the API server rejects those of locks that fail closed. */
export function locksWithRejectedCandidates(
  snapshot: ClusterSnapshot,
  rows: readonly LockRow[],
): readonly LockWithRejectedCandidates[] {
  const { lockouts: reports, nowMs } = snapshot.objects;
  const { installation } = snapshot.own;
  const isCurrent =
    reports.kind === 'found' && installation.webhook === 'called' && !installation.isSuspended;
  const live = new Map(rows.filter(({ lease }) => lease === 'live').map((row) => [describeLock(row), row]));
  const rejected = (isCurrent ? readLockouts(reports.object, nowMs) : [])
    .filter((each) => !wasRenewedSince(each, live.get(each.lock), nowMs))
    .map((each) => ({
      lock: each.lock,
      message: `lockwarden rejects its candidate ${each.requester} (${each.reason}, ${each.policy})${describeLockoutOrigin(each.reason)}`,
      remedy: lockoutRemedy(each),
    }));
  // A candidate keeps its connection, so it stays locked out although another API server may call lockwarden.
  const uncalled = {
    ...snapshot,
    own: { ...snapshot.own, installation: { ...installation, isPartlyCalled: false } },
  };
  const closed = rows
    .filter(({ lease }) => lease === 'free' || lease === 'expired')
    .filter(
      (row) =>
        installation.webhook === 'silent' &&
        lockProtectionInSnapshot(uncalled, row)?.state === 'FailingClosed',
    )
    .map((row) => ({
      lock: describeLock(row),
      message: 'its policy fails closed, and lockwarden does not answer',
      remedy: lockoutRemedy({ lock: describeLock(row) }),
    }));
  return [...rejected, ...closed];
}

/** The locks of one namespace, or of all if it is null, that have no leader because of lockwarden. */
export function locksWithRejectedCandidatesIn(
  snapshot: ClusterSnapshot,
  rows: readonly LockRow[],
  namespace: string | null,
): readonly LockWithRejectedCandidates[] {
  return locksWithRejectedCandidates(snapshot, rows).filter(
    ({ lock }) => namespace === null || parseLockRef(lock).namespace === namespace,
  );
}

/** LIMIT: the age of a renewal and the time of a rejection are each known to a second or two. */
const impreciseMs = 3_000;

/** Whether the lock was renewed after the last rejection. The replica that reported the lockout may have ended before the lockout did. */
function wasRenewedSince({ refusedAtMs }: Lockout, live: LockRow | undefined, nowMs: number): boolean {
  return live !== undefined && (live.renewedAgoMs?.min ?? 0) <= nowMs - refusedAtMs + impreciseMs;
}
