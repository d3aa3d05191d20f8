/**
 * Collects statistics on the renewals of one lock, and detects dangerously late renewals and pods that share one holder identity. Memory
 * use does not grow with the number of renewals.
 */
import type { LockState } from '../../core/lock.ts';
import type { LeadershipTermChange } from '../../features/history/change.ts';
import { medianRenewalIntervalMs, type LeadershipTerm } from '../../features/history/term.ts';
import {
  describeNearlyLostLock,
  measureIntervalBetweenRenewals,
  isUnusuallyLongRenewalInterval,
  didRenewalTakeMostOfLease,
  minSamplesForUsualRenewalInterval,
  type IntervalBetweenRenewals,
} from '../../features/diagnosis/near-miss.ts';
import {
  SharedIdentityDetector,
  evidenceThatTwoPodsShareIdentity,
} from '../../features/diagnosis/shared-identity.ts';

export interface TimestampedFindingMessage {
  readonly message: string;
  readonly atMs: number;
}

export class LockRenewalStatistics {
  count = 0;
  /** The longest interval between two renewals, ignoring intervals in which writes may have been missed. Null if none was measured. */
  longestMs: number | null = null;
  nearMiss: TimestampedFindingMessage | null = null;
  sharedIdentity: TimestampedFindingMessage | null = null;
  /**
   * The leadership term from which the lock's usual renewal interval is computed. A new term replaces it only after a few renewals, because
   * a new holder's first renewal may come immediately.
   */
  #paced: Pick<LeadershipTerm, 'gapsMs'> = { gapsMs: [] };
  /** An interval between two renewals that used up most of the lease. It is reported only if later renewals show that it is unusual. */
  #suspect: IntervalBetweenRenewals | null = null;
  #lastAtMs: number | null = null;
  #sharing = new SharedIdentityDetector();

  get everyMs(): number | null {
    return medianRenewalIntervalMs(this.#paced);
  }

  /** Restarts the measurement of renewal intervals, because the holder has changed at `atMs`, or renewals were missed. */
  restart(atMs: number | null = null): void {
    this.#suspect = null;
    this.#lastAtMs = atMs;
    this.#sharing = new SharedIdentityDetector();
  }

  renewed(before: LockState, after: LockState, term: LeadershipTerm, atMs: number): void {
    const { gapsMs, client } = term;
    this.count += 1;
    if (gapsMs.length > 0) this.longestMs = Math.max(this.longestMs ?? 0, ...gapsMs);
    if (gapsMs.length >= Math.min(this.#paced.gapsMs.length, minSamplesForUsualRenewalInterval))
      this.#paced = term;
    const gap = measureIntervalBetweenRenewals(
      before,
      after,
      this.#lastAtMs === null ? null : atMs - this.#lastAtMs,
    );
    this.#lastAtMs = atMs;
    if (gap !== null) this.#addGap(gap, term, atMs);
    // Whether pods share one holder identity is guessed from the timing of renewals only if no audit log names the writing pod.
    const sign = client?.pod == null ? this.#sharing.stored(before, after, atMs) : null;
    if (sign !== null) this.sharedIdentity = { message: sign.message, atMs };
  }

  shared({ from, to }: LeadershipTermChange, atMs: number): void {
    const [first, second] = [from.client?.pod, to.client?.pod];
    if (first == null || second == null) return;
    const { message } = evidenceThatTwoPodsShareIdentity(to.record?.holder ?? '', first.name, second.name);
    this.sharedIdentity = { message, atMs };
  }

  #addGap(gap: IntervalBetweenRenewals, term: LeadershipTerm, atMs: number): void {
    if (didRenewalTakeMostOfLease(gap) && gap.gapMs > (this.#suspect?.gapMs ?? 0)) this.#suspect = gap;
    if (this.#suspect === null || term.gapsMs.length <= minSamplesForUsualRenewalInterval) return;
    const usualMs = medianRenewalIntervalMs(term) ?? Infinity;
    if (isUnusuallyLongRenewalInterval(this.#suspect, usualMs))
      this.nearMiss = { message: describeNearlyLostLock(this.#suspect, usualMs), atMs };
    this.#suspect = null;
  }
}
