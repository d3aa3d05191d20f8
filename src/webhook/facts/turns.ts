/**
 * Decides the order and the pace of writes to the ConfigMaps in which replicas share what they know about locks. Admission requests may
 * wait for those writes, so namespaces take turns, and a busy namespace cannot delay the rest.
 */
import type { LockWithSharedFacts } from './fact-shard.ts';

/** LIMIT: this pause allows 40 ConfigMap writes a second, which is less than the renewals of a hundred elections. */
const gapMs = 25;
/**
 * LIMIT: after a quiet period, this many ConfigMap writes may follow each other without a pause. More could not be stored anyway within the
 * time that an admission request waits for them.
 */
const burstWrites = 32;

type NamedBatch = readonly [name: string, batch: ReadonlyMap<string, LockWithSharedFacts>];

export class LockFactsWriteScheduler {
  /** For each namespace with queued updates, the sequence number of the last ConfigMap write that served it. */
  #turns = new Map<string, number>();
  #turn = 0;
  #nextWriteAt = -Infinity;

  /**
   * Chooses the next batch of lock updates to write: the oldest batch of the namespace whose last turn was longest ago. `batches` must be
   * sorted oldest first.
   */
  choose<Batch extends NamedBatch>(batches: readonly Batch[]): Batch | undefined {
    const turns = new Map<string, number>();
    let chosen: Batch | undefined;
    let earliest = Infinity;
    for (const batch of batches)
      for (const { lock } of batch[1].values()) {
        // A namespace that is new in the queue ranks behind those that are already waiting, but ahead of the one served last.
        const turn = this.#turns.get(lock.namespace) ?? this.#turn - 0.5;
        turns.set(lock.namespace, turn);
        if (turn < earliest) [chosen, earliest] = [batch, turn];
      }
    this.#turn += 1;
    for (const { lock } of chosen?.[1].values() ?? []) turns.set(lock.namespace, this.#turn);
    this.#turns = turns;
    return chosen;
  }

  /** Charges a ConfigMap write, from `startedAt` to `at`, to the rate limit. Returns the pause before the next write. */
  pauseMs(startedAt: number, at: number): number {
    this.#nextWriteAt =
      Math.max(this.#nextWriteAt, startedAt - burstWrites * gapMs) + (at - startedAt) + gapMs;
    return Math.max(1, this.#nextWriteAt - at);
  }
}
