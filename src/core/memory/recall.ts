/**
 * Reads the facts for a decision from the memory of a lock. The watch may be behind the request, so a copy of the memory is first updated
 * with the request's old object. The copy is discarded: the old object may be outdated, and anybody who reaches the webhook's port can
 * forge an AdmissionReview.
 */
import { renewalAdmittedAt, admittedEnds, isSameLockVersion, newestEndedState } from './admitted.ts';
import { isLeaseShortened, isLegitimateEnd, mergeTombstone, type MergedTombstone } from './tombstone.ts';
import type { KnownHolderPods, DecisionFacts, RenewalObservation, LeaseTombstone } from '../facts.ts';
import { passesToReplica } from '../holder/holder-pod.ts';
import { requesterPodOf } from '../holder/identity.ts';
import { nextLockMemory, type LockMemory } from './lock-memory.ts';
import type { LockState, LockWrite } from '../lock.ts';
import { lastIdentityOfPod } from './shared-facts.ts';
import { lockRecordOf } from '../time/stamps.ts';
import {
  earlierLeasesOf,
  holderPodsOf,
  holderPodOf,
  isPodFactOutdated,
  lastKnownWriterPod,
  renewalObservationOf,
  renewalPairOf,
  isSameRenewal,
  podThatTookLock,
  wasHandedOn,
  type ObservedStoredLock,
} from './stored.ts';
import type { Interval, MonotonicMs } from '../time/time.ts';

/**
 * Gathers what the replica knows for the decision on one write. Durations that began before `clockJumpedAt` have no reliable upper
 * bound.
 */
export function recallFacts(
  memory: LockMemory,
  write: LockWrite,
  at: MonotonicMs,
  serverNow: Interval | null,
  clockJumpedAt: MonotonicMs | null,
): DecisionFacts {
  const { before } = write;
  const newHolder = lockRecordOf(write.after)?.holder;
  const view = caughtUpMemory(memory, before, at);
  const merged = guardingTombstone(view, at, serverNow);
  const tombstone = merged && tombstoneOf(view, merged, at, clockJumpedAt);
  const ofNewHolder = view.stored?.holder === newHolder ? view.stored : null;
  const earlierLeasesMs = before && write.after && ofNewHolder && earlierLeasesOf(ofNewHolder, write.after);
  return {
    serverNow,
    observation: before && observationFor(memory, before, at, clockJumpedAt),
    tombstone,
    holderPods: knownHolderPodsFor(view, write, merged),
    storedRenewTimes: memory.renewTimes.find(({ holder }) => holder === newHolder)?.times ?? [],
    ...(earlierLeasesMs && { earlierLeasesMs }),
  };
}

/** The memory as it will be once the watch has reached the request's old object. */
export function caughtUpMemory(memory: LockMemory, before: LockState | null, at: MonotonicMs): LockMemory {
  const show = (view: LockMemory, state: LockState): LockMemory =>
    state.version === view.stored?.version && state.uid === view.stored.state.uid
      ? view
      : nextLockMemory(view, { kind: 'shown', state, source: 'request', at, serverNow: null });
  // A review may be forged. So an admitted deletion of an object that the watch has not shown yet counts only if it lets candidates take
  // the lock, and never to reject one.
  const ends = admittedEnds(memory.admitted)
    .filter(
      ({ state, attribution }) => state.uid === memory.stored?.state.uid || isLegitimateEnd(attribution),
    )
    .filter(({ state }) => (state.version ?? 0) < (before?.version ?? Infinity));
  const lastShown = (memory.stored ?? memory.tombstone?.promise)?.state ?? null;
  const ended = newestEndedState(ends, lastShown);
  const isShown = ended === null || (memory.stored !== null && isSameLockVersion(ended, memory.stored.state));
  const view = isShown ? memory : show(memory, ended);
  if (before !== null) return show(view, before);
  // A creation does not prove that the old object is gone: admission runs before the check for a name conflict.
  const { stored, heldAt, known } = view;
  const isReportedGone = known.deleted?.uid === stored?.state.uid && (known.deleted?.version ?? 0) >= heldAt;
  const mayBeGone = stored !== null && (ended !== null || isReportedGone || stored.state.terminating);
  return mayBeGone ? nextLockMemory(view, { kind: 'gone', state: null, at, serverNow: null }) : view;
}

