/**
 * Exchanges shared facts: what a replica has learned about a lock, such as the holder's pod or who deleted it. Other replicas and later
 * starts read them from ConfigMaps (shards) in lockwarden's namespace.
 *
 * A fact is written after the admission request has been answered. It may be late or lost.
 * Anyone who may write ConfigMaps in the namespace is trusted.
 */
import { describeLock, type LockRef } from '../../core/lock.ts';
import { parseVersion, type ResourceVersion } from '../../core/memory/resource-version.ts';
import {
  factsUpToVersion,
  hasNoFacts,
  noSharedLockFacts,
  type SharedLockFacts,
} from '../../core/memory/shared-facts.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import {
  isKubeError,
  isPermanentRejection,
  KubeError,
  levelOfInterruption,
  isWriteRace,
} from '../../kube-client/errors.ts';
import type { ConfigMap } from '../../kube-client/objects.ts';
import { sendObjectRequest, get } from '../../kube-client/requests.ts';
import { Loop } from '../../runtime/loop.ts';
import { isOlderVersion, parseWatchedObject, type WatchedObject } from '../../kube-client/resource.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { retryOnConflict } from '../../kube-client/retry-on-conflict.ts';
import { Watch, type WatchEventHandler } from '../../kube-client/watch.ts';
import { storableFacts } from './fact-entry.ts';
import {
  watchedShards,
  labelsAndAnnotationsOf,
  parseFactShard,
  buildFactShard,
  changedFacts,
  shardNameOf,
  shardTextOf,
  mergeFactsIntoLines,
  withoutGoneLocks,
  type FactLines,
  type LabelsAndAnnotations,
  type LineChange,
} from './fact-shard.ts';
import type { FactDropCause } from '../metrics/metrics.ts';
import type { CommonDependencyKeys, PickDependencies } from '../replica/context.ts';
import {
  createAccessCheck,
  accessCheckFailureKey,
  accessCheckRetryMs,
  dryRunFactWrites,
} from './access-checks.ts';
import { FactWriteScheduler } from './turns.ts';
import { readPresentVersion, UndoneFactFinder } from './undone-facts.ts';

/** LIMIT: with 100,000 locks each shard has 400 KiB, and forty such writes a second would keep the API server and all replicas busy. */
const burstBytesPerMs = (2 * 1024 * 1024) / 1000;
/**
 * LIMIT: at this sustained rate one replica fills 182 MiB of etcd's 2 GiB quota, if etcd keeps ten minutes of history. The burst is enough
 * for 10,000 changes of holder in a minute.
 */
const bytesPerMs = (256 * 1024) / 1000;
const burstMs = 128_000;
/**
 * LIMIT: queued locks for each shard. Together that is three times the 10,000 locks that may change holders in a minute, and 32 MiB at a
 * kilobyte each.
 */
const batchMax = 512;
/** LIMIT: a burst of takeovers touches all 64 shards just when the API server is slow, so one write after the other would take seconds. */
const roundWritesMax = 16;
/** LIMIT: large shards are still written alone, because building them blocks admission requests. */
const roundLinesMax = 500;
/** LIMIT: the time for writing the queue at a stop, out of the few seconds that are left for the last writes. */
const flushMs = 1_500;
/** LIMIT: some twenty times as long as a write usually takes. */
const timeoutMs = 5_000;
/** LIMIT: parsing a full shard takes 30 ms, so all 64 in one page would block the replica for longer than an admission request may take. */
const pageObjects = 4;

/** LIMIT: with 100,000 locks, looking for the lines of deleted ones takes two thirds of a write. */
const sweepMs = 30_000;

/** The log message for each kind of failed write. */
const writeWarnings = {
  transient: 'shared facts not written yet',
  permanent: 'shared facts cannot be written, so other replicas and a restart do not know what this one saw',
};

/** A change that waits to be written. `since` is when the oldest of the facts was queued. */
interface Queued extends LineChange {
  readonly since: MonotonicMs;
}

type Batch = Map<string, Queued>;

/** What this replica knows of one shard. */
interface Shard {
  /** The ConfigMap's resource version. Empty if it does not exist. */
  version: string;
  lines: FactLines;
  marks?: LabelsAndAnnotations;
  /** How many lines are invalid. */
  broken: number;
  watchedVersion: string;
  sweptAt?: MonotonicMs;
  /** This replica's last write until the watch delivers it, and when its facts were queued. Only for a metric. */
  written: { readonly version: string; readonly since: readonly MonotonicMs[] } | null;
}

