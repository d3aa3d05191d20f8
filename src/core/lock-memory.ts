/**
 * One replica's memory of one lock: an immutable record, and the pure function `next`, which applies an event to it.
 *
 * A holder's lease belongs to the lock's name, not to its object, and only time, the holder, or proof of the holder's end can end it. So
 * the lease outlives the object, whoever deleted that. docs/ARCHITECTURE.md gives an overview, `recall.ts` reads the record, and
 * test/search tries every order of its events.
 */
import * as writes from './admitted.ts';
import type { LeaseEndedBy, WriteEffectOnLockMemory, LeaseEndedByOrSuspected } from './decision.ts';
import {
  isDeletionOfLease,
  isLeaseShortened,
  isEndedByHolderOrSystem,
  endedLeaseToRemember,
  wasLockNeverHeld,
  type DeletedOrReleasedLease,
} from './ending.ts';
import type { PodRef } from './facts.ts';
import type { LockState } from './lock.ts';
import { withRenewTime, type RecentRenewTimesByHolder } from './renew-times.ts';
import { versionPlus, type ResourceVersion } from './resource-version.ts';
import * as facts from './shared-facts.ts';
import type { HolderPodFact, SharedLockFacts } from './shared-facts.ts';
import { lockRecordOf } from './stamps.ts';
import {
  holderPodOf,
  isHolderPodFactOutdated,
  isSameRenewal,
  podIfSeenWritingLock,
  nextStoredLock,
  type LockStateSource,
  type ObservedStoredLock,
} from './stored.ts';
import type { Interval, MonotonicMs } from './time.ts';

export interface LockMemory {
  /** The object that is stored under the lock's name. If it is held, it shows the current lease. */
  readonly stored: ObservedStoredLock | null;
  /** The last lease, if the lock was deleted, released or shortened since. The next takeover or renewal clears it. */
  readonly ending: DeletedOrReleasedLease | null;
  /** The author of the deletion, while a finalizer keeps the object. */
  readonly deleter: LeaseEndedByOrSuspected | null;
  /** The resource version of the last takeover or renewal; 0: none was seen. */
  readonly heldAt: ResourceVersion;
  /** Before this resource version, a holder may have taken and released the lock unseen. */
  readonly unseenUntil: ResourceVersion;
  /** Writes that were allowed here. They prove nothing until they are seen stored. */
  readonly admitted: readonly writes.AdmittedWrite[];
  /** The facts that this replica publishes: writes that it has judged, and then seen stored. */
  readonly own: SharedLockFacts;
  /** All facts that this replica knows: `own`, merged with those of the other replicas. */
  readonly known: SharedLockFacts;
  readonly renewTimes: RecentRenewTimesByHolder;
  /** When the replica last learnt something that must outlive the object. */
  readonly learntAt: MonotonicMs | null;
}

/** The memory of a lock that has never been seen. */
export const emptyLockMemory: LockMemory = {
  stored: null,
  ending: null,
  deleter: null,
  heldAt: 0,
  unseenUntil: 0,
  admitted: writes.noAdmittedWrites,
  own: facts.noSharedLockFacts,
  known: facts.noSharedLockFacts,
  renewTimes: [],
  learntAt: null,
};

/** `serverNow` bounds the API server's time. Without it, the end of a lease cannot be shared with other replicas. */
interface ServerTime {
  readonly serverNow: Interval | null;
}

type Moment = ServerTime & { readonly at: MonotonicMs };

export type LockMemoryEvent =
  /** This replica has allowed a write. */
  | { readonly kind: 'admitted'; readonly effect: WriteEffectOnLockMemory; readonly at: MonotonicMs }
  /** A watch, a list or a request shows a stored state of the lock. */
  | ({ readonly kind: 'shown'; readonly state: LockState; readonly source: LockStateSource } & Moment)
  /** The object is gone. `state` is its last one, or null if only its absence was noticed. */
  | ({ readonly kind: 'gone'; readonly state: LockState | null } & Moment)
  /** A pod lookup has finished after its review was answered, and tells who deleted, released or shortened the lock in `state`. */
  | ({ readonly kind: 'attributed'; readonly state: LockState; readonly by: LeaseEndedBy } & ServerTime)
  /** A pod was found for the holder in `stored`, by its name. */
  | { readonly kind: 'found'; readonly stored: ObservedStoredLock; readonly pod: PodRef }
  /** Facts have arrived from another replica, or from this one before its restart. */
  | { readonly kind: 'shared'; readonly facts: SharedLockFacts; readonly at: MonotonicMs }
  /** The namespace was deleted, which has ended its processes. */
  | { readonly kind: 'namespace deleted' }
  /** etcd was restored from a backup, and its versions go on from `version`. */
  | { readonly kind: 'restored'; readonly version: ResourceVersion };

