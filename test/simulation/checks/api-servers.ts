/** lockwarden notices the faults of one API server, although the others are well (docs/guarantees.md). */
import { heartbeatLeaseName } from '../../../src/stand-in/policies.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import { ownNamespace } from '../replica.ts';
import type { Check } from './check.ts';

const noticesStaleViewMs = 15_000;
const movedMessage = 'watches moved to new connections';
const moveGapMaxMs = 80_000;

export class ApiServers implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  eachSecond(): void {
    this.#checkStandIn();
    this.#checkWatches();
  }

  #checkStandIn(): void {
    const { protection, trace, api, scheduler } = this.#cluster;
    const fault = protection.noticedNodeFaultAt(scheduler.now);
    if (fault?.of !== 'webhook') return;
    const { holder, renewedMs, leaseMs } = readingOf(api.etcd.get('Lease', ownNamespace, heartbeatLeaseName));
    trace.check(
      'the stand-in stays awake while an API server does not call the webhook',
      holder === '' || api.nowMs() > renewedMs + leaseMs,
      `${fault.node.name} does not, and ${holder} holds the heartbeat`,
    );
  }

  #checkWatches(): void {
    const { protection, network, scheduler, trace, replicas } = this.#cluster;
    const fault = protection.soleNodeFault;
    if (fault?.of !== 'etcd' && fault?.of !== 'cache') return;
    if (scheduler.now - fault.since <= noticesStaleViewMs) return;
    for (const { process, name, log } of replicas) {
      const stale = [...network.watches].find(
        (watch) =>
          watch.process === process &&
          watch.node === fault.node &&
          (fault.of === 'etcd' || watch.path.endsWith('v1/leases')),
      );
      // The load balancer may lead a replica back to an API server that passes its health checks.
      const hasMoved = log.some(
        ({ message, at }) => message === movedMessage && at > fault.since - moveGapMaxMs && at < fault.since,
      );
      const isBack = fault.of === 'cache' && stale !== undefined && stale.openedAt > fault.since;
      trace.check(
        'a replica leaves a stale watch within 15 seconds',
        stale === undefined,
        `${name} still watches ${stale?.path ?? ''} at ${fault.node.name}`,
        excuseAmong({ 'the watches have just moved': hasMoved || isBack }),
      );
    }
  }
}
