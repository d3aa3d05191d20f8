/** lockwarden's reports about itself are true: the canary, the heartbeat, the conditions of policies and the metrics. */
import { listAt, textAt } from '../../../src/locks/json.ts';
import { heartbeatLeaseName } from '../../../src/stand-in/policies.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { refuses, refusesEveryTheft } from '../policies.ts';
import type { Process } from '../process.ts';
import { ownNamespace, type Replica } from '../replica.ts';
import type { Workload } from '../workload.ts';
import type { Check, Write } from './check.ts';

const withoutFault = 'nothing fails or is reported as failing without a fault';
const overstated = 'no protection is reported that is not there';
/** The canary notices a fault within ten seconds. */
const noticesMs = 10_000;
/** The conditions and the counts follow every five seconds. */
const followsMs = 7_000;

export class Reports implements Check {
  readonly #cluster: Cluster;
  /** When the canary of each replica was last refused by a webhook. */
  readonly #provenAt = new Map<Process, number>();
  /** The latest proof of all, by the clock of the API server. */
  #provenMs = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  judged({ attempt, actor, verdict, startedAt }: Write): void {
    const { scheduler, api, trace, protection } = this.#cluster;
    const isCanary = attempt.dryRun && actor.role === 'lockwarden';
    if (isCanary && verdict.calls.some((each) => typeof each !== 'string' && !each.allowed)) {
      this.#provenAt.set(actor.process, scheduler.now);
      this.#provenMs = Math.max(this.#provenMs, api.nowMs());
    }
    const failure = verdict.calls.find((each) => typeof each === 'string');
    if (failure !== undefined && protection.hasRecoveredBefore(startedAt))
      trace.fail(withoutFault, `a call for ${actor.identity} failed: ${failure}`);
  }

  stored({ attempt, actor }: Write): void {
    const { trace, protection, invariants, scheduler } = this.#cluster;
    const { holder, renewedMs } = readingOf(attempt.object);
    if (attempt.name !== heartbeatLeaseName || holder === '' || protection.wasEverOff) return;
    if (scheduler.now - invariants.clockJump.at < 90_000) return;
    const what = `${actor.identity} renewed it ${Math.round(renewedMs - this.#provenMs)} ms after the last one`;
    trace.check('the heartbeat is renewed only after a proof', renewedMs <= this.#provenMs, what);
  }

  eachSecond(): void {
    const { replicas, protection, scheduler } = this.#cluster;
    for (const replica of replicas) this.#checkCanary(replica);
    if (protection.hasRecoveredBefore(scheduler.now)) this.#checkQuiet();
    const leader = replicas.find(({ leads }) => leads);
    const canReport = !protection.wasHinderedAfter(scheduler.now - 40_000);
    if (leader !== undefined && canReport && Math.round(scheduler.now / 1000) % 3 === 0)
      void this.#checkCounts(leader);
  }

  #checkCanary(replica: Replica): void {
    const { trace, scheduler } = this.#cluster;
    const { process, name } = replica;
    const unprovenMs = Math.round(scheduler.now - (this.#provenAt.get(process) ?? -Infinity));
    const runsMs = scheduler.now - process.changedAt;
    const isNoticed = replica.isAtWork && unprovenMs > noticesMs && runsMs > noticesMs;
    if (isNoticed || !this.#provenAt.has(process))
      trace.check(
        'a replica says that it is called only if it is',
        replica.says('canary') !== true,
        `the last proof of ${name} is ${unprovenMs} ms old`,
      );
  }

  #checkQuiet(): void {
    const { trace, protection, api } = this.#cluster;
    const heartbeat = readingOf(api.etcd.get('Lease', ownNamespace, heartbeatLeaseName));
    const isAsleep = heartbeat.holder !== '' && api.nowMs() < heartbeat.renewedMs + heartbeat.leaseMs;
    const problems = [
      ...protection.complaints({ apartFrom: 'suspension' }),
      ...(isAsleep ? [] : ['the stand-in is awake']),
    ];
    trace.check(withoutFault, problems.length === 0, problems.join('; '));
  }

  async #checkCounts({ metrics }: Replica): Promise<void> {
    const { workloads, trace } = this.#cluster;
    for (const workload of workloads) this.#checkStandIn(workload);
    const unprotected = workloads.filter((workload) => this.#whyUnprotected(workload) !== null);
    if (unprotected.length === 0) return;
    for (const workload of unprotected) {
      const what = `the policy of ${workload.lock.name} is Enforcing, although ${this.#whyUnprotected(workload) ?? ''}`;
      trace.check(overstated, !this.#says(workload, 'Enforcing'), what);
    }
    const atMost = workloads
      .filter((each) => !unprotected.includes(each))
      .flatMap(({ dialects }) => dialects).length;
    const { values } = await metrics.registry.getSingleMetric('lockwarden_locks_by_protection')!.get();
    const count = values.find(({ labels }) => labels['state'] === 'Enforcing')?.value ?? 0;
    trace.check(
      overstated,
      count <= atMost,
      `the metric counts ${count} protected locks, of at most ${atMost}`,
    );
  }

  #checkStandIn(workload: Workload): void {
    const { trace, protection, scheduler } = this.#cluster;
    const { policy, policyChangedAt, lock } = workload;
    const { now } = scheduler;
    const isSuspended = now - (protection.suspendedAt ?? now) > followsMs;
    const isLeftOut = lock.kind !== 'Lease' || !refuses({ ...policy, exempt: {} }, 'PrematureTakeover');
    const isOpen = isLeftOut && policy.failurePolicy !== 'Fail' && now - policyChangedAt > followsMs;
    if (isSuspended || isOpen)
      trace.check(overstated, !this.#says(workload, 'StandIn'), `the policy of ${lock.name} has a stand-in`);
  }

  /** Whether a condition of the workload's policy is true. */
  #says({ lock }: Workload, type: string): boolean {
    const policy = this.#cluster.api.etcd.get('LockPolicy', lock.namespace, 'policy');
    return listAt(policy, 'status', 'conditions').some(
      (each) => textAt(each, 'type') === type && textAt(each, 'status') === 'True',
    );
  }

  /** Why a theft has been passing for long enough to be reported. */
  #whyUnprotected(workload: Workload): string | null {
    const { protection, service, scheduler } = this.#cluster;
    const { now } = scheduler;
    if (now - (protection.suspendedAt ?? now) > followsMs) return 'lockwarden is suspended';
    if (now - service.answeredAt > noticesMs + followsMs) return 'lockwarden is not called';
    const isOpen = !refusesEveryTheft(workload.policy, ['PrematureTakeover', 'PrematureRecreation']);
    const isLax = isOpen && workload.policy.deletion !== 'Deny';
    return isLax && now - workload.policyChangedAt > followsMs ? 'it lets thefts pass' : null;
  }
}
