/**
 * Parses the lines of lockwarden's log that are about a lock: writes that violate a rule, and allowed changes of holder. Logs are untrusted
 * and may come from other versions. So parsing never throws, all text is made printable, missing keys get defaults, and unknown keys are
 * kept.
 */
import {
  leaderLostLogMessage,
  parseLockLossWithFacts,
  leaderRegainedLogMessage,
  type LockLossWithFacts,
} from '../../../reports/diagnosis/incident-record.ts';
import { parseNumberOrNumericText, parseTimestampInAnyFormat } from '../../../text/input/spellings.ts';
import {
  asText,
  asStringList,
  parseJson,
  type JsonObject,
  type Unchecked,
} from '../../../core/locks/json.ts';
import type { Enforcement } from '../../../core/reasons.ts';
import { findJsonRecordsInText } from '../../../text/input/log-records.ts';
import { printable } from '../../../text/print/text.ts';
import {
  webhookBypassLogMessage,
  parseWebhookBypass,
  type WriteThatBypassedWebhook,
} from '../../../reports/records/bypass.ts';
import { logLevels } from '../../../reports/records/log-level.ts';
import {
  holderChangedLogMessage,
  violationLogMessageByEnforcement,
  processStartLogMessage,
  type HolderChangeRecord,
} from '../../../reports/records/record.ts';
import type { RejectionRecord } from '../../../reports/records/record-schema.ts';
import { hasViolationRecordKeywords, isTruncatedLogRecord } from './unreadable.ts';

/** A JSON line of lockwarden's log before validation. It has the keys that the logging code declares, with any values. */
type LoggedLine = Unchecked<RejectionRecord> &
  Unchecked<HolderChangeRecord> &
  Unchecked<Record<'level' | 'time' | 'msg' | 'observed' | 'atMs', unknown>>;

interface EntryOf<Kind, Fields> {
  readonly kind: Kind;
  /** The Unix times in milliseconds of the first and last write in this log line, which can stand for many repeats. */
  readonly atMs: number;
  readonly lastMs: number;
  readonly record: Readonly<Fields> & JsonObject;
}

export type LoggedViolation = EntryOf<
  'rejection',
  ReturnType<typeof rejectionFields> & Pick<LoggedLine, 'neverRefusedFor'>
>;
export type LoggedHolderChange = EntryOf<'change', ReturnType<typeof changeFields>>;
export type LockLogEntry = LoggedViolation | LoggedHolderChange;
/** A log line that reports that a leader has lost its lock, with the evidence that the replica had. */
export interface LoggedLockLoss {
  readonly kind: 'incident';
  readonly observed: LockLossWithFacts;
}
export interface LoggedWebhookBypass {
  readonly kind: 'bypass';
  readonly bypass: WriteThatBypassedWebhook;
}
export type LoggedLockName = Pick<LockLogEntry['record'], 'lockKind' | 'namespace' | 'name'>;

/**
 * The result of parsing one record of a log, or one of these markers.
 * - `other`: the record is from lockwarden, but not about a lock.
 * - `incomplete`: the record is truncated, or lacks required keys.
 * - `foreign`: the record is from another program.
 */
export type ParsedLogRecord =
  LockLogEntry | LoggedLockLoss | LoggedWebhookBypass | 'other' | 'incomplete' | 'foreign';

/** The enforcement for each log message about a violation. The last two are from version 0.1.0, whose lines have fewer keys. */
const enforcementByMessage = new Map<unknown, Enforcement>([
  [violationLogMessageByEnforcement.Deny, 'Deny'],
  [violationLogMessageByEnforcement.Warn, 'Warn'],
  [violationLogMessageByEnforcement.Audit, 'Audit'],
  ['lock write allowed with a warning', 'Warn'],
  ['lock write allowed and recorded', 'Audit'],
]);

/** The keys left out of a parsed record: those that the logger adds to every line, and one that would set the prototype. */
const droppedKeys = new Set(['level', 'time', 'msg', '__proto__']);
/**
 * LIMIT: strings from a log are cut to this length. lockwarden logs at most 256 characters of a name or identity, and 1,024 of the detail,
 * so longer text comes from elsewhere.
 */
