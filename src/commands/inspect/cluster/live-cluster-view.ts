/** Keeps the view of a cluster's locks and pods up to date. */
import { timerSleep } from '../../../api-server/ports.ts';
import { KubeError } from '../../../api-server/errors.ts';
import type { VanishedObject, WatchedObject } from '../../../api-server/resource.ts';
import { Watch, type WatchSink } from '../../../api-server/watch.ts';
import type { PodRef } from '../../../core/facts.ts';
import type { SeenWrite } from '../../history/seen-write.ts';
import { readClockSpread, silent, watchLocks } from './locks.ts';
import type { ClusterView } from './cluster-view.ts';

/** LIMIT: a few small requests every ten seconds. Policies and shared facts rarely change. */
const reloadIntervalMs = 10_000;

export class LiveClusterView {
  /** Rejects when no kind of lock can be watched any more. */
  readonly watching: Promise<unknown>;
  readonly #view: ClusterView;
  readonly #podWatch: Watch | null;
  readonly #stopped = Promise.withResolvers<undefined>();
  readonly #lockCaveats: string[] = [];
  #reloadCaveats: readonly string[] = [];
  #podCaveats: readonly string[] = [];
  #reloadedAt: number;

  /** `view` must already be loaded. `wrote` must store each write. `report` is called as soon as a kind cannot be watched. */
  constructor(view: ClusterView, wrote: (seen: SeenWrite) => void, report?: (caveat: string) => void) {
    const { locks } = view;
    const podResource = view.holderPods.listed?.resource ?? null;
    const { client, clock } = view.scope;
    this.#view = view;
    view.listedAt = null;
    this.#reloadedAt = clock.monotonicMs();
    this.#podWatch =
      podResource &&
      new Watch(client, podResource, this.#podSink(), { clock, sleep: timerSleep, logger: silent });
    this.#podWatch?.start();
    const onCaveat = (caveat: string): void => {
      this.#lockCaveats.push(caveat);
      report?.(caveat);
    };
    this.watching = watchLocks(
      view.scope,
      { locks, leaseless: view.leaselessLocks, wrote, onCaveat },
      this.#stopped.promise,
    );
    // Prevent an unhandled rejection: `stop` may be called before anybody awaits this promise.
    this.watching.catch(() => undefined);
  }

  /** Sentences about facts that cannot be read at present. */
  get caveats(): readonly string[] {
    return [
      ...new Set([this.#lockCaveats, this.#view.caveats, this.#reloadCaveats, this.#podCaveats].flat()),
    ];
  }

  /** Reloads the data that is not watched, if it is due. An API error is added to `caveats` instead of thrown. */
  async refresh(): Promise<void> {
    const now = this.#view.scope.clock.monotonicMs();
    if (now - this.#reloadedAt < reloadIntervalMs) return;
    // No other reload starts while this one runs.
    this.#reloadedAt = Infinity;
    try {
      await Promise.all([this.#view.reloadContext(), readClockSpread(this.#view.scope, this.#view.locks)]);
      await this.#view.holderPods.readNodes(this.#view.holders());
      await this.#view.diagnose();
      this.#reloadCaveats = [];
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      this.#reloadCaveats = [`policies may be out of date: ${error.message}`];
    } finally {
      this.#reloadedAt = this.#view.scope.clock.monotonicMs();
    }
  }

  async stop(): Promise<void> {
    this.#stopped.resolve(undefined);
    await Promise.allSettled([this.#podWatch?.stop(), this.watching]);
  }

  #podSink(): WatchSink {
    const { pods, workloads } = this.#view;
    const put = (pod: WatchedObject): void => {
      pods.put(pod);
      workloads?.put(pod);
    };
    const remove = (pod: VanishedObject): void => {
      pods.remove(pod);
      workloads?.remove(pod);
    };
    // The first list replaces the known pods, because some may be gone by now.
    let firstList: PodRef[] | null = [];
    return {
      listed: (page) => {
        for (const pod of page) {
          const { namespace, name, uid } = pod;
          put(pod);
          firstList?.push({ namespace, name, uid });
        }
      },
      synced: () => {
        if (firstList !== null) pods.reset(firstList);
        firstList = null;
      },
      added: put,
      modified: put,
      deleted: remove,
      deletedUnseen: remove,
      connected: () => (this.#podCaveats = []),
      disconnected: ({ message }) => (this.#podCaveats = [`pods may be out of date: ${message}`]),
    };
  }
}
