/** A term is the period in which one client holds one lock. Times are Unix milliseconds. Pure. */
import type { LockRecord } from '../core/lock.ts';
import type { AuditedClient, LockReleaserKind, LockWriteEvent } from './event.ts';

export interface LeadershipTerm {
  /**
   * The lock's record at the last renewal. Null if the audit log lacks the content: `client` then identifies the holder, and `leaseMs` is a
   * guess.
   */
  readonly record: LockRecord | null;
  readonly client: AuditedClient | null;
  /** The holder's pod, as `NAMESPACE/NAME`; null if it is not known. */
  readonly pod: string | null;
  /** When the term began; minus infinity if that may have been before the watch or log did. */
  readonly fromMs: number;
  /** `seenMs` dates the first write that was observed, and `renewedMs` the last. */
  readonly seenMs: number;
  readonly renewedMs: number;
  /** When the term ended; Infinity while it lasts. */
  readonly endedMs: number;
  /** The lease duration; Infinity if the lock has none, and so never expires. */
  readonly leaseMs: number;
  readonly writes: number;
  /** The renewals in time since the lease last expired. A Lease that is never renewed is a mutex or a timer, not an election. */
  readonly renewals: number;
  /** What the lock is used for: `election` if a holder renewed it, `task` if one only shortened its lease. Later terms inherit it. */
  readonly use: 'election' | 'task' | null;
  /** How many of the holder's writes in a row have each followed another candidate's. */
  readonly turns: number;
  /** The latest intervals between the holder's writes, oldest first. */
  readonly gapsMs: readonly number[];
  readonly isClockOff: boolean;
  /** Whether the last write was a PATCH. */
  readonly isPatched: boolean;
  /** Whether coordinated leader election has asked the holder to step down, and the holder has not renewed since. */
  readonly wasAskedToLeave: boolean;
  /** Whether it has renewed after such a request. It then ignores them, so none can explain the end of its term. */
  readonly hasIgnoredRequest: boolean;
  /** Whether the holder has taken turns with another client in renewing, so that both led. */
  readonly isShared: boolean;
  /** Set once the lock was released or deleted, perhaps by a known `user`. `isNext` is false if the source may have missed renewals. */
  readonly release: {
    readonly by: LockReleaserKind;
    readonly isNext: boolean;
    readonly user?: string;
  } | null;
}

/**
 * LIMIT: reports call a lease certainly live or expired only this far from its expiry. managedFields have whole seconds, and lockwarden
 * lets a candidate take over slightly early.
 */
export const leaseExpiryToleranceMs = 1_500;
/** LIMIT: three slow or extra writes do not move the median of seven intervals, and a replica stores them for every lock. */
const gapsMax = 7;
/** LIMIT: to guess an unknown lease from the renewal interval. Typical clients renew five times per lease. */
const renewalsPerLease = 5;
/** LIMIT: the shortest guess is client-go's default lease. */
const guessMinMs = 15_000;
/** LIMIT: the longest guess. The longest common lease is OpenShift's 137 s. */
const guessMaxMs = 150_000;

/** Whether a lease of that age is certainly still live, allowing for the tolerance. */
export function isLiveAtAge(ageMs: number, leaseMs: number): boolean {
  return ageMs < leaseMs - leaseExpiryToleranceMs;
}

/** Whether the term's lease has certainly expired at `atMs`, allowing for the tolerance. */
export function hasTermExpired({ renewedMs, leaseMs }: LeadershipTerm, atMs: number): boolean {
  return atMs - renewedMs > leaseMs + leaseExpiryToleranceMs;
}

/**
 * The holder's usual interval between writes. Null before the second write. It is a median because client-go renews at once after a
 * takeover, and a single renewal may be slow.
 */
export function medianRenewalIntervalMs({ gapsMs }: Pick<LeadershipTerm, 'gapsMs'>): number | null {
  return gapsMs.toSorted((a, b) => a - b)[Math.floor(gapsMs.length / 2)] ?? null;
}

/** The holder's usual interval between renewals; null until it has renewed in time twice. */
export function steadyRenewalIntervalMs(term: LeadershipTerm): number | null {
  return term.renewals < 2 ? null : medianRenewalIntervalMs(term);
}

/** How long after the last renewal the next one counts as late. */
export function lateRenewalThresholdMs(term: LeadershipTerm): number {
  const gapMs = steadyRenewalIntervalMs(term) ?? Infinity;
  const thirdMs = term.leaseMs / 3;
  return Math.min(term.leaseMs, gapMs + thirdMs, Math.max(thirdMs, 3 * gapMs));
}

