/** States of an installation, and locks as a replica remembers them. */
import type { PodRef } from '../../../../src/core/facts.ts';
import { emptyLockMemory, type LockMemory } from '../../../../src/core/memory/lock-memory.ts';
import type { LockState } from '../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { termMarksOf } from '../../../../src/core/memory/shared-facts.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import type { InstallationState } from '../../../../src/features/protection/protection.ts';
import { afterFacts, afterStored } from '../../core/events.ts';

export const called: InstallationState = {
  webhook: 'called',
  isSuspended: false,
  failurePolicyFor: () => 'Ignore',
  standInFor: ({ kind }) => (kind === 'Lease' ? builtInDefaults : null),
  isStandInAwake: false,
};

export const down: InstallationState = { ...called, webhook: 'silent', isStandInAwake: true };

export const fullyProtected = {
  now: { state: 'Enforcing', gaps: [] },
  whileDown: { by: 'Switch', gap: null },
} as const;

/** @param pod the pod that was seen to take the lock; null: none was */
export function memoryOf(given: LockState, pod: PodRef | null): LockMemory {
  const state = { ...given, version: 7 };
  const record = lockRecordOf(state);
  const memory = afterStored(emptyLockMemory, state, monotonicMs(0), false);
  if (pod === null || record?.holder == null) return memory;
  const assertion = {
    uid: state.uid,
    version: 7,
    holder: record.holder,
    pod,
    ...termMarksOf(record),
  };
  return afterFacts(memory, { holderPodFacts: [assertion], deleted: null }, monotonicMs(0));
}
