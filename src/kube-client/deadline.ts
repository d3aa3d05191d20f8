import { KubeError } from './errors.ts';
import { caReadingMs } from './trust.ts';

/** Returns a function that tells the time since this call. It leaves out reading the machine's CAs, for which no server is to blame. */
export function startStopwatch(): () => number {
  const startedMs = performance.now() - caReadingMs();
  return () => performance.now() - caReadingMs() - startedMs;
}

/** Aborts one request with a KubeError, on a timeout or when the caller's signal aborts. Call `dispose` when the request is over. */
export class RequestDeadline extends AbortController {
  readonly #caller: AbortSignal | undefined;
  readonly #onAbort = (): void => this.abort(new KubeError('aborted', 'the request was given up'));
  #timer: NodeJS.Timeout | undefined;

  onDispose: () => void = () => undefined;

  constructor(caller?: AbortSignal) {
    super();
    this.#caller = caller;
    caller?.addEventListener('abort', this.#onAbort);
    if (caller?.aborted === true) this.#onAbort();
  }

  /**
   * Starts a timeout, of which `spentMs` have already passed, in place of any earlier one. `failure` starts the error message, as in "the
   * API server did not answer".
   */
  setTimeout(failure: string, timeoutMs: number, spentMs = 0): void {
    this.clearTimeout();
    const elapsedMs = startStopwatch();
    const readingMs = caReadingMs();
    const expire = (): void => {
      // The time in which reading the machine's CAs blocked this process does not count.
      const wasBlocked = caReadingMs() > readingMs;
      if (wasBlocked) this.setTimeout(failure, timeoutMs, spentMs + elapsedMs());
      else this.abort(new KubeError('timeout', `${failure} within ${Math.round(timeoutMs)} ms`));
    };
    this.#timer = setTimeout(expire, Math.max(1, timeoutMs - spentMs));
  }

  clearTimeout(): void {
    clearTimeout(this.#timer);
  }

  /** Waits for `work`, but rejects as soon as the request times out or is aborted, although `work` goes on. */
  race<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      work.then(resolve, reject);
      this.signal.throwIfAborted();
      this.signal.addEventListener('abort', () => reject(this.signal.reason as KubeError));
    });
  }

  dispose(): void {
    this.clearTimeout();
    this.onDispose();
    this.#caller?.removeEventListener('abort', this.#onAbort);
  }
}
