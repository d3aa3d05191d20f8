/** Finds the *runs* in one log: the times for which it shows a process of lockwarden. It may mix pods, and be in any order. Pure. */
import { mergePeriods, type CoverageGap as Gap, type TimePeriod } from '../../features/summary/coverage.ts';
import { setInLruMap } from '../../general/lru.ts';
import type { LogLevel } from '../../webhook/log/log-level.ts';
import type { SignOfLife } from './entry.ts';
import { replayReplicaName } from '../../webhook/log/record.ts';

/** LIMIT: enough for a restart every five minutes for a month. Later runs count as not covered. */
export const runsMax = 10_000;
/** LIMIT: more gaps in one log would tell nothing new, so the last one grows to include the rest. */
const gapsMax = 1_000;
/** LIMIT: some log stores sort by whole seconds. */
const sortedWithinMs = 1_000;

export interface LoggedRun {
  fromMs: number;
  toMs: number;
  readonly levels: Set<LogLevel>;
}

interface GrowingRun extends LoggedRun {
  /** For each replica, the period from the first to the last line that names it. */
  readonly byReplica: Map<string, TimePeriod>;
}

/** The times that one log covers, going by its lines. */
export class LogPeriods {
  /** Whether all lines are about locks. Starts and stops may then have been left out. */
  mayBeFiltered = true;
  readonly #runs: GrowingRun[] = [];
  readonly #starts: number[] = [];
  /** The last line of each replica, and the order in which its lines have come. */
  readonly #replicas = new Map<string, { atMs: number; order: number; run: TimePeriod }>();
  #isUnsorted = false;
  #run: GrowingRun | null = null;
  /** 1 if the run's lines come oldest first, -1 if newest first, and 0 while that is not known. */
  #order = 0;
  /** Whether the line that ends the run in that order has been read. */
  #isRunComplete = false;
  #lastMs = NaN;
  readonly #gaps: Gap[] = [];
  /** The known times around the damaged lines at the log's present end, and whether the last of them has a timestamp. */
  #damage: { readonly times: readonly number[]; readonly isDated: boolean } | null = null;

  /** The run of the last line. It grows with further lines. */
  get run(): TimePeriod | null {
    return this.#run;
  }

