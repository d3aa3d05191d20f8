/** Formats the report of `lockwarden preflight` as text. */
import { accountOf } from '../../../core/holder/identity.ts';
import { describeLock } from '../../../core/lock.ts';
import { formatTimeSpan } from '../../../core/time/span.ts';
import { quotedStepNote } from '../../../text/print/advice.ts';
import {
  cellLengthMax,
  clockOffsetCell,
  durationCell,
  shortenHolder,
  emptyCell,
} from '../../../text/print/cells.ts';
import { Table, type Column } from '../../../text/print/table.ts';
import { createTextStyler, type TextStyler, type TerminalLook } from '../../../text/print/terminal.ts';
import { printable } from '../../../text/print/text.ts';
import { countWithNoun, uncapitalised } from '../../../text/print/words.ts';
import { isKindExcluded, type PreflightLock } from './lock-report.ts';
import { adviceIfInstalled, type PreflightReport } from './preflight-report.ts';
import { countWarnings, type RuleViolations } from '../../../inspect/locks/verdicts.ts';
import type { PreflightWatchReport } from './watch-cluster.ts';
import { formatLockFindings, excludedLocksLine } from '../../../commands/output/finding-text.ts';
import { lostLeadersSection } from '../../diagnosis/command/incident-text.ts';
import {
  caveatsParagraph,
  joinParagraphs,
  describeLogExtent,
  formatReportTime,
} from '../../../commands/output/report-text.ts';
import { leasesOnlyReason } from '../../../policy/leases-only.ts';

interface PreflightTableLayout extends TerminalLook {
  /** Whether to show more columns, and the excluded locks too. */
  readonly wide: boolean;
}

/** LIMIT: more rows of locks that are fine would bury the others, so they are only counted. */
const fineRowsMax = 5;

export function renderPreflightReport(report: Report, { wide, colour, width }: PreflightTableLayout): string {
  const paint = createTextStyler(colour);
  const { locks, limits: caveats, suggestedPolicies, strictPolicies } = report;
  const isShown = (lock: PreflightLock): boolean =>
    wide || lock.guarded || lock.findings.length > 0 || (isKindExcluded(lock) && lock.holder !== null);
  const fine = wide ? [] : locks.filter(isFine);
  const folded = new Set(fine.length > fineRowsMax ? fine : []);
  const table = wide
    ? new Table([...columnsWith((holder) => holder), ...wideColumns])
    : new Table(columnsWith(shortenHolder), {
        fit: { width, shorten: ['HOLDER'], omit: ['CHANGES', 'LEASE', 'CLIENT', 'HOLDER'] },
      });
  const risks = locks.map((lock) => ({ name: describeLock(lock), findings: lock.findings }));
  const offences = locks.flatMap((lock) => (lock.guarded ? offenceLines(lock, paint) : []));
  return joinParagraphs([
    summary(report, paint),
    table.print(locks.filter((lock) => isShown(lock) && !folded.has(lock))),
    folded.size === 0 ? '' : `${folded.size} locks are fine (-o wide lists them).`,
    [...offences, ...(offences.length === 0 ? [] : quotedStepNote())].join('\n'),
    formatLockFindings(risks, paint).join('\n'),
    locks.some(isKindExcluded) ? `ConfigMap and Endpoints locks are not checked: ${leasesOnlyReason}.` : '',
    excludedLocksLine(locks.filter((lock) => !isShown(lock))),
    ...lostLeadersSection(report.incidents, colour),
    seenLine(report),
    caveatsParagraph(caveats),
    report.withoutPolicy.join('\n'),
    suggestedPolicies && exemptions(suggestedPolicies, wide),
    strictPolicies && strictSuggestion(strictPolicies, wide),
    nextStep(report),
  ]);
}

/** The report of a watch or of an audit log. */
export type Report = PreflightReport & Partial<Pick<PreflightWatchReport, 'isInstalled'>>;

function nextStep({ isInstalled, locks, conclusion: { advice } }: Report): string {
  if (advice === adviceIfInstalled()) return `Next: ${advice}`;
  const hasPolicies = locks.some(({ guarded }) => guarded);
  const policies = hasPolicies ? '`-o policies` writes the recommended policies and their tests.\n' : '';
  return `${policies}Next${isInstalled === null ? ', unless lockwarden is installed already' : ''}: ${uncapitalised(advice)}`;
}

function seenLine({ source, policies }: PreflightReport): string {
  const own = `${countWithNoun(policies.length, 'policy', 'policies')} of the cluster`;
  const judgedBy = policies.length === 0 ? 'the built-in defaults' : own;
  const scope = source.namespace === null ? 'all namespaces' : `the namespace ${source.namespace}`;
  const seen =
    source.kind === 'watch'
      ? `Seen in ${formatTimeSpan(source.watchedMs)} of ${scope} at ${source.server}`
      : describeLogExtent(`${printable(source.name, cellLengthMax)} for ${scope}`, source);
  return `${seen}; checked against ${judgedBy}.`;
}

