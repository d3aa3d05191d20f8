/** Formats the report of `lockwarden diagnose` as text. */
import type { LockLossIncident, OtherFailures } from '../../diagnosis/incidents/incident.ts';
import { describePartlyNamedLock } from '../../diagnosis/evidence/lock-names.ts';
import type { WaitingCandidate } from './waiting.ts';
import type { LogLineCounts } from './log-evidence.ts';
import type { DiagnosisReport } from './report.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { createTextStyler } from '../../../text/print/terminal.ts';
import { printable } from '../../../text/print/text.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../../text/print/words.ts';
import { describeCoverage, isFullyCovered, type TimeCoverage } from '../../../features/summary/coverage.ts';
import { joinParagraphs } from '../../../commands/output/report-text.ts';
import { culpritLines } from '../../../commands/review/culprits.ts';
import { formatFirstFindings } from '../../../commands/output/finding-text.ts';
import { formatIncidents, describeLossCounts, formatLossTime } from './incident-text.ts';
import { workParagraphs, workHeadline } from './work-text.ts';

/** LIMIT: this many lines of a list are enough to see a pattern. `-o json` has all. */
const linesMax = 10;

/** The lock and the namespace that the user asked about. Null means all. */
interface Asked {
  readonly name: string | null;
  readonly namespace: string | null;
  /** Also list the logs that were read, and the steps for every lock instead of only one. */
  readonly isWide?: boolean;
}

export function renderDiagnosisReport(report: DiagnosisReport, asked: Asked, colour: boolean): string {
  const { findings, abandoned, work, otherFailures, writers, sources, coverage, caveats } = report;
  const incidents = report.incidents.filter((each) => !isShownAsWork(each, report));
  const { isWide = false } = asked;
  const hasFoundFault = hasFault(incidents) || (work?.concurrent.length ?? 0) > 0;
  const remedied = lastRemedies(incidents);
  const withSteps = isWide ? remedied : remedied.slice(-1);
  const hasTwoLeaders = work?.concurrent.some(({ isTwoLeaders }) => isTwoLeaders) === true;
  const ofWork = workParagraphs(work, colour);
  // Shared identities come first, because the long advice for other incidents would bury them.
  const { shared = [], lost = [] } = Object.groupBy(incidents, ({ cause }) =>
    cause === 'SharedIdentity' ? 'shared' : 'lost',
  );
  const ofIncidents = [shared, lost].flatMap((each) => formatIncidents(each, colour, withSteps));
  const paragraphs = [
    culpritLines(report.culprits, { excusesCandidates: false }).join('\n'),
    withProblemCount(firstLine({ ...report, incidents }, asked), findings, hasFoundFault),
    ...(hasTwoLeaders ? [...ofWork, ...ofIncidents] : [...ofIncidents, ...ofWork]),
    formatFirstFindings(findings, createTextStyler(colour)).join('\n'),
    listOf(
      // An unread log might show a candidate that fails to take a seemingly abandoned lock, so the heading then promises less.
      caveats.length === 0
        ? 'Abandoned locks, which are no outage and may be deleted:'
        : 'Abandoned locks, which may be deleted unless a pod fails to take them:',
      abandoned.map(({ lock, abandoned: why = '' }) => `${lock}: ${why}`),
    ),
    listOf('Failed requests that are not known to have cost a lock:', otherFailures.map(failuresText)),
    hasFoundFault && !isWide
      ? ''
      : listOf('Waiting for a lock, as a healthy standby does too:', report.waiting.map(waitingText)),
    listOf(
      'Writers, where the audit log has no objects:',
      writers.map(
        ({ lock, writer, fromMs, toMs, writes }) =>
          `${lock}: ${writer}, ${countWithNoun(writes, 'write')} from ${formatRfc3339Seconds(fromMs)} to ${formatRfc3339Seconds(toMs)}`,
      ),
    ),
    [
      isWide ? listOf('Read:', sources.map(sourceText), Infinity) : '',
      // That no lost leader was found means little without the period that is covered.
      ...(coverage === null || (hasFoundFault && !isWide) ? [] : seenLines(coverage)),
    ].join('\n'),
    listOf('Not known:', foldDenials(caveats, asked), Infinity),
    hasFoundFault || report.culprits.length > 0
      ? moreRemedies(isWide ? [] : remedied.slice(0, -1))
      : `Next: ${nextStep(report)}`,
  ];
  return joinParagraphs(paragraphs.map((each) => each.trim()));
}