/** The tombstone that may still keep other candidates out. Null if there is none, or a later holder has replaced it. */
function guardingTombstone(
  memory: LockMemory,
  at: MonotonicMs,
  serverNow: Interval | null,
): MergedTombstone | null {
  const { stored, heldAt, known } = memory;
  const fact = known.deleted !== null && known.deleted.version >= heldAt ? known.deleted : null;
  const tombstone = mergeTombstone(memory.tombstone, fact, at);
  if (tombstone === null) return null;
  const { promise, expiredBy } = tombstone;
  const hasExpired = expiredBy !== null && serverNow !== null && serverNow.min >= expiredBy;
  if (hasExpired) return null;
  // It is ignored if the stored object is older, or has a new lease of its own.
  const isStoredOlder = stored !== null && (stored.state.version ?? Infinity) < promise.version;
  if (isStoredOlder) return null;
  const hasNewLease = stored?.holder != null && !isLeaseShortened(promise.state, stored.state);
  if (hasNewLease) return null;
  // Another replica has reported a later holder, which the watch has not shown yet.
  const isHeldSince = known.holderPodFacts.some(
    ({ uid, version, pod }) =>
      version > promise.version && (uid !== promise.state.uid || pod?.isFound !== true),
  );
  return isHeldSince ? null : tombstone;
}

function tombstoneOf(
  { known }: LockMemory,
  { promise, by, endedBy, holderPod }: MergedTombstone,
  at: MonotonicMs,
  clockJumpedAt: MonotonicMs | null,
): LeaseTombstone | null {
  if (isLegitimateEnd(by)) return null;
  return {
    state: promise.state,
    observation: renewalObservationOf(promise, at, clockJumpedAt),
    attribution: by,
    holderPod: holderPodOf(promise, known.holderPodFacts) ?? holderPod,
    ...rememberedElectionOf(promise),
    ...(endedBy !== undefined && { endedBy }),
  };
}

/** Gathers what is known about the holder's pod and the requester's pod. */
function knownHolderPodsFor(
  { stored, known }: LockMemory,
  write: LockWrite,
  tombstone: MergedTombstone | null,
): KnownHolderPods {
  const { holderPodFacts } = known;
  const pod = requesterPodOf(write.requester);
  const uid = pod?.uid ?? null;
  const held = write.before !== null && stored?.holder != null ? stored : null;
  const writers = held === null ? [] : holderPodsOf(held, holderPodFacts);
  const holderPod = lastKnownWriterPod(writers);
  // If the holder's pod is unknown, it proves nothing that the requester's pod once used another identity. It may have taken the lock under
  // a new one, in a write that another replica checked.
  const isWriterKnown = held === null ? knowsLastWriter(tombstone, known) : writers.length > 0;
  const lastIdentity = lastIdentityOfPod(holderPodFacts, uid);
  // It does prove something if that identity had the pod's own name and the holder's has another replica's, as after a handover.
  const isSucceededByReplica = pod !== null && passesToReplica(pod, lastIdentity ?? '', held?.holder ?? '');
  return {
    holderPod,
    takenBy: held && podThatTookLock(held, holderPodFacts),
    holderProcess: 'unasked',
    requesterAsserted: isWriterKnown || isSucceededByReplica ? lastIdentity : null,
    requesterSuperseded: uid !== null && uid !== holderPod?.uid && writers.some((each) => each?.uid === uid),
    ...(held && holderPod && isPodFactOutdated(held, holderPodFacts) && { isHolderPodOutdated: true }),
    ...(held && holderPod && wasHandedOn(held, holderPodFacts, holderPod) && { isHandedOn: true }),
    ...(held && rememberedElectionOf(held)),
  };
}

function rememberedElectionOf({ term }: ObservedStoredLock): Pick<KnownHolderPods, 'electionLeaseMs'> {
  const { electionLeaseMs } = term;
  return electionLeaseMs === undefined ? {} : { electionLeaseMs };
}

/** Whether it is known who wrote the lease of a tombstone. */
function knowsLastWriter(
  tombstone: MergedTombstone | null,
  { holderPodFacts }: LockMemory['known'],
): boolean {
  if (tombstone === null) return false;
  return tombstone.holderPod !== null || holderPodsOf(tombstone.promise, holderPodFacts).length > 0;
}

/** The age of the renewal in the request's old object, which the watch may not have shown yet. */
function observationFor(
  { stored, admitted }: LockMemory,
  before: LockState,
  at: MonotonicMs,
  clockJumpedAt: MonotonicMs | null,
): RenewalObservation | null {
  const isSameObject = stored?.state.uid === before.uid;
  if (isSameObject && isSameRenewal(stored, renewalPairOf(before)))
    return renewalObservationOf(stored, at, clockJumpedAt);
  const min = renewalAdmittedAt(admitted, stored, before);
  if (min !== null)
    return renewalObservationOf({ since: { min, max: at }, stampedAt: null }, at, clockJumpedAt);
  const isAheadOfWatch = isSameObject && (before.version ?? 0) > stored.version;
  if (!isAheadOfWatch) return null;
  return { ...renewalObservationOf(stored, at, clockJumpedAt), isOfEarlierRenewal: true };
}
