/** Compares ways of writing by interleaving them: single writes measure latency, and batches measure the CPU time of other processes. */
import { setTimeout as sleep } from 'node:timers/promises';

import { median, quantile, shuffled } from './statistics.ts';
import { cpuSecondsOf } from './processes.ts';
import type { Write } from './writes.ts';

/** A way of writing, and the processes whose CPU time counts. */
export interface Way {
  readonly write: Write;
  /** Process IDs by name. */
  readonly processes: Readonly<Record<string, number>>;
}

export interface Measured {
  /** The latencies of the single writes. */
  readonly tookMs: readonly number[];
  /** CPU time of the processes for each write, in milliseconds. */
  readonly cpuMs: Readonly<Record<string, number>>;
  /** The number of all writes, including the warm-up. */
  readonly writes: number;
}

export interface TurnsOptions {
  readonly rounds: number;
  /** Each way makes this many single writes per round, and as many in a batch. Default: 100. */
  readonly perRound?: number;
  /** Rounds that are not counted. Default: 4. */
  readonly warmUp?: number;
  /** A wait after each batch, so that deferred work counts too. Default: 0. */
  readonly settleMs?: number;
  readonly beforeRound?: () => Promise<void>;
}

/** The results are in the order of `ways`. */
export async function takeTurns<Name>(
  ways: ReadonlyMap<Name, Way>,
  { rounds, perRound = 100, warmUp = 4, settleMs = 0, beforeRound }: TurnsOptions,
): Promise<ReadonlyMap<Name, Measured>> {
  const tallies = [...ways].map(([name, way]) => new Tally(name, way));
  for (let round = -warmUp; round < rounds; round += 1) {
    const counts = round >= 0;
    await beforeRound?.();
    for (let index = 0; index < perRound; index += 1)
      for (const tally of shuffled(tallies)) await tally.writeOne(counts);
    for (const tally of shuffled(tallies)) await tally.writeBatch(perRound, settleMs, counts);
  }
  return new Map(tallies.map((tally) => [tally.name, tally.measured(rounds * perRound)]));
}

/** The latency of each way, and the CPU time of all its processes per write. */
export function summaryOf<Name>(
  measured: ReadonlyMap<Name, Measured>,
): { way: Name; medianMs: number; p99Ms: number; cpuMs: number }[] {
  return [...measured].map(([way, { tookMs, cpuMs }]) => ({
    way,
    medianMs: median(tookMs),
    p99Ms: quantile(tookMs, 0.99),
    cpuMs: Object.values(cpuMs).reduce((sum, each) => sum + each),
  }));
}

class Tally<Name> {
  readonly name: Name;
  readonly #way: Way;
  readonly #tookMs: number[] = [];
  readonly #spent: Map<string, number>;
  #writes = 0;

  constructor(name: Name, way: Way) {
    this.name = name;
    this.#way = way;
    this.#spent = new Map(Object.keys(way.processes).map((process) => [process, 0]));
  }

  async writeOne(counts: boolean): Promise<void> {
    this.#writes += 1;
    const tookMs = await this.#way.write();
    if (counts) this.#tookMs.push(tookMs);
  }

  async writeBatch(length: number, settleMs: number, counts: boolean): Promise<void> {
    const before = await this.#spentSoFar();
    for (let index = 0; index < length; index += 1) await this.#way.write();
    this.#writes += length;
    if (settleMs > 0) await sleep(settleMs);
    const after = await this.#spentSoFar();
    if (!counts) return;
    for (const [process, seconds] of this.#spent)
      this.#spent.set(process, seconds + (after.get(process) ?? NaN) - (before.get(process) ?? NaN));
  }

  measured(batchedWrites: number): Measured {
    const cpuMs: Readonly<Record<string, number>> = Object.fromEntries(
      [...this.#spent].map(([process, seconds]) => [process, (seconds * 1_000) / batchedWrites] as const),
    );
    return { tookMs: this.#tookMs, cpuMs, writes: this.#writes };
  }

  async #spentSoFar(): Promise<ReadonlyMap<string, number>> {
    const processes = Object.entries(this.#way.processes);
    return new Map(
      await Promise.all(processes.map(async ([name, pid]) => [name, await cpuSecondsOf(pid)] as const)),
    );
  }
}
