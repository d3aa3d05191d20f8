/** lockwarden notices the faults of one API server, although the others are well (docs/limits.md). */
import { readAwakeUntilMs } from '../../../src/webhook/heartbeat/failed-calls.ts';
import { heartbeatLeaseName } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf, type Reading } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import { ownNamespace } from '../replica.ts';
import { isAnswered, type Check, type Write } from './check.ts';

const withoutFault = 'nothing fails or is reported as failing without a fault';
const noticesStaleViewMs = 15_000;
const movedMessage = 'watches moved to new connections';
const moveGapMaxMs = 80_000;
/** A minute after the last failed attempt, and a round of attempts. */
const holdsMs = 70_000;

export class ApiServers implements Check {
  readonly #cluster: Cluster;
  #missedAt = -Infinity;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  judged(write: Write): void {
    if (write.verdict.calls.length > 0 && !isAnswered(write)) this.#missedAt = this.#cluster.scheduler.now;
  }

  eachSecond(): void {
    this.#prolongFault();
    this.#awaitLostLists();
    this.#checkStandIn();
    this.#checkWatches();
  }

  /** A fault that comes and goes keeps the stand-in awake a little longer. For the other checks, the fault lasts until then. */
  #prolongFault(): void {
    const { protection, scheduler, api } = this.#cluster;
    const isNoted =
      readAwakeUntilMs(api.etcd.get('Lease', ownNamespace, heartbeatLeaseName), api.nowMs()) > 0;
    const isHeld = isNoted && scheduler.now - this.#missedAt < holdsMs;
    if (!isHeld || protection.soleNodeFault !== null || this.#heartbeat.holder !== '') return;
    this.#cluster.trace.skip(withoutFault, 'a fault has returned');
    protection.disturb(1_000, { hitsOnlyCalls: true });
  }

  /** For the other checks, the fault lasts until a replica gives up such a list. */
  #awaitLostLists(): void {
    const { network, protection } = this.#cluster;
    const isAwaited = [...network.lostLists].some(({ peer }) => peer.process.state !== 'ended');
    if (!isAwaited) return;
    this.#cluster.trace.skip(withoutFault, 'a list was lost');
    protection.disturb(1_000);
  }

  get #heartbeat(): Reading {
    return readingOf(this.#cluster.api.etcd.get('Lease', ownNamespace, heartbeatLeaseName));
  }

  #checkStandIn(): void {
    const { protection, trace, api, scheduler } = this.#cluster;
    const fault = protection.noticedNodeFaultAt(scheduler.now);
    if (fault?.of !== 'webhook') return;
    const { holder, renewedMs, leaseMs } = this.#heartbeat;
    trace.check(
      'the stand-in stays awake while an API server does not call the webhook',
      holder === '' || api.nowMs() > renewedMs + leaseMs,
      `${fault.node.name} does not, and ${holder} holds the heartbeat`,
    );
  }

  #checkWatches(): void {
    const { protection, network, scheduler, trace, replicas, exposure } = this.#cluster;
    const fault = protection.soleNodeFault;
    if (fault?.of !== 'etcd' && fault?.of !== 'cache') return;
    if (scheduler.now - fault.since <= noticesStaleViewMs) return;
    for (const { process, name, log } of replicas) {
      const watches = [...network.watches].filter(
        (watch) => watch.process === process && watch.node === fault.node,
      );
      const ofLeases = watches.find(({ path }) => path.endsWith('v1/leases'));
      const stale = ofLeases ?? (fault.of === 'etcd' ? watches[0] : undefined);
      const movedAt = log.filter(({ message }) => message === movedMessage).map(({ at }) => at);
      // The load balancer may lead a replica back to an API server that passes its health checks.
      const hasMoved = movedAt.some((at) => at > fault.since - moveGapMaxMs && at < fault.since);
      const isBack = fault.of === 'cache' && stale !== undefined && stale.openedAt > fault.since;
      const isHidden =
        exposure === 'all look the same' && ofLeases === undefined && movedAt.every((at) => at < fault.since);
      trace.check(
        'a replica leaves a stale watch within 15 seconds',
        stale === undefined,
        `${name} still watches ${stale?.path ?? ''} at ${fault.node.name}`,
        excuseAmong({
          'the watches have just moved': hasMoved || isBack,
          'the API servers look the same': isHidden,
        }),
      );
    }
  }
}
