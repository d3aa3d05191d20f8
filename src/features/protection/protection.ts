/**
 * Works out how well a lock is protected now, by simulating each known way to steal it (`thefts.ts`). Pure.
 *
 * INVARIANT: every report of protection comes from here: the commands `status`, `explain` and `locks`, the web page, the metrics and the
 * conditions of policies.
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
} from '../../webhook/replica/tasks.ts';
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

/**
 * Each level of protection that a lock can have, with its name and meaning for people. The keys are public API: they appear in JSON output,
 * metric labels and the reasons of conditions.
 */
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

export type ProtectionCounts = Record<ProtectionState, number>;

export const protectionStatesInOrder = Object.keys(protectionStates) as readonly ProtectionState[];

/** The facts about an installation that decide how well locks are protected, derived from its objects in the cluster. */
export interface InstallationState {
  /**
   * The state of the webhook. `called`: a dry-run theft has just proven that API servers call it. `silent`: it is registered, but there is
   * no such proof. `absent`: it is not registered.
   */
  readonly webhook: 'called' | 'silent' | 'absent';
  /** Whether some calls may reach a replica although the webhook is not proven to work, as through another API server. */
  readonly isPartlyCalled?: boolean;
  readonly isSuspended: boolean;
  /** The failure policy of the webhooks that select a lock; null if no webhook selects it. */
  readonly failurePolicyFor: (lock: LockRef) => EffectivePolicy['failurePolicy'] | null;
  /** The stand-in's settings for a lock; null: it does not cover the lock. */
  readonly standInFor: (lock: LockRef) => Pick<Settings, 'toleranceMs' | 'exempt'> | null;
  readonly isStandInAwake: boolean;
  /** A lower bound on the difference between the clocks of the API servers. Absent if the clocks agree. */
  readonly clockSkewMs?: number;
  /** Whether any replica's watch of Leases keeps lagging behind what is stored. */
  readonly isViewStale?: boolean;
  /** The tasks, such as watches and pod lookups, that currently fail at any replica. */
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
    // `failurePolicy: Fail` rejects only the calls that fail. If some calls get through, a thief can retry until a replica checks its
    // write, so the lock is no better protected than with a working webhook.
    const judged =
      installation.isPartlyCalled && protectionOf({ ...installation, webhook: 'called' }, target, settings);
    return judged && judged.gaps.length > 0 ? judged : { state: 'FailingClosed', gaps: [] };
  }
  if (by === 'Nothing' || !installation.isStandInAwake)
    return open('Nothing', settings ? 'NotCalled' : 'NotGuarded');
  const ways = theftMethodsFor(target.lock).filter((way) => way !== 'Take');
  return { state: 'StandInOnly', gaps: [{ cause: 'NotCalled', ways, subjects: [] }] };
}

/** Why the reported protection of locks may be wrong: a replica may have outdated policies. Null if there is no such doubt. */
export function whyProtectionIsUncertain({
  isSuspended,
  webhook,
  failures,
}: InstallationState): string | null {
  return webhook === 'called' && !isSuspended ? whySettingsMayBeStale(failures) : null;
}

/**
 * The thefts that first release, shorten or delete a lock, and then take it. A replica rejects them only if it knows which pod holds the
 * lock, that this pod runs, and who made the first write.
 */
const waysThatNeedFacts: readonly TheftMethod[] = ['EmptyAndTake', 'ShortenAndTake', 'DeleteAndCreate'];

const staleView: ReplicaTaskFailure = {
  replica: '',
  task: 'LeaseWatch',
  reason: 'the watch is behind what is stored',
};

/**
 * Lowers a lock's reported protection while a watch, a pod lookup or the exchange between replicas fails. Nobody can tell what the failing
 * replica has missed, so every theft whose rejection needs knowledge of the holder's pod counts as possible.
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
  // The failed task may be why the replica does not know the holder's pod. So the cause `HolderUnknown` is not reported: its advice to
  // change the holder's identity would be wrong.
  const others = protection.gaps.filter(({ cause }) => cause !== 'HolderUnknown');
  const unknown = protection.gaps.find(({ cause }) => cause === 'HolderUnknown')?.ways ?? [];
  const ways = [...new Set([...waysThatNeedFacts, ...unknown])];
  return {
    state: 'Partial',
    gaps: [...others, { cause: 'ReplicaFails', ways, subjects: [describeFailure(failure)] }],
  };
}

/**
 * Corrects the reported protection of a lock whose program is known to write no lease duration; the simulation assumes that the next holder
 * writes one. A Lease that fails closed stays protected, because it cannot change hands with or without a duration.
 */