type EventOf<Kind> = Extract<LockMemoryEvent, { kind: Kind }>;

/** LIMIT: other replicas only need the current holder's pod and the pods that it superseded. */
const ownAssertionsMax = 4;

export function nextLockMemory(memory: LockMemory, event: LockMemoryEvent): LockMemory {
  switch (event.kind) {
    case 'admitted':
      return {
        ...memory,
        admitted: writes.withAdmittedWrite(memory.admitted, { ...event.effect, at: event.at }),
      };
    case 'shown':
      return corrected(shown(memory, event));
    case 'gone':
      return corrected(gone(memory, event));
    case 'attributed':
      return corrected(attributed(memory, event));
    case 'found':
      return withAuthor(memory, event.stored, { ...event.pod, isFound: true });
    case 'shared': {
      const known = facts.mergeFacts(memory.known, event.facts);
      return known === memory.known ? memory : corrected({ ...memory, known, learntAt: event.at });
    }
    case 'namespace deleted': {
      const admitted = memory.admitted.filter(({ kind }) => kind !== 'ended');
      return revoked({ ...memory, ending: null, deleter: null, admitted });
    }
    case 'restored': {
      // Admitted writes are kept, because they may have been stored just now.
      const { admitted, known, learntAt } = memory;
      return { ...emptyLockMemory, admitted, known: facts.factsUpToVersion(known, event.version), learntAt };
    }
  }
}

function shown(before: LockMemory, event: EventOf<'shown'>): LockMemory {
  const { state, source, at } = event;
  const memory = withoutOtherObject(before, event);
  const { stored: previous, admitted } = memory;
  const since = { min: writes.renewalAdmittedAt(admitted, previous, state) ?? -Infinity, max: at };
  const changed = withPromise(memory, nextStoredLock(previous, state, source, since), source);
  const told = changed.ending === memory.ending ? changed : published(changed, event.serverNow);
  if (admitted.length === 0) return told;
  const isFreed =
    previous?.holder == null &&
    changed.stored?.holder === null &&
    writes.isFreedByForcedRelease(admitted, previous, state);
  const settled = isFreed ? freed(told, event.serverNow) : withAuthors(told, previous, source);
  return { ...settled, admitted: writes.writesThatMayStillBeStored(admitted, state, at) };
}

/**
 * Drops the remembered object if the lock was recreated, or etcd was restored. A list or a request may show a lock without the events that
 * led to it.
 */
function withoutOtherObject(memory: LockMemory, event: EventOf<'shown'>): LockMemory {
  const { state, source } = event;
  const last = memory.stored?.state;
  if (last === undefined || source === 'watch') return memory;
  if (last.uid !== state.uid) return gone(memory, { ...event, kind: 'gone', state: null });
  // A list never shows an older version than was seen before, unless etcd was restored.
  const hasGoneBack = source === 'list' && state.version !== null && state.version < (last.version ?? 0);
  return hasGoneBack ? nextLockMemory(memory, { kind: 'restored', version: state.version }) : memory;
}

