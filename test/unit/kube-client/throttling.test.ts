import { expect, test, vi } from 'vitest';
import { withThrottleRetry } from '../../../src/kube-client/client.ts';
import { kubeErrorFromStatus, type KubeError } from '../../../src/kube-client/errors.ts';
import { retryThrottled } from '../../../src/kube-client/throttling.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';

/** Fails each attempt with `error`. Returns the timeouts of the attempts, and the kind of the last error. */
async function attempts(error: KubeError, timeoutMs: number, signal?: AbortSignal) {
  let nowMs = 0;
  const timeouts: number[] = [];
  const send = (ms: number): Promise<never> => {
    timeouts.push(ms);
    return Promise.reject(error);
  };
  const time = {
    clock: { monotonicMs: () => monotonicMs(nowMs) },
    sleep: (ms: number) => Promise.resolve(void (nowMs += ms)),
  };
  const kind = await retryThrottled(send, { timeoutMs, signal }, time).catch(
    (last: unknown) => (last as KubeError).kind,
  );
  return { timeouts, kind };
}

test('all attempts together keep to the timeout of the request', async () => {
  expect(await attempts(kubeErrorFromStatus(429, {}, 2_000), 6_000)).toEqual({
    timeouts: [6_000, 4_000, 2_000],
    kind: 'throttled',
  });
});

test('a request is repeated ten times at most', async () => {
  expect((await attempts(kubeErrorFromStatus(429, {}, 1_000), 60_000)).timeouts).toHaveLength(11);
});

test.each([
  ['a 429 without Retry-After', kubeErrorFromStatus(429, {})],
  ['a 500, which may have been stored', kubeErrorFromStatus(500, {}, 1_000)],
])('a request is not repeated after %s', async (_, error) => {
  expect((await attempts(error, 10_000)).timeouts).toEqual([10_000]);
});

test('a request that is aborted while it waits is not repeated', async () => {
  expect(await attempts(kubeErrorFromStatus(429, {}, 1_000), 10_000, AbortSignal.abort())).toEqual({
    timeouts: [10_000],
    kind: 'aborted',
  });
});

test('a request that must not be repeated is sent once', async () => {
  const send = vi.fn(() => Promise.reject(kubeErrorFromStatus(429, {}, 1_000)));
  const time = { clock: { monotonicMs: () => monotonicMs(0) }, sleep: () => Promise.resolve() };
  const client = withThrottleRetry({ server: '', request: send, stream: send, close: () => undefined }, time);
  await expect(client.request({ method: 'PATCH', path: '/', retriesThrottled: false })).rejects.toThrow();
  expect(send).toHaveBeenCalledOnce();
});
