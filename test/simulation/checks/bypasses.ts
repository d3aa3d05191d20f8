/** lockwarden reports a theft that no replica has checked, and raises no other alarm (docs/review.md). */
import { describeLock, lockKinds, type LockRef } from '../../../src/core/lock.ts';
import { textAt } from '../../../src/general/json.ts';
import { bypassMessage } from '../../../src/features/bypasses/bypass.ts';
import { hasWithdrawnEntries } from '../../../src/webhook/registration/webhook-configuration.ts';
import { collectionPath } from '../api-server/resources.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import { rejects, toleranceMsOf } from '../policies.ts';
import type { LogLine, Replica } from '../replica.ts';
import { impreciseMs, isAnswered, stampOfThief, type Check, type LockWrite, type Write } from './check.ts';

const truthful = 'a bypass is reported only for a write that no replica has checked';
/** A report may wait for ten seconds for a silent replica, so a watch must show the write in this time. */
const showsMs = 12_000;
export const reportsMs = 30_000;
/** A lock counts as covered ten seconds after a suspension or a new configuration. */
const settlesMs = 13_000;
/** A replica that has stopped is waited for a little longer than it needs to end. */
const leavesMs = 30_000;
/** A replica that has died stays in the roster for this long. */
const rosterMs = 300_000;

/** A lock and its holder after a write. */
const keyOf = (lock: unknown, holder: unknown): string => JSON.stringify([lock, holder ?? '']);

function isStampedByThief({ actor, attempt }: Write): boolean {
  return stampOfThief(actor, attempt.object) > stampOfThief(actor, attempt.oldObject);
}

/** Whether the API server has called the webhook, or might have but for a withdrawal. */
function wasDue({ verdict, node }: Write): boolean {
  return verdict.calls.length > 0 || hasWithdrawnEntries({ webhooks: node.configuration.webhooks });
}

export class Bypasses implements Check {
  readonly #cluster: Cluster;
  /** The stored writes that lockwarden should have been asked about, and was not. */
  readonly #unjudged = new Set<string>();
  /** When each was last reported. */
  readonly #reportedAt = new Map<string, number>();
  /** The replicas that have allowed the writes of thieves. If one falls silent, a report must say that it might have. */
  readonly #judges = new Map<string, Replica[]>();
  #startedAt = Infinity;
  #diedAt = -Infinity;
  #replicas: readonly Replica[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  eachSecond(): void {
    const { replicas, scheduler } = this.#cluster;
    if (replicas.length > 0) this.#startedAt = Math.min(this.#startedAt, scheduler.now);
    if (this.#replicas.some(({ process, isStopping }) => process.state === 'ended' && !isStopping))
      this.#diedAt = scheduler.now;
    this.#replicas = [...replicas];
  }

  /** A write for which no call was due must not raise an alarm: it is exempt, or lockwarden is suspended or turned off. */
  stored(write: Write): void {
    const { resource, namespace, name, object } = write.attempt;
    const kind = lockKinds.find((each) => each === resource.kind);
    if (kind === undefined || !wasDue(write)) return;
    const key = keyOf(describeLock({ kind, namespace, name }), readingOf(object).holder);
    // A replica does not remember a call without the key, so its answer to that one does not count.
    const judge = this.#cluster.service.judgeOf(write.verdict);
    if (judge === undefined) return void this.#unjudged.add(key);
    this.#cluster.trace.check(truthful, true, '');
    if (write.actor.role === 'thief') this.#judges.set(key, [...(this.#judges.get(key) ?? []), judge]);
  }

  logged({ name, process }: Replica, { message, fields, at }: LogLine): void {
    if (message !== bypassMessage) return;
    const key = keyOf(fields['lock'], fields['newHolder']);
    this.#reportedAt.set(key, at);
    // All writes that leave a lock without a holder have the same key.
    const namesJudge = (this.#judges.get(key) ?? []).some(
      (judge) =>
        !judge.process.isInReachFor(reportsMs) && String(fields['unconfirmedBy']).includes(judge.name),
    );
    this.#cluster.trace.check(
      truthful,
      this.#unjudged.has(key) || namesJudge,
      `${name} reports ${JSON.stringify(fields)}`,
      // After a pause, a replica tells by the API server's time whether its own answer came too late.
      excuseAmong({
        'the clock of an API server has jumped':
          !process.isInReachFor(reportsMs) && this.#cluster.invariants.jumpMsAt(at) > 0,
      }),
    );
  }

  /** Fills with the replicas whose watch shows a write in time. A list does not show single writes. */
  #witnessesOf({ attempt }: Write, lock: LockRef): readonly Replica[] {
    const { replicas, network, scheduler } = this.#cluster;
    const watches = [...network.watches].filter(({ path }) => path === collectionPath(lock.kind, ''));
    const replaced = Number(textAt(attempt.oldObject, 'metadata', 'resourceVersion'));
    const hasSeen = ({ process, server }: Replica): boolean =>
      watches.some((each) => each.process === process && network.watches.has(each)) &&
      (server.features.shown(lock)?.state.version ?? Infinity) > replaced;
    const witnesses: Replica[] = [];
    scheduler.after(showsMs, () => witnesses.push(...replicas.filter(hasSeen)));
    return witnesses;
  }

  lockStored(write: LockWrite): void {
    const { scheduler, protection, trace } = this.#cluster;
    const { actor, attempt, before, after, ledger, workload, startedAt } = write;
    const { now } = scheduler;
    const { latest } = ledger;
    const isLive = latest?.holder === before.holder && now - latest.at < before.leaseMs - impreciseMs;
    const isTheft = actor.role === 'thief' && isLive && after.holder !== before.holder;
    if (!isTheft || !wasDue(write) || isAnswered(write)) return;
    const kind = workload.dialects.find((each) => each.kind === attempt.resource.kind)!.kind;
    const lock = describeLock({ ...workload.lock, kind });
    const isRejected = rejects(workload.policy, 'PrematureTakeover');
    // Only its review can tell such a write from a holder that steps down.
    const looksHonest = after.holder === '' && !isStampedByThief(write);
    const watching = this.#witnessesOf(write, { ...workload.lock, kind });
    const isEnding = now - latest.sentAt > before.leaseMs - toleranceMsOf(workload.policy) - impreciseMs;
    scheduler.after(reportsMs, () => {
      const since = startedAt - settlesMs;
      const mayBeSilent =
        protection.wasHinderedAfter(Math.max(this.#startedAt, since - leavesMs)) ||
        this.#diedAt > now - rosterMs;
      const excuse = excuseAmong({
        'the policy lets it pass': !isRejected,
        'the lease is about to end': isEnding,
        'lockwarden may be suspended': protection.mayBeStopped(since),
        'a replica is out of reach': !watching.some(({ process }) => process.isInReachFor(reportsMs)),
        'the release was forged': looksHonest && mayBeSilent,
      });
      trace.check(
        'a theft that no replica has checked is reported',
        (this.#reportedAt.get(keyOf(lock, after.holder)) ?? -Infinity) >= now,
        `${actor.identity} ${actor.intent ?? ''} (${lock}) at ${Math.round(now)} ms`,
        excuse,
      );
    });
  }
}
