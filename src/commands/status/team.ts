/** Formats the report of `lockwarden status -n TEAM` as text: the answer, the team's locks, and the next step. Pure. */
import { protectionStates } from '../../features/protection/protection.ts';
import { protectionAnswerLabels } from '../../inspect/cluster/checks/answer.ts';
import { worstGeneralProblem, worstOtherProblem } from '../../inspect/cluster/checks/assessment.ts';
import { unreadDataLines } from '../../inspect/cluster/snapshot/limits.ts';
import { shownFindingsOf, type LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import type { ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { Table } from '../../text/print/table.ts';
import { createTextStyler, type TerminalLook } from '../../text/print/terminal.ts';
import { printable } from '../../text/print/text.ts';
import { capitalised, countWithNoun, joinWords } from '../../text/print/words.ts';
import { lockListingOf, type LockListing } from '../locks/lock-listing.ts';
import { lockKindSlashName, locksTableColumns } from '../locks/locks-columns.ts';
import type { ProtectionGap } from '../../features/protection/gaps.ts';
import { setByRemark } from '../../inspect/cluster/checks/weakening-policies.ts';
import { countLocksByState, locksNextStep, policyStep, theftLines } from '../locks/locks-summary.ts';
import { lockoutLines, policyLines, teamLines } from '../locks/locks-table.ts';
import { formatLockFindings } from '../output/finding-text.ts';
import { joinParagraphs } from '../output/report-text.ts';
import type { StatusReport } from './report.ts';
import { toneStyles } from './table.ts';

export function teamTable(
  snapshot: ClusterSnapshot,
  namespace: string,
  report: StatusReport,
  { colour, width }: TerminalLook,
): string {
  const paint = createTextStyler(colour);
  const listing = lockListingOf(snapshot, namespace);
  const { rows } = listing;
  const table = new Table(locksTableColumns(listing), {
    colour,
    fit: { width, shorten: ['HOLDER'], omit: ['RENEWED', 'HOLDER'] },
  });
  const findings = rows.map((row) => ({ name: lockKindSlashName(row), findings: shownFindingsOf(row) }));
  const setBy = (lock: LockRow, gap: ProtectionGap): string =>
    setByRemark(snapshot.context.policies, { lock, gaps: [gap] });
  const headline = paint(toneStyles[report.summary.tone], printable(headlineOf(listing, report)));
  return joinParagraphs([
    [headline, ...lockoutLines(listing)].join('\n'),
    rows.length === 0 ? '' : table.print(rows),
    [
      ...formatLockFindings(findings, paint),
      ...(report.state === 'Running' ? theftLines(rows, lockKindSlashName, setBy) : []),
      ...policyLines(listing),
      ...unreadDataLines(listing.shownLimits).map((line) => `${capitalised(printable(line))}.`),
      ...teamLines(listing),
    ].join('\n'),
    printable(nextStep(listing, report)),
  ]);
}

/** Counts each lock once, unless a problem of lockwarden decides for all. */
function headlineOf(
  { rows, namespace, lockedOut }: LockListing,
  { summary, protection }: StatusReport,
): string {
  const [worst] = summary.causes.filter(({ answer }) => answer !== null);
  if (lockedOut.length > 0 || (worst !== undefined && worst.kind !== 'Exposed')) return summary.headline;
  const label = protectionAnswerLabels[protection.answer];
  const answer = `${label}: ${describeLocks(rows, namespace ?? '', impliedStates[protection.answer])}.`;
  return `${answer} ${worstOtherProblem(summary.causes)?.headline ?? ''}`.trimEnd();
}

/** The state of a lock that says no more than each answer does. */
const impliedStates = {
  yes: protectionStates.Enforcing[0],
  partly: protectionStates.Partial[0],
  no: protectionStates.Nothing[0],
  'not known': null,
};

/** Counts the locks by state. It leaves out a state that all have, if the answer implies it. */
function describeLocks(rows: readonly LockRow[], namespace: string, impliedState: string | null): string {
  if (rows.length === 0) return `${namespace} has no locks yet, and lockwarden would reject thefts there`;
  const locks = `${countWithNoun(rows.length, 'lock')} of ${namespace}`;
  const [first, ...others] = countLocksByState(rows);
  if (first !== undefined && others.length === 0)
    return first.state === impliedState ? locks : `${locks}, ${first.state}`;
  return `${locks}, ${joinWords(countLocksByState(rows).map(({ count, state }) => `${count} ${state}`))}`;
}

function nextStep(listing: LockListing, { summary, protection }: StatusReport): string {
  const general = worstGeneralProblem(summary.causes);
  const ofNamespace = summary.causes.find(({ kind }) => kind === 'LocksUnread' || kind === 'NamespaceOpen');
  const cause = protection.isEnforced ? ofNamespace : (general ?? ofNamespace);
  const urgent =
    listing.lockedOut.length > 0 ? summary.causes[0] : (cause ?? worstOtherProblem(summary.causes));
  // A general problem that is not urgent comes after what the team can correct itself.
  const hasOwnStep = policyStep(listing) !== null || listing.ignoredLabels.length > 0;
  return urgent?.remedy ?? capitalised(locksNextStep({ ...listing, cause: hasOwnStep ? null : general }));
}
