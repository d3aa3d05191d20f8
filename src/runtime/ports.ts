/** The dependencies that background work is given: clock, sleep and logger. */
import { setTimeout as delay } from 'node:timers/promises';
import type { MonotonicMs } from '../core/time.ts';

/** The monotonic half of the clock. */
export interface MonotonicClock {
  monotonicMs(): MonotonicMs;
}

/** Resolves after `ms` milliseconds, or as soon as `signal` aborts: it never rejects, so callers check the signal. */
export type Sleep = (ms: number, signal: AbortSignal) => Promise<void>;

/** Structured log: constant message, variables as fields. pino fits. */
export interface Logger {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

/** Sleeps on a timer that does not keep the process alive. */
export const timerSleep: Sleep = async (ms, signal) => {
  try {
    await delay(ms, undefined, { signal, ref: false });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
};

/** Resolves once `signal` is aborted. */
export function untilAborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    signal.addEventListener('abort', resolve, { once: true });
    if (signal.aborted) resolve(undefined);
  });
}

/** Like `AbortSignal.timeout`, on the injected sleep. It also aborts as soon as `signal` does. */
export function abortAfter(
  ms: number,
  sleep: Sleep,
  signal: AbortSignal = new AbortController().signal,
): AbortSignal {
  const timeout = new AbortController();
  void sleep(ms, signal).then(() => timeout.abort());
  return timeout.signal;
}

/** Like `setInterval`, on the injected sleep, until `signal` aborts. */
export async function repeatUntilAborted(
  work: () => void,
  ms: number,
  sleep: Sleep,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(ms, signal);
    if (signal.aborted) return;
    work();
  }
}

/** `repeat` as an object that can be started and stopped. */
export function periodicTask(ms: number, sleep: Sleep, work: () => void): { start(): void; stop(): void } {
  const stopping = new AbortController();
  return {
    start: () => void repeatUntilAborted(work, ms, sleep, stopping.signal),
    stop: () => stopping.abort(),
  };
}
