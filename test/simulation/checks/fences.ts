/** A fence rejects the writes of a candidate while another one holds the lock, and no others (docs/extras/fences.md). */
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import { rejectionOf, type Check, type Write } from './check.ts';

export class Fences implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  judged(write: Write): void {
    const { workloads, trace, protection, scheduler, invariants } = this.#cluster;
    const { attempt, actor, verdict, node } = write;
    const workload = workloads.find(({ lock }) => lock.namespace === attempt.namespace);
    if (attempt.resource.kind !== 'Secret' || workload === undefined) return;
    const stored = workload.storedAs('Lease');
    const { holder, renewedMs, leaseMs } = readingOf(stored);
    const leftMs = renewedMs + leaseMs - node.api.nowMs();
    // A thief has removed the times, so there is no lease to go by.
    if (holder !== '' && Number.isNaN(leftMs)) return;
    const [pod = ''] = holder.split('_');
    const isAnothers = pod !== actor.process.name && pod.startsWith(`${workload.lock.name}-`);
    const isEnforced = workload.isFenced && protection.suspendedAt === null;
    const what = `${actor.identity} wrote while the holder was "${holder}"`;
    const isOpen = !isAnothers || leftMs < -1_000;
    const excuse = excuseAmong({
      'the cache of the API server lags':
        node.api.cache.get('Lease', attempt.namespace, workload.lock.name) !== stored,
      'a change is recent': !isOpen && scheduler.now - workload.fenceChangedAt <= 4_000,
    });
    if (isOpen || !isEnforced) {
      trace.check(
        'a fence rejects nobody else',
        verdict.rejection === null,
        `${what}: ${rejectionOf(write)}`,
        excuse,
      );
      return;
    }
    const ofTime = excuseAmong({
      'the lease is about to end': leftMs <= 3_000,
      'the clock of an API server has jumped': invariants.jumpMsAt(scheduler.now) > 0,
    });
    trace.check('a fence rejects the other candidates', verdict.rejection !== null, what, excuse ?? ofTime);
  }
}
