/**
 * One replica's memory of one lock, as an immutable value. Events update it, and `factsFor` reads it.
 *
 * It has two sources, both incomplete. Admission sees writes before they are stored, including some that never are (conflicts, refusals by
 * other webhooks). The watch sees stored writes, but later and only within its scope. So an admitted write is *pending* until its (holder,
 * renew time) pair is seen stored. An `oldObject` never rolls the memory back, because the API server sometimes takes it from a stale cache
 * (docs/semantics.md, E5 to E7).
 *
 * The judgements of other replicas arrive as facts (`shared-facts.ts`). Those of this replica are published as facts (`own`)
 * once the write was seen stored.
 */
import type { Attribution, Effect } from './decision.ts';
import type { Bindings, Facts, Observation, PodRef } from './facts.ts';
import { attributed, neverHeld, restored, tombstoneOf, type DeletedLock } from './deleted-lock.ts';
import { podOf } from './identity.ts';
import type { LockState, LockWrite } from './lock.ts';
import { isCutShort, predecessorOf } from './predecessor.ts';
import { laterVersion, versionPlus, type ResourceVersion } from './resource-version.ts';
import {
  assertionsMax,
  deletionOf,
  asHarmless,
  mergeFacts,
  lastAsserted,
  marksOf,
  leastSuspicious,
  noFacts,
  tenureOf,
  upTo,
  type Assertion,
  type Deletion,
  type LockFacts,
} from './shared-facts.ts';
import { isSetBack, promisedAt, recordOf, writtenEntry } from './stamps.ts';
import {
  authorsOf,
  isMeasurable,
  lastPod,
  observationOf,
  pairOf,
  samePair,
  seenPod,
  takerOf,
  tenureFrom,
  type Pair,
  type Stored,
} from './stored.ts';
import type { Interval, MonotonicMs } from './time.ts';

/** LIMIT: writes to one lock come one at a time; eight pending ones are already a race among eight candidates. */
const pendingMax = 8;
/** LIMIT: other replicas only need the current holder's pod and the pods that it superseded. */
const ownAssertionsMax = 4;

interface Pending extends Pair {
  readonly holder: string;
  readonly pod: PodRef | null;
  readonly renews: boolean;
  readonly at: MonotonicMs;
}

type Ending = Extract<Effect, { kind: 'ended' }>;

interface Promised {
  readonly holder: string;
  readonly renewTime: string;
}

export interface LockMemory {
  readonly stored: Stored | null;
  readonly pending: readonly Pending[];
  readonly promised: readonly Promised[];
  /** A deletion that was allowed. The watch, or a free name, shows whether it took place. */
  readonly allowedDeletion: DeletedLock | null;
  /** Allowed deletions of objects that the watch has yet to show. Anyone who can reach the port can fake them, so they count only then. */
  readonly earlyDeletions: readonly Ending[];
  /** A deletion that took place. */
  readonly deletedLock: DeletedLock | null;
  /** The latest version at which somebody was seen to hold the lock; 0: never. */
  readonly heldAt: ResourceVersion;
  /** Facts that this replica judged and then saw stored. */
  readonly own: LockFacts;
  /** `own` merged with the facts of other replicas. */
  readonly known: LockFacts;
  /** When this replica last learnt something that must outlive the object: a shared fact, or the deletion of a once-held lock. */
  readonly learntAt: MonotonicMs | null;
}

/** The memory of a lock that has never been seen. */
export const emptyMemory: LockMemory = {
  stored: null,
  pending: [],
  promised: [],
  allowedDeletion: null,
  earlyDeletions: [],
  deletedLock: null,
  heldAt: 0,
  own: noFacts,
  known: noFacts,
  learntAt: null,
};

/** Records the effect of an allowed write. It is pending until the write is seen stored. */
export function afterAdmission(memory: LockMemory, effect: Effect, at: MonotonicMs): LockMemory {
  if (effect.kind === 'ended') {
    if (memory.stored?.state.uid !== effect.state.uid)
      return { ...memory, earlyDeletions: [...memory.earlyDeletions, effect].slice(-pendingMax) };
    return { ...memory, allowedDeletion: attempted(memory, effect, at) };
  }
  const { holder, renewTime, pod } = effect;
  const write = { holder, renewTime, pod, renews: effect.renews === true, at };
  return { ...memory, pending: [...memory.pending, write].slice(-pendingMax) };
}

