/** Keeps a snapshot up to date, for `locks --watch` and `ui`. Locks and pods are watched, and everything else is polled. */
import { isTransientError, KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import type { Pod } from '../../../kube-client/objects.ts';
import { timerSleep } from '../../../runtime/ports.ts';
import type { ObjectDeletedUnseen, WatchedObject } from '../../../kube-client/resource.ts';
import { Watch, type WatchEventHandler } from '../../../kube-client/watch.ts';
import type { PodRef } from '../../../core/facts.ts';
import type { MonotonicMs } from '../../../core/time/time.ts';
import type { ObservedLockWrite } from '../../locks/seen-write.ts';
import { markHealthUnread } from './health-objects.ts';
import type { UnreadData } from '../snapshot/limits.ts';
import type { LockLoader } from './lock-loader.ts';
import { LockStoreWatches, silentLogger } from './lock-watches.ts';
import {
  completeSnapshot,
  readLockContext,
  withPodFailure,
  readFindings,
  type LoadedSnapshot,
} from './read-cluster.ts';
import type { ReadScope } from './read.ts';
import { ClusterReader } from './cluster-reader.ts';
import { withHealth, type LockContext, type ClusterSnapshot } from '../snapshot/snapshot.ts';
import { describeLock } from '../../../core/lock.ts';

/** LIMIT: policies, fences and shared facts take few requests, and rarely change. */
const contextEveryMs = 10_000;
/** LIMIT: the search for problems lists Events, which is too costly for every redraw. */
const findingsEveryMs = 30_000;
/** LIMIT: after a lease has expired, the search must tell an outage from an abandoned lock before `expired` is reported. */
const afterExpiryMs = 3_000;

interface ClusterWatchOptions {
  /** How often to read lockwarden's health. */
  readonly objectsEveryMs: number;
  /** Gets each write. It must apply the write to the snapshot's store, because the watch does not. */
  readonly wrote: (seen: ObservedLockWrite) => void;
}

export class WatchedCluster {
  readonly #scope: ReadScope;
  readonly #loader: LockLoader;
  readonly #objectsEveryMs: number;
  readonly #watches: LockStoreWatches;
  readonly #podWatch: Watch<Pod> | null;
  readonly #readAt: Record<'context' | 'findings' | 'objects', number>;
  readonly #listLimits: readonly UnreadData[];
  #snapshot: ClusterSnapshot;
  #podError: KubeError | null = null;
  #isAnswered = true;
  /** The held locks whose leases had expired at the last read, joined into one text for comparing. */
  #expired = '';

  constructor(
    scope: ReadScope,
    { snapshot, loader }: LoadedSnapshot,
    { objectsEveryMs, wrote }: ClusterWatchOptions,
  ) {
    const { client, clock } = scope;
    const at = clock.monotonicMs();
    const pods = loader.pods.listed?.resource ?? null;
    this.#scope = scope;
    this.#loader = loader;
    this.#objectsEveryMs = objectsEveryMs;
    this.#snapshot = snapshot;
    this.#listLimits = snapshot.lockLimits;
    this.#readAt = { context: at, findings: at, objects: at };
    this.#podWatch =
      pods && new Watch(client, pods, this.#podSink(), { clock, sleep: timerSleep, logger: silentLogger });
    this.#podWatch?.start();
    loader.pods.isWatched = true;
    this.#watches = new LockStoreWatches(scope, {
      locks: loader.locks,
      durationless: loader.durationless,
      wrote,
    });
  }

  /** Rejects when the watches of all kinds have failed for good. */
  get failed(): Promise<never> {
    return this.#watches.failed;
  }

  /** Whether the API server answers and no watch of locks is interrupted. Otherwise the snapshot shows the locks as they were last seen. */
  get isLive(): boolean {
    return this.#isAnswered && !this.#watches.isInterrupted;
  }

  /** Reads again the parts that are due, and returns the new snapshot. Never rejects with a KubeError. Calls must not overlap. */
  async next(): Promise<ClusterSnapshot> {
    const at = this.#scope.clock.monotonicMs();
    const reading = await this.beginReading();
    const read =
      reading instanceof KubeError ? this.#withoutAnswer(reading) : await this.#readAgain(reading, at);
    this.#snapshot = this.withWatches(read);
    return this.#snapshot;
  }

  /** Begins a pass of reads. Its first answer also confirms the watches, because a broken watch can stay silent for a long time. */
  async beginReading(): Promise<ClusterReader | KubeError> {
    const at = this.#scope.clock.monotonicMs();
    const reading = await resultOrKubeError(ClusterReader.begin(this.#scope));
    this.#isAnswered = !(reading instanceof KubeError);
    if (!(reading instanceof KubeError))
      for (const kind of this.#watches.currentAt(at)) this.#loader.seenAt[kind] = at;
    // The watches may be hanging too. After reconnecting, the locks count as current only once the missed events have arrived.
    else if (reading.kind === 'timeout') this.#scope.client.reconnect?.(reading);
    return reading;
  }

  /** Adds to a snapshot up to when the watches have seen all writes, and which of them have failed. */
  withWatches(snapshot: ClusterSnapshot): ClusterSnapshot {
    const error = this.#podError;
    const podLimits = error === null ? [] : [{ consequence: 'pods may be out of date', error }];
    return {
      ...snapshot,
      seenAt: { ...this.#loader.seenAt },
      lockList: this.#watches.withoutEnded(snapshot.lockList),
      arePodsCurrent: error === null,
      lockLimits: [...this.#listLimits, ...this.#watches.limits, ...podLimits],
    };
  }

  /** Whether the search for problems is due. If so, it counts as done at `at`. */
  takeFindingsTurn(at: MonotonicMs): boolean {
    const expired = this.#loader
      .holders()
      .flatMap(({ lock, isLive }) => (isLive ? [] : describeLock(lock)))
      .join();
    // If that set has changed, backdate the last search for problems, so that the next is due within `afterExpiryMs`.
    if (expired !== this.#expired)
      this.#readAt.findings = Math.min(this.#readAt.findings, at + afterExpiryMs - findingsEveryMs);
    this.#expired = expired;
    return this.#takeTurn('findings', at, findingsEveryMs);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#podWatch?.stop(), this.#watches.stop()]);
  }

  #withoutAnswer(error: KubeError): ClusterSnapshot {
    this.#readAt.objects = -Infinity; // Makes the health due as soon as the API server answers again.
    return withHealth(this.#snapshot, markHealthUnread(this.#snapshot.objects, error));
  }

  async #readAgain(reading: ClusterReader, at: MonotonicMs): Promise<ClusterSnapshot> {
    const last = this.#snapshot;
    const loader = this.#loader;
    const context = this.#takeTurn('context', at, contextEveryMs)
      ? await this.#readContext(reading)
      : last.context;
    const findings = this.takeFindingsTurn(at)
      ? await readFindings(reading, loader, context.policies, { isThorough: true })
      : last.findings;
    const isHealthDue = this.#takeTurn('objects', at, this.#objectsEveryMs);
    if (!isHealthDue) return withHealth({ ...last, context, findings }, last.objects);
    const snapshot = await completeSnapshot(reading, loader, { lockLimits: [], context, findings });
    return withPodFailure(reading, snapshot);
  }

  /**
   * Reads the policies, fences and holders again. After a transient error, the previous policies are kept and marked as uncertain, because
   * a lock without its policies would show false problems.
   */
  async #readContext(reading: ClusterReader): Promise<LockContext> {
    const context = await readLockContext(reading, this.#loader);
    const { errors } = context.policies;
    return errors.some(isTransientError)
      ? { ...context, policies: { ...this.#snapshot.context.policies, errors } }
      : context;
  }

  /** Whether a part is due to be read again. If so, it counts as read at `at`. */
  #takeTurn(part: 'context' | 'findings' | 'objects', at: MonotonicMs, everyMs: number): boolean {
    const isDue = at - this.#readAt[part] >= everyMs;
    if (isDue) this.#readAt[part] = at;
    return isDue;
  }

  #podSink(): WatchEventHandler<Pod> {
    const { index: pods, workloads } = this.#loader.pods;
    const put = (pod: WatchedObject<Pod>): void => {
      pods.put(pod);
      workloads?.put(pod);
    };
    const remove = (pod: ObjectDeletedUnseen): void => {
      pods.remove(pod);
      workloads?.remove(pod);
    };
    // The watch's first list replaces the pods that were listed earlier, which may be gone by now.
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
      connected: () => (this.#podError = null),
      disconnected: (error) => (this.#podError = error),
    };
  }
}