  /**
   * The periods from the first to the last line of each run. A log proves nothing about the time between two runs. A run that reaches past
   * a start is usually another pod's. But if lines may be out of order, it may join two runs, so only its ends count.
   */
  get runs(): readonly Readonly<LoggedRun>[] {
    const doubtMs = this.#isUnsorted ? Infinity : sortedWithinMs;
    const mayJoinTwoRuns = (run: TimePeriod): boolean =>
      this.#starts.some((ms) => run.fromMs < ms && ms <= run.toMs && run.toMs < ms + doubtMs);
    return this.#runs.flatMap((run) =>
      mayJoinTwoRuns(run)
        ? [run.fromMs, run.toMs].map((ms) => ({ ...run, fromMs: ms, toMs: ms }))
        : splitBetweenReplicas(run),
    );
  }

  addLine(sign: SignOfLife): void {
    const { atMs, level, isStart, replica } = sign;
    const run = this.#runOf(sign);
    run.fromMs = Math.min(run.fromMs, atMs);
    run.toMs = Math.max(run.toMs, atMs);
    run.levels.add(level);
    this.#lastMs = atMs;
    if (isStart && this.#starts.length < runsMax) this.#starts.push(atMs);
    if (replica) {
      this.#checkOrder(replica, atMs, run);
      const { fromMs = atMs, toMs = atMs } = run.byReplica.get(replica) ?? {};
      run.byReplica.set(replica, { fromMs: Math.min(fromMs, atMs), toMs: Math.max(toMs, atMs) });
    }
    if (!replica || replica === replayReplicaName) this.mayBeFiltered = false;

    if (this.#damage === null) return;
    const overflow = this.#gaps.splice(gapsMax - 1).flatMap((gap) => [gap.fromMs, gap.toMs]);
    this.#gaps.push(gapAround([...this.#damage.times, atMs, ...overflow]));
    this.#damage = null;
  }

  /** Notes a time that the log is about, although it covers nothing around it. */
  addMoment(atMs: number): void {
    if (this.#runs.length < runsMax)
      this.#runs.push({ fromMs: atMs, toMs: atMs, levels: new Set(), byReplica: new Map() });
  }

  /** Notes whether the log is unsorted. In a sorted log, a replica's lines never change direction, and its runs do not overlap. */
  #checkOrder(replica: string, atMs: number, run: TimePeriod): void {
    const last = this.#replicas.get(replica) ?? { atMs, order: 0, run };
    const order = Math.sign(atMs - last.atMs) || last.order;
    const overlaps = last.run !== run && last.run.fromMs < run.toMs && run.fromMs < last.run.toMs;
    const hasChangedDirection = order * last.order < 0;
    this.#isUnsorted ||= overlaps || hasChangedDirection;
    setInLruMap(this.#replicas, replica, { atMs, order, run }, runsMax);
  }

  /** Continues the current run, or begins another. A run grows in only one direction, and never past a start or a stop. */
  #runOf({ atMs, isStart, isStop, replica }: SignOfLife): GrowingRun {
    const run = this.#run;
    // The lines of a replay, and those of the same millisecond, may come in any order.
    if (run && (replica === replayReplicaName || atMs === this.#lastMs) && !isStart && !isStop) return run;
    const isOpen = run !== null && !this.#isRunComplete;
    // Like `#order`, `step` is 1 if the line is after the run, -1 if it is before it, and 0 if it is within it.
    const step = isOpen ? Number(atMs > run.toMs) - Number(atMs < run.fromMs) : 0;
    const order = isOpen ? this.#order || step : 0;
    // A start belongs to the run only if its lines are known to come newest first. After a single line, it may be another pod's.
    const fits = isStart ? this.#order < 0 : !isStop || order > 0;
    this.#isRunComplete = (isStart && order < 0) || (isStop && order > 0);
    const keepsDirection = step * order >= 0;
    if (isOpen && fits && keepsDirection) {
      this.#order = order;
      return run;
    }
    this.#order = Number(isStart) - Number(isStop);
    this.#run = { fromMs: atMs, toMs: atMs, levels: new Set(), byReplica: new Map() };
    if (this.#runs.length < runsMax) this.#runs.push(this.#run);
    return this.#run;
  }

  addDamagedLine(line: string): void {
    const ownMs = Date.parse(/\d{4}-\d\d-\d\dT[\d:.]{8,18}Z/.exec(line)?.[0] ?? '');
    const known = [...(this.#damage?.times ?? []), this.#lastMs, ownMs].filter(Number.isFinite);
    const times = known.length === 0 ? [] : [Math.min(...known), Math.max(...known)];
    this.#damage = { times, isDated: Number.isFinite(ownMs) };
  }

  /** The periods around damaged lines, each from the last readable line before them to the first readable line after them. */
  get gaps(): readonly Gap[] {
    if (this.#damage === null) return this.#gaps;
    const { times, isDated } = this.#damage;
    // A damaged last line without a timestamp may be from any later time.
    return [...this.#gaps, gapAround(isDated ? times : [times[0] ?? -Infinity, Infinity])];
  }
}

/**
 * Splits a run, to leave out the time from one replica's last line to another's first. A filter may have dropped a stop and a start there.
 */
function splitBetweenReplicas({ fromMs, toMs, levels, byReplica }: GrowingRun): readonly LoggedRun[] {
  const parts = mergePeriods([...byReplica.values()]);
  const starts = [fromMs, ...parts.slice(1).map((part) => part.fromMs)];
  const ends = parts.slice(0, -1).map((part) => part.toMs);
  return starts.map((ms, index) => ({ fromMs: ms, toMs: ends[index] ?? toMs, levels }));
}

/**
 * The gap that spans the given times. The extra millisecond at each end keeps the gap from being empty, even at the start or end of a log.
 */
export function gapAround(times: readonly number[], cause: Gap['cause'] = 'Unreadable'): Gap {
  return { fromMs: Math.min(...times) - 1, toMs: Math.max(...times) + 1, cause };
}
