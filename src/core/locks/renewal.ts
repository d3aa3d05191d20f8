/**
 * Recognises a write that only moves a lock's renew time forward. Nearly every write to a lock is such a plain renewal, so the webhook and
 * the CLI handle it on a fast path.
 */
import type { LockState } from '../lock.ts';
import { lockRecordOf } from '../time/stamps.ts';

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

/** Only the entry that owns the renew time may differ, by a later stamp. */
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
