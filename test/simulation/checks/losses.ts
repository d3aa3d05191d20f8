/** A leader that is lost while all is well gets an incident, with its times, at every replica (docs/extras/diagnose.md). */
import { describeLock } from '../../../src/core/lock.ts';
import { textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong } from '../excuses.ts';
import type { Commitment } from '../ledger.ts';
import type { LogLine, Replica } from '../replica.ts';
import type { Workload } from '../workload.ts';
import { impreciseMs, type Check, type LockWrite } from './check.ts';
import { leaderLostLogMessage } from '../../../src/symptoms/loss-record.ts';

const reported = 'a lost leader gets an incident';
/** A replica looks at the pod every three seconds until the cause is settled, but at most twelve times. */
const reportsMs = 40_000;
/** The log takes this many incidents of one lock in a row. */
const linesMax = 10;

export class Losses implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Follows the plain case: a steady leader stops renewing, its lease expires, and another candidate takes the lock. */
  lockStored({ attempt, actor, before, after, ledger, workload }: LockWrite): void {
    const { scheduler, protection, replicas, api, invariants } = this.#cluster;
    const { latest, term } = ledger;
    if (actor.role !== 'candidate' || latest?.holder !== before.holder || after.holder === before.holder)
      return;
    const isSteady = term.isRegular && latest.at - term.since > 3 * workload.spec.timing.renewMs;
    const hasRunOut = scheduler.now - latest.at > workload.spec.timing.leaseMs;
    if (after.holder === '' || !isSteady || !hasRunOut || workload.spec.identity === 'shared name') return;
    if (!workload.isStamped) return;
    const lock = describeLock({
      ...workload.lock,
      kind: workload.dialects.find(({ kind }) => kind === attempt.resource.kind)!.kind,
    });
    const takenMs = api.nowMs();
    const renewedMs = takenMs - (scheduler.now - latest.at);
    const hasDied =
      latest.actor.process.state === 'ended' &&
      latest.actor.process.changedAt < latest.at + workload.spec.timing.renewMs;
    scheduler.after(reportsMs, () => {
      if (protection.wasDisturbedAfter(term.since - 12_000) || invariants.jumpMsAt(term.since) > 0) return;
      for (const replica of replicas)
        this.#check(replica, { lock, latest, renewedMs, takenMs, hasDied, workload });
    });
  }

  #check({ name, log }: Replica, { lock, latest, renewedMs, takenMs, hasDied, workload }: Loss): void {
    const { trace } = this.#cluster;
    const lines = log.filter(
      ({ message, fields }) => message === leaderLostLogMessage && fields['lock'] === lock,
    );
    if (lines.length >= linesMax) return;
    const isAbout = ({ fields }: LogLine): boolean => {
      const sinceMs = Date.parse(textAt(fields, 'since'));
      return (
        fields['holder'] === latest.holder &&
        sinceMs > renewedMs - impreciseMs &&
        sinceMs < takenMs + impreciseMs
      );
    };
    const line = lines.find(isAbout);
    trace.check(reported, line !== undefined, `${name} has none about ${latest.holder} and ${lock}`);
    const { skewMs, zoneMs } = workload.spec;
    const deletedAfterMs = (latest.actor.pod?.deletedAt ?? Infinity) - latest.actor.process.changedAt;
    if (hasDied && latest.actor.pod?.isOrdinary === true && skewMs < 100 && zoneMs === 0)
      trace.check(
        'the death of a leader is named as the cause',
        ['Crashed', 'PodDeleted'].includes(textAt(line?.fields, 'cause')),
        `${name} says ${textAt(line?.fields, 'cause')} of ${latest.holder}`,
        excuseAmong({
          'the pod was deleted just after its crash': deletedAfterMs > 0 && deletedAfterMs < 5_000,
        }),
      );
  }

  /** A line of `Record` makes administrators turn releases on, so it must be as true as a release. */
  logged({ name }: Replica, { message, fields }: LogLine): void {
    const { workloads, trace, protection } = this.#cluster;
    const workload = workloads.find(({ lock }) => describeLock(lock) === fields['lock']);
    if (workload === undefined || !message.startsWith('lock could have been released')) return;
    // A release would fail if the next pod of a StatefulSet had renewed behind a lagging watch.
    const excuse = excuseAmong({
      'a fault is recent': workload.spec.identity === 'pod name' && !protection.hasNoticedFaults,
    });
    const living = workload
      .leadingAs(textAt(fields, 'holder'))
      .filter(({ hasLostSidecar }) => !hasLostSidecar);
    trace.check(
      'no living leader is released',
      living.length === 0,
      `${name} would have released one`,
      excuse,
    );
  }
}

interface Loss {
  readonly lock: string;
  readonly workload: Workload;
  readonly latest: Commitment;
  /** The last renewal and the takeover, by the API server's clock. */
  readonly renewedMs: number;
  readonly takenMs: number;
  readonly hasDied: boolean;
}
