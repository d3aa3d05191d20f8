/**
 * The reconcile loop that all background tasks use: run a check, sleep until the next check is due or something has changed, and back off
 * after each error.
 */
import { Backoff, type BackoffOptions } from './backoff.ts';
import type { Sleep } from './ports.ts';

export interface LoopOptions {
  /** Runs one iteration of the background loop. Resolves to the delay before the next iteration, in milliseconds. */
  readonly check: (signal: AbortSignal) => Promise<number>;
  readonly onError: (error: unknown, retryInMs: number) => void;
  /** Returns the minimum delay before the loop retries after the given error. The default is the error's own `Retry-After`, if any. */
  readonly retryAfterMs?: (error: unknown) => number;
  readonly backoff?: BackoffOptions;
  /** A fixed delay before a retry, in place of the exponential back-off, for cheap periodic checks. `wake` can end it early. */
  readonly retryMs?: number;
  readonly sleep: Sleep;
}

/** LIMIT: the loop's sleep is capped, because a Node.js timer of more than 24.8 days fires at once. An extra check is harmless. */
const pauseMaxMs = 86_400_000;

/** The reason for aborting the loop's sleep. Without a reason, each `abort()` would build an exception with a stack trace. */
const woken = 'woken';

/** A background reconcile loop. Either call `start` and `stop`, or call `run`, which loops until its signal aborts. */
export class Loop {
  readonly #options: LoopOptions;
  readonly #backoff: Backoff;
  readonly #stopping = new AbortController();
  #running: Promise<void> | null = null;
  #hasFailed = false;
  /** The controller that interrupts the loop's sleep between two checks. It is aborted by `wake`, and when the loop ends. */
  #pause = new AbortController();

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#backoff = new Backoff(options.backoff);
  }

  /** Whether the loop's previous check has thrown. The error handler can use this to log an outage only once. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  start(): void {
    this.#running ??= this.run(this.#stopping.signal);
  }

  /** Ends the loop, and resolves when the check under way has ended. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  /** Tells the loop that something has changed, so that it runs its check at once, or once more if a check is under way. */
  wake(): void {
    this.#pause.abort(woken);
  }

  /** Runs the loop's check repeatedly until `signal` aborts. Never rejects: errors go to `onError`. */
  async run(signal: AbortSignal): Promise<void> {
    const { sleep } = this.#options;
    const endPause = (): void => this.#pause.abort(woken);
    signal.addEventListener('abort', endPause);
    while (!signal.aborted) {
      // INVARIANT: the abort controller is replaced before the check, so that a `wake` call during the check leads to another check.
      if (this.#pause.signal.aborted) this.#pause = new AbortController();
      const changed = this.#pause.signal;
      const { pauseMs, quietMs } = await this.#check(signal);
      // Waking the loop shortens neither a back-off nor a `Retry-After`. A struggling API server reports many changes, and those must not
      // cause more requests.
      if (quietMs > 0) await sleep(Math.min(quietMs, pauseMaxMs), signal);
      if (pauseMs > quietMs) await sleep(Math.min(pauseMs - quietMs, pauseMaxMs), changed);
    }
    signal.removeEventListener('abort', endPause);
  }

  /** Runs one check, and returns how long to sleep afterwards. `quietMs` is the first part of that sleep, which `wake` does not end. */
  async #check(signal: AbortSignal): Promise<{ readonly pauseMs: number; readonly quietMs: number }> {
    const { check, onError, retryAfterMs = retryAfterOf, retryMs } = this.#options;
    try {
      const pauseMs = await check(signal);
      this.#backoff.reset();
      this.#hasFailed = false;
      return { pauseMs, quietMs: 0 };
    } catch (error) {
      // An error from a check that was aborted by the loop's shutdown is neither reported nor retried.
      if (signal.aborted) return { pauseMs: 0, quietMs: 0 };
      const quietMs = retryMs === undefined ? this.#backoff.nextMs(retryAfterMs(error)) : retryAfterMs(error);
      const pauseMs = Math.max(quietMs, retryMs ?? 0);
      onError(error, pauseMs);
      this.#hasFailed = true;
      return { pauseMs, quietMs };
    }
  }
}

/** The retry delay in milliseconds that an error carries, such as the API server's `Retry-After`. 0 if the error has none. */
export function retryAfterOf(error: unknown): number {
  const asked = error instanceof Error && 'retryAfterMs' in error ? error.retryAfterMs : 0;
  return typeof asked === 'number' ? asked : 0;
}