/**
 * Records a state from the watch or from a list.
 *
 * @param live true for a watch event, false for a state found in a list
 */
export function afterStored(
  before: LockMemory,
  state: LockState,
  at: MonotonicMs,
  live: boolean,
): LockMemory {
  const memory =
    !live && hasGoneBack(state, before.stored?.state) ? afterRestore(before, state.version) : before;
  const stored = storedAs(memory, state, at, live);
  if (memory.stored !== null && samePair(memory.stored, stored)) return { ...memory, stored };
  const stampedAt =
    stored.stampedAt ?? (live ? (writtenEntry(memory.stored?.state ?? null, state)?.at ?? null) : null);
  return withEarlyDeletions(confirmed(memory, { ...stored, stampedAt }, live), state.uid, at);
}

/** Admits the deletions that came before the watch showed the object `uid`. */
function withEarlyDeletions(memory: LockMemory, uid: string, at: MonotonicMs): LockMemory {
  const due = memory.earlyDeletions.filter(({ state }) => state.uid === uid);
  if (due.length === 0) return memory;
  let next: LockMemory = {
    ...memory,
    earlyDeletions: memory.earlyDeletions.filter((each) => !due.includes(each)),
  };
  for (const effect of due) next = afterAdmission(next, effect, at);
  return next;
}

/**
 * The watch says that the lock's object is gone (`state` is its last one), or a list no longer has it (null).
 *
 * @param serverNow bounds on the API server's time; without them the deletion cannot be shared with other replicas
 */
export function afterDeleted(
  memory: LockMemory,
  state: LockState | null,
  at: MonotonicMs,
  serverNow: Interval | null = null,
): LockMemory {
  const stored = state === null ? memory.stored : storedAs(memory, state, at, false);
  // A late deletion notice must not restore a tombstone for a lock that was held since then.
  const learntAt = memory.heldAt > 0 ? at : memory.learntAt;
  const gone = { ...memory, stored: null, allowedDeletion: null, learntAt };
  if (stored?.holder == null) return gone;
  const deletedLock = deletedLockOf(memory, stored);
  const { attribution, holderPod, judged } = deletedLock;
  const isShared = judged && attribution !== 'suspected' && state !== null;
  const next = withOwnDeletion(gone, isShared ? deletionOf(state, attribution, holderPod, serverNow) : null);
  return { ...next, deletedLock: attributed(deletedLock, next.known.deleted) };
}

/**
 * After etcd was restored from a backup, resource versions continue from `version`. Later facts are dropped, because they would seem to
 * lie in the future. Admitted writes are kept: they may have been stored just now.
 */
export function afterRestore({ pending, known, learntAt }: LockMemory, version: ResourceVersion): LockMemory {
  return { ...emptyMemory, pending, known: upTo(known, version), learntAt };
}

/**
 * Records who ended a live promise by deleting, releasing or shortening the lease. If that was not its holder, all replicas protect
 * the promise from now on, like that of a deleted lock.
 */
export function afterAttribution(
  memory: LockMemory,
  state: LockState,
  attribution: Attribution,
  serverNow: Interval | null,
): LockMemory {
  const isOf = (deletedLock: DeletedLock | null): deletedLock is DeletedLock =>
    deletedLock?.stored.state.uid === state.uid;
  const settledFor = (deletedLock: DeletedLock | null): DeletedLock | null =>
    isOf(deletedLock) ? { ...deletedLock, attribution, judged: true } : deletedLock;
  const deletedLock = [memory.deletedLock, memory.allowedDeletion].find(isOf);
  const last = deletedLock?.stored.state ?? state;
  // Another webhook may still refuse a deletion. It is shared once the watch shows it.
  const isPending = deletedLock === memory.allowedDeletion && deletedLock.isEmptying !== true;
  const fact = isPending ? null : deletionOf(last, attribution, deletedLock?.holderPod ?? null, serverNow);
  return settled({
    ...withOwnDeletion(memory, fact),
    allowedDeletion: settledFor(memory.allowedDeletion),
    deletedLock: settledFor(memory.deletedLock),
  });
}

/** Removes the protection of a lock that was deleted together with its namespace: the processes there have been ended. */
export function afterNamespaceDeleted(memory: LockMemory): LockMemory {
  const { deleted } = memory.known;
  const harmless = deleted === null ? null : asHarmless(deleted);
  return { ...withOwnDeletion(memory, harmless), allowedDeletion: null, deletedLock: null };
}

