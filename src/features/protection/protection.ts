/**
 * Works out how well a lock is protected now, by simulating each known way to steal it (`thefts.ts`). Pure.
 *
 * INVARIANT: every report of protection comes from here: the commands `status`, `explain` and `locks`, the web page, the metrics and the
 * conditions of policies.
 */
import { emptyDecisionFacts } from '../../core/facts.ts';
import { serviceAccountOf, isExempt } from '../../core/holder/identity.ts';
import { hasElectionLease } from '../../core/holder/running-election.ts';
import { hasRecordInAnnotation, type LockRef, type Requester } from '../../core/lock.ts';
import { builtInDefaults, type Settings } from '../../core/settings.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import { noRequirements } from '../../policy/values.ts';
import {
  describeFailure,
  whySettingsMayBeStale,
  taskTraitsOf,
  type ReplicaTaskFailure,
} from '../../webhook/replica/tasks.ts';
import { describeSuspension, type NamespaceSuspensions } from '../../webhook/judge/suspension.ts';
import { setInLruMap } from '../../general/lru.ts';
import { holderCharactersMax } from '../stand-in/provable-thefts.ts';
import type { TheftSettings } from '../stand-in/theft-table.ts';
import { whyTheftPassed, type ProtectionGapCause, type ProtectionGap } from './gaps.ts';
import {
  isBlankLock,
  lastHeldOf,
  lastHolderOf,
  victimRecordOf,
  withLastHolder,
  withoutPreInstallLease,
} from './last-holder.ts';
import { likenessOf } from './likeness.ts';
import {
  anonymousAccount,
  simulateTheft,
  holderClockLagMs,
  isTheftTargetHeld,
  keeperOf,
  lacksManagedFields,
  stampRemovalTheft,
  mayTakeExpired,
  personWithKubectl,
  programWithKubeconfig,
  simulatedPodRequester,
  standInDecisionOf,
  theftMethodsFor,
  type TheftAttempt,
  type TheftTarget,
  type TheftMethod,
} from './thefts.ts';

/**
 * Each state with its name and meaning for people. The keys are public API: they appear in JSON output, metric labels and the reasons of
 * conditions.
 */
export const protectionStates = {
  Enforcing: ['protected', 'a theft is rejected until the lease is about to expire'],
  Partial: ['partly protected', 'an early takeover is rejected, but a theft in two steps passes'],
  WarningOnly: ['warning only', 'a theft passes with a warning'],
  AuditOnly: ['audit only', 'a theft passes, and is recorded'],
  Suspended: ['suspended', 'a theft passes until the suspension ends'],
  StandInOnly: [
    'stand-in only',
    'the API server rejects an early takeover by itself, but a theft in two steps can pass',
  ],
  FailingClosed: [
    'failing closed',
    'every takeover is rejected, also an honest one, until lockwarden answers',
  ],
  Nothing: ['not protected', 'a theft passes'],
} as const;

export type ProtectionState = keyof typeof protectionStates;

export type ProtectionCounts = Record<ProtectionState, number>;

export const protectionOrder = Object.keys(protectionStates) as readonly ProtectionState[];

/** The facts about an installation that decide how well locks are protected. */
export interface InstallationState {
  /**
   * The state of the webhook. `called`: a probe or the heartbeat proves that API servers call it. `silent`: it is registered, but there is
   * no such proof. `absent`: it is not registered.
   */
  readonly webhook: 'called' | 'silent' | 'absent';
  /** Whether some calls may reach a replica although the webhook is not proven to work, as through another API server. */
  readonly isPartlyCalled?: boolean;
  /** Whether the whole cluster is suspended. */
  readonly isSuspended: boolean;
  readonly suspendedNamespaces?: NamespaceSuspensions | undefined;
  /** When the webhook was registered, in Unix milliseconds. */
  readonly installedAtMs?: number;
  /** The failure policy of the webhooks that select a lock. Null if none does. */
  readonly failurePolicyFor: (lock: LockRef) => EffectivePolicy['failurePolicy'] | null;
  /** The stand-in's settings for a lock. Null if it does not cover the lock. */
  readonly standInFor: (lock: LockRef) => (TheftSettings & { readonly shortening?: boolean }) | null;
  /**
   * A lock's settings in the webhook that fails closed for provable thefts. Absent if the configuration could not be read or understood.
   */
  readonly theftWebhookFor?: InstallationState['standInFor'] | undefined;
  /** Whether the stand-in's policy covers the lock, but its binding does not. */
  readonly isUnbound?: (lock: LockRef) => boolean;
  readonly isStandInAwake: boolean;
  /** A lower bound for how far the clocks of the API servers differ. Absent if they agree. */
  readonly clockSkewMs?: number;
  /** Whether any replica's watch of Leases keeps lagging behind what is stored. */
  readonly isViewStale?: boolean;
  /** The tasks, such as watches and pod lookups, that fail at any replica now. */
  readonly failures?: readonly ReplicaTaskFailure[];
}

