/** Setup errors, crashes and cleanup of a run on a cluster. test/integration runs whole suites on a real one. */
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { textAt, type JsonObject } from '../../../../src/general/json.ts';
import type { SuiteResult } from '../../../../src/commands/test/result.ts';
import { KubeError } from '../../../../src/kube-client/errors.ts';
import { LiveActors } from '../../../../src/commands/test/live/actors.ts';
import { CreatedObjects } from '../../../../src/commands/test/live/created.ts';
import { LiveSuiteRunner } from '../../../../src/commands/test/live/run.ts';
import { TestSession } from '../../../../src/commands/test/live/session.ts';
import {
  configFor,
  failure,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../../support/kube-client/fake-api-server.ts';
import { clock, policy, suiteOf, timeline, removeSuiteFiles } from '../../../support/commands/suites.ts';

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

const progress = vi.fn<(line: string) => void>();

function run(...texts: readonly string[]): Promise<readonly SuiteResult[]> {
  return runIn({}, texts);
}

function runIn(mode: { isLeasesOnly?: true }, texts: readonly string[]): Promise<readonly SuiteResult[]> {
  const session = new TestSession(configFor(server.url), clock, new AbortController().signal);
  vi.spyOn(session, 'measureTime').mockResolvedValue();
  vi.spyOn(session, 'sleep').mockResolvedValue();
  vi.spyOn(session, 'nowMs').mockReturnValue(Date.parse(now));
  const installation = { namespace: 'own', obstacle: null, isStarting: false, isAuditOnly: false, ...mode };
  return new LiveSuiteRunner(session, { progress, intervalMs: 600_000 }, () =>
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
    'the cluster lacks the CRDs of LockPolicy and ClusterLockPolicy; to install them, see docs/install.md#repair',
    timeline(renewal, { spec: '{}' }),
    [ok, missing],
  ],
])('refuses to run: %s', async (message, text, statuses) => {
  void answer(...statuses);
  await expect(run(text)).rejects.toThrow(message);
});

const own = '/api/v1/namespaces/own';
const idle = 'lock: { namespace: shop }\ntests: [{ name: t, steps: [{ actor: a, action: freeze }] }]\n';
const withLabel = (label: string): string => `${idle}namespaces: [{ name: shop, labels: { ${label} } }]`;

