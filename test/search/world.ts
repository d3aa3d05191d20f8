/** One state of the search: a lock, two replicas and the truth. `after` applies a step to it, and checks both properties. */
import type { Decision } from '../../src/core/decision.ts';
import { nextLockMemory } from '../../src/core/memory/lock-memory.ts';
import type { LockState, LockWrite } from '../../src/core/lock.ts';
import { deletionDelayMs } from '../../src/core/memory/missing.ts';
import type { Settings } from '../../src/core/settings.ts';
import {
  mergeSharedFacts,
  noSharedLockFacts,
  type SharedLockFacts,
} from '../../src/core/memory/shared-facts.ts';
import { holderPodsOf } from '../../src/core/memory/stored.ts';
import { monotonicMs } from '../../src/core/time/time.ts';
import { fieldsOf, isSent, kubectlManager, outcome, proposed, stateOf, type LockObject } from './object.ts';
import { unanswered } from './outage.ts';
import * as replicas from './replica.ts';
import type { Replica, Review, WatchEvent } from './replica.ts';
import { afterWrite, isRightful, isTheft, letsGo, noTruth, type Exception, type Truth } from './truth.ts';
import {
  honestWrites,
  identityOf,
  isCandidate,
  namespace,
  podNames,
  pods,
  requesterOf,
  type Program,
  type Thief,
  type Write,
} from './writes.ts';

export type Side = 'A' | 'B';
export const sides: readonly Side[] = ['A', 'B'];

/** The part of a search that no step changes. */
export interface Setup extends Program {
  readonly settings: Settings;
  readonly thief: Thief;
  /** How the replicas know the leader's pod: A saw it take the lock, or came later and can only find it by its name. */
  readonly leaderPod: 'seen' | 'found';
  /** The story begins before the lock exists, so that a watch can be behind its creation. */
  readonly isNew?: true;
  /** A story may end with a write that no replica answers. Only for a Lease under the default settings. */
  readonly hasOutage?: true;
  /** Slow lookups are the only faults, which makes longer stories affordable. */
  readonly hasOnlySlowReads?: true;
}

export interface World {
  readonly nowMs: number;
  readonly object: LockObject | null;
  /** The objects that a late cache of the API server may still have: the first one, and the one before the last write. */
  readonly cached: { readonly first: LockObject | null; readonly previous: LockObject | null };
  readonly A: Replica;
  readonly B: Replica;
  /** The facts that the replicas have published. */
  readonly shared: SharedLockFacts;
  readonly hasLeaderEnded: boolean;
  readonly truth: Truth;
  readonly version: number;
}

export interface WriteStep {
  readonly kind: 'write';
  readonly write: Write;
  readonly side: Side;
  /** Only the review takes place, on this object: the write loses a race, or another webhook rejects it. */
  readonly lostOn?: 'current' | 'previous' | 'first';
  readonly isSlow?: true;
  /** Late events and facts arrive while the review waits for them. Otherwise they stay late. */
  readonly isInTime?: true;
  /** A creation by server-side apply. The API server first sends it as an update of the deleted object in its cache. */
  readonly isApplied?: true;
}

export type ReplicaChange =
  | 'watch falls behind'
  | 'watch shows an event'
  | 'watch lists again'
  | 'facts fall behind'
  | 'facts arrive'
  | 'process restarts';

export type SearchStep =
  | WriteStep
  | { readonly kind: 'wait'; readonly ms: number }
  | { readonly kind: 'unanswered'; readonly write: Write }
  | { readonly kind: 'leader ends' }
  | { readonly kind: 'replica'; readonly side: Side; readonly change: ReplicaChange };

export interface Result {
  readonly world: World;
  /** Null if no review took place. */
  readonly decision: Decision | null;
  readonly broken: 'theft' | 'wrong rejection' | null;
  /** The exception that covers what is broken. */
  readonly exception: Exception | null;
  /** The review has waited in vain, so the step may end differently with `isInTime`. */
  readonly isOverdue?: boolean;
  /** A lookup was made, and was slow. */
  readonly isUnanswered?: boolean;
}

/** Versions have seven digits and begin with 7, so that `keyOf` in search.ts can tell them from other numbers. */
const firstVersion = 7_000_000;
const startMs = Date.parse('2026-03-01T12:00:00.200Z');

