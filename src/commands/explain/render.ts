/** Formats the report of `lockwarden explain`. */
import { parseLockRef } from '../../core/lock.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import { leaderAnnotation } from '../../core/locks/annotation.ts';
import { hasStopped } from '../../core/holder/leading.ts';
import { quoteUntrustedText } from '../../core/message.ts';
import { waitOrForce } from '../../core/step.ts';
import { causesWithoutRemedy } from '../../features/protection/gaps.ts';
import {
  protectionStates,
  outageProtections,
  type ProtectionState,
} from '../../features/protection/protection.ts';
import { addOnNamespace, isAddOnLock } from '../../policy/add-ons.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import { formatStep, inlineStep, quotedStepNote, shellStep } from '../../text/print/advice.ts';
import { formatData, type DataFormat } from '../../text/print/data.ts';
import { eventsAdvice } from '../../text/print/events-advice.ts';
import { quoteForShell } from '../../text/print/shell.ts';
import { Table, type Column } from '../../text/print/table.ts';
import { printable } from '../../text/print/text.ts';
import { capitalised } from '../../text/print/words.ts';
import { camelExplanation } from '../../inspect/locks/exception.ts';
import { needsAttention, type FindingCode } from '../../inspect/locks/finding-codes.ts';
import { nothingToDo } from '../../inspect/cluster/checks/answer.ts';
import { isGuessedElsewhere } from '../../inspect/cluster/snapshot/pods/pod-index.ts';
import { gapsThatMatter, isAbandonedLock } from '../../inspect/cluster/rows/lock-rows.ts';
import {
  defaultsSource,
  noLeaderPrefix,
  type ExplainedRule,
  type ExplainedValue,
  type LockExplanation,
} from './explanation.ts';
import { describeFailoverForecast } from '../../policy/dead-holder.ts';

export type OutputFormat = 'table' | 'wide' | DataFormat;

const valueColumns: readonly Column<ExplainedValue>[] = [
  ['SETTING', ({ name }) => name],
  ['VALUE', ({ value }) => value],
  ['FROM', ({ from }) => from],
];

const ruleSourceColumn: Column<ExplainedRule> = ['FROM', ({ from }) => from];
const ruleColumns: readonly Column<ExplainedRule>[] = [
  ['RULE', ({ reason }) => reason],
  ['ENFORCEMENT', ({ enforcement }) => enforcement],
  ruleSourceColumn,
  ['NEEDS', ({ needs = '' }) => needs.replaceAll('`', '')],
];

