/** A thief does not get a live lock that the policy protects. This follows the manual, and does not ask lockwarden what it would do. */
import { textAt } from '../../../src/locks/json.ts';
import type { Cluster } from '../cluster.ts';
import type { Commitment } from '../ledger.ts';
import { refuses, refusesEveryTheft, toleranceMsOf } from '../policies.ts';
import {
  impreciseMs,
  isAnswered,
  isCurrent,
  isLease,
  isStamped,
  type Check,
  type LockWrite,
} from './check.ts';

const standInWakesMs = 11_000;
const fully = 'a theft is refused while all is well';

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
      // A thief's step without protection may help it later.
      if (verdict.refusal === null && guarantee !== fully) ledger.tampered();
    } else if (guarantee !== null && isCurrent(write)) {
      const what = [`${actor.identity} took the lock of ${victim.holder}`, ...verdict.warnings];
      trace.check(guarantee, verdict.refusal !== null, what.join('; '));
    }
  }

  #guaranteeFor(write: LockWrite, victim: Commitment) {
    const { protection, service, scheduler, invariants } = this.#cluster;
    const { workload, ledger, before, startedAt } = write;
    const pods = workload.leadingAs(victim.holder);
    const isEnforced =
      refuses(workload.policy, 'PrematureTakeover') &&
      protection.knowsPolicyOf(workload) &&
      !protection.mayBeStopped(startedAt);
    const hasClockJumped = scheduler.now - invariants.clockJump.at < 90_000;
    if (!isEnforced || pods.length === 0 || ledger.isTampered || hasClockJumped) return null;
    // Without stamps, only the replica that judged the last renewal knows its age.
    if (write.attempt.oldObject !== null && !isStamped(write)) return null;
    // A pod that renews after it was deleted by force cannot be looked up.
    const isOnRecord = pods.every(({ removedAt }) => removedAt > victim.at);
    const isAttributable =
      ledger.tenure.isWitnessed && isOnRecord && workload.spec.identity !== 'shared name';
    const wasWatched = !protection.wasDisturbedAfter(victim.at - 12_000);
    if (protection.isCalm && wasWatched && isAttributable && refusesEveryTheft(workload.policy)) return fully;

    // Otherwise only a plain takeover is certain to be refused, by the stamps.
    if (before.holder !== victim.holder || write.after.holder !== write.actor.identity || !isStamped(write))
      return null;
    // A stamp counts only if the renew time agrees with it. Python's times have no zone.
    const isConfirmed =
      Math.abs(victim.clockErrorMs) < 300 && textAt(before.record, 'renewTime').endsWith('Z');
    if (isAnswered(write)) return isConfirmed ? 'a takeover is refused while a replica answers' : null;
    const isAwake = startedAt - service.answeredAt > standInWakesMs;
    return isAwake && isLease(write) ? 'a takeover is refused while the stand-in is awake' : null;
  }
}
