/**
 * Answers each IPC message with the memory use of this process, and its event loop delay since the previous message: `node --import
 * bench/peers/vitals.ts PROGRAM`.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks';

export interface Vitals {
  readonly heapUsedMiB: number;
  readonly externalMiB: number;
  /** The event loop delay: how late timers fire. */
  readonly loopP50Ms: number;
  readonly loopP99Ms: number;
  readonly loopMaxMs: number;
}

/** LIMIT: fine enough to show a small review, at negligible cost. */
const resolutionMs = 1;

const delay = monitorEventLoopDelay({ resolution: resolutionMs });
delay.enable();

process.on('message', () => {
  process.send?.(vitals());
  delay.reset();
});
// Otherwise the channel would keep the process alive.
process.channel?.unref();

function vitals(): Vitals {
  const { heapUsed, external } = process.memoryUsage();
  // The histogram records the time between two timers, which includes the resolution.
  const inMs = (nanoseconds: number): number => Math.max(0, nanoseconds / 1e6 - resolutionMs);
  return {
    heapUsedMiB: heapUsed / 1024 ** 2,
    externalMiB: external / 1024 ** 2,
    loopP50Ms: inMs(delay.percentile(50)),
    loopP99Ms: inMs(delay.percentile(99)),
    loopMaxMs: inMs(delay.max),
  };
}
