/** Formats the report of `lockwarden replay` as a table, JSON, YAML or CSV. */
import { accountOf } from '../../../core/holder/identity.ts';
import { inlineStep, shellStep } from '../../../text/print/advice.ts';
import { formatData } from '../../../text/print/data.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { Table, type Column } from '../../../text/print/table.ts';
import { excludedLocksAdvice, uncheckedReasons } from '../past-writes/caveats.ts';
import type { ReplayReport } from './replay-report.ts';
import type { PastViolationRecord } from '../past-writes/past-records.ts';
import { lostLeadersSection } from '../../diagnosis/command/incident-text.ts';
import type { LoggedViolation } from '../../../inspect/logs/entry.ts';
import { violationLogMessages, loggedLockName } from '../../../webhook/log/record.ts';
import { printable } from '../../../text/print/text.ts';
import { cellLengthMax, emptyCell } from '../../../text/print/cells.ts';
import {
  durationRangeCell,
  colourOfOutcome,
  rejectionsCsv,
  type RejectionOutputFormat,
} from '../../../commands/output/rejection-table.ts';
import { createTextStyler, type TerminalLook } from '../../../text/print/terminal.ts';
import {
  caveatsParagraph,
  joinParagraphs,
  describeLogExtent,
  formatReportTime,
} from '../../../commands/output/report-text.ts';

type NotJudged = ReplayReport['notJudged'];

export function renderReplayReport(
  report: ReplayReport,
  format: RejectionOutputFormat,
  { colour, width }: TerminalLook,
): string {
  const { records, fenced, notJudged, limits: caveats } = report;
  if (format === 'json' || format === 'yaml') return formatData(report, format);
  if (format === 'csv') return rejectionsCsv(records.map(rejectionOf));
  const fit = { width, shorten: ['WHO'], omit: ['FIRST', 'LAST', 'WHO'] };
  const table =
    format === 'wide'
      ? new Table([...columns, ...wideColumns], { colour })
      : new Table(columns, { colour, fit });
  return joinParagraphs([
    summary(report, colour),
    table.print(records),
    fenced === 0 ? '' : `Fences met ${countWithNoun(fenced, 'late write')} of old leaders.`,
    ...lostLeadersSection(report.incidents, colour),
    seenLine(report),
    notJudgedParagraph(notJudged),
    caveatsParagraph(caveats),
    nextStep(report),
  ]);
}

/** A line of lockwarden's JSON log, which `lockwarden review` can read. */
export function formatAsLogLine(record: PastViolationRecord): string {
  const level = record.enforcement === 'Deny' ? 'warn' : 'info';
  const msg = violationLogMessages[record.enforcement];
  return `${JSON.stringify({ level, time: record.lastSeen, ...record, agent: undefined, manager: undefined, msg })}\n`;
}

function rejectionOf(record: PastViolationRecord): LoggedViolation {
  const atMs = Date.parse(record.firstSeen);
  const lastMs = Date.parse(record.lastSeen);
  return { kind: 'rejection', atMs, lastMs, record };
}

function summary({ judged, wouldBe, dryRuns }: ReplayReport, colour: boolean): string {
  const { refused, warned, recorded } = wouldBe;
  const styleIfNoneRejected = warned + recorded > 0 || judged === 0 ? 'yellow' : 'green';
  const dry = dryRuns === 0 ? '' : `; ${countWithNoun(dryRuns, 'was a dry run', 'were dry runs')}`;
  const sentence =
    judged === 0
      ? 'No write to a lock could be checked, so this log does not show what would be rejected.'
      : `${countWithNoun(judged, 'write to a lock', 'writes to locks')} checked: ${refused} would have been rejected, ${warned} warned about, ${recorded} recorded${dry}.`;
  return createTextStyler(colour)(refused > 0 ? 'red' : styleIfNoneRejected, sentence);
}

function seenLine({ source, policies }: ReplayReport): string {
  const by =
    policies.length === 0 ? 'the built-in defaults' : countWithNoun(policies.length, 'policy', 'policies');
  const [first = '', ...others] = source.files.map((file) => printable(file, cellLengthMax));
  const files = others.length === 0 ? first : countWithNoun(source.files.length, 'file', 'files');
  return `${describeLogExtent(files, source)}; checked against ${by}.`;
}

function nextStep({ judged, notJudged, wouldBe: { refused, warned, recorded } }: ReplayReport): string {
  if (judged === 0 && notJudged.unguarded > 0) return `Next: ${excludedLocksAdvice}.`;
  if (judged === 0)
    return `Next: give a log of a longer time, or watch the cluster with ${inlineStep`lockwarden preflight`}.`;
  if (refused + warned + recorded === 0)
    return 'Next: takeovers are rare, so check that the log covers a rollout before you enforce.';
  const details = `Next: add \`--records | ${shellStep`lockwarden review`}\` to see the details.`;
  return refused === 0 ? details : `${details} There, \`review show UID\` says what helps.`;
}

function notJudgedParagraph(counts: NotJudged): string {
  const lines = (Object.keys(uncheckedReasons) as (keyof NotJudged)[])
    .filter((reason) => counts[reason] > 0)
    .map((reason) => `  ${counts[reason]} ${uncheckedReasons[reason]}`);
  return lines.length === 0 ? '' : ['Not checked:', ...lines].join('\n');
}

const outcomes = { Deny: 'rejected', Warn: 'warned about', Audit: 'recorded' };

const columns: readonly Column<PastViolationRecord>[] = [
  ['LOCK', (record) => loggedLockName(record)],
  ['REASON', (record) => record.reason],
  [
    'WOULD BE',
    ({ enforcement, dryRun }) => `${outcomes[enforcement]}${dryRun ? ' (dry run)' : ''}`,
    (each) => colourOfOutcome(rejectionOf(each)),
  ],
  ['WHO', (record) => accountOf(record.requester)],
  ['COUNT', (record) => String(record.count)],
  ['FIRST', (record) => formatReportTime(record.firstSeen)],
  ['LAST', (record) => formatReportTime(record.lastSeen)],
];

const wideColumns: readonly Column<PastViolationRecord>[] = [
  ['RULE', (record) => record.rule],
  ['POLICY', (record) => record.policy],
  ['HOLDER', (record) => record.holder ?? emptyCell],
  ['WOULD-BE HOLDER', (record) => record.wouldBeHolder ?? emptyCell],
  ['POD', (record) => record.pod ?? emptyCell],
  ['MANAGER', ({ manager }) => manager || emptyCell],
  ['AGENT', ({ agent }) => agent || emptyCell],
  ['EVIDENCE', (record) => record.evidence],
  ['ELAPSED', (record) => durationRangeCell(record.elapsedMinMs, record.elapsedMaxMs)],
  ['REMAINING', (record) => durationRangeCell(record.remainingMinMs, record.remainingMaxMs)],
  ['UID', (record) => record.reviewUid || emptyCell],
];
