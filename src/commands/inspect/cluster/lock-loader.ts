/** Loads locks with the pods of their holders. Every command that shows locks gets them from here. */
import { KubeError } from '../../../api-server/errors.ts';
import { listPages } from '../../../api-server/list.ts';
import { lockApiLocation, lockResources, type LockObject } from '../../../api-server/lock-resources.ts';
import { get } from '../../../api-server/requests.ts';
import type { WatchedObject, WatchedResource } from '../../../api-server/resource.ts';
import { lockKindApiInfo, lockKinds, type LockKind, type LockRef } from '../../../core/lock.ts';
import type { Interval, MonotonicMs } from '../../../core/time.ts';
import {
  factsConfigMapsToWatch,
  parseFactsConfigMap,
  factsConfigMapNameOf,
  type LockWithSharedFacts,
} from '../../../stored/fact-shard.ts';
import { LockHistoryStore } from '../../history/lock-store.ts';
import { missingDateHeaderError } from './installation.ts';
import { DurationlessLockCollector } from './leaseless-locks.ts';
import { HolderPodLoader } from './pods/holder-pods.ts';
import { currentHoldersOfLocks, type HolderPodClues } from './pods/holder.ts';
import { forEachListedObject, type ClientAndNamespaces } from './read.ts';
import type { BestEffortClusterReader } from './reading.ts';

export const holderPodsGuessedMessage = 'the pods of holders are only guessed from their identities';

export function lockKindNotListedMessage(kind: LockKind): string {
  return `${lockKindApiInfo[kind].plural} are left out`;
}

export class LockLoader {
  readonly locks: LockHistoryStore;
  readonly leaseless = new DurationlessLockCollector();
  readonly pods = new HolderPodLoader();
  /**
   * For each kind, the moment up to which `locks` has all writes.
   * INVARIANT: locks are judged as of that moment, so that none seems to expire during slow reads or a lost connection.
   */
  readonly seenAt: Record<LockKind, MonotonicMs>;
  /** The kinds that could not be listed. */
  unlisted: readonly LockKind[] = [];

  constructor(reading: BestEffortClusterReader, locks = new LockHistoryStore()) {
    const at = reading.clock.monotonicMs();
    this.locks = locks;
    this.seenAt = { Lease: at, ConfigMap: at, Endpoints: at };
    locks.addClockSample(reading.time());
  }

  /** Bounds on the API server's time when the Leases were last seen. */
  now(): Interval {
    const now = this.locks.serverTimeAt(this.seenAt.Lease);
    if (now === null) throw missingDateHeaderError();
    return now;
  }

  holders(): readonly HolderPodClues[] {
    return currentHoldersOfLocks(this.locks, this.now());
  }

  /** Resolves to the first error if no kind of lock can be listed, and otherwise to null. */
  async list(reading: BestEffortClusterReader): Promise<KubeError | null> {
    const results = await Promise.all(
      lockKinds.map((kind) => reading.settle(lockKindNotListedMessage(kind), this.listKind(reading, kind))),
    );
    this.unlisted = lockKinds.filter((_, index) => results[index] instanceof KubeError);
    return this.unlisted.length === lockKinds.length ? (results[0] ?? null) : null;
  }

  /** @throws KubeError */
  async listKind(
    { client, clock, namespace: scope }: ClientAndNamespaces,
    kind: LockKind,
  ): Promise<undefined> {
    const resource: WatchedResource<LockObject> = { ...lockResources[kind], namespace: scope };
    const add = ({ namespace, name, object }: WatchedObject<LockObject>): void => {
      this.leaseless.saw({ kind, namespace, name }, object);
      if (resource.passes?.(object) !== false)
        this.locks.found({ kind, namespace, name }, object, clock.monotonicMs());
    };
    this.seenAt[kind] = clock.monotonicMs();
    await listPages(client, resource, (page) => page.forEach(add), new AbortController().signal);
    this.locks.listed(kind, clock.monotonicMs());
    this.leaseless.listed(kind);
  }

  /** Loads one object, even if it is no lock, and needs no permission to list. @throws KubeError */
  async get({ client, clock }: ClientAndNamespaces, lock: LockRef): Promise<void> {
    const object = await get(client, lockApiLocation(lock));
    // The shared facts may tell about a lock that was deleted.
    this.locks.open(lock);
    if (object === null) return;
    this.locks.found(lock, object, clock.monotonicMs());
    this.leaseless.saw(lock, object, true);
  }

  /** Adds the facts that replicas have shared, such as which pod took which lock. @throws KubeError */
  async addFacts(scope: ClientAndNamespaces, only?: LockRef): Promise<void> {
    const at = scope.clock.monotonicMs();
    for (const { lock, facts } of await readLockFactsFromConfigMaps(scope, only))
      this.locks.applyFacts(lock, facts, at);
  }

  /** Finds the pods of the holders. Call it after the locks are loaded, so that the pod of a new holder is already in the list. */
  async findPods(reading: BestEffortClusterReader, holders = this.holders()): Promise<void> {
    // A watch of pods follows one list, which must not be replaced by a wider one.
    await (this.pods.isWatched ? this.pods.readNodes(reading, holders) : this.pods.find(reading, holders));
    if (this.pods.error !== null) reading.note('whether pods run is not known', this.pods.error);
  }

  /** Adds the locks without lease semantics. Call it after `addFacts`, because only the shared facts name the pods of some of them. */
  async addLeaseless(reading: BestEffortClusterReader): Promise<void> {
    const holderPodOf = (lock: LockRef) => this.locks.holderPod(lock);
    await this.leaseless.read(reading, { nowMs: this.now().min, holderPodOf });
  }
}

/** Reads the facts that replicas have shared, such as which pod acquired which lock. With `only`, reads just the shard of that lock. */
export async function readLockFactsFromConfigMaps(
  scope: ClientAndNamespaces,
  only?: LockRef,
): Promise<readonly LockWithSharedFacts[]> {
  const at = scope.clock.monotonicMs();
  const shards = {
    ...factsConfigMapsToWatch(scope.ownNamespace),
    ...(only && { fieldSelector: `metadata.name=${factsConfigMapNameOf(only)}` }),
  };
  const factsByShard: (readonly LockWithSharedFacts[])[] = [];
  await forEachListedObject(scope.client, shards, ({ name, object }) => {
    factsByShard.push(parseFactsConfigMap(name, object, new Map(), at).changed);
  });
  return factsByShard.flat();
}
