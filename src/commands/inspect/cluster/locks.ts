/** Lists or watches the locks of a cluster into a `LockStore`. A kind that cannot be read becomes a caveat, unless no kind can. */
import { KubeError } from '../../../api-server/errors.ts';
import { listPages } from '../../../api-server/list.ts';
import { timerSleep, type Logger } from '../../../api-server/ports.ts';
import { scopedToNamespace, type WatchedObject } from '../../../api-server/resource.ts';
import {
  sampleServerTime,
  ServerTimeSamples,
  type ServerTimeSample,
} from '../../../api-server/server-time.ts';
import { Watch, type WatchSink } from '../../../api-server/watch.ts';
import { lockKinds, type LockKind, type LockRef } from '../../../core/lock.ts';
import { secondOf, serverMs } from '../../../core/time.ts';
import type { LockStore } from '../../history/lock-store.ts';
import { watchedWrite, type SeenWrite } from '../../history/seen-write.ts';
import type { JsonObject } from '../../../core/locks/json.ts';
import { mayBeLock } from '../../../core/locks/registry.ts';
import { mayBeLeaseless } from '../../../core/locks/leaseless.ts';
import { counted } from '../../../text/print/words.ts';
import { factsResource, readShard, shardOf, type FactsOfLock } from '../../../stored/fact-shard.ts';
import { lockResources } from '../../../api-server/lock-resources.ts';
import { allClocks } from './clocks.ts';
import { objectOf, readHeartbeat } from './installation.ts';
import type { LeaselessLocks } from './leaseless-locks.ts';
import { listEach, type ClusterScope } from './read.ts';

export const silent: Logger = { info: () => undefined, warn: () => undefined, error: () => undefined };

const plurals = { Lease: 'Leases', ConfigMap: 'ConfigMaps', Endpoints: 'Endpoints' };

function leftOut(kind: LockKind, why: string): string {
  return `${plurals[kind]} are left out: ${why}`;
}

/** Resolves to a caveat for each kind that is left out. @throws KubeError if no kind of lock can be listed */
export async function listLocks(
  scope: ClusterScope,
  locks: LockStore,
  leaseless?: LeaselessLocks,
): Promise<ReadonlyMap<LockKind, string>> {
  const results = await Promise.all(lockKinds.map((kind) => listKind(kind, scope, locks, leaseless)));
  const failures = results.filter((failure) => failure !== null);
  if (failures[0] !== undefined && failures.length === lockKinds.length) throw failures[0].error;
  await readClocks(scope, locks);
  return new Map(failures.map(({ kind, error }) => [kind, leftOut(kind, error.message)]));
}

/** Tells `locks` the API server's time. @throws KubeError */
export async function readClocks(scope: ClusterScope, locks: LockStore): Promise<void> {
  const sample = await readClockSpread(scope, locks);
  if (sample !== null) locks.addClockSample(sample);
}

/** Tells `locks` whether the clocks of API servers differ. One that is ahead would make healthy locks look expired. @throws KubeError */
export async function readClockSpread(
  { client, clock, ownNamespace }: ClusterScope,
  locks: LockStore,
): Promise<ServerTimeSample | null> {
  const [sample, heartbeat] = await Promise.all([
    sampleServerTime(client, clock),
    readHeartbeat(client, ownNamespace),
  ]);
  if (sample === null) return null;
  const all = allClocks(objectOf(heartbeat), secondOf(serverMs(sample.dateMs)));
  locks.setClockSpread(all && { min: all.min - sample.receivedAt, max: all.max - sample.sentAt });
  return sample;
}

async function listKind(
  kind: LockKind,
  scope: ClusterScope,
  locks: LockStore,
  leaseless?: LeaselessLocks,
): Promise<{ kind: LockKind; error: KubeError } | null> {
  const { client, clock } = scope;
  const resource = scopedToNamespace(lockResources[kind], scope.namespace);
  const add = ({ namespace, name, object }: WatchedObject): void => {
    leaseless?.saw({ kind, namespace, name }, object);
    if (resource.passes?.(object) !== false)
      locks.found({ kind, namespace, name }, object, clock.monotonicMs());
  };
  try {
    await listPages(client, resource, (page) => page.forEach(add), new AbortController().signal);
    locks.listed(kind, clock.monotonicMs());
    leaseless?.listed(kind);
    return null;
  } catch (error) {
    if (error instanceof KubeError) return { kind, error };
    throw error;
  }
}

/** Reads the facts that replicas have shared, such as which pod acquired which lock. With `only`, reads just the shard of that lock. */
export async function readFacts(scope: ClusterScope, only?: LockRef): Promise<readonly FactsOfLock[]> {
  const at = scope.clock.monotonicMs();
  const shards = {
    ...factsResource(scope.ownNamespace),
    ...(only && { fieldSelector: `metadata.name=${shardOf(only)}` }),
  };
  const factsByShard: (readonly FactsOfLock[])[] = [];
  await listEach(scope.client, shards, ({ name, object }) => {
    factsByShard.push(readShard(name, object, new Map(), at).changed);
  });
  return factsByShard.flat();
}

