/** Setup errors, crashes and cleanup of a run on a cluster. test/integration runs whole suites on a real one. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { textAt, type JsonObject } from '../../../../src/core/locks/json.ts';
import type { SuiteResult } from '../../../../src/commands/test/result.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { LiveActors } from '../../../../src/commands/test/live/actors.ts';
import { LiveCluster } from '../../../../src/commands/test/live/cluster.ts';
import { CreatedObjectTracker } from '../../../../src/commands/test/live/created.ts';
import { TestLockMarkerLabels } from '../../../../src/commands/test/live/marks.ts';
import { LiveSuiteRunner } from '../../../../src/commands/test/live/run.ts';
import { TestClusterConnection } from '../../../../src/commands/test/live/session.ts';
import {
  configFor,
  failure,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../kube-client/support/fake-api-server.ts';
import { clock, policy, suiteOf, timeline, removeSuiteFiles } from './suites.ts';

afterEach(removeSuiteFiles);

const ok = 200;
const missing = 404;
const exists = 409;
const now = '2026-01-01T00:00:00.000Z';
const renewal = ['1s a renew allow'];
const inShop = timeline(renewal, { lock: 'namespace: shop' });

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

function run(...texts: readonly string[]): Promise<readonly SuiteResult[]> {
  const session = new TestClusterConnection(configFor(server.url), clock, new AbortController().signal);
  vi.spyOn(session, 'measureTime').mockResolvedValue();
  vi.spyOn(session, 'sleep').mockResolvedValue();
  vi.spyOn(session, 'nowMs').mockReturnValue(Date.parse(now));
  const marking = vi.spyOn(TestLockMarkerLabels.prototype, 'add').mockResolvedValue(true);
  onTestFinished(() => marking.mockRestore());
  const installation = { namespace: 'own', obstacle: null, isStarting: false, isAuditOnly: false };
  return new LiveSuiteRunner(session, { progress: vi.fn(), intervalMs: 1_000 }, () =>
    Promise.resolve(installation),
  ).run(texts.map(suiteOf), 1);
}

it.each([
  [
    /^lockwarden does not protect the cluster at http\S+: there is no Validating\w+ `lockwarden`; install/,
    inShop,
    [missing],
  ],
  [
    'the cluster has no LockPolicy and ClusterLockPolicy; install them: kubectl apply -k manifests/crds',
    timeline(renewal, { spec: '{}' }),
    [ok, missing],
  ],
])('refuses to run: %s', async (message, text, statuses) => {
  void answer(...statuses);
  await expect(run(text)).rejects.toThrow(message);
});

const shop = '/api/v1/namespaces/shop';
const leases = '/apis/coordination.k8s.io/v1/namespaces/shop/leases';
const idle = 'lock: { namespace: shop }\ntests: [{ name: t, steps: [{ actor: a, action: freeze }] }]\n';
const withLabel = (label: string): string => `${idle}namespaces: [{ name: shop, labels: { ${label} } }]`;
const listOf = (...names: string[]): JsonObject => ({
  metadata: { resourceVersion: '1' },
  items: names.map((name) => ({ metadata: { name, uid: name, resourceVersion: '1' } })),
});

/** Answers as a protected cluster with these objects, and accepts all writes, which it collects. Actors are not created. */
function serve(objects: Record<string, JsonObject> = {}): readonly Asked[] {
  const createActors = vi.spyOn(LiveActors.prototype, 'create').mockResolvedValue();
  onTestFinished(() => createActors.mockRestore());
  const writes: Asked[] = [];
  const reply = (request: Asked): void => {
    const { pathname, searchParams } = request.url;
    if (request.method !== 'GET') writes.push(request);
    if (request.method !== 'GET' || pathname in objects) request.reply(ok, objects[pathname] ?? {});
    else if (searchParams.has('limit')) request.reply(ok, listOf());
    else if (pathname.includes('lockwarden'))
      request.reply(ok, { status: { conditions: [{ type: 'Ready', status: 'True' }] } });
    else request.reply(missing, failure(missing, 'NotFound'));
    void server.next().then(reply);
  };
  void server.next().then(reply);
  return writes;
}

async function errorsOf(...texts: readonly string[]): Promise<readonly unknown[]> {
  return (await run(...texts)).map(({ tests }) => tests[0]?.why);
}

it('fails only the suite whose labels an existing namespace lacks', async () => {
  const writes = serve({ [shop]: {} });
  expect(await errorsOf(idle, withLabel('tier: prod'), idle)).toEqual([
    null,
    'the suite cannot run: the namespace `shop` already exists, without the suite’s label tier=prod',
    null,
  ]);
  expect(writes).toEqual([]);
});

