/** A stored lock state, with a replica's knowledge of when it was last renewed and when its holder's term began. */
import type { RenewalObservation, PodRef } from './facts.ts';
import { keepsAcquireTime, type LockState } from './lock.ts';
import { laterVersion, versionPlus, type ResourceVersion } from './resource-version.ts';
import {
  acquireTimeAndTransitionsOf,
  holderPodFactsOfTerm,
  type HolderPodFact,
  type AcquireTimeAndTransitions,
} from './shared-facts.ts';
import {
  isRenewTimeSetBack,
  serverTimeOfLastRenewal,
  lockRecordOf,
  managedFieldsEntryOfWrite,
} from './stamps.ts';
import { serverTimestampResolutionMs, type Interval, type MonotonicMs, type ServerMs } from './time.ts';

/** A holder and a renew time, which together identify one renewal. The age of a lease is measured from when this pair was stored. */
export interface HolderAndRenewTime {
  readonly holder: string | null;
  readonly renewTime: string | null;
}

/** When the holder's term began. If the state came from a list, a change of holder may have been missed. */
export interface ObservedLeadershipTerm extends AcquireTimeAndTransitions {
  /** The term began after this resource version. */
  readonly after: ResourceVersion;
  /** The first version at which the holder was seen. */
  readonly heldFrom: ResourceVersion;
  /** From this version on, no change of holder was missed. */
  readonly seenFrom: ResourceVersion;
  /** When the holder was first seen, on the monotonic clock. */
  readonly shownAt: number;
}

export interface ObservedStoredLock extends HolderAndRenewTime {
  readonly state: LockState;
  /** The resource version. If the state has none, a local counter that preserves the order. */
  readonly version: ResourceVersion;
  /** When the pair was stored: not before `since.min` (-Infinity: unknown), not after `since.max`. */
  readonly since: Interval;
  readonly stampedAt: ServerMs | null;
  readonly term: ObservedLeadershipTerm;
  /** The resource version of the last write that came after the lease had expired; 0: the watch has shown none. */
  readonly resumedAt: ResourceVersion;
}

/** A watch shows every change. A list, and the old object of a request, may leave some out. */
export type LockStateSource = 'watch' | 'list' | 'request';

/** The remembered state that follows `before`. A known renewal keeps its times, and a new one was stored within `since`. */
export function nextStoredLock(
  before: ObservedStoredLock | null,
  state: LockState,
  source: LockStateSource,
  since: Interval,
): ObservedStoredLock {
  const previous = before?.state.uid === state.uid ? before : null;
  const { holder, renewTime } = holderAndRenewTimeOf(state);
  const isSame = previous?.holder === holder && previous.renewTime === renewTime;
  const known = previous?.version ?? 0;
  // Without resource versions, a local counter orders the states. It advances by two, to leave room for a write that was not shown.
  const version = laterVersion(known, state.version ?? versionPlus(known, isSame ? 0 : 2));
  if (isSame) return { ...previous, state, version };
  if (previous !== null && isRenewTimeSetBack(previous.state, state)) {
    const earlier = { min: -Infinity, max: previous.since.max };
    return {
      ...previous,
      state,
      renewTime,
      version,
      since: earlier,
      stampedAt: serverTimeOfLastRenewal(previous.state),
    };
  }
  const stampedAt =
    source === 'watch' ? (managedFieldsEntryOfWrite(previous?.state ?? null, state)?.at ?? null) : null;
  const term = termFrom(previous, state, version, source, since.max);
  const resumedAt = hasRunOut(previous, stampedAt) ? version : (previous?.resumedAt ?? 0);
  return { state, holder, renewTime, version, since, stampedAt, term, resumedAt };
}

/**
 * Whether the previous lease had expired by `at`. Only the API server's stamps count, so that all replicas agree. They have whole seconds,
 * so a gap that is one second short counts too.
 */
function hasRunOut(previous: ObservedStoredLock | null, at: ServerMs | null): boolean {
  if (previous === null || at === null) return false;
  const silentMs = at - (serverTimeOfLastRenewal(previous.state) ?? Infinity);
  return (
    silentMs + serverTimestampResolutionMs >= (lockRecordOf(previous.state)?.leaseDurationMs ?? Infinity)
  );
}

