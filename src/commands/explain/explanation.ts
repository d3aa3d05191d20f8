/** Builds the report of `lockwarden explain` about one lock. Pure. */
import { decide } from '../../core/decide.ts';
import { emptyDecisionFacts } from '../../core/facts.ts';
import { describeLock, hasRecordInAnnotation, type LockRef, type Requester } from '../../core/lock.ts';
import { leaderAnnotation } from '../../core/locks/annotation.ts';
import {
  deadHolderReportsOf,
  type DurationlessLock,
  type HolderPod,
} from '../../core/locks/durationless-holders.ts';
import { releaseStep } from '../../core/step.ts';
import { isHeldOnPurpose, holderTermOf, type HolderProcessState } from '../../core/holder/process.ts';
import type { Enforcement, ViolationReason } from '../../core/reasons.ts';
import { ruleContextOf } from '../../core/rules/context.ts';
import { celWriteOf } from '../../core/rules/view.ts';
import { overrideSettings, type Settings } from '../../core/settings.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { Interval } from '../../core/time/time.ts';
import { describeGap, type GapDescription, type ProtectionGap } from '../../features/protection/gaps.ts';
import type { Protection, ProtectionState, OutageProtection } from '../../features/protection/protection.ts';
import { suspendedSettings } from '../../webhook/judge/suspension.ts';
import { lastHolderOf, victimRecordOf } from '../../features/protection/last-holder.ts';
import {
  isTheftTargetHeld,
  simulatedPodRequester,
  simulatedTakeoverWrite,
} from '../../features/protection/thefts.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { describeRequiredSetting, actualEnforcementOf } from '../../features/lint/needs.ts';
import { fieldNames } from '../../policy/fields.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import { fieldValuesOf, noRequirements, showField } from '../../policy/values.ts';
import { hasCamelLabel } from '../../inspect/locks/client-form.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { camelPolicyYaml } from '../../inspect/locks/exception.ts';
import type { LockFinding } from '../../inspect/locks/finding-codes.ts';
import type { ClusterProblem } from '../../inspect/cluster/checks/causes.ts';
import {
  describeUnreadData,
  unreadDataLines,
  type UnreadData,
} from '../../inspect/cluster/snapshot/limits.ts';
import { teamCaveat } from '../../inspect/cluster/snapshot/team-limits.ts';
import type { LockWithHolderProcess } from '../../inspect/cluster/reading/one-lock.ts';
import {
  durationlessHoldersOf,
  type DurationlessHolders,
  type LockRow,
} from '../../inspect/cluster/rows/lock-rows.ts';
import { formatStep } from '../../text/print/advice.ts';
import { datedByWrite, observedAtStart } from './misdated.ts';
import { candidateRequirementsOf, type CandidateRequirements } from './requirements.ts';
import type { FailoverForecast } from '../../policy/dead-holder.ts';

/** One setting of the lock, and where its value comes from. */
export interface ExplainedValue {
  readonly name: string;
  readonly value: string;
  readonly from: string;
}

/** How one rule is enforced for the lock, and where that comes from. */
export interface ExplainedRule {
  readonly reason: ViolationReason;
  /** The actual enforcement, which is milder than configured if the rule lacks the setting in `needs`. */
  readonly enforcement: Enforcement;
  readonly from: string;
  /** A missing setting without which the rule does nothing, or less than it could. */
  readonly needs?: string;
}

/**
 * The result of a takeover now, by a candidate that meets the policy's requirements. `Free`: the lock has no holder, and the write gets no
 * warning or rejection.
 */
interface ExplainedTakeover extends CandidateRequirements {
  readonly outcome: 'Allow' | 'Warn' | 'Deny' | 'Free';
  readonly messages: readonly string[];
  /** The reason code of each message that a rule causes. */
  readonly reasons: readonly ViolationReason[];
  /** Set if the holder's lease has expired. */
  readonly hasExpired?: true;
  /** Set if the renew time is wrong. The result is then that of a replica which saw the write. */
  readonly countsFromWrite?: true;
}

