import { beforeEach, expect, test } from 'vitest';

import { askServers } from '../../../src/inspect/cluster/api-servers.ts';
import { microTime } from '../../../src/locks/recorded-time.ts';
import { instant } from '../../../src/print/words.ts';
import { ManualTime } from '../../api-server/support/manual-time.ts';
import { FakeServers } from '../../serve/canary/support/servers.ts';
import { t0 } from '../../support/locks.ts';

let servers: FakeServers;

beforeEach(() => {
  servers = new FakeServers(3, () => t0);
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
  servers.stored = {
    metadata: {
      managedFields: [{ manager: 'lockwarden', operation: 'Update', time: instant(t0), fieldsV1 }],
    },
    spec: { holderIdentity: 'lockwarden-canary', leaseDurationSeconds: 3_600, renewTime: microTime(t0) },
  };
});

const ask = () => askServers(servers.connect(), 'own', new ManualTime());

test('a command counts the API servers behind a load balancer, and closes its connections', async () => {
  expect(await ask()).toMatchObject({ count: 3, proven: 3, uncalled: [], clockSkewMs: null });
  expect(servers.open).toBe(1);
});

test.each([
  ['names of their own', { count: 3, proven: 2, uncalled: [{ name: '192.0.2.3:6443', cause: 'timeout' }] }],
  ['one name', { count: 1, proven: 0, uncalled: [{ name: 'cluster' }] }],
])('it finds the one that does not call the webhook among servers with %s', async (names, expected) => {
  if (names === 'one name') for (const server of servers.all) server.name = 'cluster';
  servers.all[2]!.state = 'cut';
  expect(await ask()).toMatchObject(expected);
});

test('it vouches for no server that does not answer, and compares the clocks', async () => {
  servers.all[0]!.state = 'without etcd';
  servers.all[2]!.clockMs = 20_000;
  expect(await ask()).toMatchObject({ count: 3, proven: 2, clockSkewMs: { min: 19_000, max: 21_000 } });
});

test('it says so if no server calls the webhook', async () => {
  for (const server of servers.all) server.state = 'cut';
  expect(await ask()).toBe('uncalled');
});

test('it has no findings if no server answers', async () => {
  for (const server of servers.all) server.state = 'without etcd';
  expect(await ask()).toBeNull();
});
