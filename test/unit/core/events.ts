/** Short ways to apply an event to a lock's memory. */
import type { WriteEffect } from '../../../src/core/decision.ts';
import { nextLockMemory, type LockMemory } from '../../../src/core/memory/lock-memory.ts';
import type { LockState } from '../../../src/core/lock.ts';
import type { SharedLockFacts } from '../../../src/core/memory/shared-facts.ts';
import type { Interval, MonotonicMs } from '../../../src/core/time/time.ts';

/** The basis of a write whose object and version are not known. */
export const anyBasis = { uid: '', replaces: null } as const;

export function afterAdmission(memory: LockMemory, effect: WriteEffect, at: MonotonicMs): LockMemory {
  return nextLockMemory(memory, { kind: 'admitted', effect, at });
}

export function afterStored(
  memory: LockMemory,
  state: LockState,
  at: MonotonicMs,
  isEvent: boolean,
): LockMemory {
  return nextLockMemory(memory, {
    kind: 'shown',
    state,
    source: isEvent ? 'watch' : 'list',
    at,
    serverNow: null,
  });
}

export function afterDeleted(
  memory: LockMemory,
  state: LockState | null,
  at: MonotonicMs,
  serverNow: Interval | null = null,
): LockMemory {
  return nextLockMemory(memory, { kind: 'gone', state, at, serverNow });
}

export function afterFacts(memory: LockMemory, facts: SharedLockFacts, at: MonotonicMs): LockMemory {
  return nextLockMemory(memory, { kind: 'shared', facts, at });
}