export function protectionWithoutLeaseDuration(lock: LockRef, protection: Protection): Protection {
  if (!hasRecordInAnnotation(lock.kind) && protection.state === 'FailingClosed') return protection;
  return { state: 'Nothing', gaps: [{ cause: 'Untimed', ways: theftMethodsFor(lock), subjects: [] }] };
}

/**
 * A cached result of simulating the thefts of one lock, with the inputs of that simulation. `rest` joins the small inputs into one short
 * string to save memory, because every lock has such a result.
 */
interface Trial {
  readonly settings: Settings;
  readonly known: SharedLockFacts;
  readonly rest: string;
  readonly result: Protection;
}

/**
 * The cached results of simulated thefts, by leadership term. The term's object stays the same while its holder renews, so the thefts are
 * simulated once for each holder.
 */
const tried = new WeakMap<ObservedLeadershipTerm, Trial>();
const enforcing: Protection = { state: 'Enforcing', gaps: [] };

export function protectionWhileWebhookIsCalled(target: TheftTarget, settings: Settings): Protection {
  const { stored, known } = target.memory;
  // The result is not cached for a missing lock, nor for a held lock without a renew time, whose protection may change as time passes.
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
 * Simulates a theft by an ordinary candidate, which is assumed to meet the policy's requirements for candidates whatever its made-up name
 * is. A policy's CEL condition counts as protection only if it ignores who writes, and would let the same thief take the lock after the
 * lease has expired.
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

/**
 * Whether a policy exempts any ServiceAccount. Only then does a lock's protection depend on the holder's ServiceAccount, which takes an API
 * request to find out.
 */
export function exemptsAnyServiceAccount({ exempt }: Pick<Settings, 'exempt'>): boolean {
  return exempt.usernames.some((username) => username.startsWith('system:serviceaccount:'));
}

/**
 * The candidate with the best chance to steal the lock: an exempt one if there is any. Candidates are the users that a policy names as
 * such, or else the other pods of the holder's ServiceAccount. If that ServiceAccount is not known, it may be any in the holder's
 * namespace.
 */
export function likeliestThiefOf(
  target: TheftTarget,
  { exempt, candidates }: Pick<Settings, 'exempt' | 'candidates'>,
): Requester {
  const { stored, known } = target.memory;
  const holder = isTheftTargetHeld(target) ? (target.holder ?? null) : null;
  const pod = stored && holderPodOf(stored, known.asserted);
  const { namespace } = pod ?? target.lock;
  // Makes up the name of another pod of the holder's workload. Such pods differ only in the end of their names.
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

/** The ways in which a lock can be protected while lockwarden is down; `Switch` is the stand-in. The keys are public API. */
export const outageProtectionDescriptions = {
  Switch: 'the stand-in rejects early takeovers, and an expired lock can be taken',
  Closed: 'a policy fails closed, so the lock does not change hands at all',
  Nothing: 'whoever may write the lock may take it',
} as const;

export interface ProtectionWhileWebhookIsDown {
  readonly by: keyof typeof outageProtectionDescriptions;
  /**
   * Why an early takeover passes while lockwarden is down; null if none does. Where the stand-in protects the lock, a takeover passes only
   * for some users or near the end of the lease.
   */
  readonly gap: ProtectionGap | null;
}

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
  // Updates of a lock without managedFields always fail open, because the match conditions cannot recognise its renewals.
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

/** The counts of locks in words, such as `12 protected, 1 audit only`. Empty if there are no locks. */
export function describeProtectionCounts(counts: ProtectionCounts): string {
  return protectionStatesInOrder
    .filter((state) => counts[state] > 0)
    .map((state) => `${counts[state]} ${protectionStates[state][0]}`)
    .join(', ');
}
