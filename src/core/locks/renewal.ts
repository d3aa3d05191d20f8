/** Recognises a plain renewal. Nearly every write to a lock is one, so replicas and commands take a short way for it. */
import type { LockState } from '../lock.ts';
import { lockRecordOf } from '../stamps.ts';

/** Whether a write has moved the renew time of a timed lease forward, and has changed nothing else in the record or in who owns its fields. */
export function isPlainRenewal(before: LockState, after: LockState): boolean {
  const [then, now] = [lockRecordOf(before), lockRecordOf(after)];
  return (
    then?.holder != null &&
    then.holder === now?.holder &&
    then.leaseDurationMs !== null &&
    then.leaseDurationMs === now.leaseDurationMs &&
    (then.renewTime?.at ?? Infinity) < (now.renewTime?.at ?? -Infinity) &&
    then.acquireTime?.raw === now.acquireTime?.raw &&
    then.transitions === now.transitions &&
    before.uid === after.uid &&
    before.terminating === after.terminating &&
    hasSameOwners(before, after)
  );
}

/** Whether managedFields is unchanged, except that the stamp of the renew time may have moved forward. */
function hasSameOwners({ stamps: then }: LockState, { stamps: now }: LockState): boolean {
  return (
    then.count === now.count &&
    then.entries.every(({ key, at, ownsRenewTime, ownsHolder }, index) => {
      const entry = now.entries[index];
      if (entry?.key !== key || entry.ownsRenewTime !== ownsRenewTime) return false;
      if (entry.ownsHolder !== ownsHolder) return false;
      return ownsRenewTime ? (at ?? Infinity) <= (entry.at ?? -Infinity) : at === entry.at;
    })
  );
}
