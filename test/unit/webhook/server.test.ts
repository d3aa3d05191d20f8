import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';

import { systemClock } from '../../../src/runtime/clock.ts';
import { Server } from '../../../src/webhook/server.ts';
import { failure, kubeconfigText, type Asked } from '../../support/kube-client/fake-api-server.ts';
import { context, logger, server, standalone, renewFixture } from './fixture.ts';
import { testConfig } from '../../support/webhook/replica-context.ts';
import { patience } from '../../support/patience.ts';
import { addAllFeatures } from '../../support/features.ts';

beforeEach(renewFixture);

async function createReplica(ports = {}): Promise<Server> {
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-test-'));
  const kubeconfig = join(folder, 'kubeconfig');
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(kubeconfig, kubeconfigText(server.url));
  const config = testConfig({ ...standalone, ...ports, kubeconfig });
  return new Server(config, { log: context.logger, clock: systemClock(), addFeatures: addAllFeatures });
}

/** Answers requests until the first to which `answer` says false; that one is left without an answer. */
async function answerUntil(answer: (asked: Asked) => boolean): Promise<void> {
  while (answer(await server.next()));
}

test('a stop before the API server answers logs no failure', async () => {
  const replica = await createReplica();
  const starting = replica.start();
  await server.next();
  await replica.stop();
  await starting;
  expect(logger.lines).toEqual(['info health port listening', 'info webhook listening']);
});

test('a stop during the last startup request starts nothing', async () => {
  const replica = await createReplica();
  const starting = replica.start();
  await answerUntil((asked) => {
    if (asked.url.pathname.endsWith('/selfsubjectreviews')) return false;
    asked.reply(200, {});
    return true;
  });
  await Promise.all([replica.stop(), starting]);
  expect(server.waiting).toBe(0);
});

test('next to another installation, the server fails without writing anything', async () => {
  const replica = await createReplica();
  const starting = replica.start();
  const service = { namespace: 'lockwarden-system', name: 'lockwarden' };
  const asked = await server.next();
  expect(asked.method).toBe('GET');
  asked.reply(200, { webhooks: [{ clientConfig: { service } }] });
  await expect(starting).rejects.toMatchObject({
    code: 'AlreadyGuarded',
    message: expect.stringContaining('another lockwarden protects this cluster already') as string,
  });
  await replica.stop();
  expect(server.waiting).toBe(0);
});

test('a second stop does not wait for the API server', async () => {
  const replica = await createReplica();
  const starting = replica.start();
  const registered = answerUntil((asked) => {
    const isConfiguration = asked.url.pathname.endsWith('/validatingwebhookconfigurations');
    if (asked.method === 'POST') asked.reply(201, { metadata: { resourceVersion: '1' } });
    else if (asked.url.pathname === '/version') asked.reply(200, {});
    else if (asked.url.pathname.endsWith('/lockwarden')) asked.reply(404, failure(404, 'NotFound'));
    else if (asked.url.searchParams.has('watch')) asked.stream();
    else asked.reply(200, { metadata: { resourceVersion: '1' }, items: [] });
    return asked.method !== 'POST' || !isConfiguration;
  });
  await Promise.all([starting, registered]);
  const stopping = replica.stop();
  await answerUntil((asked) => !asked.url.pathname.endsWith('/lockwarden'));
  await replica.stop();
  await stopping;
  expect(logger.fields[logger.lines.indexOf('error webhook configuration not removed')]).toMatchObject({
    remedy: 'kubectl delete validatingwebhookconfiguration lockwarden',
  });
});

test('the initial sync includes the Leases of nodes if a policy names them', async () => {
  const policy = {
    metadata: { name: 'nodes', uid: 'p', resourceVersion: '1', generation: 1 },
    spec: { match: { namespaces: ['kube-node-lease'] }, enforcement: 'Warn' },
  };
  const caches = (replica: Server): unknown =>
    replica.readiness.states().find(({ name }) => name === 'caches');
  const replica = await createReplica();
  const starting = replica.start();
  const ofNodes = Promise.withResolvers<Asked>();
  const answered = answerUntil((asked) => {
    const { pathname, searchParams } = asked.url;
    if (searchParams.has('watch')) asked.stream();
    else if (pathname.includes('/kube-node-lease/')) ofNodes.resolve(asked);
    else if (pathname.endsWith('/clusterlockpolicies')) {
      asked.reply(200, { metadata: { resourceVersion: '1' }, items: [policy] });
    } else if (pathname.endsWith('/lockwarden')) asked.reply(404, failure(404, 'NotFound'));
    else asked.reply(200, { metadata: { resourceVersion: '1' }, items: [] });
    return asked.method !== 'POST' || !pathname.endsWith('/validatingwebhookconfigurations');
  });
  const asked = await ofNodes.promise;
  await vi.waitFor(
    () => expect(caches(replica)).toEqual({ name: 'caches', ready: false, why: 'waiting for NodeLease' }),
    patience,
  );
  asked.reply(200, { metadata: { resourceVersion: '1' }, items: [] });
  await vi.waitFor(
    () => expect(caches(replica)).toEqual({ name: 'caches', ready: true, why: 'ok' }),
    patience,
  );
  await answered;
  const stopping = replica.stop();
  void replica.stop();
  await stopping;
  await starting;
});

test.each([
  ['port', '--port'],
  ['healthPort', '--health-port'],
] as const)('a %s that is in use is reported with its flag', async (which, flag) => {
  const other = createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => other.once('listening', resolve));
  const address = other.address();
  const taken = typeof address === 'object' && address !== null ? address.port : 0;
  const replica = await createReplica({ [which]: String(taken) });
  const starting = replica.start();
  await expect(starting).rejects.toMatchObject({
    code: 'ListenFailed',
    message: expect.stringMatching(new RegExp(`127\\.0\\.0\\.1:${taken}.*${flag}$`)) as string,
  });
  await replica.stop();
  other.close();
});
