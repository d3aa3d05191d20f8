/** How long the reconciler of fences pauses between its passes. */
import { expect, it } from 'vitest';
import type { KubeClient } from '../../../../../src/kube-client/client.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { FenceReconciler } from '../../../../../src/extras/fences/replica/reconciler.ts';
import { RecordingLogger } from '../../../../support/kube-client/recorder.ts';

/** The pause after each pass, if the lists of LockFences take these times. */
async function pausesAfter(listsMs: readonly number[]): Promise<readonly number[]> {
  const pausesMs: number[] = [];
  const ending = new AbortController();
  let nowMs = 0;
  const client: KubeClient = {
    server: 'https://cluster.invalid',
    request: ({ path }) => {
      if (path.endsWith('/lockfences')) nowMs += listsMs[pausesMs.length]!;
      const body = { metadata: { resourceVersion: '1' }, items: [] };
      return Promise.resolve({ status: 200, body, dateMs: null, warnings: [] });
    },
    stream: () => Promise.reject(new Error('the reconciler watches nothing')),
    close: () => undefined,
  };
  const reconciler = new FenceReconciler({
    stops: { namespace: 'lockwarden-system', current: () => null },
    client,
    clock: { monotonicMs: () => monotonicMs(nowMs) },
    nowMs: () => nowMs,
    logger: new RecordingLogger(),
    sleep: (ms) => {
      nowMs += ms;
      if (pausesMs.push(ms) === listsMs.length) ending.abort();
      return Promise.resolve();
    },
  });
  const { signal } = ending;
  await reconciler.run({ signal, fence: 0, guard: () => undefined, remainingMs: () => 5_000 });
  return pausesMs;
}

it('looks for new fences ten seconds after a list that an outage has held up', async () => {
  expect(await pausesAfter([20, 40_000, 20])).toEqual([10_000, 10_000, 10_000]);
});

it('does so too if that was its first list', async () => {
  expect(await pausesAfter([40_000, 20])).toEqual([10_000, 10_000]);
});

it('spends a fifth of its time on a list for as long as that stays slow', async () => {
  expect(await pausesAfter([5_000, 5_000, 5_000, 20])).toEqual([10_000, 20_000, 20_000, 10_000]);
});

it('rests no longer when an outage holds up a list that is always slow', async () => {
  expect(await pausesAfter([5_000, 5_000, 40_000, 5_000])).toEqual([10_000, 20_000, 20_000, 20_000]);
});
