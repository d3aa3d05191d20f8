/** Summarises and formats the results of the steps. */
import { linearFit, type Line } from '../statistics.ts';
import { countEverySeconds, type Figures } from './cost.ts';
import type { LargestStep, Row } from './steps.ts';

/** Derives the costs per lock for the extrapolation. */
export function figuresOf(rows: readonly Row[], { events, counting }: LargestStep): Figures {
  const fit = (of: (row: Row) => number): Line => linearFit(rows.map((row) => [row.watched, of(row)]));
  return {
    heapMiB: fit((row) => row.heapMiB),
    residentMiB: fit((row) => row.idle.residentMiB),
    peakMiB: fit((row) => row.idle.peakMiB),
    warmMs: fit((row) => row.warmMs),
    listedKiB: fit((row) => row.receivedKiB),
    eventProcessorMs: events.processorMs,
    eventBytes: events.receivedBytes,
    countProcessorMs: (counting.busy * 1_000 * countEverySeconds) / counting.watched,
  };
}

export function describeRow(row: Row): string {
  const { idle, takeovers, cut, restart } = row;
  const ms = (value: number): string => `${value.toFixed(value < 10 ? 2 : 0)} ms`;
  const mib = (value: number): string => `${value.toFixed(1)} MiB`;
  const recovery = ({ syncedMs, lists, watches, receivedKiB, processorMs }: typeof cut): string =>
    `synchronised after ${ms(syncedMs)}: ${lists} lists, ${watches} watches, ` +
    `${receivedKiB.toFixed(0)} KiB, CPU ${ms(processorMs)}`;
  const meanwhile =
    cut.takeovers === null
      ? ''
      : `; ${cut.takeovers.count} takeovers meanwhile, median ${ms(cut.takeovers.medianMs)}, p99 ${ms(cut.takeovers.p99Ms)}`;
  return [
    `${row.watched} locks, ${row.policies} policies: ready ${ms(row.readyMs)} (CPU ${ms(row.readyProcessorMs)}), warm ${ms(row.warmMs)}, ${row.receivedKiB.toFixed(0)} KiB; ` +
      `resident ${mib(idle.residentMiB)} (at most ${mib(idle.peakMiB)}), heap ${mib(row.heapMiB)}, busy ${(idle.busy * 100).toFixed(1)} %`,
    `  takeover: median ${ms(takeovers.guarded.medianMs)}, p99 ${ms(takeovers.guarded.p99Ms)}; unguarded: median ${ms(takeovers.unasked.medianMs)}, p99 ${ms(takeovers.unasked.p99Ms)} (${takeovers.guarded.count} of each)`,
    `  connections cut: all watches back after ${ms(cut.backMs)}, ${recovery(cut)}${meanwhile}`,
    ...(restart === null ? [] : [`  API server crashed: ${recovery(restart)}`]),
  ].join('\n');
}

export function describeLargestStep({ events, counting }: LargestStep): string {
  return [
    `a watch event: CPU ${(events.processorMs * 1_000).toFixed(0)} us, ${events.receivedBytes.toFixed(0)} bytes ` +
      `(${events.events} at ${events.perSecond.toFixed(0)}/s; the last was seen ${events.lagMs.toFixed(0)} ms after it was stored)`,
    `the first policy over ${counting.watched} locks: ${(counting.busy * 100).toFixed(1)} % of a processor, ${counting.heapMiB.toFixed(1)} MiB of heap`,
  ].join('\n');
}
