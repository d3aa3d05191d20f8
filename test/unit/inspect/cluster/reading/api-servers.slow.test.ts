import { expect, test } from 'vitest';

import { checkApiServers } from '../../../../../src/inspect/cluster/reading/api-servers.ts';
import type { Exposure } from '../../../../simulation/api-node.ts';
import type { Cluster } from '../../../../simulation/cluster.ts';
import { Network } from '../../../../simulation/network.ts';
import { Process } from '../../../../simulation/process.ts';
import { ownNamespace } from '../../../../simulation/replica.ts';
import { play } from '../../../../simulation/scenario.ts';
import type { ApiServerCheck } from '../../../../../src/inspect/cluster/snapshot/own-objects.ts';

/** Asks three API servers behind a round-robin load balancer, right after `fault`. */
async function ask(
  fault: (cluster: Cluster) => unknown,
  exposure: Exposure = 'each has a name',
): Promise<ApiServerCheck> {
  let asked: ApiServerCheck = null;
  await play(
    async ({ cluster }) => {
      const { scheduler, random, nodes } = cluster;
      const network = new Network(scheduler, random, nodes);
      let turn = 0;
      network.choose = () => nodes[turn++ % nodes.length]!;
      const process = new Process(scheduler, 'status', { aheadMs: 0 });
      const user = {
        role: 'administrator',
        identity: 'admin',
        process,
        userInfo: { username: 'admin' },
        manager: 'status',
      };
      cluster.protection.disturb(60_000);
      fault(cluster);
      asked = await checkApiServers(network.clientFor(user), ownNamespace, process.clock);
      expect(network.further.size, 'open connections').toBe(0);
    },
    { replicas: 2, nodes: 3, exposure },
  );
  return asked;
}

test('a command counts the API servers behind a load balancer', async () => {
  expect(await ask(() => undefined)).toMatchObject({ count: 3, proven: 3, uncalled: [], clockSkewMs: null });
});

test.each([
  ['each has a name', { count: 3, proven: 2, uncalled: [{ name: '10.0.0.3:6443', cause: 'timeout' }] }],
  ['all look the same', { count: 1, proven: 0, uncalled: [{ name: '10.0.0.100:6443' }] }],
] as const)('it finds the one that does not call the webhook if %s', async (exposure, expected) => {
  expect(await ask(({ nodes }) => (nodes[2]!.isCutOffFromPods = true), exposure)).toMatchObject(expected);
});

test('it blames no API server for calls that any of them may lose', async () => {
  let calls = 0;
  // A probe makes two calls, and one probe in four keeps both.
  const asked = await ask(({ service }) => (service.losesCall = () => calls++ % 8 > 1));
  expect(asked).toBe('intermittent');
});

test('it blames no API server for a delay that has ended before the others were proven', async () => {
  const asked = await ask(({ nodes, scheduler }) => {
    nodes[2]!.isCutOffFromPods = true;
    // By then, the first call has timed out and the second is lost.
    void scheduler.wait(3_000).then(() => (nodes[2]!.isCutOffFromPods = false));
  });
  expect(asked).toMatchObject({ count: 3, proven: 3, uncalled: [] });
});

test('a failure stays if the API server does not answer the last attempt', async () => {
  const asked = await ask(({ nodes, scheduler }) => {
    nodes[2]!.isCutOffFromPods = true;
    void scheduler.wait(3_000).then(() => (nodes[2]!.stalledUntil = 600_000));
  }, 'all look the same');
  expect(asked).toMatchObject({ count: 1, proven: 0, uncalled: [{ cause: 'timeout' }] });
});

test('it vouches for no server that does not answer, and compares the clocks', async () => {
  const asked = await ask(({ nodes }) => {
    nodes[1]!.stalledUntil = 600_000;
    nodes[2]!.machine.aheadMs = 20_000;
  });
  const clockSkewMs = {
    min: expect.closeTo(19_500, -3.2) as number,
    max: expect.closeTo(21_500, -3.2) as number,
  };
  expect(asked).toMatchObject({ count: 3, proven: 2, clockSkewMs });
});

test('it says so if no server calls the webhook', async () => {
  expect(await ask(({ service }) => (service.isBlocked = true))).toBe('uncalled');
});

test('it has no findings if no server answers', async () => {
  expect(await ask(({ nodes }) => nodes.map((node) => (node.stalledUntil = 600_000)))).toBeNull();
});
