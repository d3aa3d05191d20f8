/**
 * Collects statistics on the renewals of one lock, and detects dangerously late renewals and pods that share one holder identity. Memory
 * use does not grow with the number of renewals.
 */
import type { LockState } from '../../core/lock.ts';
import type { TermChange } from '../../history/change.ts';
import { medianRenewalIntervalMs, type LeadershipTerm } from '../../history/term.ts';
import {
  describeNearMiss,
  measureRenewalGap,
  isUnusualGap,
  tookMostOfLease,
  usualGapSamplesMin,
  type RenewalGap,
} from '../../symptoms/near-miss.ts';
import { SharedIdentityDetector, provenSharing, sharingAgeMaxMs } from '../../symptoms/shared-identity.ts';
import type { LockFinding } from './finding-codes.ts';

/** LIMIT: a near miss is reported for as long as Kubernetes keeps the Event about it. */
const shownMs = { 'near-miss': 3_600_000, 'shared-identity': sharingAgeMaxMs };

export class RenewalStatistics {
  count = 0;
  /** The longest interval between renewals, apart from those in which writes may have been missed. Null if none was measured. */
  longestMs: number | null = null;
  #found: readonly { readonly finding: LockFinding; readonly untilMs: number }[] = [];
  /** The term that gives the usual interval. A new one replaces it only after a few renewals, because its first may come immediately. */
  #steadyTerm: Pick<LeadershipTerm, 'gapsMs'> = { gapsMs: [] };
  /** An interval that used up most of the lease. It is reported only if later renewals show that it is unusual. */
  #longGap: RenewalGap | null = null;
  #lastAtMs: number | null = null;
  #sharing = new SharedIdentityDetector();

  get everyMs(): number | null {
    return medianRenewalIntervalMs(this.#steadyTerm);
  }

  findingsAt(atMs: number): readonly LockFinding[] {
    return this.#found.flatMap(({ finding, untilMs }) => (atMs < untilMs ? finding : []));
  }

  /** Starts measuring afresh, because the holder has changed at `atMs`, or renewals were missed. */
  restart(atMs: number | null = null): void {
    this.#longGap = null;
    this.#lastAtMs = atMs;
    this.#sharing = new SharedIdentityDetector();
  }

  renewed(before: LockState, after: LockState, term: LeadershipTerm, atMs: number): void {
    const { gapsMs, client } = term;
    this.count += 1;
    if (gapsMs.length > 0) this.longestMs = Math.max(this.longestMs ?? 0, ...gapsMs);
    if (gapsMs.length >= Math.min(this.#steadyTerm.gapsMs.length, usualGapSamplesMin))
      this.#steadyTerm = term;
    const gap = measureRenewalGap(before, after, this.#lastAtMs === null ? null : atMs - this.#lastAtMs);
    this.#lastAtMs = atMs;
    if (gap !== null) this.#addGap(gap, term, atMs);
    // Guess from the timing only if no audit log names the writing pod.
    const sign = client?.pod == null ? this.#sharing.stored(before, after, atMs) : null;
    if (sign !== null) this.#note('shared-identity', sign.message, atMs);
  }

  /** Notes that two pods are proven to have written under one identity. */
  shared({ from, to }: TermChange, atMs: number): void {
    const first = from.client?.pod;
    const second = to.client?.pod;
    if (first == null || second == null) return;
    const { message } = provenSharing(to.record?.holder ?? '', first.name, second.name);
    this.#note('shared-identity', message, atMs);
  }

  #note(code: keyof typeof shownMs, message: string, atMs: number): void {
    const others = this.#found.filter(({ finding }) => finding.code !== code);
    this.#found = [...others, { finding: { code, message }, untilMs: atMs + shownMs[code] }];
  }

  #addGap(gap: RenewalGap, term: LeadershipTerm, atMs: number): void {
    if (tookMostOfLease(gap) && gap.gapMs > (this.#longGap?.gapMs ?? 0)) this.#longGap = gap;
    if (this.#longGap === null || term.gapsMs.length <= usualGapSamplesMin) return;
    const usualMs = medianRenewalIntervalMs(term) ?? Infinity;
    if (isUnusualGap(this.#longGap, usualMs))
      this.#note('near-miss', describeNearMiss(this.#longGap, usualMs), atMs);
    this.#longGap = null;
  }
}