const textMax = 1_024;
/** LIMIT: values in a log record are kept to this depth. lockwarden's records are flat; nesting comes from other tools. */
const depthMax = 4;

/** The time of any line in lockwarden's log, which proves that it was running. `isStart` marks a process's first line. */
export interface LockwardenLogLineTime {
  readonly atMs: number;
  readonly isStart: boolean;
}

/** Parses lockwarden's JSON records in a log line, ignoring a log collector's wrapping. Returns at least one result. */
export function parseLockwardenLogLine(
  line: string,
  onOwnLine?: (line: LockwardenLogLineTime) => void,
): readonly ParsedLogRecord[] {
  const skipped: string[] = [];
  const found = findJsonRecordsInText(
    line,
    ({ msg }: LoggedLine) => typeof msg === 'string' && !msg.includes('{"'),
    (text) => skipped.push(text),
  );
  if (typeof found === 'string')
    return [
      found === 'torn' || hasViolationRecordKeywords(line) || skipped.some(isTruncatedLogRecord)
        ? 'incomplete'
        : 'foreign',
    ];
  const records = found.map(({ value: json, writtenAt }) => {
    const value: LoggedLine = json;
    const loggedMs = parseTime(value.time) ?? parseTime(writtenAt);
    const record = parseRecord(value, loggedMs);
    if (record !== 'foreign' && loggedMs !== null)
      onOwnLine?.({ atMs: loggedMs, isStart: value.msg === processStartLogMessage });
    return record;
  });
  // A log line that has lost its end runs into the next line, so a fragment next to a record is an incomplete record.
  return skipped.some(isTruncatedLogRecord) ? [...records, 'incomplete'] : records;
}

function parseRecord(value: LoggedLine, loggedMs: number | null): ParsedLogRecord {
  const enforcement = enforcementByMessage.get(value.msg);
  if (enforcement !== undefined) return parseLoggedViolation(value, enforcement, loggedMs) ?? 'incomplete';
  if (value.msg === holderChangedLogMessage) return parseLoggedHolderChange(value, loggedMs) ?? 'incomplete';
  if (value.msg === leaderLostLogMessage || value.msg === leaderRegainedLogMessage) {
    const observed = parseLockLossWithFacts(parseJson(asText(value.observed)) ?? value.observed);
    return observed === null ? 'incomplete' : { kind: 'incident', observed };
  }
  if (value.msg === webhookBypassLogMessage) {
    const bypass = parseWebhookBypass({
      newHolder: null,
      ...value,
      atMs: parseNumberOrNumericText(value.atMs),
    });
    return bypass === null ? 'incomplete' : { kind: 'bypass', bypass };
  }
  // Only the log records of violations have both of these keys. If `msg` is unknown, the record is a violation with a damaged message.
  if ('recordVersion' in value && 'enforcement' in value) return 'incomplete';
  return loggedMs !== null && logLevels.some((level) => level === asText(value.level).toLowerCase())
    ? 'other'
    : 'foreign';
}

/** Parses the log record of a write that violated a rule. Null if the record lacks the time, the lock or the reason. */
export function parseLoggedViolation(
  raw: LoggedLine,
  enforcement: Enforcement,
  loggedMs: number | null,
): LoggedViolation | null {
  const atMs = parseTime(raw.firstSeen) ?? loggedMs;
  if (atMs === null || !namesLock(raw) || text(raw.reason) === '') return null;
  const lastMs = Math.max(atMs, parseTime(raw.lastSeen) ?? atMs);
  const record = withUnknownKeys(rejectionFields(raw, enforcement, atMs, lastMs), raw);
  return { kind: 'rejection', atMs, lastMs, record };
}

/** Parses the log record of a change of holder. Null if the record lacks the time or the lock. */
export function parseLoggedHolderChange(raw: LoggedLine, atMs: number | null): LoggedHolderChange | null {
  if (atMs === null || !namesLock(raw)) return null;
  return { kind: 'change', atMs, lastMs: atMs, record: withUnknownKeys(changeFields(raw), raw) };
}