type ExplainedGap = ProtectionGap & GapDescription;

interface ExplainedDurationless extends DurationlessHolders {
  /** The holders whose pods have ended. */
  readonly abandoned: readonly { readonly evidence: string; readonly remedy: string }[];
}

/** The report of `lockwarden explain`. For an excluded lock, `guarded` is false, and there are no policies, values or rules. */
export interface LockExplanation {
  readonly lock: string;
  readonly exists: boolean;
  /** Whether the object exists, and is a Lease or has a leader annotation. lockwarden checks no other objects. */
  readonly hasRecord: boolean;
  /** The program and holders of a durationless lock, which never expires, under the key that the JSON output has for them. Null for other locks. */
  readonly leaseless: ExplainedDurationless | null;
  readonly holder: string | null;
  readonly pod: HolderPod | null;
  /** Whether the lock's program takes over unexpired locks by design, as Apache Camel does. */
  readonly isTakenByDesign: boolean;
  /** The policy, as YAML, that lets the program take over unexpired locks by design. Null if it needs none. */
  readonly neededPolicy: string | null;
  /** Why the election record cannot be parsed. */
  readonly unreadable: string | null;
  readonly guarded: boolean;
  /** Whether lockwarden is installed and turned on. Null if that could not be read. */
  readonly isInstalled: boolean | null;
  readonly policies: readonly string[];
  /** False if some policies could not be read. `guarded`, `policies`, `values` and `rules` then reflect only the others. */
  readonly arePoliciesKnown: boolean;
  readonly values: readonly ExplainedValue[];
  readonly rules: readonly ExplainedRule[];
  readonly conflicts: readonly string[];
  /** What a takeover would get now. Null if the lock is excluded, or the result is not known. */
  readonly takeover: ExplainedTakeover | null;
  /** How well the lock is protected. `Unknown` if an object that this depends on could not be read. */
  readonly protection: ProtectionState | 'Unknown';
  /** What an early takeover has got as a dry run. Only set for a team, which may not read what `protection` depends on. */
  readonly earlyTakeover?: NonNullable<LockRow['earlyTakeover']>;
  /** A failing task of a replica. Set only if `protection` is `Unknown`. */
  readonly failure?: string;
  /** The worst problem that weakens the protection of all locks, as `lockwarden status` reports it. */
  readonly cause: Pick<ClusterProblem, 'answer' | 'headline' | 'why' | 'remedy'> | null;
  /** The lock's problems as `lockwarden locks` reports them, except those that need a costly search of the cluster. */
  readonly findings: readonly LockFinding[];
  /** The thefts that would not be rejected now, grouped by the reason. */
  readonly gaps: readonly ExplainedGap[];
  /** For a fully protected lock, the writers that could still take it, such as exempt users. */
  readonly exception: string | null;
  readonly holderProcess: HolderProcessState;
  /** What would happen if the holder died. Null if nobody holds the lock, or the outcome is not known. */
  readonly ifHolderDies: FailoverForecast | null;
  readonly releaseCommand: string;
  /** What protects the lock while the webhook is down. `Unknown` if that could not be read. */
  readonly whileDown: OutageProtection['by'] | 'Unknown';
  /** Why a theft would pass while lockwarden is down. Null if it would be rejected. */
  readonly gapWhileDown: ExplainedGap | null;
  /** Whether an early takeover also fails in the first seconds of an outage. Null if that is not known. */
  readonly rejectsAtOnce: boolean | null;
  /** Whether the stand-in, once active in an outage, is known to reject a release by a writer that is provably not the holder. */
  readonly checksReleases: boolean;
  /** The lock's fences. Null if the user may not read fences. */
  readonly fences: readonly string[] | null;
  /** Problems of the configuration, such as weak fences, or policies that are not in force. */
  readonly faults: readonly string[];
  /** How to get a leader again. Set only while lockwarden rejects the lock's candidates, and there is something to correct. */
  readonly lockoutAdvice?: string;
  /** One message about all that could not be read. `limits` lists each failed read. */
  readonly limit: string | null;
  readonly limits: readonly string[];
}

