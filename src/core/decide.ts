/**
 * Decides whether to allow or reject one write to a lock.
 *
 * The code is pure and never throws, so any decision can be replayed. A decision returns what the replica should remember as its `effect`,
 * and a pod lookup that it needs as its `question`. The specification is docs/semantics.md; test/unit/core/semantics has a test for each of
 * its clauses.
 */
import { tracesOf } from './admitted.ts';
import {
  needsPredecessorLookup,
  ruleContextOf,
  mayBreakRules,
  isReleaseCommand,
  isUnusualRenewal,
  type RuleContext,
} from './context.ts';
import type {
  LeaseEndedBy,
  WriteTargetVersion,
  Decision,
  WriteEffect,
  Attribution,
  Violation,
} from './decision.ts';
import { leaseMayBeLive } from './expiry.ts';
import type { DecisionFacts, PodRef, ProcessLookup } from './facts.ts';
import type { RuleFinding } from './finding.ts';
import { guessPodNames } from './holder-pod.ts';
import {
  mayBeGarbageCollector,
  isControlPlaneDeleter,
  isExempt,
  identityRefersToPod,
  isIdentityOfOnePod,
  isSharedIdentity,
  mayBeResourceUid,
  requesterPodOf,
} from './identity.ts';
import type { LockState, LockWrite } from './lock.ts';
import { violationMessageFor } from './message.ts';
import { isSameWorkload, containsPodName } from './pod-names.ts';
import { tenancyOf } from './process.ts';
import { milderEnforcement, enforcementSeverity } from './reasons.ts';
import { applyRules } from './rules.ts';
import { firstPodWithIdentity, enforcesOnePod, isSecondPod } from './second-pod.ts';
import { responsiblePolicyFor, type PolicyFloorSettings, type Settings } from './settings.ts';
import { endsWithRenewal, isRenewTimeSetBack, lockRecordOf } from './stamps.ts';
import { mayBeNewKeeper, mayReplaceDeadHolder } from './succession.ts';

export function decide(write: LockWrite, facts: DecisionFacts, settings: Settings): Decision {
  const decision = decideBy(write, facts, settings);
  if (decision.outcome === 'Allow') return decision;
  const cause = settings.tightened?.find(
    ({ values }) => decideBy(write, facts, { ...settings, ...values }).outcome === 'Allow',
  );
  return cause === undefined ? decision : decideBy(write, facts, settings, cause.policy);
}

/** Checks a write against the lock's settings and every floor. If `responsible` is given, all violations name that policy. */
function decideBy(
  write: LockWrite,
  facts: DecisionFacts,
  settings: Settings,
  responsible?: string,
): Decision {
  const context = ruleContextOf(write, facts, settings);
  let found = violationsIn(context, responsible);
  const contexts = [context];
  for (const { values, atMost } of settings.floors ?? []) {
    const ofFloor = ruleContextOf(write, facts, { ...settings, ...values });
    found = withFloorViolations(found, violationsIn(ofFloor, responsible, atMost));
    contexts.push(ofFloor);
  }
  const violations = found.map(({ violation }) => violation);
  const outcome = violations.some((violation) => violation.enforcement === 'Deny') ? 'Deny' : 'Allow';
  return {
    outcome,
    policy: found[0]?.policy ?? settings.policy,
    transition: context.transition,
    violations,
    expiry:
      context.predecessor.verdict === 'free' || context.before?.holder != null
        ? context.expiry
        : context.predecessor,
    effect: outcome === 'Deny' || write.dryRun ? null : effectOf(context),
    question: outcome === 'Deny' ? null : (contexts.map(questionOf).find((each) => each !== null) ?? null),
  };
}

interface Found {
  readonly violation: Violation;
  readonly policy: string;
}

function strictestFirst(a: Found, b: Found): number {
  return enforcementSeverity[b.violation.enforcement] - enforcementSeverity[a.violation.enforcement];
}

function violationsIn(
  context: RuleContext,
  responsible?: string,
  caps?: PolicyFloorSettings['atMost'],
): readonly Found[] {
  const found = applyRules(context).map((finding) => {
    const { reason, atMost = 'Deny' } = finding;
    const policy = responsible ?? finding.policy ?? responsiblePolicyFor(context.settings, reason);
    const cap = milderEnforcement(caps?.[reason] ?? 'Deny', isSpared(finding, context) ? 'Warn' : 'Deny');
    const capped = cap !== 'Deny' && { atMost: milderEnforcement(atMost, cap) };
    return { violation: violationOf({ ...finding, ...capped, policy }, context), policy };
  });
  return found.sort(strictestFirst);
}