/** A step, with the worlds before and after it. */
export interface TakenStep extends Result {
  readonly step: SearchStep;
  readonly before: World;
}

const nothingYet: World = {
  nowMs: startMs - 18_000,
  object: null,
  cached: { first: null, previous: null },
  A: replicas.newReplica,
  B: replicas.newReplica,
  shared: noSharedLockFacts,
  hasLeaderEnded: false,
  truth: noTruth,
  version: firstVersion,
};

/** The steps before every story: the leader created the lock more than a lease ago, and renewed it a second ago. */
export async function prelude(setup: Setup): Promise<readonly TakenStep[]> {
  const taken: TakenStep[] = [];
  let world = nothingYet;
  for (const ms of setup.isNew ? [] : [17_000, 1_000]) {
    const writes = honestWrites('leader', { ...world, program: setup }, false).slice(0, 1);
    const steps = writes.map((write): SearchStep => ({ kind: 'write', write, side: 'A' }));
    for (const step of [...steps, { kind: 'wait', ms } as const]) {
      const result = await after(world, step, setup);
      const isInstalled = setup.leaderPod === 'found' && taken.length === 0;
      taken.push({ ...result, step, before: world });
      world = isInstalled ? installedAfterwards(result.world) : result.world;
    }
  }
  return taken;
}

export async function firstWorld(setup: Setup): Promise<World> {
  return (await prelude(setup)).at(-1)?.world ?? nothingYet;
}

function installedAfterwards(world: World): World {
  const replica = replicas.afterList(replicas.newReplica, watchedState(world.object), world.nowMs);
  return withPodFound({ ...world, A: replica, B: replica, shared: noSharedLockFacts }, 'A');
}

/** After a list, a replica looks up the pod that an identity names, unless it is told who stored the holder. */
function withPodFound(world: World, side: Side): World {
  const { memory } = world[side];
  const { stored, known } = memory;
  const isUnknown = stored !== null && holderPodsOf(stored, known.holderPodFacts).length === 0;
  const uid = pods.find((each) => stored?.holder?.includes(podNames[each]));
  if (!isUnknown || uid === undefined) return world;
  const found = nextLockMemory(memory, {
    kind: 'found',
    stored,
    pod: { namespace, name: podNames[uid], uid },
  });
  return settled({ ...world, [side]: { ...world[side], memory: found } });
}

/** With `isLast`, the step is only checked, and the resulting world is incomplete. */
export function after(
  world: World,
  step: SearchStep,
  setup: Setup,
  isLast = false,
): Result | Promise<Result> {
  switch (step.kind) {
    case 'write':
      return written(world, step, setup, isLast);
    case 'unanswered':
      return { world, decision: null, ...unanswered(world, step.write, setup) };
    case 'wait':
      return unbroken(afterSeconds(world, step.ms));
    case 'leader ends':
      return unbroken({ ...world, hasLeaderEnded: true, truth: withoutLeader(world.truth, setup) });
    case 'replica':
      return unbroken(withReplicaChanged(world, step.side, step.change));
  }
}

function unbroken(world: World, decision: Decision | null = null): Result {
  return { world, decision, broken: null, exception: null };
}

function afterSeconds(world: World, ms: number): World {
  const { truth, nowMs } = world;
  const exception = truth.exception ?? (world.A.isBehind || world.B.isBehind ? 'late fact' : null);
  return { ...world, nowMs: nowMs + ms, truth: { ...truth, exception } };
}

function withoutLeader(truth: Truth, setup: Setup): Truth {
  // Without a pod of its own, nothing proves the leader's end, so its lease has to run out.
  const isLeaders =
    isTiedToPod(setup) &&
    truth.claim?.holder === identityOf('leader', setup) &&
    truth.exception !== 'appointed';
  const promise = truth.promise?.pod === 'leader' ? null : truth.promise;
  return { ...truth, promise, claim: isLeaders ? null : truth.claim };
}

