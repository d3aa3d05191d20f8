/**
 * The rules, and the table of which apply to each kind of write. A kind that is missing from the table does not compile. docs/semantics.md
 * specifies each rule.
 */
import { clockSkewRule, staleRenewTimeRule } from './clock-rules.ts';
import {
  needsPredecessorLookup,
  mayBreakRules,
  isReleaseCommand,
  lengthensLease,
  reusesLastHolder,
  type RuleContext,
} from './context.ts';
import type { SpecClauseId } from './decision.ts';
import { expiryOf, leaseMayBeLive } from './expiry.ts';
import type { RuleFinding, Rule } from './finding.ts';
import {
  apiServerUser,
  isControlPlaneDeleter,
  usedAnotherIdentity,
  isIdentityOfOnePod,
  isSharedIdentity,
} from './identity.ts';
import { describeLock, isSameAcquireTime, releasedLeaseDurationMs } from './lock.ts';
import { quoteUntrustedText, formatSeconds } from './message.ts';
import { containsPodName } from './pod-names.ts';
import {
  policyConditionsRule,
  forbiddenCandidateRule,
  holderMismatchRule,
  durationBoundsRule,
} from './policy-rules.ts';
import { secondPodRule } from './second-pod.ts';
import { isKeeperHandover, isKeptForNode, mayReplaceDeadHolder } from './succession.ts';
import { findForgedStamps, findPlantedStamps, restoresStamps } from './tampering.ts';
import type { LockWriteKind } from './transition.ts';

const prematureTakeover: Rule = (context) => {
  const { expiry, before } = context;
  switch (expiry.verdict) {
    case 'live':
      return takeoverOfLiveLock(context);
    case 'doubt':
      return { clause: 'U13', reason: 'UncertainExpiry', detail: '' };
    case 'untimed':
      // A Lease with neither a duration nor a renew time is no leader election. Some programs use such Leases as a name registry, or as
      // locks that never expire.
      if (before?.leaseDurationMs == null && before?.renewTime == null) return null;
      return { clause: 'U12', reason: 'UntimedRecord', detail: 'its holder promised no time' };
    case 'free':
    case 'expired':
      return null;
  }
};

function takeoverOfLiveLock(context: RuleContext): RuleFinding {
  const atMost = context.settings.enforcement.PrematureTakeover;
  if (isKeeperHandover(context)) return { clause: 'U20', reason: 'HandedOn', detail: '', atMost };
  if (context.facts.bindings.holderProcess === 'ended' && mayReplaceDeadHolder(context))
    return { clause: 'U21', reason: 'DeadHolderTakeover', detail: '', atMost };
  const summary = 'another identity takes the lock too early';
  return { clause: 'U15', reason: 'PrematureTakeover', summary, detail: '' };
}

const endings = {
  deleted: {
    summary: 'it was deleted while held',
    byUnknown: 'who deleted it is not known',
  },
  released: {
    summary: 'it was released or cut short while held',
    byUnknown: 'who did that is not known',
  },
};

const prematureRecreation: Rule = (context) => {
  const { predecessor, predecessorRelation, facts, write } = context;
  if (!leaseMayBeLive(predecessor)) return null;
  if (facts.bindings.holderProcess === 'ended' || needsPredecessorLookup(context)) return null;
  const clause = write.operation === 'CREATE' ? 'C3' : 'U3';
  const words = facts.tombstone?.state.uid === write.before?.uid ? endings.released : endings.deleted;
  const early = { clause, reason: 'PrematureRecreation', summary: words.summary } as const;
  const mayBeOver = facts.tombstone?.mayBeOver === true;
  if (reusesLastHolder(context)) {
    if (predecessor.verdict === 'doubt' || mayBeOver || predecessorRelation !== 'foreign') return null;
    return { ...early, detail: "in its holder's name, by another pod than its holder's" };
  }
  if (predecessor.verdict === 'doubt') return { clause, reason: 'UncertainExpiry', detail: words.summary };
  if (mayBeOver) return { ...early, detail: 'it may have been held and released since', atMost: 'Warn' };
  if (wasEndedByOther(context)) return { ...early, detail: '' };
  return { ...early, detail: words.byUnknown, atMost: 'Warn' };
};