/** Whether a policy reduces a violation to a warning, because the write may be the holder's own renewal. */
function isSpared({ reason }: RuleFinding, { settings, transition, relation, facts }: RuleContext): boolean {
  const mayBeHolder = relation === 'own' || (relation === 'unknown' && facts.bindings.holderPod === null);
  return transition === 'renew' && mayBeHolder && settings.sparesHolder?.includes(reason) === true;
}

/**
 * Keeps one violation for each rule. If both the team's policy and the floor would reject the write, the floor's policy is named, because
 * changing the team's would not help.
 */
function withFloorViolations(own: readonly Found[], ofFloor: readonly Found[]): readonly Found[] {
  const all = [...own];
  for (const found of ofFloor) {
    const twin = all.find(({ violation }) => violation.reason === found.violation.reason);
    const order = strictestFirst(found, twin ?? own[0] ?? found);
    if (order > 0) continue;
    if (twin === undefined) all.push(found);
    else if (order < 0 || found.violation.isCapped !== true) all[all.indexOf(twin)] = found;
  }
  return all.sort(strictestFirst);
}

function violationOf(finding: RuleFinding, context: RuleContext): Violation {
  const { settings } = context;
  const asked = milderEnforcement(settings.enforcement[finding.reason], finding.atMost ?? 'Deny');
  const exempt = mayBreakRules(context);
  const clause = exempt && finding.clause === 'U15' ? 'U14' : finding.clause;
  // `isCapped` means that no policy can reject the write. That is not so for handovers (U20) and dead holders (U21): `Deny` rejects them as
  // ordinary thefts (U15).
  const isWeak = (finding.atMost ?? 'Deny') !== 'Deny' && clause !== 'U20' && clause !== 'U21';
  const isCapped = exempt || isWeak;
  return {
    ...(isCapped && { isCapped }),
    clause,
    reason: finding.reason,
    enforcement: exempt ? milderEnforcement(asked, 'Warn') : asked,
    message: violationMessageFor({ ...finding, clause }, context),
  };
}

function effectOf(context: RuleContext): WriteEffect | null {
  const { write, after, transition, facts } = context;
  const ending = endingOf(context);
  if (ending !== null || write.after === null) return ending;
  const basis: WriteTargetVersion =
    write.before === null
      ? { uid: write.after.uid, replaces: 'nothing' }
      : { uid: write.before.uid, replaces: write.before.version };
  if (transition === 'create-free' || transition === 'unheld') {
    const vacant = { kind: 'vacant', ...basis, traces: tracesOf(write.after) } as const;
    if (isReleaseCommand(context) && mayBreakRules(context)) return { ...vacant, frees: true };
    const isGuarded = facts.tombstone !== null && facts.tombstone.mayBeOver !== true;
    return isGuarded ? vacant : null;
  }
  if (after?.holder == null || !asserts(context)) return null;
  const renewTime = after.renewTime?.raw ?? null;
  const pod = requesterPodOf(write.requester);
  const asserted = { kind: 'asserted', ...basis, holder: after.holder, renewTime } as const;
  if (transition !== 'renew') return { ...asserted, pod };
  return {
    ...asserted,
    pod: pod !== null && carriesOn(after.holder, pod, context) ? pod : null,
    renews: true,
    ...(enforcesOnePod(context) && { refreshes: true }),
  };
}

/** The effect of a write that deletes, releases or shortens a held lock. Null for other writes. */
function endingOf(context: RuleContext): WriteEffect | null {
  const { write, before, transition, relation } = context;
  const state = write.before;
  if (state === null || before?.holder == null) return null;
  if (transition === 'delete')
    return state.terminating ? null : { kind: 'ended', state, attribution: attributionOf(context) };
  // The holder of a terminating lock may be removing the last finalizer, so its update counts as its own deletion.
  if (transition === 'unchanged' && state.terminating && relation === 'own')
    return { kind: 'ended', state, attribution: 'holder' };
  if (transition !== 'release' && transition !== 'shorten') return null;
  const attribution = isSuspected(context) ? 'suspected' : attributionOf(context);
  const isSettled = attribution === 'holder' || attribution === 'system';
  // If somebody other than the holder was allowed to release the lock, the policy or the evidence permitted that. So the old lease is not
  // remembered, and keeps no candidate out.
  return isSettled || isSuspected(context) ? { kind: 'ended', state, attribution, isEmptying: true } : null;
}

