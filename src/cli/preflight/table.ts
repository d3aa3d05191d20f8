/** Prints a preflight report for people. Pure. */
import { counted } from '../../print/words.ts';
import { cellMax, clockCell, durationCell, nothing } from '../../print/cells.ts';
import { span } from '../../core/span.ts';
import { describeLock } from '../../core/lock.ts';
import { Table, type Column } from '../../print/table.ts';
import type { LockReport } from '../../history/lock-report.ts';
import { countWarnings, type Offence } from '../../history/verdicts.ts';
import type { PreflightReport } from '../../history/preflight-report.ts';
import { printable } from '../../print/text.ts';
import { painter, type Paint } from '../../print/terminal.ts';
import { lostLeaders } from '../shared/incident-text.ts';
import { shortUsername } from '../../inspect/review/rejections.ts';
import { caveatsParagraph, paragraphs, seenInLog, wholeSeconds } from '../shared/report-text.ts';

/** A `wide` table also has the unguarded locks, and more columns. */
export function preflightTable(report: PreflightReport, wide: boolean, colour: boolean): string {
  const paint = painter(colour);
  const { locks, limits: caveats, suggestedPolicies, strictPolicies } = report;
  const guarded = locks.filter((lock) => lock.guarded);
  return paragraphs([
    summary(report, paint),
    wide ? new Table([...columns, ...wideColumns]).print(locks) : new Table(columns).print(guarded),
    guarded.flatMap((lock) => findings(lock, paint)).join('\n'),
    wide ? '' : unguardedCounts(locks),
    ...lostLeaders(report.incidents, colour),
    caveatsParagraph(caveats),
    suggestedPolicies && suggestion('Policies for a start', suggestedPolicies),
    strictPolicies && strictSuggestion(strictPolicies, wide),
  ]);
}

function summary({ source, conclusion, policies }: PreflightReport, paint: Paint): string {
  const style = conclusion.denied > 0 ? 'red' : conclusion.startWith === 'defaults' ? 'green' : 'yellow';
  const own = `${counted(policies.length, 'policy', 'policies')} of the cluster`;
  const judgedBy = policies.length === 0 ? 'the built-in defaults' : own;
  const scope = source.namespace === null ? 'all namespaces' : `the namespace ${source.namespace}`;
  const seen =
    source.kind === 'watch'
      ? `Seen in ${span(source.watchedMs)} of ${scope} at ${source.server}`
      : seenInLog(`${printable(source.name, cellMax)} for ${scope}`, source);
  return `${paint(style, conclusion.sentence)}\n${seen}; judged by ${judgedBy}.`;
}

const columns: readonly Column<LockReport>[] = [
  ['LOCK', describeLock],
  ['HOLDER', ({ holder, exists }) => (exists ? (holder ?? 'nobody') : 'gone')],
  ['CLIENT', ({ client }) => (client?.by === 'form' ? `${client.name} form` : (client?.name ?? nothing))],
  ['LEASE', ({ leaseDurationMs }) => durationCell(leaseDurationMs)],
  ['RENEWED EVERY', ({ renewedEveryMs }) => durationCell(renewedEveryMs)],
  ['CLOCK', ({ clockOffsetMs }) => clockCell(clockOffsetMs)],
  ['CHANGES', ({ holderChanges }) => String(holderChanges)],
  ['VERDICT', verdict],
];

const wideColumns: readonly Column<LockReport>[] = [
  ['WRITES', ({ writes }) => String(writes)],
  ['LONGEST GAP', ({ longestGapMs }) => durationCell(longestGapMs)],
  ['CALLS', ({ calls }) => (calls.renewals === 0 ? nothing : `${calls.asked}/${calls.renewals}`)],
  ['DELETED', ({ deletions }) => String(deletions)],
  ['UNSEEN', ({ unseen }) => String(unseen)],
  ['POLICIES', ({ policies }) => (policies.length === 0 ? nothing : policies.join(','))],
  ['AGENTS', ({ agents }) => (agents.length === 0 ? nothing : agents.join(','))],
];

function verdict({ guarded, denied, nextTakeoverDenied, offences }: LockReport): string {
  if (!guarded) return 'not judged';
  if (denied > 0) return `${denied} would be denied`;
  if (nextTakeoverDenied) return 'next takeover denied';
  const warnings = countWarnings(offences);
  return warnings === 0 ? 'fine' : `${warnings} with a warning`;
}

function findings(lock: LockReport, paint: Paint): readonly string[] {
  const lines = [
    ...lock.offences
      .filter(({ enforcement }) => enforcement !== 'Audit')
      .map((each) => offenceLine(each, paint)),
    ...lock.remarks.map((remark) => `  ${paint('yellow', 'note')} ${printable(remark)}`),
  ];
  return lines.length === 0 ? [] : [paint('bold', describeLock(lock)), ...lines];
}

function offenceLine(offence: Offence, paint: Paint): string {
  const { enforcement, count, by, message, lastAt, onlyIfPodRan } = offence;
  const what = enforcement === 'Deny' ? paint('red', 'denied') : paint('yellow', 'warned');
  const last = wholeSeconds(lastAt);
  const times = count === 1 ? `once, at ${last}` : `${count} times, last at ${last}`;
  const condition = onlyIfPodRan === 0 ? '' : '; only if the holder’s pod still ran then';
  return `  ${what} ${times}, by ${by.map(shortUsername).join(', ')}${condition}:\n    ${printable(message)}`;
}

function unguardedCounts(locks: readonly LockReport[]): string {
  const unguarded = locks.filter(({ guarded }) => !guarded);
  if (unguarded.length === 0) return '';
  const groups = Map.groupBy(unguarded, ({ namespace }) => namespace);
  const counts = [...groups].map(([namespace, { length }]) => `${length} in ${namespace}`);
  return `Not judged, unless a policy gives their names: ${counts.join(', ')} (-o wide shows them).`;
}

function suggestion(title: string, yaml: string): string {
  return `${title}, to be read before they are applied:\n\n${yaml}`;
}

function strictSuggestion(yaml: string, wide: boolean): string {
  if (wide) return suggestion('Policies for locks that the profile Strict fits', yaml);
  return 'Some locks of client-go could be held to the profile Strict (-o wide shows the policies).';
}
