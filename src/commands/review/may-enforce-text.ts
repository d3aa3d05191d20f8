/** Formats the answer of `lockwarden review --may-enforce`. */
import { formatTimeSpan } from '../../core/time/span.ts';
import { formatPolicyAsYaml } from '../../inspect/locks/exception.ts';
import {
  isCoverageEnough,
  enforcingPolicyFor,
  type MayEnforceReport,
  type RejectedWrites,
} from './may-enforce.ts';
import { isLockPolicyName, needsOwnPolicy, type HeldBackBy } from './held-back.ts';
import { addOnsManual } from '../../policy/add-ons.ts';
import { shortUsername } from '../../inspect/logs/rejections.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import { Table, type Column } from '../../text/print/table.ts';
import { printable } from '../../text/print/text.ts';
import { createTextStyler } from '../../text/print/terminal.ts';
import { countWithNoun, formatRfc3339Seconds, joinWords } from '../../text/print/words.ts';
import {
  describeCoverage,
  hasGap,
  ignoringRepeats,
  isFullyCovered,
} from '../../features/summary/coverage.ts';
import { joinParagraphs } from '../output/report-text.ts';
import type { UnwatchedScope } from './unwatched.ts';
import { hiddenFencesNote } from './list-text.ts';

interface MayEnforceLayout {
  readonly colour: boolean;
  /** Null for `-o wide`, which prints all columns in full. */
  readonly width: number | null;
}

/** LIMIT: a `review show` command for this many writers is enough to begin with. */
const writersMax = 3;

/** LIMIT: a line about a lock or a policy quotes names and a message, which are untrusted. */
const lineMax = 1_024;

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
    findingLines(answer)
      .map((line) => printable(line, lineMax))
      .join('\n'),
    policiesOf(answer).trimEnd(),
    nextStep(answer),
  ]);
}

function findingLines({
  lockouts,
  unknownHolders,
  leftOutPolicies,
  unwatched,
}: MayEnforceReport): readonly string[] {
  return [
    ...lockouts.map(({ policy, message }) => `Under ${policy}, ${message}`),
    ...(unknownHolders ?? []).map(
      (lock) => `Not checked: the holder of ${lock}, whose user or groups are not known.`,
    ),
    ...[...Map.groupBy(unwatched, describeUnwatched)].map(
      ([text, all]) => `${text} in ${joinWords(all.map(({ namespace }) => namespace))}.`,
    ),
    ...leftOutPolicies.map(({ policy, why }) => `Left out: ${policy}: ${why}`),
  ];
}

function describeUnwatched({ policy, adds, since }: UnwatchedScope): string {
  return `No evidence before ${formatRfc3339Seconds(Date.parse(since))}: the ${adds} that ${policy} adds to the checks`;
}

/**
 * The policy that turns enforcement on in the namespace, if that is safe. Exemptions are printed only with `-o policies`, because a
 * rejected writer may really be a thief.
 */
function policiesOf({ answer, namespace, heldBackBy }: MayEnforceReport): string {
  const isDue = answer === 'yes' && needsOwnPolicy(namespace, heldBackBy);
  return isDue ? formatPolicyAsYaml(enforcingPolicyFor(namespace)) : '';
}

export function mayEnforceHeadline({
  answer,
  namespace,
  refused,
  coverage,
  heldBackBy,
  namespaceExists,
  lockouts,
  unknownHolders,
  leftOutPolicies,
  unwatched,
}: MayEnforceReport): string {
  const where = namespace === null ? 'this cluster' : `the namespace ${namespace}`;
  if (answer === 'yes') {
    const when = isFullyCovered(coverage) ? '' : ' in the time that was seen';
    const but =
      leftOutPolicies.length === 0
        ? ''
        : ` This answer leaves out ${countWithNoun(leftOutPolicies.length, 'policy', 'policies')}.`;
    return `Yes: enforcing in ${where} would have rejected nobody${when}.${but}`;
  }
  if (answer === 'no' && refused.length === 0)
    return `No: enforcing in ${where} would reject clients of ${countWithNoun(lockouts.length, 'lock')}.`;
  if (answer === 'no') {
    const writers = countWithNoun(new Set(refused.map(({ requester }) => requester)).size, 'writer');
    const locks = countWithNoun(new Set(refused.map(({ lock }) => lock)).size, 'lock');
    return `No: enforcing in ${where} would have rejected ${writers} on ${locks}.`;
  }
  if (!namespaceExists) return `Not known: ${where} does not exist.`;
  if (!isCoverageEnough(coverage)) return `Not known yet: ${where} was not watched for the whole period.`;
  if (heldBackBy === null) return 'Not known: you may not read the policies.';
  if (unknownHolders === null) return 'Not known: the locks could not all be listed.';
  if (unknownHolders.length > 0)
    return `Not known yet: ${countWithNoun(unknownHolders.length, 'holder')} could not be checked.`;
  if (unwatched.length > 0)
    return `Not known yet: only a part of ${where} has evidence for the whole period.`;
  return `Not known yet: no covered lock in ${where} has changed hands.`;
}

