/** Early releases: of no living leader, only where they are allowed, and of a dead leader in time (docs/extras/failover.md). */
import type { KubeRequest } from '../../../src/kube-client/client.ts';
import { releaseStopName } from '../../../src/extras/failover/stop.ts';
import type { Actor, Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { excuseAmong, type Excuse } from '../excuses.ts';
import { containerName, sidecarName } from '../pod.ts';
import { ownNamespace } from '../replica.ts';
import { clientGoTiming, type Workload } from '../workload.ts';
import { isAnswered, rejectionOf, type Check, type LockWrite } from './check.ts';

/** From the last renewal, with client-go's defaults. The manual gives three seconds for a dead leader, and eight for a silent one. */
const dueMs = { 'a dead leader is released in time': 8_000, 'a silent leader is released in time': 8_500 };
const together = 'leaders that fall silent together are not released';
/** A replica reads the stop and the fence before it writes, and one of these requests may be slow. */
const readsMs = 7_000;

export class Releases implements Check {
  readonly #cluster: Cluster;
  /** No run lasts for the ten minutes after which lockwarden forgets a release. */
  readonly #releases: { readonly workload: Workload; readonly by: Actor | null }[] = [];
  readonly #stoppedAt = new Map<Workload, { readonly first: number; readonly last: number }>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** A release is checked as it is sent, because nothing can stop it afterwards. */
  sent(actor: Actor, request: KubeRequest): void {
    const { trace, protection } = this.#cluster;
    const workload = this.#cluster.releasedBy(actor, request);
    if (workload === undefined) return;
    const objection = this.#objectionTo(actor, workload);
    const what = `${actor.identity} releases ${workload.lock.name}`;
    trace.check(
      'a release is one that the administrator allows',
      objection === null,
      `${what}: ${objection ?? ''}`,
    );
    if (protection.mustKnowSuspension(actor.process))
      trace.fail('nothing is rejected or released while lockwarden is suspended', what);
  }

  #objectionTo(actor: Actor, workload: Workload): string | null {
    const { protection, scheduler } = this.#cluster;
    const action = workload.policy.deadHolder?.action ?? 'Wait';
    const stop = this.#stoppedAt.get(workload);
    const isStopped = stop !== undefined && this.#isStopped(workload) && scheduler.now - stop.first > readsMs;
    if (protection.knowsPolicyOf(workload) && !action.startsWith('Release'))
      return `the policy says ${action}`;
    if (isStopped && actor.process.isInReachFor(readsMs)) return 'early releases are stopped';
    const earlier = this.#releases.filter((each) => each.workload === workload && each.by === actor);
    return earlier.length >= 3 ? 'it has done so three times already' : null;
  }

  lockJudged(write: LockWrite): void {
    const { trace, protection } = this.#cluster;
    const { actor, workload } = write;
    if (actor.role !== 'lockwarden' || !isAnswered(write) || !protection.knowsPolicyOf(workload)) return;
    if (workload.policy.deadHolder?.action.startsWith('Release') === true)
      trace.check(
        'no replica rejects a release by the leader',
        rejectionOf(write) === '',
        rejectionOf(write),
      );
  }

  lockStored(write: LockWrite): void {
    const { trace, scheduler, protection, network } = this.#cluster;
    const { workload, before, ledger, actor } = write;
    if (actor.role !== 'lockwarden') return;
    const due = this.#dueFor(workload);
    const renewedAt = ledger.latest?.at ?? 0;
    const silence = `${((scheduler.now - renewedAt) / 1000).toFixed(1)} s after its last renewal`;
    if (due !== null)
      trace.check(due, scheduler.now - renewedAt <= dueMs[due], `${before.holder}, ${silence}`);
    if (this.#isInCertainCrowd(workload)) trace.fail(together, before.holder);
    // lockwarden does not count a release that got no answer.
    const release = { workload, by: null as Actor | null };
    this.#releases.push(release);
    scheduler.after(200, () => (release.by = actor.process.isInReachFor(1_000) ? actor : null));

    // The holder of two locks stops renewing both once one of them was stolen.
    const isRobbed = workload.dialects.some(
      ({ kind }) => readingOf(workload.storedAs(kind)).holder !== before.holder,
    );
    // A leader whose own API server fails is cut off. If all of them fail, lockwarden must notice that, and release nothing.
    const { of = '', until = -Infinity } = protection.nodeFault ?? {};
    const hasOneFailed =
      ['etcd', 'process'].includes(of) && until >= renewedAt && network.stalledUntil < renewedAt;
    const living = workload.leadingAs(before.holder);
    const excuses = living.map((pod) => {
      const { process } = pod.candidate!;
      const hasLostServer = hasOneFailed && process.unansweredAt >= renewedAt;
      const isSilent =
        isRobbed ||
        hasLostServer ||
        process.state === 'paused' ||
        process.isCutOff ||
        process.troubledAt >= renewedAt;
      return isSilent ? this.#excuseForSilent(write, pod.hasLostSidecar) : null;
    });
    trace.count(`early releases of ${living.length === 0 ? 'dead' : 'silent'} leaders`);
    const excuse = excuses.includes(null) ? null : excuses[0];
    trace.check('no living leader is released', living.length === 0, `${before.holder}, ${silence}`, excuse);
    if (living.length > 0 && living.every(({ isOrdinary }) => isOrdinary))
      trace.check(
        'a silent leader may miss two renewals',
        scheduler.now - renewedAt > patienceMsOf(workload),
        `${before.holder} was released ${silence}`,
      );
  }

  /** A leader that is frozen or cut off may be replaced if the policy says so, and a fence stops its late writes. */
  #excuseForSilent({ workload, actor, ledger }: LockWrite, hasLostSidecar: boolean): Excuse | null {
    const { protection, scheduler } = this.#cluster;
    const { action, container } = workload.policy.deadHolder ?? {};
    const isKnown = protection.knowsPolicyOf(workload) && scheduler.now - workload.policyChangedAt > readsMs;
    if (hasLostSidecar && (container === sidecarName || !isKnown))
      return 'the policy names the wrong container';
    // A fence may miss a pod that was only found.
    if (!ledger.term.wasSent || workload.spec.identity === 'shared name') return null;
    const mayHaveFence =
      scheduler.now - workload.fenceChangedAt < readsMs || !actor.process.isInReachFor(15_000);
    const isFenced = workload.isFenced || (workload.spec.isFenced && mayHaveFence);
    return excuseAmong({
      'the policy releases silent leaders': action === 'ReleaseSilent' && workload.isFenced,
      'the release was under way': (action === 'ReleaseSilent' || !isKnown) && isFenced,
    });
  }

  eachSecond(): void {
    const { workloads, trace, scheduler } = this.#cluster;
    const { now } = scheduler;
    for (const workload of workloads) {
      const stop = this.#stoppedAt.get(workload);
      if (this.#isStopped(workload))
        this.#stoppedAt.set(workload, {
          first: stop !== undefined && now - stop.last < 1_500 ? stop.first : now,
          last: now,
        });
      const { latest } = workload.ledgerOf('Lease');
      const silentMs = now - (latest?.at ?? now);
      const due = silentMs > 8_000 && silentMs < 13_000 ? this.#dueFor(workload) : null;
      if (due !== null && silentMs > dueMs[due])
        trace.fail(due, `${latest?.holder ?? ''} still has its lock`);
      if (silentMs > 9_000 && this.#isInCertainCrowd(workload)) trace.check(together, true, '');
    }
  }

  /** The promise that the manual makes about the holder of a lock that is not renewed. */
  #dueFor(workload: Workload): keyof typeof dueMs | null {
    const { latest } = workload.ledgerOf('Lease');
    if (latest === null || !this.#isPlainCase(workload, latest.at)) return null;
    const { process, pod } = latest.actor;
    const { action = 'Wait', container } = workload.policy.deadHolder ?? {};
    if (pod?.isOrdinary !== true || latest.leaseMs !== clientGoTiming.leaseMs) return null;
    if (process.state === 'ended') {
      const isNamed =
        container === containerName || (container === undefined && workload.spec.hasSidecar !== true);
      const isProven = isNamed && workload.spec.identity === 'pod name and UUID';
      const isDue = isProven && action.startsWith('Release') && process.changedAt < latest.at + 2_100;
      return isDue ? 'a dead leader is released in time' : null;
    }
    const isDue = this.#frozenAt(workload) !== null && !this.#mayBeInCrowd(workload);
    return isDue ? 'a silent leader is released in time' : null;
  }

  /** The last renewal of a frozen leader that lockwarden would release if it were the only one; otherwise null. */
  #frozenAt(workload: Workload): number | null {
    const { latest, term } = workload.ledgerOf('Lease');
    if (latest === null || !term.isWitnessed || !this.#isPlainCase(workload, latest.at)) return null;
    const { process, pod } = latest.actor;
    const isFrozen = process.state === 'paused' && process.changedAt < latest.at + 2_100;
    const isFenced = workload.isFenced && workload.fenceChangedAt < latest.at - 12_000;
    const isOrdinary = pod?.isOrdinary === true && !pod.isTerminating;
    const isWanted = workload.policy.deadHolder?.action === 'ReleaseSilent';
    return isFrozen && isFenced && isOrdinary && isWanted ? latest.at : null;
  }

  #isInCertainCrowd(workload: Workload): boolean {
    const own = this.#frozenAt(workload);
    const isAlike = (other: Workload): boolean =>
      Math.abs((this.#frozenAt(other) ?? Infinity) - own!) < 2_100;
    return own !== null && this.#cluster.workloads.filter(isAlike).length >= 3;
  }

  /** Whether lockwarden knows the holder and its rhythm, and nothing stands in the way. */
  #isPlainCase(workload: Workload, renewedAt: number): boolean {
    const { protection } = this.#cluster;
    const { dialect, timing, identity, skewMs, zoneMs } = workload.spec;
    const { term, isTampered } = workload.ledgerOf('Lease');
    const since = renewedAt - 12_000;
    const isUsual =
      timing === clientGoTiming &&
      dialect.older === undefined &&
      workload.isStamped &&
      identity !== 'shared name' &&
      skewMs < 100 &&
      zoneMs === 0;
    const isKnown = (term.isWitnessed || term.isFound) && term.isRegular && !isTampered && term.since < since;
    const changes = [
      workload.policyChangedAt,
      workload.obstructedUntil,
      this.#stoppedAt.get(workload)?.last ?? 0,
    ];
    const isAllowed =
      !protection.mayBeStopped(since) &&
      this.#releases.filter((each) => each.workload === workload).length < 3;
    return (
      isUsual &&
      isKnown &&
      isAllowed &&
      Math.max(...changes) < since &&
      !protection.wasDisturbedAfter(since - 12_000)
    );
  }

  /** Whether two other locks have been late lately. */
  #mayBeInCrowd(workload: Workload): boolean {
    const { workloads, scheduler } = this.#cluster;
    const isLate = (other: Workload): boolean => {
      const { latest, term } = other.ledgerOf('Lease');
      const lateAt = (latest?.at ?? 0) + other.spec.timing.renewMs + 250;
      return (
        lateAt < scheduler.now ||
        Math.max(term.since, other.ledgerOf('Lease').lateAt) > scheduler.now - 12_000
      );
    };
    return workloads.filter((other) => other !== workload && isLate(other)).length >= 2;
  }

  #isStopped({ lock }: Workload): boolean {
    return this.#cluster.api.etcd.get('ConfigMap', ownNamespace, releaseStopName(lock.namespace)) !== null;
  }
}

/** Two periods and a margin. With client-go's defaults, the manual gives about six seconds. */
function patienceMsOf({ spec: { timing } }: Workload): number {
  return timing === clientGoTiming ? 5_500 : 2.25 * timing.renewMs;
}
