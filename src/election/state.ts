/**
 * The state, events and effects of the election's state machine, and its two ways of measuring elapsed time. Each errs only on the safe
 * side:
 * - The expiry of another candidate's lease is measured with the monotonic clock alone, so that a wall clock that jumps forward causes no
 *   early takeover.
 * - The time left of this process's own leadership is measured with whichever clock shows more elapsed time. If the wall clock was set
 *   back, leadership is not guaranteed until the next renewal.
 */
import type { MonotonicMs } from '../core/time.ts';
import type { LeaseRecord, StoredLease } from './record.ts';
import type { StateMachineConfig } from './timing.ts';

/** One moment, as read from both the monotonic clock and the wall clock. The monotonic clock must be read first. */
export interface MonotonicAndWallTime {
  readonly monotonicMs: MonotonicMs;
  readonly wallMs: number;
}

/** An input to the election's state machine, with the current time and a random number in [0, 1) for the retry jitter. */
export type StateMachineEvent = { readonly at: MonotonicAndWallTime; readonly random: number } & (
  | { readonly type: 'started' }
  /** The timer that the state machine asked for has fired, possibly earlier than requested. */
  | { readonly type: 'woke' }
  /** A read of the Lease has succeeded. `stored` is null if the Lease does not exist. */
  | { readonly type: 'read'; readonly id: number; readonly stored: StoredLease | null }
  /** A create or update of the Lease has succeeded. `stored` is the Lease that the API server returned. */
  | { readonly type: 'written'; readonly id: number; readonly stored: StoredLease }
  /**
   * A request for the Lease has failed. If `conflict` is true, another client wrote first and nothing was stored. Otherwise a failed write
   * may still have been stored.
   */
  | { readonly type: 'failed'; readonly id: number; readonly conflict: boolean }
  /** The elector was asked to stop gracefully, because its signal aborted or a callback threw. */
  | { readonly type: 'stopped' }
  /**
   * The leader's work asked whether this process still leads, at a moment when that was not guaranteed. The state machine may then renew
   * the Lease ahead of schedule.
   */
  | { readonly type: 'doubted' }
  /**
   * The leader's work, which the state machine asked the elector to stop, and `onStoppedLeading` have finished, so the Lease may be
   * released.
   */
  | { readonly type: 'concluded' }
);

/** A side effect that the state machine asks the elector to perform. The elector performs effects in order. */
export type StateMachineEffect =
  | { readonly type: 'read'; readonly id: number; readonly timeoutMs: number }
  | {
      readonly type: 'create';
      readonly id: number;
      readonly timeoutMs: number;
      readonly record: LeaseRecord;
    }
  | {
      readonly type: 'replace';
      readonly id: number;
      readonly timeoutMs: number;
      readonly record: LeaseRecord;
      readonly stored: StoredLease;
    }
  | { readonly type: 'cancel' }
  /** Tells the elector to replace its timer with one that fires after `afterMs`. Null only cancels the timer. */
  | { readonly type: 'wake'; readonly afterMs: number | null }
  /** Tells the elector to call `onNewLeader`, because the holder has changed. `identity` is empty if there is none. */
  | { readonly type: 'leader'; readonly identity: string }
  /** Tells the elector that this process has become the leader, so that it calls `onStartedLeading`. */
  | { readonly type: 'lead'; readonly fence: number; readonly token: string }
  /** Tells the elector to stop the leader's work, if any, and to send the event `concluded` once the work has finished. */
  | { readonly type: 'end'; readonly why: 'stopped' | 'lost' }
  /** Tells the elector to count a renewal that had to read the Lease first, which client-go's metrics call the slow path. */
  | { readonly type: 'slowpath' }
  /** Tells the elector that this candidate's part in the election is over, so that `Elector.run` resolves. */
  | { readonly type: 'finish' };

/** One uninterrupted period of leadership. `fence` is the Lease's `leaseTransitions` during that period. */
export interface LeadershipTermState {
  /**
   * When the leader sent its latest successful renewal.
   * INVARIANT: this is never the time of the response, because other candidates may start counting the lease before the response arrives.
   */
  readonly renewed: MonotonicAndWallTime;
  readonly fence: number;
}

export type ElectionPhase =
  | { readonly name: 'acquiring' }
  /**
   * The phase in which this process is the leader. `closing` means that the elector is stopping, but keeps renewing until the leader's work
   * has finished. `hurried` means that an early renewal was already sent because leadership was not guaranteed.
   */
  | {
      readonly name: 'leading';
      readonly term: LeadershipTermState;
      readonly closing: boolean;
      readonly hurried: boolean;
    }
  /**
   * The phase after this process has stopped competing or lost leadership, while the leader's work may still be shutting down. If another
   * candidate took the Lease, `replaced` holds the leadership term that this process lost.
   */
  | { readonly name: 'ended'; readonly replaced?: LeadershipTermState }
  | { readonly name: 'releasing'; readonly until: MonotonicMs }
  | { readonly name: 'done' };