/** Records the pod that was found for the holder in `stored`. If the lock has changed hands since, the fact is about the past. */
export function afterFound(memory: LockMemory, { state, holder }: Stored, pod: PodRef): LockMemory {
  const { uid, version } = state;
  if (holder === null || version === null) return memory;
  const found: Assertion = {
    uid,
    version,
    holder,
    pod: { ...pod, isFound: true },
    ...marksOf(recordOf(state)),
  };
  const facts = { asserted: [found], deleted: null };
  const own = mergeFacts(memory.own, facts, ownAssertionsMax);
  return { ...memory, known: mergeFacts(memory.known, facts), own };
}

/** Takes in facts from another replica, or from this one before its restart. */
export function afterFacts(memory: LockMemory, facts: LockFacts, at: MonotonicMs): LockMemory {
  const known = mergeFacts(memory.known, facts);
  if (known === memory.known) return memory;
  const merged = settled({ ...memory, known, learntAt: at });
  const { deleted } = merged.known;
  const { deletedLock, stored, heldAt } = memory;
  if (deleted === null) return merged;
  if (deletedLock?.stored.state.uid === deleted.uid)
    return { ...merged, deletedLock: attributed(deletedLock, deleted) };
  if (heldAt > deleted.version || (deletedLock !== null && deletedLock.stored.version > deleted.version))
    return merged;
  // The watch has not reached the deletion yet, and will report it.
  if (stored !== null && (stored.state.uid === deleted.uid || stored.version < deleted.version))
    return merged;
  if (stored !== null && !neverHeld(recordOf(stored.state))) return merged;
  return { ...merged, deletedLock: restored(deleted, at) };
}

/** The facts for a write that arrives at `at`. `voidBefore`: see `ServerClock.steppedAt`. */
export function factsFor(
  memory: LockMemory,
  write: LockWrite,
  at: MonotonicMs,
  serverNow: Interval | null,
  voidBefore: MonotonicMs | null,
): Facts {
  const holder = recordOf(write.after)?.holder ?? null;
  const pair = pairOf(write.before);
  const deletedLock = predecessorOf(memory, write, at, serverNow);
  const { asserted } = memory.known;
  const tombstone =
    deletedLock === null ? null : tombstoneOf(deletedLock, { asserted, at, serverNow, voidBefore });
  return {
    serverNow,
    observation: observationFor(memory, write.before, pair, at, voidBefore),
    tombstone,
    bindings: bindingsFor(memory, write, pair, deletedLock),
    storedRenewTimes: memory.promised.filter((each) => each.holder === holder).map((each) => each.renewTime),
  };
}

/** A list never shows an older version of an object than was seen before, unless etcd was restored from a backup. */
function hasGoneBack(
  state: LockState,
  known: LockState | undefined,
): state is LockState & { version: ResourceVersion } {
  return known?.uid === state.uid && (state.version ?? Infinity) < (known.version ?? 0);
}

function confirmed(memory: LockMemory, stored: Stored, live: boolean): LockMemory {
  const { state } = stored;
  const last = memory.pending.findLastIndex((each) => samePair(each, stored));
  const assertion = assertionOf(memory, stored, memory.pending[last]);
  const asserted = assertion === null ? [] : [assertion];
  // Locally generated versions mean nothing to other replicas.
  const isShared = stored.state.version !== null;
  const isHeld = stored.holder !== null;
  return settled({
    ...memory,
    stored,
    pending: memory.pending.slice(last + 1),
    promised: promisedWith(memory.promised, stored),
    heldAt: isHeld && !isCutShort(memory.stored?.state, state) ? stored.version : memory.heldAt,
    known: mergeFacts(memory.known, { asserted, deleted: null }),
    own: isShared ? mergeFacts(memory.own, { asserted, deleted: null }, ownAssertionsMax) : memory.own,
    deletedLock: isHeld || (!live && isOutdated(memory.deletedLock, stored)) ? null : memory.deletedLock,
  });
}

/**
 * Marks a deletion as harmless once somebody has held the lock after it. The other replicas, and those that start later,
 * need to know this as much as the deletion.
 */
function settled(memory: LockMemory): LockMemory {
  const { deleted } = memory.known;
  const isHeldSince = deleted !== null && memory.heldAt > deleted.version;
  return isHeldSince ? withOwnDeletion(memory, asHarmless(deleted)) : memory;
}