function termFrom(
  previous: ObservedStoredLock | null,
  state: LockState,
  version: ResourceVersion,
  source: LockStateSource,
  at: number,
): ObservedLeadershipTerm {
  const record = lockRecordOf(state);
  const earlier = previous?.holder === (record?.holder ?? null) ? previous.term : null;
  if (earlier !== null && source !== 'list') return earlier;
  const { acquireTime, transitions } = acquireTimeAndTransitionsOf(record);
  // A list shows the same holder. If the acquire time or the transition count differs, it may have lost the lock and got it again.
  const goesOn = earlier?.transitions === transitions && keepsAcquireTime(earlier.acquireTime, acquireTime);
  const { heldFrom, shownAt } = goesOn ? earlier : { heldFrom: version, shownAt: at };
  const after = earlier?.after ?? (source === 'watch' ? versionPlus(version, -1) : (previous?.version ?? 0));
  return { after, heldFrom, seenFrom: version, shownAt, acquireTime, transitions };
}

export function holderAndRenewTimeOf(state: LockState | null): HolderAndRenewTime {
  const record = lockRecordOf(state);
  return { holder: record?.holder ?? null, renewTime: record?.renewTime?.raw ?? null };
}

export function isSameRenewal(a: HolderAndRenewTime, b: HolderAndRenewTime): boolean {
  return a.holder === b.holder && a.renewTime === b.renewTime;
}

/**
 * The pods that took or renewed the lock for its holder, oldest first; null for a token that is bound to no pod. Empty if they are unknown.
 */
export function holderPodsOf(
  { state, holder, version, term }: ObservedStoredLock,
  asserted: readonly HolderPodFact[],
  upTo = version,
): readonly (PodRef | null)[] {
  if (holder === null) return [];
  return holderPodFactsOfTerm(asserted, { ...term, uid: state.uid, holder, upTo }).map(({ pod }) => pod);
}

/** The pod that last took or renewed the lock for its holder. Null if it is not known. */
export function holderPodOf(
  stored: ObservedStoredLock,
  asserted: readonly HolderPodFact[],
  upTo = stored.version,
): PodRef | null {
  return lastKnownWriterPod(holderPodsOf(stored, asserted, upTo));
}

/**
 * Whether another pod may lead by now: since the holder's pod was last seen writing, the lease has expired, or the acquire time or
 * transition count has changed.
 */
export function isHolderPodFactOutdated(
  { state, version, resumedAt }: ObservedStoredLock,
  asserted: readonly HolderPodFact[],
): boolean {
  const last = asserted.findLast(
    (each) => each.version <= version && podIfSeenWritingLock(each.pod) !== null,
  );
  if (last === undefined) return false;
  const { acquireTime, transitions } = acquireTimeAndTransitionsOf(lockRecordOf(state));
  const isSameTurn = last.transitions === transitions && keepsAcquireTime(last.acquireTime, acquireTime);
  return last.version < resumedAt || !isSameTurn;
}

/**
 * The pod that took the lock for its holder. The first known write counts as that takeover, unless the holder was seen stored before it.
 */
export function podThatTookLock(
  { state, holder, version, term }: ObservedStoredLock,
  asserted: readonly HolderPodFact[],
): PodRef | null {
  if (holder === null) return null;
  const [first] = holderPodFactsOfTerm(asserted, { ...term, uid: state.uid, holder, upTo: version });
  return first !== undefined && first.version <= term.heldFrom ? podIfSeenWritingLock(first.pod) : null;
}

/** The pod, if a replica saw it write. Null if it was only looked up by its name. */
export function podIfSeenWritingLock(pod: PodRef | null): PodRef | null {
  return pod?.isFound === true ? null : pod;
}

export function lastKnownWriterPod(authors: readonly (PodRef | null)[]): PodRef | null {
  return authors.findLast((each) => each !== null) ?? null;
}

/** The time from when a renewal was stored until `at`. `voidBefore` is the last step of a clock (`ServerClock.steppedAt`). */
export function renewalObservationOf(
  { since, stampedAt }: Pick<ObservedStoredLock, 'since' | 'stampedAt'>,
  at: MonotonicMs,
  voidBefore: MonotonicMs | null,
): RenewalObservation {
  // A clock that stopped has counted too little. The minimum age stays valid, but the maximum does not.
  const max = voidBefore === null || since.min >= voidBefore ? at - since.min : Infinity;
  return { ageMs: { min: Math.max(0, at - since.max), max }, stampedAt };
}
