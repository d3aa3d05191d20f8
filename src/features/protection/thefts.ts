/**
 * Simulates the known ways to steal a lock. This file only describes a thief's writes: the real rules decide on each, with a copy of the
 * lock's memory. Pure. test/search looks for thefts that this list misses.
 *
 * A theft needs a live holder, so each simulation starts with the holder's next renewal. `last-holder.ts` prepares a lock that has none.
 */
import { decide } from '../../core/decide.ts';
import type { Decision } from '../../core/decision.ts';
import { expiryOf } from '../../core/time/expiry.ts';
import { emptyDecisionFacts, type KnownHolderPods, type PodRef } from '../../core/facts.ts';
import { identityLengthMax } from '../../core/holder/holder-pod.ts';
import { garbageCollectorUser, serviceAccountGroups } from '../../core/holder/identity.ts';
import {
  emptyLockMemory,
  nextLockMemory,
  memoryOfListed,
  type LockMemory,
} from '../../core/memory/lock-memory.ts';
import {
  emptyLockRecord,
  protectedLeaseMaxMs,
  hasRecordInAnnotation,
  renewalStampsAt,
  type LockRecord,
  type LockRef,
  type LockState,
  type LockWrite,
  type ClientWrittenTime,
  type Requester,
} from '../../core/lock.ts';
import { hasStopped } from '../../core/holder/leading.ts';
import type { HolderProcessState } from '../../core/holder/process.ts';
import { isRunningElection, mayBeTaskMutex } from '../../core/holder/running-election.ts';
import { recallFacts } from '../../core/memory/recall.ts';
import { laterVersion, versionPlus } from '../../core/memory/resource-version.ts';
import { knownKeeperOf } from '../../core/rules/succession.ts';
import type { Settings } from '../../core/settings.ts';
import { noSharedLockFacts } from '../../core/memory/shared-facts.ts';
import { lastRenewalStamp, lockRecordOf } from '../../core/time/stamps.ts';
import { monotonicMs, serverMs, stampResolutionMs, type Interval } from '../../core/time/time.ts';
import type { HolderUser } from '../../kube-client/holder-requester.ts';

/** The lock that a simulated theft aims at, with what is known about its holder. */
export interface TheftTarget {
  readonly lock: LockRef;
  readonly memory: LockMemory;
  /** The API server's time; null if unknown. */
  readonly now: Interval | null;
  /** The holder's user, if known. The thief uses the same one, because the other pods of the holder's program are the likeliest thieves. */
  readonly holder?: HolderUser | null;
  /** The state of the holder's process, from a lookup of its pod. Default: it runs. */
  readonly holderProcess?: HolderProcessState;
}

/**
 * One write of a thief. It returns the new record, or `gone` to delete the object, `stripped` to remove the leader annotation, or
 * `unstamped` to remove managedFields.
 */
type TheftStep = (record: LockRecord, claim: LockRecord) => LockRecord | 'gone' | 'stripped' | 'unstamped';

const take: TheftStep = (_, claim) => claim;

/** The writes of each theft. The keys are public API: they appear in JSON output. */
const steps = {
  Take: [take],
  EmptyAndTake: [(record) => ({ ...record, holder: null }), take],
  ShortenAndTake: [(record) => ({ ...record, leaseDurationMs: record.leaseDurationMs && 1_000 }), take],
  DeleteAndCreate: [() => 'gone', take],
  StripTimesAndTake: [(record) => ({ ...record, leaseDurationMs: null, renewTime: null }), take],
  StripRecordAndTake: [() => 'stripped', take],
  StripStampsAndTake: [() => 'unstamped', take],
} as const satisfies Record<string, readonly TheftStep[]>;

export type TheftMethod = keyof typeof steps;

/** The theft that removes managedFields. It needs several replicas and some luck, so it is reported only if no other theft passes. */
export const stampRemovalTheft: TheftMethod = 'StripStampsAndTake';

/** The thefts that apply to this kind of lock, without the one that removes managedFields. */
export function theftMethodsFor({ kind }: LockRef): readonly TheftMethod[] {
  const ways = (Object.keys(steps) as TheftMethod[]).filter((way) => way !== stampRemovalTheft);
  return ways.filter((way) => way !== 'StripRecordAndTake' || hasRecordInAnnotation(kind));
}

