/** Reads one log as evidence for `diagnose`: lockwarden's, a candidate's, or several mixed by `kubectl logs --prefix`. */
import { addChangeEvidence, addViolationEvidence } from '../../features/diagnosis/checked-writes.ts';
import type { DiagnosisEvidence } from '../../features/diagnosis/evidence.ts';
import { addLossEvidence } from '../../features/diagnosis/incident-record.ts';
import {
  CandidateLogReader,
  type CandidateLogStatistics,
  type LogOrigin,
} from '../../features/diagnosis/logs/candidate-log.ts';
import { LockoutLogReader } from '../../features/diagnosis/logs/lockout-log.ts';
import type { TimePeriod } from '../../features/summary/coverage.ts';
import { splitLog } from '../../text/input/log-pieces.ts';
import { LogPeriods } from './coverage.ts';
import { parseLogLine, type ParsedLogRecord } from './entry.ts';

/** A log as the JSON output of `diagnose` lists it. */
export interface LogLineCounts {
  readonly name: string;
  readonly lines: number;
  readonly electionLines: number;
  /** The other evidence: lockwarden's own lines, and those about etcd, webhooks and the API server. */
  readonly otherLines: number;
}

export interface LogStatistics extends CandidateLogStatistics {
  readonly lines: number;
  /** The number of lines that lockwarden has written. */
  readonly own: number;
  readonly seen: readonly TimePeriod[];
}

/** Any program's JSON lines have a level and a time, so a line must have them in lockwarden's order, or contain its name. */
const looksOwn = /lockwarden|"level":"\w{4,5}","time":"/;

export async function readLogAsEvidence(
  evidence: DiagnosisEvidence,
  chunks: AsyncIterable<Buffer>,
  origin: LogOrigin,
): Promise<LogStatistics> {
  const candidate = new CandidateLogReader(evidence, origin);
  const lockouts = new LockoutLogReader(origin);
  const periods = new LogPeriods();
  let [lines, own, isOwn] = [0, 0, false];
  for await (const pieces of splitLog(chunks))
    for (const piece of pieces) {
      if ('tooLong' in piece || piece.bytes.length === 0) continue;
      const line = piece.bytes.toString();
      lines += 1;
      lockouts.read(line);
      const mayBeOwn = line.includes('msg') && (line.includes('lock') || looksOwn.test(line));
      const records = mayBeOwn ? parseLogLine(line, (sign) => periods.addLine(sign)) : [];
      const added = records.filter((record) => addToEvidence(evidence, record)).length;
      own += added || Number(records.includes('other') && looksOwn.test(line));
      isOwn ||= added > 0 || (records.includes('other') && line.includes('lockwarden'));
      if (added > 0) candidate.skip(line);
      else candidate.read(line);
    }
  const statistics = candidate.end(isOwn);
  const { period, election } = statistics;
  const endMs = origin.file === null ? origin.nowMs : (period?.toMs ?? 0);
  for (const each of lockouts.end(endMs)) (evidence.lockouts ??= []).push(each);
  const seen = election === 0 && own > 0 ? periods.runs : period ? [period] : [];
  return { lines, own, seen, ...statistics, election: Math.max(election, lockouts.rejections) };
}

/** Returns false, and adds nothing, if the record is not about a lock. */
export function addToEvidence(evidence: DiagnosisEvidence, record: ParsedLogRecord): boolean {
  if (typeof record === 'string' || 'fromMs' in record) return false;
  if (record.kind === 'incident') addLossEvidence(evidence, record.observed);
  else if (record.kind === 'bypass') evidence.facts.push({ kind: 'bypass', ...record.bypass });
  else if (record.kind === 'change') addChangeEvidence(evidence, record.record, record.atMs);
  else addViolationEvidence(evidence, record.record);
  return true;
}
