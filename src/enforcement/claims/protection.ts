/**
 * Answers what happens to a theft of a lock now, by trying each known way to steal it (`thefts.ts`). Pure.
 *
 * INVARIANT: every report of protection comes from here: `status`, `explain`, `locks`, the page, the metrics and the conditions of policies.
 */
import { emptyDecisionFacts } from '../../core/facts.ts';
import { serviceAccountOf, isExempt } from '../../core/identity.ts';
import { hasRecordInAnnotation, type LockRef, type Requester } from '../../core/lock.ts';
import { builtInDefaults, type Settings } from '../../core/settings.ts';
import type { SharedLockFacts } from '../../core/shared-facts.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { holderPodOf, type ObservedLeadershipTerm } from '../../core/stored.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { conditionDependsOnRequester } from '../../policy/policy.ts';
import {
  describeFailure,
  whySettingsMayBeStale,
  failedTaskTraitsOf,
  type ReplicaTaskFailure,
} from './failures.ts';
import { whyTheftPassed, type ProtectionGapCause, type ProtectionGap } from './gaps.ts';
import {
  simulateTheft,
  holderClockLagMs,
  isTheftTargetHeld,
  lacksManagedFields,
  managedFieldsStrippingTheft,
  mayTakeOverAfterExpiry,
  simulatedPodRequester,
  standInDecisionOnTakeover,
  victimLockRecordOf,
  theftMethodsFor,
  type TheftAttempt,
  type TheftTarget,
  type TheftMethod,
} from './thefts.ts';

/** Each state with its name and meaning for people. The keys are public: JSON, metric labels and reasons of conditions have them. */
export const protectionStates = {
  Enforcing: ['protected', 'every theft is rejected'],
  Partial: ['partly protected', 'an early takeover is rejected, but a theft in two steps passes'],
  WarningOnly: ['warning only', 'a theft passes with a warning'],
  AuditOnly: ['audit only', 'a theft passes, and is recorded'],
  Suspended: ['suspended', 'a theft passes until lockwarden is resumed'],
  StandInOnly: [
    'stand-in only',
    'the API server rejects an early takeover by itself, but not a release or a deletion',
  ],
  FailingClosed: [
    'failing closed',
    'every takeover is rejected, also an honest one, until lockwarden answers',
  ],
  Nothing: ['not protected', 'a theft passes'],
} as const;

export type ProtectionState = keyof typeof protectionStates;

/** The number of locks in each state. */
export type ProtectionCounts = Record<ProtectionState, number>;

export const protectionStatesInOrder = Object.keys(protectionStates) as readonly ProtectionState[];

/** The state of an installation, as far as it decides about protection. It comes from the objects that are installed. */
export interface InstallationState {
  /**
   * The state of the webhook. `called`: a canary has just proven that API servers call it. `silent`: it is registered, but there is no such
   * proof. `absent`: it is not registered.
   */
  readonly webhook: 'called' | 'silent' | 'absent';
  /** Whether some calls may reach a replica although the webhook is `silent`, as through another API server. */
  readonly isPartlyCalled?: boolean;
  readonly isSuspended: boolean;
  /** The failure policy of the webhook entries that select a lock; null: none does. */
  readonly failurePolicyFor: (lock: LockRef) => EffectivePolicy['failurePolicy'] | null;
  /** The stand-in's settings for a lock; null: it does not cover the lock. */
  readonly standInFor: (lock: LockRef) => Pick<Settings, 'toleranceMs' | 'exempt'> | null;
  readonly isStandInAwake: boolean;
  /** The clocks of API servers differ by at least this much. Absent if they agree. */
  readonly clockSkewMs?: number;
  /** Whether the watch of Leases stays behind at any replica. */
  readonly isViewStale?: boolean;
  /** The tasks that fail at any replica. */
  readonly failures?: readonly ReplicaTaskFailure[];
}

export interface Protection {
  readonly state: ProtectionState;
  /** The ways to steal the lock that would pass, grouped by cause. Every other way is rejected. */
  readonly gaps: readonly ProtectionGap[];
}

/**
 * How well a lock is protected now, and which thefts would pass.
 *
 * @param settings null if the lock is excluded
 */
