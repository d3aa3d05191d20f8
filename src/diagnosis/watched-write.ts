/** Dates a write that a watch shows. The time at which its event arrives is no evidence, because a watch may lag. */
import type { LockState } from '../core/lock.ts';
import { promisedAt, recordOf, writtenEntry } from '../core/stamps.ts';
import { samePair, type Stored } from '../core/stored.ts';
import { stampResolutionMs } from '../core/time.ts';
import { strangerKindOf, type TenureWrite } from './tenure.ts';

/** LIMIT: a stamp is up to a second early, and a request may take another. */
const agreeMs = 2_000;

/** Null if the promise is the same as before. `nowMs` dates a write that has no stamp. */
export function tenureWriteOf(before: Stored | null, after: Stored, nowMs: () => number): TenureWrite | null {
  const record = recordOf(after.state);
  const isRepeat = before !== null && samePair(before, after);
  if (isRepeat && recordOf(before.state)?.leaseDurationMs === record?.leaseDurationMs) return null;
  const isHeld = record?.holder != null && !isRepeat;
  const stamp = (isRepeat ? null : after.stampedAt) ?? (isHeld ? promisedAt(after.state) : null) ?? nowMs();
  const writtenMs = record?.renewTime?.at ?? null;
  const isClockOff = writtenMs !== null && Math.abs(writtenMs - stamp) > agreeMs;
  return {
    record: record ?? { holder: null, leaseDurationMs: null },
    // The holder's time refines the stamp, but only within its second.
    atMs: isClockOff ? stamp : Math.min(Math.max(writtenMs ?? stamp, stamp), stamp + stampResolutionMs),
    acquiredMs: isClockOff ? null : (record?.acquireTime?.at ?? null),
    isNext: before !== null && after.stampedAt !== null && isSteady(before, after),
    isClockOff,
    pod: null,
    by:
      before === null || (isHeld && record.leaseDurationMs !== 1_000)
        ? 'holder'
        : writerOf(before.state, after.state),
  };
}

/** Whether another clock agrees with the stamps on the time between two writes. API servers' clocks may differ, and may be set. */
function isSteady(before: Stored, after: Stored): boolean {
  const stampedMs = (after.stampedAt ?? NaN) - (before.stampedAt ?? promisedAt(before.state) ?? NaN);
  if (Math.abs(after.since.max - before.since.max - stampedMs) <= agreeMs) return true;
  const writtenAt = ({ state }: Stored): number => recordOf(state)?.renewTime?.at ?? NaN;
  return Math.abs(writtenAt(after) - writtenAt(before) - stampedMs) <= agreeMs;
}

/** The field manager tells programs apart, but not the pods of one program. */
function writerOf(before: LockState, after: LockState): TenureWrite['by'] {
  const known = new Map(before.stamps.entries.map(({ key, at }) => [key, at]));
  const { manager } =
    writtenEntry(before, after) ??
    after.stamps.entries.findLast(({ key, at }) => known.get(key) !== at) ??
    {};
  const renewers = before.stamps.entries.filter(({ ownsRenewTime }) => ownsRenewTime);
  if (manager === undefined || renewers.some((each) => each.manager === manager)) return 'holder';
  return strangerKindOf(manager);
}
