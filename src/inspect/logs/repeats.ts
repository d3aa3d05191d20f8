/**
 * Finds the times whose rejections a log may still lack. A replica logs a violation at once, unless it has just logged an equal one. So a
 * log is complete up to its end, unless it has a violation shortly before that. Pure.
 */
import type { CoverageGap, TimePeriod } from '../../features/summary/coverage.ts';
import { repeatIntervalMs } from '../../webhook/log/deduplicator.ts';
import type { CoverageQuery } from './coverage.ts';
import type { LoggedViolation } from './entry.ts';
import { isReplayed } from './rejections.ts';

/** LIMIT: a repeat is logged within this time. Replicas look for due lines once a second, and their times may be a second early. */
const delayMs = repeatIntervalMs + 2_000;
/** A line may be written one delay after its last write, and the next line one delay after that. */
export const repeatWindowMs = 2 * delayMs;

export class AwaitedRepeats {
  /** By process and namespace: the last period in which a line about repeats may have been due. */
  readonly #windows = new Map<TimePeriod | null, Map<string, TimePeriod>>();

  /** `run` is the period that the log of the process covers, which may still grow. It is null if the process runs now. */
  add({ record, lastMs }: LoggedViolation, run: TimePeriod | null): void {
    if (isReplayed(record)) return;
    const windows = this.#windows.get(run) ?? new Map<string, TimePeriod>();
    this.#windows.set(run, windows);
    const [own, known] = [{ fromMs: lastMs, toMs: lastMs + repeatWindowMs }, windows.get(record.namespace)];
    if (known === undefined || known.toMs < own.fromMs) windows.set(record.namespace, own);
    else if (known.fromMs <= own.toMs)
      windows.set(record.namespace, {
        fromMs: Math.min(known.fromMs, own.fromMs),
        toMs: Math.max(known.toMs, own.toMs),
      });
  }

  gaps({ nowMs, namespace }: CoverageQuery): readonly CoverageGap[] {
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
