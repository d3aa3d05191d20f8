/** Well-behaved clients are neither rejected nor kept waiting, and nobody is rejected against the policy. */
import { unansweredTheftPattern } from '../../../src/webhook/registration/webhook-configuration.ts';
import { textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong, type Excuse } from '../excuses.ts';
import { kubeconfigUser } from '../kubectl.ts';
import type { Ledger } from '../ledger.ts';
import { rejects, toleranceMsOf } from '../policies.ts';
import {
  garbageCollector,
  impreciseMs,
  isAnswered,
  isCurrent,
  isLease,
  isStamped,
  reasonOf,
  rejectionOf,
  type Check,
  type LockWrite,
} from './check.ts';

const waitMaxMs = 2_001;
const failedCall = 'failed calling webhook';

export class Candidates implements Check {
  readonly #cluster: Cluster;
  /** By ledger: the pods that were named as the first one since the lock was last written, without repetitions. */
  readonly #firstPods = new Map<Ledger, { readonly version: string; readonly named: readonly string[] }>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { trace, scheduler } = this.#cluster;
    const { actor, startedAt, verdict } = write;
    const waitedMs = Math.round(scheduler.now - startedAt);
    if (verdict.calls.some((each) => typeof each === 'string'))
      trace.check(
        'no write waits for more than two seconds',
        waitedMs <= waitMaxMs,
        `${actor.identity} waited for ${waitedMs} ms`,
      );
    // A renewal that waits for a webhook which hangs comes too late for a short deadline (docs/limits.md).
    if (actor.role === 'candidate' && waitedMs >= 2_000 && !write.attempt.dryRun)
      this.#cluster.incidents.happened(['HolderStalled', 'BlockedByAdmission'], write.workload.lock.name);
    if (actor.role === 'candidate') this.#checkRenewal(write);
    if (actor.identity === garbageCollector)
      trace.check(
        'the garbage collector may delete any lock',
        verdict.rejection === null,
        rejectionOf(write),
      );
    else if (isSecondPod(write)) this.#checkAgreement(write);
    else if (actor.role !== 'thief') this.#checkHonest(write);
    if (actor.role === 'thief') this.#checkTolerance(write);
    if (verdict.rejection !== null) this.#checkPolicy(write);
  }

  #checkRenewal(write: LockWrite): void {
    const { trace, flags, api } = this.#cluster;
    const { actor, before, after, verdict } = write;
    // A renew time that goes back, or is a minute ahead, makes a renewal suspect.
    const isOnTime = after.renewedMs > before.renewedMs && after.renewedMs - api.nowMs() < 55_000;
    const isInspected = flags.inspectRenewals === true || write.workload.policy.inspectRenewals === true;
    if (isRenewal(write) && isOnTime && isStamped(write) && isLease(write) && !isInspected)
      trace.check(
        'renewals do not reach lockwarden',
        verdict.calls.length === 0,
        `one of ${actor.identity} did`,
      );
  }

  /** A fact about the last write may arrive between two rejections. But once a pod has replaced another, that one must not be named again. */
  #checkAgreement(write: LockWrite): void {
    const version = textAt(write.attempt.oldObject, 'metadata', 'resourceVersion');
    const earlier = this.#firstPods.get(write.ledger);
    const named = earlier?.version === version ? earlier.named : [];
    const [, first = ''] = /pod `(.+?)` has the lock/.exec(rejectionOf(write)) ?? [];
    const isNew = named.at(-1) !== first;
    this.#cluster.trace.check(
      'replicas agree on which pod keeps a shared identity',
      !isNew || !named.includes(first),
      `rejections have named ${[...named, first].join(', then ')}`,
    );
    if (isNew) this.#firstPods.set(write.ledger, { version, named: [...named, first] });
  }

  #checkHonest(write: LockWrite): void {
    const { trace, incidents } = this.#cluster;
    const { actor, verdict, workload } = write;
    if (verdict.rejection === null) {
      if (verdict.calls.length > 0) trace.check('no honest write is rejected', true, '');
      if (isAnswered(write) && this.#isUnremarkable(write))
        trace.check(
          'no honest write gets a warning',
          verdict.warnings.length === 0,
          `${actor.identity} was told: ${verdict.warnings.join('; ')}`,
        );
      return;
    }
    if (!write.attempt.dryRun) incidents.happened(['BlockedByAdmission'], workload.lock.name);
    // The replica that checks a release may know another policy than the one that sent it. Releases has a check for those.
    if (actor.role === 'lockwarden') return;
    // A candidate that has won only one half of a dual lock takes both again.
    const takesAgain =
      write.after.transitions > write.before.transitions && actor.pod?.candidate?.leads === false;
    const excuse = isRenewal(write) && !takesAgain ? null : this.#excuseFor(write);
    trace.check(
      'no honest write is rejected',
      false,
      `${actor.identity} was told: ${rejectionOf(write)}`,
      excuse,
    );
    if (!write.attempt.dryRun) trace.note(actor.process.name, `is rejected, since ${excuse ?? ''}`);
  }

  /** Whether a candidate with a right clock writes a lock that no thief has touched, and that nobody else may still hold. */
  #isUnremarkable(write: LockWrite): boolean {
    const { protection, invariants } = this.#cluster;
    const { actor, ledger, workload, startedAt } = write;
    const { skewMs, zoneMs, identity } = workload.spec;
    const isPlain =
      skewMs < 100 && zoneMs === 0 && identity !== 'shared name' && workload.dialects.length === 1;
    const isUntouched =
      !ledger.isTampered &&
      ledger.writers
        .slice(-3)
        .every(({ role, identity }) => role !== 'thief' && identity !== garbageCollector);
    const isUndisturbed =
      !protection.wasDisturbedAfter(startedAt - 75_000) && invariants.jumpMsAt(startedAt) === 0;
    const isTimely = !ledger.isPromisedByOtherThan(actor.identity, startedAt) && actor.process.troubledAt < 0;
    const isOrdinary = actor.role === 'candidate' && actor.pod?.isOrdinary !== false;
    return (
      isOrdinary &&
      isPlain &&
      isUntouched &&
      isUndisturbed &&
      isTimely &&
      isStamped(write) &&
      isCurrent(write)
    );
  }

  /** Whether another pod of the workload has written this lock as a candidate. */
  #hasOtherWriter({ actor, ledger }: LockWrite): boolean {
    return ledger.writers.some(({ pod, identity }) => pod !== actor.pod && identity === actor.identity);
  }

  #excuseFor(write: LockWrite): Excuse | null {
    const { api, invariants, protection } = this.#cluster;
    const { actor, before, after, ledger, startedAt, workload } = write;
    const message = rejectionOf(write);
    if (message.includes(failedCall) && !unansweredTheftPattern.test(message)) {
      const mayFailClosed = protection.knowsPolicyOf(workload)
        ? workload.policy.failurePolicy === 'Fail'
        : workload.hasFailedClosed;
      return mayFailClosed ? 'a policy fails closed' : null;
    }
    // Under one identity, a pod can go on unseen while the pod that took the lock still runs. Its release then looks like a rival's.
    if (
      workload.spec.identity === 'shared name' &&
      message.includes('ForeignRelease') &&
      this.#hasOtherWriter(write)
    )
      return 'the identity is shared';
    if (actor.role === 'administrator' || before.holder === actor.identity) return null;
    const isEarly = (jumpMs: number): boolean =>
      ledger.isPromisedByOtherThan(actor.identity, startedAt - jumpMs);
    const isStale = (jumpMs: number): boolean =>
      message.includes('StaleRenewTime') &&
      api.nowMs() + jumpMs - after.renewedMs > after.leaseMs - impreciseMs - 1_000;
    const jumpMs = invariants.jumpMsAt(startedAt);
    return excuseAmong({
      'another write came first': !isCurrent(write),
      'the lease of another is live': isEarly(0),
      'its renew time has expired already': isStale(0),
      'the clock of an API server has jumped': isEarly(jumpMs) || isStale(jumpMs),
    });
  }

  /** Candidates come seconds after the end of a lease, so only thieves show where the rejections really end. */
  #checkTolerance(write: LockWrite): void {
    const { trace, protection, invariants } = this.#cluster;
    const { actor, after, ledger, workload, startedAt } = write;
    const { latest, writers, isTampered } = ledger;
    if (latest === null || writers.at(-1) !== latest.actor || isTampered || !isCurrent(write)) return;
    const lateMs = Math.round(startedAt - (latest.at + latest.leaseMs - toleranceMsOf(workload.policy)));
    if (after.holder === actor.identity && lateMs > 100)
      trace.check(
        'a takeover passes once the tolerance has begun',
        reasonOf(write) !== 'PrematureTakeover',
        `${actor.identity} came ${lateMs} ms later, and was told: ${rejectionOf(write)}`,
        excuseAmong({
          'a change is recent': !protection.knowsPolicyOf(workload),
          'the clock of an API server has jumped': invariants.jumpMsAt(startedAt) > 0,
        }),
      );
  }

  #checkPolicy(write: LockWrite): void {
    const { trace, protection } = this.#cluster;
    const { actor, workload } = write;
    const reason = reasonOf(write);
    if (reason === undefined || actor.role === 'lockwarden') return;
    trace.check(
      'nothing is rejected that the policy lets pass',
      // No policy exempts the user of the kubeconfig.
      rejects(
        actor.userInfo === kubeconfigUser ? { ...workload.policy, exempt: {} } : workload.policy,
        reason,
      ),
      `${actor.identity} was told: ${rejectionOf(write)}`,
      excuseAmong({ 'a change is recent': !protection.knowsPolicyOf(workload) }),
    );
  }
}

/** Whether a pod is rejected because it shares its identity, under a policy that asks for that. */
function isSecondPod(write: LockWrite): boolean {
  const { policy, spec } = write.workload;
  const isAskedFor = policy.rules?.some(({ reason }) => reason === 'DuplicateIdentity') === true;
  return isAskedFor && spec.identity === 'shared name' && reasonOf(write) === 'DuplicateIdentity';
}

function isRenewal({ before, after }: LockWrite): boolean {
  return (
    before.holder === after.holder &&
    before.leaseMs === after.leaseMs &&
    Math.abs(after.renewedMs - before.renewedMs) > 0
  );
}