/** Formats the output of `explain`. A lock that lockwarden does not check gets a short text, because no setting applies to it. */
export function renderExplanation(
  explanation: LockExplanation,
  format: OutputFormat,
  width = Infinity,
): string {
  if (format !== 'table' && format !== 'wide') return formatData(explanation, format);
  const { lock, guarded, isInstalled, policies, arePoliciesKnown, conflicts } = explanation;
  const isWide = format === 'wide';
  const noLeader = noLeaderSentences(explanation);
  const isOfTeam = explanation.earlyTakeover !== undefined;
  const warnings = warningSentences(explanation);
  const brief = withoutLeaseLines(explanation);
  if (brief !== null) return [...noLeader, ...brief, ...warnings, ''].join('\n');
  const ofKind = explanation.gaps.find(({ cause }) => cause === 'KindExcluded');
  if (ofKind !== undefined) {
    const verdict = `${stateThat(explanation, 'not protected')}: ${ofKind.why}.`;
    const step = `No policy changes that. To protect it, ${ofKind.remedy}.`;
    return [verdict, ...holderSentences(explanation), ...warnings, step, ''].join('\n');
  }
  if (!guarded && arePoliciesKnown) {
    const verdict = `${stateThat(explanation, 'excluded')}: neither the built-in defaults nor a policy covers it.`;
    const lines =
      isAddOnLock(parseLockRef(lock)) && explanation.pod !== null
        ? [
            ...holderSentences(explanation),
            ...warnings,
            `To see a policy that covers only add-ons: ${shellStep`lockwarden locks -n ${addOnNamespace}`}`,
          ]
        : [...warnings, 'To see which locks a policy can cover, read docs/policies.md.'];
    return [...noLeader, verdict, ...lines, ''].join('\n');
  }
  if (isInstalled === false && policies.length === 0) {
    const verdict = `${stateThat(explanation, 'not protected')}: lockwarden is not installed, or is turned off.`;
    return [
      verdict,
      ...holderSentences(explanation),
      ...warnings,
      ...policyLines(explanation),
      `To see what is missing: ${shellStep`lockwarden status`}`,
      '',
    ].join('\n');
  }
  return [
    ...noLeader,
    ...(isOfTeam && noLeader.length > 0 ? [] : [verdictSentence(explanation)]),
    ...explanation.gaps.map(({ thief, why }) => `${capitalised(thief)}, because ${why}.`),
    ...(explanation.exception === null ? [] : [`But ${printable(explanation.exception)}.`]),
    '',
    ...holderSentences(explanation),
    ...(explanation.takeover === null ? [] : [takeoverSentence(explanation, explanation.takeover)]),
    ...failureSentences(explanation),
    ...(isWide || isOutageNotable(explanation) ? outageSentences(explanation, isWide) : []),
    ...outlookSentences(explanation, isWide),
    ...policySentences(explanation),
    ...warnings,
    ...conflicts.map((conflict) => `Conflict: ${conflict}.`),
    '',
    ...(isWide ? allSettings(explanation, width) : changedSettings(explanation)),
    ...(explanation.neededPolicy === null ? [nextSentence(explanation)] : policyLines(explanation)),
    '',
  ].join('\n');
}

function isLockout(fault: string): boolean {
  return fault.startsWith(noLeaderPrefix);
}

function noLeaderSentences({ lock, faults }: LockExplanation): readonly string[] {
  return faults
    .filter(isLockout)
    .map((each) => `${lock} has no leader: ${printable(each.slice(noLeaderPrefix.length))}.`);
}

/** The lock's problems and fences, what could not be read, and for a team where its rejections are. */
function warningSentences(explanation: LockExplanation): readonly string[] {
  const { lock, faults, fences, limit, earlyTakeover } = explanation;
  const told = faults.some(isLockout) ? [...toldFindings, 'no-candidate' as const] : toldFindings;
  return [
    ...findingSentences(explanation, told),
    ...(fences?.length ? [`Fences: ${fences.join(', ')}.`] : []),
    ...faults.filter((fault) => !isLockout(fault)).map((fault) => `Warning: ${printable(fault)}.`),
    ...(limit === null ? [] : [`${capitalised(printable(limit))}.`]),
    ...(earlyTakeover === undefined ? [] : [capitalised(eventsAdvice(parseLockRef(lock).namespace))]),
  ];
}

/** The short report for an object without an election record or a lease duration. Null for an ordinary lock. */
function withoutLeaseLines(explanation: LockExplanation): readonly string[] | null {
  const { lock, exists, hasRecord, leaseless, protection } = explanation;
  if (leaseless === null && (hasRecord || !exists)) return null;
  if (leaseless === null)
    return [
      `${lock} is not protected: lockwarden finds no election record there.`,
      `It reads Leases, and the annotation ${leaderAnnotation}. Any other lock in this object is not protected either, and no setting changes that.`,
      `To see the locks that it knows: ${shellStep`lockwarden locks -A`}`,
    ];
  // Only the full report names the policy that blocks writes while lockwarden is down.
  if (protection === 'FailingClosed') return null;
  const holders = leaseless.holders.map(({ identity, role, pod }) => {
    const inPod = pod === null || pod.name === identity ? '' : `, in the pod ${pod.name}`;
    return `${role === null ? 'It' : `Its role ${role}`} is held by ${quoteUntrustedText(identity)}${inPod}.`;
  });
  return [
    `${lock} is not protected: it is a lock of ${leaseless.program}, without a lease.`,
    'It promises no time, so no takeover is early, and no setting can protect it.',
    '',
    ...(holders.length === 0 ? ['Nobody holds it.'] : holders),
    ...leaseless.abandoned.map(({ evidence, remedy }) => `${capitalised(evidence)}. ${remedy}`),
  ];
}

