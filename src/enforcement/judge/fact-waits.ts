/**
 * Lets a review wait for a watch event or a shared fact that is on its way (`core/missing.ts`). Each change of the lock's memory wakes it.
 * All waits of a review, with its pod lookup, share one deadline.
 */
import { admissionLookupDeadlineMs } from '../../api-server/holder-processes.ts';
import type { MonotonicClock, Sleep } from '../../runtime/ports.ts';
import type { Decision } from '../../core/decision.ts';
import type { LockRef } from '../../core/lock.ts';
import {
  deletionResponseDelayMs,
  decisionInputToWaitFor,
  type DecisionInputs,
  type MissingDecisionInput,
} from '../../core/missing.ts';
import type { MonotonicMs } from '../../core/time.ts';
import type { LockMemories } from './lock-memories.ts';

/** LIMIT: a shared fact often leads to a pod lookup, which needs the last 100 ms of the deadline. */
const waitMs = admissionLookupDeadlineMs - 100;
/**
 * LIMIT: a review that waits keeps its body and its connection. One namespace gets a sixteenth of the room for bodies (`requestLimits`), and
 * at most 128 of the 1,000 connections. Its further reviews are decided at once.
 */
const namespaceBytesMax = 4 * 1024 * 1024;
const reviewBytesMin = namespaceBytesMax / 128;

export interface LockUpdateWaiterDependencies {
  readonly memories: Pick<LockMemories, 'factsFor' | 'memoryOf' | 'isWatched' | 'follow'>;
  readonly clock: MonotonicClock;
  readonly sleep: Sleep;
  /** Whether the API server confirms that the lock's object exists now. Never throws. */
  readonly exists: (lock: LockRef) => Promise<boolean>;
}

export interface PendingAdmissionRequest extends DecisionInputs {
  /** When the review arrived. */
  readonly at: MonotonicMs;
  readonly bytes: number;
}

export class LockUpdateWaiter {
  readonly #ports: LockUpdateWaiterDependencies;
  /** The size of the waiting reviews, by namespace. There is no common limit, because one tenant could use that up. */
  readonly #bytes = new Map<string, number>();

  constructor(ports: LockUpdateWaiterDependencies) {
    this.#ports = ports;
  }

  /**
   * Resolves once the watch event or shared fact that the review needs has arrived, or the time is up. Null if the review does not wait.
   */
  untilKnown(review: PendingAdmissionRequest): Promise<void> | null {
    if (this.#missing(review) === null) return null;
    return this.#ifRoom(review, () => this.#follow(review));
  }

  /**
   * Delays the answer to a deletion by somebody other than the holder, until the other replicas have heard of that holder
   * (`deletionDelayMs`). Null if the answer does not wait.
   */
  untilSpread(review: PendingAdmissionRequest, decision: Decision): Promise<void> | null {
    const { memories, clock, sleep } = this.#ports;
    const { write, at } = review;
    if (write.operation !== 'DELETE') return null;
    const leftMs =
      at + deletionResponseDelayMs(memories.memoryOf(write.lock), decision, at) - clock.monotonicMs();
    return leftMs > 0 ? this.#ifRoom(review, () => sleep(leftMs, new AbortController().signal)) : null;
  }

  /** The time that the review has left for a lookup. */
  leftMs({ at }: PendingAdmissionRequest): number {
    return Math.max(1, at + admissionLookupDeadlineMs - this.#ports.clock.monotonicMs());
  }

  #missing(review: PendingAdmissionRequest): MissingDecisionInput | null {
    const { memories } = this.#ports;
    const { lock } = review.write;
    return memories.isWatched(lock)
      ? decisionInputToWaitFor(memories.memoryOf(lock), review, review.at)
      : null;
  }

  async #follow(review: PendingAdmissionRequest): Promise<void> {
    const { memories, sleep, exists } = this.#ports;
    const { write, at } = review;
    const known = new AbortController();
    const missingNow = () => this.#missing({ ...review, facts: memories.factsFor(write, at) });
    const shownUid = () => memories.memoryOf(write.lock).stored?.state.uid;
    let askedFor: string | undefined;
    const check = (): void => {
      const [missing, uid] = [missingNow(), shownUid()];
      if (missing === null) known.abort();
      if (missing !== 'deletion' || uid === askedFor) return;
      // Some clients try for a lock by creating it, although it exists. No watch event will come then, so the API server is asked whether
      // the lock is still there.
      askedFor = uid;
      void exists(write.lock).then((isThere) => {
        if (isThere && shownUid() === uid) known.abort();
      });
    };
    check();
    const unfollow = memories.follow(write.lock, check);
    await sleep(waitMs, known.signal).finally(unfollow);
  }

  #ifRoom({ write, bytes }: PendingAdmissionRequest, wait: () => Promise<void>): Promise<void> | null {
    const { namespace } = write.lock;
    const add = (amount: number): void => {
      const sum = (this.#bytes.get(namespace) ?? 0) + amount;
      if (sum === 0) this.#bytes.delete(namespace);
      else this.#bytes.set(namespace, sum);
    };
    if ((this.#bytes.get(namespace) ?? 0) >= namespaceBytesMax) return null;
    const size = Math.max(bytes, reviewBytesMin);
    add(size);
    return wait().finally(() => add(-size));
  }
}
