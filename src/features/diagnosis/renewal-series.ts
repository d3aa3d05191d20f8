/**
 * Detects from the intervals between renewals that several processes renew a lock under one holder identity. Each process renews once per
 * period, so two processes produce intervals such as 0.6 s, 1.4 s, 0.6 s, 1.4 s, in which every two add up to that period.
 *
 * A single leader that is late only makes intervals longer. So nothing is stored or computed until an interval is shorter than the holder's
 * usual interval.
 *
 * LIMIT: the detection needs renew times with fractions of a second, which client-go does not write into ConfigMaps and Endpoints. It also
 * misses two processes that use the Rust library kubert, because the process that loses a conflict adopts the other's renewal.
 */

/** The finding that `count` processes renew one lock under the same identity, each of them once every `periodMs`. */
interface InterleavedRenewingProcesses {
  readonly count: number;
  readonly periodMs: number;
}

/**
 * LIMIT: this many renewal intervals are examined for a pattern of several processes. They span eight renewals by each of two processes,
 * which is 40 s for the sidecars of CSI drivers.
 */
export const renewalIntervalsPerAnalysis = 16;
/**
 * LIMIT: the number of renewal intervals that are stored, and that a faint pattern of several processes must last. It is twice the number
 * for a clear pattern, because random latency produces a faint pattern more easily.
 */
const gapsMax = 2 * renewalIntervalsPerAnalysis;
/** LIMIT: two to eight processes with one identity can be detected, because the stored intervals must cover four renewals by each. */
const processCounts = [2, 3, 4, 5, 6, 7, 8];
/**
 * LIMIT: two renewal periods count as equal if they differ by less than this fraction. A renewal loop keeps its period that well, unless
 * the API server is in trouble.
 */
const steadyShare = 0.1;
/** LIMIT: renewal intervals that differ by less than this share of the period show only the normal variation of latency. */
const noiseShare = 0.02;
/**
 * LIMIT: a holder's usual renewal interval is learned only from this many equal intervals in a row. Fewer may be chance, or come from
 * several processes.
 */
const usualGapsMin = 4;
/**
 * LIMIT: an interval shorter than this is never taken for a holder's usual renewal interval, because processes that start together write in
 * quick succession.
 */
const usualMsMin = 100;

export class InterleavedRenewalDetector {
  /** The holder's usual renewal interval: the shortest interval that it has kept for several renewals in a row. */
  #usualMs = Infinity;
  /** The latest intervals between renewals, oldest first. Null as long as none is shorter than the holder's usual interval. */
  #gapsMs: number[] | null = null;
  /**
   * Whether the unusually short renewal intervals began while the holder was renewing at its usual pace, as happens when a second process
   * with the same identity starts to renew.
   */
  #mayHaveJoined = false;
  #series: InterleavedRenewingProcesses | null = null;
  #misses = 0;

  get gapsMs(): readonly number[] {
    return this.#gapsMs ?? [];
  }

  /**
   * Records the interval between two renewals. Returns the number and period of the processes that seem to renew the lock, or null if the
   * intervals do not show several processes.
   *
   * @param gapMs the difference between the two renewTime values. It is negative if the clocks of two processes differ enough, and the
   * period is exact even then
   * @param observedMs the time between the arrivals of the two renewals
   */
  add(gapMs: number, observedMs: number): InterleavedRenewingProcesses | null {
    if (this.#gapsMs === null && !isShorter(gapMs, this.#usualMs)) {
      // Renewal intervals also halve without a second process, when requests that took a whole period become fast again. That case is
      // recognised because the first fast renewal arrives earlier than its renewTime suggests.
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

  /** If the latest renewal intervals look like those of a single process, records its usual interval and discards the stored intervals. */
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
 * Detects processes that renew in turn: the intervals between renewals are uneven, but every second (or third, and so on) renewal is
 * punctual. With mere jitter of one process, every second renewal would be irregular too.
 */
function interleaved(gapsMs: readonly number[], unevenShare: number): InterleavedRenewingProcesses | null {
  const unevenMs = spread(gapsMs);
  for (const count of processCounts) {
    // The hypothesis that `count` processes renew the lock is tested only if the stored intervals cover four renewals by each process.
    if (4 * count > gapsMs.length) break;
    const periodMs = (count * sum(gapsMs)) / gapsMs.length;
    if (unevenMs <= unevenShare * periodMs) break;
    const periods = periodsOf(gapsMs, count);
    if (unevenMs > 4 * spread(periods)) return { count, periodMs: sum(periods) / periods.length };
  }
  return null;
}

/**
 * Detects two processes that renew at nearly the same moment, from a mix of very short intervals and intervals of a whole period. Such
 * processes do not alternate strictly, because one of them often loses its renewal in a conflict.
 */
function paired(gapsMs: readonly number[]): InterleavedRenewingProcesses | null {
  const periodMs = Math.max(...gapsMs);
  const pairs = gapsMs.filter((gapMs) => isNear(periodMs + gapMs, periodMs)).length;
  const periods = gapsMs.filter((gapMs) => isNear(gapMs, periodMs)).length;
  const isEachCommon = Math.min(pairs, periods) > gapsMs.length / 4;
  return isEachCommon && pairs + periods === gapsMs.length ? { count: 2, periodMs } : null;
}

/**
 * Detects processes whose renewals are evenly spaced, as when a second process renews halfway between the renewals of the first. The only
 * sign is that the holder's usual interval has been divided by the number of processes.
 */
function dividing(gapsMs: readonly number[], periodMs: number): InterleavedRenewingProcesses | null {
  const count = processCounts.find((each) => periodsOf(gapsMs, each).every((ms) => isNear(ms, periodMs)));
  return count === undefined ? null : { count, periodMs };
}

/** Returns, for each renewal, the time until the renewal that comes `count` renewals later. */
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
