/** Reads one log as evidence for `diagnose`: lockwarden's, a candidate's, or several mixed by `kubectl logs --prefix`. */
import { addChangeEvidence, addViolationEvidence } from '../../diagnosis/evidence/checked-writes.ts';
import { emptyEvidence, type DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { addLossEvidence } from '../../diagnosis/incidents/incident-record.ts';
import {
  CandidateLogReader,
  type CandidateLogStatistics,
  type LogOrigin,
} from '../../diagnosis/logs/candidate-log.ts';
import { LockoutLogReader } from '../lockouts/lockout-log.ts';
import type { TimePeriod } from '../../../features/summary/coverage.ts';
import { splitLog } from '../../../text/input/log-pieces.ts';
import { LogPeriods } from '../../../inspect/logs/periods.ts';
import {
  parseLogLine,
  type LockLogEntry,
  type LoggedHolderChange,
  type LoggedViolation,
  type ParsedLogRecord,
} from '../../../inspect/logs/entry.ts';
import { mayShowCulprit } from '../../../inspect/logs/freeings.ts';
import { outcomesOf } from '../../../inspect/logs/outcomes.ts';
import { momentsOf, parseSavedReport } from '../../../inspect/logs/saved-report.ts';
import { loggedLockName } from '../../../webhook/log/record.ts';

/** The evidence of a command, which also reads lockwarden's violations. */
export interface LoggedEvidence extends DiagnosisEvidence {
  /** The violations for which `mayShowCulprit` holds. */
  freeings?: LoggedViolation[];
}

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
  /** The number of lines that were too long to be read. */
  readonly tooLong: number;
  readonly seen: readonly TimePeriod[];
  /** The logged changes of holder, which are not in the evidence yet. Give those of all logs to `addStoredChanges`. */
  readonly changes: readonly LoggedHolderChange[];
}

/**
 * Matches a line that may be lockwarden's. Any program's JSON lines have a level and a time, so a line must have them in lockwarden's
 * order, or contain its name.
 */
const looksOwn = /lockwarden|"level":"\w{4,5}","time":"/;

/** What lockwarden has logged about a lock, as far as a diagnosis uses it. */
export type LockRecord = LockLogEntry | Extract<ParsedLogRecord, { kind: 'incident' | 'bypass' }>;

/**
 * Adds a log's lines to the evidence, and returns what it has found in it.
 * @param onRecord gets lockwarden's records instead of the evidence and `changes`, so that it can limit their number
 */
export async function readLogAsEvidence(
  evidence: DiagnosisEvidence,
  chunks: AsyncIterable<Buffer>,
  origin: LogOrigin,
  onRecord?: (record: LockRecord) => void,
): Promise<LogStatistics> {
  const candidate = new CandidateLogReader(evidence, origin);
  const lockouts = new LockoutLogReader(origin);
  const periods = new LogPeriods();
  const changes: LoggedHolderChange[] = [];
  const addRecord = (record: LockRecord): void => {
    if (record.kind === 'change') changes.push(record);
    else addToEvidence(evidence, record);
  };
  let lines = 0;
  let tooLong = 0;
  let own = 0;
  let isOwnLog = false;
  for await (const pieces of splitLog(chunks))
    for (const piece of pieces) {
      if ('tooLong' in piece) tooLong += 1;
      if ('tooLong' in piece || piece.bytes.length === 0) continue;
      const line = piece.bytes.toString();
      lines += 1;
      const report = parseSavedReport(line);
      if (report === null) lockouts.read(line);
      else for (const atMs of momentsOf(report)) periods.addMoment(atMs);
      const mayBeOwn = line.includes('msg') && (line.includes('lock') || looksOwn.test(line));
      const records =
        report?.records ?? (mayBeOwn ? parseLogLine(line, (sign) => periods.addLine(sign)) : []);
      const ofLocks = records.filter(isLockRecord);
      for (const record of ofLocks) (onRecord ?? addRecord)(record);
      const hasOtherRecord = records.includes('other');
      if (ofLocks.length > 0) own += ofLocks.length;
      else if (report !== null || (hasOtherRecord && looksOwn.test(line))) own += 1;
      isOwnLog ||= ofLocks.length > 0 || (hasOtherRecord && line.includes('lockwarden'));
      if (ofLocks.length > 0 || report !== null) candidate.skip(line);
      else candidate.read(line);
    }
  const statistics = candidate.end(isOwnLog);
  const { period, election } = statistics;
  const endMs = origin.file === null ? origin.nowMs : (period?.toMs ?? 0);
  for (const each of lockouts.end(endMs)) (evidence.lockouts ??= []).push(each);
  const candidatePeriods = period ? [period] : [];
  const seen = election === 0 && own > 0 ? periods.runs : candidatePeriods;
  const counts = {
    election: Math.max(election, lockouts.rejections),
    dropped: Math.max(statistics.dropped, lockouts.dropped),
  };
  return { lines, own, tooLong, seen, changes, ...statistics, ...counts };
}

function isLockRecord(record: ParsedLogRecord): record is LockRecord {
  return typeof record !== 'string' && !('fromMs' in record) && record.kind !== 'theft';
}

/**
 * Adds the logged changes of holder to the evidence, apart from those that seem to have failed. Call this when the evidence has the losses
 * from all logs, because they show which of the allowed writes were stored.
 */
export function addStoredChanges(
  evidence: DiagnosisEvidence,
  entries: readonly LockLogEntry[],
  lastHolder?: string | null,
): void {
  const losses = Map.groupBy(evidence.losses, ({ lock }) => lock);
  for (const [lock, own] of Map.groupBy(entries, ({ record }) => loggedLockName(record)))
    for (const { entry, doubt } of outcomesOf(own, losses.get(lock) ?? [], lastHolder)) {
      // A lock that is found free again may have been deleted with its namespace, which leaves no line.
      const hasFailed = doubt === 'contradicted' && entry.record.holder !== null;
      if (entry.kind === 'change' && !hasFailed)
        addChangeEvidence(evidence, entry.record, entry.atMs, doubt === 'raced');
    }
}

/** Adds an incident, a bypass or a violation to the evidence. It leaves changes of holder to `addStoredChanges`. */
export function addToEvidence(evidence: DiagnosisEvidence, record: LockRecord): void {
  if (record.kind === 'incident') addLossEvidence(evidence, record.observed);
  else if (record.kind === 'bypass') evidence.facts.push({ kind: 'bypass', ...record.bypass });
  else if (record.kind === 'rejection') addViolationOnce(evidence, record);
}

/** For each collection of evidence, the keys of the facts that violations have added to it. */
const knownFacts = new WeakMap<DiagnosisEvidence, Set<string>>();

/** Adds only the facts that are new, because overlapping logs and saved reports show the same rejections. */
function addViolationOnce(evidence: LoggedEvidence, violation: LoggedViolation): void {
  const { record } = violation;
  if (mayShowCulprit(violation)) (evidence.freeings ??= []).push(violation);
  const found = emptyEvidence();
  addViolationEvidence(found, record);
  evidence.losses.push(...found.losses);
  for (const fact of found.facts) {
    const known = knownFacts.get(evidence) ?? new Set();
    const key = JSON.stringify([fact, record.requester, record.wouldBeHolder]);
    if (!known.has(key)) evidence.facts.push(fact);
    knownFacts.set(evidence, known.add(key));
  }
}
