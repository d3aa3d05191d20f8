/**
 * Repeats requests that the API server has turned away with 429. It has not begun to work on them, so writes are safe to repeat too.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/rest/with_retry.go
 */
import { isKubeErrorOfKind, KubeError } from './errors.ts';
import type { MonotonicClock, Sleep } from '../runtime/ports.ts';

interface Limits {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** LIMIT: as many retries as client-go makes. */
const retriesMax = 10;

/**
 * Calls `send` with the time that is left, and again after each `Retry-After`. All attempts together keep to `timeoutMs`, because a leader
 * sets it to what is left of its term.
 */
export async function retryThrottled<T>(
  send: (timeoutMs: number) => Promise<T>,
  { timeoutMs, signal = new AbortController().signal }: Limits,
  { clock, sleep }: { readonly clock: MonotonicClock; readonly sleep: Sleep },
): Promise<T> {
  const endsAt = clock.monotonicMs() + timeoutMs;
  const leftMs = (): number => Math.floor(endsAt - clock.monotonicMs());
  for (let retries = 0, attemptMs = timeoutMs; ; retries += 1) {
    try {
      return await send(attemptMs);
    } catch (error) {
      if (!isKubeErrorOfKind(error, 'throttled') || retries === retriesMax) throw error;
      if (error.retryAfterMs === 0 || error.retryAfterMs >= leftMs()) throw error;
      await sleep(error.retryAfterMs, signal);
      if (signal.aborted) throw new KubeError('aborted', 'the request was given up');
      attemptMs = leftMs();
      if (attemptMs <= 0) throw error;
    }
  }
}