/** Whether a renewal makes its pod the holder's pod. Not every one may, or a thief could pass for the holder after one harmless renewal. */
function carriesOn(holder: string, pod: PodRef, context: RuleContext): boolean {
  // A second pod with the same identity may be allowed to renew for lack of proof. The first must still count as the holder's pod.
  if (isSecondPod(context)) return false;
  const { facts, expiry } = context;
  const { bindings } = facts;
  const { holderPod, holderProcess } = bindings;
  if (holderPod === null)
    return (
      containsPodName(holder, pod.name) ||
      (!isIdentityOfOnePod(holder, pod) && !namesAnotherReplica(holder, pod))
    );
  if (holderPod.uid === pod.uid) return true;
  if (identityRefersToPod(holder, pod, holderPod) || isSharedIdentity(holder, bindings)) return true;
  // With one pod per identity (P5), another pod may renew as soon as the lease may have expired. It must then become the holder's pod, so
  // that the rule protects it.
  const isOver = enforcesOnePod(context) ? expiry.verdict !== 'live' : !leaseMayBeLive(expiry);
  return mayBeResourceUid(holder, holderPod) && (holderProcess === 'ended' || isOver);
}

/** Whether an allowed write releases, shortens or deletes the lock of another holder, whose process may still run. */
export function endsForeignLease(
  { before, requester }: LockWrite,
  { transition, effect }: Decision,
): boolean {
  if (!['release', 'shorten', 'delete'].includes(transition)) return false;
  const by = effect?.kind === 'ended' ? effect.attribution : 'unknown';
  if (by !== 'unknown' && by !== 'suspected') return by === 'other';
  const [holder, pod] = [lockRecordOf(before)?.holder ?? '', requesterPodOf(requester)];
  return pod !== null && !containsPodName(holder, pod.name) && namesAnotherReplica(holder, pod);
}

function namesAnotherReplica(holder: string, pod: PodRef): boolean {
  return guessPodNames(holder).some((name) => isSameWorkload(pod, { ...pod, name }));
}

/**
 * Whether the write shows that the requester's pod uses the written identity. Shortening the lease does not count, because some clients
 * release the lock that way.
 */
function asserts({ transition, write, before, after }: RuleContext): boolean {
  if (transition === 'create-held' || transition === 'acquire' || transition === 'takeover') return true;
  if (write.before !== null && write.after !== null && isRenewTimeSetBack(write.before, write.after))
    return false;
  return transition === 'renew' && before?.renewTime?.raw !== after?.renewTime?.raw;
}

/**
 * Who released, shortened or deleted a lock, once a late lookup of the holder's pod has finished. Null for other writes, and if the state
 * of the holder's process is still unknown.
 */
export function lateAttributionOf(
  write: LockWrite,
  facts: DecisionFacts,
  settings: Settings,
): LeaseEndedBy | null {
  const context = ruleContextOf(write, facts, settings);
  const ends = ['release', 'shorten', 'delete'].includes(context.transition);
  const attribution = ends && !write.dryRun ? attributionOf(context) : 'suspected';
  return attribution === 'suspected' ? null : attribution;
}

function attributionOf(context: RuleContext): Attribution {
  const { write, relation, facts } = context;
  if (mayBreakRules(context)) return 'system';
  if (isControlPlaneDeleter(write.requester))
    return mayBeGarbageCollector(write.requester) ? collectedFor(context) : 'system';
  // Once the holder's process has ended, releasing or deleting its lock is harmless, whoever does it.
  if (facts.bindings.holderProcess === 'ended') return 'system';
  if (relation === 'own') return 'holder';
  if (relation === 'foreign') return 'other';
  // The process that took the lock has ended, and another pod has renewed since. So the identity names a resource, such as a job, and a
  // release by any pod counts as the holder's own.
  if (facts.bindings.holderProcess === 'outlived') return 'holder';
  return facts.bindings.holderProcess === 'unknown' ? 'suspected' : 'unknown';
}

