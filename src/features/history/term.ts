/** Tracks a leadership term: the period in which one client holds one lock. Times are Unix milliseconds. Pure. */
import type { LockRecord } from '../../core/lock.ts';
import type { ClientInAuditLog, LockReleaserKind, LockWriteEvent } from './event.ts';

export interface LeadershipTerm {
  /**
   * The lock record as of the holder's last renewal. Null if the audit log has no request bodies; the holder is then identified by the
   * client that writes, and the lease duration is a guess.
   */
  readonly record: LockRecord | null;
  readonly client: ClientInAuditLog | null;
  /** The pod of the holder's identity, as `NAMESPACE/NAME`; null if it is not known. */
  readonly pod: string | null;
  /** When the holder's term began. Minus infinity if the term may have begun before the watch or log did. */
  readonly fromMs: number;
  /** `seenMs` and `renewedMs` are the times of the first and the last write that were observed in the holder's term. */
  readonly seenMs: number;
  readonly renewedMs: number;
  /** When the lock was released or taken over. Infinity while the term lasts. */
  readonly endedMs: number;
  /** The holder's lease duration; Infinity if the lock record has none, so that the lock never expires. */
  readonly leaseMs: number;
  readonly writes: number;
  /**
   * The number of the holder's renewals that came before expiry, counted since its lease last expired. A Lease that is never renewed is a
   * mutex or a timer rather than a leader election.
   */
  readonly renewals: number;
  /** The most recent intervals between the holder's writes to the lock, oldest first. */
  readonly gapsMs: readonly number[];
  readonly isClockOff: boolean;
  /**
   * Whether the holder's last write was a PATCH request. In an audit log without request bodies, pods that patch a Lease in turn may be
   * keeping one liveness Lease alive together on purpose.
   */
  readonly isPatched: boolean;
  /** Whether coordinated leader election has asked the holder to step down, and the holder has not renewed since. */
  readonly wasAskedToLeave: boolean;
  /**
   * Whether the holder has renewed after coordinated leader election asked it to step down. Such a program ignores these requests, so no
   * request can explain the end of its term.
   */
  readonly hasIgnoredRequest: boolean;
  /** Whether the holder has taken turns with another client in renewing the lock, so that both acted as the leader. */
  readonly isShared: boolean;
  /**
   * Set once the lock was released or deleted. `by` says which kind of client did that, and `isNext` is false if the watch or log may have
   * missed renewals just before.
   */
  readonly release: { readonly by: LockReleaserKind; readonly isNext: boolean } | null;
}

/**
 * LIMIT: reports treat a lease as certainly unexpired or certainly expired only beyond 1.5 s from its expiry. managedFields timestamps have
 * whole seconds, and lockwarden lets a candidate take over slightly early.
 */
export const leaseExpiryToleranceMs = 1_500;
/** LIMIT: three slow or extra writes do not move the median of seven renewal intervals, and a replica stores them for every lock. */
const gapsMax = 7;
/**
 * LIMIT: an unknown lease duration is guessed from the renewal interval, within these bounds. Typical clients renew five times per lease,
 * client-go's default lease is 15 s, and the longest common lease is OpenShift's 137 s.
 */
const [renewalsPerLease, guessMinMs, guessMaxMs] = [5, 15_000, 150_000];

export function isLeaseLiveAtAge(ageMs: number, leaseMs: number): boolean {
  return ageMs < leaseMs - leaseExpiryToleranceMs;
}

export function hasLeaseOfTermExpiredAt({ renewedMs, leaseMs }: LeadershipTerm, atMs: number): boolean {
  return atMs - renewedMs > leaseMs + leaseExpiryToleranceMs;
}

/**
 * Returns the median interval between the holder's recent writes; null before the second write. The median is used because client-go renews
 * at once after it has taken a lock, and a single renewal may be slow.
 */
export function medianRenewalIntervalMs({ gapsMs }: Pick<LeadershipTerm, 'gapsMs'>): number | null {
  return gapsMs.toSorted((a, b) => a - b)[gapsMs.length >> 1] ?? null;
}

/** Returns the holder's median renewal interval; null until the holder has renewed in time twice. */
export function steadyRenewalIntervalMs(term: LeadershipTerm): number | null {
  return term.renewals < 2 ? null : medianRenewalIntervalMs(term);
}

/** Returns how long after the holder's last renewal its next renewal counts as late. */
export function lateRenewalThresholdMs(term: LeadershipTerm): number {
  const [gapMs, thirdMs] = [steadyRenewalIntervalMs(term) ?? Infinity, term.leaseMs / 3];
  return Math.min(term.leaseMs, gapMs + thirdMs, Math.max(thirdMs, 3 * gapMs));
}

/** Returns the times of the holder's writes since `sinceMs`, oldest first. A term remembers only its most recent writes. */
export function holderWriteTimesSince(
  { renewedMs, gapsMs }: LeadershipTerm,
  sinceMs: number,
): readonly number[] {
  const timesMs = [renewedMs];
  for (const gapMs of gapsMs.toReversed()) timesMs.unshift((timesMs[0] ?? 0) - gapMs);
  return timesMs.filter((ms) => ms > sinceMs);
}

/**
 * Whether the term may belong to a liveness Lease that several pods renew on purpose, rather than to an election. That is possible if the
 * last write was a patch whose request body the audit log lacks.
 */
export function mayBeSharedLivenessLease({ record, isPatched }: LeadershipTerm): boolean {
  return record === null && isPatched;
}

export function doLeadershipTermsOverlap(a: LeadershipTerm, b: LeadershipTerm): boolean {
  return Math.max(a.fromMs, b.fromMs) < Math.min(a.endedMs, b.endedMs);
}

/**
 * Returns the new leadership term that a write begins. If the write's content is unknown, the lease duration is guessed from the previous
 * term `before`, because the candidates of a lock share their settings.
 */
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

/** Applies a renewal to a term. Replicas do this for every renewal, so it avoids sorting when the lock record is known. */
export function leadershipTermAfterRenewal(event: LockWriteEvent, term: LeadershipTerm): LeadershipTerm {
  const { record, atMs, isNext } = event;
  const gapMs = atMs - term.renewedMs;
  const isGap = isNext && gapMs >= 0;
  const gapsMs = isGap ? withGap(term.gapsMs, gapMs) : term.gapsMs;
  // The count of renewals restarts when a write comes after the lease has expired, because such a write may be a stalled request of a
  // process that has ended since.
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

/** Appends a renewal interval by copying: a replica keeps the array for every lock, and `push` would reserve twenty more slots. */
function withGap(gapsMs: readonly number[], gapMs: number): readonly number[] {
  return gapsMs.slice(1 - gapsMax).concat(gapMs);
}

/**
 * Guesses the lease duration from the intervals between the holder's writes, for an audit log without request bodies. A single interval can
 * only lengthen the guess, because it may be the immediate renewal that follows a takeover.
 */
function guessedLeaseMs(term: LeadershipTerm, gapsMs: readonly number[]): number {
  const leastMs = gapsMs.length < 2 ? term.leaseMs : guessMinMs;
  return Math.min(
    Math.max(leastMs, renewalsPerLease * (medianRenewalIntervalMs({ gapsMs }) ?? 0)),
    guessMaxMs,
  );
}
