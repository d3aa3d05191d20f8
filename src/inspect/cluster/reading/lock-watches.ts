/** Watches the locks of a cluster to keep a `LockHistoryStore` up to date, and tracks up to which moment the store has seen all writes. */
import type { KubeError } from '../../../kube-client/errors.ts';
import { lockResources, type LockObject } from '../../../kube-client/lock-resources.ts';
import { timerSleep, type Logger } from '../../../runtime/ports.ts';
import type { WatchedObject } from '../../../kube-client/resource.ts';
import { ServerTimeSampler, type ServerTimeSample } from '../../../kube-client/server-time.ts';
import { Watch, type WatchEventHandler } from '../../../kube-client/watch.ts';
import { lockKindApiInfo, lockKinds, type LockKind, type LockRef } from '../../../core/lock.ts';
import { mayBeDurationlessLock } from '../../../core/locks/durationless.ts';
import { mayBeLock } from '../../../core/locks/registry.ts';
import type { MonotonicMs } from '../../../core/time/time.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import type { LockHistoryStore } from '../../locks/lock-store.ts';
import { observedWriteOf, type ObservedLockWrite } from '../../locks/seen-write.ts';
import type { DurationlessLocks } from './durationless-locks.ts';
import type { UnreadData } from '../snapshot/limits.ts';
import type { LockList } from '../snapshot/snapshot.ts';
import { unlistedMessage } from './lock-loader.ts';
import type { ReadScope } from './read.ts';

export const silentLogger: Logger = { info: () => undefined, warn: () => undefined, error: () => undefined };

/** LIMIT: a watch counts as up to date this long after it has reconnected, because the API server sends the missed events at once. */
const catchUpMs = 2_000;

interface WatchReceiver {
  readonly locks: LockHistoryStore;
  readonly durationless?: DurationlessLocks;
  /** Gets each write. The receiver must apply it to its store, because the watch does not. */
  wrote(seen: ObservedLockWrite): void;
}

export class LockStoreWatches {
  /** Rejects with a KubeError when the watches of all kinds have failed for good. */
  readonly failed: Promise<never>;
  readonly #samples: ServerTimeSampler;
  readonly #watches: readonly KindWatch[];

  constructor(scope: ReadScope, receiver: WatchReceiver) {
    const onSample = (sample: ServerTimeSample): void => receiver.locks.addClockSample(sample);
    this.#samples = new ServerTimeSampler(scope.client, { clock: scope.clock, sleep: timerSleep, onSample });
    this.#samples.start();
    this.#watches = lockKinds.map((kind) => new KindWatch(kind, scope, receiver));
    this.failed = Promise.all(this.#watches.map(({ ended }) => ended.promise)).then(([error]) => {
      throw error ?? new RangeError('there is no kind of lock');
    });
    // The watches may fail or be stopped while nobody awaits `failed`.
    this.failed.catch(() => undefined);
  }

  /** The kinds that are being watched, including those whose watch is interrupted at present. */
  get kinds(): readonly LockKind[] {
    return this.#watches.filter(({ isListed, isEnded }) => isListed && !isEnded).map(({ kind }) => kind);
  }

  /** Marks as incomplete the kinds whose watch has ended, because their new locks and holders are no longer seen. */
  withoutEnded(list: LockList): LockList {
    const ended = this.#watches.filter(({ isEnded }) => isEnded);
    if (ended.length === 0) return list;
    const kinds = ended.map(({ kind }) => kind);
    if (list.kind === 'incomplete') return { ...list, kinds: [...new Set([...list.kinds, ...kinds])] };
    const isDenied = ended.some(({ error }) => error?.kind === 'forbidden');
    return { kind: 'incomplete', kinds, cause: isDenied ? 'denied' : 'failed' };
  }

  get isInterrupted(): boolean {
    return this.#watches.some(({ error, isEnded }) => error !== null && !isEnded);
  }

  get limits(): readonly UnreadData[] {
    return this.#watches.flatMap(({ kind, error, isEnded }) => {
      if (error === null) return [];
      if (isEnded) return { consequence: unlistedMessage(kind), error };
      return { consequence: `${lockKindApiInfo[kind].plural} may be out of date`, error };
    });
  }

  /** One sentence for each kind whose watch may have missed writes. */
  get gaps(): readonly string[] {
    return this.#watches.flatMap(({ kind, isListed, isEnded, interruptions }) => {
      if (isEnded || (isListed && interruptions === 0)) return [];
      if (!isListed) return `${unlistedMessage(kind)}: the API server had not listed them in time`;
      return `the watch on ${lockKindApiInfo[kind].plural} was interrupted (${countWithNoun(interruptions, 'attempt')} failed): what was written to one lock meanwhile may count as one change, unchecked`;
    });
  }

  /** The kinds whose watches have delivered all writes up to `at`, provided that the API server was reachable then. */
  currentAt(at: MonotonicMs): readonly LockKind[] {
    return this.#watches
      .filter(({ watch, error }) => {
        const { connectedSince, restarts } = watch.status();
        if (error !== null || connectedSince === null) return false;
        return restarts === 0 || at - connectedSince >= catchUpMs;
      })
      .map(({ kind }) => kind);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#samples.stop(), ...this.#watches.map(({ watch }) => watch.stop())]);
  }
}