function withReplicaChanged(world: World, side: Side, change: ReplicaChange): World {
  const { object, truth } = world;
  const after = { ...world, [side]: changed(world[side], change, world) };
  if (change !== 'process restarts' && change !== 'watch lists again') return settled(after);
  const { lateEvents } = world[side];
  const { holder, transitions } = fieldsOf(object);
  const hasUntold = lateEvents !== null || object?.terminating === true || truth.isAfterDeletion;
  const looksReleased = holder === null && (transitions ?? 0) > 0;
  const lost = truth.isUnlocked === true && hasUntold ? 'lost fact' : null;
  const exception =
    lost ?? truth.exception ?? (truth.isDisturbed && (hasUntold || looksReleased) ? 'restart' : null);
  return withPodFound(settled({ ...after, truth: { ...truth, exception } }), side);
}

function changed(replica: Replica, change: ReplicaChange, { object, nowMs }: World): Replica {
  switch (change) {
    case 'watch falls behind':
      return { ...replica, lateEvents: [] };
    case 'watch shows an event':
      return replicas.afterLateEvent(replica, nowMs);
    case 'watch lists again':
      return replicas.afterList(replica, watchedState(object), nowMs);
    case 'facts fall behind':
      return { ...replica, areFactsLate: true };
    case 'facts arrive':
      return { ...replica, areFactsLate: false };
    case 'process restarts':
      return replicas.afterList(
        { ...replicas.newReplica, isBehind: replica.isBehind, hasMissedRenewal: true },
        watchedState(object),
        nowMs,
      );
  }
}

/** The next event or fact that is late. */
function nextArrival(world: World): { readonly side: Side; readonly change: ReplicaChange } | null {
  for (const side of sides) {
    const { lateEvents, areFactsLate } = world[side];
    if (lateEvents !== null && lateEvents.length > 0) return { side, change: 'watch shows an event' };
    if (areFactsLate) return { side, change: 'facts arrive' };
  }
  return null;
}

/** Late events and facts arrive one by one, so that a review which wakes too early is found out. The next ones are late again. */
function arrivedWhile(before: World, isWaiting: (world: World) => boolean): World {
  let world = before;
  for (let late = nextArrival(world); late !== null && isWaiting(world); late = nextArrival(world))
    world = withReplicaChanged(world, late.side, late.change);
  const lateAgain = (side: Side): Replica => ({
    ...world[side],
    lateEvents: world[side].lateEvents ?? (before[side].lateEvents && []),
    areFactsLate: before[side].areFactsLate,
  });
  return { ...world, A: lateAgain('A'), B: lateAgain('B') };
}

/** A review with its waits. `world` is the one in which it is answered. */
interface Answer {
  readonly world: World;
  readonly decision: Decision | null;
  readonly isUnanswered: boolean;
  readonly isOverdue: boolean;
}

async function answerTo(before: World, step: WriteStep, review: Review | null): Promise<Answer> {
  if (review === null) return { world: before, decision: null, isUnanswered: false, isOverdue: false };
  const { side, isInTime = false } = step;
  const isWaiting = (world: World): boolean => replicas.waits(world[side], review, world.object !== null);
  const informed = isInTime ? arrivedWhile(before, isWaiting) : before;
  const { replica, decision, hasLookedUp } = await replicas.review(informed[side], review);
  const world = { ...informed, [side]: replica };
  const isHeldBack = deletionDelayMs(replica.memory, decision, monotonicMs(world.nowMs)) > 0;
  return {
    world: isInTime && isHeldBack ? arrivedWhile(world, () => true) : world,
    decision,
    isUnanswered: review.isSlow && hasLookedUp,
    isOverdue: !isInTime && nextArrival(before) !== null && (isHeldBack || isWaiting(before)),
  };
}

async function written(first: World, step: WriteStep, setup: Setup, isLast: boolean): Promise<Result> {
  const before = step.isApplied ? await afterAttemptOnCache(first, step, setup) : first;
  const { lostOn } = step;
  const old = lostOn === undefined || lostOn === 'current' ? before.object : before.cached[lostOn];
  const answer = await answerTo(before, step, reviewOf(before, old, step, setup));
  const { world, decision, isOverdue } = answer;
  if (decision?.outcome === 'Deny') return { world, decision, ...rejection(world, step, setup), isOverdue };
  return { ...admitted(answer, step, setup, isLast), isOverdue, isUnanswered: answer.isUnanswered };
}