/**
 * Says what would happen if the holder died: with `-o wide`, or if that is not what a policy asks for. Empty if the holder is gone already,
 * or its lease has expired or cannot expire.
 */
function outlookSentences(explanation: LockExplanation, isWide: boolean): readonly string[] {
  const { ifHolderDies, holderProcess, gaps, findings, takeover, values } = explanation;
  const asked = values.find(({ name }) => name === 'deadHolder')?.value.split(',')[0] ?? 'Wait';
  if (!isWide && asked === ifHolderDies?.action) return [];
  const isPointless =
    hasStopped(holderProcess) ||
    takeover?.hasExpired === true ||
    findings[0]?.code === 'abandoned' ||
    gaps[0]?.cause === 'Untimed';
  return ifHolderDies === null || isPointless ? [] : [describeFailoverForecast(ifHolderDies)];
}

/** The findings that other sentences of the report already describe. */
const toldFindings: readonly FindingCode[] = ['needs-policy', 'untimed', 'unreadable'];

function findingSentences(
  { findings, leaseless }: LockExplanation,
  told: readonly FindingCode[],
): readonly string[] {
  return findings
    .filter(({ code }) => leaseless === null && !told.includes(code))
    .map(
      ({ code, message }) => `${code === 'abandoned' ? 'It is abandoned' : `Problem (${code})`}: ${message}.`,
    );
}

function policySentences({ policies, arePoliciesKnown, earlyTakeover }: LockExplanation): readonly string[] {
  const names = policies.join(', ');
  if (!arePoliciesKnown && earlyTakeover !== undefined && names !== '')
    return [`Policies of its namespace, the most specific last: ${names}.`];
  if (!arePoliciesKnown)
    return names === '' ? [] : [`Policies that could be read: ${names}. Others may change their settings.`];
  return [
    names === ''
      ? 'No policy covers it: the built-in defaults hold.'
      : `Policies, the most specific last: ${names}.`,
  ];
}

function policyLines({ neededPolicy }: LockExplanation): readonly string[] {
  if (neededPolicy === null) return [];
  const advice = `${camelExplanation}, and lockwarden rejects that unless the holder is proven to have ended. To allow it, give this policy to ${inlineStep`kubectl apply -f -`}:`;
  return [advice, '', neededPolicy];
}

/**
 * LIMIT: if more rules than this have the same enforcement and source, the first is named and the rest counted. A profile or a default
 * enforcement changes most rules, which would fill the screen.
 */
const namedRulesMax = 3;

function changedSettings({ values, rules }: LockExplanation): readonly string[] {
  const changed = rules.filter(({ from }) => from !== defaultsSource);
  const groups = Map.groupBy(changed, ({ enforcement, from }) => `${enforcement} ${from}`);
  const ofRules = [...groups.values()].flatMap((all) => {
    const named = all.map(({ reason: name, enforcement: value, from }) => ({ name, value, from }));
    if (all.length <= namedRulesMax) return named;
    return named
      .slice(0, 1)
      .map((row) => ({ ...row, name: `${row.name} and ${all.length - 1} other rules` }));
  });
  const rows = [...values.filter(({ from }) => from !== defaultsSource), ...ofRules];
  return rows.length === 0 ? [] : [new Table(valueColumns, { textMax: Infinity }).print(rows)];
}

function allSettings({ values, rules }: LockExplanation, width: number): readonly string[] {
  return values.length === 0
    ? []
    : [new Table(valueColumns, { textMax: Infinity }).print(values), ruleTable(rules, width)];
}

/** Formats the rules as a table. If all rules have one source, it is named above the table instead of in a column. */
function ruleTable(rules: readonly ExplainedRule[], width: number): string {
  const [source, ...others] = new Set(rules.map(({ from }) => from));
  const options = { textMax: Infinity, fit: { width, shorten: ['FROM'] } };
  if (others.length > 0) return new Table(ruleColumns, options).print(rules);
  const columns = ruleColumns.filter((column) => column !== ruleSourceColumn);
  const table = new Table(columns, options);
  return `The enforcement of all rules is from ${printable(source ?? '')}.\n${table.print(rules)}`;
}