type CopiedIntoReport =
  | 'whileDown'
  | 'fences'
  | 'pod'
  | 'faults'
  | 'lockoutAdvice'
  | 'earlyTakeover'
  | 'findings'
  | 'ifHolderDies'
  | 'isInstalled'
  | 'arePoliciesKnown';

export interface ExplanationInputs extends LockWithHolderProcess, Pick<LockExplanation, CopiedIntoReport> {
  readonly lock: LockRef;
  readonly now: Interval;
  readonly object: unknown;
  readonly durationless: DurationlessLock | null;
  /** The user that the holder writes as; null if it is not known. */
  readonly account: Requester | null;
  /** The lock's merged policies. Null if it is excluded. */
  readonly effective: EffectivePolicy | null;
  readonly store: PolicyStore;
  /** Whether enough is known about lockwarden's enforcement to simulate a takeover. */
  readonly isEnforcementKnown: boolean;
  readonly installedAtMs?: number | undefined;
  readonly cause: ClusterProblem | null;
  readonly limits: readonly UnreadData[];
  /** The part of `limits` that the text mentions. By default, all. */
  readonly shownLimits?: readonly UnreadData[];
  /** How well the lock is protected. Absent if that is not known. */
  readonly protection?: Protection;
  readonly failure?: string;
  readonly gapWhileDown?: ProtectionGap | null;
  readonly rejectsAtOnce?: boolean | null;
  readonly checksReleases?: boolean;
  /** The user for whom the takeover is simulated: the one most likely to succeed. The default is a user that no policy exempts. */
  readonly thief?: Requester;
}

/**
 * The exception for a holder's pod that is known only by its name, and not from the token that acquired the lock.
 * SOURCE: the rule that lets another client act as such a holder is `wasAnotherPodFound` in src/core/holder/writer-signs.ts.
 */
const ofFoundPod =
  'the holder’s pod is known only by its name, so until the next change of holder, a client without a pod may act as the holder if it uses the same field manager';

const ofMissingRecord = `this holds only if its program writes the annotation ${leaderAnnotation}`;
const ofUnknownHolder =
  'no holder of it is known, so this holds only for one that writes with its pod’s token, under an identity of its own';
const ofMissingDuration = 'it has no duration now, and this holds only if its next holder writes one';

/** Begins the entry of `faults` about a lockout. */
export const noLeaderPrefix = 'it has no leader: ';

export const defaultsSource = 'built-in defaults';

export function lockExplanationOf(inputs: ExplanationInputs): LockExplanation {
  const { lock, state, effective, cause, limits } = inputs;
  const { policies = [], conflicts = [] } = effective ?? {};
  const holder = lockRecordOf(state)?.holder ?? null;
  const { state: protection, gaps } = inputs.protection ?? { state: 'Unknown' as const, gaps: [] };
  const { gapWhileDown = null, durationless, object, account } = inputs;
  return {
    lock: describeLock(lock),
    exists: state !== null,
    hasRecord: state !== null && state.reading.kind !== 'none',
    leaseless: durationless && {
      ...durationlessHoldersOf(durationless),
      abandoned: deadHolderReportsOf(durationless, formatStep).map(({ evidence, remedy }) => ({
        evidence,
        remedy,
      })),
    },
    holder,
    pod: inputs.pod,
    isTakenByDesign: lock.kind === 'Lease' && hasCamelLabel(object),
    neededPolicy: camelPolicyYaml(lock, object, effective, account, inputs.store),
    unreadable: state?.reading.kind === 'unreadable' ? state.reading.why : null,
    whileDown: inputs.whileDown,
    gapWhileDown: gapWhileDown && explainGap(gapWhileDown),
    rejectsAtOnce: inputs.rejectsAtOnce ?? null,
    checksReleases: inputs.checksReleases ?? false,
    holderProcess: inputs.holderProcess,
    fences: inputs.fences,
    faults: [...inputs.faults, ...(effective === null ? [] : ineffectiveRulesOf(effective, lock))],
    ...(inputs.lockoutAdvice !== undefined && { lockoutAdvice: inputs.lockoutAdvice }),
    ifHolderDies: inputs.ifHolderDies,
    releaseCommand: formatStep(releaseStep(lock)),
    limit: limitOf(inputs),
    limits: limits.map(describeUnreadData),
    guarded: effective !== null,
    isInstalled: inputs.isInstalled,
    policies: policies.map(describePolicy),
    arePoliciesKnown: inputs.arePoliciesKnown,
    values: effective === null ? [] : valuesOf(effective),
    rules: effective === null ? [] : rulesOf(effective, lock),
    conflicts: conflicts.map(
      ({ field, between, winner }) =>
        `${field}: ${between.map(describePolicy).join(' and ')} disagree; what ${describePolicy(winner)} says holds`,
    ),
    takeover: effective !== null && inputs.isEnforcementKnown ? takeoverOf(inputs, effective.settings) : null,
    protection,
    ...(inputs.earlyTakeover !== undefined && { earlyTakeover: inputs.earlyTakeover }),
    ...(inputs.failure !== undefined && { failure: inputs.failure }),
    cause: cause && { answer: cause.answer, headline: cause.headline, why: cause.why, remedy: cause.remedy },
    findings: inputs.findings,
    gaps: gaps.map(explainGap),
    exception: protection === 'Enforcing' ? exceptionOf(inputs) : null,
  };
}

