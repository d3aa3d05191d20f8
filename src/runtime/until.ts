/** Polls until a condition holds. */
import { setTimeout as sleep } from 'node:timers/promises';
import { LockwardenError } from './errors.ts';

export interface PollOptions {
  /** What is waited for. It completes the error message `this did not happen within 10 s: `. */
  readonly what: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** LIMIT: the conditions take seconds to come true, so ten polls a second are fast enough, and cheap. */
const pollMs = 100;

/**
 * Polls `check` until it returns something other than null, and resolves to that.
 *
 * @throws LockwardenError `ScenarioFailed` when it is never found; the reason of `signal` when that aborts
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
