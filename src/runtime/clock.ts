/**
 * Reads the machine's clocks. Most other modules get times, or a `Clock`, as arguments.
 *
 * `performance.now()` stops while the machine is suspended or its VM is paused, but leases keep expiring. A lease that was renewed before a
 * suspend would still look live afterwards. So the suspended time is added, from the kernel's boot clock. Reading that clock costs about 15
 * us (a file in /proc), so it is read only when the wall clock and the monotonic clock drift apart. The wall clock itself is never trusted.
 * SOURCE: https://github.com/nodejs/node/issues/47724 (performance.now() does not count suspend)
 */
import { uptime } from 'node:os';
import { monotonicMs, type MonotonicMs } from '../core/time/time.ts';

/** The source of monotonic and wall-clock time. It is injected, so that tests can use a clock that they advance by hand. */
export interface Clock {
  /** Milliseconds since an arbitrary start. The value includes time in which the machine was suspended, and never goes backwards. */
  monotonicMs(): MonotonicMs;
  /** Milliseconds since the Unix epoch, by this machine's clock. It may be wrong, and may step. */
  wallMs(): number;
}

interface RawSystemClocks {
  /** A monotonic time that stands still while the machine is suspended. */
  runningMs(): number;
  /** The time since the boot. It is coarse, but keeps counting while the machine is suspended. */
  bootMs(): number;
  wallMs(): number;
}

const machineClocks: RawSystemClocks = {
  runningMs: () => performance.now(),
  bootMs: () => uptime() * 1000,
  wallMs: () => Date.now(),
};

/** LIMIT: five times the boot clock's resolution (10 ms on Linux). A real suspend takes longer to enter and leave. */
const suspendMinMs = 50;

/** Creates the real clock, whose monotonic time includes the time in which the machine was suspended. */
export function systemClock(sources: RawSystemClocks = machineClocks): Clock {
  const bootOffsetMs = sources.bootMs() - sources.runningMs();
  let lastWallOffsetMs = sources.wallMs() - sources.runningMs();
  let suspendedMs = 0;
  return {
    monotonicMs: () => {
      const runningMs = sources.runningMs();
      const wallOffsetMs = sources.wallMs() - runningMs;
      if (Math.abs(wallOffsetMs - lastWallOffsetMs) >= suspendMinMs) {
        // Either the wall clock was set, or the machine was suspended. The boot clock advances only in the second case.
        lastWallOffsetMs = wallOffsetMs;
        const sleptMs = sources.bootMs() - runningMs - bootOffsetMs;
        // INVARIANT: the suspended time only grows, so the monotonic time never goes backwards.
        if (sleptMs - suspendedMs >= suspendMinMs) suspendedMs = sleptMs;
      }
      return monotonicMs(runningMs + suspendedMs);
    },
    wallMs: () => sources.wallMs(),
  };
}
