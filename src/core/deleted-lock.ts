/**
 * A deleted lock, as a replica remembers it: its promise, and who probably deleted it. The replica saw the
 * deletion itself, or learnt of it from another replica (or from itself before a restart).
 */
import type { Suspicion } from './decision.ts';
import type { PodRef, Tombstone } from './facts.ts';
import type { LockRecord } from './lock.ts';
import { deletedState, leastSuspicious, type Assertion, type Deletion } from './shared-facts.ts';
import { startOfLease } from './stamps.ts';
import { authorsOf, lastPod, observationOf, type Stored } from './stored.ts';
import type { Interval, MonotonicMs, ServerMs } from './time.ts';

export interface DeletedLock {
  readonly stored: Stored;
  readonly attribution: Suspicion;
  /** A replica has judged who deleted the lock. Without such a judgement the attribution is a default that any other replaces. */
  readonly judged: boolean;
  readonly holderPod: PodRef | null;
  /** The latest time at which the lease has run out; null if only its age is known. */
  readonly spentBy: ServerMs | null;
  /** This replica saw the lock disappear, or judged its deletion. */
  readonly seen: boolean;
  /** The object stays: the write that was allowed releases it or shortens its lease. */
  readonly isEmptying?: true;
}

/** The facts that may end the protection of a deleted lock. */
interface TombstoneContext {
  readonly asserted: readonly Assertion[];
  readonly at: MonotonicMs;
  readonly serverNow: Interval | null;
  readonly voidBefore: MonotonicMs | null;
}

/** The deleted lock, completed with a fact about the same deletion. */
export function attributed(deletedLock: DeletedLock, fact: Deletion | null): DeletedLock {
  if (fact?.uid !== deletedLock.stored.state.uid) return deletedLock;
  // A delete request explains the disappearance only if the lock was not renewed in between.
  const { holder, state } = deletedLock.stored;
  if (holder !== fact.holder || startOfLease(state).time?.raw !== fact.renewTime.raw) return deletedLock;
  return {
    ...deletedLock,
    attribution: deletedLock.judged
      ? leastSuspicious(deletedLock.attribution, fact.attribution)
      : fact.attribution,
    judged: true,
    holderPod: deletedLock.holderPod ?? fact.holderPod,
    spentBy: fact.spentBy,
  };
}

/** Builds a deleted lock from a shared fact alone. This replica only knows that its last renewal was stored before `at`. */
export function restored(fact: Deletion, at: MonotonicMs): DeletedLock {
  const { version, holder, renewTime, attribution, holderPod, spentBy } = fact;
  const tenure = { after: 0, heldFrom: 0, seenFrom: 0, acquireTime: null, transitions: null };
  const since = { min: -Infinity, max: at };
  const state = deletedState(fact);
  const stored = { state, version, holder, renewTime: renewTime.raw, since, stampedAt: null, tenure };
  return { stored, attribution, judged: true, holderPod, spentBy, seen: false };
}

/** The tombstone that a decision considers; null if the lock needs no protection any more. */
export function tombstoneOf(
  deletedLock: DeletedLock,
  { asserted, at, serverNow, voidBefore }: TombstoneContext,
): Tombstone | null {
  const { stored, attribution, spentBy } = deletedLock;
  if (attribution === 'holder' || attribution === 'system') return null;
  if (spentBy !== null && serverNow !== null && serverNow.min >= spentBy) return null;
  // Another replica has seen a new holder since, and the watch of this one is late.
  if (asserted.some(({ uid, version }) => version > stored.version && uid !== stored.state.uid)) return null;
  return {
    state: stored.state,
    observation: observationOf(stored, at, voidBefore),
    attribution,
    holderPod: lastPod(authorsOf(stored, asserted)) ?? deletedLock.holderPod,
  };
}

/** Whether a free lock shows no trace of a holder. Then it may replace a live lock that was deleted. */
export function neverHeld(record: LockRecord | null): boolean {
  if (record === null) return true;
  const { holder, renewTime, acquireTime, transitions } = record;
  return holder === null && renewTime === null && acquireTime === null && (transitions ?? 0) === 0;
}
