/** Follows the writes to one lock, and finds where a holder's term ends. Replicas feed it from their watch, commands from an audit log. Pure. */
import type { LockRecord } from '../../core/lock.ts';
import { lossOf, type Loss } from './evidence.ts';

/** One stored state of a lock. */
export interface TenureWrite {
  readonly record: Pick<LockRecord, 'holder' | 'leaseDurationMs'>;
  /** By the API server's clock. */
  readonly atMs: number;
  /** The holder's own record of when it took the lock; null if its clock is off. */
  readonly acquiredMs: number | null;
  /** False if other writes may have been missed since the last one. */
  readonly isNext: boolean;
  readonly isClockOff: boolean;
  /** For a takeover that a watch shows: whether the lease before it was live. An audit log has exact times instead. */
  readonly wasLive?: boolean;
  /** The pod that holds the lock, if that is known. */
  readonly pod: string | null;
  /** The writer of a release. `person`: kubectl. `stranger`: another program or pod than the holder's. `deleter`: one that deleted the lock. */
  readonly by: 'holder' | 'lockwarden' | 'person' | 'stranger' | 'deleter';
}

/** The term of the last holder. It is kept after a release, until the next holder comes. */
export interface WatchedTenure {
  readonly holder: string;
  readonly pod: string | null;
  readonly leaseMs: number;
  readonly renewedMs: number;
  /** The latest times between renewals that came in time. */
  readonly gapsMs: readonly number[];
  readonly isClockOff: boolean;
  readonly release: Pick<TenureWrite, 'atMs' | 'isNext' | 'by'> | null;
}

export interface TenureChange {
  readonly tenure: WatchedTenure | null;
  readonly loss: Loss | null;
}

/** LIMIT: stamps have whole seconds, and lockwarden lets a candidate come a little early. */
export const toleranceMs = 1_500;
/** LIMIT: some clients release a lock by shortening its lease to one second. */
const releasedLeaseMs = 1_000;

export function isLiveAfter(ageMs: number, leaseMs: number): boolean {
  return ageMs < leaseMs - toleranceMs;
}

export function afterWrite(lock: string, tenure: WatchedTenure | null, write: TenureWrite): TenureChange {
  const { holder, leaseDurationMs: leaseMs } = write.record;
  const isSame = holder === tenure?.holder;
  if (holder === null || (isSame && leaseMs === releasedLeaseMs && tenure.leaseMs > leaseMs))
    return { tenure: tenure && { ...tenure, release: tenure.release ?? write }, loss: null };
  // A record without a duration promises nothing.
  if (leaseMs === null) return { tenure: null, loss: null };
  const { atMs: renewedMs, isClockOff } = write;
  const goesOn = isSame && tenure.release === null;
  const gapMs = renewedMs - (tenure?.renewedMs ?? 0);
  // One write after the lease has run out may be a stalled request of a process that has ended since.
  const known = goesOn && (gapMs <= tenure.leaseMs + toleranceMs || !write.isNext) ? tenure.gapsMs : [];
  const gapsMs =
    goesOn && write.isNext && gapMs >= 0 && gapMs <= tenure.leaseMs ? [...known, gapMs].slice(-3) : known;
  const pod = write.pod ?? (goesOn ? tenure.pod : null);
  const next = { holder, pod, leaseMs, renewedMs, gapsMs, isClockOff, release: null };
  const ending = tenure && (goesOn ? endOfPause(tenure, write) : endOfTenure(tenure, write));
  if (tenure === null || ending === null) return { tenure: next, loss: null };
  const { acquiredMs } = write;
  // The first write that is seen may not be the one that took the lock.
  const wasMissed =
    acquiredMs !== null && acquiredMs > tenure.renewedMs + (write.isNext ? tenure.leaseMs : 0);
  const atMs = wasMissed ? Math.min(acquiredMs, renewedMs) : renewedMs;
  return { tenure: next, loss: lossOf({ ...endedAs(lock, tenure, ending), next: { holder, atMs } }) };
}