function nextStep(answer: MayEnforceReport): string {
  const { coverage, heldBackBy, refused, namespace, unwatched } = answer;
  if (answer.answer === 'no')
    return refused.length > 0 ? writerByWriter(refused) : 'Change the client or the policy, and ask again.';
  if (answer.answer === 'yes' && heldBackBy !== null) return howToEnforce(answer, heldBackBy);
  if (!answer.namespaceExists) return 'Check the name after -n.';
  if (answer.unknownHolders === null)
    return 'To check the holders, you must be able to list Leases, ConfigMaps and Endpoints.';
  if (answer.unknownHolders.length > 0)
    return 'Compare these holders with their policies yourself. If one does not fit an enforced policy, a restart may leave its lock without a leader.';
  if (isCoverageEnough(coverage) && unwatched.length === 0)
    return heldBackBy === null
      ? 'Ask somebody who may list policies and namespaces.'
      : 'Ask again after the next rollout of a program that elects a leader.';
  if (hasGap(coverage, 'LogLevel')) return 'Run the replicas with `--log-level info`, and ask again.';
  const last = ignoringRepeats(coverage).seen.at(-1);
  if (last === undefined && namespace !== null && isExcludedNamespace(namespace))
    return 'lockwarden checks this namespace only if a policy names it: see policies/kube-system-observe.';
  const seenFromMs = isCoverageEnough(coverage)
    ? coverage.fromMs
    : last?.toMs === coverage.toMs
      ? last.fromMs
      : null;
  if (seenFromMs === null) return 'The present is not seen either. Run `lockwarden status` to find out why.';
  const fromMs = Math.max(seenFromMs, ...unwatched.map(({ since }) => Date.parse(since)));
  const later = `Ask again later, or accept less evidence with \`--since ${roughly(coverage.toMs - fromMs)}\`.`;
  return coverage.gaps.some(({ cause }) => cause === 'Bypassed')
    ? `First look at the writes that bypassed lockwarden, with \`lockwarden diagnose -A\`. ${later}`
    : later;
}

function howToEnforce({ namespace, leftOutPolicies }: MayEnforceReport, heldBackBy: HeldBackBy): string {
  const { byDefault, policies, changes } = heldBackBy;
  if (byDefault === null && policies.length === 0)
    return leftOutPolicies.length === 0
      ? 'Enforcement is already on. `lockwarden status` shows whether it works.'
      : 'Everything else is enforced already. Before you enforce what was left out, read its violations with `lockwarden review --cluster`.';
  if (namespace !== null && isExcludedNamespace(namespace))
    return policies.length === 0
      ? 'The policies for this namespace follow the default of the whole cluster. Ask about that with `lockwarden review --may-enforce`.'
      : `Do not enforce all locks of this namespace. For add-ons, see ${addOnsManual}. For the control plane, see policies/control-plane-guard.`;
  if (!needsOwnPolicy(namespace, heldBackBy)) return `To enforce, ${printable(changes.join(', and '))}.`;
  const own = policies.filter(isLockPolicyName);
  const edit = own.length === 0 ? '' : `, and set \`enforcement: Deny\` in ${joinWords(own)}`;
  return `To enforce, apply this policy with \`kubectl apply\`${printable(edit)}.`;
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