export interface LockReceiver {
  /** Receives the lists and the API server's time. */
  readonly locks: LockStore;
  /** Receives the locks without lease semantics, if they are wanted. */
  readonly leaseless?: LeaselessLocks;
  /** Receives each write, and must pass it on to `locks`. */
  wrote(seen: SeenWrite): void;
  /** Called as soon as a kind can no longer be watched. */
  onCaveat?(caveat: string): void;
}

/** Watches until `until` resolves. Resolves to the kinds that were watched, and the caveats. @throws KubeError if no kind can be watched */
export async function watchLocks(
  scope: ClusterScope,
  receiver: LockReceiver,
  until: Promise<unknown>,
): Promise<{ readonly kinds: readonly LockKind[]; readonly caveats: readonly string[] }> {
  const { client, clock } = scope;
  const samples = new ServerTimeSamples(client, {
    clock,
    sleep: timerSleep,
    onSample: (each) => receiver.locks.addClockSample(each),
  });
  samples.start();
  const watches = lockKinds.map((kind) => new KindWatch(kind, scope, receiver));
  try {
    const allFailed = Promise.all(watches.map(({ failed }) => failed.promise));
    const [failure] = await Promise.race([allFailed, until.then(() => [])]);
    if (failure !== undefined) throw failure;
    return {
      kinds: watches.filter(({ whyLeftOut }) => whyLeftOut === null).map(({ kind }) => kind),
      caveats: watches.flatMap((each) => each.caveat() ?? []),
    };
  } finally {
    await Promise.all([samples.stop(), ...watches.map(({ watch }) => watch.stop())]);
  }
}

/** Watches one kind of lock. A missing permission ends the watch, as does any error before the first list. Other errors are retried. */
class KindWatch {
  readonly kind: LockKind;
  readonly watch: Watch;
  readonly failed = Promise.withResolvers<KubeError>();
  whyLeftOut: string | null = 'the API server had not listed them in time';
  #interruptions = 0;

  constructor(kind: LockKind, { client, clock, namespace }: ClusterScope, receiver: LockReceiver) {
    this.kind = kind;
    const passes = (object: JsonObject): boolean =>
      mayBeLock(kind, object) || (receiver.leaseless !== undefined && mayBeLeaseless(kind, object));
    const resource = { ...scopedToNamespace(lockResources[kind], namespace), passes };
    this.watch = new Watch(client, resource, this.#sink(kind, clock, receiver), {
      clock,
      sleep: timerSleep,
      logger: silent,
    });
    this.watch.start();
  }

  caveat(): string | null {
    if (this.whyLeftOut !== null) return leftOut(this.kind, this.whyLeftOut);
    if (this.#interruptions === 0) return null;
    return `the watch on ${plurals[this.kind]} was interrupted (${counted(this.#interruptions, 'attempt')} failed): what was written to one lock meanwhile may count as one change, unjudged`;
  }

  #sink(kind: LockKind, clock: ClusterScope['clock'], receiver: LockReceiver): WatchSink {
    const { locks, leaseless } = receiver;
    /** An object that has lost its record is still known as a lock, so the store must hear of it. */
    const isForStore = (lock: LockRef, object: JsonObject): boolean =>
      mayBeLock(kind, object) || locks.get(lock) !== null;
    const wrote = (operation: SeenWrite['operation'], { namespace, name, object }: WatchedObject): void => {
      const lock = { kind, namespace, name };
      if (operation === 'DELETE') leaseless?.gone(lock);
      else leaseless?.saw(lock, object);
      if (isForStore(lock, object))
        receiver.wrote(watchedWrite(lock, operation, object, clock.monotonicMs()));
    };
    return {
      listed: (page) => {
        for (const { namespace, name, object } of page) {
          const lock = { kind, namespace, name };
          leaseless?.saw(lock, object);
          if (isForStore(lock, object)) locks.found(lock, object, clock.monotonicMs());
        }
      },
      synced: () => {
        this.whyLeftOut = null;
        locks.listed(kind, clock.monotonicMs());
        leaseless?.listed(kind);
      },
      added: (object) => wrote('CREATE', object),
      modified: (object) => wrote('UPDATE', object),
      deleted: (object) => wrote('DELETE', object),
      deletedUnseen: ({ namespace, name }) => {
        leaseless?.gone({ kind, namespace, name });
        locks.vanished({ kind, namespace, name }, clock.monotonicMs());
      },
      connected: () => undefined,
      disconnected: (error) => {
        this.#interruptions += 1;
        if (this.whyLeftOut === null && error.kind !== 'forbidden') return;
        this.whyLeftOut = error.message;
        receiver.onCaveat?.(leftOut(kind, error.message));
        this.failed.resolve(error);
        // A watch cannot be awaited from its own sink.
        void this.watch.stop();
      },
    };
  }
}
