/**
 * While a renewal is late, samples the API server's read latency, and how many other leaders are late too. That explains afterwards why the
 * holder timed out.
 */
import type { ApiServerAvailability } from '../evidence/availability.ts';
import type { DiagnosisFactOfKind } from '../evidence/evidence.ts';
import { meanwhileFact, type LatencySample } from '../evidence/meanwhile.ts';
import { usualLeaseMs } from '../evidence/timing.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import type { LossLookups } from './lookups.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';

export type PeerCounts = Pick<LatencySample, 'onTime' | 'late' | 'latePods'>;

/** LIMIT: at one a second, these cover the longest usual lease, and the wait until a loss is investigated. */
const samplesMax = 300;
/** LIMIT: looking up a late leader's node costs a request. If so many share the holder's node, that is no coincidence. */
export const peerLookupsMax = 3;

interface Options extends PickDependencies<'clock' | 'nowMs'> {
  readonly lookups: Pick<LossLookups, 'nodeOf'>;
  readonly contact: ApiServerAvailability;
}

/** Keeps the latest samples of the API server's latency and of late leaders. */
export class LatencySampler {
  readonly #options: Options;
  readonly #samples: LatencySample[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  /** Times a read that has just begun, stores that as a sample, and returns the read's result. */
  async sample<Result>(peers: PeerCounts, read: Promise<Result>): Promise<Result> {
    const atMs = this.#options.nowMs();
    const startedAt = this.#options.clock.monotonicMs();
    const result = await read;
    const answerMs = this.#options.clock.monotonicMs() - startedAt;
    if (this.#samples.push({ atMs, answerMs, ...peers }) > samplesMax) this.#samples.shift();
    return result;
  }

  /**
   * Summarises the samples from the lease that was lost. With `asksPeers`, it also looks up whether the late leaders run on the holder's
   * node.
   * @throws KubeError
   */
  async during(
    loss: LockLoss,
    holderNode: string,
    asksPeers: boolean,
    signal: AbortSignal,
  ): Promise<DiagnosisFactOfKind<'meanwhile'> | null> {
    const { lock, atMs, leaseMs, next } = loss;
    const period = { fromMs: atMs, toMs: Math.min(atMs + (leaseMs ?? usualLeaseMs), next?.atMs ?? Infinity) };
    // While this replica was cut off, its samples say nothing about the control plane.
    const samples = this.#samples.filter((each) => !this.#options.contact.wasCutOffAt(each.atMs));
    const found = meanwhileFact(samples, lock, period);
    if (found === null || holderNode === '' || !asksPeers || found.peers.late === 0) return found;
    const late = this.#samples.find((each) => each.atMs === found.toMs)?.latePods ?? [];
    const pods = late.filter((each) => each.lock !== lock).slice(0, peerLookupsMax);
    const nodes = await Promise.all(
      pods.map(async ({ pod }) => (pod === null ? '' : this.#options.lookups.nodeOf(pod, signal))),
    );
    const areLateOnNode = nodes.length > 0 && nodes.every((node) => node === holderNode);
    return { ...found, peers: { ...found.peers, areLateOnNode } };
  }
}
