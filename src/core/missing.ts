/**
 * Finds out whether a replica is about to learn something that could change a decision. The steps of a theft can follow each other faster
 * than a watch event or a shared fact travels. `judge/fact-waits.ts` does the waiting.
 */
import { admittedLeaseEndingWrites } from './admitted.ts';
import {
  ruleContextOf,
  requesterMayBreakRules,
  lengthensLease,
  reusesHolderOfDeletedLock,
  type RuleContext,
} from './context.ts';
import type { Decision } from './decision.ts';
import { isDeletionOfLease } from './ending.ts';
import { leaseMayBeLive } from './expiry.ts';
import type { DecisionFacts } from './facts.ts';
import { mayBeGarbageCollector, isControlPlaneDeleter } from './identity.ts';
import type { LockMemory } from './lock-memory.ts';
import { hasRecordInAnnotation, type LockWrite } from './lock.ts';
import { lockMemoryCaughtUpToRequest } from './recall.ts';
import { laterVersion } from './resource-version.ts';
import type { Settings } from './settings.ts';
import { holderPodsOf } from './stored.ts';
import type { MonotonicMs } from './time.ts';

/**
 * What a replica still lacks for a decision. `event`: the watch has yet to show a write. `deletion`: the request creates a lock that the
 * watch still shows, so either the watch is behind, or the creation will fail. `fact`: another replica must have reviewed the write that
 * stored the holder, or that deleted the lock.
 */
export type MissingDecisionInput = 'event' | 'deletion' | 'fact';

export interface DecisionInputs {
  readonly write: LockWrite;
  readonly facts: DecisionFacts;
  readonly settings: Settings;
}

/**
 * LIMIT: a shared fact reaches other replicas in about 50 ms. If it has not come after three seconds, probably no replica has reviewed the
 * write.
 */
const expectedMs = 3_000;
/** LIMIT: five times as long as a shared fact takes to reach other replicas. The watch is faster still, and either of them is enough. */
const spreadMs = 250;

/** What the replica should wait for before it decides on a write. Null if it can decide now. `at` is the time of the write's arrival. */
export function decisionInputToWaitFor(
  memory: LockMemory,
  given: DecisionInputs,
  at: MonotonicMs,
): MissingDecisionInput | null {
  const { write, facts, settings } = given;
  const context = ruleContextOf(write, facts, settings);
  if (isHarmless(context) || isOvertaken(memory, write) || isOutOfSight(memory, given)) return null;
  if (write.before === null && memory.stored !== null) return 'deletion';
  if (lacksEvent(memory, context, at)) return 'event';
  const view = lockMemoryCaughtUpToRequest(memory, write.before, at);
  return lacksAuthor(view, context, at) || lacksDeleter(view, context, at) ? 'fact' : null;
}

/**
 * How long to delay the answer to a deletion by somebody other than the holder, so that the other replicas first hear of a new holder. A
 * replica that has heard of neither the holder nor the deletion would take the next creation for that of a new lock, and would not wait.
 */
export function deletionResponseDelayMs(memory: LockMemory, { effect }: Decision, at: MonotonicMs): number {
  if (effect?.kind !== 'ended' || effect.isEmptying === true) return 0;
  if (effect.attribution !== 'other' && effect.attribution !== 'suspected') return 0;
  const shownAt = lockMemoryCaughtUpToRequest(memory, effect.state, at).stored?.term.shownAt ?? -Infinity;
  return Math.max(0, Math.min(shownAt, at) + spreadMs - at);
}

