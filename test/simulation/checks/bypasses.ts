/** lockwarden reports a theft that no replica has judged, and raises no other alarm (docs/review.md). */
import { describeLock, lockKinds } from '../../../src/core/lock.ts';
import { bypassMessage } from '../../../src/records/bypass.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import { refuses } from '../policies.ts';
import type { LogLine, Replica } from '../replica.ts';
import { impreciseMs, isAnswered, type Check, type LockWrite, type Write } from './check.ts';

const truthful = 'a bypass is reported only for a write that no replica has judged';
const reportsMs = 30_000;
/** Nothing is reported for ten seconds after a change of the webhook configuration, and a report takes some more. */
const settlesMs = 13_000;
/** A replica that has stopped is waited for a little longer than it needs to end. */
const leavesMs = 30_000;
/** A replica that has died stays in the roster for this long. */
const rosterMs = 300_000;

/** A lock and its holder after a write. */
const keyOf = (lock: unknown, holder: unknown): string => JSON.stringify([lock, holder ?? '']);

export class Bypasses implements Check {
  readonly #cluster: Cluster;
  /** The stored writes that lockwarden should have been asked about, and was not. */
  readonly #unjudged = new Set<string>();
  /** When each was last reported. */
  readonly #reportedAt = new Map<string, number>();
  readonly #configuredAt: number[] = [];
  #startedAt = Infinity;
  #diedAt = -Infinity;
  #replicas: readonly Replica[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.api.etcd.listen(({ kind }) => {
      if (kind === 'ValidatingWebhookConfiguration') this.#configuredAt.push(cluster.scheduler.now);
    });
  }

  eachSecond(): void {
    const { replicas, scheduler } = this.#cluster;
    if (replicas.length > 0) this.#startedAt = Math.min(this.#startedAt, scheduler.now);
    if (this.#replicas.some(({ process, isStopping }) => process.state === 'ended' && !isStopping))
      this.#diedAt = scheduler.now;
    this.#replicas = [...replicas];
  }

  /** A write for which the API server called no webhook must not raise an alarm: it is exempt, or lockwarden is suspended or turned off. */
  stored(write: Write): void {
    const { resource, namespace, name, object } = write.attempt;
    const kind = lockKinds.find((each) => each === resource.kind);
    if (kind === undefined || write.verdict.calls.length === 0) return;
    if (isAnswered(write)) this.#cluster.trace.check(truthful, true, '');
    else this.#unjudged.add(keyOf(describeLock({ kind, namespace, name }), readingOf(object).holder));
  }

  logged({ name }: Replica, { message, fields, at }: LogLine): void {
    if (message !== bypassMessage) return;
    const key = keyOf(fields['lock'], fields['newHolder']);
    this.#reportedAt.set(key, at);
    this.#cluster.trace.check(truthful, this.#unjudged.has(key), `${name} reports ${JSON.stringify(fields)}`);
  }

  lockStored(write: LockWrite): void {
    const { scheduler, protection, trace } = this.#cluster;
    const { actor, attempt, before, after, ledger, workload, verdict, startedAt } = write;
    const { now } = scheduler;
    const { latest } = ledger;
    const isLive = latest?.holder === before.holder && now - latest.at < before.leaseMs - impreciseMs;
    const isTheft = actor.role === 'thief' && isLive && after.holder !== before.holder;
    if (!isTheft || verdict.calls.length === 0 || isAnswered(write)) return;
    const kind = workload.dialects.find((each) => each.kind === attempt.resource.kind)!.kind;
    const lock = describeLock({ ...workload.lock, kind });
    const isRefused = refuses(workload.policy, 'PrematureTakeover');
    scheduler.after(reportsMs, () => {
      const since = startedAt - settlesMs;
      const excuse = excuseAmong({
        'the policy lets it pass': !isRefused,
        'not every replica can confirm a bypass':
          protection.wasHinderedAfter(Math.max(this.#startedAt, since - leavesMs)) ||
          this.#diedAt > now - rosterMs ||
          protection.mayBeStopped(since) ||
          this.#configuredAt.some((at) => at > since && at < now + settlesMs),
      });
      trace.check(
        'a theft that no replica has judged is reported',
        (this.#reportedAt.get(keyOf(lock, after.holder)) ?? -Infinity) >= now,
        `${actor.identity} ${actor.intent ?? ''} (${lock}) at ${Math.round(now)} ms`,
        excuse,
      );
    });
  }
}
