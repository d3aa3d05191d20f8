/** A whole replica behind a real port. Whatever strangers send, its heap and its later verdicts stay the same. */
import { once } from 'node:events';
import { Agent, createServer, request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { createAdmissionApp } from '../../../src/webhook/https/app.ts';
import { leaseReviewBody } from '../../support/admission-review.ts';
import { cases } from '../../support/effort.ts';
import { collectedHeapBytes } from '../../support/heap.ts';
import { t0 } from '../../support/locks.ts';
import { patience } from '../../support/patience.ts';
import { seed } from '../../support/seed.ts';
import { configuration, leaseHeldBy, start } from './plugged-server.ts';

const mebibyte = 1024 * 1024;
const holder = 'orders-0';
const lock = { kind: 'Lease', namespace: 'apps', name: 'controller' } as const;

function podWith(state: object, phase = 'Running'): object {
  const containerStatuses = [{ name: 'main', state }];
  return {
    metadata: { name: holder, namespace: 'apps', uid: 'pod' },
    spec: { nodeName: 'a' },
    status: { phase, containerStatuses },
  };
}

/** A replica that knows the holder's pod. Its clock runs twenty times as fast, but only while a call waits. */
async function startListening() {
  const onDecision = vi.fn();
  const replica = await start((each) => each.onDecision(onDecision));
  const { app, cluster, time, context } = replica;
  const aheadMs = t0 - time.monotonicMs();
  context.memories.serverTimeAt = (at) => ({ min: at + aheadMs, max: at + aheadMs });
  cluster.put('pods', podWith({ running: {} }));
  const lease = leaseHeldBy(holder) as { spec: object };
  const stored = cluster.put('leases', { ...lease, spec: { ...lease.spec, leaseDurationSeconds: 86_400 } });
  await replica.pass(3);
  expect(context.memories.holderPod(lock)).toMatchObject({ name: holder });
  const limits = { ...app.limits, judgeTimeoutMs: patience.timeout, bodyTimeoutMs: 10 * patience.timeout };
  const server = createServer(createAdmissionApp({ ...app, limits }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => server.close().closeAllConnections());
  let waiting = 0;
  const timer = setInterval(() => time.advance(waiting > 0 ? 20 : 0), 1);
  onTestFinished(() => clearInterval(timer));
  const open = (path: string, headers = {}) => {
    const { port } = server.address() as AddressInfo;
    const all = { 'content-type': 'application/json', ...headers };
    return request({ host: '127.0.0.1', port, path, method: 'POST', agent, headers: all }).on(
      'error',
      () => undefined,
    );
  };
  const call = async (path: string, changes: JsonObject): Promise<string> => {
    waiting += 1;
    const responding = once(open(path).end(leaseReviewBody(changes)), 'response') as Promise<
      [IncomingMessage]
    >;
    return await responding.then(([response]) => text(response)).finally(() => (waiting -= 1));
  };
  const [entry] = listAt(cluster.objects.get(configuration), 'webhooks');
  const keyed = new URL(textAt(entry, 'clientConfig', 'url')).pathname;
  const changed = (spec: object) => ({
    oldObject: stored,
    object: { ...stored, spec: { ...(stored['spec'] as object), ...spec } },
  });
  const writes = {
    theft: changed({ holderIdentity: 'orders-1' }),
    release: changed({ holderIdentity: '', leaseDurationSeconds: 1 }),
    deletion: { operation: 'DELETE', oldObject: stored, object: null },
    creation: { operation: 'CREATE', oldObject: null, object: leaseHeldBy('orders-1') },
  };
  /** The verdict on each write as a dry run, with the key and without. */
  const verdicts = async (): Promise<readonly string[]> => {
    const answers: string[] = [];
    for (const path of [keyed, '/validate'])
      for (const write of Object.values(writes)) answers.push(await call(path, { ...write, dryRun: true }));
    return answers.map((answer) => answer.replaceAll(/[\d.]+ m?s\b/gu, 'a time'));
  };
  return { ...replica, onDecision, open, call, keyed, writes, verdicts };
}

/** A text that no other call has, so that a cache would keep it. */
const uniqueText = fc
  .tuple(fc.uuid(), fc.constantFrom(40, 63, 253, 254, 5_000, 300_000))
  .map(([start, length]) => ({ toJSON: () => start.padEnd(length, 'x') }));

const generatedCall = fc.record({
  path: fc.constantFrom('/validate', '/validate', `/validate/${'0'.repeat(32)}`, '/validate/x'),
  write: fc.constantFrom('theft', 'release', 'deletion', 'creation'),
  changes: fc.record(
    {
      name: uniqueText,
      namespace: uniqueText,
      userInfo: fc.record({ username: uniqueText, groups: fc.array(uniqueText, { maxLength: 2 }) }),
      options: fc.record({ fieldManager: uniqueText }),
      object: fc.record({
        metadata: fc.record({
          name: uniqueText,
          managedFields: fc.tuple(fc.record({ manager: uniqueText, time: uniqueText })),
        }),
        spec: fc.record({ holderIdentity: uniqueText, renewTime: uniqueText }),
      }),
    },
    { requiredKeys: [] },
  ),
});

test('generated calls change neither the heap nor a later verdict', async () => {
  const { call, writes, verdicts, context, onDecision, time, warnings } = await startListening();
  const before = await verdicts();
  expect(before.filter((answer) => answer.includes('"allowed":false'))).toHaveLength(4);
  const memory = context.memories.memoryOf(lock);
  onDecision.mockClear();
  const sendAll = async (ofRound: number): Promise<number> => {
    const calls = await fc.sample(generatedCall, { seed: seed + ofRound, numRuns: cases(600, 6_000) });
    while (calls.length > 0)
      await Promise.all(
        calls.splice(0, 20).map(({ path, write, changes }) => call(path, { ...writes[write], ...changes })),
      );
    time.slept.length = 0;
    warnings.mockClear();
    return collectedHeapBytes();
  };
  // The first round makes V8 compile the code.
  const warm = await sendAll(0);
  expect((await sendAll(1)) - warm).toBeLessThan(2 * mebibyte);
  expect(context.memories.memoryOf(lock)).toEqual(memory);
  expect(onDecision).not.toHaveBeenCalled();
  expect(await verdicts()).toEqual(before);
});

test('silent and oversized calls fail no other call', async () => {
  const { open, verdicts, context } = await startListening();
  const before = await verdicts();
  for (let n = 0; n < 8; n += 1) open('/validate', { 'content-length': 20 * mebibyte }).flushHeaders();
  for (let n = 0; n < 8; n += 1) open('/validate').write(Buffer.alloc(8 * mebibyte, ' '));
  const overloads = async () =>
    (await context.metrics.webhook.malformed.get()).values.find(({ labels }) => labels.cause === 'overload')
      ?.value;
  await expect.poll(overloads, patience).toBeGreaterThanOrEqual(5);
  expect(await verdicts()).toEqual(before);
});

test('strangers cannot use up the lookup that a dead holder’s successor needs, and share their own', async () => {
  const { call, writes, cluster } = await startListening();
  const requests = vi.spyOn(cluster.client, 'request');
  const answers = await Promise.all(Array.from({ length: 50 }, () => call('/validate', writes.theft)));
  expect(answers.filter((each) => each.includes('"allowed":false'))).toHaveLength(50);
  expect(requests.mock.calls.filter(([{ path }]) => path.endsWith(holder)).length).toBeLessThan(25);

  const finishedAt = new Date(t0 + 2_000).toISOString();
  cluster.put('pods', podWith({ terminated: { containerID: 'c', exitCode: 1, finishedAt } }, 'Failed'));
  expect(await call('/validate', writes.theft)).toContain('"allowed":true');
});