it('stops a suite before its first write if it would affect other locks, and names them', async () => {
  const writes = serve({ [shop]: {}, '/api/v1/namespaces': listOf('shop'), [leases]: listOf('a', 'b') });
  const [why] = await errorsOf(`${idle}policies: [${policy('{ failurePolicy: Fail }')}]`);
  expect(why).toContain('locks that it did not create: lease/shop/a and lease/shop/b;');
  expect(writes).toEqual([]);
});

it('creates a namespace once, gives it the labels of each suite, and deletes it', async () => {
  const writes = serve();
  expect(await errorsOf(...['tier: prod', 'tier: prod', 'team: a'].map(withLabel))).toEqual([
    null,
    null,
    null,
  ]);
  expect(writes).toMatchObject([
    { method: 'POST', body: { metadata: { name: 'shop', labels: { tier: 'prod' } } } },
    { method: 'PATCH', body: { metadata: { labels: { tier: null, team: 'a' } } } },
    { method: 'DELETE', url: { pathname: shop } },
  ]);
});

it('neither relabels nor deletes its namespace once somebody else has put a lock there', async () => {
  const writes = serve({ [leases]: listOf('theirs') });
  expect(await errorsOf(idle, withLabel('team: a'))).toEqual([
    null,
    expect.stringContaining('lease/shop/theirs'),
  ]);
  expect(writes).toMatchObject([{ method: 'POST' }]);
});

it('gives each generated namespace a unique name and the labels of the default namespace', async () => {
  const writes = serve();
  await run(withLabel('tier: prod').replaceAll('shop', 'locktest'));
  expect(textAt(writes[0]?.body, 'metadata', 'name')).toMatch(/^locktest-\w{6}-1$/);
  expect(writes[0]?.body).toMatchObject({ metadata: { labels: { tier: 'prod' } } });
});

it.each([
  ['main', '{ action: Release }'],
  ['elector', '{ action: Release, container: elector }'],
])('reports a crash of the container %s in the status of the actor’s pod', async (name, deadHolder) => {
  const writes = serve();
  const results = await run(`policies: [${policy(`{ deadHolder: ${deadHolder} }`, 'p', 'LockPolicy')}]
tests: [{ name: t, steps: [{ actor: frozen, action: freeze }, { actor: leader, action: crash }] }]`);
  const crash = writes.find(({ method }) => method === 'PATCH');
  const terminated = { containerID: 'locktest://crashed', exitCode: 137, finishedAt: now };
  expect(crash?.url.pathname).toMatch(/^\/api\/v1\/namespaces\/locktest-\w{6}-1\/pods\/leader\/status$/);
  expect(crash).toMatchObject({
    method: 'PATCH',
    headers: { 'content-type': 'application/merge-patch+json' },
    body: { status: { containerStatuses: [{ name, state: { terminated } }] } },
  });
  expect(results).toMatchObject([{ tests: [{ passed: true }] }]);
});

it('deletes only what it may have created, the newest first, and reports leftovers', async () => {
  const created = new CreatedObjectTracker(server.client);
  const taken = new KubeError('already-exists', 'it exists', { status: 409 });
  const rejected = new KubeError('forbidden', 'no', { status: 403 });
  const lost = new KubeError('unreachable', 'the connection was reset');
  const results = await Promise.allSettled([
    created.createIfAbsent('/theirs', () => Promise.reject(taken)),
    created.createIfAbsent('/ours', () => Promise.resolve()),
    created.create('/refused', () => Promise.reject(rejected)),
    created.create('/lost', () => Promise.reject(lost)),
  ]);
  expect(results).toMatchObject([{ value: false }, { value: true }, { reason: rejected }, { reason: lost }]);
  created.track('/stuck');
  const writes = answer(500, missing, ok);
  expect(await created.removeAll()).toEqual(['/stuck']);
  expect(await writes).toEqual(['DELETE /stuck', 'DELETE /lost', 'DELETE /ours']);
  expect(await created.removeAll()).toEqual([]);
});

it.each([
  ['at once if each has its own namespace', '{}', 2],
  ['one after another if their actors share a namespace', '{ namespace: shop }', 1],
])('runs tests %s', async (_, actor, expected) => {
  serve();
  const [running, counts] = [new Set<LiveActors>(), [0]];
  const read = vi.spyOn(LiveCluster.prototype, 'read').mockResolvedValue(null);
  vi.spyOn(LiveActors.prototype, 'create').mockImplementation(function (this: LiveActors) {
    counts.push(running.add(this).size);
    return Promise.resolve();
  });
  const remove = vi.spyOn(LiveActors.prototype, 'remove').mockImplementation(function (this: LiveActors) {
    running.delete(this);
    return Promise.resolve([]);
  });
  onTestFinished(() => [read, remove].forEach((spy) => spy.mockRestore()));
  const tests = ['t', 'u'].map((name) => `{ name: ${name}, steps: [{ actor: a, action: freeze }] }`);
  await run(`actors: { a: ${actor} }\ntests: [${tests.join()}]`);
  expect(counts).toEqual([0, 1, expected]);
});
