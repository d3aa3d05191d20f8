/**
 * Finds out how far a holder's clock is behind, because a policy may reject the outdated renew times that it then writes. The measure is
 * the *stamp*: the time that the API server has noted in managedFields for the same write. Pure.
 */
import {
  holderClockBehindMs,
  isRenewalOf,
  mayHaveStampOfOtherWrite,
  suspectedClockBehindMs,
} from '../../../core/holder/clock.ts';
import { renewalStampsAt, type LockState } from '../../../core/lock.ts';
import { lockRecordOf, startOfLease } from '../../../core/time/stamps.ts';
import { serverMs, stampResolutionMs } from '../../../core/time/time.ts';

/**
 * How far a holder's clock is behind the API server's.
 * - `idle`: nobody has renewed the lock for a whole lease, so it has no leader whose clock could matter.
 * - `unknown`: the lock's time is `behindMaxMs` old. Either the clock is slow, or the last renewal was that long ago.
 */
export type HolderClock =
  | { readonly kind: 'measured'; readonly behindMs: number }
  | { readonly kind: 'idle' }
  | { readonly kind: 'unknown'; readonly behindMaxMs: number };

/** Whether a clock that is so far behind would change the caller's answer. */
export type ClockMatters = (behindMs: number) => boolean;

/** What one state of a lock shows of its holder's clock. `nowMs` is the API server's time when it was read. */
export function holderClockOf(state: LockState, nowMs: number): HolderClock {
  if (isStamped(state) && !mayHaveStampOfOtherWrite(state))
    return { kind: 'measured', behindMs: holderClockBehindMs(state) };
  if (leaseLeftMs(state, nowMs) <= 0) return { kind: 'idle' };
  const behindMaxMs = isStamped(state) ? suspectedClockBehindMs(state) : behindIfWrittenAt(state, nowMs);
  return { kind: 'unknown', behindMaxMs };
}

/** How far the clock is proven to be behind. That can show a lockout, but only `isClockInDoubt` can rule one out. */
export function provenBehindMs(clock: HolderClock): number {
  return clock.kind === 'measured' ? clock.behindMs : 0;
}

export function possibleBehindMs(clock: HolderClock): number {
  return clock.kind === 'unknown' ? clock.behindMaxMs : provenBehindMs(clock);
}

/** Whether the caller's answer depends on a clock that is not known. */
export function isClockInDoubt(clock: HolderClock, matters: ClockMatters): boolean {
  return clock.kind === 'unknown' && matters(clock.behindMaxMs);
}

/** Collects what the later states of one lock prove about a clock that is in doubt. */
export class ClockEvidence {
  clock: HolderClock;
  /** How long after the first reading a holder that still leads must have renewed. */
  readonly leaseLeftMs: number;
  readonly #first: LockState;
  readonly #readAtMs: number;
  readonly #matters: ClockMatters;
  #last: LockState;

  constructor(state: LockState, readAtMs: number, matters: ClockMatters) {
    this.clock = holderClockOf(state, readAtMs);
    this.leaseLeftMs = leaseLeftMs(state, readAtMs);
    this.#first = state;
    this.#last = state;
    this.#readAtMs = readAtMs;
    this.#matters = matters;
  }

  get isInDoubt(): boolean {
    return isClockInDoubt(this.clock, this.#matters);
  }

  /** Takes in the result of one write, whose stamp dates a renewal exactly. */
  written(state: LockState, nowMs: number): void {
    if (this.#isRenewal(state) && isStamped(state))
      this.clock = { kind: 'measured', behindMs: suspectedClockBehindMs(state) };
    this.listed(state, nowMs);
  }

  /** Takes in the result of any number of writes. A renewal among them came after the first reading, and before `nowMs`. */
  listed(state: LockState, nowMs: number): void {
    if (this.isInDoubt && this.#isRenewal(state)) {
      const behindMs = behindIfWrittenAt(state, this.#readAtMs);
      this.clock = this.#matters(behindMs)
        ? { kind: 'measured', behindMs }
        : { kind: 'unknown', behindMaxMs: behindIfWrittenAt(state, nowMs) };
    }
    this.#last = state;
  }

  /** Takes in a state that was read after a wait. If the holder has let its lease expire meanwhile, it does not lead. */
  listedAfter(waitedMs: number, state: LockState, nowMs: number): void {
    this.listed(state, nowMs);
    const isSilent = this.#hasFirstHolder(state) && !isRenewalOf(this.#first, state);
    if (isSilent && waitedMs >= this.leaseLeftMs) this.clock = { kind: 'idle' };
  }

  #isRenewal(state: LockState): boolean {
    return this.#hasFirstHolder(state) && isRenewalOf(this.#last, state);
  }

  #hasFirstHolder(state: LockState): boolean {
    return lockRecordOf(state)?.holder === lockRecordOf(this.#first)?.holder;
  }
}

function isStamped(state: LockState): boolean {
  return startOfLease(state).stamp !== null;
}

/** The most that is left of the lease. A lock without stamps may have been renewed just now, whatever time it shows. */
function leaseLeftMs(state: LockState, nowMs: number): number {
  const renewedByMs = (startOfLease(state).stamp ?? nowMs) + stampResolutionMs;
  return renewedByMs + (lockRecordOf(state)?.leaseDurationMs ?? 0) - nowMs;
}

function behindIfWrittenAt(state: LockState, atMs: number): number {
  return suspectedClockBehindMs({ ...state, stamps: renewalStampsAt(serverMs(atMs)) });
}
