import { setImmediate as settle } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { readLock } from '../../../src/locks/registry.ts';
import { StaleView } from '../../../src/serve/canary/stale-view.ts';
import type { Context } from '../../../src/serve/context.ts';
import { ManualTime } from '../../api-server/support/manual-time.ts';
import { metricOf, testContext, untilListed } from '../context.ts';
import { FakeServers } from './support/servers.ts';

let time: ManualTime;
let context: Context;
let servers: FakeServers;
let view: StaleView;
let version: number;

beforeEach(async () => {
  time = new ManualTime();
  servers = new FakeServers(1, () => 0);
  context = testContext(servers.connect(), {}, time);
  view = new StaleView(context, servers.connect);
  version = 100;
  view.start();
  await untilListed(context);
  await pass(9, 'shown');
});

afterEach(() => view.stop());

/** The heartbeat is written every three seconds, unless it rests. */
async function pass(seconds: number, heartbeat: 'shown' | 'missed' | 'rests'): Promise<void> {
  for (let second = 1; second <= seconds; second += 1) {
    if (second % 3 === 0 && heartbeat !== 'rests') {
      servers.stored = { metadata: { uid: 'u', resourceVersion: String((version += 1)) } };
      const lock = { kind: 'Lease', namespace: 'own', name: 'lockwarden-guard' } as const;
      if (heartbeat === 'shown')
        context.memories.stored(lock, readLock('Lease', servers.stored), time.monotonicMs(), true);
    }
    time.advance(1_000);
    await settle();
  }
}

const isStale = () => metricOf(context, 'watch_stale{kind="Lease"}');

test('a watch that shows the heartbeat costs no request', async () => {
  await pass(120, 'shown');
  expect([servers.requests, servers.reconnections, await isStale()]).toEqual([0, [], 0]);
});

test('a watch that misses it is moved within eight seconds, as after a timeout', async () => {
  await pass(8, 'missed');
  expect(servers.reconnections).toMatchObject([{ kind: 'timeout' }]);
  expect([await isStale(), view.staysStale]).toEqual([1, false]);
  await pass(60, 'shown');
  expect([servers.reconnections.length, await isStale(), servers.open]).toEqual([1, 0, 1]);
});

test('a watch that stays behind is reported, and moved more and more rarely', async () => {
  await pass(300, 'missed');
  // After 7, 17, 37, 77, 157 and 237 seconds.
  expect([servers.reconnections.length, view.staysStale]).toEqual([6, true]);
});

test('a heartbeat that nobody writes moves nothing', async () => {
  await pass(60, 'rests');
  expect([servers.reconnections, await isStale()]).toEqual([[], 0]);
  expect(servers.requests).toBeLessThanOrEqual(15);
});

test('a version that a restore of etcd has undone is not awaited', async () => {
  await pass(8, 'missed');
  version = 50;
  await pass(12, 'missed');
  expect(await isStale()).toBe(0);
});

test('a suspicion moves the watches without discarding what they have shown', () => {
  view.move('an API server does not answer');
  expect(servers.reconnections).toMatchObject([{ kind: 'unreachable' }]);
});
