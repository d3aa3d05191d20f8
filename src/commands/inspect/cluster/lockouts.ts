/** Finds the locks that have no leader because of lockwarden. Pure. */
import { describeLock } from '../../../core/lock.ts';
import { readLockouts } from '../../../enforcement/judge/lockout.ts';
import { protectionIn } from './rows/claims.ts';
import type { LockRow } from './rows/lock-rows.ts';
import type { Snapshot } from './snapshot.ts';

export interface LockedOut {
  readonly lock: string;
  readonly message: string;
}

/** Replicas report the candidates that they refuse. While none answers, the API server refuses those of locks that fail closed. */
export function lockedOut(snapshot: Snapshot, rows: readonly LockRow[]): readonly LockedOut[] {
  const { lockouts: reports, nowMs } = snapshot.objects;
  const { guard } = snapshot.own;
  const isCurrent = reports.kind === 'found' && guard.webhook === 'called' && !guard.isSuspended;
  const led = new Set(rows.filter(({ lease }) => lease === 'live').map(describeLock));
  const refused = (isCurrent ? readLockouts(reports.object, nowMs) : [])
    .filter(({ lock }) => !led.has(lock))
    .map(({ lock, requester, reason, policy }) => ({
      lock,
      message: `lockwarden refuses its candidate ${requester} (${reason}, ${policy})`,
    }));
  // A candidate keeps its connection, so it stays locked out although another API server may call lockwarden.
  const uncalled = { ...snapshot, own: { ...snapshot.own, guard: { ...guard, isPartlyCalled: false } } };
  const closed = rows
    .filter(({ lease }) => lease === 'free' || lease === 'expired')
    .filter((row) => guard.webhook === 'silent' && protectionIn(uncalled, row)?.state === 'FailingClosed')
    .map((row) => ({
      lock: describeLock(row),
      message: 'its policy fails closed, and lockwarden does not answer',
    }));
  return [...refused, ...closed];
}
