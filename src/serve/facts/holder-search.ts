/**
 * Looks up the pods of holders that no replica saw take their locks, and shares them like any other fact. This runs in the background, and
 * costs one request for each such lock. Later replicas find the answer among the shared facts.
 */
import { isKind } from '../../api-server/errors.ts';
import { Loop } from '../../api-server/loop.ts';
import { podReportOf, readPodNamed } from '../../api-server/pod-reports.ts';
import { expiryOf } from '../../core/expiry.ts';
import { matchOf } from '../../core/found-pod.ts';
import { podNamesIn } from '../../core/holder-pod.ts';
import { describeLock, type LockRef } from '../../core/lock.ts';
import { tenancyOf } from '../../core/process.ts';
import type { Stored } from '../../core/stored.ts';
import { messageOf } from '../../errors.ts';
import { isNodeLease } from '../../policy/built-in.ts';
import type { Context } from '../context.ts';

/** LIMIT: at most 100 locks a second. A cluster with 300 elections takes three seconds, and one with 100,000 a quarter of an hour. */
const batchMax = 10;
const pauseMs = 100;
/** LIMIT: checking this many locks in memory keeps reviews waiting for a few milliseconds. */
const scanMax = 500;
/** LIMIT: if another replica has judged the takeover, its fact has arrived by then. */
const settleMs = 1_000;

interface Queued {
  readonly lock: LockRef;
  readonly dueAt: number;
}

export class HolderSearch {
  readonly #context: Context;
  /** By lock, the earliest first. */
  readonly #queue = new Map<string, Queued>();
  /** The locks that are looked up after their next renewal. */
  readonly #dormant = new Set<string>();
  readonly #loop: Loop;
  #hasWarned = false;

  constructor(context: Context) {
    this.#context = context;
    this.#loop = new Loop({
      check: (signal) => this.#check(signal),
      onError: (error) => this.#failed(error),
      sleep: context.sleep,
    });
  }

  start(): void {
    this.#loop.start();
    void this.#context.sync.done.then(() => this.#loop.wake());
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Call this for each change of a lock. */
  shown(lock: LockRef, before: Stored | null, after: Stored | null): void {
    const isSameTenure = after?.tenure === before?.tenure;
    if (isSameTenure && this.#dormant.size === 0) return;
    const key = describeLock(lock);
    if (!this.#dormant.delete(key) && isSameTenure) return;
    this.#queue.delete(key);
    if (after?.holder == null || isNodeLease(lock) || lock.namespace === this.#context.config.namespace)
      return;
    this.#enqueue(lock);
    if (this.#queue.size === 1) this.#loop.wake();
  }

  #enqueue(lock: LockRef): void {
    this.#queue.set(describeLock(lock), { lock, dueAt: this.#context.clock.monotonicMs() + settleMs });
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { sync, clock } = this.#context;
    if (!sync.isDone) return Infinity;
    const lookups = this.#takeDue().map((lock) => this.#lookUp(lock, signal));
    const failure = (await Promise.allSettled(lookups)).find((each) => each.status === 'rejected');
    if (failure !== undefined) throw failure.reason;
    // `wake` must not cut this pause short.
    if (lookups.length > 0) await this.#context.sleep(pauseMs, signal);
    const [next] = this.#queue.values();
    return next === undefined ? Infinity : Math.max(1, next.dueAt - clock.monotonicMs());
  }

  /** Takes the next locks that need a lookup from the queue, and drops those before them that need none. */
  #takeDue(): readonly LockRef[] {
    const { memories, clock } = this.#context;
    const at = clock.monotonicMs();
    const due: LockRef[] = [];
    let scanned = 0;
    for (const [key, { lock, dueAt }] of this.#queue) {
      if (dueAt > at || due.length === batchMax || scanned === scanMax) break;
      scanned += 1;
      this.#queue.delete(key);
      const unknown = memories.withUnknownAuthor(lock);
      if (unknown?.holder == null || podNamesIn(unknown.holder).length === 0) continue;
      // Most clusters have many abandoned locks.
      if (expiryOf(unknown.state, null, memories.serverTimeAt(at), 0).verdict === 'expired')
        this.#dormant.add(key);
      else due.push(lock);
    }
    return due;
  }

  /** @throws KubeError, after it has queued the lock again */
  async #lookUp(lock: LockRef, signal: AbortSignal): Promise<void> {
    const { client, memories } = this.#context;
    const stored = memories.withUnknownAuthor(lock);
    const tenancy = stored && tenancyOf(stored.state);
    if (stored === null || tenancy === null) return;
    const { namespace } = lock;
    for (const name of podNamesIn(tenancy.holder)) {
      const object = await readPodNamed(client, { namespace, name }, signal).catch((error: unknown) => {
        this.#enqueue(lock);
        throw error;
      });
      const report = podReportOf(object, false);
      if (report === null) continue;
      const match = matchOf(report, tenancy);
      if (match === 'yes') memories.found(lock, stored, { namespace, name, uid: report.uid });
      if (match === 'not yet') this.#dormant.add(describeLock(lock));
      if (match !== 'no') return;
    }
  }

  #failed(error: unknown): void {
    const { logger } = this.#context;
    const fields = { reason: messageOf(error) };
    // Other components report an outage.
    if (this.#hasWarned || !isKind(error, 'forbidden')) logger.debug(fields, 'holder not looked up');
    else logger.warn(fields, 'pods cannot be read, so leaders that were there first are not fully protected');
    this.#hasWarned ||= isKind(error, 'forbidden');
  }
}