export function isSuspendedIn(installation: InstallationState, namespace: string): boolean {
  return suspensionGapIn(installation, namespace) !== null;
}

/** The cause of the gap that a suspension leaves in a namespace. Null if it is not suspended. */
function suspensionGapIn(
  installation: InstallationState,
  namespace: string,
): Omit<ProtectionGap, 'ways'> | null {
  if (installation.isSuspended) return { cause: 'Suspended', subjects: [] };
  const suspension = installation.suspendedNamespaces?.get(namespace);
  if (suspension === undefined) return null;
  return { cause: 'NamespaceSuspended', subjects: [namespace, describeSuspension(suspension)] };
}

export interface Protection {
  readonly state: ProtectionState;
  /** The thefts that would pass, by cause. All others are rejected. */
  readonly gaps: readonly ProtectionGap[];
}

/**
 * How well a lock is protected now, in this state of the installation.
 * @param settings null if the lock is excluded
 */
export function protectionOf(
  installation: InstallationState,
  target: TheftTarget,
  settings: Settings | null,
): Protection {
  const openToAll = (state: ProtectionState, cause: ProtectionGapCause): Protection => ({
    state,
    gaps: [{ cause, ways: theftMethodsFor(target.lock), subjects: [] }],
  });
  const suspended = suspensionGapIn(installation, target.lock.namespace);
  if (suspended !== null) {
    if (settings === null) return openToAll('Nothing', 'NotGuarded');
    return { state: 'Suspended', gaps: [{ ...suspended, ways: theftMethodsFor(target.lock) }] };
  }
  if (installation.webhook === 'called') {
    if (settings === null) return openToAll('Nothing', 'NotGuarded');
    if (installation.failurePolicyFor(target.lock) === null) return openToAll('Nothing', 'NotSent');
    if ((target.memory.stored?.state.reading.kind ?? 'record') !== 'record')
      return openToAll('Nothing', 'NoRecord');
    if (isBlankLock(target)) return openToAll('Nothing', 'Untimed');
    const isInDoubt = (installation.clockSkewMs ?? 0) > settings.toleranceMs;
    if (isInDoubt && settings.enforcement.PrematureTakeover === 'Deny')
      return openToAll('WarningOnly', 'ClocksDiffer');
    const protection = protectionWhileCalled(
      withoutPreInstallLease(target, installation.installedAtMs),
      settings,
    );
    return withFailures(protection, target.lock, installation);
  }
  const { by } = protectionWhileDown(installation, target, settings);
  if (by === 'Closed') {
    // `Fail` rejects only the calls that fail. If some get through, a thief can retry until a replica checks its write, so the lock is no
    // better protected than with a working webhook.
    if (installation.isPartlyCalled) {
      const ifCalled = protectionOf({ ...installation, webhook: 'called' }, target, settings);
      if (ifCalled.gaps.length > 0) return ifCalled;
    }
    return { state: 'FailingClosed', gaps: [] };
  }
  const standInRejects = by === 'Switch' && installation.isStandInAwake;
  if (!standInRejects && !rejectsAtOnce(installation, target, settings))
    return openToAll('Nothing', settings ? 'NotCalled' : 'NotGuarded');
  const ways = theftMethodsFor(target.lock).filter((way) => way !== 'Take');
  return { state: 'StandInOnly', gaps: [{ cause: 'NotCalled', ways, subjects: [] }] };
}

/** Why the reported protection may be wrong: a replica may have outdated policies. Null if there is no such doubt. */
export function whyUncertain({ isSuspended, webhook, failures }: InstallationState): string | null {
  return webhook === 'called' && !isSuspended ? whySettingsMayBeStale(failures) : null;
}

/** The thefts that a replica rejects only if it knows which pod holds the lock, that this pod runs, and who made the first write. */
const waysThatNeedFacts: readonly TheftMethod[] = ['EmptyAndTake', 'ShortenAndTake', 'DeleteAndCreate'];

