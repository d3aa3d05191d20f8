/** Samples the API server and the other leaders while a renewal is late, so that a timeout can be explained afterwards. */
import type { MonotonicClock } from '../../api-server/ports.ts';
import type { FactOf, Loss } from '../../diagnosis/evidence.ts';
import { meanwhileOf, serverStateOf, type Sample } from '../../diagnosis/meanwhile.ts';
import { usualLeaseMs } from '../../diagnosis/timing.ts';
import type { IncidentLookups, PodPlace } from './lookups.ts';

export type Peers = Pick<Sample, 'onTime' | 'late' | 'latePods'>;

/** LIMIT: a sample a second at most, for longer than the longest usual lease and the wait for a look. */
const samplesMax = 300;
/** LIMIT: each is a request. If this many late leaders share the holder's node, that is no chance. */
export const peersLookedUp = 3;
/** LIMIT: a missing permission is rarely granted, and each refusal is a line in the audit log. */
const retryMs = 600_000;
/** LIMIT: counters that have grown over a longer time say nothing about now. */
const comparableMs = 5_000;

export class Surroundings {
  readonly #lookups: IncidentLookups;
  readonly #clock: MonotonicClock;
  readonly #nowMs: () => number;
  readonly #samples: Sample[] = [];
  #refusedAt = -Infinity;

  constructor(
    lookups: IncidentLookups,
    { clock, nowMs }: { readonly clock: MonotonicClock; readonly nowMs: () => number },
  ) {
    this.#lookups = lookups;
    this.#clock = clock;
    this.#nowMs = nowMs;
  }

  /** Takes a sample while `read` runs, and resolves to its result. */
  async sample<Result>(peers: Peers, read: Promise<Result>, signal: AbortSignal): Promise<Result> {
    const [atMs, startedAt] = [this.#nowMs(), this.#clock.monotonicMs()];
    const timed = read.then((result) => ({ result, answerMs: this.#clock.monotonicMs() - startedAt }));
    const [{ result, answerMs }, server] = await Promise.all([timed, this.#serverState(atMs, signal)]);
    if (this.#samples.push({ atMs, answerMs, ...peers, server }) > samplesMax) this.#samples.shift();
    return result;
  }

  /** The summary for one loss. With `asksPeers`, it looks up whether the late leaders run on the holder's node. @throws KubeError */
  async during(
    loss: Loss,
    holder: PodPlace | null,
    asksPeers: boolean,
    signal: AbortSignal,
  ): Promise<FactOf<'meanwhile'> | null> {
    const { lock, atMs, leaseMs, next } = loss;
    const period = { fromMs: atMs, toMs: Math.min(atMs + (leaseMs ?? usualLeaseMs), next?.atMs ?? Infinity) };
    const found = meanwhileOf(this.#samples, { lock, user: holder?.user ?? null }, period);
    if (found === null || holder === null || !asksPeers || found.peers.late === 0) return found;
    const late = this.#samples.find((each) => each.atMs === found.toMs)?.latePods ?? [];
    const pods = late.filter((each) => each.lock !== lock).slice(0, peersLookedUp);
    const places = await Promise.all(
      pods.map(async ({ pod }) => (pod === null ? null : this.#lookups.placeOf(pod, signal))),
    );
    const areLateOnNode =
      holder.node !== '' && places.length > 0 && places.every((each) => each?.node === holder.node);
    return { ...found, peers: { ...found.peers, areLateOnNode } };
  }

  async #serverState(atMs: number, signal: AbortSignal): Promise<Sample['server']> {
    if (this.#clock.monotonicMs() - this.#refusedAt < retryMs) return null;
    const tables = await this.#lookups.flowControl(signal);
    if (tables === 'refused') this.#refusedAt = this.#clock.monotonicMs();
    if (tables === 'refused' || tables === null) return null;
    const last = this.#samples.at(-1);
    const before = last !== undefined && atMs - last.atMs <= comparableMs ? last.server : null;
    return serverStateOf(tables.levels, tables.requests, atMs, before);
  }
}
