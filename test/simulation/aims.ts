/** Faults at the moments that matter. Random faults would rarely meet the few milliseconds between a read and its write. */
import type { KubeRequest } from '../../src/kube-client/client.ts';
import type { Actor, Cluster } from './cluster.ts';
import { inject, type FaultName, type Target } from './faults.ts';

/** The moments at which a replica sends a request, by its method and path. */
const requests = {
  'a replica reads for the last time before a release': /^GET .*early-release-stopped\./,
  'a replica writes its Secret': /^(POST|PUT) .*\/secrets/,
  'a replica writes the webhook configuration': /^(PUT|PATCH) .*\/validatingwebhookconfigurations/,
  'a replica writes the stand-in': /^(PUT|PATCH) .*\/validatingadmissionpolic/,
  'a replica renews the heartbeat': /^PUT .*\/lockwarden-guard$/,
  'a replica renews its leadership': /^PUT .*\/leases\/lockwarden$/,
  'a replica shares a fact': /^PATCH .*\/lockwarden-facts/,
  'a replica ends a suspension': /^DELETE .*\/rolebindings/,
};

export type Moment =
  | keyof typeof requests
  | 'a replica sends a release'
  | 'a lock changes hands'
  | 'another webhook rejects a write'
  | 'a deletion is rejected'
  | 'a leader dies'
  | 'a leader falls silent'
  | 'a suspension begins'
  | 'a suspension ends'
  | 'the Secret is lost';

/** Some of the faults follow the moment, and hit the replica or the workload that it concerns. */
export interface Aim {
  readonly at: Moment;
  readonly faults: readonly FaultName[];
  /** Default: one in two. */
  readonly chance?: number;
  /** The longest time until the faults. Default: none. */
  readonly withinMs?: number;
}

/** Aimed faults cause such moments themselves, and would never end without a rest. */
const restMs = 8_000;
const slowMaxMs = 5_000;

export class Aims {
  list: readonly Aim[] = [];
  readonly #cluster: Cluster;
  readonly #firedAt = new Map<Aim, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Returns how long the request is held up. In half of the cases, it waits for the faults to take effect. */
  sent(actor: Actor, request: KubeRequest): number {
    if (actor.role !== 'lockwarden' || this.list.length === 0) return 0;
    const { replicas, workloads, random, protection, trace } = this.#cluster;
    const line = `${request.method} ${request.path}`;
    const released = this.#cluster.releasedBy(actor, request);
    const [moment] = released
      ? ['a replica sends a release']
      : (Object.entries(requests).find(([, pattern]) => pattern.test(line)) ?? []);
    if (moment === undefined) return 0;
    const replica = replicas.find(({ process }) => process === actor.process);
    const workload = released ?? workloads.find(({ lock }) => line.endsWith(`.${lock.namespace}`));
    // A replica also reads the stop for the status of a policy.
    const renewedAt = workload?.ledgerOf('Lease').latest?.at ?? -Infinity;
    if (released === undefined && this.#cluster.scheduler.now - renewedAt < 2_100) return 0;
    if (!this.reached(moment as Moment, { replica, workload }) || random.chance(0.5)) return 0;
    const slowMs = random.between(500, slowMaxMs);
    trace.note('fault', `that request takes ${(slowMs / 1000).toFixed(1)} s`);
    // A slow release weakens nothing else.
    if (workload === undefined) {
      protection.disturb(slowMs);
      actor.process.unansweredAt = this.#cluster.scheduler.now + slowMs;
    } else
      workload.obstructedUntil = Math.max(workload.obstructedUntil, this.#cluster.scheduler.now + slowMs);
    return slowMs;
  }

  /** Returns whether faults follow. */
  reached(moment: Moment, target: Target = {}): boolean {
    const { scheduler, random, trace } = this.#cluster;
    const aim = this.list.find((each) => each.at === moment);
    if (aim === undefined || scheduler.now - (this.#firedAt.get(aim) ?? -Infinity) < restMs) return false;
    if (!random.chance(aim.chance ?? 0.5)) return false;
    this.#firedAt.set(aim, scheduler.now);
    trace.note('moment', moment);
    trace.count(`aimed at: ${moment}`);
    for (const name of random.shuffled(aim.faults).slice(0, random.pick([1, 1, 2])))
      scheduler.after(random.between(0, aim.withinMs ?? 0), () =>
        inject(this.#cluster, name, random.spread(2_000, 30_000), target),
      );
    return true;
  }
}
