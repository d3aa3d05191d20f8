/** Follows the writes to one lock, and finds where a holder's term ends. Replicas feed it from their watch, commands from an audit log. Pure. */
import type { LockRecord } from '../core/lock.ts';
import { lossOf, type Loss } from './evidence.ts';

/** One stored state of a lock. */
export interface TermWrite {
  readonly record: Pick<LockRecord, 'holder' | 'leaseDurationMs'>;
  /** By the API server's clock. */
  readonly atMs: number;
  /** The holder's own record of when it took the lock; null if its clock is off. */
  readonly acquiredMs: number | null;
  /** False if other writes may have been missed since the last one. */
  readonly isNext: boolean;
  readonly isClockOff: boolean;
  /** The pod that holds the lock, if that is known. */
  readonly pod: string | null;
  /** The writer of a release. `outsider`: lockwarden or a person. `stranger`: another program or pod than the holder's. */
  readonly by: 'holder' | 'outsider' | 'stranger';
}

/** The term of the last holder. It is kept after a release, until the next holder comes. */
export interface Term {
  readonly holder: string;
  readonly pod: string | null;
  readonly leaseMs: number;
  readonly renewedMs: number;
  /** The latest times between renewals that came in time. */
  readonly gapsMs: readonly number[];
  readonly isClockOff: boolean;
  readonly release: Pick<TermWrite, 'atMs' | 'isNext' | 'by'> | null;
}

export interface Step {
  readonly term: Term | null;
  readonly loss: Loss | null;
}

/** LIMIT: stamps have whole seconds, and lockwarden lets a candidate come a little early. */
export const toleranceMs = 1_500;
/** LIMIT: some clients release a lock by shortening its lease to one second. */
const releasedLeaseMs = 1_000;

export function afterWrite(lock: string, term: Term | null, write: TermWrite): Step {
  const { holder, leaseDurationMs: leaseMs } = write.record;
  const isSame = holder === term?.holder;
  if (holder === null || (isSame && leaseMs === releasedLeaseMs && term.leaseMs > leaseMs))
    return { term: term && { ...term, release: term.release ?? write }, loss: null };
  // A record without a duration promises nothing.
  if (leaseMs === null) return { term: null, loss: null };
  const { atMs: renewedMs, isClockOff } = write;
  const goesOn = isSame && term.release === null;
  const gapMs = renewedMs - (term?.renewedMs ?? 0);
  // One write after the lease has run out may be a stalled request of a process that has ended since.
  const known = goesOn && (gapMs <= term.leaseMs + toleranceMs || !write.isNext) ? term.gapsMs : [];
  const gapsMs =
    goesOn && write.isNext && gapMs >= 0 && gapMs <= term.leaseMs ? [...known, gapMs].slice(-3) : known;
  const pod = write.pod ?? (goesOn ? term.pod : null);
  const next = { holder, pod, leaseMs, renewedMs, gapsMs, isClockOff, release: null };
  const ending = term && (goesOn ? endOfPause(term, write) : endOfTerm(term, write));
  if (term === null || ending === null) return { term: next, loss: null };
  const { acquiredMs } = write;
  // The first write that is seen may not be the one that took the lock.
  const wasMissed = acquiredMs !== null && acquiredMs > term.renewedMs + (write.isNext ? term.leaseMs : 0);
  const atMs = wasMissed ? Math.min(acquiredMs, renewedMs) : renewedMs;
  return { term: next, loss: { ...endedAs(lock, term, ending), next: { holder, atMs } } };
}

/** The loss of a lock that nobody has taken by `nowMs`; null while it is live. */
export function vacancyOf(lock: string, term: Term, nowMs: number): Loss | null {
  if (term.release === null && nowMs - term.renewedMs <= term.leaseMs + toleranceMs) return null;
  return { ...endedAs(lock, term, releaseOf(term) ?? 'expired'), vacantMs: nowMs };
}

/** How long a holder must be silent for its renewal to be late. */
export function lateAfterMs(term: Term): number {
  const [gapMs, thirdMs] = [usualGapMs(term) ?? Infinity, term.leaseMs / 3];
  return Math.min(term.leaseMs, gapMs + thirdMs, Math.max(thirdMs, 3 * gapMs));
}

export function endedAs(lock: string, term: Term, ending: Loss['ending']): Loss {
  const { holder, pod, leaseMs, renewedMs, isClockOff, release } = term;
  const isLastRenewal = ending !== 'replaced' && release?.isNext !== false;
  const known = { lock, ending, holder, pod, leaseMs, isClockOff, isLastRenewal };
  return lossOf({
    ...known,
    atMs: renewedMs,
    heldMs: renewedMs,
    everyMs: usualGapMs(term),
    isElection: term.gapsMs.length > 0,
    releasedMs: release?.atMs ?? null,
  });
}

function endOfPause(term: Term, { atMs, isNext }: TermWrite): Loss['ending'] | null {
  const gapMs = atMs - term.renewedMs;
  // The first comparison spares nearly all renewals the second.
  if (gapMs <= term.leaseMs / 3 || gapMs <= lateAfterMs(term)) return null;
  return isNext && gapMs > term.leaseMs + toleranceMs ? 'expired' : 'paused';
}

function endOfTerm(term: Term, { atMs, isNext }: TermWrite): Loss['ending'] {
  if (term.release === null && !isNext) return 'replaced';
  const isEarly = atMs - term.renewedMs < term.leaseMs - toleranceMs;
  // Emptying another's lock and then taking it is a takeover in two steps.
  if (isEarly && isNext && term.release?.by === 'stranger') return 'taken';
  return releaseOf(term) ?? (isEarly ? 'taken' : 'expired');
}

function releaseOf({ release }: Term): 'released' | 'freed' | null {
  return release && (release.by === 'holder' ? 'released' : 'freed');
}

/** The median, because client-go renews at once after it has taken a lock, and one renewal may be slow. */
function usualGapMs({ gapsMs }: Term): number | null {
  if (gapsMs.length < 2) return null;
  return gapsMs.toSorted((a, b) => a - b)[1] ?? null;
}

/** SOURCE: the field managers of failover/release.ts, `lockwarden release` and kubectl, which are also their user agents. */
export function isOutsider(manager: string): boolean {
  return /^(lockwarden|kubectl)\b/.test(manager);
}