export interface InFlightLeaseRequest {
  readonly id: number;
  readonly kind: 'read' | 'create' | 'replace';
  readonly sent: MonotonicAndWallTime;
  /** The start of the attempt to acquire or renew that this request belongs to. An attempt may consist of several requests. */
  readonly triedAt: MonotonicAndWallTime;
  readonly until: MonotonicMs;
  /** Whether the request is a renewal sent without reading the Lease first, which client-go calls the fast path. */
  readonly fast: boolean;
}

export interface ElectionState {
  readonly phase: ElectionPhase;
  /** The Lease as this candidate last read or wrote it; null before the first response that contains the Lease. */
  readonly observed: {
    readonly stored: StoredLease;
    /**
     * When this candidate first saw the Lease with its current holder and renewal time. The lease duration is counted from this moment, as
     * with client-go's `observedTime`.
     */
    readonly sinceMs: MonotonicMs;
    /** When this candidate most recently read or wrote the Lease, whether or not the Lease had changed. */
    readonly seenMs: MonotonicMs;
  } | null;
  /** The holder identity that was last reported to `onNewLeader`; empty for no holder. */
  readonly reported: string;
  readonly request: InFlightLeaseRequest | null;
  /** When the next attempt to acquire or renew the Lease is due. Ignored while a request is in flight. */
  readonly tryAt: MonotonicMs;
  /** Whether a write that makes this candidate the holder may have been stored, so that there may be a Lease to release. */
  readonly mayHold: boolean;
  readonly lastId: number;
}

export const initialElectionState: ElectionState = {
  phase: { name: 'acquiring' },
  observed: null,
  reported: '',
  request: null,
  tryAt: 0 as MonotonicMs,
  mayHold: false,
  lastId: 0,
};

/**
 * LIMIT: the wall clock counts as set back if it has fallen this far behind the monotonic clock. Smaller differences are noise: both clocks
 * are read within microseconds of each other, and NTP slews them alike.
 */
const setBackMinMs = 50;

/**
 * For how many milliseconds after the moment `at` this process is guaranteed to remain the leader. 0 if the process is not leading, is
 * stopping, or cannot be sure because its wall clock was set back.
 */
export function guaranteedLeadershipLeftMs(
  rules: StateMachineConfig,
  { phase }: ElectionState,
  at: MonotonicAndWallTime,
): number {
  if (phase.name !== 'leading' || phase.closing) return 0;
  return Math.max(0, rules.certainMs - elapsedUpperBoundMs(phase.term.renewed, at));
}

/**
 * For how long this process has held the Lease without renewing it, by the monotonic clock, for the health check. Null if the process is
 * not the holder, or if no leader work can be running: before leadership starts, and during the release of the Lease, which takes long in
 * an outage.
 */
export function leaseHeldWithoutRenewalMs(
  rules: StateMachineConfig,
  { observed, phase }: ElectionState,
  at: MonotonicAndWallTime,
): number | null {
  const mayWork = phase.name === 'leading' || phase.name === 'ended';
  if (!mayWork || observed?.stored.record.holder !== rules.identity) return null;
  return at.monotonicMs - observed.sinceMs;
}

/**
 * The time since this process last renewed the Lease, if another candidate has taken the Lease and this process's leader work is still
 * running. Otherwise null.
 */
export function replacedLeaderRenewalAgeMs(
  { phase }: ElectionState,
  at: MonotonicAndWallTime,
): number | null {
  if (phase.name !== 'ended' || phase.replaced === undefined) return null;
  return at.monotonicMs - phase.replaced.renewed.monotonicMs;
}

/**
 * An upper bound on the time between two moments: the larger of the monotonic clock's and the wall clock's difference. Infinity if the wall
 * clock was set back in between.
 */
export function elapsedUpperBoundMs(then: MonotonicAndWallTime, now: MonotonicAndWallTime): number {
  const ranMs = now.monotonicMs - then.monotonicMs;
  const shownMs = now.wallMs - then.wallMs;
  return shownMs < ranMs - setBackMinMs ? Infinity : Math.max(ranMs, shownMs);
}

/** Whether this process leads, but has gone without a renewal for so long, by the monotonic clock, that it must give up. */
export function hasLeadershipExpired(
  rules: StateMachineConfig,
  { phase }: ElectionState,
  at: MonotonicAndWallTime,
): boolean {
  return phase.name === 'leading' && at.monotonicMs - phase.term.renewed.monotonicMs >= rules.certainMs;
}

/** Whether the Lease that this candidate last saw is unexpired, counted from when it first saw the latest renewal. */
export function isObservedLeaseUnexpired({ observed }: ElectionState, at: MonotonicAndWallTime): boolean {
  if (observed === null) return false;
  return at.monotonicMs - observed.sinceMs < observed.stored.record.durationSeconds * 1000;
}
