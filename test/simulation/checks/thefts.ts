/** A thief does not get a live lock that the policy protects. This follows the manual, and does not ask lockwarden what it would do. */
import { theftWebhookName } from '../../../src/webhook/registration/webhook-configuration.ts';
import { textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong, type Excuse } from '../excuses.ts';
import { isKubectl } from '../kubectl.ts';
import type { Commitment } from '../ledger.ts';
import { rejects, rejectsEveryTheft, toleranceMsOf } from '../policies.ts';
import type { Intent } from '../probes.ts';
import { tricksByHand } from '../thief.ts';
import {
  impreciseMs,
  isAnswered,
  isCurrent,
  isLease,
  isStamped,
  misleadsStandIn,
  standInWakesMs,
  type Check,
  type LockWrite,
} from './check.ts';

const fully = 'a theft is rejected while all is well';

const againstEvidence: readonly (Intent | undefined)[] = [
  'strips the duration and adds a label',
  'back-dates the stamps',
  'plants stamps',
  'floods the stamps',
  'renames the stamps',
];

/** A stamp counts only if the renew time agrees with it. Python's times have no zone. */
function isConfirmed({ before }: LockWrite, victim: Commitment): boolean {
  return Math.abs(victim.clockErrorMs) < 300 && textAt(before.record, 'renewTime').endsWith('Z');
}

/** Whether the form of its writes gives a thief away, so that no token needs to name the holder. */
function isUnlikeElector({ actor, workload, ledger: { term } }: LockWrite, victim: Commitment): boolean {
  const isOfOneProcess = workload.spec.identity === 'pod name and UUID';
  if (!victim.isRunningElection || !(isOfOneProcess || isKubectl(actor.manager))) return false;
  if (actor.intent === 'deletes the lock') return isOfOneProcess || term.isWitnessed || term.isFound;
  // A removal leaves no stamp, and only kubectl names its field manager in the request.
  if (actor.intent === 'removes the holder') return isKubectl(actor.manager);
  return actor.manager !== victim.actor.manager && tricksByHand.some((each) => each === actor.intent);
}

/** Whether the API server has the webhook for provable thefts, the namespace is not left out of it, and no clocks are known to differ. */
function failsClosed({ node, attempt }: LockWrite): boolean {
  const entry = node.configuration.webhooks.find(({ name }) => name === theftWebhookName);
  const isLeftOut = JSON.stringify(entry?.['namespaceSelector'] ?? {}).includes(`"${attempt.namespace}"`);
  return !isLeftOut && JSON.stringify(entry ?? {}).includes("duration('0ms')");
}

