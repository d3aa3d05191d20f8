/** Formats the answer of `lockwarden review --may-enforce`. */
import { formatTimeSpan } from '../../core/time/span.ts';
import { foldLeftOut, formatPolicyAsYaml } from '../../inspect/locks/exception.ts';
import { enforcingPolicyFor, type MayEnforceReport, type RejectedWrites } from './may-enforce.ts';
import { isLockPolicyName, needsOwnPolicy, type HeldBackBy } from './held-back.ts';
import { addOnsManual } from '../../policy/add-ons.ts';
import { accountOf } from '../../core/holder/identity.ts';
import { culpritLines } from './culprits.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import { isPolicyRefString } from '../../policy/policy-ref.ts';
import { inlineStep, shellStep } from '../../text/print/advice.ts';
import { Table, type Column } from '../../text/print/table.ts';
import { printable } from '../../text/print/text.ts';
import { createTextStyler } from '../../text/print/terminal.ts';
import { countWithNoun, formatRfc3339Seconds, joinWords } from '../../text/print/words.ts';
import { describeCoverage, formatLength, ignoringRepeats } from '../../features/summary/coverage.ts';
import { joinParagraphs } from '../output/report-text.ts';
import type { UnwatchedScope } from './unwatched.ts';
import { placeOf, whyNotKnown } from './not-known.ts';
import { hiddenFencesNote } from './list-text.ts';
import { hasDoubtAbout, type Doubt } from './evidence.ts';
import { leasesOnlyComponent } from '../../policy/leases-only.ts';
import { olderLocksNote } from './leases-only.ts';
import type { TableLayout } from '../output/rejection-table.ts';
import { unknownAddition } from '../../features/summary/noted-checks.ts';

/** LIMIT: a `review show` command for this many writers is enough to begin with. */
const writersMax = 3;

/** LIMIT: this many names of locks fit into two lines. */
const locksMax = 3;

/** LIMIT: a line about a lock or a policy quotes names and a message, which are untrusted. */
const lineMax = 1_024;

const styles = { yes: 'green', no: 'red', 'not known': 'yellow' } as const;

const columns: readonly Column<RejectedWrites>[] = [
  ['LOCK', ({ lock }) => lock],
  ['WHO', ({ requester }) => accountOf(requester)],
  ['REASON', ({ reasons }) => reasons.join(',')],
  ['COUNT', ({ count }) => String(count)],
];
const wideColumns: readonly Column<RejectedWrites>[] = [
  ...columns,
  ['FIRST', ({ firstSeen }) => formatRfc3339Seconds(Date.parse(firstSeen))],
  ['LAST', ({ lastSeen }) => formatRfc3339Seconds(Date.parse(lastSeen))],
  ['UID', ({ reviewUid }) => reviewUid],
];

export function renderMayEnforce(answer: MayEnforceReport, { colour, width }: TableLayout): string {
  const { coverage, changesJudged, refused } = answer;
  const judged = changesJudged === 0 ? 'no change' : `at least ${countWithNoun(changesJudged, 'change')}`;
  const age: Column<RejectedWrites> = [
    'LAST',
    (row) => `${roughly(coverage.toMs - Date.parse(row.lastSeen))} ago`,
  ];
  const table =
    width === null
      ? new Table(wideColumns, { textMax: Infinity })
      : new Table([...columns, age], { fit: { width, shorten: ['LOCK', 'WHO', 'REASON'] } });
  return joinParagraphs([
    [
      createTextStyler(colour)(styles[answer.answer], mayEnforceHeadline(answer)),
      ...(answer.answer === 'no' && isEnforcedAlready(answer) ? ['Enforcement is already on.'] : []),
      ...culpritLines(answer.culprits),
      ...describeCoverage(coverage.seen.length > 0 ? coverage : ignoringRepeats(coverage)),
      `Checked: ${judged} of holder.`,
      ...(answer.droppedAllowed
        ? ['Dropped to make room: records of writes that the policies allowed.']
        : []),
      ...(answer.answer === 'not known' ? [] : untriedLines(answer)),
      ...(answer.answer === 'yes' ? [hiddenFencesNote] : []),
      ...(answer.isLeasesOnly ? [olderLocksNote(null)] : []),
    ].join('\n'),
    table.print(refused).trimEnd(),
    findingLines(answer)
      .map((line) => printable(line, lineMax))
      .join('\n'),
    enforcingPolicyYaml(answer).trimEnd(),
    nextStep(answer),
  ]);
}

