/** Classifies how a lock is protected while lockwarden is down. Pure. */
import type { LockRef } from '../core/lock.ts';
import type { Guard } from '../judge/protection.ts';
import type { Effective } from '../policy/effective.ts';
import { standsInFor, type StandInScope } from './scope.ts';

/**
 * `Switch`: the API server refuses what is certainly early, and failover works. `Closed`: a policy fails closed, so the lock changes hands
 * no more. `Nothing`: whoever may write the lock may take it.
 */
export type Protection = 'Switch' | 'Closed' | 'Nothing';

/** A description of each, for messages. */
export const protections: Readonly<Record<Protection, string>> = {
  Switch: 'the API server refuses premature takeovers by itself, and failover works',
  Closed: 'a policy fails closed, so the lock does not change hands at all',
  Nothing: 'whoever may write the lock may take it',
};

/** @param scope the stand-in's current scope; null if there is no stand-in */
export function protectionOf(
  lock: LockRef,
  effective: Effective | null,
  scope: StandInScope | null,
  guard?: Pick<Guard, 'webhook' | 'isSuspended'>,
): Protection {
  if (effective === null || guard?.isSuspended === true) return 'Nothing';
  if (effective.failurePolicy === 'Fail' && guard?.webhook !== 'absent') return 'Closed';
  return scope !== null && standsInFor(scope, lock) ? 'Switch' : 'Nothing';
}
