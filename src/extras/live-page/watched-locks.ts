/** The live page's connection to a cluster: its locks, their changes of holder, and the times in which they were watched. */
import type { LockRef } from '../../core/lock.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import { clipPeriods, mergePeriods, type TimePeriod } from '../../features/summary/coverage.ts';
import { kubeconfigOf } from '../../inspect/cluster/reading/connect.ts';
import { readClusterSnapshot } from '../../inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import type { ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import type { LockHistoryStore } from '../../inspect/locks/lock-store.ts';
import type { ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import {
  parseLoggedHolderChange,
  type LockLogEntry,
  type LoggedHolderChange,
} from '../../inspect/logs/entry.ts';
import type { LogSourceOptions } from '../../inspect/logs/source.ts';
import type { CurrentHolder } from '../../inspect/logs/timeline.ts';
import { createKubeClient } from '../../kube-client/client.ts';
import { withAdviceIfForbidden } from '../../kube-client/errors.ts';
import type { Clock } from '../../runtime/clock.ts';
import { printable } from '../../text/print/text.ts';
import { recordTextLengthMax } from '../../webhook/log/record-schema.ts';
import { ownNamespaceOf } from '../../commands/cli/own-namespace.ts';
import { CurrentCluster, type FirstRead } from './current-cluster.ts';
import { heldSinceMs } from './held-since.ts';

/** LIMIT: this many watched changes of holder are a busy cluster's day. Older ones are in the log. */
const changesMax = 10_000;

export class WatchedLocks {
  /** The name of the kubeconfig's context. */
  readonly context: string;
  readonly scope: ReadScope;
  readonly cluster: CurrentCluster;
  readonly #store: LockHistoryStore;
  /** The periods in which the locks were watched. The last one ends at infinity while the watch is live. */
  #periods: readonly TimePeriod[];
  #lastLiveMs: number;
  #changes: readonly LoggedHolderChange[] = [];

  /**
   * Reads the cluster once, and begins to watch it.
   * @throws KubeError if no kind of lock can be listed; LockwardenError if there is no usable kubeconfig
   */
  static async connect(options: LogSourceOptions, clock: Clock): Promise<WatchedLocks> {
    const ownNamespace = await ownNamespaceOf(options, options.lockwardenNamespace);
    const config = kubeconfigOf(options);
    const client = createKubeClient(config);
    const scope = { client, clock, namespace: options.namespace ?? null, ownNamespace };
    const readAt = clock.monotonicMs();
    try {
      return new WatchedLocks(config.currentContext, scope, {
        ...(await readClusterSnapshot(scope)),
        readAt,
      });
    } catch (error) {
      client.close();
      throw scope.namespace === null
        ? withAdviceIfForbidden(error, ', or name your namespace with -n')
        : error;
    }
  }

  private constructor(context: string, scope: ReadScope, first: FirstRead) {
    this.context = context;
    this.scope = scope;
    this.#store = first.loader.locks;
    this.#lastLiveMs = this.serverMs();
    this.#periods = [{ fromMs: this.#lastLiveMs, toMs: Infinity }];
    this.cluster = new CurrentCluster(scope, first, (seen) => this.#onWrite(seen));
  }

  get changes(): readonly LoggedHolderChange[] {
    return this.#changes;
  }

  async stop(): Promise<void> {
    await this.cluster.watched.stop();
    this.scope.client.close();
  }

  /** Notes whether the watch is live at `nowMs`. Returns the periods in which it was, and the last such moment. */
  noteWatch(nowMs: number): { readonly periods: readonly TimePeriod[]; readonly lastLiveMs: number } {
    if (this.cluster.watched.isLive) {
      this.#lastLiveMs = nowMs;
      this.#periods = mergePeriods([...this.#periods, { fromMs: this.#lastLiveMs, toMs: Infinity }]);
    } else this.#periods = clipPeriods({ fromMs: 0, toMs: this.#lastLiveMs }, this.#periods);
    return { periods: this.#periods, lastLiveMs: this.#lastLiveMs };
  }

  /** When a lock was created, who holds it, and since when. `entries` are its records. */
  stateOf(
    row: LockRow,
    entries: readonly LockLogEntry[],
    { seenAt }: ClusterSnapshot,
  ): { readonly createdMs: number | null; readonly now: CurrentHolder } {
    const history = this.#store.get(row);
    const holder = this.#holderOf(row);
    const sinceMs = holder === null || history === null ? null : heldSinceMs(holder, history, entries);
    return {
      createdMs: history?.last?.state.createdAt ?? null,
      now: { holder, sinceMs, expiredMs: this.#expiredMs(row, seenAt[row.kind]) },
    };
  }

  /** The time by the API server's clock. */
  serverMs(at = this.scope.clock.monotonicMs()): number {
    const now = this.#store.serverTimeAt(at);
    return now === null ? this.scope.clock.wallMs() : Math.round((now.min + now.max) / 2);
  }

  #holderOf(lock: LockRef): string | null {
    const holder = this.#store.get(lock)?.record?.holder ?? null;
    return holder === null ? null : printable(holder, recordTextLengthMax);
  }

  #expiredMs({ lease, leaseDurationMs, renewedAgoMs }: LockRow, seenAt: MonotonicMs): number | null {
    if (lease !== 'expired' || leaseDurationMs === null || renewedAgoMs === null) return null;
    return this.serverMs(seenAt) - renewedAgoMs.min + leaseDurationMs;
  }

  /**
   * Stores a watched write, and records a change of holder. lockwarden's logs have those too, with the writer, but they omit excluded
   * locks, and not every user may read them.
   */
  #onWrite(seen: ObservedLockWrite): void {
    const { kind, namespace, name } = seen.lock;
    const holder = this.#holderOf(seen.lock);
    this.#store.wrote(seen);
    const newHolder = this.#holderOf(seen.lock);
    if (holder === newHolder) return;
    const record = { lockKind: kind, namespace, name, holder, newHolder };
    const change = parseLoggedHolderChange(record, this.serverMs());
    if (change !== null) this.#changes = [...this.#changes.slice(1 - changesMax), change];
  }
}
