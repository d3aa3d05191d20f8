/** The heartbeat keeps the stand-in asleep for exactly as long as the API server calls lockwarden. */
import { readAwakeUntilMs } from '../../../src/webhook/heartbeat/failed-calls.ts';
import { heartbeatLeaseName } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import { readServerReport } from '../../../src/webhook/heartbeat/server-report.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import type { Process } from '../process.ts';
import { ownNamespace } from '../replica.ts';
import { isAnswered, isProof, type Check, type Write } from './check.ts';

const wakes = 'the last replica that stops wakes the stand-in, and no other does';

/** A fault that comes and goes counts for a minute after the last failed attempt. */
const holdsMs = 70_000;

export class Heartbeat implements Check {
  readonly #cluster: Cluster;
  /** The latest proofs of each replica, by the clock of the API server that it went through. A slow renewal may be overtaken by the next proof. */
  readonly #proofsMs = new Map<Process, readonly number[]>();
  /** When a call last failed. */
  #missedAt = -Infinity;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  judged(write: Write): void {
    const { scheduler } = this.#cluster;
    const { process } = write.actor;
    if (write.verdict.calls.length > 0 && !isAnswered(write)) this.#missedAt = scheduler.now;
    if (isProof(write))
      this.#proofsMs.set(process, [...(this.#proofsMs.get(process) ?? []).slice(-7), write.node.api.nowMs()]);
  }

  stored({ attempt, actor, node }: Write): void {
    const { trace, protection, invariants, scheduler, replicas } = this.#cluster;
    const { holder, renewedMs } = readingOf(attempt.object);
    if (attempt.name !== heartbeatLeaseName || attempt.oldObject === null || protection.wasEverOff) return;
    // A report about the API servers changes only an annotation.
    const before = readingOf(attempt.oldObject);
    if (holder === before.holder && renewedMs === before.renewedMs) return;
    if (holder === '') {
      const hasFinding =
        readAwakeUntilMs(attempt.object, node.api.nowMs()) > 0 ||
        (readServerReport(attempt.object, node.api.nowMs())?.uncalled.length ?? 0) > 0;
      const other = replicas.find((each) => each.isAtWork && each.process.isInReachFor(20_000));
      const wasNeverAsleep = Number.isNaN(before.renewedMs);
      trace.check(
        wakes,
        wasNeverAsleep || other === undefined || !actor.process.isInReachFor(20_000),
        `${other?.name ?? ''} still answers`,
        excuseAmong({ 'some calls fail': hasFinding && scheduler.now - this.#missedAt < holdsMs }),
      );
      return;
    }
    const aheadMs = Math.round(renewedMs - Math.max(...(this.#proofsMs.get(actor.process) ?? [])));
    const jumpMs = invariants.jumpMsAt(scheduler.now);
    trace.check(
      'the heartbeat is renewed only after a proof',
      aheadMs <= 0,
      `${actor.identity} is ${aheadMs} ms ahead of its last one`,
      excuseAmong({ 'the clock of an API server has jumped': jumpMs > 0 && aheadMs <= 1_000 }),
    );
  }

  eachSecond(): void {
    const { trace, replicas, api, scheduler, protection } = this.#cluster;
    const stoppedMs = scheduler.now - Math.max(...replicas.map(({ stoppedAt }) => stoppedAt));
    const areAlone = replicas.every(({ process }) => process.isInReachFor(30_000));
    if (stoppedMs < 1_000 || stoppedMs > 3_000 || !areAlone || protection.wasEverOff) return;
    const { holder, renewedMs, leaseMs } = readingOf(api.etcd.get('Lease', ownNamespace, heartbeatLeaseName));
    trace.check(
      wakes,
      holder === '' || api.nowMs() > renewedMs + leaseMs,
      `${holder} still holds the heartbeat`,
    );
  }
}
