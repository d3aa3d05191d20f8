/** Background loops and time measurements. */
import { setTimeout as sleep } from 'node:timers/promises';

/** Runs `act` repeatedly, with a pause after each run, until `signal` is aborted. */
export async function repeat(
  signal: AbortSignal,
  pauseMs: number,
  act: () => Promise<unknown>,
): Promise<void> {
  while (!signal.aborted) {
    await act();
    await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
  }
}

export function logDuration(what: string, ms: number): void {
  console.log(`${what}: ${Math.round(ms)} ms`);
}
