/**
 * Remembers as whom the holders of locks write. A replica knows that from the takeovers that it has judged. For the others it looks up the
 * holder's pod in the background, so that the review of a policy finds the answer in memory.
 */
import { requesterOf } from '../../api-server/holder-requester.ts';
import { Loop } from '../../api-server/loop.ts';
import type { Decision } from '../../core/decision.ts';
import { holderLengthMax, resolvePod } from '../../core/holder-pod.ts';
import { describeLock, type LockRef, type LockWrite, type Requester } from '../../core/lock.ts';
import { recordOf } from '../../core/stamps.ts';
import type { Stored } from '../../core/stored.ts';
import { messageOf } from '../../errors.ts';
import type { Holding } from '../../lint/lock-out.ts';
import { setNewest } from '../../records/lru.ts';
import type { Context } from '../context.ts';

interface Known {
  readonly holder: string;
  /** Null: its pod was not found. */
  readonly requester: Requester | null;
  /** The uid of the pod that was known to hold the lock at the time, or empty. */
  readonly podUid: string;
}

/** LIMIT: at about 500 bytes each. */
const knownMax = 10_000;
/** LIMIT: in a larger cluster, holders are looked up only once a policy or a fence asks for them. */
const inAdvanceMax = 1_000;
/** LIMIT: five lookups a second, however fast locks change hands. */
const pauseMs = 200;
/** LIMIT: other replicas have told which pod took a lock by then. */
const settleMs = 1_000;
const taking: readonly Decision['transition'][] = ['create-held', 'acquire', 'takeover'];

export class Holders {
  readonly #context: Context;
  readonly #known = new Map<string, Known>();
  /** The locks to look up: first those that somebody has asked for. */
  readonly #asked = new Map<string, LockRef>();
  readonly #changed = new Map<string, LockRef>();
  readonly #loop: Loop;
  #isIdle = true;

  constructor(context: Context) {
    this.#context = context;
    this.#loop = new Loop({
      check: (signal) => this.#lookUpNext(signal),
      onError: (error) => context.logger.debug({ reason: messageOf(error) }, 'holder not looked up'),
      sleep: context.sleep,
    });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  judged({ lock, after, requester, dryRun }: LockWrite, { outcome, transition }: Decision): void {
    if (outcome === 'Deny' || dryRun || !taking.includes(transition)) return;
    const holder = recordOf(after)?.holder ?? null;
    if (holder !== null) this.#remember(lock, { holder, requester, podUid: requester.pod?.uid ?? '' });
  }

  /** Call this for each change of a lock. */
  shown(lock: LockRef, before: Stored | null, after: Stored | null): void {
    if (after === null) this.#known.delete(describeLock(lock));
    else if (after.holder !== null && after.holder !== before?.holder && this.#known.size < inAdvanceMax)
      this.#enqueue(this.#changed, lock);
  }

  /** Null if nobody holds the lock. If the requester is not known, it is looked up for the next call. */
  holdingOf(lock: LockRef): Holding | null {
    const { memories, clock } = this.#context;
    const record = recordOf(memories.shown(lock, clock.monotonicMs())?.state ?? null);
    if (record?.holder == null) return null;
    const known = this.#knownOf(lock, record.holder);
    if (known === null) this.#enqueue(this.#asked, lock);
    return { record, requester: known?.requester ?? null };
  }

  #knownOf(lock: LockRef, holder: string): Known | null {
    const known = this.#known.get(describeLock(lock));
    const pod = this.#context.memories.holderPod(lock);
    return known?.holder === holder && (pod === null || pod.uid === known.podUid) ? known : null;
  }

  #remember(lock: LockRef, known: Known): void {
    if (known.holder.length <= holderLengthMax) setNewest(this.#known, describeLock(lock), known, knownMax);
  }

  #enqueue(queue: Map<string, LockRef>, lock: LockRef): void {
    if (queue.size < inAdvanceMax) queue.set(describeLock(lock), lock);
    if (this.#isIdle) this.#loop.wake();
  }

  async #lookUpNext(signal: AbortSignal): Promise<number> {
    const { client, memories, clock } = this.#context;
    const wasIdle = this.#isIdle;
    this.#isIdle = this.#asked.size + this.#changed.size === 0;
    if (this.#isIdle) return Infinity;
    if (wasIdle && this.#asked.size === 0) return settleMs;
    for (const queue of [this.#asked, this.#changed])
      for (const [key, lock] of queue) {
        queue.delete(key);
        const holder = recordOf(memories.shown(lock, clock.monotonicMs())?.state ?? null)?.holder ?? null;
        if (holder === null || holder.length > holderLengthMax || this.#knownOf(lock, holder) !== null)
          continue;
        const pod = resolvePod(lock, holder, memories.holderPod(lock));
        if (pod === null) continue;
        this.#remember(lock, { holder, requester: await requesterOf(client, pod, signal), podUid: pod.uid });
        return pauseMs;
      }
    return 0;
  }
}
