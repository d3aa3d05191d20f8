/**
 * The reconcile loop for background tasks: run a check, sleep until the next check is due or something has changed, and back off
 * after each error.
 */
import { Backoff, type BackoffOptions } from './backoff.ts';
import type { Sleep } from './ports.ts';

export interface LoopOptions {
  /** Does one round of work, and resolves to the delay before the next, in milliseconds. */
  readonly check: (signal: AbortSignal) => Promise<number>;
  readonly onError: (error: unknown, retryInMs: number) => void;
  /** The minimum delay before a retry. Default: the error's own `Retry-After`, if any. */
  readonly retryAfterMs?: (error: unknown) => number;
  readonly backoff?: BackoffOptions;
  /** A fixed delay in place of the back-off, for cheap periodic checks. `wake` can end it early. */
  readonly retryMs?: number;
  readonly sleep: Sleep;
}

/** LIMIT: a Node.js timer of more than 24.8 days fires at once. An extra check is harmless. */
const pauseMaxMs = 86_400_000;

/** The reason for ending a pause. Without one, each `abort()` would build an exception with a stack trace. */
const wakeReason = 'woken';

/**
 * Runs a check again and again, with a back-off after errors. Either call `start` and `stop`, or call `run`, which loops until its signal
 * aborts.
 */
export class Loop {
  readonly #options: LoopOptions;
  readonly #backoff: Backoff;
  readonly #stopping = new AbortController();
  #running: Promise<void> | null = null;
  #hasFailed = false;
  /** Ends the current pause. It is aborted by `wake`, and when the loop ends. */
  #pause = new AbortController();

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#backoff = new Backoff(options.backoff);
  }

  /** Whether the previous check has thrown. With this, `onError` can log an outage only once. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  start(): void {
    this.#running ??= this.run(this.#stopping.signal);
  }

  /** Stops the loop, and resolves when the check under way has ended. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  /** Runs the check at once, or once more if one is under way. It does not shorten a back-off or a `Retry-After`. */
  wake(): void {
    this.#pause.abort(wakeReason);
  }

  /** Loops until the signal aborts. It never rejects: errors go to `onError`. */
  async run(signal: AbortSignal): Promise<void> {
    const { sleep } = this.#options;
    const endPause = (): void => this.#pause.abort(wakeReason);
    signal.addEventListener('abort', endPause);
    while (!signal.aborted) {
      // INVARIANT: the controller is replaced before the check, so that a `wake` during the check leads to another.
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

  /** Runs one check, and returns the pause that follows. `quietMs` is its first part, which `wake` does not end. */
  async #check(signal: AbortSignal): Promise<{ readonly pauseMs: number; readonly quietMs: number }> {
    const { check, onError, retryAfterMs = retryAfterOf, retryMs } = this.#options;
    try {
      const pauseMs = await check(signal);
      this.#backoff.reset();
      this.#hasFailed = false;
      return { pauseMs, quietMs: 0 };
    } catch (error) {
      if (signal.aborted) return { pauseMs: 0, quietMs: 0 };
      const quietMs = retryMs === undefined ? this.#backoff.nextMs(retryAfterMs(error)) : retryAfterMs(error);
      const pauseMs = Math.max(quietMs, retryMs ?? 0);
      onError(error, pauseMs);
      this.#hasFailed = true;
      return { pauseMs, quietMs };
    }
  }
}

/** The delay that an error asks for, as with `Retry-After`, in milliseconds. 0 if it asks for none. */
export function retryAfterOf(error: unknown): number {
  const asked = error instanceof Error && 'retryAfterMs' in error ? error.retryAfterMs : 0;
  return typeof asked === 'number' ? asked : 0;
}
