/** What the prober does over several rounds. prober.test.ts has the requests of single probes. */
import { setImmediate as settle } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';

import { credentialsRejected, KubeError } from '../../../../src/kube-client/errors.ts';
import { probeLoopIntervalMs } from '../../../../src/webhook/canary/probe-state.ts';
import { ApiServerProber } from '../../../../src/webhook/canary/prober.ts';
import { heartbeatLeaseName } from '../../../../src/webhook/heartbeat/heartbeat-record.ts';
import { testContext, untilListed } from '../../../support/webhook/replica-context.ts';
import { a, ApiServers, b, c, refuse } from './api-servers.ts';

async function start() {
  const servers = new ApiServers();
  const reconnect = vi.fn();
  servers.list(a, b);
  const context = testContext({ ...servers.client, reconnect }, {}, servers.time);
  const webhookWriter = {
    recheck: vi.fn(),
    registered: Promise.resolve(undefined),
    isWithdrawn: false,
  };
  const config = { ...context.config, standIn: true };
  const prober = new ApiServerProber({
    ...context,
    config,
    webhookWriter,
    heartbeat: null,
  });
  const tick = async (count: number): Promise<void> => {
    for (let ticks = 0; ticks < count; ticks += 1) {
      servers.time.advance(probeLoopIntervalMs);
      await settle();
    }
  };
  prober.start();
  onTestFinished(() => prober.stop());
  await untilListed(context);
  await settle();
  await tick(4);
  return { servers, context, prober, reconnect, tick };
}

test('each listed API server is probed at its own address, and a new one at once', async () => {
  const { servers, prober, tick } = await start();
  expect(prober.addresses).toEqual([a, b]);
  servers.list(a, c);
  await settle();
  await tick(1);
  expect(prober.addresses).toEqual([a, c]);
  expect(prober.servers).toMatchObject({ count: 2, proven: 2, uncalled: [] });
});

test('a round probes each working server once, and stopping closes all connections', async () => {
  const { servers, prober, tick } = await start();
  servers.requests.length = 0;
  await tick(3);
  expect(servers.requests.filter(({ method }) => method === 'PUT').map(({ address }) => address)).toEqual([
    a,
    b,
  ]);
  await prober.stop();
  expect(servers.open.size).toBe(0);
});

test('a server that cannot call the webhook is blamed within two rounds', async () => {
  const { servers, prober, tick } = await start();
  servers.intercept = ({ method }, address) => {
    if (method === 'PUT' && address === b)
      throw new KubeError(
        'server-error',
        'failed calling webhook "canary.lockwarden.dev": context deadline exceeded',
      );
  };
  await tick(6);
  expect([prober.isProven, prober.servers?.uncalled]).toEqual([false, [{ name: b, cause: 'timeout' }]]);
});

test('the policy watch counts as failed while no API server answers', async () => {
  const { servers, context, tick } = await start();
  const failed = vi.spyOn(context.failures, 'failed');
  const worked = vi.spyOn(context.failures, 'worked');
  servers.intercept = refuse;
  await tick(6);
  expect(failed).not.toHaveBeenCalledWith('PolicyWatch', expect.anything());
  await tick(9);
  expect(failed).toHaveBeenCalledWith(
    'PolicyWatch',
    expect.objectContaining({ message: 'no API server answers it' }),
  );
  expect(worked).not.toHaveBeenCalledWith('PolicyWatch');
  servers.intercept = () => undefined;
  await tick(3);
  expect(worked).toHaveBeenCalledWith('PolicyWatch');
});

test('a rejected token is named as the reason why the policy watch fails', async () => {
  const { servers, context, tick } = await start();
  const failed = vi.spyOn(context.failures, 'failed');
  servers.intercept = () => {
    throw new KubeError('unauthorized', `${credentialsRejected}: Unauthorized`, { status: 401 });
  };
  await tick(15);
  expect(failed).toHaveBeenCalledWith(
    'PolicyWatch',
    expect.objectContaining({ status: 401, message: credentialsRejected }),
  );
  expect(failed).not.toHaveBeenCalledWith(
    'PolicyWatch',
    expect.objectContaining({ message: 'no API server answers it' }),
  );
});

test('the watches move if a direct read shows a version that they do not deliver', async () => {
  const { servers, reconnect, tick } = await start();
  await tick(9);
  expect(reconnect).not.toHaveBeenCalled();
  servers.cluster.put('leases', { metadata: { name: heartbeatLeaseName } });
  await tick(9);
  expect(reconnect.mock.lastCall).toMatchObject([
    { kind: 'timeout', message: 'the watch of Leases is behind what is stored' },
  ]);
});

test('the watches move if one server hangs while another works', async () => {
  const { servers, reconnect, tick } = await start();
  const hanging = Promise.withResolvers<undefined>();
  servers.intercept = (_, address) => address === b && hanging.promise;
  await tick(6);
  hanging.reject(new KubeError('timeout', 'no answer'));
  await settle();
  expect(reconnect.mock.calls).toMatchObject([
    [{ kind: 'unreachable', message: `the API server ${b} does not answer` }],
  ]);
});

test('the watches stay if the other server has failed too while one hung', async () => {
  const { servers, reconnect, tick } = await start();
  const hanging = Promise.withResolvers<undefined>();
  servers.intercept = (_, address) => (address === b ? hanging.promise : refuse());
  await tick(15);
  servers.intercept = (_, address) => address === b && hanging.promise;
  await tick(4);
  hanging.reject(new KubeError('timeout', 'no answer'));
  await settle();
  expect(reconnect).not.toHaveBeenCalled();
});
