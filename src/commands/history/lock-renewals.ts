/** Finds near misses, and processes that share an identity, in the renewals of one lock. Its size does not grow with their number. */
import type { LockState, Requester } from '../../core/lock.ts';
import {
  describeNearMiss,
  gapBetween,
  isUnusual,
  tookMostOfLease,
  usualGapsMin,
  type RenewalGap,
} from '../../reports/records/near-miss.ts';
import { SharedIdentityDetector } from '../../reports/records/shared-identity.ts';

/** Something that was found, and when it was last seen. */
export interface Sighting {
  readonly message: string;
  readonly atMs: number;
}

/** LIMIT: enough gaps that a few long ones do not move their median. */
const gapsMax = 24;

export class LockRenewals {
  nearMiss: Sighting | null = null;
  sharedIdentity: Sighting | null = null;
  /** The latest gaps of the present holder, oldest first. */
  #gapsMs: readonly number[] = [];
  /** A long gap that cannot be compared with the holder's rhythm yet. */
  #suspect: RenewalGap | null = null;
  #lastAtMs: number | null = null;
  #sharing = new SharedIdentityDetector();

  /** Forgets the rhythm, because the holder has changed or renewals were missed. */
  restart(): void {
    this.#gapsMs = [];
    this.#suspect = null;
    this.#lastAtMs = null;
    this.#sharing = new SharedIdentityDetector();
  }

  /** Records a write that has changed the renew time, and kept the holder. */
  renewed(before: LockState, after: LockState, atMs: number, pod: Requester['pod']): void {
    const gap = gapBetween(before, after, this.#lastAtMs === null ? null : atMs - this.#lastAtMs);
    this.#lastAtMs = atMs;
    if (gap !== null) this.#addGap(gap, atMs);
    const byRhythm = this.#sharing.stored(before, after, atMs);
    // A known pod is better evidence than any rhythm. Only an audit log shows it.
    const sign = pod === null ? byRhythm : this.#sharing.written(before, after, pod, atMs);
    if (sign !== null) this.sharedIdentity = { message: sign.message, atMs };
  }

  #addGap(gap: RenewalGap, atMs: number): void {
    this.#gapsMs = [...this.#gapsMs, gap.gapMs].slice(-gapsMax);
    if (tookMostOfLease(gap) && gap.gapMs > (this.#suspect?.gapMs ?? 0)) this.#suspect = gap;
    if (this.#suspect === null || this.#gapsMs.length <= usualGapsMin) return;
    const usualMs = median(this.#gapsMs);
    if (isUnusual(this.#suspect, usualMs))
      this.nearMiss = { message: describeNearMiss(this.#suspect, usualMs), atMs };
    this.#suspect = null;
  }
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
}
