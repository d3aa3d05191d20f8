/** Counts the renewals of one lock, and finds near misses and shared identities in them. Its size does not grow with their number. */
import type { LockState } from '../../core/lock.ts';
import type { LeadershipTermChange } from '../../reports/history/change.ts';
import { medianRenewalIntervalMs, type LeadershipTerm } from '../../reports/history/term.ts';
import {
  describeNearlyLostLock,
  measureIntervalBetweenRenewals,
  isUnusuallyLongRenewalInterval,
  didRenewalTakeMostOfLease,
  minSamplesForUsualRenewalInterval,
  type IntervalBetweenRenewals,
} from '../../reports/records/near-miss.ts';
import {
  SharedIdentityDetector,
  evidenceOfPodsRenewingInTurn,
} from '../../reports/records/shared-identity.ts';

/** Something that was found, and when it was last seen. */
export interface TimestampedFindingMessage {
  readonly message: string;
  readonly atMs: number;
}

export class LockRenewalStatistics {
  count = 0;
  /** The longest time between two renewals. Gaps that may contain unseen writes are left out. */
  longestMs: number | null = null;
  nearMiss: TimestampedFindingMessage | null = null;
  sharedIdentity: TimestampedFindingMessage | null = null;
  /** The term that shows the rhythm. A new one needs a few gaps first, because its first renewal may come at once. */
  #paced: Pick<LeadershipTerm, 'gapsMs'> = { gapsMs: [] };
  /** A long gap that cannot be compared with the holder's rhythm yet. */
  #suspect: IntervalBetweenRenewals | null = null;
  #lastAtMs: number | null = null;
  #sharing = new SharedIdentityDetector();

  get everyMs(): number | null {
    return medianRenewalIntervalMs(this.#paced);
  }

  /** Begins a new series, because the holder has changed at `atMs`, or renewals were missed. */
  restart(atMs: number | null = null): void {
    this.#suspect = null;
    this.#lastAtMs = atMs;
    this.#sharing = new SharedIdentityDetector();
  }

  /** Records a write that has renewed `term`. */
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
    // A known pod is better evidence than any rhythm. Only an audit log shows it.
    const sign = client?.pod == null ? this.#sharing.stored(before, after, atMs) : null;
    if (sign !== null) this.sharedIdentity = { message: sign.message, atMs };
  }

  shared({ from, to }: LeadershipTermChange, atMs: number): void {
    const [first, second] = [from.client?.pod, to.client?.pod];
    if (first == null || second == null) return;
    const { message } = evidenceOfPodsRenewingInTurn(to.record?.holder ?? '', first.name, second.name);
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