/** Answers as a protected cluster with these objects, and accepts all writes, which it collects. Actors are not created. */
function serve(objects: Record<string, JsonObject> = {}): readonly Asked[] {
  const createActors = vi.spyOn(LiveActors.prototype, 'create').mockResolvedValue();
  onTestFinished(() => createActors.mockRestore());
  const writes: Asked[] = [];
  const reply = (request: Asked): void => {
    const { pathname } = request.url;
    if (request.method !== 'GET') writes.push(request);
    if (request.method !== 'GET' || pathname in objects) request.reply(ok, objects[pathname] ?? {});
    else if (pathname.endsWith('/lockpolicies'))
      request.reply(ok, { metadata: { resourceVersion: '1' }, items: [] });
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

const staged = expect.stringMatching(/^locktest-[0-9a-f]{10}$/) as string;

it('plays in a new namespace with the labels of the named one, marked from before its creation until its deletion', async () => {
  const writes = serve();
  expect(await errorsOf(withLabel('tier: prod'))).toEqual([null]);
  const name = textAt(writes[1]?.body, 'metadata', 'name');
  const marked = (value: unknown) => ({ metadata: { labels: { [`test.lockwarden.dev/${name}`]: value } } });
  expect(writes).toMatchObject([
    { method: 'PATCH', url: { pathname: own }, body: marked(expect.stringMatching(/^\d+$/)) },
    {
      method: 'POST',
      body: { metadata: { name: staged, labels: { tier: 'prod', 'lockwarden.dev/stands-for': 'shop' } } },
    },
    { method: 'DELETE', url: { pathname: `/api/v1/namespaces/${name}` } },
    { method: 'PATCH', url: { pathname: own }, body: marked(null) },
  ]);
});

it('deletes the namespace of a killed run, but neither that of a running one nor a real one', async () => {
  const [past, future] = [-1, 60].map((seconds) => String(Date.parse(now) / 1_000 + seconds));
  const marks = { 'locktest-killed': past, 'locktest-running': future, 'locktest-real': past, shop: past };
  const labels = Object.fromEntries(
    Object.entries(marks).map(([name, until]) => [`test.lockwarden.dev/${name}`, until]),
  );
  const ofTest = { metadata: { labels: { 'lockwarden.dev/stands-for': 'shop' } } };
  const writes = serve({
    [own]: { metadata: { labels } },
    '/api/v1/namespaces/locktest-killed': ofTest,
    '/api/v1/namespaces/locktest-running': ofTest,
    '/api/v1/namespaces/locktest-real': {},
    '/api/v1/namespaces/shop': ofTest,
  });
  await run(idle);
  expect(writes.slice(0, 2)).toMatchObject([
    { method: 'DELETE', url: { pathname: '/api/v1/namespaces/locktest-killed' } },
    { method: 'PATCH', body: { metadata: { labels: { 'test.lockwarden.dev/locktest-killed': null } } } },
  ]);
  expect(JSON.stringify(writes[1]?.body)).not.toContain('running');
});

it('writes nothing for a test that needs the real namespace, and names the line once', async () => {
  const writes = serve();
  const [result] = await run(
    timeline(['1s b takeOver allow'], { lock: 'namespace: lockwarden-system' }).replace(
      '    steps',
      '    coveredBy: []\n    steps',
    ),
  );
  expect(result?.tests[0]?.why).toMatch(/^line 9 needs the real name of a namespace/);
  expect(result?.tests[0]?.cause).toBeUndefined();
  expect(writes).toEqual([]);
});

it.each([
  ['main', '{ action: Release }'],
  ['elector', '{ action: Release, container: elector }'],
])('reports a crash of the container %s in the status of the actor’s pod', async (name, deadHolder) => {
  const writes = serve();
  const results = await run(`policies: [${policy(`{ deadHolder: ${deadHolder} }`, 'p', 'LockPolicy')}]
tests: [{ name: t, steps: [{ actor: frozen, action: freeze }, { actor: leader, action: crash }] }]`);
  const crash = writes.find(({ url }) => url.pathname.endsWith('/status'));
  const terminated = { containerID: 'locktest://crashed', exitCode: 137, finishedAt: now };
  expect(crash?.url.pathname).toMatch(/^\/api\/v1\/namespaces\/locktest-\w{10}\/pods\/leader\/status$/);
  expect(crash).toMatchObject({
    method: 'PATCH',
    headers: { 'content-type': 'application/merge-patch+json' },
    body: { status: { containerStatuses: [{ name, state: { terminated } }] } },
  });
  expect(results).toMatchObject([{ tests: [{ passed: true }] }]);
});

it('deletes only what it may have created, the newest first, and reports leftovers', async () => {
  const created = new CreatedObjects(server.client);
  const taken = new KubeError('already-exists', 'it exists', { status: 409 });
  const rejected = new KubeError('forbidden', 'no', { status: 403 });
  const lost = new KubeError('unreachable', 'the connection was reset');
  const results = await Promise.allSettled([
    created.create('/theirs', () => Promise.reject(taken)),
    created.create('/ours', () => Promise.resolve()),
    created.create('/refused', () => Promise.reject(rejected)),
    created.create('/lost', () => Promise.reject(lost)),
  ]);
  expect(results).toMatchObject([
    { reason: taken },
    { status: 'fulfilled' },
    { reason: rejected },
    { reason: lost },
  ]);
  created.track('/stuck');
  const writes = answer(500, missing, ok);
  expect(await created.removeAll()).toEqual(['/stuck']);
  expect(await writes).toEqual(['DELETE /stuck', 'DELETE /lost', 'DELETE /ours']);
  expect(await created.removeAll()).toEqual([]);
});

it('runs tests at once, even if they name the same namespace', async () => {
  serve();
  const running = new Set<LiveActors>();
  const counts = [0];
  vi.spyOn(LiveActors.prototype, 'create').mockImplementation(function (this: LiveActors) {
    counts.push(running.add(this).size);
    return Promise.resolve();
  });
  const remove = vi.spyOn(LiveActors.prototype, 'remove').mockImplementation(function (this: LiveActors) {
    running.delete(this);
    return Promise.resolve([]);
  });
  onTestFinished(() => remove.mockRestore());
  const tests = ['t', 'u'].map((name) => `{ name: ${name}, steps: [{ actor: a, action: freeze }] }`);
  await run(`lock: { namespace: shop }\ntests: [${tests.join()}]`);
  expect(counts).toEqual([0, 1, 2]);
});

/** A suite of tests that write nothing. */
function idleSuite(name: string, count: number): string {
  const tests = namesOf(name, count).map(
    (each) => `{ name: ${each}, steps: [{ actor: a, action: freeze }] }`,
  );
  return `metadata: { name: ${name} }\ntests: [${tests.join()}]`;
}

function namesOf(suite: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${suite}${index}`);
}

/** `onStart` gets the names of the tests whose actors exist, the newest last. It may throw. */
function follow(onStart: (playing: readonly string[]) => void): void {
  const playing = new Map<LiveActors, string>();
  vi.spyOn(LiveActors.prototype, 'create').mockImplementation(function (this: LiveActors, { name }) {
    const names = [...playing.set(this, name).values()];
    return Promise.resolve(names).then(onStart);
  });
  const remove = vi.spyOn(LiveActors.prototype, 'remove').mockImplementation(function (this: LiveActors) {
    playing.delete(this);
    return Promise.resolve([]);
  });
  onTestFinished(() => remove.mockRestore());
}

it('reports the start and the end of a round, and not each test', async () => {
  serve();
  follow(() => undefined);
  progress.mockClear();
  await run(idleSuite('a', 8));
  expect(progress.mock.calls.join().match(/\d of 8/g)).toEqual(['0 of 8', '8 of 8']);
});

it('runs suites side by side, in rounds of 16 tests with the longest first, and keeps their order', async () => {
  serve();
  const seen: (readonly string[])[] = [];
  follow((playing) => seen.push(playing));
  const longest = idleSuite('c', 8).replaceAll('actor:', 'at: 9s, actor:');
  const results = await run(idleSuite('a', 8), idleSuite('b', 8), longest);
  expect(Math.max(...seen.map(({ length }) => length))).toBe(16);
  expect(seen[15]?.toSorted()).toEqual([...namesOf('a', 8), ...namesOf('c', 8)].sort());
  expect(seen[16]).toEqual(['b0']);
  expect(seen).toHaveLength(24);
  expect(results.map(({ name, tests }) => [name, tests.map(({ test }) => test.name)])).toEqual(
    ['a', 'b', 'c'].map((name) => [name, namesOf(name, 8)]),
  );
});

it.each([
  ['a test', new KubeError('forbidden', 'not yet', { status: 403 }), ['a0']],
  ['a round', new KubeError('unreachable', 'timed out'), ['a0', 'a1', 'b0']],
])(
  'plays %s again, suite by suite, if the cluster made it fail beside others',
  async (_, error, repeated) => {
    serve();
    const started: string[] = [];
    let last: readonly string[] = [];
    follow((playing) => {
      last = playing;
      started.push(playing.at(-1)!);
      if (started.indexOf('a0') === started.length - 1) throw error;
    });
    const results = await run(idleSuite('a', 2), idleSuite('b', 1));
    expect([started.slice(3), last]).toEqual([repeated, repeated.slice(-1)]);
    expect(results.flatMap(({ tests }) => tests.map(({ test, passed }) => [test.name, passed]))).toEqual([
      ['a0', true],
      ['a1', true],
      ['b0', true],
    ]);
  },
);

it('does not repeat a test that also fails offline', async () => {
  serve();
  const onStart = vi.fn();
  follow(onStart);
  const wrong = 'tests: [{ name: t, steps: [{ actor: a, action: renew, expect: allow }] }]';
  expect(await run(wrong, idle)).toMatchObject([
    { tests: [{ passed: false }] },
    { tests: [{ passed: true }] },
  ]);
  expect(onStart).toHaveBeenCalledTimes(2);
});

it('fails the test of a ConfigMap lock without a write, if the installation protects only Leases', async () => {
  const writes = answer(ok);
  const [result] = await runIn({ isLeasesOnly: true }, [timeline(renewal, { lock: 'kind: ConfigMap' })]);
  expect(result?.tests).toMatchObject([
    { passed: false, cause: expect.stringContaining('only Leases') as string },
  ]);
  expect(await writes).toEqual([]);
});
