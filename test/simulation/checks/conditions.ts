/** The conditions of policies and the count of protected locks are true, in both directions. */
import { listAt, objectAt, textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { rejects, rejectsEveryTheft, toleranceMsOf } from '../policies.ts';
import type { Replica } from '../replica.ts';
import type { Workload } from '../workload.ts';
import { impreciseMs, misleadsStandIn, type Check } from './check.ts';

const overstated = 'no protection is reported that is not there';
/** The canary notices a fault within ten seconds. */
const noticesMs = 10_000;
/** The conditions and the counts follow every five seconds. */
const followsMs = 7_000;

export class Conditions implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  eachSecond(): void {
    const { replicas, protection, scheduler, workloads } = this.#cluster;
    const leader = replicas.find(({ leads }) => leads);
    if (leader === undefined || Math.round(scheduler.now / 1000) % 3 !== 0) return;
    if (protection.wasHinderedAfter(scheduler.now - 40_000)) {
      this.#cluster.trace.skip(overstated, 'the conditions lag');
      return;
    }
    for (const workload of workloads) {
      this.#checkStandIn(workload);
      this.#checkEarlyRelease(workload);
      this.#checkProtected(workload);
    }
    void this.#checkUnprotected(leader);
  }

  async #checkUnprotected({ metrics }: Replica): Promise<void> {
    const { workloads, trace, otherLocks } = this.#cluster;
    for (const workload of workloads) {
      const why = this.#whyUnprotected(workload) ?? this.#gapOfHolder(workload);
      if (why !== null)
        trace.check(
          overstated,
          !this.#says(workload, 'Enforcing'),
          `the policy of ${workload.lock.name} is Enforcing, although ${why}`,
        );
    }
    // The count may follow the state of a lock only after a minute.
    const unprotected = workloads.filter((workload) => this.#whyUnprotected(workload) !== null);
    if (unprotected.length === 0) return;
    const others = workloads.filter((each) => !unprotected.includes(each));
    const atMost = others.flatMap(({ dialects }) => dialects).length + otherLocks;
    const { values } = await metrics.registry.getSingleMetric('lockwarden_locks_by_protection')!.get();
    const count = values.find(({ labels }) => labels['state'] === 'Enforcing')?.value ?? 0;
    trace.check(
      overstated,
      count <= atMost,
      `the metric counts ${count} protected locks, of at most ${atMost}`,
    );
  }

  #checkProtected(workload: Workload): void {
    const { trace, protection, scheduler } = this.#cluster;
    const { policy, spec, lock, dialects } = workload;
    const since = scheduler.now - followsMs;
    const isKnown = dialects.every(({ kind }) => {
      const { term, latest } = workload.ledgerOf(kind);
      // A theft in two steps may pass if the holder's pod is gone, or misleads.
      return (
        term.isWitnessed && latest?.actor.pod?.isOrdinary === true && latest.actor.pod.removedAt === Infinity
      );
    });
    const isGuarded =
      rejectsEveryTheft(policy) &&
      spec.timing.leaseMs - toleranceMsOf(policy) >= 3_000 &&
      spec.identity !== 'shared name';
    const isSettled =
      protection.hasRecoveredBefore(since) &&
      !protection.mayBeStopped(since) &&
      workload.policyChangedAt < since;
    if (!isKnown || !isGuarded || !isSettled || !this.#isLed(workload) || !workload.isStamped) return;
    const { locksMatched } = objectAt(this.#stored(workload), 'status');
    const hasStandIn =
      lock.kind !== 'Lease' ||
      dialects.length > 1 ||
      misleadsStandIn(workload.storedAs('Lease'), workload.ledgerOf('Lease')) ||
      this.#says(workload, 'StandIn');
    trace.check(
      'protection that is there is reported',
      this.#says(workload, 'Enforcing') && hasStandIn && locksMatched === dialects.length,
      `the policy of ${lock.name} says ${JSON.stringify(objectAt(this.#stored(workload), 'status')['conditions'])}`,
    );
  }

  #checkStandIn(workload: Workload): void {
    const { trace, protection, scheduler } = this.#cluster;
    const { policy, policyChangedAt, lock } = workload;
    const { now } = scheduler;
    const isSuspended = now - (protection.suspendedAt ?? now) > followsMs;
    const isLeftOut = lock.kind !== 'Lease' || !rejects({ ...policy, exempt: {} }, 'PrematureTakeover');
    const isOpen = isLeftOut && policy.failurePolicy !== 'Fail' && now - policyChangedAt > followsMs;
    if (isSuspended || isOpen || (this.#isLed(workload) && !workload.isStamped))
      trace.check(overstated, !this.#says(workload, 'StandIn'), `the policy of ${lock.name} has a stand-in`);
  }

  #checkEarlyRelease(workload: Workload): void {
    const { trace, scheduler } = this.#cluster;
    const { policy, policyChangedAt, spec, lock } = workload;
    const isWanted = policy.deadHolder?.action.startsWith('Release') === true;
    const isOneLease = lock.kind === 'Lease' && workload.dialects.length === 1;
    const isProvable = spec.identity !== 'shared name' || policy.deadHolder?.action === 'ReleaseSilent';
    const isPossible = isWanted && isOneLease && isProvable;
    if (!isPossible && scheduler.now - policyChangedAt > followsMs && this.#isLed(workload))
      trace.check(
        overstated,
        !this.#says(workload, 'EarlyRelease'),
        `${lock.name} is said to be released early`,
      );
  }

  /** Why a theft has been passing for long enough to be reported. */
  #whyUnprotected(workload: Workload): string | null {
    const { protection, service, scheduler } = this.#cluster;
    const { policy } = workload;
    const { now } = scheduler;
    if (now - (protection.suspendedAt ?? now) > followsMs) return 'lockwarden is suspended';
    if (now - service.answeredAt > noticesMs + followsMs) return 'lockwarden is not called';
    const fault = protection.noticedNodeFaultAt(now - followsMs);
    if (fault?.of === 'webhook') return `${fault.node.name} does not call the webhook`;
    if (now - workload.policyChangedAt <= followsMs) return null;
    if (fault?.of === 'clock' && Math.abs(fault.node.machine.aheadMs) > toleranceMsOf(policy) + impreciseMs)
      return `the clock of ${fault.node.name} is wrong`;
    const needed = ['PrematureTakeover', 'ForeignRelease', 'StrippedTiming', 'PrematureRecreation'];
    if (!rejectsEveryTheft(policy, needed)) return 'it lets thefts pass';
    return null;
  }

  #gapOfHolder(workload: Workload): string | null {
    const { policy, spec, policyChangedAt } = workload;
    if (!this.#isLed(workload) || this.#cluster.scheduler.now - policyChangedAt <= followsMs) return null;
    if (spec.identity === 'shared name') return 'any pod may release its lock';
    if (toleranceMsOf(policy) >= spec.timing.leaseMs) return 'the tolerance covers the lease';
    return null;
  }

  /** Whether one candidate has been renewing for long enough to be in the reports. They assume an ordinary holder for a vacant lock. */
  #isLed(workload: Workload): boolean {
    const { now } = this.#cluster.scheduler;
    return workload.dialects.every(({ kind }) => {
      const { latest, term } = workload.ledgerOf(kind);
      const isLive = latest !== null && now - latest.at < latest.leaseMs - 2_000;
      return isLive && term.isRegular && now - term.since > followsMs && workload.storedAs(kind) !== null;
    });
  }

  /** Whether a condition of the workload's policy is true. */
  #says(workload: Workload, type: string): boolean {
    return listAt(this.#stored(workload), 'status', 'conditions').some(
      (each) => textAt(each, 'type') === type && textAt(each, 'status') === 'True',
    );
  }

  #stored({ lock }: Workload): unknown {
    return this.#cluster.api.etcd.get('LockPolicy', lock.namespace, 'policy');
  }
}