/** Replaces the denied reads outside the namespace with one line, because RBAC hides all that from a team by design. */
function foldDenials(caveats: readonly string[], { namespace, isWide = false }: Asked): readonly string[] {
  if (namespace === null || isWide) return caveats;
  const others = caveats.filter((each) => !each.includes('` may not ') || each.includes(`\`${namespace}\``));
  if (caveats.length - others.length < 2) return caveats;
  return [
    ...others,
    `what you may not read outside ${namespace}, so incidents may be missing (-o wide lists it)`,
  ];
}

/**
 * Whether the section on pods that worked at once already reports this incident. It names the renewals of both pods, so their shared
 * identity is not printed again.
 */
function isShownAsWork({ cause, lock, pod }: LockLossIncident, { work }: DiagnosisReport): boolean {
  return (work?.concurrent ?? []).some(
    (each) => each.cause === cause && each.locks.includes(lock) && each.pods.includes(pod ?? ''),
  );
}

/** For each lock, the loss whose advice is printed: the latest of those that suggest the longest `RenewDeadline`. */
function lastRemedies(incidents: readonly LockLossIncident[]): readonly LockLossIncident[] {
  const rank = ({ remedy }: LockLossIncident): number => remedy?.durations?.renewDeadlineMs ?? 0;
  const ranked = incidents.filter(({ remedy }) => remedy !== null).sort((a, b) => rank(a) - rank(b));
  const last = new Map(ranked.map((each) => [each.lock, each]));
  return ranked.filter((each) => last.get(each.lock) === each);
}

function moreRemedies(hidden: readonly LockLossIncident[]): string {
  const count = hidden.filter(({ remedy }) => remedy?.steps.length !== 0).length;
  return count === 0
    ? ''
    : `Next: name a lock, or add -o wide, for the steps for ${countWithNoun(count, 'other lock')}.`;
}

function hasFault(incidents: readonly LockLossIncident[]): boolean {
  return incidents.some(({ cause }) => cause !== 'Released');
}

/**
 * Adds the number of locks with problems to the first line. If no leader was lost, it comes first, so that nobody stops reading at "No
 * incident".
 */
function withProblemCount(
  line: string,
  findings: DiagnosisReport['findings'],
  hasFoundFault: boolean,
): string {
  const { size } = new Set(findings.map(({ lock }) => lock));
  if (size === 0) return line;
  return hasFoundFault
    ? `${line} ${countWithNoun(size, 'lock has another problem', 'locks have other problems')}.`
    : `${countWithNoun(size, 'lock has a problem', 'locks have problems')}. ${line}`;
}

function firstLine(report: DiagnosisReport, { name, namespace }: Asked): string {
  const { incidents, work, otherFailures, sinceMs, hasLock, isCut } = report;
  const place = namespace === null ? '' : ` in ${namespace}`;
  const scope = `${place}${sinceMs === null ? '' : ` since ${formatRfc3339Seconds(sinceMs)}`}`;
  const failed = otherFailures.reduce((sum, { count }) => sum + count, 0);
  const atOnce = workHeadline(work?.concurrent ?? [], scope);
  const counts = `${isCut ? 'At least ' : ''}${describeLossCounts(incidents)}`;
  if (atOnce !== '') return `${atOnce}${hasFault(incidents) ? ` ${counts}.` : ''} Times are UTC.`;
  if (hasFault(incidents))
    return `${counts}${scope}.${incidents.some(({ time }) => formatLossTime(time) !== null) ? ' Times are UTC.' : ''}`;
  if (failed > 0)
    return `${countWithNoun(failed, 'request')} for a lock failed${scope}, but no leader is known to be lost. Times are UTC.`;
  const lock = `lock${name === null ? '' : ` called ${printable(name)}`}`;
  if (hasLock === 'no' && incidents.length === 0)
    return `There is no ${lock}${place}, and no incident of one is known.`;
  if (hasLock === 'unknown' && incidents.length === 0)
    return `No ${lock} was found${place}, but not every kind of lock could be listed.`;
  const timeZone = incidents.length === 0 ? '' : ' Times are UTC.';
  return `${describeLossCounts(incidents)}${scope}${reservationOf(report)}.${timeZone}`;
}