/** Whether the write is a renewal, or passes whatever the replica may learn. */
function isHarmless(context: RuleContext): boolean {
  const { write, transition, before, after, relation, settings } = context;
  if (transition === 'unchanged' || transition === 'unheld') return true;
  if (transition === 'create-free' && write.after?.reading.kind !== 'unreadable') return true;
  if (transition === 'renew' && before?.renewTime?.raw !== after?.renewTime?.raw && !lengthensLease(context))
    return true;
  if (relation === 'own' && transition !== 'takeover') return true;
  if (
    transition === 'delete' &&
    isControlPlaneDeleter(write.requester) &&
    !mayBeGarbageCollector(write.requester)
  )
    return true;
  return requesterMayBreakRules(context) || !Object.values(settings.enforcement).includes('Deny');
}

/** Whether the request's old object is already outdated. The API server will then send the review again with the current one. */
function isOvertaken({ stored, ending }: LockMemory, { before }: LockWrite): boolean {
  return (before?.version ?? Infinity) < ((stored ?? ending?.promise)?.version ?? 0);
}

/**
 * Whether the watch should have shown the object seconds ago, so that waiting is useless. The age of a ConfigMap or Endpoints says nothing,
 * because it may have got its election record only now.
 */
function isOutOfSight({ stored }: LockMemory, { write: { lock, before }, facts }: DecisionInputs): boolean {
  if (before === null || before.uid === stored?.state.uid) return false;
  const ageMs = (facts.serverNow?.min ?? -Infinity) - (before.createdAt ?? Infinity);
  return before.version === null || (!hasRecordInAnnotation(lock.kind) && ageMs > expectedMs);
}

function lacksEvent(memory: LockMemory, { write, expiry, facts }: RuleContext, at: MonotonicMs): boolean {
  const [{ stored }, { before }] = [memory, write];
  // The watch does not show an object without a record.
  if (before === null || before.reading.kind === 'none')
    return stored !== null || hasUnshownHolder(memory, at);
  if (before.version === null || before.version === stored?.version) return false;
  if (expiry.verdict === 'doubt' || facts.tombstone !== null) return true;
  // Most handovers need no event, because the request shows a lease that was released or has expired.
  return before.uid !== stored?.state.uid && expiry.verdict !== 'expired';
}

/** Whether a shared fact or a review has just shown that the lock has a holder, while the watch shows no object. */
function hasUnshownHolder({ known, admitted, heldAt, learntAt }: LockMemory, at: MonotonicMs): boolean {
  const knownUpTo = laterVersion(known.deleted?.version ?? 0, heldAt);
  const isTold = known.asserted.some(({ version, pod }) => version > knownUpTo && pod?.isFound !== true);
  if (isTold && isRecent(learntAt, at)) return true;
  return admittedLeaseEndingWrites(admitted).some(
    (end) => (end.state.version ?? 0) > knownUpTo && isRecent(end.at, at),
  );
}

/** Whether the replica still lacks the pod of a new holder. It also needs that pod to confirm that somebody else deleted the lock. */
function lacksAuthor({ stored, ending, known }: LockMemory, context: RuleContext, at: MonotonicMs): boolean {
  const isSuspected =
    context.facts.tombstone?.attribution === 'suspected' && leaseMayBeLive(context.predecessor);
  const held = leaseMayBeLive(context.expiry) ? stored : isSuspected ? ending?.promise : null;
  return held != null && isRecent(held.term.shownAt, at) && holderPodsOf(held, known.asserted).length === 0;
}

function lacksDeleter(
  { ending, known, learntAt }: LockMemory,
  context: RuleContext,
  at: MonotonicMs,
): boolean {
  if (ending?.by !== null || ending.isEmptying || !leaseMayBeLive(context.predecessor)) return false;
  // A holder that recreates its own lock only renews it, so it does not matter who deleted the lock.
  if (reusesHolderOfDeletedLock(context) && context.predecessorRelation === 'own') return false;
  const { deleted } = known;
  const { state, version } = ending.promise;
  const isTold = deleted !== null && (deleted.version > version || isDeletionOfLease(deleted, state));
  return !isTold && isRecent(learntAt, at);
}

function isRecent(since: number | null, at: MonotonicMs): boolean {
  return since !== null && at - since < expectedMs;
}
