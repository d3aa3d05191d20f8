/**
 * Finds the times whose rejections a log may still lack. A replica logs a violation at once, but sums up its repeats in a later line. So a
 * log is complete up to its end, unless it has a violation shortly before that, or more repeats than its rate allows. Pure.
 */
import type { CoverageGap, TimePeriod } from '../../features/summary/coverage.ts';
import { setInLargeLruMap } from '../../general/lru.ts';
import { groupsMaxDefault, repeatIntervalMs, reportRate } from '../../webhook/log/deduplicator.ts';
import type { CoverageQuery } from './coverage.ts';
import type { LoggedViolation } from './entry.ts';
import { isReplayed } from './rejections.ts';

/** LIMIT: a repeat is logged within this time. Replicas look for due lines once a second, and their times may be a second early. */
const delayMs = repeatIntervalMs + 2_000;
/** A replica can log the repeats of this many violations on time. More take turns. */
const punctualMax = (reportRate.perSecond * repeatIntervalMs) / 1_000;
const delayAmongMs = (violations: number): number => delayMs + (1_000 * violations) / reportRate.perSecond;
/**
 * How far back a log must be read to find the violations whose repeats may still be due. A line may be written one delay after its last
 * write, and the next line one delay after that.
 */
export const repeatWindowMs = 2 * delayAmongMs(groupsMaxDefault);

export class AwaitedRepeats {
  /** By process and namespace: the last period in which a line about repeats may have been due. */
  readonly #windows = new Map<TimePeriod | null, Map<string, TimePeriod>>();
  /** By process and the uid that repeats share: the last logged write. A process that runs now goes by its replica's name. */
  readonly #lastWrites = new Map<TimePeriod | string, Map<string, number>>();

  /**
   * Notes a logged violation, whose repeats may follow. `run` is the period that the log of the process covers, which may still grow. It is
   * null if the process runs now.
   */
  add({ record, lastMs }: LoggedViolation, run: TimePeriod | null): void {
    if (isReplayed(record)) return;
    const lastWrites = this.#lastWrites.getOrInsertComputed(
      run ?? record.instance,
      () => new Map<string, number>(),
    );
    setInLargeLruMap(
      lastWrites,
      record.reviewUid,
      Math.max(lastMs, lastWrites.get(record.reviewUid) ?? 0),
      groupsMaxDefault,
    );
    const windows = this.#windows.getOrInsertComputed(run, () => new Map<string, TimePeriod>());
    const own = { fromMs: lastMs, toMs: lastMs + 2 * delayMs };
    const known = windows.get(record.namespace);
    if (known === undefined || known.toMs < own.fromMs) windows.set(record.namespace, own);
    else if (known.fromMs <= own.toMs)
      windows.set(record.namespace, {
        fromMs: Math.min(known.fromMs, own.fromMs),
        toMs: Math.max(known.toMs, own.toMs),
      });
  }

  /** The periods whose repeats may not have been logged yet. */
  gaps(query: CoverageQuery): readonly CoverageGap[] {
    return [...this.#gapsAfterViolations(query), ...this.#backlogs(query)];
  }

  /**
   * The gaps of replicas that have more repeats to log than their rate allows. All namespaces share the rate, so a backlog concerns them
   * all.
   */
  #backlogs({ nowMs }: CoverageQuery): readonly CoverageGap[] {
    return [...this.#lastWrites].flatMap(([run, lastWrites]): CoverageGap[] => {
      const endMs = typeof run === 'string' ? nowMs : run.toMs;
      const recent = [...lastWrites.values()]
        .slice(-groupsMaxDefault)
        .filter((ms) => ms > endMs - repeatWindowMs);
      const lateMs = delayAmongMs(recent.length);
      const toMs = Math.max(...recent) + 2 * lateMs;
      if (recent.length <= punctualMax || toMs <= endMs) return [];
      return [{ fromMs: endMs - lateMs, toMs, cause: 'Repeats' }];
    });
  }

  /** The gaps at the end of a log, in the namespaces that had a violation so recently that a line about its repeats may follow. */
  #gapsAfterViolations({ nowMs, namespace }: CoverageQuery): readonly CoverageGap[] {
    return [...this.#windows].flatMap(([run, windows]) => {
      const endMs = run?.toMs ?? nowMs;
      return [...windows].flatMap(([name, { fromMs, toMs }]): CoverageGap[] =>
        toMs > endMs && (namespace ?? name) === name
          ? [{ fromMs: Math.max(fromMs, endMs - delayMs), toMs, cause: 'Repeats' }]
          : [],
      );
    });
  }
}
