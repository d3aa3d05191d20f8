/** Polls until a condition holds. */
import { setTimeout as sleep } from 'node:timers/promises';
import { LockwardenError } from './errors.ts';

interface PollOptions {
  /** Names the awaited event for the error on a timeout, which reads `this did not happen within 10 s: WHAT`. */
  readonly what: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** LIMIT: cheap, and fast enough for conditions that take seconds to come true. */
const pollMs = 100;

/**
 * Resolves to the first result of `check` that is not null.
 *
 * @throws LockwardenError `ScenarioFailed` on timeout, or the abort reason if the signal aborts
 */
export async function pollUntil<T>(check: () => Promise<T | null> | T | null, wait: PollOptions): Promise<T> {
  for (let waitedMs = 0; waitedMs <= wait.timeoutMs; waitedMs += pollMs) {
    wait.signal.throwIfAborted();
    const found = await check();
    if (found !== null) return found;
    await sleep(pollMs, undefined, { signal: wait.signal });
  }
  throw new LockwardenError(
    'ScenarioFailed',
    `this did not happen within ${wait.timeoutMs / 1_000} s: ${wait.what}`,
  );
}
