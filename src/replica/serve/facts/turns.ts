/** The order and the pace of the writes of shared facts. Reviews wait for facts, so a busy namespace must not delay those of the others. */
import type { LockWithSharedFacts } from '../../../stored/fact-shard.ts';

/** LIMIT: 40 writes a second are less than the renewals of a hundred elections. */
const gapMs = 25;
/** LIMIT: after a quiet time, this many writes need no gap. More could not be stored within the time that a review waits for facts. */
const burstWrites = 32;

type NamedBatch = readonly [name: string, batch: ReadonlyMap<string, LockWithSharedFacts>];

export class LockFactsWriteScheduler {
  /** For each namespace with queued facts, the number of the turn in which it was last served. */
  #turns = new Map<string, number>();
  #turn = 0;
  #nextWriteAt = -Infinity;

  /** Chooses the oldest batch of the namespace whose last turn was longest ago. `batches` begins with the oldest. */
  choose<Batch extends NamedBatch>(batches: readonly Batch[]): Batch | undefined {
    const turns = new Map<string, number>();
    let chosen: Batch | undefined;
    let earliest = Infinity;
    for (const batch of batches)
      for (const { lock } of batch[1].values()) {
        // A namespace that joins comes after those that wait already, but before the one that has just had its turn.
        const turn = this.#turns.get(lock.namespace) ?? this.#turn - 0.5;
        turns.set(lock.namespace, turn);
        if (turn < earliest) [chosen, earliest] = [batch, turn];
      }
    this.#turn += 1;
    for (const { lock } of chosen?.[1].values() ?? []) turns.set(lock.namespace, this.#turn);
    this.#turns = turns;
    return chosen;
  }

  /** Counts a write that lasted from `startedAt` to `at`, and returns the pause before the next one. */
  pauseMs(startedAt: number, at: number): number {
    this.#nextWriteAt =
      Math.max(this.#nextWriteAt, startedAt - burstWrites * gapMs) + (at - startedAt) + gapMs;
    return Math.max(1, this.#nextWriteAt - at);
  }
}
