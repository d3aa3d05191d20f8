/** Builds the report of `lockwarden explain`: the settings of a lock, their sources, and how a takeover would be judged now. Pure. */
import { decide } from '../../../core/decide.ts';
import { emptyDecisionFacts } from '../../../core/facts.ts';
import { describeLock, hasRecordInAnnotation, type LockRef, type Requester } from '../../../core/lock.ts';
import { leaderAnnotation } from '../../../core/locks/annotation.ts';
import { deadHolderPodReportsOf, type DurationlessLock } from '../../../core/locks/leaseless-holders.ts';
import { releaseCommandLine } from '../../../core/message.ts';
import {
  podCompletedLeavingLockHeld,
  holderAcquireAndRenewTimesOf,
  type HolderProcessState,
} from '../../../core/process.ts';
import {
  compatibleEnforcementProfile,
  type Enforcement,
  type ViolationReason,
} from '../../../core/reasons.ts';
import { overriddenSettings, floorAndOwnSettings, type Settings } from '../../../core/settings.ts';
import { lockRecordOf } from '../../../core/stamps.ts';
import type { Interval } from '../../../core/time.ts';
import type { FailoverForecast } from '../../../enforcement/failover/outlook.ts';
import {
  describeProtectionGap,
  type ProtectionGapDescription,
  type ProtectionGap,
} from '../../../enforcement/claims/gaps.ts';
import type {
  Protection,
  ProtectionState,
  ProtectionWhileWebhookIsDown,
} from '../../../enforcement/claims/protection.ts';
import { suspendedSettings } from '../../../enforcement/judge/suspension.ts';
import { simulatedPodRequester, simulatedTakeoverWrite } from '../../../enforcement/claims/thefts.ts';
import { isExcludedNamespace } from '../../../policy/built-in.ts';
import type { EffectivePolicy, PolicyFieldName } from '../../../policy/effective.ts';
import { describeRequiredSetting, actualEnforcementOfRule } from '../../../policy/lint/needs.ts';
import {
  describeServiceAccounts,
  describeDurationBounds,
  describeCandidates,
  describeDeadHolderSettings,
  joinOrNone,
  formatMsAsSeconds,
} from '../../../policy/lint/values.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import type { SingleValuedPolicyField } from '../../../policy/policy.ts';
import { hasApacheCamelLabel } from '../../history/client-form.ts';
import { policyYamlForApacheCamelLock } from '../../history/exception.ts';
import type { LockFinding } from '../../history/lock-findings.ts';
import type { ClusterProblem } from '../cluster/causes.ts';
import { describeUnreadData, unreadDataWarningLines, type UnreadData } from '../cluster/limits.ts';
import type { LockWithHolderProcess } from '../cluster/one-lock.ts';
import type { HolderPod } from '../cluster/pods/pod-index.ts';
import { durationlessLockHoldersOf, type DurationlessLockHolders } from '../cluster/rows/lock-rows.ts';

/** One value, and what set it. */
export interface SettingValueWithSource {
  readonly name: string;
  readonly value: string;
  readonly from: string;
}

/** A rule, its enforcement, and the source of that enforcement. */
export interface RuleEnforcementWithSource {
  readonly reason: ViolationReason;
  /** The real effect of a violation. It is milder than the setting if `needs` says so. */
  readonly enforcement: Enforcement;
  readonly from: string;
  /** The setting without which the rule does nothing, or less than it could. */
  readonly needs?: string;
}

/** The result of a takeover by a candidate that meets the policy's requirements. `Free`: no holder, and no warning or rejection. */
interface ExplainedTakeover {
  readonly outcome: 'Allow' | 'Warn' | 'Deny' | 'Free';
  readonly messages: readonly string[];
  /** The policy's requirements for a candidate. The write is rejected unless all are met. */
  readonly onlyIf: readonly string[];
}

export type ExplainedProtectionGap = ProtectionGap & ProtectionGapDescription;

interface ExplainedLeaseless extends DurationlessLockHolders {
  /** The holders whose pods have ended. */
  readonly abandoned: readonly { readonly evidence: string; readonly remedy: string }[];
}