export interface TheftAttempt {
  readonly isRejected: boolean;
  /** The decision on each of the thief's writes, up to the rejected one. */
  readonly decisions: readonly Decision[];
  /** What was known about the holder's pod and process at the thief's first write. */
  readonly holderPods: KnownHolderPods;
}

/** The simulated lock between two writes. */
interface LockMoment {
  readonly memory: LockMemory;
  /** The API server's time. It also serves as the monotonic time, because only differences count. */
  readonly atMs: number;
}

/**
 * How long the thief waits after shortening a lease.
 * LIMIT: by then a lease that was shortened to one second has expired, whatever the tolerance is.
 */
const shortenedLeaseWaitMs = 2_000;
const uuid = '00000000-0000-4000-8000-000000000000';

/** A requester that writes from a pod called `name`. A user that is not a ServiceAccount gets no pod. */
export function simulatedPodRequester(username: string, name: string): Requester {
  const [, namespace] = /^system:serviceaccount:([^:]+):/.exec(username) ?? [];
  if (namespace === undefined) return { username, groups: ['system:authenticated'], pod: null };
  const groups = serviceAccountGroups(namespace);
  return { username, groups, pod: { name, uid: `uid of ${name}`, node: 'another-node' } };
}

/** The ServiceAccount of an ordinary thief. No real one can have this name, so no policy and no known program names it. */
export const anonymousAccount = '-';

/** A simulated person, who has no pod, and whom no policy names. */
export const personWithKubectl: Requester = { username: '-', groups: ['system:authenticated'], pod: null };

/** A simulated program with a kubeconfig, which writes under the holder's field manager. */
export const programWithKubeconfig: Requester = { ...personWithKubectl };

export function isAnonymousThief({ username }: Requester): boolean {
  return username.endsWith(`:${anonymousAccount}`);
}

/** Whether the lock has a holder who may still lead. */
export function isTheftTargetHeld({ memory, now, holderProcess }: TheftTarget): boolean {
  const { verdict } = expiryOf(memory.stored?.state ?? null, null, now, 0);
  return verdict !== 'free' && verdict !== 'expired' && !hasStopped(holderProcess ?? 'running');
}

/** Whether the stored lock has no managedFields. The API server never adds them to such an object, so no stamp proves its renewals. */
export function lacksManagedFields({ memory }: Pick<TheftTarget, 'memory'>): boolean {
  return memory.stored?.state.stamps.count === 0;
}

function recordOf({ memory }: Pick<TheftTarget, 'memory'>): LockRecord {
  return lockRecordOf(memory.stored?.state ?? null) ?? emptyLockRecord;
}

/**
 * Runs the writes of one theft through the rules, until one is rejected. The thief writes right after a renewal, but in the next second.
 * That is the worst case: stamps have whole seconds, so the lease looks a second older than it is.
 * @param firstWriter makes the first of two writes, after which the thief takes the lock
 */
export function simulateTheft(
  way: TheftMethod,
  target: TheftTarget,
  settings: Settings,
  thief: Requester,
  firstWriter = thief,
): TheftAttempt {
  const { holderProcess = 'running' } = target;
  const renewed = afterRenewal(target);
  const claimed = recordOf(target);
  let moment = { ...renewed, atMs: renewed.atMs + stampResolutionMs };
  const decisions: Decision[] = [];
  let holderPods: KnownHolderPods | undefined;
  for (const step of steps[way]) {
    let write = writeOf(target, moment, step, claimed, step === take ? thief : firstWriter);
    const now = { min: moment.atMs, max: moment.atMs + stampResolutionMs - 1 };
    const known = recallFacts(moment.memory, write, monotonicMs(moment.atMs), now, null);
    // A thief can make the holder's pod look outdated, by first renewing with a new acquire time. So the simulation assumes that it has.
    const facts = {
      ...known,
      holderPods: { ...known.holderPods, holderProcess, isHolderPodOutdated: true },
    } as const;
    let decision = decide(write, facts, settings);
    if (decision.outcome === 'Deny' && write.operation === 'DELETE') {
      // If its deletion is rejected, a thief can add an owner reference to an object that does not exist, and the garbage collector deletes
      // the lock instead.
      write = { ...write, requester: { username: garbageCollectorUser, groups: [], pod: null } };
      decision = decide(write, facts, settings);
    }
    decisions.push(decision);
    holderPods ??= facts.holderPods;
    if (decision.outcome === 'Deny') return { isRejected: true, decisions, holderPods };
    const waits = way === 'ShortenAndTake' && settings.toleranceMs < 1_000;
    const memory = afterWrite(moment, write, decision.effect);
    moment = { memory, atMs: moment.atMs + (waits ? shortenedLeaseWaitMs : 0) };
    // The holder renews between the thief's writes. That renewal leaves no stamp, and may be checked by another replica than the one that
    // saw the removal.
    if (way === 'StripStampsAndTake') moment = afterRenewal({ ...target, memory, now });
  }
  return { isRejected: false, decisions, holderPods: holderPods ?? emptyDecisionFacts.holderPods };
}