/** The API server tries again as a creation, whatever the answer is. */
async function afterAttemptOnCache(world: World, step: WriteStep, setup: Setup): Promise<World> {
  const { request } = step.write;
  if (request.verb !== 'create') return world;
  const update: WriteStep = { ...step, write: { ...step.write, request: { ...request, verb: 'update' } } };
  return (await answerTo(world, update, reviewOf(world, world.cached.previous, update, setup))).world;
}

function admitted(answer: Answer, step: WriteStep, setup: Setup, isLast: boolean): Result {
  const { write, side, lostOn } = step;
  const { world: before, decision, isUnanswered } = answer;
  const old = before.object;
  let world = before;
  const object = lostOn === undefined ? outcome(setup.kind, old, write.request, world) : before.object;
  // A leader stops working before it lets go, whether or not that write is stored.
  if (letsGo(write)) world = { ...world, truth: { ...world.truth, promise: null } };
  const exception =
    world.truth.exception ?? exceptionOf(answer, step, setup) ?? exceptionByHand(before, write, setup);
  if (object === before.object) return unbroken({ ...world, version: world.version + 10 }, decision);

  const time = { nowMs: world.nowMs, toleranceMs: setup.settings.toleranceMs };
  if (isTheft(world.truth, object, setup, time)) return { world, decision, broken: 'theft', exception };
  if (isLast) return unbroken(world, decision);
  const wasEmptied = world.truth.wasEmptied || (isUnanswered && write.request.verb === 'update');
  const truth = afterWrite(
    {
      ...world.truth,
      exception,
      wasEmptied,
      ...(isUnanswered && setup.identities === 'UUID' && { wasUnanswered: true }),
    },
    write,
    [old, object],
    setup,
    time,
  );
  // The fact about a deletion is told only when the last finalizer has gone.
  const ignorant = sides.filter((each) => old?.terminating === true || (decision !== null && each !== side));
  for (const each of ignorant) world = { ...world, [each]: { ...world[each], isBehind: true } };
  return unbroken(settled(stored({ ...world, truth }, object)), decision);
}

function reviewOf(
  world: World,
  old: LockObject | null,
  { write, isSlow }: WriteStep,
  setup: Setup,
): Review | null {
  const { request, actor } = write;
  const object = proposed(setup.kind, old, request, world);
  const previous = request.verb === 'create' ? null : old;
  if (previous !== null && object !== null && !isSent(setup.kind, previous, object)) return null;
  if (watchedState(previous) === null && watchedState(object) === null) return null;
  const lockWrite: LockWrite = {
    operation: ({ create: 'CREATE', update: 'UPDATE', delete: 'DELETE' } as const)[request.verb],
    lock: { kind: setup.kind, namespace, name: 'election' },
    before: previous && stateOf(previous),
    after: object && { ...stateOf(object), version: previous?.version ?? null },
    requester: requesterOf(actor, setup),
    dryRun: false,
    ...(request.verb !== 'delete' && request.isByHand && { manager: kubectlManager }),
  };
  return {
    write: lockWrite,
    settings: setup.settings,
    nowMs: world.nowMs,
    processOf: ({ pod }) => (pod.uid === 'leader' && world.hasLeaderEnded ? 'ended' : 'running'),
    isSlow: isSlow === true,
  };
}

/** The exception under which an admitted write of somebody else than the holder may be part of a theft. */
function exceptionOf(
  { world, decision, isUnanswered, isOverdue }: Answer,
  { write, side }: WriteStep,
  setup: Setup,
): Exception | null {
  if (write.actor === world.truth.promise?.pod) return null;
  if (isOverdue) return 'late fact';
  if (decision !== null && world[side].hasMissedRenewal && world.truth.isStampOff) return 'stamps alone';
  if (setup.identities !== 'UUID') return null;
  const { holder } = fieldsOf(world.object);
  const next = write.request.verb === 'delete' ? null : fieldsOf(write.request.content).holder;
  const editsShortLease = world.truth.wasEmptied && holder !== null && (next ?? holder) === holder;
  const imitatesLeader = isUnanswered && holder === null && next === identityOf('leader', setup);
  const isSlowAgain = isUnanswered && world.truth.wasUnanswered === true;
  return editsShortLease || imitatesLeader || isSlowAgain ? 'slow lookup' : null;
}