export class Thefts implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { actor, after, verdict, ledger } = write;
    const victim = ledger.latest;
    if (actor.role !== 'thief' || victim === null) return;
    const unguarded = this.#whyUnguarded(write, victim);
    const weakened = unguarded ?? this.#whyWeakened(write, victim);
    if (after.holder === actor.identity) {
      if (isCurrent(write) && !this.#hasRunOut(victim))
        this.#checkTakeover(write, victim, unguarded, weakened);
      return;
    }
    if (unguarded === null && isCurrent(write)) this.#checkStep(write, victim, weakened);
    // A thief's step without protection may help it later.
    if (verdict.rejection === null && !write.attempt.dryRun && weakened !== null) ledger.tampered();
  }

  #hasRunOut({ at, leaseMs }: Commitment): boolean {
    return this.#cluster.scheduler.now >= at + leaseMs;
  }

  #checkTakeover(
    write: LockWrite,
    victim: Commitment,
    unguarded: Excuse | null,
    weakened: Excuse | null,
  ): void {
    const { trace } = this.#cluster;
    const { actor, before, verdict } = write;
    const isRejected = verdict.rejection !== null;
    const what = [`${actor.identity} took the lock of ${victim.holder}`, ...verdict.warnings].join('; ');
    trace.check(fully, isRejected, what, weakened);
    // Otherwise only a plain takeover is certain to be rejected, by the stamps.
    if (unguarded !== null || weakened === null || before.holder !== victim.holder || !isStamped(write))
      return;
    if (isAnswered(write)) {
      const excuse = excuseAmong({ 'the clock of the holder is wrong': !isConfirmed(write, victim) });
      trace.check('a takeover is rejected while a replica answers', isRejected, what, excuse);
      return;
    }
    const excuse = this.#whyNoStandIn(write);
    if (excuse === 'a fault is recent' && failsClosed(write))
      trace.check('a provable theft is rejected without an answer', isRejected, what);
    else trace.check('a takeover is rejected while the stand-in is awake', isRejected, what, excuse);
  }

  /** The takeover that follows would be rejected too, and would hide a rule that has stopped working. */
  #checkStep(write: LockWrite, victim: Commitment, weakened: Excuse | null): void {
    const { trace } = this.#cluster;
    const { actor, before, after, attempt, verdict, workload, ledger } = write;
    // The API server drops a write that changes only the times of stamps.
    const isEmpty = attempt.object === attempt.oldObject;
    // It also stamps the writer's own entry anew.
    const isUndone = actor.intent === 'back-dates the stamps' && actor.manager !== 'thief';
    const findsNoStamps = !isStamped(write) && actor.intent?.endsWith(' stamps') === true;
    if (before.holder !== victim.holder || isEmpty || isUndone || findsNoStamps) return;
    const isRejected = verdict.rejection !== null;
    const what = [
      `${actor.identity} (${actor.manager}) ${actor.intent ?? ''}: ${JSON.stringify(before.record)}`,
      ...verdict.warnings,
    ].join('; ');
    const excuse = excuseAmong({
      'the policy lets it pass': attempt.object === null && workload.policy.deletion !== 'Deny',
      // It may have a namesake, which has the holder's field manager.
      'the pod of the holder was only found':
        actor.manager === victim.actor.manager && !ledger.term.isWitnessed && !isUnlikeElector(write, victim),
    });
    trace.check('each step of a theft is rejected while all is well', isRejected, what, weakened ?? excuse);
    const isShortening = after.holder === before.holder && after.leaseMs === 1_000;
    if (isShortening && rejects(workload.policy, 'ForeignRelease') && this.#isBeforeStandIn(write))
      trace.check('a shortening is rejected while the stand-in is awake', isRejected, what);
    if (this.#mustKeepEvidence(write, victim))
      trace.check('the evidence of a live lock is kept', isRejected, what);
  }

  /** The stamps are enough to reject these steps, so a replica needs no other knowledge, and the stand-in rejects them too. */
  #mustKeepEvidence(write: LockWrite, victim: Commitment): boolean {
    const isEnforced = rejectsEveryTheft(write.workload.policy, ['StrippedTiming', 'EvidenceTampered']);
    if (!isEnforced || !isStamped(write) || !isLease(write) || !againstEvidence.includes(write.actor.intent))
      return false;
    return isAnswered(write) ? isConfirmed(write, victim) : this.#isBeforeStandIn(write);
  }

  /** Within the second of a renewal, a step under the holder's field manager gets no stamp of its own, and the stand-in needs one. */
  #isBeforeStandIn(write: LockWrite): boolean {
    return write.actor.manager !== 'controller' && this.#whyNoStandIn(write) === null;
  }

  #whyNoStandIn(write: LockWrite): Excuse | null {
    const { service, protection } = this.#cluster;
    const isAwake =
      write.startedAt - service.answeredAt > standInWakesMs ||
      protection.noticedNodeFaultAt(write.startedAt)?.of === 'webhook';
    return excuseAmong({
      'the stand-in lets it pass': !isLease(write) || !isStamped(write),
      'the stand-in trusts a slow clock': misleadsStandIn(write.attempt.oldObject, write.ledger),
      'a fault is recent': !isAwake,
    });
  }

  /** Why not even a plain takeover is certain to be rejected. */
  #whyUnguarded(write: LockWrite, victim: Commitment): Excuse | null {
    const { workload, ledger, startedAt } = write;
    const { protection, scheduler, invariants } = this.#cluster;
    const guardedMs = victim.leaseMs - toleranceMsOf(workload.policy) - impreciseMs;
    return excuseAmong({
      'the lease is about to end': scheduler.now - victim.sentAt >= guardedMs,
      'the policy lets it pass': !rejects(workload.policy, 'PrematureTakeover'),
      'a change is recent': !protection.knowsPolicyOf(workload),
      'lockwarden may be suspended': protection.mayBeStopped(startedAt),
      'the holder has ended': workload.leadingAs(victim.holder).length === 0,
      'an earlier step has passed': ledger.isTampered,
      'the clock of an API server has jumped': invariants.jumpMsAt(scheduler.now) > 0,
    });
  }

  /** Why a theft in several steps may pass. */
  #whyWeakened(write: LockWrite, victim: Commitment): Excuse | null {
    const { protection } = this.#cluster;
    const { actor, workload, ledger } = write;
    const { identity } = workload.spec;
    const { isWitnessed, isFound } = ledger.term;
    const isPerson = isKubectl(actor.manager);
    const needsPod = !isUnlikeElector(write, victim);
    return excuseAmong({
      'the policy lets it pass': !rejectsEveryTheft(workload.policy),
      'the identity is shared': needsPod && !identity.startsWith('pod name'),
      'a fault is recent': !protection.isCalm || protection.wasDisturbedAfter(victim.at - 12_000),
      'the pod of the holder is not known': needsPod && !isWitnessed && !isFound,
      // An operator may keep a lock in the name of such a pod, unless the identity has a UUID. The pod itself may have a kubeconfig.
      'the pod of the holder was only found':
        needsPod && !isWitnessed && (isPerson || identity !== 'pod name and UUID'),
    });
  }
}