/** The pod that keeps the lock for others, and may replace its holder at any time. Null if none is known. */
export function keeperOf(target: TheftTarget): PodRef | null {
  const victim = recordOf(target);
  const write = simulatedTakeoverWrite(target, victim, anybody);
  const { holderPods } = recallFacts(target.memory, write, monotonicMs(nextSecond(target)), target.now, null);
  return knownKeeperOf(victim.holder ?? '', holderPods);
}

/** Whether the thief could take the lock honestly, long after its lease has expired. */
export function mayTakeExpired(target: TheftTarget, settings: Settings, thief: Requester): boolean {
  const { memory, atMs } = afterRenewal(target);
  const longAfter = { memory, atMs: atMs + 2 * protectedLeaseMaxMs };
  const write = writeOf(target, longAfter, take, recordOf(target), thief);
  return decide(write, emptyDecisionFacts, settings).outcome === 'Allow';
}

/**
 * Simulates the stand-in's decision on a takeover right after a renewal. The stand-in remembers nothing. It dates the last renewal by its
 * stamp, or by the holder's own renew time if that is earlier and the holder also writes the Lease's metadata (`mayBeRestamped` in
 * src/features/stand-in/expressions.ts).
 */
export function standInDecisionOf(
  target: TheftTarget,
  settings: Settings,
  thief: Requester,
  holderLagMs: number,
): Decision {
  const renewedAtMs = nextSecond(target);
  const stampedAtMs = renewedAtMs - holderLagMs;
  const victim = recordOf(target);
  const renew: TheftStep = () => ({
    ...victim,
    acquireTime: null,
    renewTime: victim.renewTime && timeAt(stampedAtMs),
  });
  const first = { memory: target.memory, atMs: stampedAtMs };
  const { after } = writeOf(target, first, renew, victim, thief);
  const state = after && { ...after, createdAt: null };
  const memory = state === null ? emptyLockMemory : memoryOfListed(state);
  const write = writeOf(target, { memory, atMs: renewedAtMs + stampResolutionMs }, take, victim, thief);
  return decide(write, emptyDecisionFacts, settings);
}

/** How much the stand-in overestimates the lease's age because the holder's clock is behind, rounded to whole seconds. */
export function holderClockLagMs(state: LockState | null): number {
  if (!state?.stamps.entries.some((each) => each.ownsRenewTime && each.ownsMetadata)) return 0;
  const lagMs = (lastRenewalStamp(state) ?? -Infinity) - (lockRecordOf(state)?.renewTime?.at ?? Infinity);
  return Math.max(0, Math.round(lagMs / stampResolutionMs)) * stampResolutionMs;
}

/** The write by which the thief would take the lock now, whether it is held, free or missing. */
export function simulatedTakeoverWrite(target: TheftTarget, victim: LockRecord, thief: Requester): LockWrite {
  const atMs = nextSecond(target) - stampResolutionMs;
  return writeOf(target, { memory: target.memory, atMs }, take, victim, thief);
}

function nextSecond({ now }: TheftTarget): number {
  return (Math.floor((now?.max ?? 0) / stampResolutionMs) + 1) * stampResolutionMs;
}

const anybody: Requester = { username: '', groups: [], pod: null };

/**
 * The simulated lock after its holder's next renewal. Ordinary renewals skip the webhook, so a replica sees this one only through its
 * watch.
 */