type Verdict = 'protected' | 'partly protected' | 'not protected' | 'frozen' | 'excluded';

/** Says that the lock is `verdict` or, if it does not exist, that it would be. A mistyped name must not look like a lock. */
function stateThat({ lock, exists }: LockExplanation, verdict: Verdict): string {
  if (exists) return `${lock} is ${verdict}`;
  return `${lock} does not exist. It would ${verdict === 'not protected' ? 'not be protected' : `be ${verdict}`}`;
}

function verdictSentence(explanation: LockExplanation): string {
  const { lock, protection, exists, failure, cause } = explanation;
  const isTried = (explanation.earlyTakeover ?? 'untried') !== 'untried';
  if (isTried && protection === 'Unknown' && cause?.headline != null) return printable(cause.headline);
  if (protection === 'Unknown') {
    const known = cause?.answer === 'no' ? ` ${printable(cause.headline ?? `${cause.why}.`)}` : '';
    const subject = exists ? `The protection of ${lock}` : `${lock} does not exist. Its protection`;
    return `${subject} is not known${failure === undefined ? '' : `: ${failure}`}.${known}`;
  }
  const [, meaning] = protectionStates[protection];
  // The list of gaps omits cluster-wide problems, such as writes that bypassed the webhook or an API server that may not call it, so this
  // sentence mentions them.
  const but = protection === 'Enforcing' && cause !== null ? ` But ${printable(cause.why)}.` : '';
  return `${stateThat(explanation, verdicts[protection])}: ${meaning}.${but}`;
}

const verdicts: Readonly<Record<ProtectionState, Verdict>> = {
  Enforcing: 'protected',
  Partial: 'partly protected',
  WarningOnly: 'not protected',
  AuditOnly: 'not protected',
  Suspended: 'not protected',
  StandInOnly: 'partly protected',
  FailingClosed: 'frozen',
  Nothing: 'not protected',
};

/** Whether an outage is under way, or would let a theft pass for a reason that the report has not given yet. */
function isOutageNotable(explanation: LockExplanation): boolean {
  const { protection, whileDown, gapWhileDown, rejectsAtOnce, gaps } = explanation;
  if (protection === 'StandInOnly' || protection === 'FailingClosed') return true;
  if (gapWhileDown !== null) return !isOutageGapReported(explanation);
  return whileDown !== 'Closed' && rejectsAtOnce === false && !gaps.some(({ ways }) => ways.includes('Take'));
}

function isOutageGapReported({ gaps, whileDown, gapWhileDown: gap }: LockExplanation): boolean {
  return gaps.some(
    ({ cause, ways }) =>
      cause === gap?.cause || (whileDown === 'Nothing' && cause !== 'NotSent' && ways.includes('Take')),
  );
}

/** Says what protects the lock while lockwarden is down. Leaves out why the protection is not enough if the report has already said so. */
function outageSentences(explanation: LockExplanation, isWide: boolean): readonly string[] {
  const { lock, whileDown, gapWhileDown: gap, rejectsAtOnce, checksReleases } = explanation;
  if (whileDown === 'Unknown') return [];
  if (whileDown === 'Nothing' && rejectsAtOnce)
    return [
      'While lockwarden is down, the API server rejects early takeovers, although no stand-in covers the lock.',
    ];
  const isReported = isOutageGapReported(explanation);
  const conjunction = whileDown === 'Switch' ? 'but' : 'because';
  const why = gap === null || isReported ? '' : `, ${conjunction} ${gap.why} (${gap.remedy})`;
  const sentence = `While lockwarden is down, ${outageProtections[whileDown]}${why}.`;
  if (gap?.cause === 'NoStamps' && !isReported) return [`${sentence}\n  ${applyCommand(lock)}`];
  if (whileDown !== 'Switch' || rejectsAtOnce === null) return [sentence];
  const since = rejectsAtOnce
    ? 'That holds from the first second of an outage on.'
    : 'That begins only about ten seconds into an outage.';
  if (!isWide) return [sentence, ...(rejectsAtOnce ? [] : [since])];
  if (!checksReleases) return [sentence, `${since} A release or a deletion passes.`];
  return [
    sentence,
    since,
    'Once the stand-in is awake, it also rejects a release that is provably a stranger’s. Other releases and deletions pass.',
  ];
}

