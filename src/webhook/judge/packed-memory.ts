/**
 * Stores the memory of a held lock as one flat object, to spare the garbage collector. Nearly all locks are simply held nearly always. A
 * `LockMemory` is twenty objects, most of which each renewal replaces; in the flat form, a renewal only changes numbers.
 *
 * INVARIANT: `unflattenLockMemory(flattenLockMemory(memory))` equals `memory`. No decision depends on the form.
 */
import { noAdmittedWrites } from '../../core/memory/admitted.ts';
import type { LockMemory } from '../../core/memory/lock-memory.ts';
import type { LockRecord, LockState, Stamp } from '../../core/lock.ts';
import { appendRenewTime, type RenewTimesByHolder } from '../../core/memory/renew-times.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../core/memory/stored.ts';
import { stampResolutionMs, type Interval, type ServerMs } from '../../core/time/time.ts';

export interface FlattenedLockMemory
  extends
    Pick<LockMemory, 'heldAt' | 'own' | 'known' | 'learntAt'>,
    Pick<ObservedStoredLock, 'version' | 'stampedAt' | 'term' | 'resumedAt'>,
    Pick<LockState, 'uid' | 'createdAt'>,
    Pick<LockRecord, 'leaseDurationMs' | 'acquireTime' | 'transitions'>,
    Pick<Stamp, 'manager' | 'ownsRenewTime' | 'ownsHolder'> {
  readonly holder: string;
  readonly renewTime: string;
  readonly renewedAt: ServerMs | null;
  readonly renewTimes: RenewTimesByHolder[number]['times'];
  readonly earlierHolders: RenewTimesByHolder;
  readonly earlierStamps: readonly Stamp[];
  readonly stampCount: number;
  readonly stampKey: string;
  readonly ownsMetadata: Stamp['ownsMetadata'];
  readonly ownsContent: Stamp['ownsContent'];
  readonly lastStampAt: ServerMs | null;
  readonly sinceMin: number;
  readonly sinceMax: number;
}

/**
 * Flattens a memory. Returns null unless the lock is simply held, with no deletion or write pending. The result is meant to be copied into
 * the existing flat object.
 */
export function flattenLockMemory(memory: LockMemory): FlattenedLockMemory | null {
  const { stored, tombstone, deleter, heldAt, admitted, own, known, renewTimes, learntAt } = memory;
  if (stored === null || tombstone !== null || deleter !== null || admitted.length > 0) return null;
  const { state, version, since, stampedAt, term, resumedAt } = stored;
  const record = lockRecordOf(state);
  const stamp = state.stamps.entries.at(-1);
  const latest = renewTimes.at(-1);
  if (record?.renewTime == null || stamp === undefined || latest?.holder !== record.holder) return null;
  if (state.terminating || state.version !== version || record.preferredHolder !== undefined) return null;
  return {
    // These stay the same while the holder renews.
    uid: state.uid,
    createdAt: state.createdAt,
    holder: latest.holder,
    leaseDurationMs: record.leaseDurationMs,
    acquireTime: record.acquireTime,
    transitions: record.transitions,
    term,
    resumedAt,
    own,
    known,
    learntAt,
    earlierHolders: allButLast(renewTimes),
    earlierStamps: allButLast(state.stamps.entries),
    stampCount: state.stamps.count,
    stampKey: stamp.key,
    manager: stamp.manager,
    ownsRenewTime: stamp.ownsRenewTime,
    ownsHolder: stamp.ownsHolder,
    ownsMetadata: stamp.ownsMetadata,
    ownsContent: stamp.ownsContent,
    // These change with each renewal.
    version,
    heldAt,
    renewTime: record.renewTime.raw,
    renewedAt: record.renewTime.at,
    renewTimes: latest.times,
    lastStampAt: stamp.at,
    stampedAt,
    sinceMin: since.min,
    sinceMax: since.max,
  };
}

/**
 * Applies an ordinary renewal by the known holder's pod to the flat object, with the same result as `nextLockMemory`. Returns false, and
 * changes nothing, unless the lock has one managedFields entry and the lease had not expired.
 */
export function applyRenewalInPlace(kept: FlattenedLockMemory, state: LockState, since: Interval): boolean {
  const { version, createdAt, stamps } = state;
  const stamp = stamps.entries[0];
  const record = lockRecordOf(state);
  const time = record?.preferredHolder === undefined ? record?.renewTime : null;
  if (version === null || version <= kept.version || kept.known.deleted !== null) return false;
  if (stamps.count !== 1 || stamp?.at == null || time?.at == null) return false;
  const silentMs = stamp.at - (kept.lastStampAt ?? -Infinity);
  const mayHaveExpired = silentMs + stampResolutionMs >= (kept.leaseDurationMs ?? 0);
  if (mayHaveExpired) return false;
  if (createdAt !== kept.createdAt || stamp.ownsMetadata !== kept.ownsMetadata) return false;
  if (stamp.ownsContent !== kept.ownsContent) return false;
  const renewed: { -readonly [Key in keyof FlattenedLockMemory]: FlattenedLockMemory[Key] } = kept;
  renewed.heldAt = version;
  renewed.version = version;
  renewed.renewTime = time.raw;
  renewed.renewedAt = time.at;
  renewed.renewTimes = appendRenewTime(kept.renewTimes, time.at);
  renewed.stampedAt = stamp.at;
  renewed.lastStampAt = stamp.at;
  renewed.sinceMin = since.min;
  renewed.sinceMax = since.max;
  return true;
}

export function unflattenLockMemory(kept: FlattenedLockMemory): LockMemory {
  const { uid, createdAt, holder, leaseDurationMs, acquireTime, transitions, term, version } = kept;
  const { heldAt, own, known, learntAt, renewTime, stampedAt, resumedAt } = kept;
  const renewed = { raw: renewTime, at: kept.renewedAt };
  const record = { holder, leaseDurationMs, renewTime: renewed, acquireTime, transitions };
  const stamps = { entries: [...kept.earlierStamps, lastStampOf(kept)], count: kept.stampCount };
  const reading = { kind: 'record', record } as const;
  const state = { uid, version, reading, stamps, createdAt, terminating: false };
  const since = { min: kept.sinceMin, max: kept.sinceMax };
  return {
    stored: { state, holder, renewTime, version, since, stampedAt, term, resumedAt },
    tombstone: null,
    deleter: null,
    heldAt,
    admitted: noAdmittedWrites,
    own,
    known,
    renewTimes: [...kept.earlierHolders, { holder, times: kept.renewTimes }],
    learntAt,
  };
}

function lastStampOf(kept: FlattenedLockMemory): Stamp {
  const { stampKey: key, manager, lastStampAt: at, ownsRenewTime, ownsHolder, ownsMetadata } = kept;
  const stamp = { key, manager, at, ownsRenewTime, ownsHolder };
  if (kept.ownsContent) return { ...stamp, ownsContent: true };
  return ownsMetadata ? { ...stamp, ownsMetadata } : stamp;
}

const nothing: readonly never[] = [];

function allButLast<Item>(items: readonly Item[]): readonly Item[] {
  return items.length === 1 ? nothing : items.slice(0, -1);
}
