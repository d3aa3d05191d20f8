/** Recognises the Leases whose program may treat them as taken even without a holder, so that `lockwarden release` cannot free them. */
import { showsRenewal } from '../../core/holder/running-election.ts';
import type { LockRef, LockState } from '../../core/lock.ts';
import {
  forceUnlockAdvice,
  isStateLock,
  ownerPodOf,
  readDurationlessLock,
} from '../../core/locks/durationless.ts';
import { specOf } from '../../core/locks/fields.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { FetchedLock } from '../../inspect/cluster/reading/one-lock.ts';
import { inlineStep } from '../../text/print/advice.ts';

/** The step that frees a Lease if emptying its holder does not. Null for other locks. */
export function stepInsteadOfRelease(lock: LockRef, { object, state }: FetchedLock): string | null {
  const holder = specOf(object).holderIdentity;
  if (state === null || typeof holder !== 'string') return null;
  const deletion = `delete the Lease: ${inlineStep`kubectl delete lease ${lock.name} -n ${lock.namespace}`}`;
  if (isStateLock(object)) return holder === '' ? deletion : forceUnlockAdvice(holder);
  return mayLockByExisting(object, state) ? deletion : null;
}

/** Whether a Lease without a duration was taken by creating it, so that its program may never take one that exists. */
function mayLockByExisting(object: unknown, state: LockState): boolean {
  const record = lockRecordOf(state);
  if (record?.holder == null || record.leaseDurationMs !== null || showsRenewal(record)) return false;
  if (readDurationlessLock('Lease', object) !== null) return false;
  const isUpdated = state.stamps.entries.some(
    ({ ownsHolder, at }) => ownsHolder && (at ?? 0) > (state.createdAt ?? 0),
  );
  return !isUpdated || ownerPodOf(object) !== null;
}
