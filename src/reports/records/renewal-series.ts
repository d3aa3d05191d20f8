/**
 * Finds several processes in the gaps between the renewals of one holder. Each process renews once in a period. So two of them leave gaps
 * such as 0.6 s, 1.4 s, 0.6 s, 1.4 s, of which every two add up to that period.
 *
 * A leader that is late only makes gaps longer. So nothing is kept or computed until a gap is shorter than the holder's usual one.
 *
 * LIMIT: renew times need fractions of a second, which client-go does not write into ConfigMaps and Endpoints. A kubert process that loses
 * a conflict adopts the other's renewal, so two leave the rhythm of one.
 */

/** Several processes, each of which renews once in a period. */
export interface InterleavedRenewingProcesses {
  readonly count: number;
  readonly periodMs: number;
}

/** LIMIT: eight periods of two processes, which is 40 s for the sidecars of CSI drivers. */
export const renewalIntervalsPerAnalysis = 16;
/** LIMIT: noise fakes a faint pattern more easily than a clear one, so a faint one must last twice as long. */
const gapsMax = 2 * renewalIntervalsPerAnalysis;
/** LIMIT: the kept gaps show four periods of eight processes. More processes are not found. */
const processCounts = [2, 3, 4, 5, 6, 7, 8];
/** LIMIT: a loop keeps its period to within a tenth, unless the API server is in trouble. */
const steadyShare = 0.1;
/** LIMIT: 40 ms at a period of 2 s. Smaller differences are the usual noise of requests. */
const noiseShare = 0.02;
/** LIMIT: fewer equal gaps in a row may be chance, or several processes. */
const usualGapsMin = 4;
/** LIMIT: processes that start together write in quick succession. That is no rhythm. */
const usualMsMin = 100;

export class InterleavedRenewalDetector {
  /** The shortest steady gap that the holder has had. */
  #usualMs = Infinity;
  /** The latest gaps, oldest first. Null while none of them is shorter than usual. */
  #gapsMs: number[] | null = null;
  /** Whether the short gaps began in the middle of the usual rhythm, as they do when a second process joins. */
  #mayHaveJoined = false;
  #series: InterleavedRenewingProcesses | null = null;
  #misses = 0;

  get gapsMs(): readonly number[] {
    return this.#gapsMs ?? [];
  }

  /**
   * Returns the series that the gap belongs to, if there are several.
   *
   * @param gapMs between the renew times. It is negative if the clocks of two processes differ enough, and the period is exact even then
   * @param observedMs between the arrivals of the two renewals
   */
  add(gapMs: number, observedMs: number): InterleavedRenewingProcesses | null {
    if (this.#gapsMs === null && !isShorter(gapMs, this.#usualMs)) {
      // Gaps also halve when requests that took a whole period become fast. The first fast one then arrives early.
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
    if (this.#misses >= renewalIntervalsPerAnalysis) this.#series = null;
    this.#learnUsualGap(gapsMs);
    return null;
  }

  #continues({ count, periodMs }: InterleavedRenewingProcesses): boolean {
    const last = this.gapsMs.slice(-count);
    return isNear(sum(last), periodMs) && isShorter(Math.min(...last), this.#usualMs);
  }

  #search(gapsMs: readonly number[]): void {
    if (gapsMs.length < renewalIntervalsPerAnalysis) return;
    const window = gapsMs.slice(-renewalIntervalsPerAnalysis);
    this.#series =
      (this.#mayHaveJoined ? dividing(window, this.#usualMs) : null) ??
      interleaved(window, steadyShare) ??
      paired(window) ??
      (gapsMs.length === gapsMax ? interleaved(gapsMs, noiseShare) : null) ??
      this.#series;
  }

  /** Drops the gaps once the last ones look like those of one process. */
  #learnUsualGap(gapsMs: readonly number[]): void {
    if (gapsMs.length < usualGapsMin) return;
    const last = gapsMs.slice(-usualGapsMin);
    const meanMs = sum(last) / usualGapsMin;
    const usualMs = Math.min(this.#usualMs, meanMs);
    if (usualMs < usualMsMin || isShorter(Math.min(...last), usualMs)) return;
    const mayBeDivided = processCounts.some((count) => isNear(count * meanMs, this.#usualMs));
    if (this.#mayHaveJoined && mayBeDivided) return;
    [this.#usualMs, this.#gapsMs, this.#series, this.#mayHaveJoined] = [usualMs, null, null, false];
  }
}

/**
 * Finds processes that alternate: the gaps are uneven, but every second (or third, and so on) renewal is punctual. Mere jitter makes both
 * uneven.
 */
function interleaved(gapsMs: readonly number[], unevenShare: number): InterleavedRenewingProcesses | null {
  const unevenMs = spread(gapsMs);
  for (const count of processCounts) {
    // A pattern needs four periods.
    if (4 * count > gapsMs.length) break;
    const periodMs = (count * sum(gapsMs)) / gapsMs.length;
    if (unevenMs <= unevenShare * periodMs) break;
    const periods = periodsOf(gapsMs, count);
    if (unevenMs > 4 * spread(periods)) return { count, periodMs: sum(periods) / periods.length };
  }
  return null;
}

/** Two processes that renew at nearly the same moment leave no strict pattern, because one of them often loses a renewal in a conflict. */
function paired(gapsMs: readonly number[]): InterleavedRenewingProcesses | null {
  const periodMs = Math.max(...gapsMs);
  const pairs = gapsMs.filter((gapMs) => isNear(periodMs + gapMs, periodMs)).length;
  const periods = gapsMs.filter((gapMs) => isNear(gapMs, periodMs)).length;
  const isEachCommon = Math.min(pairs, periods) > gapsMs.length / 4;
  return isEachCommon && pairs + periods === gapsMs.length ? { count: 2, periodMs } : null;
}

/** A second process that renews halfway between the first one's renewals leaves even gaps. It shows only by dividing the usual one. */
function dividing(gapsMs: readonly number[], periodMs: number): InterleavedRenewingProcesses | null {
  const count = processCounts.find((each) => periodsOf(gapsMs, each).every((ms) => isNear(ms, periodMs)));
  return count === undefined ? null : { count, periodMs };
}

/** The time from each renewal to the one that comes `count` later. */
function periodsOf(gapsMs: readonly number[], count: number): readonly number[] {
  return gapsMs.slice(count - 1).map((_, start) => sum(gapsMs.slice(start, start + count)));
}

function isShorter(gapMs: number, usualMs: number): boolean {
  return gapMs < (1 - noiseShare) * usualMs;
}

function isNear(ms: number, periodMs: number): boolean {
  return Math.abs(ms - periodMs) < steadyShare * periodMs;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, each) => total + each, 0);
}

function spread(values: readonly number[]): number {
  return Math.max(...values) - Math.min(...values);
}