/** Adds a deletion to the facts that this replica knows and publishes. */
function withOwnDeletion(memory: LockMemory, deleted: Deletion | null): LockMemory {
  if (deleted === null) return memory;
  const facts = { asserted: [], deleted };
  return { ...memory, known: mergeFacts(memory.known, facts), own: mergeFacts(memory.own, facts) };
}

/** A list does not show what happened in between. A free lock that was held since the deletion needs no protection. */
function isOutdated(deletedLock: DeletedLock | null, { state }: Stored): boolean {
  return deletedLock !== null && !deletedLock.seen && !neverHeld(recordOf(state));
}

/** The new knowledge in a confirmed write: another holder, or another pod for the same holder. */
function assertionOf(memory: LockMemory, stored: Stored, write: Pending | undefined): Assertion | null {
  const { holder, version, state } = stored;
  if (write === undefined || holder === null) return null;
  const { pod } = write;
  const isSameHolder = memory.stored?.holder === holder && memory.stored.state.uid === state.uid;
  if (isSameHolder) {
    const known = seenPod(lastPod(authorsOf(memory.stored, memory.known.asserted, Infinity)));
    if (pod === null || pod.uid === known?.uid) return null;
  }
  return { uid: state.uid, version, holder, pod, ...marksOf(recordOf(state)) };
}

function promisedWith(promised: readonly Promised[], { holder, renewTime }: Stored): readonly Promised[] {
  if (holder === null || renewTime === null) return promised;
  // Each event brings its own copy of the holder's name. Sixteen of them would be a quarter of a lock's memory.
  const known = promised.findLast((each) => each.holder === holder);
  return [
    ...promised.filter((each) => each.holder !== holder || each.renewTime !== renewTime),
    { holder: known?.holder ?? holder, renewTime },
  ].slice(-assertionsMax);
}

/** Records a deletion that was just allowed, merged with any earlier attempt on the same object. */
function attempted(memory: LockMemory, effect: Ending, at: MonotonicMs): DeletedLock {
  const { allowedDeletion } = memory;
  const stored = storedAs(memory, effect.state, at, false);
  const isSame =
    allowedDeletion?.stored.state.uid === effect.state.uid && allowedDeletion.stored.version >= memory.heldAt;
  const before = isSame ? allowedDeletion.attribution : effect.attribution;
  return {
    stored,
    attribution: leastSuspicious(before, effect.attribution),
    judged: effect.attribution !== 'suspected',
    holderPod: lastPod(authorsFor(memory, effect.state, stored)),
    spentBy: null,
    seen: true,
    ...(effect.isEmptying === true && { isEmptying: true }),
  };
}

/** An admitted delete request explains the disappearance only if the lock was not renewed in between. */
function deletedLockOf(memory: LockMemory, stored: Stored): DeletedLock {
  const { allowedDeletion } = memory;
  const explained =
    allowedDeletion !== null &&
    allowedDeletion.stored.state.uid === stored.state.uid &&
    samePair(allowedDeletion.stored, stored);
  if (explained) return allowedDeletion;
  const holderPod = lastPod(authorsFor(memory, stored.state, stored));
  return { stored, attribution: 'unknown', judged: false, holderPod, spentBy: null, seen: true };
}

function bindingsFor(
  memory: LockMemory,
  write: LockWrite,
  pair: Pair,
  deletedLock: DeletedLock | null,
): Bindings {
  const { asserted } = memory.known;
  const uid = podOf(write.requester)?.uid ?? null;
  const authors = write.before === null ? [] : authorsFor(memory, write.before, pair);
  const holderPod = lastPod(authors);
  // If the holder's pod is unknown, the requester's earlier identity proves nothing. The same pod may have taken the lock under a new
  // identity, in a write that another replica reviewed.
  const isAuthorKnown = pair.holder === null ? isAttributable(deletedLock, asserted) : authors.length > 0;
  return {
    holderPod,
    takenBy: write.before === null ? null : takerFor(memory, write.before, pair),
    holderProcess: 'unasked',
    requesterAsserted: isAuthorKnown ? lastAsserted(asserted, uid) : null,
    requesterSuperseded: uid !== null && uid !== holderPod?.uid && authors.some((each) => each?.uid === uid),
  };
}

/** Whether it is known which requester asserted the holder of a deleted lock. */
function isAttributable(deletedLock: DeletedLock | null, asserted: readonly Assertion[]): boolean {
  return (
    deletedLock !== null &&
    (deletedLock.holderPod !== null || authorsOf(deletedLock.stored, asserted).length > 0)
  );
}