export function protectionOf(
  installation: InstallationState,
  target: TheftTarget,
  settings: Settings | null,
): Protection {
  const open = (state: ProtectionState, cause: ProtectionGapCause): Protection => ({
    state,
    gaps: [{ cause, ways: theftMethodsFor(target.lock), subjects: [] }],
  });
  if (installation.isSuspended)
    return settings ? open('Suspended', 'Suspended') : open('Nothing', 'NotGuarded');
  if (installation.webhook === 'called') {
    if (settings === null) return open('Nothing', 'NotGuarded');
    if (installation.failurePolicyFor(target.lock) === null) return open('Nothing', 'NotSent');
    if ((target.memory.stored?.state.reading.kind ?? 'record') !== 'record')
      return open('Nothing', 'NoRecord');
    const isInDoubt = (installation.clockSkewMs ?? 0) > settings.toleranceMs;
    if (isInDoubt && settings.enforcement.PrematureTakeover === 'Deny')
      return open('WarningOnly', 'ClocksDiffer');
    return withFailures(protectionWhileWebhookIsCalled(target, settings), target.lock, installation);
  }
  const { by } = protectionWhileWebhookIsDown(installation, target, settings);
  if (by === 'Closed') {
    // A failure policy rejects only the calls that fail. A thief can try again until a replica judges its write.
    const judged =
      installation.isPartlyCalled && protectionOf({ ...installation, webhook: 'called' }, target, settings);
    return judged && judged.gaps.length > 0 ? judged : { state: 'FailingClosed', gaps: [] };
  }
  if (by === 'Nothing' || !installation.isStandInAwake)
    return open('Nothing', settings ? 'NotCalled' : 'NotGuarded');
  const ways = theftMethodsFor(target.lock).filter((way) => way !== 'Take');
  return { state: 'StandInOnly', gaps: [{ cause: 'NotCalled', ways, subjects: [] }] };
}

/** Why the states that `protectionOf` derives from the settings may be wrong; null if they are certain. */
export function whyProtectionIsUncertain({
  isSuspended,
  webhook,
  failures,
}: InstallationState): string | null {
  return webhook === 'called' && !isSuspended ? whySettingsMayBeStale(failures) : null;
}

/** The thefts that a replica rejects only if it knows which pod holds the lock, that this pod runs, and who made the first step. */
const waysThatNeedFacts: readonly TheftMethod[] = ['EmptyAndTake', 'ShortenAndTake', 'DeleteAndCreate'];

const staleView: ReplicaTaskFailure = {
  replica: '',
  task: 'LeaseWatch',
  reason: 'the watch is behind what is stored',
};

/**
 * Lowers a lock's protection while a task of a replica fails. Nobody can tell which facts that replica lacks, so every theft whose
 * rejection needs a fact counts as possible.
 */
function withFailures(
  protection: Protection,
  { kind }: LockRef,
  { failures = [], isViewStale = false }: InstallationState,
): Protection {
  const failure = (isViewStale ? [...failures, staleView] : failures).find((each) =>
    failedTaskTraitsOf(each).opens?.includes(kind),
  );
  if (failure === undefined || (protection.state !== 'Enforcing' && protection.state !== 'Partial'))
    return protection;
  // The failure may be why the holder's pod is not known, and the advice to change its identity would then be wrong.
  const others = protection.gaps.filter(({ cause }) => cause !== 'HolderUnknown');
  const unknown = protection.gaps.find(({ cause }) => cause === 'HolderUnknown')?.ways ?? [];
  const ways = [...new Set([...waysThatNeedFacts, ...unknown])];
  return {
    state: 'Partial',
    gaps: [...others, { cause: 'ReplicaFails', ways, subjects: [describeFailure(failure)] }],
  };
}

/**
 * The protection of a lock whose program writes no lease duration, where `protectionOf` assumes that the next holder writes one. A Lease
 * that fails closed cannot change hands, with or without a duration.
 */
export function protectionWithoutLeaseDuration(lock: LockRef, protection: Protection): Protection {
  if (!hasRecordInAnnotation(lock.kind) && protection.state === 'FailingClosed') return protection;
  return { state: 'Nothing', gaps: [{ cause: 'Untimed', ways: theftMethodsFor(lock), subjects: [] }] };
}

/**
 * A cached result of the simulated thefts, with its inputs. `rest` joins the small inputs into a short text, because every lock has such an
 * entry.
 */
interface Trial {
  readonly settings: Settings;
  readonly known: SharedLockFacts;
  readonly rest: string;
  readonly result: Protection;
}

