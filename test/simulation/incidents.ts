/** Compares the cause that lockwarden gives for a lost leader with the faults that were injected. */
import { textAt, type JsonObject } from '../../src/general/json.ts';
import type { Cluster } from './cluster.ts';
import { excuseAmong } from './excuses.ts';
import type { Replica } from './replica.ts';
import type { Workload } from './workload.ts';
import type { LockLossCause } from '../../src/symptoms/loss.ts';

interface Happening {
  readonly causes: readonly LockLossCause[];
  /** The pod or the workload that was hit. Null: the whole cluster. */
  readonly target: string | null;
  readonly until: number;
  /** It only looks like these causes. */
  readonly isForged?: boolean;
  /** A replica that knows better. */
  readonly notFor?: Replica | undefined;
}

const outage: readonly LockLossCause[] = ['ControlPlaneUnavailable'];
/** A leader whose own requests fail looks like one that is cut off. */
const lostRequests: readonly LockLossCause[] = ['ControlPlaneUnavailable', 'HolderStalled'];

/** The causes that a fault makes right. */
const causesOfFaults: Readonly<Record<string, readonly LockLossCause[]>> = {
  'a candidate crashes': ['Crashed'],
  // lockwarden cannot know which container runs the election. Its message names the one that has ended.
  'a sidecar crashes': ['Crashed'],
  'a candidate is paused': ['HolderStalled', 'NoCandidate'],
  'a candidate is cut off': ['HolderStalled', 'NoCandidate'],
  'a pod is deleted': ['Released', 'PodDeleted'],
  'a pod is deleted and killed': ['PodDeleted'],
  'a pod is deleted by force': ['PodDeleted'],
  'requests get 429': [...lostRequests, 'Throttled'],
  'requests get 500': lostRequests,
  'requests time out': lostRequests,
  'writes are stored although they fail': lostRequests,
  'etcd stalls': outage,
  'etcd will be restored': outage,
  'the API server restarts': outage,
  'one API server is cut off from etcd': lostRequests,
  'one API server is overloaded': [...lostRequests, 'Throttled'],
  'one API server restarts': lostRequests,
};

/** etcd may carry out a request that has waited for it, although the caller has given up. */
const misinforming = [
  'writes are stored although they fail',
  'etcd stalls',
  'one API server is cut off from etcd',
];

export class Incidents {
  readonly #cluster: Cluster;
  readonly #happenings: Happening[] = [];
  /** Until then, a renewal may be stored although its leader is told that it has failed. */
  #misinformedUntil = -Infinity;
  readonly #wrongClocks: { readonly pod: string; readonly until: number }[] = [];
  readonly #exits: { readonly holder: string; readonly at: number; readonly isEarly: boolean }[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  injected(fault: string, pod: string | null, ms: number): void {
    const until = this.#cluster.scheduler.now + ms;
    if (misinforming.includes(fault)) this.#misinformedUntil = Math.max(this.#misinformedUntil, until);
    if (fault === 'the clock of a node jumps' && pod !== null) this.#wrongClocks.push({ pod, until });
    this.happened(causesOfFaults[fault] ?? [], pod, ms);
  }

  happened(causes: readonly LockLossCause[], target: string | null, ms = 0): void {
    this.#happenings.push({ causes, target, until: this.#cluster.scheduler.now + ms });
  }

  /** A new leader renews at once. If that fails, it may give up before a regular renewal would have been due. */
  gaveUp(workload: Workload, holder: string): void {
    const { now } = this.#cluster.scheduler;
    const { dialect, timing } = workload.spec;
    const renewedAt = workload.ledgerOf(dialect.kind).promiseOf(holder)?.storedAt ?? -Infinity;
    this.#exits.push({ holder, at: now, isEarly: now - renewedAt <= timing.renewMs });
  }

  /** A thief has freed a lock without leaving a stamp of its own. Only a replica that has checked the write can tell that from a release. */
  releaseWasForged(lock: string, witness: Replica | undefined): void {
    this.#happenings.push({
      causes: ['Released'],
      target: lock,
      until: this.#cluster.scheduler.now,
      isForged: true,
      notFor: witness,
    });
  }

  /** Called with the fields of each incident that a replica logs. */
  check(replica: Replica, fields: JsonObject): void {
    const { trace, workloads, api, scheduler, service } = this.#cluster;
    const lock = textAt(fields, 'lock');
    const cause = textAt(fields, 'cause');
    const holder = textAt(fields, 'holder');
    const workload = workloads.find((each) => lock.endsWith(`/${each.lock.name}`));
    if (workload === undefined || holder.startsWith('thief-')) return;
    const { timing, identity } = workload.spec;
    const lostAt = scheduler.now - (api.nowMs() - Date.parse(textAt(fields, 'since')));
    const isHolder = (pod: string): boolean =>
      identity === 'shared name' ? pod.startsWith(workload.lock.name) : holder.split('_')[0] === pod;
    // A replica whose watch is behind may date a loss too late.
    const lagMs = this.#cluster.protection.wasDisturbedAfter(lostAt - timing.leaseMs) ? 60_000 : 0;
    // The stamp of an API server whose clock is ahead does so too.
    const jumpMs = this.#cluster.invariants.jumpMsAt(scheduler.now);
    const exits = this.#exits.filter((each) => each.holder === holder && each.at > lostAt - timing.leaseMs);
    const hasExited = exits.length > 0 || workload.leadingAs(holder).length === 0;
    // A replica that was cut off cannot tell that from an outage if it knows no other leaders, or if the holder exited meanwhile.
    const isBlind =
      (workloads.length === 1 || hasExited) && replica.process.cutOffUntil > lostAt - timing.leaseMs;
    // A wrong clock dates the end of a container too early, and the holder of two locks exits if it loses either.
    // Some clients also exit before their next renewal is due, if the last one had to wait for the webhook.
    // A leader that takes its stored renewals for failed ones gives up right after one of them.
    const mayLookCrashed =
      exits.some(({ isEarly }) => isEarly) ||
      this.#misinformedUntil > lostAt - timing.deadlineMs ||
      workload.spec.skewMs > 100 ||
      this.#wrongClocks.some(({ pod, until }) => isHolder(pod) && until > lostAt - timing.leaseMs) ||
      workload.dialects.length > 1 ||
      service.isBlocked;
    const explaining = this.#happenings.filter(
      ({ causes, target, until, notFor }) =>
        notFor !== replica &&
        causes.includes(cause as LockLossCause) &&
        until > lostAt - timing.leaseMs - lagMs - jumpMs &&
        (target === null || target === workload.lock.name || isHolder(target)),
    );
    const isRight =
      (cause === 'SharedIdentity' && identity === 'shared name') ||
      explaining.some(({ isForged }) => isForged !== true);
    const excuse = isRight
      ? null
      : excuseAmong({
          'the exit looks like a crash': cause === 'Crashed' && mayLookCrashed && hasExited,
          'the replica could not tell it from an outage': cause === 'ControlPlaneUnavailable' && isBlind,
          'the release was forged': explaining.length > 0,
        });
    const verdict = cause === 'Unknown' ? 'unknown' : isRight ? 'right' : 'wrong';
    trace.count(`incidents whose cause is ${verdict}`);
    const what = `${replica.name} says that ${holder} lost ${lock} at ${Math.round(lostAt)} ms, by ${cause}: ${textAt(fields, 'detail')}`;
    if (excuse !== null) trace.note('excused', `${what}, since ${excuse}`);
    if (verdict !== 'unknown') trace.check('no incident gets a wrong cause', isRight, what, excuse);
  }
}
