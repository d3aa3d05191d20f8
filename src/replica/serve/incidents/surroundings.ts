/** Times a read and counts the other leaders while a renewal is late, so that a timeout can be explained afterwards. */
import type { ApiServerAvailability } from '../../../reports/diagnosis/contact.ts';
import type { DiagnosisFactOfKind, LockLoss } from '../../../reports/diagnosis/evidence.ts';
import {
  controlPlaneHealthDuringPeriod,
  type ControlPlaneLatencySample,
} from '../../../reports/diagnosis/meanwhile.ts';
import { usualLeaseMs } from '../../../reports/diagnosis/timing.ts';
import type { PickDependencies } from '../context.ts';
import type { LockLossEvidenceReader } from './lookups.ts';

export type OnTimeAndLateLeaders = Pick<ControlPlaneLatencySample, 'onTime' | 'late' | 'latePods'>;

/** LIMIT: at one sample a second, these cover the longest usual lease and the wait for a lookup. */
const samplesMax = 300;
/** LIMIT: each pod costs a request. If this many late leaders share the holder's node, that is no coincidence. */
export const lateLeaderPodLookupsMax = 3;

interface Options extends PickDependencies<'clock' | 'nowMs'> {
  readonly lookups: Pick<LockLossEvidenceReader, 'nodeOf'>;
  readonly contact: ApiServerAvailability;
}

export class ControlPlaneSampler {
  readonly #options: Options;
  readonly #samples: ControlPlaneLatencySample[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  /** Takes a sample while `read` runs, and resolves to its result. */
  async sample<Result>(peers: OnTimeAndLateLeaders, read: Promise<Result>): Promise<Result> {
    const [atMs, startedAt] = [this.#options.nowMs(), this.#options.clock.monotonicMs()];
    const result = await read;
    const answerMs = this.#options.clock.monotonicMs() - startedAt;
    if (this.#samples.push({ atMs, answerMs, ...peers }) > samplesMax) this.#samples.shift();
    return result;
  }

  /**
   * How the API server and the other leaders fared while one lock was lost. With `asksPeers`, it looks up whether the late leaders run on
   * the holder's node. @throws KubeError
   */
  async during(
    loss: LockLoss,
    holderNode: string,
    asksPeers: boolean,
    signal: AbortSignal,
  ): Promise<DiagnosisFactOfKind<'meanwhile'> | null> {
    const { lock, atMs, leaseMs, next } = loss;
    const period = { fromMs: atMs, toMs: Math.min(atMs + (leaseMs ?? usualLeaseMs), next?.atMs ?? Infinity) };
    // The slow reads of a replica that was cut off say nothing about the control plane.
    const samples = this.#samples.filter((each) => !this.#options.contact.wasCutOffAt(each.atMs));
    const found = controlPlaneHealthDuringPeriod(samples, lock, period);
    if (found === null || holderNode === '' || !asksPeers || found.peers.late === 0) return found;
    const late = this.#samples.find((each) => each.atMs === found.toMs)?.latePods ?? [];
    const pods = late.filter((each) => each.lock !== lock).slice(0, lateLeaderPodLookupsMax);
    const nodes = await Promise.all(
      pods.map(async ({ pod }) => (pod === null ? '' : this.#options.lookups.nodeOf(pod, signal))),
    );
    const areLateOnNode = nodes.length > 0 && nodes.every((node) => node === holderNode);
    return { ...found, peers: { ...found.peers, areLateOnNode } };
  }
}