function limitOf({ limits, shownLimits = limits, earlyTakeover }: ExplanationInputs): string | null {
  const ofTeam = earlyTakeover === undefined ? [] : [teamCaveat];
  return [...unreadDataLines(shownLimits), ...ofTeam].join('; ') || null;
}

function exceptionOf({ lock, state, memory, now, effective, holderPod }: ExplanationInputs): string | null {
  const isHolderKnown =
    isTheftTargetHeld({ lock, memory, now }) || (lastHolderOf(memory)?.pods.length ?? 0) > 0;
  const record = lockRecordOf(state);
  const pod = record?.holder == null ? null : holderPod;
  const { usernames = [], groups = [] } = effective?.settings.exempt ?? {};
  const exempt = [...usernames, ...groups];
  const exceptions = [
    ...(exempt.length === 0 ? [] : [`a policy exempts ${exempt.join(', ')}`]),
    ...(pod?.isFound === true ? [ofFoundPod] : []),
    ...(state === null && hasRecordInAnnotation(lock.kind) ? [ofMissingRecord] : []),
    ...(record !== null && record.leaseDurationMs === null ? [ofMissingDuration] : []),
    ...(isHolderKnown ? [] : [ofUnknownHolder]),
  ];
  return exceptions.length === 0 ? null : exceptions.join('; and ');
}

function explainGap(gap: ProtectionGap): ExplainedGap {
  return { ...gap, ...describeGap(gap) };
}

const causesOfUncheckedWrites: readonly ProtectionGap['cause'][] = [
  'Suspended',
  'NamespaceSuspended',
  'NotCalled',
  'NotSent',
];

/** Each setting with its value and source. The list of rules shows `profile` and `enforcement`. */
function valuesOf(effective: EffectivePolicy): readonly ExplainedValue[] {
  const values = fieldValuesOf(effective);
  return fieldNames.map((field) => ({
    ...(field === 'inspectRenewals'
      ? { name: 'renewals', value: effective.renewals }
      : { name: field, value: showField(field, values[field]) }),
    from: effective.sources.get(field) ?? defaultsSource,
  }));
}

function rulesOf(effective: EffectivePolicy, { kind }: LockRef): readonly ExplainedRule[] {
  const { settings, sources, changedBy } = effective;
  return (Object.keys(settings.enforcement) as ViolationReason[]).map((reason) => {
    const { enforcement, need } = actualEnforcementOf(reason, effective, kind);
    return {
      reason,
      enforcement,
      from: sources.get(`rules[${reason}]`) ?? changedBy?.get(reason) ?? defaultsSource,
      ...(need && { needs: need.setting }),
    };
  });
}