/** The report of `explain`. For an excluded lock, `guarded` is false and there are no policies, values or rules. */
export interface LockExplanation {
  readonly lock: string;
  readonly exists: boolean;
  /** Whether the object is a Lease, or has the annotation of an election. No other object is checked. False if it does not exist. */
  readonly hasRecord: boolean;
  /** The lock's program and holders, if it is one of the kinds of lock without lease semantics. */
  readonly leaseless: ExplainedLeaseless | null;
  readonly holder: string | null;
  /** The holder's pod, as `locks` shows it. */
  readonly pod: HolderPod | null;
  /** Whether the lock's program takes live locks by design. */
  readonly isTakenByDesign: boolean;
  /** The policy without which that program is rejected, as YAML; null: it needs none. */
  readonly neededPolicy: string | null;
  /** Why the lock's record cannot be read; null: it can. */
  readonly unreadable: string | null;
  readonly guarded: boolean;
  /** Whether lockwarden is installed and turned on. Null if that could not be read. */
  readonly isInstalled: boolean | null;
  readonly policies: readonly string[];
  /** False if some policies could not be read. `guarded`, `policies`, `values` and `rules` then follow from the others. */
  readonly arePoliciesKnown: boolean;
  readonly values: readonly SettingValueWithSource[];
  readonly rules: readonly RuleEnforcementWithSource[];
  readonly conflicts: readonly string[];
  /** What a takeover would meet now. Null if the lock is excluded, or if it is not known how it is checked. */
  readonly takeover: ExplainedTakeover | null;
  /** The lock's protection now. `Unknown` if something that it depends on could not be read. */
  readonly protection: ProtectionState | 'Unknown';
  /** The failure of a replica that leaves the protection `Unknown`. */
  readonly failure?: string;
  /** The worst cause that limits the protection of all locks, as `status` has it. */
  readonly cause: Pick<ClusterProblem, 'answer' | 'headline' | 'why' | 'remedy'> | null;
  /** The lock's findings, as in `locks`, but without those that take a search of the cluster. */
  readonly findings: readonly LockFinding[];
  /** The thefts that pass now, by their cause. */
  readonly gaps: readonly ExplainedProtectionGap[];
  /** The writers that pass although `gaps` has no such theft; null: there are none. */
  readonly exception: string | null;
  /** The state of the holder's process, according to the cluster. */
  readonly holderProcess: HolderProcessState;
  /** The outlook for the lock if its holder died now, with the reason; null: nobody holds it, or that is not known. */
  readonly ifHolderDies: FailoverForecast | null;
  /** The command that frees the lock by hand. */
  readonly releaseCommand: string;
  /** The protection while lockwarden is down. `Unknown` if it could not be read. */
  readonly whileDown: ProtectionWhileWebhookIsDown['by'] | 'Unknown';
  /** Why an early takeover passes while lockwarden is down; null: it does not. */
  readonly gapWhileDown: ExplainedProtectionGap | null;
  /** The fences that reject late writes of an old leader; null: they may not be read. */
  readonly fences: readonly string[] | null;
  /** Problems of the configuration: fences with gaps, policies that are not in force, a holder that is locked out. */
  readonly faults: readonly string[];
  /** A message about all data that could not be read, or null. `limits` has the details. */
  readonly limit: string | null;
  readonly limits: readonly string[];
}

type AsExplained =
  | 'whileDown'
  | 'fences'
  | 'pod'
  | 'faults'
  | 'findings'
  | 'ifHolderDies'
  | 'isInstalled'
  | 'arePoliciesKnown';

export interface ExplanationInputs extends LockWithHolderProcess, Pick<LockExplanation, AsExplained> {
  readonly lock: LockRef;
  readonly now: Interval;
  readonly object: unknown;
  readonly leaseless: DurationlessLock | null;
  /** The user that the holder writes as, if it is known. */
  readonly account: Requester | null;
  /** The settings that hold for the lock. Null if it is excluded. */
  readonly effective: EffectivePolicy | null;
  readonly isJudgeKnown: boolean;
  readonly cause: ClusterProblem | null;
  readonly limits: readonly UnreadData[];
  /** Absent if the state of the installation is not known. */
  readonly protection?: Protection;
  readonly failure?: string;
  readonly gapWhileDown?: ProtectionGap | null;
  /** The candidate with the best chances. Default: somebody who is not exempt. */
  readonly thief?: Requester;
}

/** SOURCE: `mayWriteForHolder` in src/core/found-pod.ts */
const ofFoundPod =
  'the holder’s pod is known only by its name, so until the next change of holder, a client without a pod may act as the holder if it uses the same field manager';

const ofMissingRecord = `this holds only if its program writes the annotation ${leaderAnnotation}`;
const ofMissingDuration = 'it has no duration now, and this holds only if its next holder writes one';

export const builtInDefaultsSourceLabel = 'built-in defaults';

