/**
 * The stand-in is awake only in outages, which few writes meet. So each write that a replica checks is also shown to the installed
 * stand-in, as if the heartbeat had expired. They may differ only as docs/reference/rules.md says.
 */
import { objectAt, textAt } from '../../../src/general/json.ts';
import { heartbeatLeaseName } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import { rejectionByPolicies } from '../api-server/admission.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong } from '../excuses.ts';
import { ownNamespace } from '../replica.ts';
import { isAnswered, isLease, isStamped, reasonOf, rejectionOf, type Check, type Write } from './check.ts';

/** The stand-in knows neither pods nor processes, and rejects these. */
const unknownToIt = /HandedOn|DeadHolderTakeover|UncertainExpiry/;
/** A leader has written a change of policies by then. */
const writesMs = 1_200;

export class StandIn implements Check {
  readonly #cluster: Cluster;
  /** By namespace. The simulation names each ClusterLockPolicy after the one that it is for. */
  readonly #changedAt = new Map<string, number>();
  /** Since when a leader has been able to write the stand-in. */
  #ledSince = Infinity;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.api.etcd.listen(({ kind, before, object, isDeletion }) => {
      const generationOf = (each: unknown): string =>
        JSON.stringify(objectAt(each, 'metadata')['generation']);
      const isPolicy =
        kind.endsWith('LockPolicy') && (isDeletion || generationOf(before) !== generationOf(object));
      const namespace = textAt(object, 'metadata', 'namespace') || textAt(object, 'metadata', 'name');
      if (isPolicy || kind === 'Namespace') this.#changedAt.set(namespace, cluster.scheduler.now);
    });
  }

  judged(write: Write): void {
    const { trace, api } = this.#cluster;
    const { attempt, verdict, node } = write;
    const before = readingOf(attempt.oldObject);
    const after = readingOf(attempt.object);
    const isTakeover = before.holder !== '' && after.holder !== '' && after.holder !== before.holder;
    if (!isTakeover || !isLease(write) || !isAnswered(write) || !this.#isCurrent(attempt.namespace)) return;
    const heartbeat = { metadata: { name: heartbeatLeaseName }, spec: {} };
    const rejection = rejectionByPolicies(attempt, node.configuration, node.api.cache, heartbeat);
    const said = rejectionOf(write) || verdict.warnings.join('; ');
    if (verdict.rejection === null)
      trace.check(
        'the stand-in rejects no takeover that a replica allows',
        rejection === null,
        `${said}; but: ${textAt(rejection?.body, 'message')}`,
        excuseAmong({
          'the stand-in knows less': unknownToIt.test(said),
          'a step has moved the stamp': !this.#isUntouched(write),
        }),
      );
    const ageMs = api.nowMs() - before.renewedMs;
    const isYoung = ageMs > 0 && ageMs < 3_000 && before.leaseMs >= 15_000;
    if (reasonOf(write) === 'PrematureTakeover' && isYoung && isStamped(write) && this.#isUntouched(write))
      trace.check(
        'the stand-in rejects the early takeovers that a replica rejects',
        rejection !== null,
        said,
      );
  }

  eachSecond(): void {
    const { replicas, protection, scheduler, otherLocks } = this.#cluster;
    // Only planned replacements of replicas meet the programs with habits.
    const isWell = protection.isCalm || otherLocks > 0;
    const hasLeader = replicas.some(({ leads, isAtWork }) => leads && isAtWork);
    this.#ledSince = isWell && hasLeader ? Math.min(this.#ledSince, scheduler.now) : Infinity;
  }

  #isCurrent(namespace: string): boolean {
    const { scheduler, protection, invariants, otherLocks } = this.#cluster;
    const changedAt = Math.max(this.#changedAt.get(namespace) ?? 0, this.#ledSince);
    const isWell = otherLocks > 0 || (protection.isCalm && !protection.mayBeStopped(scheduler.now));
    return (
      isWell &&
      scheduler.now - changedAt > writesMs &&
      invariants.jumpMsAt(scheduler.now) === 0 &&
      namespace !== ownNamespace
    );
  }

  /** A thief's step may have moved the stamp. */
  #isUntouched({ attempt }: Write): boolean {
    const workload = this.#cluster.workloads.find(({ lock }) => lock.namespace === attempt.namespace);
    const ledger = workload?.ledgerOf('Lease');
    return ledger === undefined || (!ledger.isTampered && ledger.editedAt < ledger.term.since);
  }
}