/** The cached results. A lock's term stays the same object while its holder renews, so the thefts are simulated once for each holder. */
const tried = new WeakMap<ObservedLeadershipTerm, Trial>();
const enforcing: Protection = { state: 'Enforcing', gaps: [] };

/** The protection of a lock whose writes reach a replica. */
export function protectionWhileWebhookIsCalled(target: TheftTarget, settings: Settings): Protection {
  const { stored, known } = target.memory;
  // The result for a record without a renew time may change with time.
  if (
    stored === null ||
    (stored.holder !== null &&
      stored.renewTime === null &&
      lockRecordOf(stored.state)?.leaseDurationMs != null)
  )
    return tryAll(target, settings);
  const { holder, leaseDurationMs, renewTime } = victimLockRecordOf(target);
  const flags = [
    holder === stored.holder,
    renewTime === null,
    lacksManagedFields(target),
    stored.state.terminating,
  ];
  const rest = [target.holder?.username, target.holderProcess, leaseDurationMs, ...flags.map(Number)].join();
  const earlier = tried.get(stored.term);
  if (earlier?.settings === settings && earlier.known === known && earlier.rest === rest)
    return earlier.result;
  const result = tryAll(target, settings);
  tried.set(stored.term, { settings, known, rest, result });
  return result;
}

function tryAll(target: TheftTarget, settings: Settings): Protection {
  const thief = likeliestThiefOf(target, settings);
  const passing = (ways: readonly TheftMethod[]) =>
    ways
      .map((way) => ({ way, ...attemptAsCandidate(way, target, settings, thief) }))
      .filter(({ isRejected }) => !isRejected);
  const usual = passing(theftMethodsFor(target.lock));
  const passed = (usual.length > 0 ? usual : passing([managedFieldsStrippingTheft])).map((each) => ({
    ...each,
    ...whyTheftPassed(each, target, settings, thief),
  }));
  const [first] = passed;
  if (first === undefined) return enforcing;
  const gaps = [...Map.groupBy(passed, ({ cause }) => cause)].map(([cause, all]) => ({
    cause,
    ways: all.map(({ way }) => way),
    subjects: [...new Set(all.flatMap(({ subjects }) => subjects))],
  }));
  if (first.way !== 'Take') return { state: 'Partial', gaps };
  const strictest = first.decisions[0]?.violations[0]?.enforcement;
  return {
    state: strictest === undefined ? 'Nothing' : strictest === 'Warn' ? 'WarningOnly' : 'AuditOnly',
    gaps,
  };
}

/**
 * Simulates a theft by an ordinary candidate, which meets the policy's requirements for candidates whatever its made-up name is. A
 * condition counts only if it does not ask who writes, and lets the same thief take the lock after the lease has expired.
 */
function attemptAsCandidate(
  way: TheftMethod,
  target: TheftTarget,
  settings: Settings,
  thief: Requester,
): TheftAttempt {
  const { candidates, leaseDurationMs } = builtInDefaults;
  const plain = { ...settings, candidates, leaseDurationMs, conditions: [], floors: [] };
  const result = simulateTheft(way, target, plain, thief);
  if (result.isRejected || settings.conditions.length === 0) return result;
  const conditions = settings.conditions.filter(
    (condition) =>
      !conditionDependsOnRequester(condition) &&
      mayTakeOverAfterExpiry(target, { ...plain, conditions: [condition] }, thief),
  );
  return simulateTheft(way, target, { ...plain, conditions }, thief);
}

/** Whether a lock's protection depends on the holder's ServiceAccount (`Target.holder`), which takes a request to find out. */
export function exemptsAnyServiceAccount({ exempt }: Pick<Settings, 'exempt'>): boolean {
  return exempt.usernames.some((username) => username.startsWith('system:serviceaccount:'));
}

/**
 * The candidate with the best chance to steal the lock. Candidates are the other pods of the holder's ServiceAccount, and those that a
 * policy names. If the holder's ServiceAccount is not known, it may be any in its namespace.
 */
