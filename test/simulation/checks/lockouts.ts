/** lockwarden reports each lock that it keeps without a leader, by whichever rule, and no lock whose holder renews it. */
import { textAt } from '../../../src/general/json.ts';
import { lockoutsConfigMapName } from '../../../src/webhook/replica/names.ts';
import { lockoutMessage, readLockouts } from '../../../src/features/lockouts/lockout.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { ownNamespace, type LogLine, type Replica } from '../replica.ts';
import { isAnswered, reasonOf, type Check, type Write } from './check.ts';

const reportedWithinMs = 60_000;
/** A candidate that pauses for longer has given up. */
const retryMaxMs = 10_000;
/** A holder that has renewed since is within the usual renew deadline. */
const atWorkMs = 9_000;

/** The rejections of candidates since a lock was last taken or renewed. */
interface Streak {
  readonly since: number;
  readonly last: number;
}

export class Lockouts implements Check {
  readonly #cluster: Cluster;
  readonly #streaks = new Map<string, Streak>();
  readonly #renewedAt = new Map<string, number>();
  /** By lock: the last rejection that did not hit a thief of a holder at work. */
  readonly #deservedAt = new Map<string, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.api.etcd.listen(({ kind, before, object, isDeletion }) => {
      if (isDeletion || !['Lease', 'ConfigMap', 'Endpoints'].includes(kind)) return;
      const then = readingOf(before);
      const now = readingOf(object);
      const isStripped = Number.isNaN(now.renewedMs) && !Number.isNaN(then.renewedMs);
      const isRenewed = now.renewedMs !== then.renewedMs && !isStripped;
      if (now.holder === '' || (now.holder === then.holder && !isRenewed)) return;
      this.#renewedAt.set(nameOf(kind, object), cluster.scheduler.now);
      this.#streaks.delete(nameOf(kind, object));
    });
  }

  judged(write: Write): void {
    const { scheduler, trace } = this.#cluster;
    const { attempt, startedAt } = write;
    const reason = reasonOf(write);
    if (reason === undefined || !isAnswered(write) || attempt.dryRun) return;
    const lock = nameOf(attempt.resource.kind, attempt.object);
    const isAtWork = startedAt - (this.#renewedAt.get(lock) ?? -Infinity) < atWorkMs;
    if (isAtWork && reason.startsWith('Premature')) trace.check('a rejected thief is no lockout', true, '');
    else this.#deservedAt.set(lock, scheduler.now);
    if (readingOf(attempt.object).holder === '') return;
    const streak = this.#streaks.get(lock);
    const since =
      streak !== undefined && scheduler.now - streak.last <= retryMaxMs ? streak.since : scheduler.now;
    this.#streaks.set(lock, { since, last: scheduler.now });
    if (scheduler.now - since >= reportedWithinMs) this.#checkReported(lock, reason);
  }

  #checkReported(lock: string, reason: string): void {
    const { api, trace, replicas, protection, scheduler } = this.#cluster;
    const check = (holds: boolean, where: string): void =>
      trace.check('a lockout is reported within a minute', holds, `${lock} (${reason}) is not in ${where}`);
    const reports = readLockouts(api.etcd.get('ConfigMap', ownNamespace, lockoutsConfigMapName), api.nowMs());
    check(
      reports.some((each) => each.lock === lock),
      'the reports',
    );
    // The replica that has counted it may have been replaced.
    if (protection.wasDisturbedAfter(scheduler.now - 2 * retryMaxMs)) return;
    const gauges = replicas.map((each) => each.gauge('lockwarden_locked_out_locks'));
    void Promise.all(gauges).then((counts) =>
      check(
        counts.some((count) => count > 0),
        'any gauge',
      ),
    );
  }

  logged({ name }: Replica, { message, fields, at }: LogLine): void {
    const { trace, invariants, api } = this.#cluster;
    // A clock that has jumped makes a renewal look old.
    if (message !== lockoutMessage || invariants.jumpMsAt(at) > 0) return;
    const lock = textAt(fields, 'lock');
    const rejectedAt = at - (api.nowMs() - Number(fields['refusedAtMs']));
    // The log may come before the answer has reached the API server, so this is checked a little later.
    void this.#cluster.scheduler
      .wait(2_500)
      .then(() =>
        trace.check(
          'a rejected thief is no lockout',
          (this.#deservedAt.get(lock) ?? -Infinity) >= rejectedAt - atWorkMs,
          `${name} reports ${lock}, whose holder renews it`,
        ),
      );
  }
}

function nameOf(kind: string, object: unknown): string {
  return `${kind.toLowerCase()}/${textAt(object, 'metadata', 'namespace')}/${textAt(object, 'metadata', 'name')}`;
}