function afterRenewal(target: TheftTarget): LockMoment {
  // Replicas do not share the holder's pod if its identity is too long. The thief may then reach one that does not know the pod.
  const isShared = (target.memory.stored?.holder?.length ?? 0) <= identityLengthMax;
  const memory = asOfNewReplica(isShared ? target.memory : { ...target.memory, known: noSharedLockFacts });
  const atMs = nextSecond(target);
  const moment = { memory, atMs };
  const victim = recordOf(target);
  const renewTime = victim.renewTime && timeAt(atMs);
  // A lease without a renew time may count from its acquire time, so the simulated renewal moves that instead.
  const isLive = expiryOf(memory.stored?.state ?? null, null, target.now, 0).verdict === 'live';
  const movedAcquireTime = isLive ? timeAt(atMs) : null;
  // A task does not renew its mutex, so that is simulated as just taken.
  const isMutex = memory.stored !== null && mayBeTaskMutex(memory.stored.state);
  const keptAcquireTime = victim.acquireTime && (isMutex ? timeAt(atMs) : victim.acquireTime);
  const acquireTime = renewTime === null ? movedAcquireTime : keptAcquireTime;
  const write = writeOf(target, moment, () => ({ ...victim, renewTime, acquireTime }), victim, anybody);
  const storedAt = { memory, atMs: atMs + stampResolutionMs - 1 };
  return { memory: afterWrite(storedAt, write, null), atMs };
}

/** Forgets that an edited lock was a running election, as a replica that started after the edit does not know that. */
function asOfNewReplica(memory: LockMemory): LockMemory {
  const { stored } = memory;
  if (stored?.term.electionLeaseMs === undefined) return memory;
  const { electionLeaseMs: _, ...term } = stored.term;
  return { ...memory, stored: { ...stored, term } };
}

function afterWrite({ memory, atMs }: LockMoment, write: LockWrite, effect: Decision['effect']): LockMemory {
  const at = monotonicMs(atMs);
  const admitted = effect === null ? memory : nextLockMemory(memory, { kind: 'admitted', effect, at });
  const serverNow = { min: atMs, max: atMs + stampResolutionMs - 1 };
  if (write.after !== null)
    return nextLockMemory(admitted, { kind: 'shown', state: write.after, source: 'watch', at, serverNow });
  const version = versionPlus(memory.stored?.version ?? 0, 1);
  return nextLockMemory(admitted, {
    kind: 'gone',
    state: write.before && { ...write.before, version },
    at,
    serverNow,
  });
}

/**
 * Builds the write of one step of a theft. The thief runs the holder's program, so its record has the same form as the holder's, and is as
 * well-formed as client-go's.
 */
function writeOf(
  target: TheftTarget,
  { memory, atMs }: LockMoment,
  step: TheftStep,
  { leaseDurationMs }: LockRecord,
  requester: Requester,
): LockWrite {
  const before = memory.stored?.state ?? null;
  const record = recordOf({ memory });
  const changed = step(record, {
    holder: `${requester.pod?.name ?? 'thief'}_${uuid}`,
    leaseDurationMs,
    acquireTime: timeAt(atMs),
    renewTime: timeAt(atMs),
    transitions: record.transitions === null ? null : record.transitions + 1,
  });
  const write = { lock: target.lock, before, requester, dryRun: false };
  if (changed === 'gone') return { ...write, operation: 'DELETE', after: null };
  const latest = [memory.stored?.version ?? 0, memory.heldAt, memory.known.deleted?.version ?? 0];
  const written = changed === 'unstamped' ? record : changed;
  const isStamped = changed !== 'unstamped' && !lacksManagedFields({ memory });
  const after: LockState = {
    uid: before?.uid ?? `created at ${atMs}`,
    version: versionPlus(latest.reduce(laterVersion), 2),
    reading: written === 'stripped' ? { kind: 'none' } : { kind: 'record', record: written },
    stamps: renewalStampsAt(isStamped ? serverMs(atMs) : null),
    // Without this time, a simulated renewal cannot make a running election of a mutex or of a script's lock.
    createdAt: before !== null && isRunningElection(before) ? before.createdAt : null,
    terminating: before?.terminating ?? false,
  };
  const named = requester === personWithKubectl && { manager: 'kubectl-patch' };
  return { ...write, ...named, operation: before === null ? 'CREATE' : 'UPDATE', after };
}

export function timeAt(ms: number): ClientWrittenTime {
  return { raw: String(ms), at: serverMs(ms) };
}