/**
 * The garbage collector's deletions never count as the holder's own. They are routine, so the lease stays protected only if the holder's
 * process may still run.
 */
function collectedFor({ relation, facts }: RuleContext): Attribution {
  if (relation === 'foreign') return 'other';
  return facts.bindings.holderProcess === 'unknown' ? 'suspected' : 'system';
}

/**
 * Whether the write releases or shortens a live lease, and is allowed only because the lookup of the holder's pod gave no answer in time.
 */
function isSuspected(context: RuleContext): boolean {
  const { transition, expiry, relation, facts } = context;
  if (mayBreakRules(context)) return false;
  const ends = transition === 'release' || transition === 'shorten';
  return (
    ends && expiry.verdict === 'live' && relation === 'unknown' && facts.bindings.holderProcess === 'unknown'
  );
}

/** Null if it does not matter whether the holder's process still runs. */
function questionOf(context: RuleContext): ProcessLookup | null {
  const { facts, write, transition, expiry, relation } = context;
  if (isReleaseCommand(context) && needsPredecessorLookup(context)) return aboutPredecessor(context);
  if (isExempt(write.requester, context.settings.exempt)) return null;
  const first = processLookupFor(firstPodWithIdentity(context), write.before);
  if (first !== null)
    return { ...first, tenancy: { ...first.tenancy, isExclusive: true }, needsConfirmation: true };
  const isAsked = expiry.verdict === 'live' && relation === 'ask';
  const aboutHolder = (): ProcessLookup | null => processLookupFor(facts.bindings.holderPod, write.before);
  switch (transition) {
    case 'release':
    case 'shorten':
      return isAsked ? aboutHolder() : null;
    case 'renew':
      return isAsked && isUnusualRenewal(context) ? aboutHolder() : null;
    case 'delete':
      return leaseMayBeLive(expiry) && relation === 'ask' && isAttributed(context) ? aboutHolder() : null;
    case 'create-held':
    case 'acquire':
    case 'takeover':
      return aboutPredecessor(context);
    case 'create-free':
    case 'strip-record':
      return write.after?.reading.kind === 'unreadable' ? aboutPredecessor(context) : null;
    default:
      return null;
  }
}

function aboutPredecessor(context: RuleContext): ProcessLookup | null {
  const { holderPod = null, state = null } = context.facts.tombstone ?? {};
  return needsPredecessorLookup(context) ? processLookupFor(holderPod, state) : null;
}

/**
 * The lookup that could justify an early takeover, by showing that the holder's process has ended (U21), or that the pod which managed the
 * lock for others was replaced (U20). It is optional: without it, the takeover is a theft (U15).
 */
export function takeoverLookupFor(
  write: LockWrite,
  facts: DecisionFacts,
  settings: Settings,
): ProcessLookup | null {
  const { holderProcess, holderPod, takenBy } = facts.bindings;
  if (holderProcess !== 'unasked') return null;
  const context = ruleContextOf(write, facts, settings);
  if (mayBeNewKeeper(context)) return processLookupFor(takenBy, write.before);
  const question = mayReplaceDeadHolder(context) ? processLookupFor(holderPod, write.before) : null;
  return question && { ...question, asksForDeath: true };
}

/** Null if the lock is free or the pod is unknown. */
export function processLookupFor(pod: PodRef | null, state: LockState | null): ProcessLookup | null {
  const tenancy = state === null ? null : tenancyOf(state);
  if (pod === null || state === null || tenancy === null) return null;
  const question = { pod, tenancy, version: state.version };
  const mayBeCarriedOn = mayBeResourceUid(tenancy.holder, pod) && endsWithRenewal(state);
  return mayBeCarriedOn ? { ...question, mayBeCarriedOn } : question;
}

/** Whether it matters if the deleter is the holder: to reject the deletion, or to keep protecting the lease. */
function isAttributed({ write, settings }: RuleContext): boolean {
  if (write.before?.terminating === true) return false;
  if (isControlPlaneDeleter(write.requester)) return mayBeGarbageCollector(write.requester) && !write.dryRun;
  return settings.deletion === 'Deny' || !write.dryRun;
}