type Options = PickDependencies<
  CommonDependencyKeys | 'failures' | 'memories' | 'metrics' | 'sync',
  'namespace'
>;

/** Writes this replica's facts to the shards, and passes the facts of other replicas to its memories. */
export class SharedFactsSyncer {
  readonly #options: Options;
  readonly #metrics: Options['metrics']['sharedFacts'];
  readonly #shards = new Map<string, Shard>();
  /** The changes to write, in one batch for each shard. The oldest batch comes first. */
  readonly #queue = new Map<string, Batch>();
  readonly #scheduler = new FactWriteScheduler();
  readonly #watch: Watch<ConfigMap>;
  readonly #loop: Loop;
  readonly #accessCheck: Loop;
  readonly #undoneFacts: UndoneFactFinder;
  readonly #flushTimeout = new AbortController();
  #isStopped = false;
  /** The shards whose last write was rejected. Their facts stay queued, and do not hold up the others. */
  readonly #rejected = new Set<string>();
  /** When the rejected shards are tried again, on the monotonic clock. */
  #retryAt = -Infinity;
  /** The writes in flight, so that their watch events are not mistaken for news from another replica. */
  readonly #sending = new Map<string, FactLines>();
  #nextWriteAt = -Infinity;
  #roundBytes = 0;
  /** How writes have last failed, which was logged. Null once they succeed again. */
  #writeFailure: keyof typeof writeWarnings | null = null;