export function lockExplanationOf(subject: ExplanationInputs): LockExplanation {
  const { lock, state, effective, cause, limits } = subject;
  const { policies = [], conflicts = [] } = effective ?? {};
  const holder = lockRecordOf(state)?.holder ?? null;
  const { state: protection, gaps } = subject.protection ?? { state: 'Unknown' as const, gaps: [] };
  const { gapWhileDown = null, leaseless, object, account } = subject;
  return {
    lock: describeLock(lock),
    exists: state !== null,
    hasRecord: state !== null && state.reading.kind !== 'none',
    leaseless: leaseless && {
      ...durationlessLockHoldersOf(leaseless),
      abandoned: deadHolderPodReportsOf(leaseless).map(({ evidence, remedy }) => ({ evidence, remedy })),
    },
    holder,
    pod: subject.pod,
    isTakenByDesign: lock.kind === 'Lease' && hasApacheCamelLabel(object),
    neededPolicy: policyYamlForApacheCamelLock(lock, object, effective, account),
    unreadable: state?.reading.kind === 'unreadable' ? state.reading.why : null,
    whileDown: subject.whileDown,
    gapWhileDown: gapWhileDown && explainGap(gapWhileDown),
    holderProcess: subject.holderProcess,
    fences: subject.fences,
    faults: [...subject.faults, ...(effective === null ? [] : idleValuesOf(effective, lock))],
    ifHolderDies: subject.ifHolderDies,
    releaseCommand: releaseCommandLine(lock),
    limit: unreadDataWarningLines(limits).join('; ') || null,
    limits: limits.map(describeUnreadData),
    guarded: effective !== null,
    isInstalled: subject.isInstalled,
    policies: policies.map(describePolicy),
    arePoliciesKnown: subject.arePoliciesKnown,
    values: effective === null ? [] : valuesOf(effective),
    rules: effective === null ? [] : rulesOf(effective, lock),
    conflicts: conflicts.map(
      ({ field, between, winner }) =>
        `${field}: ${between.map(describePolicy).join(' and ')} disagree; what ${describePolicy(winner)} says holds`,
    ),
    takeover: effective !== null && subject.isJudgeKnown ? takeoverOf(subject, effective.settings) : null,
    protection,
    ...(subject.failure !== undefined && { failure: subject.failure }),
    cause: cause && { answer: cause.answer, headline: cause.headline, why: cause.why, remedy: cause.remedy },
    findings: subject.findings,
    gaps: gaps.map(explainGap),
    exception: protection === 'Enforcing' ? exceptionOf(subject) : null,
  };
}

function exceptionOf({ lock, state, effective, holderPod }: ExplanationInputs): string | null {
  const record = lockRecordOf(state);
  const pod = record?.holder == null ? null : holderPod;
  const { usernames = [], groups = [] } = effective?.settings.exempt ?? {};
  const exempt = [...usernames, ...groups];
  const exceptions = [
    ...(exempt.length === 0 ? [] : [`a policy exempts ${joinOrNone(exempt)}`]),
    ...(pod?.isFound === true ? [ofFoundPod] : []),
    ...(state === null && hasRecordInAnnotation(lock.kind) ? [ofMissingRecord] : []),
    ...(record !== null && record.leaseDurationMs === null ? [ofMissingDuration] : []),
  ];
  return exceptions.length === 0 ? null : exceptions.join('; and ');
}

function explainGap(gap: ProtectionGap): ExplainedProtectionGap {
  return { ...gap, ...describeProtectionGap(gap) };
}

const unjudged: readonly ProtectionGap['cause'][] = ['Suspended', 'NotCalled', 'NotSent'];

function valuesOf({
  settings,
  renewals,
  failurePolicy,
  deadHolder,
  sources,
}: EffectivePolicy): SettingValueWithSource[] {
  const { leaseDurationMs, candidates, exempt, conditions, note } = settings;
  // `profile` and `enforcement` are shown with the rules.
  const values: Record<Exclude<SingleValuedPolicyField, 'profile' | 'enforcement'> | 'conditions', string> = {
    tolerance: formatMsAsSeconds(settings.toleranceMs),
    leaseDuration: describeDurationBounds(leaseDurationMs),
    candidates: describeCandidates(candidates),
    deletion: settings.deletion,
    exempt: joinOrNone([...exempt.usernames, ...exempt.groups]),
    conditions: joinOrNone(conditions.map(({ name }) => name)),
    inspectRenewals: renewals,
    failurePolicy,
    deadHolder: describeDeadHolderSettings(deadHolder),
    message: note === '' ? 'none' : note,
  };
  return Object.entries(values).map(([field, value]) => ({
    name: field === 'inspectRenewals' ? 'renewals' : field,
    value,
    from: sources.get(field as PolicyFieldName) ?? builtInDefaultsSourceLabel,
  }));
}

function rulesOf(effective: EffectivePolicy, { kind }: LockRef): readonly RuleEnforcementWithSource[] {
  const { settings, sources, changedBy } = effective;
  return (Object.keys(settings.enforcement) as ViolationReason[]).map((reason) => {
    const { enforcement, need } = actualEnforcementOfRule(reason, effective, kind);
    return {
      reason,
      enforcement,
      from: sources.get(`rules[${reason}]`) ?? changedBy?.get(reason) ?? builtInDefaultsSourceLabel,
      ...(need && { needs: need.setting }),
    };
  });
}

