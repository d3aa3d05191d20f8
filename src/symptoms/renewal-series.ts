/**
 * Detects from the gaps between renewals that several processes renew a lock under one identity. Each renews once per period, so two
 * produce gaps such as 0.6 s, 1.4 s, 0.6 s, 1.4 s, in which every two add up to that period.
 *
 * A single leader that is late only makes gaps longer. So nothing is stored or computed until a gap is shorter than the usual one.
 *
 * LIMIT: this needs renew times with fractions of a second, which client-go does not write into ConfigMaps and Endpoints. It also misses
 * two processes that use the Rust library kubert, because the loser of a conflict adopts the other's renewal.
 */
import { sum } from '../general/lists.ts';

/** `count` processes each renew once every `periodMs`. */
interface RenewalSeries {
  readonly count: number;
  readonly periodMs: number;
}

/** LIMIT: the gaps that are examined for a pattern. They span eight renewals by each of two processes: 40 s for CSI sidecars. */
export const gapsPerAnalysis = 16;
/** LIMIT: the gaps that are stored. A faint pattern must last for all of them, because random latency produces one more easily. */
const gapsMax = 2 * gapsPerAnalysis;
/** LIMIT: the stored gaps must cover four renewals by each process. */
const processCounts = [2, 3, 4, 5, 6, 7, 8];
/** LIMIT: periods that differ by less are equal. A renewal loop keeps its period that well, unless the API server is in trouble. */
const steadyShare = 0.1;
/** LIMIT: gaps that differ by less than this share of the period show only the normal variation of latency. */
const noiseShare = 0.02;
/** LIMIT: the usual gap is learned from this many equal ones in a row. Fewer may be chance, or come from several processes. */
const usualGapsMin = 4;
/** LIMIT: a shorter gap is never the usual one, because processes that start together write in quick succession. */
const usualMsMin = 100;

/** Watches the gaps between one lock's renewals for the pattern of several processes. */
export class RenewalSeriesDetector {
  /** The shortest gap that the holder has kept for several renewals in a row. */
  #usualMs = Infinity;
  /** The stored gaps, oldest first. Null as long as none is shorter than usual. */
  #gapsMs: number[] | null = null;
  /** Whether the short gaps began while the holder renewed at its usual pace, as when a second process joins. */
  #mayHaveJoined = false;
  #series: RenewalSeries | null = null;
  #misses = 0;

  get gapsMs(): readonly number[] {
    return this.#gapsMs ?? [];
  }

  /**
   * Takes in the next gap. Returns the number of processes and their period, or null unless the gaps show several.
   *
   * @param gapMs the difference of the two renewTime values. It is negative if two clocks differ enough, and the period is exact even then
   * @param observedMs the time between their arrivals
   */
  add(gapMs: number, observedMs: number): RenewalSeries | null {
    if (this.#gapsMs === null && !isShorter(gapMs, this.#usualMs)) {
      // Gaps also halve when requests that took a whole period become fast again. The first fast renewal then arrives earlier than its
      // renewTime suggests.
      this.#mayHaveJoined = isNear(gapMs, this.#usualMs) && observedMs > 0.75 * gapMs;
      return null;
    }
    const gapsMs = (this.#gapsMs ??= []);
    if (gapsMs.push(gapMs) > gapsMax) {
      gapsMs.shift();
      this.#mayHaveJoined = false;
    }
    if (this.#series === null || !this.#continues(this.#series)) this.#search(gapsMs);
    if (this.#series !== null && this.#continues(this.#series)) {
      this.#misses = 0;
      return this.#series;
    }
    this.#misses += 1;
    if (this.#misses >= gapsPerAnalysis) this.#series = null;
    this.#learnUsualGap(gapsMs);
    return null;
  }

  #continues({ count, periodMs }: RenewalSeries): boolean {
    const last = this.gapsMs.slice(-count);
    return isNear(sum(last), periodMs) && isShorter(Math.min(...last), this.#usualMs);
  }

  #search(gapsMs: readonly number[]): void {
    if (gapsMs.length < gapsPerAnalysis) return;
    const window = gapsMs.slice(-gapsPerAnalysis);
    this.#series =
      (this.#mayHaveJoined ? dividing(window, this.#usualMs) : null) ??
      interleaved(window, steadyShare) ??
      paired(window) ??
      (gapsMs.length === gapsMax ? interleaved(gapsMs, noiseShare) : null) ??
      this.#series;
  }

  /** If the latest gaps look like those of a single process, learns its usual gap and discards the stored ones. */
  #learnUsualGap(gapsMs: readonly number[]): void {
    if (gapsMs.length < usualGapsMin) return;
    const last = gapsMs.slice(-usualGapsMin);
    const meanMs = sum(last) / usualGapsMin;
    const usualMs = Math.min(this.#usualMs, meanMs);
    if (usualMs < usualMsMin || isShorter(Math.min(...last), usualMs)) return;
    const mayBeDivided = processCounts.some((count) => isNear(count * meanMs, this.#usualMs));
    if (this.#mayHaveJoined && mayBeDivided) return;
    this.#usualMs = usualMs;
    this.#gapsMs = null;
    this.#series = null;
    this.#mayHaveJoined = false;
  }
}

/**
 * Recognises processes that renew in turn: the gaps are uneven, but every second (or third, and so on) renewal is punctual. With the mere
 * jitter of one process, those would be irregular too.
 */
function interleaved(gapsMs: readonly number[], unevenShare: number): RenewalSeries | null {
  const unevenMs = spread(gapsMs);
  for (const count of processCounts) {
    // The gaps must cover four renewals by each process.
    if (4 * count > gapsMs.length) break;
    const periodMs = (count * sum(gapsMs)) / gapsMs.length;
    if (unevenMs <= unevenShare * periodMs) break;
    const periods = periodsOf(gapsMs, count);
    if (unevenMs > 4 * spread(periods)) return { count, periodMs: sum(periods) / periods.length };
  }
  return null;
}

/**
 * Recognises two processes that renew at nearly the same moment, which gives a mix of very short gaps and whole periods. They do not
 * alternate strictly, because one often loses its renewal in a conflict.
 */
function paired(gapsMs: readonly number[]): RenewalSeries | null {
  const periodMs = Math.max(...gapsMs);
  const pairs = gapsMs.filter((gapMs) => isNear(periodMs + gapMs, periodMs)).length;
  const periods = gapsMs.filter((gapMs) => isNear(gapMs, periodMs)).length;
  const isEachCommon = Math.min(pairs, periods) > gapsMs.length / 4;
  return isEachCommon && pairs + periods === gapsMs.length ? { count: 2, periodMs } : null;
}

/**
 * Recognises evenly spaced processes, as when a second one renews halfway between the renewals of the first. The only sign is that the
 * usual gap has been divided by their number.
 */
function dividing(gapsMs: readonly number[], periodMs: number): RenewalSeries | null {
  const count = processCounts.find((each) => periodsOf(gapsMs, each).every((ms) => isNear(ms, periodMs)));
  return count === undefined ? null : { count, periodMs };
}

/** The time from each renewal to the one `count` renewals later. */
function periodsOf(gapsMs: readonly number[], count: number): readonly number[] {
  return gapsMs.slice(count - 1).map((_, start) => sum(gapsMs.slice(start, start + count)));
}

function isShorter(gapMs: number, usualMs: number): boolean {
  return gapMs < (1 - noiseShare) * usualMs;
}

function isNear(ms: number, periodMs: number): boolean {
  return Math.abs(ms - periodMs) < steadyShare * periodMs;
}

function spread(values: readonly number[]): number {
  return Math.max(...values) - Math.min(...values);
}
