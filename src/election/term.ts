/** The types of the `term` object that `onStartedLeading` receives, with which the leader's work checks that it still leads. */

/** One uninterrupted period of leadership. */
export interface Term {
  /**
   * A signal that aborts with a NotLeading error when this process's leadership ends, or can no longer be guaranteed. A jump of the wall
   * clock does not abort the signal. Instead, `term.guard()` throws until the next renewal, which the elector attempts at once.
   */
  readonly signal: AbortSignal;
  /**
   * The fencing token of this leadership term: the Lease's resource version when the term began. The elector always sets the token; it is
   * optional only so that tests can build a term without it.
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- no other type lets released programs both omit it and read it as a string
  readonly token?: any;
  /**
   * The Lease's `leaseTransitions` during this leadership term. The number can restart at 0 if the Lease is deleted, so `token` is the
   * better fencing token.
   */
  readonly fence: number;
  /** Returns for how many more milliseconds this process is guaranteed to be the leader; 0 or less if leadership is not guaranteed. */
  remainingMs(): number;
  /**
   * Checks that this process is guaranteed to remain the leader for at least `needMs`, by default the timeout of one Lease request.
   *
   * @throws NotLeading if leadership has ended, or is not guaranteed for that long
   */
  guard(needMs?: number): void;
}

/** A leadership term that a real elector has started, and that therefore always has a fencing token. */
export interface ElectedTerm extends Term {
  /**
   * A fencing token for systems outside the cluster: the Lease's resource version when this leadership term began, as a decimal integer.
   * Every later term of any leader has a greater token, even after the Lease was deleted. Compare tokens as BigInts, because they may not
   * fit a JavaScript number.
   */
  readonly token: string;
}

/**
 * The leadership term that `onStartedLeading` receives, which adds the method `whenCertain`. The method is in a separate type, so that
 * users' tests which build an `ElectedTerm` need not implement it.
 */
export interface LiveTerm extends ElectedTerm {
  /**
   * Waits until this process is guaranteed to remain the leader for at least `needMs`. The default is the timeout of one Lease request, or
   * less with a very short lease. Work that awaits this method before each write pauses while renewals fail.
   *
   * @throws NotLeading once leadership has ended
   * @throws LockwardenError `UsageInvalid` if no renewal can guarantee leadership for `needMs`
   */
  whenCertain(needMs?: number): Promise<void>;
}

const sentences = {
  over: 'has ended; stop, whoever leads now goes on',
  uncertain: 'is not certain for long enough; try again when the lease has been renewed',
} as const;

/** The error thrown to the leader's work when leadership has ended, or is not guaranteed for as long as the work needs. */
export class NotLeading extends Error {
  override readonly name = 'NotLeading';
  /**
   * True if this process's leadership has ended for good. False if leadership is only in doubt, and a successful renewal may guarantee it
   * again.
   */
  readonly isOver: boolean;

  constructor(election: string, why: keyof typeof sentences) {
    super(`leadership in the election \`${election}\` ${sentences[why]}`);
    this.isOver = why === 'over';
  }
}