  constructor(options: Options) {
    const { config, client, metrics, sleep } = options;
    this.#options = options;
    this.#metrics = metrics.sharedFacts;
    const resource = { ...watchedShards(config.namespace), pageObjects };
    this.#watch = new Watch(client, resource, this.#watchHandler(), options);
    this.#loop = new Loop({
      check: (signal) => this.#check(signal),
      onError: (error) => this.#failed(error),
      sleep,
    });
    this.#undoneFacts = new UndoneFactFinder(options, (lock, versions) => this.#undo(lock, versions));
    this.#accessCheck = createAccessCheck(
      options,
      'FactWrites',
      (signal) => this.#tryWrites(signal),
      (error) => {
        // Other components already log an unreachable API server.
        if (isPermanentRejection(error)) this.#warn(error);
      },
    );
  }

  start(): void {
    this.#watch.start();
    this.#loop.start();
    this.#accessCheck.start();
    this.#undoneFacts.start();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    const flushed = new AbortController();
    const timer = this.#options.sleep(flushMs, flushed.signal).then(() => this.#flushTimeout.abort());
    await Promise.all([this.#loop.stop(), this.#accessCheck.stop(), this.#undoneFacts.stop()]);
    for (const [name, batch] of this.#queue) {
      await this.#write(name, batch).catch(() => this.#countDropped('stopped', batch.size));
    }
    this.#queue.clear();
    flushed.abort();
    await Promise.all([timer, this.#watch.stop()]);
  }

  /** Queues a lock's facts to be written. Never waits, and never throws. */
  publish(lock: LockRef, all: SharedLockFacts): void {
    const { facts, dropped } = storableFacts(all);
    this.#countDropped('size', dropped);
    if (hasNoFacts(facts)) return;
    if (this.#isStopped) {
      this.#countDropped('stopped', 1);
      return;
    }
    const isQueued = this.#enqueue({ lock, facts, since: this.#options.clock.monotonicMs() });
    if (!isQueued) return;
    this.#metrics.published.inc();
    this.#loop.wake();
  }

  /**
   * Forgets facts whose writes a restore of etcd has undone, and removes them from their ConfigMap: once the resource versions have passed
   * theirs again, nobody could recognise them. This replica's own facts are written again, because they may have been displaced.
   */
  #undo(lock: LockRef, undone: readonly ResourceVersion[]): void {
    const { clock, memories } = this.#options;
    memories.dropSharedFacts(lock, undone);
    const { facts } = storableFacts(memories.memoryOf(lock).own);
    const isQueued = this.#enqueue({ lock, facts, undone, since: clock.monotonicMs() });
    if (isQueued) this.#loop.wake();
  }

  #enqueue({ lock, facts, undone: more = [], since }: Queued): boolean {
    const name = shardNameOf(lock);
    const batch = this.#queue.get(name) ?? new Map<string, Queued>();
    const before = batch.get(describeLock(lock));
    if (before === undefined && batch.size >= batchMax) {
      this.#countDropped(this.#rejected.has(name) ? 'unavailable' : 'queue', 1);
      return false;
    }
    const undone = [...new Set([...(before?.undone ?? []), ...more])];
    const all = changedFacts(before?.facts ?? noSharedLockFacts, { lock, facts, undone });
    // A failed write that is queued again is older than what it joins.
    const oldest = before !== undefined && before.since < since ? before.since : since;
    batch.set(describeLock(lock), { lock, facts: all, undone, since: oldest });
    this.#queue.set(name, batch);
    return true;
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { clock, failures } = this.#options;
    if (this.#queue.size === 0) {
      failures.worked('FactWrites');
      return Infinity;
    }
    const startedAt = clock.monotonicMs();
    const retryInMs = this.#retryAt - startedAt;
    const round = this.#takeRound((name) => retryInMs <= 0 || !this.#rejected.has(name));
    if (round.length === 0) return retryInMs;
    this.#roundBytes = 0;
    const results = await Promise.allSettled(
      round.map(([name, batch]) =>
        this.#write(name, batch).then(
          () => this.#written(name),
          (error: unknown) => this.#notWritten(name, batch, error),
        ),
      ),
    );
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    const gapMs = this.#scheduler.pauseMs(startedAt, clock.monotonicMs(), round.length);
    const waitMs = this.#nextWriteAt - clock.monotonicMs();
    await this.#options.sleep(Math.max(gapMs, this.#roundBytes / burstBytesPerMs, waitMs), signal);
    return 0;
  }

  /** The batches to write side by side; only one while writes fail. Facts that arrive meanwhile start new batches. */
  #takeRound(isDue: (name: string) => boolean): readonly [string, Batch][] {
    const round: [string, Batch][] = [];
    const writesMax = this.#writeFailure === null ? roundWritesMax : 1;
    for (let lines = 0; round.length < writesMax && lines < roundLinesMax;) {
      const next = this.#scheduler.choose([...this.#queue].filter(([name]) => isDue(name)));
      if (next === undefined) break;
      const [name, batch] = next;
      this.#queue.delete(name);
      round.push(next);
      lines += batch.size + (this.#shards.get(name)?.lines.size ?? 0);
    }
    return round;
  }

  async #tryWrites(signal: AbortSignal): Promise<void> {
    // While real writes back off, they report their own failure, and the API server needs no more load.
    if (this.#writeFailure === 'transient' && this.#queue.size > 0) return;
    await dryRunFactWrites(this.#options.client, this.#options.config.namespace, this.#shards, signal);
    this.#worked(accessCheckFailureKey);
  }

  #written(name: string): void {
    this.#rejected.delete(name);
    if (this.#rejected.size === 0) this.#worked();
  }

  #worked(part?: string): void {
    const { failures, logger } = this.#options;
    failures.worked('FactWrites', part);
    if (failures.current.some(({ task }) => task === 'FactWrites')) return;
    if (this.#writeFailure === 'permanent') logger.info({}, 'shared facts are written again');
    this.#writeFailure = null;
  }

  /** Queues the batch again, unless it is too large ever to succeed. Rethrows an error that calls for a back-off. */
  #notWritten(name: string, batch: Batch, error: unknown): void {
    const { clock, config, logger } = this.#options;
    if (error instanceof KubeError && (error.kind === 'too-large' || error.status === 413)) {
      this.#rejected.delete(name);
      this.#countDropped('refused', batch.size);
      const fields = { reason: error.message, namespace: config.namespace };
      logger.warn(fields, 'shared facts refused by the API server');
      return;
    }
    for (const queued of batch.values()) this.#enqueue(queued);
    if (!isPermanentRejection(error)) throw error;
    this.#rejected.add(name);
    this.#retryAt = clock.monotonicMs() + accessCheckRetryMs;
    this.#failed(error);
  }

  async #write(name: string, batch: Batch): Promise<void> {
    const known = this.#shards.get(name)?.version ?? '';
    let isRetry = false;
    await retryOnConflict(
      async () => {
        if (isRetry) await this.#read(name);
        isRetry = true;
        // A version that has gone backwards means that etcd was restored.
        const wasRestored = isOlderVersion(this.#shards.get(name)?.version ?? known, known);
        if (wasRestored) await this.#dropUndone(batch);
        if (batch.size > 0) await this.#writeOnce(name, batch);
      },
      (error) => isWriteRace(error) || (isKubeError(error, 'not-found') && this.#shards.has(name)),
    );
  }

  /** Drops from a batch the facts that a restore of etcd has undone, and keeps those that were stored since. */
  async #dropUndone(batch: Batch): Promise<void> {
    for (const [kind, changes] of Map.groupBy(batch.values(), ({ lock }) => lock.kind)) {
      const present = await readPresentVersion(this.#options.client, kind, this.#flushTimeout.signal);
      keepUpToVersion(batch, present, changes);
    }
  }

  async #writeOnce(name: string, batch: Batch): Promise<void> {
    const { client, config, clock } = this.#options;
    const at = clock.monotonicMs();
    const shard = this.#shards.get(name);
    const { version = '', marks } = shard ?? {};
    const needed = shard === undefined ? new Map() : this.#neededLines(shard, at);
    const { lines, dropped } = mergeFactsIntoLines(needed, batch.values(), at);
    const body = buildFactShard(name, config.namespace, lines, version, marks);
    const bytes = Buffer.byteLength(shardTextOf(body));
    this.#nextWriteAt = Math.max(this.#nextWriteAt, at - burstMs) + bytes / bytesPerMs;
    this.#roundBytes += bytes;
    const method = version === '' ? 'POST' : 'PUT';
    const place = { ...configMaps, namespace: config.namespace, name };
    const query = { fieldManager: 'lockwarden' };
    const { signal } = this.#flushTimeout;
    this.#sending.set(name, lines);
    try {
      const answer = await sendObjectRequest(client, place, { method, query, body, timeoutMs, signal });
      const stored = parseWatchedObject<ConfigMap>(answer.object);
      if (stored === null)
        throw new KubeError('malformed', 'the answer to a write of shared facts is no object');
      this.#metrics.writes.inc();
      this.#metrics.bytesWritten.inc(bytes);
      this.#countDropped('room', dropped);
      const after = this.#receive(stored);
      const since = [...(after.written?.since ?? []), ...[...batch.values()].map((each) => each.since)];
      after.written = { version: stored.resourceVersion, since: since.slice(-batchMax) };
      this.#measureDelay(after);
    } catch (error) {
      this.#metrics.writeFailures.inc();
      throw error;
    } finally {
      this.#sending.delete(name);
    }
  }

  #neededLines(shard: Shard, at: MonotonicMs): FactLines {
    const { memories } = this.#options;
    if (at - (shard.sweptAt ?? -Infinity) < sweepMs) return shard.lines;
    const serverMs = memories.serverTimeAt(at)?.min ?? -Infinity;
    const needed = withoutGoneLocks(shard.lines, (lock) => memories.isGone(lock), at, serverMs);
    // The lines stay until a write has succeeded, so a sweep that has found some is repeated.
    if (needed.size === shard.lines.size) shard.sweptAt = at;
    return needed;
  }

  async #read(name: string): Promise<void> {
    const { signal } = this.#flushTimeout;
    const { client, config } = this.#options;
    const stored = await get(
      client,
      { ...configMaps, namespace: config.namespace, name },
      { timeoutMs, signal },
    );
    if (stored === null) this.#shards.delete(name);
    const object = parseWatchedObject<ConfigMap>(stored);
    if (object === null) return;
    this.#forgetIfNewer(object);
    this.#receive(object);
  }

  /**
   * Forgets a known shard that is newer than what a read or a list has returned. Unlike a watch, those show what is stored now, which may
   * be older after a restore of etcd.
   */
  #forgetIfNewer({ name, resourceVersion }: WatchedObject<ConfigMap>): void {
    if (isOlderVersion(resourceVersion, this.#shards.get(name)?.version ?? '')) this.#shards.delete(name);
  }

  #failed(error: unknown): void {
    this.#options.failures.failed('FactWrites', error);
    this.#warn(error);
  }

  #warn(error: unknown): void {
    const { config, logger } = this.#options;
    const fields =
      error instanceof KubeError ? { reason: error.message, namespace: config.namespace } : { err: error };
    const failure = isPermanentRejection(error) ? 'permanent' : 'transient';
    if (this.#writeFailure !== failure) logger.warn(fields, writeWarnings[failure]);
    this.#writeFailure = failure;
  }

  #watchHandler(): WatchEventHandler<ConfigMap> {
    const { config, logger, sync, failures } = this.#options;
    let isLogged = false;
    const receive = (object: WatchedObject<ConfigMap>): void => {
      const shard = this.#receive(object);
      shard.watchedVersion = object.resourceVersion;
      this.#measureDelay(shard);
    };
    const drop = ({ name }: { readonly name: string }): void => void this.#shards.delete(name);
    return {
      restored: (version) => {
        for (const [name, batch] of this.#queue) {
          keepUpToVersion(batch, parseVersion(version) ?? 0);
          if (batch.size === 0) this.#queue.delete(name);
        }
        this.#shards.clear();
        this.#rejected.clear();
      },
      listed: (objects) => {
        for (const object of objects) this.#forgetIfNewer(object);
        objects.forEach(receive);
      },
      synced: () => sync.listed('SharedFacts'),
      added: receive,
      modified: receive,
      deleted: drop,
      deletedUnseen: drop,
      connected: () => {
        isLogged = false;
        failures.connected('FactWatch');
      },
      disconnected: (error) => {
        failures.failed('FactWatch', error);
        const fields = { reason: error.message, namespace: config.namespace };
        const level = levelOfInterruption(error);
        if (!isLogged) logger[level](fields, 'watch on shared facts interrupted');
        isLogged ||= level === 'warn';
        // The replica becomes ready without shared facts.
        sync.listed('SharedFacts');
      },
    };
  }

  #receive({ name, object, resourceVersion }: WatchedObject<ConfigMap>): Shard {
    const { clock, logger, memories } = this.#options;
    const none: Shard = { version: '', lines: new Map(), broken: 0, watchedVersion: '', written: null };
    const shard = this.#shards.get(name) ?? none;
    const isAlreadyKnown = shard.version !== '' && !isOlderVersion(shard.version, resourceVersion);
    if (isAlreadyKnown) return shard;
    const at = clock.monotonicMs();
    const known = this.#sending.get(name) ?? shard.lines;
    const { lines, changed, broken } = parseFactShard(name, object, known, at);
    if (broken > shard.broken)
      logger.warn({ configMap: name, lines: broken }, 'shared facts that cannot be read are ignored');
    Object.assign(shard, { version: resourceVersion, lines, broken, marks: labelsAndAnnotationsOf(object) });
    this.#shards.set(name, shard);
    this.#metrics.received.inc(changed.length);
    for (const each of changed) {
      memories.addSharedFacts(each.lock, each.facts, at);
      this.#undoneFacts.received(each, resourceVersion);
    }
    return shard;
  }

  /**
   * Measures from queueing a fact until this replica's own watch delivers it. Other replicas receive it at about the same time, but their
   * clocks cannot be compared with this one.
   */
  #measureDelay(shard: Shard): void {
    const { clock } = this.#options;
    const { written, watchedVersion } = shard;
    // Both the response and the watch event must have arrived. The event often comes first.
    if (written === null || watchedVersion === '' || isOlderVersion(watchedVersion, written.version)) return;
    for (const since of written.since)
      this.#metrics.windowSeconds.observe((clock.monotonicMs() - since) / 1000);
    shard.written = null;
  }

  #countDropped(cause: FactDropCause, count: number): void {
    if (count > 0) this.#metrics.dropped.inc({ cause }, count);
  }
}

/** Drops the queued facts whose writes a restore of etcd has undone. */
function keepUpToVersion(batch: Batch, present: ResourceVersion, changes = [...batch.values()]): void {
  for (const change of changes) {
    const key = describeLock(change.lock);
    const facts = factsUpToVersion(change.facts, present);
    if (hasNoFacts(facts) && (change.undone ?? []).length === 0) batch.delete(key);
    else batch.set(key, { ...change, facts });
  }
}
