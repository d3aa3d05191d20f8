/** Formats the results of the steps. */
import type { Latency, Recovery } from './measures.ts';
import type { Disturbed, Row } from './steps.ts';

const ms = (value: number): string => `${value.toFixed(value < 10 ? 2 : 0)} ms`;
const mib = (value: number): string => `${value.toFixed(1)} MiB`;

export function describeRow(row: Row): string {
  const { idle, takeovers, statusesMs, disturbed } = row;
  return [
    `${row.watched} locks, ${row.policies} policies, limit ${row.limitMiB} MiB`,
    `  ready ${ms(row.readyMs)} (CPU ${ms(row.readyProcessorMs)}), warm ${ms(row.warmMs)}, ${row.receivedKiB.toFixed(0)} KiB`,
    `  resident ${mib(idle.residentMiB)} (at most ${mib(idle.peakMiB)}), heap ${mib(row.heapMiB)}, busy ${(idle.busy * 100).toFixed(1)} %`,
    `  takeovers: ${describeLatency(takeovers.guarded)}; unguarded: ${describeLatency(takeovers.unasked)}`,
    ...(statusesMs === null ? [] : [`  all statuses written after ${ms(statusesMs)}`]),
    ...(disturbed === null ? [] : describeDisturbed(disturbed)),
  ].join('\n');
}

function describeDisturbed({ events, cut, restart, peakMiB }: Disturbed): readonly string[] {
  return [
    `  a watch event: CPU ${(events.processorMs * 1_000).toFixed(0)} us, ${events.receivedBytes.toFixed(0)} bytes ` +
      `(${events.events} at ${events.perSecond.toFixed(0)}/s; the last was seen ${ms(events.lagMs)} after it was stored)`,
    `  connections cut: all watches back after ${ms(cut.backMs)}, ${describeRecovery(cut)}`,
    `  API server crashed: ${describeRecovery(restart)}; resident at most ${mib(peakMiB)}`,
  ];
}

function describeRecovery({
  syncedMs,
  lists,
  watches,
  receivedKiB,
  processorMs,
  takeovers,
}: Recovery): string {
  const meanwhile = takeovers === null ? '' : `; takeovers meanwhile: ${describeLatency(takeovers)}`;
  return `synchronised after ${ms(syncedMs)}: ${lists} lists, ${watches} watches, ${receivedKiB.toFixed(0)} KiB, CPU ${ms(processorMs)}${meanwhile}`;
}

function describeLatency({ count, medianMs, p99Ms }: Latency): string {
  return `median ${ms(medianMs)}, p99 ${ms(p99Ms)} of ${count}`;
}
