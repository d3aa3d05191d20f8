/** Formats the answer of `lockwarden review --may-enforce`. */
import { formatTimeSpan } from '../../core/span.ts';
import { formatPolicyAsYaml } from '../../inspect/locks/exception.ts';
import {
  isCoverageEnough,
  enforcingPolicyFor,
  type MayEnforceReport,
  type HeldBackBy,
  type RejectedWrites,
} from './may-enforce.ts';
import { shortUsername } from '../../inspect/logs/rejections.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import { Table, type Column } from '../../text/print/table.ts';
import { printable } from '../../text/print/text.ts';
import { createTextStyler } from '../../text/print/terminal.ts';
import { countWithNoun, formatRfc3339Seconds } from '../../text/print/words.ts';
import {
  describeCoverage,
  ignoringRepeats,
  isFullyCovered,
  totalLengthMs,
} from '../../features/summary/coverage.ts';
import { joinParagraphs } from '../output/report-text.ts';
import { hiddenFencesNote } from './list-text.ts';

interface MayEnforceLayout {
  readonly colour: boolean;
  /** Null for `-o wide`, which prints all columns in full. */
  readonly width: number | null;
}

/** LIMIT: a `review show` command for this many writers is enough to begin with. */
const writersMax = 3;

const styles = { yes: 'green', no: 'red', 'not known': 'yellow' } as const;

const columns: readonly Column<RejectedWrites>[] = [
  ['LOCK', ({ lock }) => lock],
  ['WHO', ({ requester }) => shortUsername(requester)],
  ['REASON', ({ reasons }) => reasons.join(',')],
  ['COUNT', ({ count }) => String(count)],
];
const wideColumns: readonly Column<RejectedWrites>[] = [
  ...columns,
  ['FIRST', ({ firstSeen }) => formatRfc3339Seconds(Date.parse(firstSeen))],
  ['LAST', ({ lastSeen }) => formatRfc3339Seconds(Date.parse(lastSeen))],
  ['UID', ({ reviewUid }) => reviewUid],
];

export function renderMayEnforce(answer: MayEnforceReport, { colour, width }: MayEnforceLayout): string {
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
      ...describeCoverage(coverage),
      `Checked: ${judged} of holder.`,
      ...(answer.answer === 'yes' ? [hiddenFencesNote] : []),
    ].join('\n'),
    table.print(refused).trimEnd(),
    policiesOf(answer).trimEnd(),
    nextStep(answer),
  ]);
}

/**
 * The policy that turns enforcement on in the namespace, if that is safe. Exemptions are printed only with `-o policies`, because a
 * rejected writer may really be a thief.
 */
function policiesOf({ answer, namespace, heldBackBy }: MayEnforceReport): string {
  const isDue =
    answer === 'yes' && namespace !== null && !isExcludedNamespace(namespace) && !isEnforcing(heldBackBy);
  return isDue ? formatPolicyAsYaml(enforcingPolicyFor(namespace)) : '';
}

export function mayEnforceHeadline({
  answer,
  namespace,
  refused,
  coverage,
  heldBackBy,
  namespaceExists,
}: MayEnforceReport): string {
  const where = namespace === null ? 'this cluster' : `the namespace ${namespace}`;
  if (answer === 'yes')
    return `Yes: enforcing in ${where} would have rejected nobody${isFullyCovered(coverage) ? '' : ' in the time that was seen'}.`;
  if (answer === 'no') {
    const writers = countWithNoun(new Set(refused.map(({ requester }) => requester)).size, 'writer');
    const locks = countWithNoun(new Set(refused.map(({ lock }) => lock)).size, 'lock');
    return `No: enforcing in ${where} would have rejected ${writers} on ${locks}.`;
  }
  if (!namespaceExists) return `Not known: ${where} does not exist.`;
  if (!isCoverageEnough(coverage)) return `Not known yet: ${where} was not watched for the whole period.`;
  if (heldBackBy === null) return 'Not known: you may not read the policies.';
  return `Not known yet: no covered lock in ${where} has changed hands.`;
}

function nextStep(answer: MayEnforceReport): string {
  const { coverage, heldBackBy, refused, namespace } = answer;
  if (answer.answer === 'no') return writerByWriter(refused);
  if (answer.answer === 'yes' && heldBackBy !== null) {
    if (namespace !== null && isExcludedNamespace(namespace))
      return 'In this namespace, enforce only locks that you name: see policies/control-plane-guard.';
    if (isEnforcing(heldBackBy))
      return 'Enforcement is already on. `lockwarden status` shows whether it works.';
    return namespace === null
      ? `To enforce, ${printable(heldBackBy.changes.join(', and '))}.`
      : 'To enforce, apply this policy with `kubectl apply`.';
  }
  if (!answer.namespaceExists) return 'Check the name after -n.';
  if (isCoverageEnough(coverage))
    return heldBackBy === null
      ? 'Ask somebody who may list policies and namespaces.'
      : 'Ask again after the next rollout of a program that elects a leader.';
  const last = ignoringRepeats(coverage).seen.at(-1);
  if (last === undefined && namespace !== null && isExcludedNamespace(namespace))
    return 'lockwarden checks this namespace only if a policy names it: see policies/kube-system-observe.';
  if (last?.toMs !== coverage.toMs)
    return 'The present is not seen either. Run `lockwarden status` to find out why.';
  const later = `Ask again later, or accept less evidence with \`--since ${roughly(totalLengthMs([last]))}\`.`;
  return coverage.gaps.some(({ cause }) => cause === 'Bypassed')
    ? `First look at the writes that bypassed lockwarden, with \`lockwarden diagnose -A\`. ${later}`
    : later;
}

function writerByWriter(refused: readonly RejectedWrites[]): string {
  return [
    'To see why, look at one writer at a time:',
    ...refused.slice(0, writersMax).map(showCommand),
    ...(refused.length > writersMax ? ['  (-o wide has the UIDs of the others)'] : []),
  ].join('\n');
}

function showCommand({ reviewUid }: RejectedWrites): string {
  // The UID comes from an untrusted log, and the user will paste this command into a shell.
  const uid = /^[\w-]+$/.test(reviewUid) ? reviewUid : 'UID';
  return `  lockwarden review show ${uid} --cluster`;
}

/** A value for `--since`, rounded down to its largest unit, such as `3h`. */
function roughly(ms: number): string {
  return formatTimeSpan(Math.max(1_000, ms)).split(' ')[0] ?? '';
}

function isEnforcing(heldBack: HeldBackBy | null): boolean {
  return heldBack?.byDefault === null && heldBack.policies.length === 0;
}