/** Applies a stored state, which ends the previous lease, starts or renews a lease, or does neither. */
function withPromise(memory: LockMemory, stored: ObservedStoredLock, source: LockStateSource): LockMemory {
  const { stored: previous, admitted } = memory;
  const { state, holder, version } = stored;
  const deleter = state.terminating ? deleterOf(memory, stored) : null;
  if (previous?.holder != null && (holder === null || isLeaseShortened(previous.state, state))) {
    const ending = {
      promise: previous,
      by: writes.whoEndedLease(admitted, previous.state, 'emptied'),
      isEmptying: true,
    };
    return { ...memory, stored, deleter, ending: endedLeaseToRemember(memory.ending, ending) };
  }
  if (holder === null) {
    const isSeen = source === 'watch' || version === previous?.version;
    const mayHaveBeenHeld =
      !isSeen &&
      !wasLockNeverHeld(lockRecordOf(state)) &&
      !writes.isFreeLockFromAdmittedWrite(admitted, previous, state);
    return { ...memory, stored, deleter, unseenUntil: mayHaveBeenHeld ? version : memory.unseenUntil };
  }
  if (previous !== null && isSameRenewal(previous, stored)) return { ...memory, stored, deleter };
  const renewTimes = withRenewTime(memory.renewTimes, state);
  return { ...memory, stored, deleter, ending: null, heldAt: version, renewTimes };
}

/**
 * Who deleted an object that a finalizer keeps. If the lease is renewed after the deletion began, its holder has not ended it, whoever
 * began the deletion. The removal of the finalizer cannot decide this, because it may be part of a plain renewal.
 */
function deleterOf(
  { stored: previous, deleter, admitted }: LockMemory,
  stored: ObservedStoredLock,
): LeaseEndedByOrSuspected | null {
  if (previous === null) return null;
  const earlier = previous.state.terminating
    ? deleter
    : writes.whoEndedLease(admitted, previous.state, 'deleted');
  if (isSameRenewal(previous, stored)) return earlier;
  if (!previous.state.terminating && earlier === null) return null;
  return earlier === 'other' && previous.holder === stored.holder ? 'other' : 'suspected';
}

function gone(memory: LockMemory, { state, at, serverNow }: EventOf<'gone'>): LockMemory {
  const previous = memory.stored;
  const promise =
    state === null ? previous : nextStoredLock(previous, state, 'list', { min: -Infinity, max: at });
  // The memory must outlive the object, so that a shared fact that arrives late is recognised as older than the last holder.
  const learntAt = memory.heldAt > 0 ? at : memory.learntAt;
  const ends = writes
    .admittedLeaseEndingWrites(memory.admitted)
    .filter((write) => write.state.uid === promise?.state.uid);
  const admitted = memory.admitted.filter((write) => write.kind !== 'ended' || !ends.includes(write));
  const without = { ...memory, stored: null, deleter: null, admitted, learntAt };
  if (promise?.holder == null) return without;
  const isShown = previous?.state.uid === promise.state.uid && isSameRenewal(previous, promise);
  // If the watch has missed the deletion, it may also have missed a renewal or a release.
  const last = state === null ? writes.newestLockStateBeforeEnding(ends, promise.state) : previous?.state;
  const ender = last && writes.whoEndedLease(ends, last, state === null ? undefined : 'deleted');
  const by = isShown ? (ender ?? memory.deleter) : null;
  const ending = endedLeaseToRemember(memory.ending, { promise, by, isEmptying: false });
  return published({ ...without, ending }, serverNow);
}

function attributed(memory: LockMemory, { state, by, serverNow }: EventOf<'attributed'>): LockMemory {
  const admitted = memory.admitted.map((write) =>
    write.kind === 'ended' &&
    write.attribution === 'suspected' &&
    writes.isSameLockVersion(write.state, state)
      ? { ...write, attribution: by }
      : write,
  );
  const { ending } = memory;
  if (
    ending?.by !== 'suspected' ||
    !writes.isSameLockVersion({ ...ending.promise.state, version: null }, state)
  )
    return { ...memory, admitted };
  return published({ ...memory, admitted, ending: { ...ending, by } }, serverNow);
}