/** An unreadable record is checked as if it named a new holder, because some client may read one in it. */
const unreadableRecreation: Rule = (context) =>
  context.write.after?.reading.kind === 'unreadable' ? prematureRecreation(context) : null;

/**
 * Rejects `lockwarden release` while a tombstone keeps candidates out, because the command would seem to work and change nothing. A
 * requester that may force a release gets a warning instead, which tells the command that candidates were being kept out.
 */
const releaseOfKeptName: Rule = (context) => {
  if (!isReleaseCommand(context) || context.settings.enforcement.PrematureRecreation !== 'Deny') return null;
  const finding = prematureRecreation(context);
  return finding?.reason === 'PrematureRecreation' && finding.atMost === undefined ? finding : null;
};

function wasEndedByOther({ facts: { tombstone, bindings }, predecessorRelation }: RuleContext): boolean {
  if (tombstone?.attribution !== 'suspected') return tombstone?.attribution === 'other';
  const { holderProcess } = bindings;
  return holderProcess === 'running' || (holderProcess === 'outlived' && predecessorRelation === 'foreign');
}

/** A client that migrates between kinds of lock writes both under one identity, so there is no warning if both have the same holder. */
const besideAnotherKind: Rule = ({ facts, write, after, now, settings }) => {
  for (const { kind, state, observation } of facts.namesakes ?? []) {
    const other = expiryOf(state, observation, now, settings.toleranceMs);
    if (other.verdict !== 'live' || other.holder === after?.holder) continue;
    const held = `${describeLock({ ...write.lock, kind })} is held by ${quoteUntrustedText(other.holder)}`;
    const advice = 'stop the old version first, or upgrade through one that takes both locks';
    return { clause: 'C4', reason: 'LockOfAnotherKind', detail: `${held}: ${advice}` };
  }
  return null;
};

const strippedTiming: Rule = (context) => {
  const { verdict } = context.expiry;
  if (verdict === 'live')
    return {
      clause: 'U7',
      reason: 'StrippedTiming',
      detail: '',
      atMost: isKeptForNode(context) ? 'Warn' : 'Deny',
    };
  if (verdict === 'doubt')
    return { clause: 'U7', reason: 'UncertainExpiry', detail: 'its timing is removed' };
  return null;
};

const strippedRecord: Rule = ({ expiry, write }) => {
  const reading = write.after?.reading;
  const detail = reading?.kind === 'unreadable' ? reading.why : 'the record is gone';
  if (expiry.verdict === 'live') return { clause: 'U16', reason: 'StrippedRecord', detail };
  if (expiry.verdict === 'doubt') return { clause: 'U16', reason: 'UncertainExpiry', detail };
  return null;
};

const unreadableRecord: Rule = ({ write }) => {
  const reading = write.after?.reading;
  if (reading?.kind === 'unreadable')
    return { clause: 'U17', reason: 'UnreadableRecord', detail: reading.why };
  return null;
};

const foreignRelease: Rule = (context) => {
  const { expiry, relation, transition, facts, write } = context;
  if (expiry.verdict !== 'live' || relation === 'own') return null;
  const clause = transition === 'release' ? 'U11' : 'U6';
  const { holderProcess, holderPod } = facts.bindings;
  if (relation === 'foreign') {
    const detail =
      holderProcess === 'abandoned' ? "the holder's pod was deleted, but its process may run on" : '';
    return { clause, reason: 'ForeignRelease', detail };
  }
  // An exempt person's release of another holder's lock is recorded but never rejected, so the holder's pod need not be looked up. A
  // `system:` user is not recorded if that pod is unknown, because a control plane component may be releasing its own lock.
  const { username, pod } = write.requester;
  const isPerson = pod === null && (holderPod !== null || !username.startsWith('system:'));
  if (mayBreakRules(context) && isPerson && holderProcess !== 'ended')
    return { clause, reason: 'ForeignRelease', detail: '' };
  if (isLateRelease(context))
    return {
      clause,
      reason: 'ForeignRelease',
      detail: 'the requester held this lock before, and has lost it',
    };
  if (wentByItsNode(context)) {
    const detail = 'the requester held this lock before, under the name of its own node';
    return { clause, reason: 'ForeignRelease', detail, atMost: 'Warn' };
  }
  if (holderProcess !== 'unknown') return null;
  return {
    clause,
    reason: 'ForeignRelease',
    detail: "whether the holder's process still runs is not known",
    atMost: 'Warn',
  };
};

