/** Finds the locks that have no leader because of lockwarden. */
import { describeLock } from '../../../core/lock.ts';
import type { LockRow } from './rows/lock-rows.ts';
import { lockoutsName, readLockouts } from '../../../enforcement/judge/lockout.ts';
import type { ClusterView } from './cluster-view.ts';
import type { GuardReading } from './guard.ts';
import { readObject, type ObjectReadResult } from './installation.ts';
import { protectionIn, type LocksInView } from './protection.ts';

export interface LockedOut {
  readonly lock: string;
  readonly message: string;
}

export function readLockoutReports({ scope, ownNamespace }: ClusterView): Promise<ObjectReadResult> {
  return readObject(scope.client, `/api/v1/namespaces/${ownNamespace}/configmaps/${lockoutsName}`);
}

/** Replicas report the candidates that they refuse. While none answers, the API server refuses those of locks that fail closed. */
export function lockedOut(
  reports: ObjectReadResult,
  reading: GuardReading,
  view: LocksInView,
  rows: readonly LockRow[],
): readonly LockedOut[] {
  const { guard, nowMs } = reading;
  const isCurrent = reports.kind === 'found' && guard.webhook === 'called' && !guard.isSuspended;
  const led = new Set(rows.filter(({ lease }) => lease === 'live').map(describeLock));
  const refused = (isCurrent ? readLockouts(reports.object, nowMs) : [])
    .filter(({ lock }) => !led.has(lock))
    .map(({ lock, requester, reason, policy }) => ({
      lock,
      message: `lockwarden refuses its candidate ${requester} (${reason}, ${policy})`,
    }));
  // A candidate keeps its connection, so it stays locked out although another API server may call lockwarden.
  const uncalled = { ...reading, guard: { ...guard, isPartlyCalled: false } };
  const closed = rows
    .filter(({ lease }) => lease === 'free' || lease === 'expired')
    .filter(
      (row) => guard.webhook === 'silent' && protectionIn(uncalled, view, row).state === 'FailingClosed',
    )
    .map((row) => ({
      lock: describeLock(row),
      message: 'its policy fails closed, and lockwarden does not answer',
    }));
  return [...refused, ...closed];
}
