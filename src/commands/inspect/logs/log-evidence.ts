/** Reads one log as evidence for `diagnose`: lockwarden's, a candidate's, or several mixed by `kubectl logs --prefix`. */
import {
  CandidateLogReader,
  type LogFileOrPodOrigin,
  type CandidateLogStatistics,
} from '../../../reports/diagnosis/logs/candidate-log.ts';
import { CandidateLockoutLogReader } from '../../../reports/diagnosis/logs/lockout-log.ts';
import type { DiagnosisEvidence } from '../../../reports/diagnosis/evidence.ts';
import { addLockLossToEvidence } from '../../../reports/diagnosis/incident-record.ts';
import {
  addEvidenceFromHolderChange,
  addEvidenceFromViolation,
} from '../../../reports/diagnosis/checked-writes.ts';
import { splitLogIntoLinesOrObjects } from '../../../text/input/log-pieces.ts';
import type { TimePeriod } from '../../../reports/records/coverage.ts';
import { PeriodsCoveredByLogFile } from './log-periods.ts';
import { parseLockwardenLogLine, type ParsedLogRecord } from './entry.ts';

/** How many lines one log had, in total and with evidence, as listed in the JSON output of `lockwarden diagnose`. */
export interface LineCountsOfLogSource {
  readonly name: string;
  readonly lines: number;
  readonly electionLines: number;
  /** The number of other lines that are evidence: lockwarden's own, and those about etcd, webhooks and the API server. */
  readonly otherLines: number;
}

export interface LogLineCountsAndPeriods extends CandidateLogStatistics {
  readonly lines: number;
  /** The number of lines in the log that lockwarden has written. */
  readonly own: number;
  readonly seen: readonly TimePeriod[];
}

/**
 * Matches the log lines that are probably lockwarden's. Any program's JSON lines have a level and a time, so a line must have them in
 * lockwarden's order, or contain lockwarden's name.
 */
const looksOwn = /lockwarden|"level":"\w{4,5}","time":"/;

export async function readLogIntoDiagnosisEvidence(
  evidence: DiagnosisEvidence,
  chunks: AsyncIterable<Buffer>,
  origin: LogFileOrPodOrigin,
): Promise<LogLineCountsAndPeriods> {
  const log = new CandidateLogReader(evidence, origin);
  const lockouts = new CandidateLockoutLogReader(origin);
  const periods = new PeriodsCoveredByLogFile();
  const onOwn = periods.add.bind(periods);
  let [lines, own, isOwn] = [0, 0, false];
  for await (const pieces of splitLogIntoLinesOrObjects(chunks))
    for (const piece of pieces) {
      if ('tooLong' in piece || piece.bytes.length === 0) continue;
      const line = piece.bytes.toString('utf8');
      lines += 1;
      lockouts.read(line);
      const records =
        line.includes('msg') && (line.includes('lock') || looksOwn.test(line))
          ? parseLockwardenLogLine(line, onOwn)
          : [];
      const added = records.filter((record) => addLockwardenRecordToEvidence(evidence, record)).length;
      own += added || Number(records.includes('other') && looksOwn.test(line));
      isOwn ||= added > 0 || (records.includes('other') && line.includes('lockwarden'));
      if (added > 0) log.skip(line);
      else log.read(line);
    }
  const summary = log.end(isOwn);
  const endMs = origin.file === null ? origin.nowMs : (summary.period?.toMs ?? 0);
  for (const each of lockouts.end(endMs)) (evidence.lockouts ??= []).push(each);
  // lockwarden's log covers one period per process, because it proves nothing about the time between two processes.
  const seen =
    summary.election === 0 && own > 0 ? periods.periods : summary.period === null ? [] : [summary.period];
  return { lines, own, seen, ...summary, election: Math.max(summary.election, lockouts.rejections) };
}

/** Adds a record from lockwarden's log to the evidence if it is about a lock, and returns whether it is. */
export function addLockwardenRecordToEvidence(evidence: DiagnosisEvidence, record: ParsedLogRecord): boolean {
  if (typeof record === 'string') return false;
  if (record.kind === 'incident') addLockLossToEvidence(evidence, record.observed);
  else if (record.kind === 'bypass') evidence.facts.push({ kind: 'bypass', ...record.bypass });
  else if (record.kind === 'change') addEvidenceFromHolderChange(evidence, record.record, record.atMs);
  else addEvidenceFromViolation(evidence, record.record);
  return true;
}