function isTiedToPod({ identities, hasKubeconfig }: Program): boolean {
  return hasKubeconfig !== true && identities !== 'node' && identities !== 'shared';
}

/** The exception under which a person's write looks like the holder's own way to let go. */
function exceptionByHand(
  { object, cached }: World,
  { actor, request }: Write,
  setup: Setup,
): Exception | null {
  const { holder, renewed, acquired } = fieldsOf(object);
  if (actor !== 'person' || object === null || holder === null) return null;
  if (request.verb !== 'delete' && (fieldsOf(request.content).holder ?? holder) !== holder) return null;
  const isRenewed = renewed !== acquired && object.stampedAt > object.createdAt;
  if (!isRenewed && !isTiedToPod(setup)) return 'not yet renewed';
  const isOld = setup.leaderPod === 'found' && acquired === fieldsOf(cached.first).acquired;
  const isPodKnown = isOld ? setup.identities === 'pod' : setup.hasKubeconfig !== true;
  return request.verb === 'delete' && !isPodKnown && setup.identities !== 'pod and UUID'
    ? 'like a mutex'
    : null;
}

function rejection(world: World, step: WriteStep, setup: Setup): Pick<Result, 'broken' | 'exception'> {
  const { actor } = step.write;
  // The API server tries again if a write was rejected on an old object.
  const isFinal = step.lostOn === undefined;
  const isHonest =
    actor === 'collector' || (isCandidate(actor) && isRightful(world.truth, actor, setup, world.nowMs));
  if (!isFinal || !isHonest) return { broken: null, exception: null };
  const broken = 'wrong rejection';
  if (actor === 'collector') return { broken, exception: null };
  if (setup.identities === 'UUID' && world.truth.exception === 'appointed')
    return { broken, exception: 'appointed' };
  if (step.isSlow && world.hasLeaderEnded) return { broken, exception: 'slow lookup' };
  if (world.truth.exception === 'lost fact') return { broken, exception: 'lost fact' };
  const { isBehind, lateEvents } = world[step.side];
  const hasMissedReturn = world.truth.wasDeleted === true && (isBehind || lateEvents !== null);
  const isOutdated = hasMissedReturn || (isBehind && (world.truth.wasEmptied || !showsHolder(world.object)));
  return { broken, exception: isOutdated ? 'outdated fact' : null };
}

/** Whether the lock has the traces of a holder. */
function showsHolder(object: LockObject | null): boolean {
  return fieldsOf(object).renewed !== null;
}

/** The watch does not show a ConfigMap without a record. */
function watchedState(object: LockObject | null): LockState | null {
  return object === null || object.record === 'missing' ? null : stateOf(object);
}

function stored(world: World, object: LockObject | null): World {
  const { nowMs, version, cached, object: old } = world;
  const then = watchedState(old);
  const now = watchedState(object);
  const last = now ?? (then && (object === null ? { ...then, version } : stateOf(object)));
  const event: WatchEvent | null = last && { state: last, isDeleted: now === null };
  const isRenewed = fieldsOf(object).holder !== null && fieldsOf(object).renewed !== fieldsOf(old).renewed;
  const shown = (replica: Replica): Replica => ({
    ...(event ? replicas.afterEvent(replica, event, nowMs) : replica),
    hasMissedRenewal: isRenewed ? replica.lateEvents !== null : replica.hasMissedRenewal,
  });
  return {
    ...world,
    object,
    cached: { first: cached.first ?? object, previous: old },
    A: shown(world.A),
    B: shown(world.B),
    version: version + 10,
  };
}

/** Lets the replicas exchange facts until they have no more to tell. */
function settled(world: World): World {
  const shared = mergeSharedFacts(mergeSharedFacts(world.shared, world.A.memory.own), world.B.memory.own);
  const A = replicas.afterSharing(world.A, shared, world.nowMs);
  const B = replicas.afterSharing(world.B, shared, world.nowMs);
  if (A !== world.A || B !== world.B) return settled({ ...world, A, B, shared });
  const isLate = [A, B].some((each) => each.lateEvents !== null);
  const informed = (replica: Replica): Replica =>
    replica.isBehind && !isLate && !replica.areFactsLate ? { ...replica, isBehind: false } : replica;
  return { ...world, shared, A: informed(A), B: informed(B) };
}
