/** A thief does not get a live lock that the policy protects. This follows the manual, and does not ask lockwarden what it would do. */
import { textAt } from '../../../src/locks/json.ts';
import type { Cluster } from '../cluster.ts';
import type { Commitment } from '../ledger.ts';
import { refuses, refusesEveryTheft, toleranceMsOf } from '../policies.ts';
import type { Intent } from '../probes.ts';
import {
  impreciseMs,
  isAnswered,
  isCurrent,
  isLease,
  isStamped,
  standInWakesMs,
  type Check,
  type LockWrite,
} from './check.ts';

const fully = 'a theft is refused while all is well';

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

/** Whether a lookup of the holder's pod may have taken too long for this write. */
function isUnanswered({ startedAt, workload }: LockWrite): boolean {
  return startedAt < workload.slowLookupsUntil + 1_000;
}

export class Thefts implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { trace, scheduler } = this.#cluster;
    const { actor, after, verdict, ledger, workload } = write;
    const victim = ledger.latest;
    if (actor.role !== 'thief' || victim === null) return;
    const isLive = scheduler.now - victim.at < victim.leaseMs - toleranceMsOf(workload.policy) - impreciseMs;
    const guarantee = isLive ? this.#guaranteeFor(write, victim) : null;
    if (after.holder !== actor.identity) {
      if (isLive && isCurrent(write)) this.#checkStep(write, victim, guarantee);
      // A thief's step without protection may help it later.
      // After a late answer, the other replicas have only the stamps of the promise.
      const isInDoubt = isUnanswered(write) && !isConfirmed(write, victim);
      if (verdict.refusal === null && !write.attempt.dryRun && (guarantee !== fully || isInDoubt))
        ledger.tampered();
    } else if (guarantee !== null && isCurrent(write)) {
      const what = [`${actor.identity} took the lock of ${victim.holder}`, ...verdict.warnings];
      trace.check(guarantee, verdict.refusal !== null, what.join('; '));
    }
  }

  /** The takeover that follows would be refused too, and would hide a rule that has stopped working. */
  #checkStep(write: LockWrite, victim: Commitment, guarantee: string | null): void {
    const { trace } = this.#cluster;
    const { actor, before, after, attempt, verdict, workload } = write;
    // The API server drops a write that changes only the times of stamps.
    const isEmpty = attempt.object === attempt.oldObject;
    // It also stamps the writer's own entry anew.
    const isUndone = actor.intent === 'back-dates the stamps' && actor.manager !== 'thief';
    if (before.holder !== victim.holder || isEmpty || isUndone) return;
    const isRefused = verdict.refusal !== null;
    const what = [
      `${actor.identity} (${actor.manager}) ${actor.intent ?? ''}: ${JSON.stringify(before.record)}`,
      ...verdict.warnings,
    ].join('; ');
    const isDeletion = attempt.object === null;
    // Without an answer about the holder's pod, a step passes. The takeover after it does not.
    // A pod that was only found may have a namesake, which has the holder's field manager.
    const isStranger = actor.manager === 'thief' || write.ledger.tenure.isWitnessed;
    if (
      guarantee === fully &&
      isStranger &&
      !isUnanswered(write) &&
      (!isDeletion || workload.policy.deletion === 'Deny')
    )
      trace.check('each step of a theft is refused while all is well', isRefused, what);
    const isShortening = after.holder === before.holder && after.leaseMs === 1_000;
    const isEnforced = this.#isEnforced(write, victim) && refuses(workload.policy, 'ForeignRelease');
    if (isShortening && isEnforced && actor.manager === 'thief' && this.#isBeforeStandIn(write))
      trace.check('a shortening is refused while the stand-in is awake', isRefused, what);
    if (this.#mustKeepEvidence(write, victim))
      trace.check('the evidence of a live lock is kept', isRefused, what);
  }

  /** The stamps are enough to refuse these steps, so a replica needs no other knowledge, and the stand-in refuses them too. */
  #mustKeepEvidence(write: LockWrite, victim: Commitment): boolean {
    const isEnforced =
      this.#isEnforced(write, victim) &&
      refusesEveryTheft(write.workload.policy, ['StrippedTiming', 'EvidenceTampered']);
    if (!isEnforced || !isStamped(write) || !isLease(write) || !againstEvidence.includes(write.actor.intent))
      return false;
    // Within the second of a renewal, a write under the same field manager gets no stamp of its own, and the stand-in needs one.
    return isAnswered(write)
      ? isConfirmed(write, victim)
      : write.actor.manager === 'thief' && this.#isBeforeStandIn(write);
  }

  #isEnforced({ actor, after, workload, ledger, startedAt }: LockWrite, victim: Commitment): boolean {
    const { protection, scheduler, invariants } = this.#cluster;
    // A late answer about a thief's step helps only against a takeover right after that step, and another thief may come before it.
    const steps = ledger.writers.slice(ledger.writers.findLastIndex(({ role }) => role !== 'thief') + 1);
    const isNext =
      steps.length === 1 && after.holder === actor.identity && startedAt - ledger.editedAt > 2_000;
    if (steps.some((each) => each !== actor) && !isNext) return false;
    return (
      refuses(workload.policy, 'PrematureTakeover') &&
      protection.knowsPolicyOf(workload) &&
      !protection.mayBeStopped(startedAt) &&
      workload.leadingAs(victim.holder).length > 0 &&
      !ledger.isTampered &&
      scheduler.now - invariants.clockJump.at >= 90_000
    );
  }

  #isBeforeStandIn(write: LockWrite): boolean {
    const { service, protection } = this.#cluster;
    // The stand-in judges a write as it arrives, and the call of the webhook hangs after that.
    const fault = protection.noticedNodeFaultAt(write.startedAt);
    const isAwake = write.startedAt - service.answeredAt > standInWakesMs || fault?.of === 'webhook';
    return isAwake && isLease(write) && isStamped(write);
  }

  #guaranteeFor(write: LockWrite, victim: Commitment) {
    const { protection } = this.#cluster;
    const { workload, ledger, before } = write;
    const pods = workload.leadingAs(victim.holder);
    if (!this.#isEnforced(write, victim)) return null;
    // Without stamps, only the replica that judged the last renewal knows its age.
    if (write.attempt.oldObject !== null && !isStamped(write)) return null;
    // A pod that renews after it was deleted by force cannot be looked up.
    const isOnRecord = pods.every(({ removedAt }) => removedAt > victim.at);
    // An operator may keep a lock in the name of a pod that was only found, unless the identity has a UUID.
    const { identity } = workload.spec;
    const isKnown = ledger.tenure.isWitnessed || (ledger.tenure.isFound && identity === 'pod name and UUID');
    const isAttributable = isKnown && isOnRecord && identity !== 'shared name';
    const wasWatched = !protection.wasDisturbedAfter(victim.at - 12_000);
    if (protection.isCalm && wasWatched && isAttributable && refusesEveryTheft(workload.policy)) return fully;

    // Otherwise only a plain takeover is certain to be refused, by the stamps.
    if (before.holder !== victim.holder || write.after.holder !== write.actor.identity || !isStamped(write))
      return null;
    if (isAnswered(write))
      return isConfirmed(write, victim) ? 'a takeover is refused while a replica answers' : null;
    return this.#isBeforeStandIn(write) ? 'a takeover is refused while the stand-in is awake' : null;
  }
}
