/** The `memory` part of bench/stress.ts. */
import { setTimeout as sleep } from 'node:timers/promises';

import type { Vitals } from '../peers/vitals.ts';
import { latenciesOf } from './webhook-load.ts';
import { bodies } from './bodies.ts';
import type { MonitoredPeer } from './peer.ts';
import { resetPeakOf, peakResidentMiBOf, residentMiBOf } from './processes.ts';
import { memoryLimitMiB } from './production.ts';

/** The memory use at one moment, and the peak since the previous sample. */
export interface MemorySample extends Pick<Vitals, 'heapUsedMiB' | 'externalMiB'> {
  readonly when: string;
  readonly residentMiB: number;
  readonly peakResidentMiB: number;
}

/** LIMIT: as in direct.ts. With more connections, lockwarden answers 503. */
const largeConnections = 16;

/** Collects and prints memory samples. */
export class MemorySamples {
  readonly taken: MemorySample[] = [];
  readonly #peer: MonitoredPeer;

  constructor(peer: MonitoredPeer) {
    this.#peer = peer;
  }

  async take(when: string): Promise<void> {
    const { pid } = this.#peer;
    const { heapUsedMiB, externalMiB } = await this.#peer.vitals();
    const [residentMiB, peakResidentMiB] = [await residentMiBOf(pid), await peakResidentMiBOf(pid)];
    await resetPeakOf(pid);
    this.taken.push({ when, residentMiB, peakResidentMiB, heapUsedMiB, externalMiB });
    const [resident, peak, heap, external] = [residentMiB, peakResidentMiB, heapUsedMiB, externalMiB].map(
      (mebibytes) => mebibytes.toFixed(0).padStart(3),
    );
    process.stdout.write(
      `${when.padEnd(42)} resident ${resident} MiB, at most ${peak} since, of a limit of ${memoryLimitMiB()}; heap ${heap}, external ${external}\n`,
    );
  }
}

/** LIMIT: enough bursts to distinguish steady growth from the warm-up. */
const bursts = 6;

/** Alternates floods of large objects with pauses. Memory that keeps growing is a leak. */
export async function stressMemory(
  peer: MonitoredPeer,
  levels: MemorySamples,
  { seconds, restSeconds }: { readonly seconds: number; readonly restSeconds: number },
): Promise<void> {
  for (let burst = 1; burst <= bursts; burst += 1) {
    const { text, isAllowed } = bodies()['ConfigMap of 1 MiB']();
    const load = { body: text, isAllowed, connections: largeConnections, seconds, rate: null };
    const answered = await latenciesOf(peer, load);
    const rate = (answered.length / seconds).toFixed(0);
    await levels.take(`${rate} large objects a second, burst ${burst}`);
    await sleep(restSeconds * 1_000);
    await levels.take(`${restSeconds} s later`);
  }
}
