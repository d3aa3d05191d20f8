/**
 * The rule of one pod per identity (P5): of the pods that use one holder identity, the first keeps the lock. A client takes its own
 * identity in the lock as proof that it leads, so the second pod never takes the lock over. It just renews it, and it stays a standby for
 * as long as those renewals are rejected.
 *
 * INVARIANT: replicas never reject both pods. Their memories may disagree, because facts come late or never. So a replica rejects only
 * after it has read the published facts during the review, and only in favour of the one pod that they name (`publishedHolderPodOf`).
 */
import { requesterMayBreakRules, type RuleContext } from './context.ts';
import type { Expiry } from './expiry.ts';
import type { PodRef } from './facts.ts';
import type { Rule } from './finding.ts';
import { requesterPodOf } from './identity.ts';
import { keepsAcquireTime, releasedLeaseDurationMs } from './lock.ts';
import { quoteUntrustedText } from './message.ts';
import type { SharedLockFacts } from './shared-facts.ts';

/**
 * Whether the rule of one pod per identity (P5) applies: the settings ask for it, and the write renews or releases an election's lock as
 * its holder would.
 */
export function isOnePodPerIdentityEnforced({ settings, transition, before, after }: RuleContext): boolean {
  if (settings.onePodPerIdentity !== true || settings.enforcement.DuplicateIdentity !== 'Deny') return false;
  // Heartbeat Leases that pods share on purpose have no acquire time or transition count, and writers that take turns change those fields.
  if (before?.acquireTime == null || before.transitions === null || before.transitions !== after?.transitions)
    return false;
  if (transition === 'renew') return keepsAcquireTime(before.acquireTime.raw, after.acquireTime?.raw ?? null);
  // A client-go leader whose renewals are rejected releases the lock when it gives up, with a duration of one second.
  return (
    (transition === 'release' || transition === 'shorten') &&
    after.leaseDurationMs === releasedLeaseDurationMs
  );
}

/** The pod that holds the live lock, if another pod writes under its identity and the rule against that (P5) applies. */
export function firstPodWithIdentity(context: RuleContext): PodRef | null {
  const { write, expiry, relation, facts } = context;
  const { holderPod, isHolderPodOutdated = false } = facts.bindings;
  if (!isOnePodPerIdentityEnforced(context) || !seemsLive(expiry) || isHolderPodOutdated) return null;
  const isOtherPod =
    relation !== 'own' && requesterPodOf(write.requester) !== null && !requesterMayBreakRules(context);
  return isOtherPod && holderPod?.isFound !== true ? holderPod : null;
}

/**
 * Whether the first pod's lease counts as live. If it is about to expire, the next pod may take the lock. If its age is merely unknown, the
 * first pod keeps it.
 */
function seemsLive(expiry: Expiry): boolean {
  return expiry.verdict === 'live' || (expiry.verdict === 'doubt' && expiry.ageMs.max === Infinity);
}

/** Whether the requester is a second pod, and nothing proves that the first one has ended. */
export function isSecondPodWithSameIdentity(context: RuleContext): boolean {
  const { holderProcess } = context.facts.bindings;
  return firstPodWithIdentity(context) !== null && holderProcess !== 'ended' && holderProcess !== 'outlived';
}

/** The pod that the published facts of a lock name last. It does not depend on anything else that a replica knows. */
export function holderPodInSharedFacts({ asserted }: SharedLockFacts): PodRef | null {
  return asserted.findLast(({ pod }) => pod !== null && pod.isFound !== true)?.pod ?? null;
}

export const onePodPerIdentityRule: Rule = (context) => {
  const { holderPod, holderProcess, isUnconfirmed = false } = context.facts.bindings;
  if (holderPod === null || holderProcess === 'unasked' || !isSecondPodWithSameIdentity(context)) return null;
  const pod = `pod ${quoteUntrustedText(`${holderPod.namespace}/${holderPod.name}`)}`;
  if (holderProcess === 'unknown' || isUnconfirmed || context.expiry.verdict !== 'live') {
    const detail = `it could not confirm that ${pod} still has the lock under the same identity`;
    return { clause: 'P5', reason: 'CouldNotJudge', detail, atMost: 'Warn' };
  }
  return {
    clause: 'P5',
    reason: 'DuplicateIdentity',
    summary: `two pods go by one identity, and ${pod} has the lock`,
    detail: "give each pod an identity of its own, such as the pod's name",
  };
};
