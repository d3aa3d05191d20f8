/** A fence refuses the writes of a candidate while another one holds the lock, and no others (docs/fences.md). */
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { refusalOf, type Check, type Write } from './check.ts';

export class Fences implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  judged(write: Write): void {
    const { workloads, trace, protection, scheduler } = this.#cluster;
    const { attempt, actor, verdict, node } = write;
    const workload = workloads.find(({ lock }) => lock.namespace === attempt.namespace);
    if (attempt.resource.kind !== 'Secret' || workload === undefined) return;
    // A fence goes by the cache and the clock of its API server.
    const { cache, nowMs } = node.api;
    const { holder, renewedMs, leaseMs } = readingOf(
      cache.get('Lease', attempt.namespace, workload.lock.name),
    );
    const leftMs = renewedMs + leaseMs - nowMs();
    const [pod = ''] = holder.split('_');
    const isAnothers = pod !== actor.process.name && pod.startsWith(`${workload.lock.name}-`);
    const isSettled = scheduler.now - workload.fenceChangedAt > 4_000;
    const isEnforced = workload.isFenced && protection.suspendedAt === null;
    const what = `${actor.identity} wrote while the holder was "${holder}"`;
    if (!isAnothers || leftMs < -1_000 || (isSettled && !isEnforced))
      trace.check('a fence refuses nobody else', verdict.refusal === null, `${what}: ${refusalOf(write)}`);
    else if (isSettled && leftMs > 3_000 && scheduler.now - this.#cluster.invariants.clockJump.at > 90_000)
      trace.check('a fence refuses the other candidates', verdict.refusal !== null, what);
  }
}
