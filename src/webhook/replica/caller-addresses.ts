/**
 * Finds out whether a call with the key comes from a team's pod, and so from somebody who has read the key. An address can only take belief
 * away: if no such pod is found in time, the key decides (docs/development/decisions/0021-callers.md).
 */
import { randomUUID } from 'node:crypto';
import { textAt } from '../../general/json.ts';
import { probeMarkAnnotation } from '../../core/names/canary.ts';
import { watchPodsAt, type PodWatch } from '../../kube-client/pod-reports.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import { setInLruMap } from '../../general/lru.ts';
import { abortAfter } from '../../runtime/ports.ts';
import type { Caller } from '../judge/call.ts';
import type { PickDependencies } from './context.ts';

/** LIMIT: the most addresses that are watched, and that are known from probes. Tunnels have an agent on each node, but calls use few. */
const addressesMax = 64;
/** LIMIT: how long a probe vouches for its address, and how long an address is watched. Probes arrive every few seconds. */
const validMs = 300_000;
/** LIMIT: a watch sends the existing pods right after its headers. lockwarden may not list pods, and nothing marks their end. */
const settleMs = 50;
/** LIMIT: after a failed watch, the key decides for this long before the next attempt. */
const retryMs = 5_000;
/** LIMIT: one report stands for all the calls of this period, so that a pod cannot flood the log. */
const reportedMs = 10_000;
/** LIMIT: a missed key counts as a failure until a probe shows otherwise, or none has arrived for this long. */
const failureLastsMs = 30_000;

const missedKey = {
  reason: 'its own probe came with a key that it does not know, so it is behind the webhook configuration',
  cause: 'Other',
} as const;

interface Options extends PickDependencies<'client' | 'clock' | 'failures' | 'nowMs' | 'sleep', 'namespace'> {
  /** Hears of a period in which a pod's calls leave no record. They may be an API server's, if that pod is its tunnel. */
  readonly onGap: (period: { readonly fromMs: number; readonly toMs: number }, pod: string) => void;
}

interface WatchedAddress {
  /** The pods that have the address, as `NAMESPACE/NAME`. An address may be reused before its last pod is deleted. */
  readonly pods: Set<string>;
  /** Resolves once the existing pods are known, or the watch has failed. */
  readonly settled: PromiseWithResolvers<void>;
  readonly stop: AbortController;
  /** Until then, calls from the address wait for `settled`. */
  waitsUntil: number;
}

export class CallerAddresses {
  /** A secret that this replica writes into its probes. They are dry runs, so only API servers and webhooks see it. */
  readonly probeMark: string = randomUUID();
  readonly #options: Options;
  /** When one of the replica's own probes last arrived from each address. */
  readonly #probedAt = new Map<string, number>();
  readonly #watched = new Map<string, WatchedAddress>();
  #reportedUntilMs = -Infinity;

  constructor(options: Options) {
    this.#options = options;
  }

  start(): void {
    // Watches begin with the calls.
  }

  stop(): void {
    for (const { stop } of this.#watched.values()) stop.abort();
  }

  /** Learns from the replica's own probes, which no stranger can imitate: their address is an API server's, and their key the true one. */
  probed({ address, key }: Caller, object: unknown): void {
    const { clock, failures } = this.#options;
    if (textAt(object, 'metadata', 'annotations', probeMarkAnnotation) !== this.probeMark) return;
    setInLruMap(this.#probedAt, address, clock.monotonicMs(), addressesMax);
    this.#watched.get(address)?.stop.abort();
    if (key === 'right') failures.worked('CallKey', 'probe');
    if (key === 'unknown') failures.failedForCertain('CallKey', missedKey, 'probe', failureLastsMs);
  }

  /** Whether a team's pod has this address. Only the first calls from an address wait, for up to `waitMs`. */
  isOfTeamPod(address: string, waitMs: number): boolean | Promise<boolean> {
    const { clock, sleep } = this.#options;
    const at = clock.monotonicMs();
    if (address === '' || at - (this.#probedAt.get(address) ?? -Infinity) < validMs) return false;
    const watched = this.#watched.get(address) ?? this.#watch(address, at + waitMs);
    const leftMs = Math.min(waitMs, watched.waitsUntil - at);
    if (leftMs <= 0) return this.#teamPodAmong(watched) !== null;
    const waiting = new AbortController();
    void watched.settled.promise.then(() => waiting.abort());
    return sleep(leftMs, waiting.signal).then(() => this.#teamPodAmong(watched) !== null);
  }

  disbelieved(address: string): void {
    const { nowMs, onGap } = this.#options;
    const fromMs = Math.floor(nowMs());
    if (fromMs < this.#reportedUntilMs) return;
    this.#reportedUntilMs = fromMs + reportedMs;
    onGap({ fromMs, toMs: this.#reportedUntilMs }, this.#teamPodAmong(this.#watched.get(address)) ?? address);
  }

  /** The team's pod that has the address. Null if a pod of the system has it too, such as the agent of a tunnel. */
  #teamPodAmong(watched: WatchedAddress | undefined): string | null {
    const pods = [...(watched?.pods ?? [])];
    const namespaces = pods.map((pod) => pod.slice(0, pod.indexOf('/')));
    const isOfSystem = (name: string): boolean =>
      isExcludedNamespace(name) || name === this.#options.config.namespace;
    return namespaces.some(isOfSystem) ? null : (pods[0] ?? null);
  }

  #watch(address: string, waitsUntil: number): WatchedAddress {
    const watched: WatchedAddress = {
      pods: new Set(),
      settled: Promise.withResolvers(),
      stop: new AbortController(),
      waitsUntil,
    };
    setInLruMap(this.#watched, address, watched, addressesMax)?.stop.abort();
    void watched.settled.promise.then(() => (watched.waitsUntil = -Infinity));
    void this.#follow(address, watched).then(() => {
      if (this.#watched.get(address) === watched) this.#watched.delete(address);
    });
    return watched;
  }

  /** Keeps the pods at an address up to date for a while, because a pod can call before the kubelet has reported its address. Never throws. */
  async #follow(address: string, watched: WatchedAddress): Promise<void> {
    const { client, sleep } = this.#options;
    const { settled, stop } = watched;
    const signal = abortAfter(validMs, sleep, stop.signal);
    try {
      const watch = await watchPodsAt(client, address, { signal });
      void sleep(settleMs, signal).then(settled.resolve);
      await notePods(watch, watched).finally(() => watch.close());
    } catch {
      // The check of the permission for pods reports a lasting failure.
    }
    settled.resolve();
    await sleep(retryMs, signal);
    stop.abort();
  }
}

async function notePods({ changes }: PodWatch, { pods }: WatchedAddress): Promise<void> {
  for await (const { object, isDeleted } of changes) {
    const pod = `${object.metadata?.namespace ?? ''}/${object.metadata?.name ?? ''}`;
    if (isDeleted) pods.delete(pod);
    else pods.add(pod);
  }
}