/** The rules that a policy names, but that have little or no effect without another setting. */
function ineffectiveRulesOf(effective: EffectivePolicy, { kind }: LockRef): readonly string[] {
  const { settings, sources, overruled = [] } = effective;
  return (Object.keys(settings.enforcement) as ViolationReason[]).flatMap((reason) => {
    // A floor only keeps a rule as it was, so nobody has asked for more.
    if (overruled.some(({ field }) => field === `rules[${reason}]`)) return [];
    const { need } = actualEnforcementOf(reason, effective, kind);
    const source = sources.get(`rules[${reason}]`);
    return source === undefined || need === null ? [] : `${source}: ${describeRequiredSetting(reason, need)}`;
  });
}

/**
 * Checks a takeover as a replica would, but only by the lock object, the remembered holder of a deleted lock, and whether the holder's
 * process runs.
 */
function takeoverOf(inputs: ExplanationInputs, configured: Settings): ExplainedTakeover {
  const { lock, memory, now, tombstone, holderPod, protection, installedAtMs } = inputs;
  const { thief = simulatedPodRequester('thief', '') } = inputs;
  const holderProcess = processForTakeover(inputs);
  if (protection?.state === 'FailingClosed')
    return {
      outcome: 'Deny',
      messages: ['its policy fails closed, and lockwarden does not answer'],
      reasons: [],
      onlyIf: [],
    };
  const passesUnchecked = protection?.gaps.some(
    ({ cause, ways }) => causesOfUncheckedWrites.includes(cause) && ways.includes('Take'),
  );
  // The API server keeps the settings that a replica gave it last, even if the policies have become milder since.
  const inForce: Settings =
    protection?.state === 'StandInOnly'
      ? { ...configured, enforcement: { ...configured.enforcement, PrematureTakeover: 'Deny' } }
      : configured;
  const settings = passesUnchecked === true ? suspendedSettings(configured) : inForce;
  const target = { lock, memory, now };
  const theft = simulatedTakeoverWrite(target, victimRecordOf(target), thief);
  const dated =
    theft.before && datedByWrite(theft.before, { now, installedAtMs, toleranceMs: settings.toleranceMs });
  const write = { ...theft, before: dated ?? theft.before, dryRun: true };
  const holderPods = { ...emptyDecisionFacts.holderPods, holderPod, takenBy: holderPod, holderProcess };
  const observation = theft.before && observedAtStart(theft.before, now);
  const facts = { ...emptyDecisionFacts, serverNow: now, observation, tombstone, holderPods };
  // The next candidate is unknown, so the report lists the requirements instead of evaluating them.
  const { outcome, violations, expiry } = decide(write, facts, overrideSettings(settings, noRequirements));
  const reported = violations.filter(({ enforcement }) => enforcement !== 'Audit');
  const isFree = lockRecordOf(write.before)?.holder == null;
  const unwarned = isFree ? 'Free' : outcome;
  const passing = violations[0]?.enforcement === 'Warn' ? 'Warn' : unwarned;
  return {
    outcome: outcome === 'Deny' ? outcome : passing,
    messages: reported.map(({ message }) => message),
    reasons: reported.map(({ reason }) => reason),
    ...candidateRequirementsOf(settings, celWriteOf(ruleContextOf(write, facts, settings))),
    ...(expiry.verdict === 'expired' && { hasExpired: true }),
    ...(dated !== null && { countsFromWrite: true }),
  };
}

/**
 * The state of the holder's process, as the check of a takeover sees it. A pod that has completed and left its lock held on purpose does
 * not count as dead, so its lock cannot be taken early.
 */
function processForTakeover({
  state,
  holderProcess,
  holderReport = null,
}: ExplanationInputs): HolderProcessState {
  const holderTerm = state && holderTermOf(state);
  const isLeftHeld =
    holderTerm !== null && holderReport !== null && isHeldOnPurpose(holderReport, holderTerm);
  return isLeftHeld && holderProcess === 'ended' ? 'unknown' : holderProcess;
}