const staleView: ReplicaTaskFailure = {
  replica: '',
  task: 'LeaseWatch',
  reason: 'the watch is behind what is stored',
};

/**
 * Lowers the protection while a watch, a pod lookup or the exchange between replicas fails. Nobody can tell what the replica has missed, so
 * every theft whose rejection needs the holder's pod counts as possible.
 */
function withFailures(
  protection: Protection,
  { kind }: LockRef,
  { failures = [], isViewStale = false }: InstallationState,
): Protection {
  const failure = (isViewStale ? [...failures, staleView] : failures).find((each) =>
    taskTraitsOf(each).opens?.includes(kind),
  );
  if (failure === undefined || (protection.state !== 'Enforcing' && protection.state !== 'Partial'))
    return protection;
  // The failure may be why the holder's pod is unknown. The advice to change the holder's identity would then be wrong.
  const others = protection.gaps.filter(({ cause }) => cause !== 'HolderUnknown');
  const unknown = protection.gaps.find(({ cause }) => cause === 'HolderUnknown')?.ways ?? [];
  const ways = [...new Set([...waysThatNeedFacts, ...unknown])];
  return {
    state: 'Partial',
    gaps: [...others, { cause: 'ReplicaFails', ways, subjects: [describeFailure(failure)] }],
  };
}

/**
 * The protection of a lock whose program is known to write no duration, which the lock does not show while it is free. A Lease that fails
 * closed stays protected, because it cannot change hands anyway.
 */
export function durationlessProtectionOf(lock: LockRef, protection: Protection): Protection {
  if (!hasRecordInAnnotation(lock.kind) && protection.state === 'FailingClosed') return protection;
  return { state: 'Nothing', gaps: [{ cause: 'Untimed', ways: theftMethodsFor(lock), subjects: [] }] };
}

const enforcing: Protection = { state: 'Enforcing', gaps: [] };

/**
 * The most results that are cached for one set of settings.
 * LIMIT: a cluster has a handful of lease durations, but a tenant can write any number.
 */
const likenessesMax = 256;
const resultsByLikeness = new WeakMap<Settings, Map<string, Protection>>();

/** How well the rules protect a lock while the API server calls the webhook. Locks that are alike share one trial of the thefts. */
export function protectionWhileCalled(target: TheftTarget, settings: Settings): Protection {
  const held = withLastHolder(target);
  const thief = likeliestThiefOf(held, settings, isTheftTargetHeld(target));
  const likeness = likenessOf(held, settings, thief);
  if (likeness === null) return simulateAllThefts(held, settings, thief);
  const results = resultsByLikeness.get(settings) ?? new Map<string, Protection>();
  const known = results.get(likeness);
  if (known !== undefined) return known;
  const result = simulateAllThefts(held, settings, thief);
  setInLruMap(results, likeness, result, likenessesMax);
  resultsByLikeness.set(settings, results);
  return result;
}

function simulateAllThefts(target: TheftTarget, settings: Settings, thief: Requester): Protection {
  const protection = simulateCandidate(target, settings, thief);
  const keeper = settings.enforcement.HandedOn === 'Deny' ? null : keeperOf(target);
  if (keeper === null || protection.gaps[0]?.ways.includes('Take')) return protection;
  const gap = {
    cause: 'KeptForOthers',
    ways: ['Take'],
    subjects: [`${keeper.namespace}/${keeper.name}`],
  } as const;
  return { state: 'WarningOnly', gaps: [gap, ...protection.gaps] };
}

