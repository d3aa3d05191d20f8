/**
 * The order and pace in which a replica writes the facts that it shares with the others. Their admission requests may wait for those, so
 * namespaces take turns, and a busy one cannot delay the rest.
 */
import type { LockWithSharedFacts } from './fact-shard.ts';

/** LIMIT: 40 writes a second are fewer than the renewals of a hundred elections. */
const gapMs = 25;
/** LIMIT: enough to write every shard four times, as when hundreds of locks are taken and then deleted. */
const burstWrites = 256;

type NamedBatch = readonly [name: string, batch: ReadonlyMap<string, LockWithSharedFacts>];

export class FactWriteScheduler {
  /** For each waiting namespace, the number of the last write that served it. */
  #turns = new Map<string, number>();
  #turn = 0;
  #nextWriteAt = -Infinity;

  /** The oldest batch of the namespace whose last turn was longest ago. `batches` must be sorted oldest first. */
  choose<Batch extends NamedBatch>(batches: readonly Batch[]): Batch | undefined {
    const turns = new Map<string, number>();
    let chosen: Batch | undefined;
    let earliest = Infinity;
    for (const batch of batches)
      for (const { lock } of batch[1].values()) {
        // A new namespace ranks behind those that are already waiting, but ahead of the one served last.
        const turn = this.#turns.get(lock.namespace) ?? this.#turn - 0.5;
        turns.set(lock.namespace, turn);
        if (turn < earliest) {
          chosen = batch;
          earliest = turn;
        }
      }
    this.#turn += 1;
    for (const { lock } of chosen?.[1].values() ?? []) turns.set(lock.namespace, this.#turn);
    this.#turns = turns;
    return chosen;
  }

  /** Charges writes to the rate limit, and returns the pause before the next. */
  pauseMs(startedAt: number, at: number, writes = 1): number {
    const chargedFrom = Math.max(this.#nextWriteAt, startedAt - burstWrites * gapMs);
    const tookMs = at - startedAt;
    this.#nextWriteAt = chargedFrom + tookMs + writes * gapMs;
    return Math.max(1, this.#nextWriteAt - at);
  }
}