function isEnforcedAlready({ heldBackBy, leftOutPolicies }: MayEnforceReport): boolean {
  if (heldBackBy === null || leftOutPolicies.length > 0) return false;
  return heldBackBy.byDefault === null && heldBackBy.policies.length === 0 && heldBackBy.note === undefined;
}

function untriedLines({ untried }: MayEnforceReport): readonly string[] {
  if (untried === null) return ['Some locks may not have changed hands: they could not all be listed.'];
  if (untried.length === 0) return [];
  const names = printable(someOf(untried), lineMax);
  return [`No change of holder was seen for ${countWithNoun(untried.length, 'held lock')}: ${names}.`];
}

function someOf(locks: readonly string[]): string {
  return locks.slice(0, locksMax).join(', ') + (locks.length > locksMax ? ', … (-o json has all)' : '');
}

function uncheckedLines(doubt: Doubt): readonly string[] {
  if (doubt.kind === 'UnknownUsers')
    return doubt.locks.map(
      (lock) => `Not checked: the holder of ${lock}, whose user or groups are not known.`,
    );
  if (doubt.kind !== 'UnknownClocks') return [];
  return [
    `Not checked: the holder’s clock in ${someOf(doubt.locks)}. The renew time is old, and no renewal was seen.`,
  ];
}

function findingLines({
  lockouts,
  doubts,
  leftOutPolicies,
  unwatched,
  leftOutWriters,
}: MayEnforceReport): readonly string[] {
  return [
    ...foldLeftOut(leftOutWriters),
    ...lockouts.map(({ policy, message }) => `Under ${policy}, ${message}`),
    ...doubts.flatMap(uncheckedLines),
    ...[...Map.groupBy(unwatched, describeUnwatched)].map(
      ([text, all]) => `${text} in ${joinWords(all.map(({ namespace }) => namespace || 'all namespaces'))}.`,
    ),
    ...leftOutPolicies.map(({ policy, why }) => `Left out: ${policy}: ${why}`),
  ];
}

function describeUnwatched({ policy, adds, since }: UnwatchedScope): string {
  const start = `No evidence before ${formatRfc3339Seconds(Date.parse(since))}`;
  const change = describeChange(policy);
  return adds === unknownAddition
    ? `${start}: ${change} may have added checks`
    : `${start}: the ${adds} that ${change} adds to the checks`;
}

function describeChange(policy: string): string {
  if (policy === leasesOnlyComponent) return `the removal of the component ${policy}`;
  return isPolicyRefString(policy) ? `a change of ${policy}` : 'a change of policies, labels or flags';
}

/**
 * The policy that turns enforcement on in the namespace, if it needs one. It is printed after a no too, unless `whyNotToEnforce` objects.
 * Exemptions are printed only with `-o policies`, because a rejected writer may really be a thief.
 */
function enforcingPolicyYaml(report: MayEnforceReport): string {
  const { answer, namespace, heldBackBy } = report;
  const isDue =
    answer !== 'not known' && whyNotToEnforce(report) === null && needsOwnPolicy(namespace, heldBackBy);
  return isDue ? formatPolicyAsYaml(enforcingPolicyFor(namespace)) : '';
}

export function mayEnforceHeadline(report: MayEnforceReport): string {
  const { answer, refused, lockouts, leftOutPolicies } = report;
  const { gaps } = ignoringRepeats(report.coverage);
  const where = placeOf(report);
  if (answer === 'no' && refused.length === 0)
    return `No: enforcing in ${where} would reject clients of ${countWithNoun(lockouts.length, 'lock')}.`;
  if (answer === 'no') {
    const writers = countWithNoun(new Set(refused.map(({ requester }) => requester)).size, 'writer');
    const locks = countWithNoun(new Set(refused.map(({ lock }) => lock)).size, 'lock');
    return `No: enforcing in ${where} would have rejected ${writers} on ${locks}.`;
  }
  const [doubt] = report.doubts;
  if (doubt !== undefined) return whyNotKnown(doubt, report)[0];
  const when = gaps.length === 0 ? '' : ` in the time that was seen, which is all but ${formatLength(gaps)}`;
  const but =
    leftOutPolicies.length === 0
      ? ''
      : ` This answer leaves out ${countWithNoun(leftOutPolicies.length, 'policy', 'policies')}.`;
  return `Yes: enforcing in ${where} would have rejected nobody${when}.${but}`;
}

function nextStep(report: MayEnforceReport): string {
  const { answer, heldBackBy } = report;
  const [doubt] = report.doubts;
  if (answer === 'no') return stepsAfterNo(report).join('\n');
  let step = '';
  if (doubt !== undefined) step = whyNotKnown(doubt, report)[1];
  else if (heldBackBy !== null) step = howToEnforce(report, heldBackBy);
  return isDownOrSuspendedNow(report)
    ? `The present is not seen. Run ${inlineStep`lockwarden status`} to find out why.\n${step}`
    : step;
}

