/** Reads the evidence for `lockwarden diagnose` from the log files and audit logs that the user names. */
import { parseLockRef, describeLock, hasRecordInAnnotation } from '../../../core/lock.ts';
import type { WriterRun } from '../audit/audited-locks.ts';
import { isCandidateFact, type DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { isLockNameIncomplete } from '../../diagnosis/evidence/lock-names.ts';
import { OverlapDetector } from '../audit/overlaps.ts';
import type { AuditEvent } from '../../audit-logs/audit-check.ts';
import { auditedWritesOf, targetKindOf } from '../../audit-logs/audit-event.ts';
import { lockEventFilter, diagnosisFilter, filterFieldsOf } from '../../audit-logs/audit-filters.ts';
import { AuditHistories } from '../../audit-logs/audit-history.ts';
import type { AuditRequestFields } from '../../audit-logs/audit-line.ts';
import { readAuditLogs, unusableLogError, type AuditLogSource } from '../../audit-logs/audit-log.ts';
import { PolicyTestRequests } from '../../audit-logs/audit-tests.ts';
import { PodRequestReader } from '../../audit-logs/audit-pods.ts';
import { IncidentAudit } from '../audit/incident-audit.ts';
import { inputFileName, readLogFile, streamLogAsUtf8 } from '../../../text/input/files.ts';
import { longLinesMessage } from '../../../text/input/looks-like.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { subtractPeriods, type TimePeriod } from '../../../features/summary/coverage.ts';
import {
  addStoredChanges,
  addToEvidence,
  readLogAsEvidence,
  type LogLineCounts,
  type LogStatistics,
} from './log-evidence.ts';
import { NewestRecords } from './newest-records.ts';
import type { WorkQuestion } from './work.ts';
import { inputCaveats, describeDamagedEvents } from '../../audit-logs/input-caveats.ts';

interface FilesQuestion extends Omit<WorkQuestion, 'sinceMs'> {
  readonly logs: readonly string[];
  readonly audit: AuditLogSource;
  readonly nowMs: number;
}

/** What the files show besides the evidence, such as the periods that they cover. */
export interface FilesReading {
  readonly sources: LogLineCounts[];
  readonly seen: TimePeriod[];
  readonly writers: WriterRun[];
  readonly caveats: string[];
  /** Whether a limit has left out something that may be about the requested locks. */
  isCut: boolean;
  /** Finds pods that wrote at once. Null if no audit log was given. */
  overlaps: OverlapDetector | null;
  /** Whether the user asked about the lock, or pods of the diagnosed namespace use it in another one. */
  readonly covers: (lock: string) => boolean;
  /** Warnings that the audit log has none of the requested locks. They are dropped if other evidence confirms the lock's name. */
  readonly doubts: string[];
}

/**
 * Adds what the files show to `evidence`.
 *
 * @throws LockwardenError if a file cannot be read, or no audit log can be used
 */
export async function readFileEvidence(
  question: FilesQuestion,
  evidence: DiagnosisEvidence,
): Promise<FilesReading> {
  const { scope, isWanted } = question;
  const elsewhere = new Set<string>();
  /** Adds a lock that pods of the diagnosed namespace use, if it matches the question in all but its namespace. */
  const include = (lock: string): void => {
    if (isLockNameIncomplete(lock) || isWanted(lock)) return;
    if (isWanted(describeLock({ ...parseLockRef(lock), namespace: scope.namespace }))) elsewhere.add(lock);
  };
  const reading: FilesReading = {
    sources: [],
    seen: [],
    writers: [],
    caveats: [],
    isCut: false,
    overlaps: null,
    covers: (lock) => isWanted(lock) || elsewhere.has(lock),
    doubts: [],
  };
  await readLogs(question, evidence, reading);
  const attempts = evidence.facts.filter(isCandidateFact);
  for (const { lock, pod } of [...evidence.losses, ...evidence.acquisitions, ...attempts])
    if (pod?.startsWith(`${scope.namespace}/`) === true) include(lock);
  if (question.audit.files.length > 0) await readAudit(question, evidence, reading, include);
  return reading;
}

async function readLogs(
  question: FilesQuestion,
  evidence: DiagnosisEvidence,
  reading: FilesReading,
): Promise<void> {
  const { logs, audit, nowMs, isWanted } = question;
  const newest = new NewestRecords(isWanted);
  const seen: TimePeriod[] = [];
  for (const file of new Set(logs)) {
    const chunks = streamLogAsUtf8(file, file === '-' ? audit.stdin() : readLogFile(file));
    const log = await readLogAsEvidence(evidence, chunks, { file, pod: null, nowMs }, (record) =>
      newest.add(record),
    );
    const name = inputFileName(file);
    reading.sources.push({
      name,
      lines: log.lines,
      electionLines: log.election,
      otherLines: log.own + log.signs,
    });
    reading.caveats.push(...caveatsOf(`\`${name}\``, log, question));
    reading.isCut ||= log.dropped + log.tooLong > 0;
    if (hasEvidence(log)) seen.push(...log.seen);
  }
  const records = newest.end();
  for (const record of records) addToEvidence(evidence, record);
  addStoredChanges(
    evidence,
    records.filter((record) => record.kind === 'change'),
  );
  reading.seen.push(...coveredPartsOf(seen, newest.incompleteUntilMs));
  reading.isCut ||= newest.leftOut.wanted > 0;
  reading.caveats.push(...describeLeftOut(newest.leftOut));
}

/** Whether a log has lines of lockwarden, lines about an election, or signs of a cause. */
function hasEvidence({ own, election, signs }: LogStatistics): boolean {
  return own + election + signs > 0;
}

function* caveatsOf(name: string, log: LogStatistics, { audit }: FilesQuestion): Generator<string> {
  const { lines, tooLong, dropped, election, seen } = log;
  if (lines === 0) {
    yield tooLong === 0 ? `${name} is empty` : `${name} cannot be read: ${longLinesMessage}`;
    return;
  }
  if (tooLong > 0)
    yield `${name} has ${countWithNoun(tooLong, 'line')} of more than 20 MiB, which cannot be read`;
  if (dropped > 0)
    yield `${name} is too long, and its last ${countWithNoun(dropped, 'line')} about an election were not used: split it, and give each part by itself`;
  else if (!hasEvidence(log))
    yield `${name} has no line of lockwarden or about an election${audit.files.length === 0 ? '; for an audit log, use --audit-log' : ''}`;
  if (election > 0 && seen.length === 0)
    yield `${name} has no times, so it cannot be compared with other evidence: save it with ${inlineStep`kubectl logs --timestamps`}`;
}

/** The parts of `seen` after `incompleteUntilMs`, the time up to which records were left out. The report still spans all of `seen`. */
function coveredPartsOf(
  seen: readonly TimePeriod[],
  incompleteUntilMs: number | null,
): readonly TimePeriod[] {
  if (incompleteUntilMs === null) return seen;
  return [
    ...subtractPeriods(seen, [{ fromMs: 0, toMs: incompleteUntilMs }]),
    ...seen.flatMap(emptyPeriodsAround),
  ];
}

function describeLeftOut({ wanted, others }: NewestRecords['leftOut']): readonly string[] {
  if (wanted > 0)
    return [
      `the logs are too long, and the oldest ${countWithNoun(wanted, 'record')} of the busiest locks were left out: name one lock, or give a shorter log`,
    ];
  return others > 0
    ? [`${countWithNoun(others, 'record')} of other locks were left out, because the logs are too long`]
    : [];
}

const noRequest = 'the audit log has no request for such a lock: check the name, and -n';
const withoutContent =
  'the audit log has Leases without their content, as GKE, EKS and AKS always have. It shows who wrote when and which writes failed, but not identities, lease durations or releases. So it cannot tell a handover from a theft; lockwarden’s log can';
const withoutReads =
  'the audit log has no read of a lock, as is usual on AKS and GKE, so it misses a candidate that may not read its lock';

async function readAudit(
  question: FilesQuestion,
  evidence: DiagnosisEvidence,
  reading: FilesReading,
  include: (lock: string) => void,
): Promise<void> {
  const { audit: source, scope, ownNamespace, isWanted } = question;
  const history = new AuditHistories();
  const audit = new IncidentAudit(ownNamespace, history);
  const overlaps = new OverlapDetector();
  const pods = new PodRequestReader((request, role) => overlaps.add(request, role), history);
  const tests = new PolicyTestRequests();
  let events = 0;
  let hiddenLock: string | undefined;
  let reads = 0;
  // Successful reads are only noticed here, because parsing them all would be slow.
  const matches = (request: AuditRequestFields): boolean => {
    if (request.verb === 'get' && targetKindOf(request) !== null) reads += 1;
    return diagnosisFilter.matches(request);
  };
  const counts = await readAuditLogs(source, { ...diagnosisFilter, matches }, (event) => {
    if (lockEventFilter.matches(filterFieldsOf(event))) events += 1;
    if (tests.includes(event)) return;
    audit.read(event);
    pods.read(event);
    hiddenLock ??= hiddenRecordsIn(event).find(isWanted);
  });
  pods.end();
  reading.overlaps = overlaps;
  if (events === 0 && counts.damaged.count > 0)
    throw unusableLogError(source.files, describeDamagedEvents(counts));
  const { losses, facts } = audit.evidence(counts.span?.toMs);
  for (const loss of losses) evidence.losses.push(loss);
  for (const fact of facts) evidence.facts.push(fact);
  const { locks, writers, isCut } = audit.locks;
  reading.isCut ||= isCut;
  for (const lock of audit.locks.locksUsedFrom(scope.namespace)) include(lock);
  for (const each of writers) if (reading.covers(each.lock)) reading.writers.push(each);
  reading.sources.push({
    name: source.files.map(inputFileName).join(', '),
    lines: counts.lines,
    electionLines: events,
    otherLines: 0,
  });
  const incomplete = [...audit.incomplete].filter(reading.covers);
  if (counts.span != null)
    reading.seen.push(...(incomplete.length === 0 ? [counts.span] : emptyPeriodsAround(counts.span)));
  const isNamedLockHidden = hiddenLock !== undefined && !isLockNameIncomplete(scope.name);
  if (!locks.some(reading.covers)) {
    if (locks.length > 0 && !isNamedLockHidden) reading.doubts.push(noRequest);
    if (hiddenLock !== undefined)
      reading.doubts.push(
        `the audit log has ${hiddenLock} without its content, so it does not show whether that is a lock, or who held it: give the logs of the candidates with --log`,
      );
  }
  const caveats = [
    ...inputCaveats(counts),
    locks.length === 0 && !isNamedLockHidden && 'the audit log has no request for a lock: check its policy',
    incomplete.length > 0 &&
      `the audit log lacks writes to ${countWithNoun(incomplete.length, 'lock')}, such as ${incomplete[0] ?? ''}, so it may hide incidents: give the logs of all API servers together`,
    reading.writers.length > 0 && withoutContent,
    locks.length > 0 && reads === 0 && withoutReads,
    isCut && 'the audit log has too many incidents, and the later ones are left out: give a shorter one',
  ];
  reading.caveats.push(...caveats.filter((each) => each !== false));
}

/** The ConfigMaps and Endpoints that an event writes without showing their content. They may or may not be locks. */
function hiddenRecordsIn(event: AuditEvent): readonly string[] {
  const writes = auditedWritesOf(event);
  if (typeof writes === 'string') return [];
  return writes.flatMap(({ shows, lock }) =>
    shows === 'nothing' && lock !== null && lock.name !== '' && hasRecordInAnnotation(lock.kind)
      ? describeLock(lock)
      : [],
  );
}

/** Tells the report which time an incomplete log spans, without counting any of it as covered. */
function emptyPeriodsAround({ fromMs, toMs }: TimePeriod): readonly TimePeriod[] {
  return [fromMs, toMs].map((atMs) => ({ fromMs: atMs, toMs: atMs }));
}
