/** A term is the time in which one client holds one lock. Times are Unix milliseconds. Pure. */
import type { LockRecord } from '../../core/lock.ts';
import type { ClientInAuditLog, LockReleaserKind, LockWriteEvent } from './event.ts';

export interface LeadershipTerm {
  /**
   * The lock record as of the last renewal. Null if the audit log has no request bodies: the client then identifies the holder, and the
   * lease is a guess.
   */
  readonly record: LockRecord | null;
  readonly client: ClientInAuditLog | null;
  /** The pod that the identity belongs to, if that is known. */
  readonly pod: string | null;
  /** When the term began. Minus infinity if that may have been before the watch or log began. */
  readonly fromMs: number;
  /** The times of the term's first and last write that were seen. */
  readonly seenMs: number;
  readonly renewedMs: number;
  /** When the lock was released or taken. Infinity until then. */
  readonly endedMs: number;
  /** The lease duration. Infinity for a record without one, which never expires. */
  readonly leaseMs: number;
  readonly writes: number;
  /** The number of renewals that came in time, since the lease last expired. A Lease without any is a mutex or a timer. */
  readonly renewals: number;
  /** The latest intervals between the holder's writes, oldest first. */
  readonly gapsMs: readonly number[];
  readonly isClockOff: boolean;
  /** Whether the last write was a patch. Without request bodies, pods that patch in turn may share a heartbeat on purpose. */
  readonly isPatched: boolean;
  /** A coordinated election has asked the holder to step down, and the holder has not renewed since. */
  readonly wasAskedToLeave: boolean;
  /**
   * The holder has renewed after it was asked to step down. Its program does not heed such requests, so none explains the end of this term.
   */
  readonly hasIgnoredRequest: boolean;
  /** Whether the holder has taken turns with another client in renewing the lock. */
  readonly isShared: boolean;
  /** Who released the lock; null until then. `isNext`: no renewal was missed before the release. */
  readonly release: { readonly by: LockReleaserKind; readonly isNext: boolean } | null;
}

/** LIMIT: managedFields have whole seconds, and lockwarden lets a candidate come a little early. */
export const leaseExpiryToleranceMs = 1_500;
/** LIMIT: three slow or extra writes do not move the median of seven gaps. A replica keeps them for each lock. */
const gapsMax = 7;
/** LIMIT: usual clients renew five times in a lease. client-go's default lease is 15 s, and the longest usual one is OpenShift's 137 s. */
const [renewalsPerLease, guessMinMs, guessMaxMs] = [5, 15_000, 150_000];

export function isLeaseLiveAtAge(ageMs: number, leaseMs: number): boolean {
  return ageMs < leaseMs - leaseExpiryToleranceMs;
}

export function hasLeaseOfTermExpiredAt({ renewedMs, leaseMs }: LeadershipTerm, atMs: number): boolean {
  return atMs - renewedMs > leaseMs + leaseExpiryToleranceMs;
}

/** How often the holder writes. It is the median, because client-go renews at once after it has taken a lock, and one renewal may be slow. */
export function medianRenewalIntervalMs({ gapsMs }: Pick<LeadershipTerm, 'gapsMs'>): number | null {
  return gapsMs.toSorted((a, b) => a - b)[gapsMs.length >> 1] ?? null;
}

/** The interval between renewals, once the holder has kept it well enough to predict its next renewal. */
export function steadyRenewalIntervalMs(term: LeadershipTerm): number | null {
  return term.renewals < 2 ? null : medianRenewalIntervalMs(term);
}

/** How long a holder must be silent for its renewal to be late. */
export function lateRenewalThresholdMs(term: LeadershipTerm): number {
  const [gapMs, thirdMs] = [steadyRenewalIntervalMs(term) ?? Infinity, term.leaseMs / 3];
  return Math.min(term.leaseMs, gapMs + thirdMs, Math.max(thirdMs, 3 * gapMs));
}