function nextSentence(explanation: LockExplanation): string {
  const { lock, exists, protection, gaps, faults, conflicts, isTakenByDesign, cause } = explanation;
  if (explanation.lockoutAdvice !== undefined) return explanation.lockoutAdvice;
  // A team's dry run that was rejected, or not made, leaves nothing to do about the protection.
  const { earlyTakeover } = explanation;
  const isSettled = earlyTakeover === 'untried' ? cause?.answer !== 'no' : cause?.remedy === nothingToDo;
  if (cause !== null && !isSettled && (protection === 'Unknown' || protection === 'Enforcing'))
    return printable(cause.remedy);
  if (protection === 'FailingClosed')
    return `To see why lockwarden does not answer: ${shellStep`lockwarden status`}`;
  if (gaps[0]?.cause === 'Untimed') return 'No setting can protect it, because its record promises no time.';
  const doesPolicyAllowTakeover =
    gaps[0]?.ways.includes('Take') === true && ['Exempt', 'MildRule'].includes(gaps[0].cause);
  if (isTakenByDesign && doesPolicyAllowTakeover)
    return `Leave it like this: ${camelExplanation}, and stricter settings would reject that.`;
  const { namespace } = parseLockRef(lock);
  if (gaps[0]?.cause === 'MildRule' && isExcludedNamespace(namespace))
    return 'Before you enforce rules in this namespace, read policies/control-plane-guard/README.md.';
  if (gaps[0]?.cause === 'MildRule')
    return `To protect it: ${gaps[0].remedy}. First see whom that would reject: ${shellStep`lockwarden review --may-enforce -n ${namespace}`}`;
  if (gapsThatMatter(explanation).length > 0) return remedySentence(explanation);
  if (explanation.holder === null && explanation.takeover?.outcome === 'Deny')
    return `It is reserved for its last holder, so ${waitOrForce(parseLockRef(lock), null, formatStep)}`;
  if (faults.length + conflicts.length > 0) return 'Correct what the warnings above name.';
  if (explanation.findings.some(({ code }) => needsAttention(code)))
    return `To see the remedies: ${shellStep`lockwarden locks -n ${namespace}`}`;
  if (isAbandonedLock(explanation))
    return `To see whether a pod fails to take it: ${shellStep`lockwarden diagnose -n ${namespace}`}`;
  if (!exists)
    return `To see the locks that exist: ${shellStep`lockwarden locks ${earlyTakeover === undefined ? '-A' : ['-n', namespace]}`}`;
  return nothingToDo;
}

function remedySentence({ lock, gaps }: LockExplanation): string {
  const curable = gaps.filter(({ cause }) => !causesWithoutRemedy.includes(cause));
  if (curable.length === 0) return `${capitalised(gaps[0]?.remedy ?? '')}.`;
  const sentence = `To protect it: ${curable.map(({ remedy }) => remedy).join('; and ')}.`;
  return curable.some(({ cause }) => cause === 'NoStamps')
    ? `${sentence}\n  ${applyCommand(lock)}`
    : sentence;
}

/**
 * A command that makes the API server stamp writes to the lock, which it does from an object's first apply on. This apply owns no field, so
 * it changes none.
 */
function applyCommand(lock: string): string {
  const { kind, namespace, name } = parseLockRef(lock);
  const manifest = { apiVersion: apiVersionOf(kind), kind, metadata: { namespace, name } };
  return `printf %s ${quoteForShell(JSON.stringify(manifest))} | ${shellStep`kubectl apply --server-side --field-manager=first-apply -f -`}`;
}

