/**
 * Reading the API server's stamps (`metadata.managedFields[].time`).
 *
 * The API server stamps the writer's entry with its own time, before validating admission. A requester cannot choose that value, but it can
 * submit a forged list, so no entry is trusted for its time alone. When a write changes a field, the API server removes that field from
 * every other manager. So the only owner of a changed field is the entry that the API server has just written.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/managedfields/internal/managedfieldsupdater.go
 */
import type {
  LockRecord,
  LockState,
  ClientWrittenTime,
  ManagedFieldsStamp,
  ManagedFieldsStamps,
} from './lock.ts';
import { serverTimestampResolutionMs, type ServerMs } from './time.ts';

/**
 * When the present renew time was stored, at the latest: the earliest timed entry that owns it. Null for an untracked lock.
 * This is only an upper bound, because the same manager may have written another field later. Entries without a time do occur: a forced
 * apply of identical values leaves one.
 */
export function renewTimeManagedFieldsTime(stamps: ManagedFieldsStamps): ServerMs | null {
  return earliestStamp(stamps, 'ownsRenewTime');
}

function earliestStamp(stamps: ManagedFieldsStamps, field: 'ownsRenewTime' | 'ownsHolder'): ServerMs | null {
  let earliest: ServerMs | null = null;
  for (const entry of stamps.entries) {
    if (!entry[field] || entry.at === null) continue;
    if (earliest === null || entry.at < earliest) earliest = entry.at;
  }
  return earliest;
}

/**
 * The API server's stamp of a lock's last renewal. An object restored from a backup may have stamps older than itself; its creation time
 * counts then.
 */
export function serverTimeOfLastRenewal({ stamps, createdAt }: LockState): ServerMs | null {
  return notBeforeCreation(renewTimeManagedFieldsTime(stamps), createdAt);
}

/**
 * The time that a lease counts from, and its stamp. That is the renew time, unless the record has none, or a takeover has left the
 * predecessor's in place. Then it is the acquire time.
 */
export function startOfLease(state: LockState): {
  readonly time: ClientWrittenTime | null;
  readonly stamp: ServerMs | null;
} {
  const { renewTime = null, acquireTime = null } = lockRecordOf(state) ?? {};
  const renewed = { time: renewTime, stamp: serverTimeOfLastRenewal(state) };
  if (renewTime !== null && (acquireTime?.at ?? -Infinity) <= (renewTime.at ?? Infinity)) return renewed;
  const stamp = notBeforeCreation(earliestStamp(state.stamps, 'ownsHolder'), state.createdAt);
  const isTakenSince =
    stamp !== null &&
    stamp > (renewed.stamp ?? Infinity) &&
    Math.abs((acquireTime?.at ?? Infinity) - stamp) <= 2 * serverTimestampResolutionMs;
  return renewTime === null || isTakenSince ? { time: acquireTime, stamp } : renewed;
}

/**
 * Whether somebody else than the holder has set back the renew time of a lease that had expired, as people do after a wrong clock. That is
 * no renewal.
 */
export function isRenewTimeSetBack(before: LockState, after: LockState): boolean {
  const [then, now] = [lockRecordOf(before), lockRecordOf(after)];
  if (then?.leaseDurationMs == null || then.holder !== now?.holder || before.uid !== after.uid) return false;
  if ((now.renewTime?.at ?? Infinity) >= (then.renewTime?.at ?? -Infinity)) return false;
  const silentMs =
    (serverTimeOfLastRenewal(after) ?? -Infinity) - (serverTimeOfLastRenewal(before) ?? Infinity);
  return silentMs > then.leaseDurationMs && isByAnotherFieldManager(before, after);
}

function notBeforeCreation(stamp: ServerMs | null, createdAt: ServerMs | null): ServerMs | null {
  // On a normal create, the stamp may be one second earlier than the creation timestamp.
  const isRestored = stamp !== null && createdAt !== null && stamp < createdAt - serverTimestampResolutionMs;
  return isRestored ? createdAt : stamp;
}

/**
 * The entry that the API server stamped for the write from `before` to `after`: the only owner of a field that the write changed. Null if
 * the write changed neither renew time nor holder, if it only removed them, or if the lock is untracked.
 */
export function managedFieldsEntryOfWrite(
  before: LockState | null,
  after: LockState,
): ManagedFieldsStamp | null {
  const now = lockRecordOf(after);
  if (now === null) return null;
  const then = lockRecordOf(before);
  if (now.renewTime !== null && now.renewTime.raw !== then?.renewTime?.raw) {
    return soleOwner(after.stamps, 'ownsRenewTime');
  }
  if (now.holder !== null && now.holder !== then?.holder) return soleOwner(after.stamps, 'ownsHolder');
  return null;
}

/** Whether the stamps show a renewal as the last write: no other manager has written in that second or later. */
export function isLastWriteARenewal({ stamps }: LockState): boolean {
  const renewedAt = renewTimeManagedFieldsTime(stamps);
  return (
    renewedAt !== null &&
    stamps.entries.every(({ ownsRenewTime, at }) => ownsRenewTime || (at ?? 0) < renewedAt)
  );
}

/** Whether a write comes from another field manager than the ones that stored and renewed the holder in `before`. */
export function isByAnotherFieldManager(before: LockState | null, after: LockState | null): boolean {
  const earlier = before?.stamps.entries ?? [];
  const holders = earlier.filter((each) => each.ownsRenewTime || each.ownsHolder);
  const stamped = (after?.stamps.entries ?? []).filter(
    ({ key, at }) => !earlier.some((each) => each.key === key && each.at === at),
  );
  const isOfHolder = ({ manager }: ManagedFieldsStamp): boolean =>
    holders.some((each) => each.manager === manager);
  return holders.length > 0 && stamped.length > 0 && !stamped.some(isOfHolder);
}

/** The record of a state, or null if it is missing or unreadable. */
export function lockRecordOf(state: LockState | null): LockRecord | null {
  return state?.reading.kind === 'record' ? state.reading.record : null;
}

function soleOwner(
  stamps: ManagedFieldsStamps,
  field: 'ownsRenewTime' | 'ownsHolder',
): ManagedFieldsStamp | null {
  const owners = stamps.entries.filter((entry) => entry[field]);
  return owners.length === 1 ? (owners[0] ?? null) : null;
}
