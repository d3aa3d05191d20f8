/** Setup errors, crashes and cleanup of a run on a cluster. test/conformance runs whole suites on a real one. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { KubeError } from '../../src/api-server/errors.ts';
import { LiveActors } from '../../src/policy-tests/live/actors.ts';
import { CreatedObjects } from '../../src/policy-tests/live/created.ts';
import { LiveRunner } from '../../src/policy-tests/live/run.ts';
import { Session } from '../../src/policy-tests/live/session.ts';
import {
  configFor,
  failure,
  startFakeApiServer,
  type FakeApiServer,
} from '../api-server/support/fake-api-server.ts';
import { clock, policy, suiteOf, timeline } from './suites.ts';

const ok = 200;
const missing = 404;
const exists = 409;
const now = '2026-01-01T00:00:00.000Z';
const renewal = ['1s a renew allow'];
const inShop = timeline(renewal, { lock: 'namespace: shop' });
const labelled = `${inShop}namespaces: [{ name: shop, labels: { tier: prod } }]`;

let server: FakeApiServer;
beforeEach(async () => {
  server = await startFakeApiServer();
});
afterEach(() => server.close());

/** Answers the next requests with these statuses. Returns the requests other than GET, and the bodies of POSTs. */
async function answer(...statuses: readonly number[]): Promise<readonly unknown[]> {
  const writes: unknown[] = [];
  for (const status of statuses) {
    const request = await server.next();
    if (request.method === 'POST') writes.push(request.body);
    else if (request.method !== 'GET') writes.push(`${request.method} ${request.url.pathname}`);
    request.reply(
      status,
      status === ok ? {} : failure(status, status === exists ? 'AlreadyExists' : 'Other'),
    );
  }
  return writes;
}

function run(...texts: readonly string[]): Promise<unknown> {
  const session = new Session(configFor(server.url), clock, new AbortController().signal);
  vi.spyOn(session, 'measureTime').mockResolvedValue();
  vi.spyOn(session, 'sleep').mockResolvedValue();
  vi.spyOn(session, 'nowMs').mockReturnValue(Date.parse(now));
  return new LiveRunner(session, { progress: vi.fn(), intervalMs: 1_000 }).run(texts.map(suiteOf), 1);
}

it.each([
  [
    /^lockwarden does not guard the cluster at http\S+: there is no Validating\w+ `lockwarden`; install/,
    inShop,
    [missing],
  ],
  [
    'the cluster has no LockPolicy and ClusterLockPolicy; install them: kubectl apply -k manifests/crds',
    timeline(renewal, { spec: '{}' }),
    [ok, missing],
  ],
  [
    'the namespace `shop` already exists, without the suite’s label tier=prod',
    labelled,
    [ok, ok, exists, ok],
  ],
])('refuses to run: %s', async (message, text, statuses) => {
  void answer(...statuses);
  await expect(run(text)).rejects.toThrow(message);
});

it('creates a namespace once, requires the same labels in all suites, and deletes it', async () => {
  // The lock exists, so each test ends after one request.
  const writes = answer(ok, missing, ok, ok, ok, ok);
  await expect(run(labelled, labelled, inShop)).rejects.toThrow('give the namespace `shop` different labels');
  const metadata = { name: 'shop', labels: { tier: 'prod' } };
  expect(await writes).toEqual([{ metadata }, 'DELETE /api/v1/namespaces/shop']);
});

it('gives each generated namespace a unique name and the labels of the default namespace', async () => {
  const writes = answer(ok, missing, ok, ok, ok);
  await run(`${timeline(renewal)}namespaces: [{ name: locktest, labels: { tier: prod } }]`);
  const name = expect.stringMatching(/^locktest-\w{6}-1$/) as string;
  expect(await writes).toContainEqual({ metadata: { name, labels: { tier: 'prod' } } });
});

it.each([
  ['main', '{ action: Release }'],
  ['elector', '{ action: Release, container: elector }'],
])('reports a crash of the container %s in the status of the actor’s pod', async (name, deadHolder) => {
  const createActors = vi.spyOn(LiveActors.prototype, 'create').mockResolvedValue();
  onTestFinished(() => createActors.mockRestore());
  const results = run(`policies: [${policy(`{ deadHolder: ${deadHolder} }`, 'p', 'LockPolicy')}]
tests: [{ name: t, steps: [{ actor: frozen, action: freeze }, { actor: leader, action: crash }] }]`);
  // lockwarden is installed, the namespace and the policy are created, and the lock does not exist.
  await answer(ok, ok, missing, ok, ok);
  (await server.next()).reply(ok, { status: { conditions: [{ type: 'Ready', status: 'True' }] } });
  await answer(missing);

  const crash = await server.next();
  const terminated = { containerID: 'locktest://crashed', exitCode: 137, finishedAt: now };
  expect(crash.url.pathname).toMatch(/^\/api\/v1\/namespaces\/locktest-\w{6}-1\/pods\/leader\/status$/);
  expect(crash).toMatchObject({
    method: 'PATCH',
    headers: { 'content-type': 'application/merge-patch+json' },
    body: { status: { containerStatuses: [{ name, state: { terminated } }] } },
  });
  crash.reply(ok, {});
  await answer(ok, ok);
  expect(await results).toMatchObject([{ tests: [{ passed: true }] }]);
});

it('deletes only what it may have created, the newest first, and reports leftovers', async () => {
  const created = new CreatedObjects(server.client);
  const taken = new KubeError('already-exists', 'it exists', { status: 409 });
  const refused = new KubeError('forbidden', 'no', { status: 403 });
  const lost = new KubeError('unreachable', 'the connection was reset');
  const results = await Promise.allSettled([
    created.createIfAbsent('/theirs', () => Promise.reject(taken)),
    created.createIfAbsent('/ours', () => Promise.resolve()),
    created.create('/refused', () => Promise.reject(refused)),
    created.create('/lost', () => Promise.reject(lost)),
  ]);
  expect(results).toMatchObject([{ value: false }, { value: true }, { reason: refused }, { reason: lost }]);
  created.track('/stuck');
  const writes = answer(500, missing, ok);
  expect(await created.removeAll()).toEqual(['/stuck']);
  expect(await writes).toEqual(['DELETE /stuck', 'DELETE /lost', 'DELETE /ours']);
  expect(await created.removeAll()).toEqual([]);
});
