/** Loads a cluster's locks and the pods of their holders, for every command that shows locks. */
import { KubeError } from '../../../kube-client/errors.ts';
import { listPages } from '../../../kube-client/list.ts';
import { lockLocation, lockResources, type LockObject } from '../../../kube-client/lock-resources.ts';
import { get } from '../../../kube-client/requests.ts';
import type { WatchedObject, WatchedResource } from '../../../kube-client/resource.ts';
import { lockKindApiInfo, lockKinds, type LockKind, type LockRef } from '../../../core/lock.ts';
import type { Interval, MonotonicMs } from '../../../core/time/time.ts';
import {
  watchedShards,
  parseFactShard,
  shardNameOf,
  type LockWithSharedFacts,
} from '../../../webhook/facts/fact-shard.ts';
import { LockHistoryStore } from '../../locks/lock-store.ts';
import { missingDateHeaderError } from './installation.ts';
import { DurationlessLocks } from './durationless-locks.ts';
import { HolderPodLoader } from './holder-pods.ts';
import { currentHoldersOf, type HolderPodClues } from '../snapshot/pods/holder.ts';
import { forEachListed, type ReadScope } from './read.ts';
import type { ClusterReader } from './cluster-reader.ts';
import type { LockList } from '../snapshot/snapshot.ts';
import { podsUnlistedMessage } from '../snapshot/limits.ts';

export function unlistedMessage(kind: LockKind): string {
  return `${lockKindApiInfo[kind].plural} are left out`;
}

export class LockLoader {
  readonly locks: LockHistoryStore;
  readonly durationless = new DurationlessLocks();
  readonly pods = new HolderPodLoader();
  /**
   * Up to when all writes were seen. INVARIANT: expiry is evaluated as of then, so that no lock seems to expire during slow reads or a lost
   * connection.
   */
  readonly seenAt: Record<LockKind, MonotonicMs>;
  unlisted: readonly LockKind[] = [];
  #isListDenied = true;

  constructor(reading: ClusterReader, locks = new LockHistoryStore()) {
    const at = reading.clock.monotonicMs();
    this.locks = locks;
    this.seenAt = { Lease: at, ConfigMap: at, Endpoints: at };
    locks.addClockSample(reading.time());
  }

  /** The API server's time when the loaded Leases were last known to be current. */
  now(): Interval {
    const now = this.locks.serverTimeAt(this.seenAt.Lease);
    if (now === null) throw missingDateHeaderError();
    return now;
  }

  /** Whether `list` has returned all locks, and all of them were kept. */
  completeness(): LockList {
    if (this.locks.evictions > 0) return { kind: 'incomplete', kinds: lockKinds, cause: 'too many' };
    if (this.unlisted.length === 0) return { kind: 'complete' };
    return { kind: 'incomplete', kinds: this.unlisted, cause: this.#isListDenied ? 'denied' : 'failed' };
  }

  holders(): readonly HolderPodClues[] {
    return currentHoldersOf(this.locks, this.now());
  }

  /** Lists the locks of all kinds, and warns of each kind that fails. Resolves to the first error if no kind can be listed. */
  async list(reading: ClusterReader): Promise<KubeError | null> {
    const results = await Promise.all(
      lockKinds.map((kind) => reading.settle(unlistedMessage(kind), this.listKind(reading, kind))),
    );
    this.unlisted = lockKinds.filter((_, index) => results[index] instanceof KubeError);
    this.#isListDenied = results.every((each) => !(each instanceof KubeError) || each.kind === 'forbidden');
    return this.unlisted.length === lockKinds.length ? (results[0] ?? null) : null;
  }

  /**
   * Lists the locks of one kind into the store.
   *
   * @throws KubeError
   */
  async listKind({ client, clock, namespace: scope }: ReadScope, kind: LockKind): Promise<undefined> {
    const resource: WatchedResource<LockObject> = { ...lockResources[kind], namespace: scope };
    const add = ({ namespace, name, object }: WatchedObject<LockObject>): void => {
      this.durationless.saw({ kind, namespace, name }, object);
      if (resource.passes?.(object) !== false)
        this.locks.found({ kind, namespace, name }, object, clock.monotonicMs());
    };
    this.seenAt[kind] = clock.monotonicMs();
    await listPages(client, resource, (page) => page.forEach(add));
    this.locks.listed(kind, clock.monotonicMs());
    this.durationless.listed(kind);
  }

  /**
   * Loads one lock. It needs no permission to list, and also loads an object that is not a lock.
   *
   * @throws KubeError
   */
  async get({ client, clock }: ReadScope, lock: LockRef): Promise<void> {
    const object = await get(client, lockLocation(lock));
    // Replicas may still remember the holder of a deleted lock.
    this.locks.open(lock);
    if (object === null) return;
    this.locks.found(lock, object, clock.monotonicMs());
    this.durationless.saw(lock, object, { isWhole: true });
  }

  /** Adds the shared facts. For a team, it reads only the ConfigMaps that cover the team's locks. @throws KubeError */
  async addFacts(scope: ReadScope, only?: LockRef): Promise<void> {
    const at = scope.clock.monotonicMs();
    const wanted = scope.isOfTeam === true ? this.#oneLockPerShard() : [only];
    const shards = await Promise.all(wanted.map((lock) => readSharedFacts(scope, lock)));
    for (const { lock, facts } of shards.flat()) this.locks.applyFacts(lock, facts, at);
  }

  #oneLockPerShard(): readonly LockRef[] {
    const locks = [...this.locks.all()].map(({ lock }) => [shardNameOf(lock), lock] as const);
    return [...new Map(locks).values()];
  }

  /** Finds the pods of the holders. Call this after loading the locks, so that the pod of a new holder is listed too. */
  async findPods(reading: ClusterReader, holders = this.holders()): Promise<void> {
    // A new list, which may cover more namespaces, would replace the index that the watch keeps up to date.
    await (this.pods.isWatched ? this.pods.readNodes(reading, holders) : this.pods.find(reading, holders));
    if (this.pods.error !== null) reading.note(podsUnlistedMessage, this.pods.error);
  }

  /**
   * Completes the locks that have no duration. Call this after `addFacts`, because for some of these locks only the shared facts name the
   * holder's pod.
   */
  async addDurationless(reading: ClusterReader): Promise<void> {
    const holderPodOf = (lock: LockRef) => this.locks.holderPod(lock);
    await this.durationless.read(reading, { nowMs: this.now().min, holderPodOf });
  }
}

/** Reads the shared facts: what replicas have recorded about locks. With `only`, reads just the ConfigMap that covers that lock. */
export async function readSharedFacts(
  scope: ReadScope,
  only?: LockRef,
): Promise<readonly LockWithSharedFacts[]> {
  const at = scope.clock.monotonicMs();
  const shards = {
    ...watchedShards(scope.ownNamespace),
    ...(only && { fieldSelector: `metadata.name=${shardNameOf(only)}` }),
  };
  const factsByShard: (readonly LockWithSharedFacts[])[] = [];
  await forEachListed(scope.client, shards, ({ name, object }) => {
    factsByShard.push(parseFactShard(name, object, new Map(), at).changed);
  });
  return factsByShard.flat();
}