/**
 * The pods that asserted a pair's holder. They are known from the stored state, from a pending write that has since been stored, or from
 * another replica. A pair that is known to be stored is never attributed again: such a write is a retry or a fake.
 */
function authorsFor(memory: LockMemory, before: LockState, pair: Pair): readonly (PodRef | null)[] {
  const { stored, pending, known } = memory;
  if (pair.holder === null) return [];
  if (stored !== null && samePair(stored, pair)) return authorsOf(stored, known.asserted);
  const upTo = before.version ?? Infinity;
  const isSameHolder = stored?.holder === pair.holder && stored.state.uid === before.uid;
  const authors = isSameHolder
    ? authorsOf(stored, known.asserted, upTo)
    : unwatchedTenure(memory, before, pair.holder).map(({ pod }) => pod);
  // A holder that the watch has yet to show may have renewed since it took the lock.
  const mayBind = pending.filter((each) => each.pod !== null || !each.renews);
  const write =
    mayBind.findLast((each) => samePair(each, pair)) ??
    (isSameHolder ? undefined : mayBind.findLast((each) => each.holder === pair.holder));
  if (write === undefined || (write.pod === null && isSameHolder)) return authors;
  return [...authors, write.pod];
}

/** The shared facts about a holder that the watch has yet to show. */
function unwatchedTenure(
  { stored, known }: LockMemory,
  before: LockState,
  holder: string,
): readonly Assertion[] {
  return tenureOf(known.asserted, {
    uid: before.uid,
    holder,
    after: stored?.state.uid === before.uid ? stored.version : 0,
    upTo: before.version ?? Infinity,
    seenFrom: Infinity,
    ...marksOf(recordOf(before)),
  });
}

/** The pod whose write made a pair's holder the holder. */
function takerFor(memory: LockMemory, before: LockState, { holder }: Pair): PodRef | null {
  const { stored, pending, known } = memory;
  if (holder === null) return null;
  if (stored?.holder === holder && stored.state.uid === before.uid) return takerOf(stored, known.asserted);
  const taking = pending.findLast((each) => each.holder === holder && !each.renews);
  return seenPod((unwatchedTenure(memory, before, holder)[0] ?? taking)?.pod ?? null);
}

/** Wraps a state as `Stored`. A known pair keeps its times. A new pair was stored between its admission and `at`. */
function storedAs(memory: LockMemory, state: LockState, at: MonotonicMs, live: boolean): Stored {
  const pair = pairOf(state);
  const before = memory.stored;
  const same = before !== null && samePair(before, pair);
  const known = before?.version ?? 0;
  const version = laterVersion(known, state.version ?? versionPlus(known, same ? 0 : 1));
  if (same) return { ...before, state, version };
  if (before !== null && isSetBack(before.state, state)) {
    const since = { min: -Infinity, max: before.since.max };
    return { ...before, ...pair, state, version, since, stampedAt: promisedAt(before.state) };
  }
  return {
    state,
    holder: pair.holder,
    renewTime: pair.renewTime,
    version,
    since: { min: pendingSince(memory, pair) ?? -Infinity, max: at },
    stampedAt: null,
    tenure: tenureFrom(before, state, version, live),
  };
}

/** A pair in a write's `oldObject` has been stored, even if the watch has not shown it yet. */
function observationFor(
  memory: LockMemory,
  before: LockState | null,
  pair: Pair,
  at: MonotonicMs,
  voidBefore: MonotonicMs | null,
): Observation | null {
  const { stored } = memory;
  if (stored !== null && samePair(stored, pair)) return observationOf(stored, at, voidBefore);
  const admittedAt = pendingSince(memory, pair);
  if (admittedAt === null) {
    if (stored === null || stored.state.uid !== before?.uid || (before.version ?? 0) <= stored.version)
      return null;
    return { ...observationOf(stored, at, voidBefore), isOfEarlierPair: true };
  }
  return {
    ageMs: { min: 0, max: isMeasurable(admittedAt, voidBefore) ? at - admittedAt : Infinity },
    stampedAt: null,
  };
}

function pendingSince(memory: LockMemory, pair: Pair): MonotonicMs | null {
  // Use the earliest attempt: a retried write may have been stored the first time.
  return memory.pending.find((each) => samePair(each, pair))?.at ?? null;
}