/** The times of the holder's writes after `sinceMs`, oldest first. A term remembers only its latest writes. */
export function writeTimesSince({ renewedMs, gapsMs }: LeadershipTerm, sinceMs: number): readonly number[] {
  const timesMs = [renewedMs];
  for (const gapMs of gapsMs.toReversed()) timesMs.unshift((timesMs[0] ?? 0) - gapMs);
  return timesMs.filter((ms) => ms > sinceMs);
}

/**
 * Whether the term's last write was a patch without content. Such patches may be those of several pods that renew one liveness Lease on
 * purpose, and no election.
 */
export function mayBeLivenessLease({ record, isPatched }: LeadershipTerm): boolean {
  return record === null && isPatched;
}

/** Whether the term's start was not seen, so that it may have begun before the watch or log did. */
export function mayHaveBegunEarlier({ fromMs }: LeadershipTerm): boolean {
  return fromMs === -Infinity;
}

export function doTermsOverlap(a: LeadershipTerm, b: LeadershipTerm): boolean {
  return Math.max(a.fromMs, b.fromMs) < Math.min(a.endedMs, b.endedMs);
}

/**
 * Starts a term with its first write. Without content, the duration is guessed from the term `before`, because candidates share their
 * settings.
 */
export function beginTerm(event: LockWriteEvent, before: LeadershipTerm | null): LeadershipTerm {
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
    use: before?.use ?? null,
    turns: 0,
    gapsMs: [],
    isClockOff: event.watched?.isClockOff ?? false,
    isPatched: event.isPatch ?? false,
    wasAskedToLeave: false,
    hasIgnoredRequest: false,
    isShared: false,
    release: null,
  };
}

/** Extends a term by another write of its holder. Replicas call this for every renewal, so it does not sort if the record is known. */
export function renewTerm(event: LockWriteEvent, term: LeadershipTerm): LeadershipTerm {
  const { record, atMs, isNext } = event;
  const gapMs = atMs - term.renewedMs;
  const isInterval = isNext && gapMs >= 0;
  const isAfterExpiry = isNext && hasTermExpired(term, atMs);
  // Without content, this may be a new term, and the last interval may have ended with a release.
  const knownMs = isAfterExpiry && record === null ? [] : term.gapsMs;
  const gapsMs = isInterval ? withGap(knownMs, gapMs) : knownMs;
  // A write after the expiry restarts the count: it may be a stalled request of a process that has ended since.
  const earlier = isAfterExpiry ? 0 : term.renewals;
  const isShortened = term.record !== null && (record?.leaseDurationMs ?? Infinity) < term.leaseMs;
  const isRenewal = isInterval && !isShortened && isInTime(term, event);
  const renewals = isRenewal ? earlier + 1 : earlier;
  const useWithoutRenewal = isShortened ? 'task' : term.use;
  return {
    ...term,
    record,
    client: event.client ?? term.client,
    pod: event.pod ?? term.pod,
    renewedMs: atMs,
    leaseMs: record === null ? guessedLeaseMs(term, gapsMs) : (record.leaseDurationMs ?? Infinity),
    writes: term.writes + 1,
    renewals,
    use: renewals > 0 ? 'election' : useWithoutRenewal,
    turns: 0,
    gapsMs,
    isClockOff: event.watched?.isClockOff ?? false,
    isPatched: event.isPatch ?? false,
    wasAskedToLeave: false,
    hasIgnoredRequest: term.hasIgnoredRequest || term.wasAskedToLeave,
  };
}

/**
 * Whether a write renews the lease in time. A write just after the expiry counts too, unless it takes the lock anew, as the user of a timer
 * does.
 */
function isInTime(term: LeadershipTerm, { record, atMs }: LockWriteEvent): boolean {
  if (atMs - term.renewedMs <= term.leaseMs) return term.leaseMs !== Infinity;
  const keepsAcquireTime = record !== null && record.acquireTime?.raw === term.record?.acquireTime?.raw;
  return keepsAcquireTime && term.use !== 'task' && !hasTermExpired(term, atMs);
}

/**
 * Appends an interval, and keeps the latest `gapsMax`. It copies, because a replica keeps the array for every lock, and `push` would
 * reserve twenty more slots.
 */
function withGap(gapsMs: readonly number[], gapMs: number): readonly number[] {
  return gapsMs.slice(1 - gapsMax).concat(gapMs);
}

/**
 * Guesses an unknown lease duration from the intervals between writes. A single interval can only lengthen the guess, because it may be the
 * immediate renewal after a takeover.
 */
function guessedLeaseMs(term: LeadershipTerm, gapsMs: readonly number[]): number {
  const leastMs = gapsMs.length < 2 ? term.leaseMs : guessMinMs;
  return Math.min(
    Math.max(leastMs, renewalsPerLease * (medianRenewalIntervalMs({ gapsMs }) ?? 0)),
    guessMaxMs,
  );
}
