/**
 * The input of every rule, derived once from the write, the facts and the settings.
 */
import { expiryOf, leaseMayBeLive, serverTimeBoundsOfWrite, type Expiry } from './expiry.ts';
import type { KnownHolderPods, DecisionFacts } from './facts.ts';
import { requesterMayBeRealHolder } from './found-pod.ts';
import {
  requesterUsedAnotherIdentity,
  isExempt,
  relationToHolder,
  forcedReleaseUserGroup,
  type RequesterRelationToHolder,
} from './identity.ts';
import type { LockRecord, LockWrite } from './lock.ts';
import type { Settings } from './settings.ts';
import { lockRecordOf, managedFieldsEntryOfWrite } from './stamps.ts';
import type { Interval } from './time.ts';
import { lockWriteKindOf, type LockWriteKind } from './transition.ts';

export interface RuleContext {
  readonly write: LockWrite;
  readonly facts: DecisionFacts;
  readonly settings: Settings;
  readonly transition: LockWriteKind;
  readonly before: LockRecord | null;
  readonly after: LockRecord | null;
  /** Bounds on the API server's time of this write. */
  readonly now: Interval | null;
  /** Whether the lease in `before` is live or has expired. */
  readonly expiry: Expiry;
  /** Whether the last lease before the lock was deleted, released or shortened is still live. */
  readonly predecessor: Expiry;
  /** How the requester relates to the holder in `before`. */
  readonly relation: RequesterRelationToHolder;
  /** How the requester relates to the holder of a deleted predecessor. */
  readonly predecessorRelation: RequesterRelationToHolder;
}

/** Derives the input of the rules for one write. Never throws. */
export function ruleContextOf(write: LockWrite, facts: DecisionFacts, settings: Settings): RuleContext {
  const before = lockRecordOf(write.before);
  const after = lockRecordOf(write.after);
  const stamp =
    write.after === null ? null : (managedFieldsEntryOfWrite(write.before, write.after)?.at ?? null);
  const now = serverTimeBoundsOfWrite(stamp, facts.serverNow);
  const { tombstone } = facts;
  return {
    write,
    facts,
    settings,
    transition: lockWriteKindOf(write),
    before,
    after,
    now,
    expiry: expiryOf(write.before, facts.observation, now, settings.toleranceMs),
    predecessor: expiryOf(
      tombstone?.state ?? null,
      tombstone?.observation ?? null,
      now,
      settings.toleranceMs,
    ),
    relation: relationOf(before?.holder ?? null, write, facts.bindings),
    predecessorRelation: predecessorRelationOf(write, facts),
  };
}

/** Whether the requester may break the rules by this write: it is exempt, or it releases the lock as a member of `releasersGroup`. */
export function requesterMayBreakRules(context: RuleContext): boolean {
  const { write, transition, settings } = context;
  const releases = transition === 'release' || isReleaseCommand(context);
  return (
    (releases && write.requester.groups.includes(forcedReleaseUserGroup)) ||
    isExempt(write.requester, settings.exempt)
  );
}

/**
 * Whether the write claims to come from `lockwarden release`, and leaves the lock without a holder. Anybody can claim that, so it permits
 * nothing.
 */
export function isReleaseCommand({ write, after }: RuleContext): boolean {
  return (write.releaseReason ?? '') !== '' && after?.holder === null;
}

/** Whether the write takes a deleted lock, whose lease may still be live, under the identity of its last holder. */
export function reusesHolderOfDeletedLock({ predecessor, after }: RuleContext): boolean {
  return leaseMayBeLive(predecessor) && after?.holder === predecessor.holder;
}

/** Whether the write makes the holder's lease longer than it was. */
export function lengthensLease({ before, after }: RuleContext): boolean {
  const then = before?.leaseDurationMs ?? null;
  const now = after?.leaseDurationMs ?? null;
  return then !== null && now !== null && now > then;
}

/** Whether a renewal must be checked: it lengthens the lease, or the requester's pod used another identity or was superseded. */
export function renewalNeedsHolderCheck(context: RuleContext): boolean {
  const { before, write, facts } = context;
  const isAnother = requesterUsedAnotherIdentity(before?.holder ?? null, write.requester, facts.bindings);
  return isAnother || facts.bindings.requesterSuperseded || lengthensLease(context);
}

/** Whether the rules must wait for a lookup of the deleted lock's holder, because its process may have ended. */
export function needsHolderProcessLookup(context: RuleContext): boolean {
  const { predecessor, predecessorRelation, facts } = context;
  const { tombstone, bindings } = facts;
  if (predecessor.verdict !== 'live' || tombstone?.holderPod == null || bindings.holderProcess !== 'unasked')
    return false;
  return reusesHolderOfDeletedLock(context)
    ? predecessorRelation === 'ask'
    : predecessorRelation !== 'own' && tombstone.attribution !== 'unknown';
}

function predecessorRelationOf(
  write: LockWrite,
  { tombstone, bindings }: DecisionFacts,
): RequesterRelationToHolder {
  const holder = tombstone === null ? null : (lockRecordOf(tombstone.state)?.holder ?? null);
  const holderPod = tombstone?.holderPod ?? null;
  return relationOf(holder, write, { ...bindings, holderPod, takenBy: null });
}

function relationOf(
  holder: string | null,
  write: LockWrite,
  bindings: KnownHolderPods,
): RequesterRelationToHolder {
  const { holderPod } = bindings;
  const relation = relationToHolder(holder, write.requester, bindings);
  if (relation === 'own' || holder === null || holderPod?.isFound !== true) return relation;
  return requesterMayBeRealHolder(holderPod, holder, write) ? 'unknown' : relation;
}