/** Ties the holder to the pods of the admitted writes that turned `previous` into the stored state. */
function withAuthors(
  memory: LockMemory,
  previous: ObservedStoredLock | null,
  source: LockStateSource,
): LockMemory {
  const { stored, admitted, known } = memory;
  // A renewal that is known to be stored gets no second author: another write of it is a retry or a fake.
  if (stored?.holder == null || (previous !== null && isSameRenewal(previous, stored))) return memory;
  const isNewHolder = previous?.holder !== stored.holder;
  const knownPod = isNewHolder ? null : podIfSeenWritingLock(holderPodOf(previous, known.asserted, Infinity));
  const claims = writes.admittedTakeoversAndRenewals(admitted, previous, stored.state);
  const isTaking = (write: writes.AdmittedTakeoverOrRenewal): boolean => write.renews !== true;
  const exact = claims.filter((write) => isSameRenewal(write, stored));
  const isNews = ({ pod, refreshes }: writes.AdmittedTakeoverOrRenewal): boolean =>
    pod !== null &&
    (pod.uid !== knownPod?.uid || (refreshes === true && isHolderPodFactOutdated(stored, known.asserted)));
  const authors = exact.filter((write) => isTaking(write) || isNews(write));
  const renewed = authors.reduce((each, { pod }) => withAuthor(each, stored, pod), memory);
  if (!isNewHolder || exact.some(isTaking)) return renewed;
  // The holder has renewed since it took the lock, so the stored state matches no allowed takeover. Guess which one it was only for a
  // request, whose copy of the memory is discarded.
  const taking = source === 'request' ? claims.findLast(isTaking) : undefined;
  if (taking === undefined && authors.length === 0) return memory;
  const heldFrom = versionPlus(stored.version, -1);
  const taken = taking ? withAuthor(renewed, { ...stored, version: heldFrom }, taking.pod) : renewed;
  return { ...taken, stored: { ...stored, term: { ...stored.term, heldFrom } } };
}

function withAuthor(
  memory: LockMemory,
  { state, holder, version }: ObservedStoredLock,
  pod: PodRef | null,
): LockMemory {
  if (holder === null) return memory;
  const assertion: HolderPodFact = {
    uid: state.uid,
    version,
    holder,
    pod,
    ...facts.acquireTimeAndTransitionsOf(lockRecordOf(state)),
  };
  const told = withOwn(memory, { asserted: [assertion], deleted: null });
  // A state without a resource version is ordered by a local counter, which means nothing to other replicas. So it is not published.
  return state.version === null ? { ...told, own: memory.own } : told;
}

/**
 * Publishes who deleted, released or shortened the lock, once that is settled. A release by the holder needs no fact, because other
 * replicas assume it.
 */
function published(memory: LockMemory, serverNow: Interval | null): LockMemory {
  const { promise, by = null, isEmptying } = memory.ending ?? {};
  if (promise === undefined || by === null || by === 'suspected') return memory;
  // A replica that misses the release of a terminating lock would suspect its disappearance.
  if (isEmptying === true && by !== 'other' && !promise.state.terminating) return memory;
  const deleted = facts.deletionFactOf(
    promise.state,
    by,
    holderPodOf(promise, memory.known.asserted),
    serverNow,
  );
  return withOwn(memory, { asserted: [], deleted });
}

/**
 * Applies a forced release, which ends the protection of an earlier lease. The other replicas are told, whatever they have seen of that
 * lease's end.
 */
function freed(memory: LockMemory, serverNow: Interval | null): LockMemory {
  const ending = memory.ending && ({ ...memory.ending, by: 'system' } as const);
  const deleted = ending && facts.deletionFactOf(ending.promise.state, 'system', null, serverNow);
  return revoked(withOwn({ ...memory, ending }, { asserted: [], deleted }));
}

/**
 * Revokes a shared fact about a deletion if this replica knows better: the lock was held after it, or the holder gave the lock up itself.
 */
function corrected(memory: LockMemory): LockMemory {
  const { ending, heldAt, known } = memory;
  const { deleted } = known;
  if (deleted === null) return memory;
  const hasLetGo =
    ending !== null &&
    isEndedByHolderOrSystem(ending.by) &&
    (ending.promise.version >= deleted.version || isDeletionOfLease(deleted, ending.promise.state));
  return heldAt > deleted.version || hasLetGo ? revoked(memory) : memory;
}

/**
 * Publishes that a shared deletion is harmless. Otherwise other replicas, and those that start later, would keep rejecting candidates
 * because of it.
 */
function revoked(memory: LockMemory): LockMemory {
  const deleted = memory.known.deleted && facts.asHarmlessDeletion(memory.known.deleted);
  return deleted === null ? memory : withOwn(memory, { asserted: [], deleted });
}

function withOwn(memory: LockMemory, told: SharedLockFacts): LockMemory {
  const own = facts.mergeFacts(memory.own, told, ownAssertionsMax);
  return { ...memory, own, known: facts.mergeFacts(memory.known, told) };
}