/** Parses the keys that log records of violations and of holder changes share. docs/review.md describes them. */
function commonFields(raw: LoggedLine) {
  return {
    lockKind: text(raw.lockKind),
    namespace: text(raw.namespace),
    name: text(raw.name),
    lockUid: text(raw.lockUid),
    operation: text(raw.operation),
    transition: text(raw.transition),
    holder: text(raw.holder) || null,
    requester: text(raw.requester),
    pod: text(raw.pod) || null,
    evidence: text(raw.evidence) || 'none',
    elapsedMinMs: parseNumberOrNumericText(raw.elapsedMinMs),
    elapsedMaxMs: parseNumberOrNumericText(raw.elapsedMaxMs),
    leaseDurationMs: parseNumberOrNumericText(raw.leaseDurationMs),
    reviewUid: text(raw.reviewUid),
    instance: text(raw.instance),
  };
}

function rejectionFields(raw: LoggedLine, enforcement: Enforcement, atMs: number, lastMs: number) {
  const alsoViolated = asStringList(raw.alsoViolated);
  return {
    recordVersion: parseNumberOrNumericText(raw.recordVersion) ?? 1,
    ...commonFields(raw),
    enforcement,
    wouldBeHolder: text(raw.wouldBeHolder) || null,
    podUid: text(raw.podUid) || null,
    rule: text(raw.rule),
    reason: text(raw.reason),
    alsoViolated: alsoViolated.map((reason) => printable(reason, textMax)),
    policy: text(raw.policy),
    detail: text(raw.detail),
    remainingMinMs: parseNumberOrNumericText(raw.remainingMinMs),
    remainingMaxMs: parseNumberOrNumericText(raw.remainingMaxMs),
    dryRun: raw.dryRun === true || raw.dryRun === 'true',
    count: Math.max(1, Math.floor(parseNumberOrNumericText(raw.count) ?? 1)),
    firstSeen: new Date(atMs).toISOString(),
    lastSeen: new Date(lastMs).toISOString(),
  };
}

function changeFields(raw: LoggedLine) {
  return {
    ...commonFields(raw),
    newHolder: text(raw.newHolder) || null,
    releaseReason: text(raw.releaseReason) || null,
  };
}

function withUnknownKeys<Fields extends object>(known: Fields, raw: JsonObject): Fields & JsonObject {
  const unknown = Object.keys(raw)
    .filter((key) => !droppedKeys.has(key) && !Object.hasOwn(known, key))
    .map((key) => [printable(key, textMax), printableValue(raw[key], depthMax)] as const);
  return { ...known, ...Object.fromEntries(unknown) };
}

function printableValue(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return printable(value, textMax);
  if (typeof value !== 'object' || value === null) return value;
  if (depth === 0) return '…';
  if (Array.isArray(value)) return value.map((each) => printableValue(each, depth - 1));
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [printable(key, textMax), printableValue(each, depth - 1)]),
  );
}

function namesLock({ lockKind, namespace, name }: LoggedLine): boolean {
  return [lockKind, namespace, name].every((value) => asText(value) !== '');
}

function text(value: unknown): string {
  return printable(asText(value), textMax);
}

function parseTime(value: unknown): number | null {
  const time = parseTimestampInAnyFormat(value);
  return time && Date.parse(time.text);
}

/** A map key for a lock in a log. It is unambiguous because Kubernetes names cannot contain slashes. */
export function loggedLockKey({ lockKind, namespace, name }: LoggedLockName): string {
  return `${lockKind}/${namespace}/${name}`;
}

/** A lock's name for display, such as `lease/orders in team`. */
export function lockDisplayName({ lockKind, namespace, name }: LoggedLockName): string {
  return `${lockKind.toLowerCase()}/${name} in ${namespace}`;
}

/**
 * Identifies a log record, so that a line that is read twice counts once. A line that sums up repeated rejections reuses the first one's
 * admission request uid, so the key also has the count and the last time. Without such a uid, only identical records are duplicates.
 */
export function logEntryDeduplicationKey({ kind, record }: LockLogEntry): string {
  const summary = kind === 'rejection' ? [record.reason, record.count, record.lastSeen] : null;
  return JSON.stringify([record.reviewUid || record, record.instance, summary]);
}
