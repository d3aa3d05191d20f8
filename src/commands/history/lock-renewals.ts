/** Finds near misses, and processes that share an identity, in the renewals of one lock. Its size does not grow with their number. */
import type { LockState, Requester } from '../../core/lock.ts';
import { seconds } from '../../core/message.ts';
import { recordOf } from '../../core/stamps.ts';
import { printableName } from '../../enforcement/judge/lock-view.ts';
import {
  describeNearMiss,
  gapBetween,
  hasFraction,
  isUnusual,
  tookMostOfLease,
  usualGapsMin,
  type RenewalGap,
} from '../../reports/records/near-miss.ts';

/** Something that was found, and when it was last seen. */
export interface Sighting {
  readonly message: string;
  readonly atMs: number;
}

/** Several processes, each of which renews once in a period. */
interface Series {
  readonly count: number;
  readonly periodMs: number;
}

/** LIMIT: a single client with random jitter did not fake a pattern over this many gaps in a million renewals. */
export const windowSize = 16;
/** LIMIT: the window, and enough gaps before it to show the rhythm of a single process. */
const gapsMax = windowSize + 8;
/** LIMIT: with more processes, the window has too few periods. */
const processCounts = [2, 3, 4];
/** LIMIT: a loop keeps its period to within a tenth, unless the API server is in trouble. */
const steadyShare = 0.1;
/** LIMIT: of more pods that take turns, some come back sooner. */
const podsMax = 8;

export class LockRenewals {
  nearMiss: Sighting | null = null;
  sharedIdentity: Sighting | null = null;
  /** The latest gaps of the present holder, oldest first. */
  #gapsMs: readonly number[] = [];
  /** A long gap that cannot be compared with the holder's rhythm yet. */
  #suspect: RenewalGap | null = null;
  #series: Series | null = null;
  #lastAtMs: number | null = null;
  /** The pods that renewed last, oldest first. Only an audit log shows them. */
  #pods: readonly NonNullable<Requester['pod']>[] = [];

  /** Forgets the rhythm, because the holder has changed or renewals were missed. */
  restart(): void {
    this.#gapsMs = [];
    this.#suspect = null;
    this.#series = null;
    this.#lastAtMs = null;
    this.#pods = [];
  }

  /** Records a write that has changed the renew time, and kept the holder. */
  renewed(before: LockState, after: LockState, atMs: number, pod: Requester['pod']): void {
    const gap = gapBetween(before, after, this.#lastAtMs === null ? null : atMs - this.#lastAtMs);
    this.#lastAtMs = atMs;
    const { holder = null, renewTime = null } = recordOf(after) ?? {};
    const byPods = pod && this.#podsTakingTurns(pod);
    if (gap !== null) this.#addGap(gap, atMs);
    // Whole seconds make a steady rhythm look uneven. A known pod is better evidence than any rhythm.
    const byRhythm = gap !== null && pod === null && hasFraction(renewTime?.at ?? 0) ? this.#rhythm() : null;
    const evidence = byPods ?? byRhythm;
    if (evidence === null) return;
    const message = `several processes renew it as \`${printableName(holder ?? '')}\`, so all of them lead: ${evidence}`;
    this.sharedIdentity = { message, atMs };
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

  /** A pod that replaces another under the same identity is no sign. The return of the first one is. */
  #podsTakingTurns(pod: NonNullable<Requester['pod']>): string | null {
    const previous = this.#pods.at(-1);
    if (previous?.uid === pod.uid) return null;
    const hasReturned = this.#pods.some(({ uid }) => uid === pod.uid);
    this.#pods = [...this.#pods, pod].slice(-podsMax);
    return previous !== undefined && hasReturned
      ? `the pods ${printableName(pod.name)} and ${printableName(previous.name)} take turns`
      : null;
  }

  #rhythm(): string | null {
    const window = this.#gapsMs.slice(-windowSize);
    if (window.length < windowSize) return null;
    const known = this.#series !== null && keepsPeriod(window, this.#series) ? this.#series : null;
    const series = known ?? interleaved(window) ?? doubled(this.#gapsMs.slice(0, -windowSize), window);
    if (series === null) return null;
    this.#series = series;
    const last = window.slice(-2 * series.count).map(seconds);
    return `its renewals form ${series.count} series, each with a period of ${seconds(series.periodMs)} (last gaps: ${last.join(', ')})`;
  }
}

/** The gaps are uneven, but every second (or third, or fourth) renewal comes like clockwork. Jitter makes both uneven. */
function interleaved(window: readonly number[]): Series | null {
  for (const count of processCounts) {
    const periods = periodsOf(window, count);
    const periodMs = median(periods);
    if (spread(window) > Math.max(4 * spread(periods), (steadyShare / 2) * periodMs))
      return { count, periodMs };
  }
  return null;
}

/** A second process that renews halfway between the first one's renewals leaves even gaps. It shows only by halving them. */
function doubled(earlier: readonly number[], window: readonly number[]): Series | null {
  // The last gap before the window may be the one in which the second process began.
  const alone = earlier.slice(-usualGapsMin - 2, -1);
  if (alone.length <= usualGapsMin) return null;
  const series = { count: 2, periodMs: median(alone) };
  return keepsPeriod(alone, { ...series, count: 1 }) && keepsPeriod(window, series) ? series : null;
}

function keepsPeriod(gapsMs: readonly number[], { count, periodMs }: Series): boolean {
  return periodsOf(gapsMs, count).every((each) => Math.abs(each - periodMs) < steadyShare * periodMs);
}

/** The time from each renewal to the one that comes `count` later. */
function periodsOf(gapsMs: readonly number[], count: number): readonly number[] {
  return gapsMs
    .slice(count - 1)
    .map((_, start) => gapsMs.slice(start, start + count).reduce((sum, each) => sum + each));
}

function spread(values: readonly number[]): number {
  return Math.max(...values) - Math.min(...values);
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
}
