/**
 * The state, events and effects of an election, and how it measures elapsed time.
 *
 * There are two measurements, and each errs only on the safe side:
 * - whether *another's* lease has expired is judged by the monotonic clock alone: a wall clock that jumps forward must
 *   not make anybody take over early;
 * - for how long *this* leadership is certain is judged by whichever clock says that more time has passed, and a wall
 *   clock that went back says nothing at all: then leadership is in doubt until the next renewal.
 */
import type { MonotonicMs } from '../core/time.ts';
import type { LeaseRecord, StoredLease } from './record.ts';
import type { StateMachineConfig } from './timing.ts';

/** The monotonic clock and the wall clock, read together in this order. */
export interface MonotonicAndWallTime {
  readonly monotonicMs: MonotonicMs;
  readonly wallMs: number;
}

/** An input to the state machine. `random` is uniform in [0, 1). */
export type StateMachineEvent = { readonly at: MonotonicAndWallTime; readonly random: number } & (
  | { readonly type: 'started' }
  /** The timer of a `wake` effect fired, possibly early. */
  | { readonly type: 'woke' }
  /** The answer to `read`; null: there is no such Lease. */
  | { readonly type: 'read'; readonly id: number; readonly stored: StoredLease | null }
  /** The answer to `create` or `replace`: what is stored now. */
  | { readonly type: 'written'; readonly id: number; readonly stored: StoredLease }
  /** With `conflict`, another client wrote first and nothing was stored. Otherwise the write may have been stored. */
  | { readonly type: 'failed'; readonly id: number; readonly conflict: boolean }
  /** A graceful stop was requested. */
  | { readonly type: 'stopped' }
  /** The work wanted to act while leadership was uncertain. */
  | { readonly type: 'doubted' }
  /** The leader's work has finished, after an `end` effect. */
  | { readonly type: 'concluded' }
);

/** An action for the elector. Effects are performed in order. */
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
  /** Cancel the request in flight. */
  | { readonly type: 'cancel' }
  /** Replace the timer with one that fires after `afterMs`. Null only cancels it. */
  | { readonly type: 'wake'; readonly afterMs: number | null }
  /** The leader changed. `identity` is empty if there is none. */
  | { readonly type: 'leader'; readonly identity: string }
  /** A term begins. */
  | { readonly type: 'lead'; readonly fence: number; readonly token: string }
  /** Stop the leader's work, if any, and then send `concluded`. */
  | { readonly type: 'end'; readonly why: 'stopped' | 'lost' }
  /** A renewal had to read the Lease first. client-go's metrics call this the slow path. */
  | { readonly type: 'slowpath' }
  /** The election has ended. */
  | { readonly type: 'finish' };

/** One term of leadership. */
export interface LeadershipTermState {
  /** INVARIANT: this is when the latest successful renewal was sent, never when it was answered. */
  readonly renewed: MonotonicAndWallTime;
  readonly fence: number;
}

export type ElectionPhase =
  | { readonly name: 'acquiring' }
  /** `closing`: stopping, but still renewing until the work ends. `hurried`: a `doubted` event already caused an early renewal. */
  | {
      readonly name: 'leading';
      readonly term: LeadershipTermState;
      readonly closing: boolean;
      readonly hurried: boolean;
    }
  /** The candidacy or term has ended. The work may still be shutting down. `replaced`: the term, if another candidate has ended it. */
  | { readonly name: 'ended'; readonly replaced?: LeadershipTermState }
  | { readonly name: 'releasing'; readonly until: MonotonicMs }
  | { readonly name: 'done' };

/** A request under way. */
export interface InFlightLeaseRequest {
  readonly id: number;
  readonly kind: 'read' | 'create' | 'replace';
  readonly sent: MonotonicAndWallTime;
  /** The start of the attempt that this request belongs to. */
  readonly triedAt: MonotonicAndWallTime;
  readonly until: MonotonicMs;
  /** Whether this is a renewal that did not read the Lease first. */
  readonly fast: boolean;
}

export interface ElectionState {
  readonly phase: ElectionPhase;
  /** The Lease as it was last seen. */
  readonly observed: {
    readonly stored: StoredLease;
    /** When this record was first seen. */
    readonly sinceMs: MonotonicMs;
    /** When this record was last seen. */
    readonly seenMs: MonotonicMs;
  } | null;
  /** The identity in the last `leader` effect. */
  readonly reported: string;
  readonly request: InFlightLeaseRequest | null;
  /** When the next attempt to acquire or renew is due, if none is under way. */
  readonly tryAt: MonotonicMs;
  /** Whether a write that makes us the holder may have been stored. */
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
 * LIMIT: both clocks are read within microseconds, and NTP slews them alike; a wall clock that lost this much against
 * the monotonic one was set back.
 */
const setBackMinMs = 50;

/**
 * For how long leadership is certain at `at`, in milliseconds; 0: not at all, or in doubt.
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
 * For how long this process has been the holder without a renewal, by the monotonic clock. Null if it is not the
 * holder, or if the leader's work cannot be running: before the term, and during the release of the Lease, which takes
 * long in an outage.
 */
export function heldWithoutRenewalMs(
  rules: StateMachineConfig,
  { observed, phase }: ElectionState,
  at: MonotonicAndWallTime,
): number | null {
  const mayWork = phase.name === 'leading' || phase.name === 'ended';
  if (!mayWork || observed?.stored.record.holder !== rules.identity) return null;
  return at.monotonicMs - observed.sinceMs;
}

/** The age of the last renewal of a leader that was replaced and whose work goes on; otherwise null. */
export function replacedLeaderRenewalAgeMs(
  { phase }: ElectionState,
  at: MonotonicAndWallTime,
): number | null {
  if (phase.name !== 'ended' || phase.replaced === undefined) return null;
  return at.monotonicMs - phase.replaced.renewed.monotonicMs;
}

/** The time since `then`, by whichever clock says that more has passed. Infinity if the wall clock was set back. */
export function elapsedUpperBoundMs(then: MonotonicAndWallTime, now: MonotonicAndWallTime): number {
  const ranMs = now.monotonicMs - then.monotonicMs;
  const shownMs = now.wallMs - then.wallMs;
  return shownMs < ranMs - setBackMinMs ? Infinity : Math.max(ranMs, shownMs);
}

/** Whether the term has expired, by the monotonic clock. */
export function hasLeadershipExpired(
  rules: StateMachineConfig,
  { phase }: ElectionState,
  at: MonotonicAndWallTime,
): boolean {
  return phase.name === 'leading' && at.monotonicMs - phase.term.renewed.monotonicMs >= rules.certainMs;
}

/** Whether the lease that was last seen has yet to expire. */
export function isObservedLeaseUnexpired({ observed }: ElectionState, at: MonotonicAndWallTime): boolean {
  if (observed === null) return false;
  return at.monotonicMs - observed.sinceMs < observed.stored.record.durationSeconds * 1000;
}