function hasNoLeader(explanation: LockExplanation): boolean {
  const { faults, findings } = explanation;
  return (
    faults.some(isLockout) ||
    findings.some(({ code }) => code === 'no-candidate') ||
    isAbandonedLock(explanation)
  );
}

function holderSentences(explanation: LockExplanation): readonly string[] {
  const { lock, exists, holder, pod, unreadable } = explanation;
  if (!exists) return [];
  if (unreadable !== null)
    return [`Its record cannot be read (${unreadable}), so nobody can tell who holds it.`];
  if (holder === null) return ['Nobody holds it.'];
  const held = `${hasNoLeader(explanation) ? 'Its last holder was' : 'It is held by'} ${quoteUntrustedText(holder)}`;
  if (pod?.state !== 'runs') return [`${held}.`];
  const { namespace } = parseLockRef(lock);
  if (isGuessedElsewhere(pod, namespace))
    return [`${held}, perhaps in the pod ${pod.namespace}/${pod.name}: that is a guess from names.`];
  const isPodObvious = pod.namespace === namespace && holder.startsWith(pod.name);
  return [isPodObvious ? `${held}.` : `${held}, in the pod ${pod.namespace}/${pod.name}.`];
}

function failureSentences({ takeover }: LockExplanation): readonly string[] {
  if (takeover?.failing === undefined) return [];
  return [
    'An expression does not stop a write for which it fails:',
    ...takeover.failing.map((failure) => `  ${failure}`),
  ];
}

const misdatedSentence =
  'Its lease counts from the write, and not from the renew time in it. A replica that did not see that renewal lets a takeover pass.';

function takeoverSentence(
  explanation: LockExplanation,
  takeover: NonNullable<LockExplanation['takeover']>,
): string {
  const { holder, holderProcess, unreadable, releaseCommand } = explanation;
  const { outcome, messages, onlyIf } = takeover;
  const what = holder === null ? 'Acquiring it' : 'A takeover';
  // Of these messages, only the one about a name that is reserved for its last holder quotes a command, which needs the note.
  const notes = takeover.reasons.includes('PrematureRecreation') ? quotedStepNote() : [];
  const reasons = [...messages, ...notes].map((message) => `\n  ${message}`).join('');
  const hasEnded = holder !== null && hasStopped(holderProcess);
  const isTimed = explanation.gaps[0]?.cause !== 'Untimed';
  const byHand = hasEnded && isTimed ? `\nIts holder’s process has ended, so free it: ${releaseCommand}` : '';
  const misdated = takeover.countsFromWrite === true ? `\n${misdatedSentence}` : '';
  if (outcome === 'Deny') return `${what} now would be rejected:${reasons}${misdated}${byHand}`;
  const requirements = onlyIf.map((requirement) => `\n  ${requirement}`).join('');
  if (explanation.lockoutAdvice !== undefined && requirements !== '')
    return `${what} is rejected unless${requirements}`;
  if (explanation.lockoutAdvice !== undefined)
    return 'Only a candidate that breaks no rule could take it now.';
  const unless = requirements === '' ? '' : `\nThe policy lets nobody take it unless${requirements}`;
  // `explain` has not watched the lock, so it knows the last renewal only from the stamps in `managedFields`.
  const isInDoubt = takeover.reasons.includes('UncertainExpiry');
  const doubt = isInDoubt ? '\nA replica that has seen the last renewal may know better, and reject it.' : '';
  if (outcome === 'Warn')
    return `${what} now would pass, with a warning:${reasons}${doubt}${unless}${byHand}`;
  const why = takeover.hasExpired === true ? ', because the lease has expired' : '';
  if (outcome === 'Allow') return `${what} now would pass${why}.${unless}`;
  if (unreadable !== null)
    return `lockwarden lets anybody replace it, but a client that cannot read it may not try.${unless}`;
  return requirements === '' && takeover.failing === undefined
    ? 'There is nothing to take over: anybody may acquire it.'
    : `There is nothing to take over.${unless}`;
}