/** The loss of a lock that nobody has taken by `nowMs`; null while it is live. */
export function vacancyOf(lock: string, tenure: WatchedTenure, nowMs: number): Loss | null {
  if (tenure.release === null && nowMs - tenure.renewedMs <= tenure.leaseMs + toleranceMs) return null;
  return { ...endedAs(lock, tenure, releaseOf(tenure) ?? 'expired'), vacantMs: nowMs };
}

/** How long a holder must be silent for its renewal to be late. */
export function lateAfterMs(tenure: WatchedTenure): number {
  const [gapMs, thirdMs] = [usualGapMs(tenure) ?? Infinity, tenure.leaseMs / 3];
  return Math.min(tenure.leaseMs, gapMs + thirdMs, Math.max(thirdMs, 3 * gapMs));
}

const releasers = {
  holder: null,
  lockwarden: 'lockwarden',
  person: 'stranger',
  stranger: 'stranger',
  deleter: 'deleter',
} as const;

export function endedAs(lock: string, tenure: WatchedTenure, ending: Loss['ending']): Loss {
  const { holder, pod, leaseMs, renewedMs, isClockOff, release } = tenure;
  const isLastRenewal = ending !== 'replaced' && release?.isNext !== false;
  const known = { lock, ending, holder, pod, leaseMs, isClockOff, isLastRenewal };
  return lossOf({
    ...known,
    ...(pod !== null && { isPodKnown: true }),
    atMs: renewedMs,
    heldMs: renewedMs,
    everyMs: usualGapMs(tenure),
    isElection: tenure.gapsMs.length > 0,
    releasedMs: release?.atMs ?? null,
    releaser: releasers[release?.by ?? 'holder'],
  });
}

function endOfPause(tenure: WatchedTenure, { atMs, isNext }: TenureWrite): Loss['ending'] | null {
  const gapMs = atMs - tenure.renewedMs;
  // The first comparison spares nearly all renewals the second.
  if (gapMs <= tenure.leaseMs / 3 || gapMs <= lateAfterMs(tenure)) return null;
  return isNext && gapMs > tenure.leaseMs + toleranceMs ? 'expired' : 'paused';
}

function endOfTenure(tenure: WatchedTenure, write: TenureWrite): Loss['ending'] | null {
  const { atMs, isNext, record, wasLive } = write;
  if (tenure.release === null && !isNext) return 'replaced';
  const isEarly =
    (tenure.release === null ? wasLive : null) ?? isLiveAfter(atMs - tenure.renewedMs, tenure.leaseMs);
  const by = tenure.release?.by;
  // Emptying or deleting another's lock and then taking it is a takeover in two steps. A holder that takes it back has lost nothing.
  if (isEarly && ((isNext && by === 'stranger') || by === 'deleter'))
    return record.holder === tenure.holder ? null : 'taken';
  return releaseOf(tenure) ?? (isEarly ? 'taken' : 'expired');
}

function releaseOf({ release }: WatchedTenure): 'released' | 'freed' | null {
  return release && (release.by === 'holder' ? 'released' : 'freed');
}

/** The median, because client-go renews at once after it has taken a lock, and one renewal may be slow. */
export function usualGapMs({ gapsMs }: WatchedTenure): number | null {
  if (gapsMs.length < 2) return null;
  return gapsMs.toSorted((a, b) => a - b)[1] ?? null;
}

/** SOURCE: the field managers of failover/release.ts, `lockwarden release` and kubectl, which are also their user agents. */
export function strangerKindOf(manager: string): 'lockwarden' | 'person' | 'stranger' {
  return /^lockwarden\b/.test(manager) ? 'lockwarden' : /^kubectl\b/.test(manager) ? 'person' : 'stranger';
}

export function isOutsider(manager: string): boolean {
  return strangerKindOf(manager) !== 'stranger';
}
