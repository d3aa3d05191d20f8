/** A suspension stops all rejections within three seconds, and ends when it should. Watches that hang are no excuse. */
import { textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong } from '../excuses.ts';
import { suspendsMs } from '../protection.ts';
import { rejectionOf, type Check, type LockWrite, type Write } from './check.ts';

const endsInTime = 'a suspension ends when its time is over, and not before';

export class Suspensions implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { protection, service, trace } = this.#cluster;
    const { startedAt, verdict, actor } = write;
    const isStopped =
      startedAt - (protection.suspendedAt ?? Infinity) > suspendsMs || protection.isKnownToBeOff;
    if (!isStopped || (actor.role !== 'thief' && verdict.rejection === null)) return;
    // The API server needs no help, but a replica must be able to reach it.
    const judge = service.judgeOf(verdict);
    const isUninformed = judge !== undefined && !protection.mustKnowSuspension(judge.process);
    trace.check(
      'nothing is rejected or released while lockwarden is suspended',
      verdict.rejection === null,
      `${actor.identity} was told: ${rejectionOf(write)}`,
      excuseAmong({ 'a replica is out of reach': isUninformed }),
    );
  }

  stored({ attempt, actor }: Write): void {
    if (attempt.resource.kind !== 'RoleBinding' || actor.role !== 'lockwarden') return;
    const leftMs = this.#leftMs(attempt.oldObject);
    this.#cluster.trace.check(endsInTime, leftMs < 1_500 + this.#jumpMs, `it had ${leftMs} ms left`);
  }

  eachSecond(): void {
    const { protection, replicas, trace, api, scheduler } = this.#cluster;
    const { suspendedAt, resumedAt } = protection;
    const unchangedMs = scheduler.now - (suspendedAt ?? resumedAt);
    const able = replicas.filter((each) => each.isAtWork && each.process.isInReachFor(7_000));
    const overdueMs = -this.#leftMs(api.etcd.list('RoleBinding')[0] ?? null);
    if (able.length > 0 && Math.min(overdueMs, unchangedMs) > 8_000 + this.#jumpMs)
      trace.fail(endsInTime, `it was over ${overdueMs} ms ago`);
    if (unchangedMs < suspendsMs || unchangedMs > 30_000) return;
    for (const replica of able)
      trace.check(
        'a replica knows of a suspension and its end within three seconds',
        (replica.says('suspension') === false) === (suspendedAt !== null),
        `${replica.name} does not`,
      );
  }

  #leftMs(binding: unknown): number {
    const until = textAt(binding, 'metadata', 'annotations', 'lockwarden.dev/until');
    return until === '' ? Infinity : Math.round(Date.parse(until) - this.#cluster.api.nowMs());
  }

  /** A replica's estimate of the API server's time may be off by a recent jump. */
  get #jumpMs(): number {
    const { invariants, scheduler } = this.#cluster;
    return invariants.jumpMsAt(scheduler.now);
  }
}