/** The times at which the holder has written since `sinceMs`, oldest first. A term remembers only its latest writes. */
export function holderWriteTimesSince(
  { renewedMs, gapsMs }: LeadershipTerm,
  sinceMs: number,
): readonly number[] {
  const timesMs = [renewedMs];
  for (const gapMs of gapsMs.toReversed()) timesMs.unshift((timesMs[0] ?? 0) - gapMs);
  return timesMs.filter((ms) => ms > sinceMs);
}

/** Without its request body, a patch may be the renewal of a heartbeat, which several pods share on purpose. */
export function mayBeSharedLivenessLease({ record, isPatched }: LeadershipTerm): boolean {
  return record === null && isPatched;
}

/** Whether two clients held one lock together. */
export function doLeadershipTermsOverlap(a: LeadershipTerm, b: LeadershipTerm): boolean {
  return Math.max(a.fromMs, b.fromMs) < Math.min(a.endedMs, b.endedMs);
}

/** The term that a write begins. The candidates of a lock share their settings, so the term `before` gives the best guess of a lease. */
export function leadershipTermBegunByWrite(
  event: LockWriteEvent,
  before: LeadershipTerm | null,
): LeadershipTerm {
  const { record, client, pod, atMs } = event;
  const guessMs = Math.min(before?.leaseMs ?? guessMinMs, guessMaxMs);
  return {
    record,
    client,
    pod,
    fromMs: before === null && event.isCreation !== true ? -Infinity : atMs,
    seenMs: atMs,
    renewedMs: atMs,
    endedMs: Infinity,
    leaseMs: record === null ? guessMs : (record.leaseDurationMs ?? Infinity),
    writes: 1,
    renewals: 0,
    gapsMs: [],
    isClockOff: event.watched?.isClockOff ?? false,
    isPatched: event.isPatch ?? false,
    wasAskedToLeave: false,
    hasIgnoredRequest: false,
    isShared: false,
    release: null,
  };
}

/** The term after a renewal. Replicas call this for each renewal of each lock, so it sorts nothing if the record is known. */
export function leadershipTermAfterRenewal(event: LockWriteEvent, term: LeadershipTerm): LeadershipTerm {
  const { record, atMs, isNext } = event;
  const gapMs = atMs - term.renewedMs;
  const isGap = isNext && gapMs >= 0;
  const gapsMs = isGap ? withGap(term.gapsMs, gapMs) : term.gapsMs;
  // One write after the lease has expired may be a stalled request of a process that has ended since.
  const earlier = isNext && hasLeaseOfTermExpiredAt(term, atMs) ? 0 : term.renewals;
  const isInTime = isGap && gapMs <= term.leaseMs && term.leaseMs !== Infinity;
  return {
    ...term,
    record,
    client: event.client ?? term.client,
    pod: event.pod ?? term.pod,
    renewedMs: atMs,
    leaseMs: record === null ? guessedLeaseMs(term, gapsMs) : (record.leaseDurationMs ?? Infinity),
    writes: term.writes + 1,
    renewals: earlier + Number(isInTime),
    gapsMs,
    isClockOff: event.watched?.isClockOff ?? false,
    isPatched: event.isPatch ?? false,
    wasAskedToLeave: false,
    hasIgnoredRequest: term.hasIgnoredRequest || term.wasAskedToLeave,
  };
}

/** Adds a gap to the latest ones. A replica keeps the array for each lock, and `push` would reserve room for twenty more gaps. */
function withGap(gapsMs: readonly number[], gapMs: number): readonly number[] {
  return gapsMs.slice(1 - gapsMax).concat(gapMs);
}

/**
 * Guesses the lease from the gaps between writes. A single gap may be the immediate renewal after a takeover, so it can only lengthen the
 * guess.
 */
function guessedLeaseMs(term: LeadershipTerm, gapsMs: readonly number[]): number {
  const leastMs = gapsMs.length < 2 ? term.leaseMs : guessMinMs;
  return Math.min(
    Math.max(leastMs, renewalsPerLease * (medianRenewalIntervalMs({ gapsMs }) ?? 0)),
    guessMaxMs,
  );
}