export function likeliestThiefOf(
  target: TheftTarget,
  { exempt, candidates }: Pick<Settings, 'exempt' | 'candidates'>,
): Requester {
  const { stored, known } = target.memory;
  const holder = isTheftTargetHeld(target) ? (target.holder ?? null) : null;
  const pod = stored && holderPodOf(stored, known.asserted);
  const { namespace } = pod ?? target.lock;
  // Pods of one workload differ in the end of their names.
  const sibling = pod === null ? 'thief' : `${pod.name.slice(0, -1)}${pod.name.endsWith('2') ? 4 : 2}`;
  const asThief = (username: string): Requester => simulatedPodRequester(username, sibling);
  const peers =
    holder === null
      ? exempt.usernames.map(asThief).filter((each) => serviceAccountOf(each)?.namespace === namespace)
      : [{ ...asThief(holder.username), groups: holder.groups }];
  const ordinary = asThief(`system:serviceaccount:${namespace}:-`);
  const all = [...(candidates.usernames?.map(asThief) ?? peers), ordinary];
  return all.find((each) => isExempt(each, exempt)) ?? all[0] ?? ordinary;
}

/** A description of each kind of protection while lockwarden is down. The keys are public. */
export const outageProtectionDescriptions = {
  Switch: 'the stand-in rejects early takeovers, and an expired lock can be taken',
  Closed: 'a policy fails closed, so the lock does not change hands at all',
  Nothing: 'whoever may write the lock may take it',
} as const;

export interface ProtectionWhileWebhookIsDown {
  readonly by: keyof typeof outageProtectionDescriptions;
  /**
   * Why an early takeover passes. Where the stand-in protects the lock (`Switch`), it passes only for some users or near the end of the
   * lease.
   */
  readonly gap: ProtectionGap | null;
}

/** The protection that is left if no replica answers. */
export function protectionWhileWebhookIsDown(
  installation: InstallationState,
  target: TheftTarget,
  settings: Settings | null,
): ProtectionWhileWebhookIsDown {
  const gap = (cause: ProtectionGapCause, subjects: readonly string[] = []): ProtectionGap => ({
    cause,
    ways: ['Take'],
    subjects,
  });
  if (installation.isSuspended) return { by: 'Nothing', gap: gap('Suspended') };
  // The updates of a lock without stamps always fail open, because its renewals cannot be recognised.
  const failsClosed = installation.failurePolicyFor(target.lock) === 'Fail';
  if (failsClosed)
    return lacksManagedFields(target) ? { by: 'Nothing', gap: gap('NoStamps') } : { by: 'Closed', gap: null };
  const installed = installation.standInFor(target.lock);
  if (installed === null) return { by: 'Nothing', gap: gap('NoStandIn') };
  const asInstalled = { ...builtInDefaults, ...installed };
  const thief = likeliestThiefOf(target, {
    ...asInstalled,
    candidates: (settings ?? builtInDefaults).candidates,
  });
  const decision = standInDecisionOnTakeover(target, asInstalled, thief);
  if (decision.outcome === 'Allow') {
    const { cause, subjects } = whyTheftPassed(
      { decisions: [decision], bindings: emptyDecisionFacts.bindings },
      target,
      asInstalled,
      thief,
    );
    const isByClock = (cause === 'ShortLease' || cause === 'Tolerance') && holderClockLagMs(target) > 0;
    return { by: 'Nothing', gap: isByClock ? gap('SlowClock') : gap(cause, subjects) };
  }
  const milder = settings === null ? [] : milderThan(settings, installed);
  return { by: 'Switch', gap: milder.length === 0 ? null : gap('MilderStandIn', milder) };
}

function milderThan(
  wanted: Settings,
  { toleranceMs, exempt }: Pick<Settings, 'toleranceMs' | 'exempt'>,
): readonly string[] {
  const exempted = [
    ...exempt.usernames.filter((each) => !wanted.exempt.usernames.includes(each)),
    ...exempt.groups.filter((each) => !wanted.exempt.groups.includes(each)),
  ];
  const tolerance = toleranceMs > wanted.toleranceMs ? [`a tolerance of ${toleranceMs / 1_000}s`] : [];
  return [...tolerance, ...exempted.map((each) => `${each} is exempt`)];
}

export function emptyProtectionCounts(): ProtectionCounts {
  return Object.fromEntries(protectionStatesInOrder.map((state) => [state, 0])) as ProtectionCounts;
}

/** The counts in words, such as `12 protected, 1 audit only`. Empty if there are no locks. */
export function describeProtectionCounts(counts: ProtectionCounts): string {
  return protectionStatesInOrder
    .filter((state) => counts[state] > 0)
    .map((state) => `${counts[state]} ${protectionStates[state][0]}`)
    .join(', ');
}
