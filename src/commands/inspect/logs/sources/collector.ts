import { dryRunHolderIdentity } from '../../../../core/canary.ts';
import { splitLogIntoLinesOrObjects } from '../../../../text/input/log-pieces.ts';
import { WrongFileFormatDetector } from '../../../../text/input/looks-like.ts';
import { countWithNoun } from '../../../../text/print/words.ts';
import { unverifiedPeriodBeforeBypass } from '../../../../reports/records/bypass.ts';
import {
  computeReportTimeCoverage,
  smallestPeriodContainingAll,
  type ReportTimeCoverage,
  type PeriodMissingFromReport,
} from '../../../../reports/records/coverage.ts';
import type { ReplicaActivitySummary } from '../../../../stored/summary.ts';
import { PeriodsCoveredByLogFile, type PeriodsCoveredByReplicaLog } from '../log-periods.ts';
import { logCoverageOfPeriod, type LogCoverageQuery } from '../period-seen.ts';
import { parseLockwardenLogLine, type LockLogEntry, type LoggedLockLoss } from '../entry.ts';
import { mayBeDamagedViolationLine, UnreadableLogPeriodTracker } from '../unreadable.ts';

/** The parsing state of one log while it is being read. */
interface OpenLog {
  readonly detector: WrongFileFormatDetector;
  readonly periods: PeriodsCoveredByLogFile;
  readonly unreadable: UnreadableLogPeriodTracker;
}

/** Passes on lockwarden's log records from files, pod logs or replicas, and tracks which lines and periods were read. */
export class LogEntryCollector {
  lines = 0;
  /** The number of logged rule violations that were read, before any filter by time or namespace. */
  rejections = 0;
  /**
   * The periods covered by the log of each replica that existed when reading began. A replica that appears later is not tracked, because it
   * replaces one of those.
   */
  readonly #replicaLogs = new Map<string, PeriodsCoveredByReplicaLog>();
  #incomplete = 0;
  readonly #filePeriods: PeriodsCoveredByLogFile[] = [];
  readonly #bypassed: PeriodMissingFromReport[] = [];
  readonly #unreadable = new Set<UnreadableLogPeriodTracker>();
  readonly #onEntry: (entry: LockLogEntry) => void;
  readonly #onIncident: (incident: LoggedLockLoss) => void;

  constructor(
    onEntry: (entry: LockLogEntry) => void,
    onIncident: (incident: LoggedLockLoss) => void = () => undefined,
  ) {
    this.#onEntry = onEntry;
    this.#onIncident = onIncident;
  }

  /** A warning about truncated or incomplete log lines, or null if there were none. */
  get caveat(): string | null {
    if (this.#incomplete === 0) return null;
    return `${this.#incomplete} of ${countWithNoun(this.lines, 'line')} cut short or incomplete: those records are missing`;
  }

  get replicaLogs(): readonly PeriodsCoveredByReplicaLog[] {
    return [...this.#replicaLogs.values()];
  }

  /**
   * Registers the replicas whose logs are about to be read. A replica's log counts as covering no period until the method `covered` reports
   * the periods for it.
   */
  expectLogs(replicas: readonly { readonly name: string; readonly isRunning: boolean }[]): void {
    if (this.#replicaLogs.size > 0) return;
    for (const { name, isRunning } of replicas)
      this.#replicaLogs.set(name, { replica: name, isRunning, periods: [] });
  }

  covered(log: PeriodsCoveredByReplicaLog): void {
    if (this.#replicaLogs.has(log.replica)) this.#replicaLogs.set(log.replica, log);
  }

  /** The part of a period that the logs read so far and the records that replicas have saved cover completely. */
  coverage(summary: ReplicaActivitySummary, question: Omit<LogCoverageQuery, 'of'>): ReportTimeCoverage {
    const { fromMs, nowMs } = question;
    const lost = [...this.#bypassed, ...[...this.#unreadable].flatMap(({ gaps }) => gaps)];
    if (this.#filePeriods.length === 0)
      return logCoverageOfPeriod(
        { summary, logs: this.replicaLogs },
        { ...question, of: 'violations' },
        lost,
      );
    const periods = this.#filePeriods.flatMap((file) => file.periods);
    const asked =
      fromMs === null
        ? smallestPeriodContainingAll([...periods, ...lost.filter(datedUnreadable)])
        : { fromMs, toMs: nowMs };
    return computeReportTimeCoverage(asked ?? { fromMs: nowMs, toMs: nowMs }, periods, lost);
  }

  /**
   * Passes on a log record, unless it is a test dry run of `lockwarden suspend` or `resume`. Anybody can hide a record by using the holder
   * identity of those tests, but only for a dry run, which takes no lock.
   */
  add(entry: LockLogEntry): void {
    if (
      entry.kind === 'rejection' &&
      entry.record.dryRun &&
      entry.record.wouldBeHolder === dryRunHolderIdentity
    )
      return;
    if (entry.kind === 'rejection') this.rejections += 1;
    this.#onEntry(entry);
  }

  /** Reads one log. Resolves to null if it has any line of lockwarden, and otherwise to a description of its content. */
  async addLog(chunks: AsyncIterable<Buffer>): Promise<string | null> {
    const detector = new WrongFileFormatDetector('a log of lockwarden');
    const periods = new PeriodsCoveredByLogFile();
    const log = { detector, periods, unreadable: new UnreadableLogPeriodTracker() };
    if (this.#replicaLogs.size === 0) this.#filePeriods.push(periods);
    for await (const pieces of splitLogIntoLinesOrObjects(chunks))
      for (const piece of pieces) {
        if ('tooLong' in piece) {
          this.lines += 1;
          this.#addIncomplete('', log);
          detector.skippedLongLine();
        } else this.#addLine(piece.bytes.toString('utf8'), log);
      }
    return detector.whyNothing;
  }

  #addLine(line: string, log: OpenLog): void {
    if (line.trim() === '') return;
    this.lines += 1;
    const { detector, periods, unreadable } = log;
    const records = parseLockwardenLogLine(line, (own) => {
      periods.add(own);
      unreadable.addReadable(own.atMs);
    });
    for (const record of records) {
      if (typeof record === 'object' && record.kind === 'incident') this.#onIncident(record);
      else if (typeof record === 'object' && record.kind === 'bypass')
        this.#bypassed.push({ ...unverifiedPeriodBeforeBypass(record.bypass.atMs), cause: 'Bypassed' });
      else if (typeof record === 'object') this.add(record);
      if (record === 'incomplete') this.#addIncomplete(line, log);
      if (record === 'incomplete' || record === 'foreign') detector.foundNothingIn(line);
      else detector.found();
    }
  }

  #addIncomplete(line: string, { unreadable }: OpenLog): void {
    this.#incomplete += 1;
    if (!mayBeDamagedViolationLine(line)) return;
    unreadable.addDamaged(line);
    this.#unreadable.add(unreadable);
  }
}

/**
 * Whether a period that the logs do not cover is due to damaged lines, and has a known start and end. If the user gave no time range, a
 * report includes such periods in its own range, even for a file that has no readable line.
 */
function datedUnreadable({ cause, fromMs, toMs }: PeriodMissingFromReport): boolean {
  return cause === 'Unreadable' && Number.isFinite(toMs - fromMs);
}