function summary({ conclusion, locks }: PreflightReport, paint: TextStyler): string {
  const style = conclusion.denied > 0 ? 'red' : conclusion.startWith === 'defaults' ? 'green' : 'yellow';
  const atRisk = locks.filter(({ findings }) => findings.length > 0).length;
  const risk = `${countWithNoun(atRisk, 'election is', 'elections are')} at risk, with or without lockwarden.`;
  const verdicts = [paint(style, conclusion.verdict), ...(atRisk === 0 ? [] : [paint('yellow', risk)])];
  return verdicts.join(' ');
}

/** Names the lock's library, and marks a name that only the lock's fields suggest. */
function clientCell(client: PreflightLock['client']): string {
  if (client === null) return emptyCell;
  return client.by === 'form' ? `${client.name} (a guess)` : client.name;
}

const columnsWith = (cellOf: typeof shortenHolder): readonly Column<PreflightLock>[] => [
  ['LOCK', describeLock],
  ['HOLDER', ({ holder, exists }) => (exists ? cellOf(holder ?? 'nobody') : 'gone')],
  ['CLIENT', ({ client }) => clientCell(client)],
  ['LEASE', ({ leaseDurationMs }) => durationCell(leaseDurationMs)],
  ['CHANGES', ({ holderChanges }) => String(holderChanges)],
  ['VERDICT', verdictCell],
];

const wideColumns: readonly Column<PreflightLock>[] = [
  ['RENEWED EVERY', ({ renewedEveryMs }) => durationCell(renewedEveryMs)],
  ['CLOCK', ({ clockOffsetMs }) => clockOffsetCell(clockOffsetMs)],
  ['WRITES', ({ writes }) => String(writes)],
  ['LONGEST GAP', ({ longestGapMs }) => durationCell(longestGapMs)],
  ['CALLS', ({ calls }) => (calls.renewals === 0 ? emptyCell : `${calls.asked}/${calls.renewals}`)],
  ['DELETED', ({ deletions }) => String(deletions)],
  ['UNSEEN', ({ unseen }) => String(unseen)],
  ['POLICIES', ({ policies }) => (policies.length === 0 ? emptyCell : policies.join(','))],
  ['AGENTS', ({ agents }) => (agents.length === 0 ? emptyCell : agents.join(','))],
];

function isFine(lock: PreflightLock): boolean {
  const { guarded, mayBeExcluded, denied, nextTakeoverDenied, needsPolicy, offences, findings } = lock;
  const problems = denied + countWarnings(offences) + findings.length;
  return guarded && !mayBeExcluded && !nextTakeoverDenied && !needsPolicy && problems === 0;
}

function verdictCell(lock: PreflightLock): string {
  const { guarded, mayBeExcluded, denied, nextTakeoverDenied, needsPolicy, offences, findings } = lock;
  const risks = findings.map(({ code }) => code).join(',');
  if (!guarded) return risks || 'not checked';
  if (denied > 0) return `${denied} would be denied`;
  if (nextTakeoverDenied) return 'next takeover denied';
  if (needsPolicy) return 'needs a policy';
  const warnings = countWarnings(offences);
  if (warnings > 0) return `${warnings} with a warning`;
  if (risks !== '') return risks;
  return mayBeExcluded ? 'may not be checked' : 'fine';
}

function offenceLines(lock: PreflightLock, paint: TextStyler): readonly string[] {
  const lines = [
    ...lock.offences
      .filter(({ enforcement }) => enforcement !== 'Audit')
      .map((each) => offenceLine(each, paint)),
    ...lock.remarks.map((remark) => `  ${paint('yellow', 'note')} ${printable(remark)}`),
  ];
  return lines.length === 0 ? [] : [paint('bold', describeLock(lock)), ...lines];
}

function offenceLine(offence: RuleViolations, paint: TextStyler): string {
  const { enforcement, count, by, message, lastAt, onlyIfPodRan } = offence;
  const what = enforcement === 'Deny' ? paint('red', 'denied') : paint('yellow', 'warned');
  const last = formatReportTime(lastAt);
  const times = count === 1 ? `once, at ${last}` : `${count} times, last at ${last}`;
  const condition = onlyIfPodRan === 0 ? '' : '; only if the holder’s pod still ran then';
  return `  ${what} ${times}, by ${by.map(accountOf).join(', ')}${condition}${count === 1 ? '' : '. The first'}:\n    ${printable(message)}`;
}

function suggestion(title: string, yaml: string): string {
  return `${title}, to be read before they are applied:\n\n${yaml}`;
}

/**
 * The paragraph about exceptions for rejected writers. The policies are printed only with `-o wide`, because one of the rejected writers
 * may really be a thief.
 */
function exemptions(yaml: string, wide: boolean): string {
  if (wide) return suggestion('Policies that let rejected writers pass, perhaps a thief too', yaml);
  return 'Look at one writer at a time, and let it pass only if its write was right (-o wide shows the policies).';
}

function strictSuggestion(yaml: string, wide: boolean): string {
  if (wide) return suggestion('Policies for locks that the profile Strict fits', yaml);
  return 'Some locks of client-go could be held to the profile Strict (-o wide shows the policies).';
}