/**
 * Whether a former holder releases its successor's lock in client-go's way, which sets the lease duration to one second. This test works
 * even if the successor's pod is unknown. It does not match operators that legitimately free a lock which another of their pods took,
 * because those leave the duration unchanged.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go (release)
 */
function isLateRelease({ transition, write, before, after, facts: { bindings } }: RuleContext): boolean {
  const holder = before?.holder ?? '';
  if (transition !== 'release' || after?.leaseDurationMs !== releasedLeaseDurationMs) return false;
  if (bindings.holderPod !== null && isIdentityOfOnePod(holder, bindings.holderPod)) return false;
  // The requester's pod has become the holder again, and releases its own lock.
  if (containsPodName(holder, write.requester.pod?.name ?? '')) return false;
  return usedAnotherIdentity(holder, write.requester, bindings);
}

/**
 * Whether the requester once held the lock under its node's name, which the current identity does not contain. All pods on a node can use
 * that name, so the release only causes a warning.
 */
function wentByItsNode({ write, before, facts: { bindings } }: RuleContext): boolean {
  const node = write.requester.pod?.node ?? '';
  const isAlive = bindings.holderProcess !== 'ended';
  return (
    isAlive &&
    containsPodName(bindings.requesterAsserted ?? '', node) &&
    !containsPodName(before?.holder ?? '', node)
  );
}

const foreignRenewal: Rule = (context) => {
  const { expiry, relation, facts, before, write } = context;
  if (expiry.verdict !== 'live' || relation === 'own') return null;
  const { requesterSuperseded, holderPod } = facts.bindings;
  const holder = before?.holder ?? '';
  if (relation === 'foreign') {
    if (usedAnotherIdentity(holder, write.requester, facts.bindings))
      return { clause: 'U8', reason: 'ForeignRenewal', detail: '' };
    if (lengthensLease(context))
      return { clause: 'U8', reason: 'ForeignRenewal', detail: 'it would also lengthen the lease' };
  }
  if (!requesterSuperseded || holderPod === null) return null;
  const detail = `pod ${holderPod.name} goes by the same identity`;
  if (relation === 'foreign') return { clause: 'U8', reason: 'DuplicateIdentity', detail };
  // Only a warning: an identity that is not tied to one pod may name a component, node or job for which any pod may write, or two
  // candidates that cannot be told apart.
  return isSharedIdentity(holder, facts.bindings)
    ? { clause: 'U8', reason: 'DuplicateIdentity', detail, atMost: 'Warn' }
    : null;
};

/** Both rules may report the same problem, so only one finding is returned, and a rejection is preferred to a warning. */
const wrongRenewer: Rule = (context) => {
  const foreign = foreignRenewal(context);
  return foreign !== null && foreign.atMost === undefined ? foreign : (secondPodRule(context) ?? foreign);
};

const liveLockDeleted: Rule = ({ expiry, relation, write, settings }) => {
  if (expiry.verdict !== 'live' || relation === 'own') return null;
  if (write.before?.terminating === true) return null;
  const detail = relation === 'foreign' ? "by another pod than its holder's" : '';
  if (settings.deletion === 'Deny') return { clause: 'D4', reason: 'LiveLockDeleted', detail };
  return { clause: 'D4', reason: 'LiveLockDeleted', detail, atMost: 'Audit' };
};

const planted: Rule = (context) =>
  restoresStamps(context) ? null : findPlantedStamps(context.write, mayAddEntry(context));

/**
 * Whether the requester may add one entry to managedFields that are already at the limit. Holders and new holders need their own, or the
 * lock would be stuck for ever.
 */
function mayAddEntry({ transition, relation }: RuleContext): boolean {
  if (relation === 'own' || (transition === 'renew' && relation === 'unknown')) return true;
  return ['acquire', 'takeover', 'release', 'shorten'].includes(transition);
}

const falsified: Rule = (context) => {
  const { write, expiry, relation, transition, facts, settings } = context;
  if (!leaseMayBeLive(expiry) || restoresStamps(context)) return null;
  // A possible holder may move the stamp back, because its write may reach an API server whose clock is far behind. An impostor gains
  // nothing, because it could release the lock anyway.
  const mayBeHolder = relation === 'own' || (relation === 'unknown' && transition !== 'unchanged');
  return findForgedStamps(write, settings.toleranceMs, mayBeHolder ? -Infinity : facts.serverNow?.min);
};