/** The watch of one kind of lock. A missing permission ends it, as does any error before the first list. Other errors are retried. */
class KindWatch {
  readonly kind: LockKind;
  readonly watch: Watch<LockObject>;
  readonly ended = Promise.withResolvers<KubeError>();
  isListed = false;
  isEnded = false;
  /** Why the watch was disconnected. Null while the watch is connected. */
  error: KubeError | null = null;
  interruptions = 0;

  constructor(kind: LockKind, { client, clock, namespace }: ReadScope, receiver: WatchReceiver) {
    this.kind = kind;
    const passes = (object: LockObject): boolean =>
      mayBeLock(kind, object) || (receiver.durationless !== undefined && mayBeDurationlessLock(kind, object));
    const resource = { ...lockResources[kind], namespace, passes };
    this.watch = new Watch<LockObject>(client, resource, this.#sink(kind, clock, receiver), {
      clock,
      sleep: timerSleep,
      logger: silentLogger,
    });
    this.watch.start();
  }

  #sink(kind: LockKind, clock: ReadScope['clock'], receiver: WatchReceiver): WatchEventHandler<LockObject> {
    const { locks, durationless } = receiver;
    /** Whether the store must see this object. A known lock may just have lost its leader annotation. */
    const isForStore = (lock: LockRef, object: LockObject): boolean =>
      mayBeLock(kind, object) || locks.get(lock) !== null;
    const wrote = (
      operation: ObservedLockWrite['operation'],
      { namespace, name, object }: WatchedObject<LockObject>,
    ): void => {
      const lock = { kind, namespace, name };
      if (operation === 'DELETE') durationless?.gone(lock);
      else durationless?.saw(lock, object);
      if (isForStore(lock, object))
        receiver.wrote(observedWriteOf(lock, operation, object, clock.monotonicMs()));
    };
    return {
      listed: (page) => {
        for (const { namespace, name, object } of page) {
          const lock = { kind, namespace, name };
          durationless?.saw(lock, object);
          if (isForStore(lock, object)) locks.found(lock, object, clock.monotonicMs());
        }
      },
      synced: () => {
        this.isListed = true;
        locks.listed(kind, clock.monotonicMs());
        durationless?.listed(kind);
      },
      added: (object) => wrote('CREATE', object),
      modified: (object) => wrote('UPDATE', object),
      deleted: (object) => wrote('DELETE', object),
      deletedUnseen: ({ namespace, name }) => {
        durationless?.gone({ kind, namespace, name });
        locks.vanished({ kind, namespace, name }, clock.monotonicMs());
      },
      connected: () => (this.error = null),
      disconnected: (error) => {
        this.error = error;
        this.interruptions += 1;
        if (this.isListed && error.kind !== 'forbidden') return;
        this.isEnded = true;
        this.ended.resolve(error);
        // Not awaited: `stop` waits for the watch, which is running this callback.
        void this.watch.stop();
      },
    };
  }
}
