/** lockwarden stops early releases in a namespace if a holder that it has declared dead writes again, and only then (docs/extras/failover.md). */
import { releaseStopName } from '../../../src/extras/failover/stop.ts';
import type { Cluster } from '../cluster.ts';
import { ownNamespace } from '../replica.ts';
import type { Workload } from '../workload.ts';
import type { Check, LockWrite, Write } from './check.ts';

const invariant = 'early releases stop after a wrong proof, and only then';
const stopsMs = 2_000;

export class SelfCheck implements Check {
  readonly #cluster: Cluster;
  /** The only wrong proof in the simulation is the end of a sidecar that the policy names. */
  readonly #misleading = new Set<Workload>();
  /** The holder whose lock was released with a proof, until the next write. */
  readonly #declared = new Map<Workload, { readonly holder: string; readonly at: number }>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  stored({ attempt, actor }: Write): void {
    const { workloads, trace } = this.#cluster;
    const workload = workloads.find(({ lock }) => attempt.name === releaseStopName(lock.namespace));
    if (workload !== undefined && actor.role === 'lockwarden')
      trace.check(
        invariant,
        this.#misleading.has(workload),
        `no proof about ${workload.lock.name} was wrong`,
      );
  }

  lockStored({ workload, actor, before, after }: LockWrite): void {
    const { now } = this.#cluster.scheduler;
    const declared = this.#declared.get(workload);
    this.#declared.delete(workload);
    if (actor.pod?.hasLostSidecar === true) this.#misleading.add(workload);
    if (actor.role === 'lockwarden' && workload.policy.deadHolder?.action === 'Release')
      this.#declared.set(workload, { holder: before.holder, at: now });
    const { identity, skewMs, zoneMs } = workload.spec;
    const isPlain = identity === 'pod name and UUID' && skewMs < 100 && zoneMs === 0;
    if (isPlain && actor.role === 'candidate' && declared?.holder === after.holder)
      this.#expectStop(workload, declared.at);
  }

  #expectStop(workload: Workload, releasedAt: number): void {
    const { scheduler, protection, trace, api } = this.#cluster;
    const { namespace, name } = workload.lock;
    scheduler.after(stopsMs, () => {
      const since = releasedAt - 12_000;
      if (protection.wasDisturbedAfter(since) || workload.policyChangedAt > since) return;
      const stop = api.etcd.get('ConfigMap', ownNamespace, releaseStopName(namespace));
      trace.check(invariant, stop !== null, `the dead holder of ${name} is back`);
    });
  }
}
