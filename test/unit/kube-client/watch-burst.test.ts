import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { timerSleep } from '../../../src/runtime/ports.ts';
import { leases } from '../../../src/kube-client/resources.ts';
import { handlerForAnyChange, Watch } from '../../../src/kube-client/watch.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';

it('a burst of events leaves time for other work', async () => {
  const object = { metadata: { namespace: 'team', name: 'orders', uid: 'u', resourceVersion: '2' } };
  const burst = Buffer.from(`${JSON.stringify({ type: 'MODIFIED', object })}\n`.repeat(100));
  const client = {
    request: () => Promise.resolve({ body: { metadata: { resourceVersion: '1' }, items: [] } }),
    stream: () => Promise.resolve({ chunks: Readable.from([burst]), close: () => undefined }),
  } as unknown as KubeClient;
  const ignore = (): void => undefined;
  const otherWork = Promise.withResolvers<number>();
  // Each event takes a millisecond.
  let events = 0;
  const modified = (): void => {
    if ((events += 1) === 1) setImmediate(() => otherWork.resolve(events));
  };
  const watch = new Watch(
    client,
    leases,
    { ...handlerForAnyChange(ignore, ignore), modified },
    {
      clock: { monotonicMs: () => monotonicMs(events) },
      logger: { info: ignore, warn: ignore, error: ignore },
      sleep: timerSleep,
    },
  );
  watch.start();
  expect(await otherWork.promise).toBeLessThanOrEqual(20);
  await watch.stop();
});
