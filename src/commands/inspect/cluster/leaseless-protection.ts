/** The protection of locks that may promise no time. Pure. */
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { withoutLease, type Protection } from '../../../enforcement/judge/protection.ts';
import type { LeaselessLock } from '../../../core/locks/leaseless-holders.ts';
import type { GuardReading } from './guard.ts';
import { protectionIn, type LocksInView } from './protection.ts';

export interface AllLocksInView extends LocksInView {
  readonly leaseless?: ReadonlyMap<string, LeaselessLock>;
}

export function protectionOfListed(reading: GuardReading, view: AllLocksInView, lock: LockRef): Protection {
  const protection = protectionIn(reading, view, lock);
  return view.leaseless?.has(describeLock(lock)) === true ? withoutLease(lock, protection) : protection;
}

/** Whether a lock promises no time. It is counted apart, because nothing can protect it. Its gaps tell only while lockwarden is called. */
export function lacksLease(
  { locks, store, leaseless }: AllLocksInView,
  lock: LockRef,
  gaps: Protection['gaps'],
): boolean {
  if (leaseless?.has(describeLock(lock)) === true || gaps[0]?.cause === 'Untimed') return true;
  const record = locks.get(lock)?.record;
  return record?.holder != null && record.leaseDurationMs === null && store.effectiveFor(lock) !== null;
}