function simulateCandidate(target: TheftTarget, settings: Settings, thief: Requester): Protection {
  const passing = (ways: readonly TheftMethod[]) =>
    ways
      .map((way) => ({ way, ...attemptAsCandidate(way, target, settings, thief) }))
      .filter(({ isRejected }) => !isRejected);
  const usual = passing(theftMethodsFor(target.lock));
  const passed = (usual.length > 0 ? usual : passing([stampRemovalTheft])).map((each) => ({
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
  if (strictest === undefined) return { state: 'Nothing', gaps };
  return { state: strictest === 'Warn' ? 'WarningOnly' : 'AuditOnly', gaps };
}

/**
 * Simulates a theft by a regular candidate. The thief is assumed to meet the policy's requirements for candidates, whatever its made-up
 * name. A condition counts as protection only if it ignores who writes, and would let the same thief take the lock after the expiry.
 */
function attemptAsCandidate(
  way: TheftMethod,
  target: TheftTarget,
  settings: Settings,
  thief: Requester,
): TheftAttempt {
  const plain = { ...settings, ...noRequirements, floors: [] };
  const result = attemptWithHelp(way, target, plain, thief);
  if (result.isRejected || settings.conditions.length === 0) return result;
  const conditions = settings.conditions.filter(
    (condition) =>
      condition.readsRequester === false &&
      mayTakeExpired(target, { ...plain, conditions: [condition] }, thief),
  );
  return attemptWithHelp(way, target, { ...plain, conditions }, thief);
}

/** Simulates a theft, and if that is rejected, tries it with help: somebody else frees the lock, and the thief takes it. */
function attemptWithHelp(
  way: TheftMethod,
  target: TheftTarget,
  settings: Settings,
  thief: Requester,
): TheftAttempt {
  let attempt = simulateTheft(way, target, settings, thief);
  if (!waysThatNeedFacts.includes(way)) return attempt;
  for (const helper of [personWithKubectl, programWithKubeconfig])
    if (attempt.isRejected) attempt = simulateTheft(way, target, settings, thief, helper);
  return attempt;
}

/**
 * Whether the settings exempt any ServiceAccount by name. Only then does a lock's protection depend on the holder's ServiceAccount, which
 * takes a request to find out.
 */
export function exemptsAnyAccount({ exempt }: Pick<Settings, 'exempt'>): boolean {
  return exempt.usernames.some((username) => username.startsWith('system:serviceaccount:'));
}

/**
 * Chooses the thief for the simulations: an exempt candidate, if there is any. Candidates are the users that a policy names, and the other
 * pods of the holder's ServiceAccount, because an exempt user need not be named. If that ServiceAccount is not known, it may be any in the
 * holder's namespace. While nobody holds the lock, a policy's list says best who will.
 */
export function likeliestThiefOf(
  target: TheftTarget,
  { exempt, candidates }: Pick<Settings, 'exempt' | 'candidates'>,
  isHeld = isTheftTargetHeld(target),
): Requester {
  // An operator that has named the holder is no candidate itself.
  const holder = target.holder?.named ?? target.holder ?? null;
  const pod = lastHolderOf(target.memory)?.pods.at(-1) ?? null;
  const { namespace } = pod ?? target.lock;
  // The pods of a workload differ only in the end of their names.
  const sibling = pod === null ? 'thief' : `${pod.name.slice(0, -1)}${pod.name.endsWith('2') ? 4 : 2}`;
  const asThief = (username: string): Requester => simulatedPodRequester(username, sibling);
  const guessed = isHeld || candidates.usernames === null ? exempt.usernames : [];
  const peers =
    holder === null
      ? guessed.map(asThief).filter((each) => serviceAccountOf(each)?.namespace === namespace)
      : [{ ...asThief(holder.username), groups: holder.groups }];
  const ordinary = asThief(`system:serviceaccount:${namespace}:${anonymousAccount}`);
  const all = [...(candidates.usernames?.map(asThief) ?? []), ...peers, ordinary];
  return all.find((each) => isExempt(each, exempt)) ?? all[0] ?? ordinary;
}

/**
 * What can protect a lock while lockwarden is down, each with its meaning for people. `Switch` is the stand-in. The keys are public API.
 */
export const outageProtections = {
  Switch: 'the stand-in rejects early takeovers, and an expired lock can be taken',
  Closed: 'a policy fails closed, so the lock does not change hands at all',
  Nothing: 'whoever may write the lock may take it',
} as const;

export interface OutageProtection {
  readonly by: keyof typeof outageProtections;
  /** Why an early takeover passes; null if none does. Under the stand-in, it passes only for some users or near the end of the lease. */
  readonly gap: ProtectionGap | null;
  /** Whether the awake stand-in rejects a release that is provably a stranger's. */
  readonly checksReleases?: boolean;
}

/** What protects a lock from an early takeover while no replica answers. `settings` is null if the lock is excluded. */
export function protectionWhileDown(
  installation: InstallationState,
  target: TheftTarget,
  settings: Settings | null,
): OutageProtection {
  const gap = (cause: ProtectionGapCause, subjects: readonly string[] = []): ProtectionGap => ({
    cause,
    ways: ['Take'],
    subjects,
  });
  const suspended = suspensionGapIn(installation, target.lock.namespace);
  if (suspended !== null) return { by: 'Nothing', gap: gap(suspended.cause, suspended.subjects) };
  // Updates of a lock without managedFields always fail open, because the match conditions cannot recognise its renewals.
  const failsClosed = installation.failurePolicyFor(target.lock) === 'Fail';
  if (failsClosed)
    return lacksManagedFields(target) ? { by: 'Nothing', gap: gap('NoStamps') } : { by: 'Closed', gap: null };
  const installed = installation.standInFor(target.lock);
  if (installed === null) {
    if (installation.isUnbound?.(target.lock)) return { by: 'Nothing', gap: gap('NotBound') };
    const { namespace } = target.lock;
    const subjects = isExcludedNamespace(namespace) ? [`in ${namespace}`] : [];
    return { by: 'Nothing', gap: gap('NoStandIn', subjects) };
  }
  const asInstalled = { ...builtInDefaults, ...installed };
  const known = withoutPreInstallLease(target, installation.installedAtMs);
  const held = withLastHolder(known);
  const lagMs = holderClockLagMs(lastHeldOf(known.memory)?.state ?? null);
  const { candidates } = settings ?? builtInDefaults;
  const thief = likeliestThiefOf(held, { ...asInstalled, candidates }, isTheftTargetHeld(known));
  const decision = standInDecisionOf(held, asInstalled, thief, lagMs);
  if (decision.outcome === 'Allow') {
    const { cause, subjects } = whyTheftPassed(
      { decisions: [decision], holderPods: emptyDecisionFacts.holderPods },
      target,
      asInstalled,
      thief,
    );
    const isByClock = (cause === 'ShortLease' || cause === 'Tolerance') && lagMs > 0;
    return { by: 'Nothing', gap: isByClock ? gap('SlowClock') : gap(cause, subjects) };
  }
  const milder = settings === null ? [] : milderThan(settings, installed);
  const checksReleases = installed.shortening === true && hasElectionLease(victimRecordOf(held));
  return { by: 'Switch', gap: milder.length === 0 ? null : gap('MilderStandIn', milder), checksReleases };
}

/** Whether an early takeover fails from the first unanswered call on, and not only once the stand-in is awake. Null if that is unknown. */
export function rejectsAtOnce(
  installation: InstallationState,
  target: TheftTarget,
  settings: Settings | null,
): boolean | null {
  const { theftWebhookFor } = installation;
  if (theftWebhookFor === undefined) return null;
  // The webhook that fails closed has the stand-in's rule for takeovers, so it is simulated as a stand-in with the webhook's settings.
  const { by, gap } = protectionWhileDown({ ...installation, standInFor: theftWebhookFor }, target, settings);
  if (by !== 'Switch') return by === 'Closed';
  if ((target.memory.stored?.holder?.length ?? 0) > holderCharactersMax) return false;
  if (installation.standInFor(target.lock) === null) return gap === null;
  // Reports already name what the stand-in lets pass, so the webhook only has to be as strict as the stand-in.
  return !waitsForStandIn(installation, target.lock);
}

/** Whether the stand-in rejects a theft of the lock that no webhook fails closed for. */
export function waitsForStandIn(
  { theftWebhookFor, standInFor, failurePolicyFor }: InstallationState,
  lock: LockRef,
): boolean {
  const atOnce = theftWebhookFor?.(lock);
  const later = standInFor(lock);
  if (atOnce === undefined || later === null || failurePolicyFor(lock) !== 'Ignore') return false;
  return atOnce === null || milderThan(later, atOnce).length > 0;
}

function milderThan(wanted: TheftSettings, { toleranceMs, exempt }: TheftSettings): readonly string[] {
  const exempted = [
    ...exempt.usernames.filter((each) => !wanted.exempt.usernames.includes(each)),
    ...exempt.groups.filter((each) => !wanted.exempt.groups.includes(each)),
  ];
  const tolerance = toleranceMs > wanted.toleranceMs ? [`a tolerance of ${toleranceMs / 1_000}s`] : [];
  return [...tolerance, ...exempted.map((each) => `${each} is exempt`)];
}

export function emptyProtectionCounts(): ProtectionCounts {
  return Object.fromEntries(protectionOrder.map((state) => [state, 0])) as ProtectionCounts;
}

/** Such as `12 protected, 1 audit only`. Empty if there are no locks. */
export function describeProtectionCounts(counts: ProtectionCounts): string {
  return protectionOrder
    .filter((state) => counts[state] > 0)
    .map((state) => `${counts[state]} ${protectionStates[state][0]}`)
    .join(', ');
}