/** The values that a policy sets for this lock, and that do not do what they say. */
function idleValuesOf(effective: EffectivePolicy, { kind, namespace }: LockRef): readonly string[] {
  const { settings, sources } = effective;
  const rules = (Object.keys(settings.enforcement) as ViolationReason[]).flatMap((reason) => {
    const { need } = actualEnforcementOfRule(reason, effective, kind);
    const isByProfile =
      need?.isMinor !== true &&
      settings.enforcement[reason] === 'Deny' &&
      compatibleEnforcementProfile[reason] !== 'Deny';
    const source = sources.get(`rules[${reason}]`) ?? (isByProfile ? sources.get('profile') : undefined);
    return source === undefined || need === null ? [] : `${source}: ${describeRequiredSetting(reason, need)}`;
  });
  const fixed = (['inspectRenewals', 'failurePolicy'] as const).flatMap((field) => {
    const source = isExcludedNamespace(namespace) ? sources.get(field) : undefined;
    return source === undefined
      ? []
      : `${source}: \`${field}\` has no effect in ${namespace}, which never waits for lockwarden`;
  });
  return [...rules, ...fixed];
}

/** Judges a takeover like a replica that has observed no renewals, and knows only the object, tombstone and holder process. */
function takeoverOf(subject: ExplanationInputs, configured: Settings): ExplainedTakeover {
  const {
    lock,
    memory,
    now,
    tombstone,
    holderPod,
    protection,
    thief = simulatedPodRequester('thief', ''),
  } = subject;
  const holderProcess = processForTakeover(subject);
  if (protection?.state === 'FailingClosed')
    return {
      outcome: 'Deny',
      messages: ['its policy fails closed, and lockwarden does not answer'],
      onlyIf: [],
    };
  const passesUnjudged = protection?.gaps.some(
    ({ cause, ways }) => unjudged.includes(cause) && ways.includes('Take'),
  );
  const settings = passesUnjudged === true ? suspendedSettings(configured) : configured;
  const write = simulatedTakeoverWrite({ lock, memory, now }, thief);
  const bindings = { ...emptyDecisionFacts.bindings, holderPod, takenBy: holderPod, holderProcess };
  const facts = { ...emptyDecisionFacts, serverNow: now, tombstone, bindings };
  const { outcome, violations } = decide(write, facts, overriddenSettings(settings, noRequirements));
  const warns = violations[0]?.enforcement === 'Warn';
  const isFree = lockRecordOf(write.before)?.holder == null;
  return {
    outcome: outcome === 'Deny' ? outcome : warns ? 'Warn' : isFree ? 'Free' : outcome,
    messages: violations.filter(({ enforcement }) => enforcement !== 'Audit').map(({ message }) => message),
    onlyIf: [...new Set(floorAndOwnSettings(settings).flatMap(requirementsOf))],
  };
}

/** A pod that completed and left its lock held on purpose has not died, so its lock cannot be taken early. */
function processForTakeover({
  state,
  holderProcess,
  holderReport = null,
}: ExplanationInputs): HolderProcessState {
  const tenancy = state && holderAcquireAndRenewTimesOf(state);
  const isLeftHeld =
    tenancy !== null && holderReport !== null && podCompletedLeavingLockHeld(holderReport, tenancy);
  return isLeftHeld && holderProcess === 'ended' ? 'unknown' : holderProcess;
}

/** The next candidate is unknown, so the policy's requirements for it are listed instead of evaluated. */
const noRequirements: Pick<Settings, 'candidates' | 'conditions' | 'leaseDurationMs'> = {
  candidates: { usernames: null, holder: 'Any', holderCondition: null },
  conditions: [],
  leaseDurationMs: { min: null, max: null },
};

function requirementsOf({ candidates, conditions, leaseDurationMs, enforcement }: Settings): string[] {
  const { usernames, holder, holderCondition } = candidates;
  const lease = describeDurationBounds(leaseDurationMs);
  const requirements: readonly (readonly [ViolationReason, string | false])[] = [
    [
      'CandidateNotAllowed',
      usernames !== null && `its ServiceAccount is one of: ${describeServiceAccounts(usernames)}`,
    ],
    ['HolderMismatch', holder === 'PodName' && 'its identity is the name of its pod'],
    ['HolderMismatch', holder === 'PodNamePrefix' && 'its identity begins with the name of its pod'],
    ['HolderMismatch', holderCondition !== null && 'candidates.holderExpression is true'],
    ['LeaseDurationOutOfBounds', lease !== 'any' && `its lease is ${lease}`],
    ...conditions.map(({ name }) => ['ConditionNotMet', `the condition \`${name}\` is met`] as const),
  ];
  return requirements.flatMap(([reason, text]) => (text && enforcement[reason] === 'Deny' ? text : []));
}