const backward: Rule = ({ before, after }) => {
  const then = before?.renewTime?.at ?? null;
  const now = after?.renewTime?.at ?? null;
  if (then === null || now === null || now >= then) return null;
  return { clause: 'W2', reason: 'RenewTimeBackward', detail: `by ${formatSeconds(then - now)}` };
};

const oddTransitions: Rule = ({ write, before, after, transition }) => {
  // In coordinated leader elections the API server writes the holder, and never increments the transition count.
  if (write.requester.username === apiServerUser) return null;
  const then = before?.transitions ?? null;
  const now = after?.transitions ?? null;
  // Many clients never write the count.
  if (then === null || now === null) return null;
  const expected = transition === 'takeover' || transition === 'acquire' ? then + 1 : then;
  return now === expected
    ? null
    : { clause: 'W3', reason: 'TransitionsOdd', detail: `${then} becomes ${now}` };
};

const acquireTimeChanged: Rule = ({ before, after }) =>
  isSameAcquireTime(before?.acquireTime?.raw ?? null, after?.acquireTime?.raw ?? null)
    ? null
    : { clause: 'W4', reason: 'AcquireTimeChanged', detail: '' };

const newDurationOutOfBounds: Rule = (context) =>
  lengthensLease(context) ? durationBoundsRule(context) : null;

const anyUpdate: readonly Rule[] = [planted, falsified];
const taking: readonly Rule[] = [
  durationBoundsRule,
  forbiddenCandidateRule,
  holderMismatchRule,
  policyConditionsRule,
];

const rulesOf: Readonly<Record<LockWriteKind, readonly Rule[]>> = {
  'create-free': [
    planted,
    unreadableRecreation,
    releaseOfKeptName,
    unreadableRecord,
    besideAnotherKind,
    policyConditionsRule,
  ],
  'create-held': [
    planted,
    prematureRecreation,
    besideAnotherKind,
    staleRenewTimeRule,
    clockSkewRule,
    ...taking,
  ],
  unchanged: anyUpdate,
  unheld: [...anyUpdate, releaseOfKeptName],
  acquire: [
    ...anyUpdate,
    prematureRecreation,
    besideAnotherKind,
    staleRenewTimeRule,
    clockSkewRule,
    oddTransitions,
    ...taking,
  ],
  renew: [
    ...anyUpdate,
    wrongRenewer,
    clockSkewRule,
    backward,
    oddTransitions,
    acquireTimeChanged,
    newDurationOutOfBounds,
  ],
  shorten: [...anyUpdate, foreignRelease, secondPodRule, policyConditionsRule],
  'strip-timing': [...anyUpdate, strippedTiming, policyConditionsRule],
  'strip-record': [
    ...anyUpdate,
    strippedRecord,
    unreadableRecreation,
    unreadableRecord,
    policyConditionsRule,
  ],
  release: [...anyUpdate, foreignRelease, releaseOfKeptName, secondPodRule, policyConditionsRule],
  takeover: [
    ...anyUpdate,
    prematureTakeover,
    prematureRecreation,
    staleRenewTimeRule,
    clockSkewRule,
    oddTransitions,
    ...taking,
  ],
  delete: [liveLockDeleted, policyConditionsRule],
};

/** The clauses that check a lock's times and transition count. */
const aboutElections: readonly SpecClauseId[] = ['U12', 'S2', 'W1', 'W2', 'W3', 'W4'];

/** A lock without a duration is no leader election, and its fields mean whatever its program wants. */
function isMoot({ clause }: RuleFinding, { before, after }: RuleContext): boolean {
  return before?.leaseDurationMs == null && after?.leaseDurationMs == null && aboutElections.includes(clause);
}

/** Deletions by the control plane skip all rules, or deleting a namespace could hang forever. */
export function applyRules(context: RuleContext): readonly RuleFinding[] {
  if (context.transition === 'delete' && isControlPlaneDeleter(context.write.requester)) return [];
  const found: RuleFinding[] = [];
  for (const rule of rulesOf[context.transition]) {
    const finding = rule(context);
    if (finding !== null && !isMoot(finding, context)) found.push(finding);
  }
  return found;
}