/**
 * The next steps after a no. It offers both letting the writers pass and enforcing, because only the user knows whether a writer is a
 * thief.
 */
function stepsAfterNo(report: MayEnforceReport): readonly string[] {
  const { refused, heldBackBy } = report;
  const repair =
    refused.length > 0
      ? stepsForRejectedWriters(report)
      : 'If a client is honest, change it or the policy, and ask again.';
  if (heldBackBy === null || isEnforcedAlready(report)) return [repair];
  const obstacle = whyNotToEnforce(report);
  if (obstacle !== null) return [repair, `Do not enforce yet: ${obstacle}.`];
  const doubt = hasDoubtAbout(report.doubts, 'records')
    ? ' But too little was seen to rule out that it rejects honest clients too.'
    : '';
  return [
    repair,
    `If you want all of these writes rejected, enforcing does that.${doubt}`,
    howToEnforce(report, heldBackBy),
  ];
}

function whyNotToEnforce({ lockouts, doubts, namespaceExists, answer }: MayEnforceReport): string | null {
  if (answer === 'no' && !namespaceExists) return 'the namespace does not exist';
  if (lockouts.some(({ isHolder }) => isHolder)) return 'a present holder could not be elected again';
  return hasDoubtAbout(doubts, 'holders') ? 'not all present holders could be checked' : null;
}

/**
 * Whether lockwarden is down or suspended at the end of the period. False for an excluded namespace, which is not seen however healthy
 * lockwarden is.
 */
function isDownOrSuspendedNow({ coverage: { gaps, toMs }, namespace }: MayEnforceReport): boolean {
  const last = gaps.at(-1);
  return (
    last?.toMs === toMs &&
    ['NoRecord', 'Suspended', 'StandIn'].includes(last.cause) &&
    !isExcludedNamespace(namespace ?? '')
  );
}

function howToEnforce({ namespace, leftOutPolicies }: MayEnforceReport, heldBackBy: HeldBackBy): string {
  const { byDefault, policies, changes, note } = heldBackBy;
  if (byDefault === null && policies.length === 0 && note !== undefined)
    return `${printable(note)}\nAsk an administrator to run ${inlineStep`lockwarden status --enforcing`}.`;
  if (byDefault === null && policies.length === 0)
    return leftOutPolicies.length === 0
      ? `Enforcement is already on. ${inlineStep`lockwarden status`} shows whether it works.`
      : `Everything else is enforced already. Before you enforce what was left out, read its violations with ${inlineStep`lockwarden review --cluster`}.`;
  if (namespace !== null && isExcludedNamespace(namespace))
    return policies.length === 0
      ? `The policies for this namespace follow the default of the whole cluster. Ask about that with ${inlineStep`lockwarden review --may-enforce`}.`
      : `Do not enforce all locks of this namespace. For add-ons, see ${addOnsManual}. For the control plane, see policies/control-plane-guard.`;
  const first = note === undefined ? '' : `${printable(note)}\n`;
  if (!needsOwnPolicy(namespace, heldBackBy))
    return `${first}To enforce, ${printable(changes.join(', and '))}.`;
  const own = policies.filter(isLockPolicyName);
  const edit = own.length === 0 ? '' : `, and set \`enforcement: Deny\` in ${joinWords(own)}`;
  return `To enforce, save this policy, and apply it with ${inlineStep`kubectl apply -f FILE`}${printable(edit)}.`;
}

function stepsForRejectedWriters({ refused, policies }: MayEnforceReport): string {
  return [
    'To see why, look at one writer at a time:',
    ...refused.slice(0, writersMax).map(showCommand),
    ...(refused.length > writersMax ? ['  (-o wide has the UIDs of the others)'] : []),
    ...(policies === ''
      ? []
      : [
          'If writes must pass, repeat --may-enforce with `-o policies`, and apply the policies for their writers.',
        ]),
  ].join('\n');
}

function showCommand({ reviewUid }: RejectedWrites): string {
  // The UID comes from an untrusted log, and the user will paste this command into a shell.
  const uid = /^[\w-]+$/.test(reviewUid) ? reviewUid : 'UID';
  return `  ${shellStep`lockwarden review show ${uid} --cluster`}`;
}

/** Formats a time span, rounded down to its largest unit, such as `3h`. */
function roughly(ms: number): string {
  return formatTimeSpan(Math.max(1_000, ms)).split(' ')[0] ?? '';
}