/** The clause that weakens "No incident" if the evidence is incomplete. Empty if it is complete. */
function reservationOf({ work, sinceMs, coverage, caveats }: DiagnosisReport): string {
  const noWork = work?.writes === 0 ? ', but the audit log does not show which pods worked' : '';
  const hasGaps = coverage !== null && !isFullyCovered(coverage);
  if (hasGaps && sinceMs !== null) return `, as far as that time was seen${noWork}`;
  if (noWork !== '') return noWork;
  return hasGaps || caveats.length > 0 ? ', as far as is known' : '';
}

/** Says which periods the evidence covers. Without lockwarden, a cluster keeps only scattered records, so incidents may be missing. */
function seenLines(coverage: TimeCoverage): readonly string[] {
  const { seen, fromMs, toMs } = coverage;
  return seen.length > 0 || fromMs >= toMs
    ? describeCoverage(coverage)
    : [
        `Seen: only single records from ${formatRfc3339Seconds(fromMs)} to ${formatRfc3339Seconds(toMs)}, so there may be more incidents.`,
      ];
}

function nextStep({ findings, waiting, coverage, caveats, hasLock }: DiagnosisReport): string {
  if (findings.length > 0) return 'correct the problems above.';
  if (hasLock === null && waiting.length > 0)
    return `if the pod that waits should lead, run ${inlineStep`lockwarden diagnose`} in its namespace without --log: that shows whether the holder is alive, and which workload it belongs to.`;
  if (hasLock === 'no') return `${inlineStep`lockwarden locks -A`} lists the locks that exist.`;
  if (hasLock === 'unknown') return 'ask for the missing permissions, or try again.';
  if (hasLock === null)
    return 'if you expected an incident, check the lock’s name and -n, and that the logs cover that time.';
  const isSeen = caveats.length === 0 && (coverage === null || isFullyCovered(coverage));
  return isSeen
    ? 'if you expected an incident, give the logs of that time with --log or --audit-log.'
    : 'to see what is not known, give the logs of that time with --log or --audit-log.';
}

function failuresText({ lock, count, first, last, message }: OtherFailures): string {
  const from = formatLossTime(first);
  const to = formatLossTime(last);
  const period = count === 1 ? ` at ${to}` : ` from ${from} to ${to}`;
  const when = from === null || to === null ? '' : period;
  return `${describePartlyNamedLock(lock)}: ${count}${when}${count === 1 ? '' : ', the last'} with: ${message}`;
}

function waitingText({ lock, pod, waitsFor }: WaitingCandidate): string {
  const whom = waitsFor === null ? ', and its log does not say for whom' : ` for ${waitsFor}`;
  return `${describePartlyNamedLock(lock)}: ${pod === null ? 'this pod' : `the pod ${pod}`} waits${whom}`;
}

function sourceText({ name, lines, electionLines, otherLines }: LogLineCounts): string {
  const other = otherLines === 0 ? '' : `, ${otherLines} more that may tell a cause`;
  return `${name}: ${countWithNoun(lines, 'line')}, ${electionLines} about an election${other}`;
}

function listOf(title: string, lines: readonly string[], max = linesMax): string {
  if (lines.length === 0) return '';
  const excess = lines.length - max;
  const leftOut = excess > 0 ? [`${countWithNoun(excess, 'more is', 'more are')} left out: -o json`] : [];
  return [title, ...[...leftOut, ...lines.slice(-max)].map((line) => `  ${printable(line)}`)].join('\n');
}
