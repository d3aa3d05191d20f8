/** `lockwarden release` as it is called: what it writes, over what, as whom, and when it leaves a lock alone. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { release, type ReleaseOptions } from '../../../src/cli/release/release.ts';
import { monotonicMs } from '../../../src/core/time.ts';
import { objectAt, type JsonObject } from '../../../src/api-server/json.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../api-server/support/fake-api-server.ts';
import { lease, orders, t0, type Written } from '../../history/support/leases.ts';
import { testIo } from '../support/io.ts';

const live: Written = { holder: 'a-0', transitions: 4 };
const expired: Written = { ...live, renewedAgoMs: 20_000 };
const path = '/apis/coordination.k8s.io/v1/namespaces/team/leases/orders';
const refusal = failure(
  403,
  'Forbidden',
  'admission webhook denied the request: no; [lockwarden U11 ForeignRelease, x]',
);

let folder: string;
let server: FakeApiServer;
/** The lock as each GET finds it; the last stays. */
let stored: (JsonObject | null)[];
/** Answers to writes of the lock, in order; then they are stored. */
let answers: (readonly [number, object])[];
let writes: Asked[];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-release-'));
});

afterAll(() => rm(folder, { recursive: true }));

beforeEach(async () => {
  [stored, answers, writes] = [[], [], []];
  server = await startFakeApiServer();
  void (async () => {
    for (;;) answer(await server.next());
  })();
});

afterEach(() => server.close());

function answer(asked: Asked): void {
  const { pathname } = asked.url;
  if (pathname.endsWith('selfsubjectreviews'))
    asked.reply(201, { status: { userInfo: { username: 'jane', groups: ['ops', 'system:authenticated'] } } });
  else if (pathname === '/version') asked.reply(200, {}, { date: new Date(t0).toUTCString() });
  else if (pathname.endsWith('/configmaps'))
    asked.reply(200, { metadata: { resourceVersion: '1' }, items: [] });
  else if (asked.method === 'GET') {
    const found = (stored.length > 1 ? stored.shift() : stored[0]) ?? null;
    asked.reply(found === null ? 404 : 200, found ?? failure(404, 'NotFound'));
  } else {
    writes.push(asked);
    asked.reply(...((pathname === path ? answers.shift() : null) ?? [200, {}]));
  }
}

interface Done {
  readonly exitCode: number;
  readonly text: string;
  readonly errors: string;
}

async function run(options: Partial<ReleaseOptions> = {}): Promise<Done> {
  const kubeconfig = join(folder, 'kubeconfig');
  await writeFile(kubeconfig, kubeconfigText(server.url, 'team'));
  let text = '';
  let errors = '';
  const common = {
    lock: 'lease/orders',
    reason: 'its node is off',
    force: false,
    dryRun: false,
    output: 'text' as const,
  };
  const exitCode = await release(
    { ...common, kubeconfig, lockwardenNamespace: 'lockwarden-system', ...options },
    {
      ...testIo(),
      stdout: { write: (part) => (text += part) },
      stderr: { write: (part) => (errors += part) },
      clock: { monotonicMs: () => monotonicMs(0), wallMs: () => 0 },
    },
  );
  return { exitCode, text, errors };
}

describe('lockwarden release', () => {
  it('replaces what it has shown by a lock that nobody holds, and records an Event', async () => {
    stored = [lease(orders, { ...expired, version: 7 })];
    const { exitCode, text, errors } = await run();
    expect({ exitCode, errors }).toEqual({ exitCode: 0, errors: '' });
    expect(text).toMatch(
      /^lease\/team\/orders\n {2}holder {3}`a-0`\n {2}process .*\n {2}renewed {2}20s ago; its lease is 15 s\nfreed by jane/,
    );
    const [write, event] = writes;
    expect(write).toMatchObject({
      method: 'PUT',
      url: { pathname: path, search: '?fieldManager=lockwarden-release' },
    });
    expect(write?.body).toMatchObject({
      metadata: { resourceVersion: '7', annotations: { 'lockwarden.dev/release-reason': 'its node is off' } },
    });
    const now = '2026-03-01T12:00:00.000000Z';
    expect(objectAt(write?.body, 'spec')).toEqual({
      ...{
        holderIdentity: '',
        leaseDurationSeconds: 1,
        acquireTime: now,
        renewTime: now,
        leaseTransitions: 4,
      },
    });
    expect(event?.body).toMatchObject({
      ...{ reason: 'LockReleased', regarding: { kind: 'Lease', name: 'orders', uid: 'uid-orders' } },
      note: 'jane freed it by hand: its node is off (it was held by a-0)',
    });
  });

  it.each([
    ['renewed it within its lease', live],
    ['has a renewal that nothing dates', { ...live, stampedAgoMs: null }],
    ['promised no time', { ...live, renewedAgoMs: null }],
  ])('leaves the lock to a holder that %s', async (_, written) => {
    stored = [lease(orders, written)];
    const { exitCode, text } = await run();
    expect(exitCode).toBe(3);
    expect(text).toContain('not freed: ');
    expect(text).toContain('--force');
    expect(writes).toEqual([]);
  });

  it('leaves it alone where it was renewed, or taken, between the look and the write', async () => {
    for (const [meanwhile, why, force] of [
      [live, 'its holder has renewed it meanwhile', false],
      [{ ...live, holder: 'b-0' }, '`b-0` has taken it meanwhile', true],
    ] as const) {
      stored = [lease(orders, expired), lease(orders, meanwhile)];
      answers = [[409, failure(409, 'Conflict')]];
      writes = [];
      const { exitCode, text, errors } = await run({ force });
      expect(exitCode).toBe(3);
      expect(errors).toBe('lockwarden: somebody has written the lock meanwhile; looking again\n');
      expect(text).toContain(`not freed: ${why}`);
      expect(writes).toHaveLength(1);
    }
  });

  it('tries again where something else was written, and with --force where a live leader renewed', async () => {
    for (const [first, second, force] of [
      [expired, { ...expired, version: 2 }, false],
      [live, { ...live, renewedAgoMs: 1_000, version: 2 }, true],
    ] as const) {
      stored = [lease(orders, first), lease(orders, second)];
      answers = [[409, failure(409, 'Conflict')]];
      writes = [];
      expect((await run({ force })).exitCode).toBe(0);
      expect(writes[1]?.body).toMatchObject({ metadata: { resourceVersion: '2' } });
    }
  });

  it('goes by the group of those who may free any lock, but only with --force', async () => {
    stored = [lease(orders, live)];
    expect((await run({ force: true })).exitCode).toBe(0);
    expect(writes[0]?.headers).toMatchObject({
      ...{ 'impersonate-user': 'jane', 'impersonate-group': 'ops, lockwarden:releasers' },
    });

    [stored, answers, writes] = [[lease(orders, expired)], [[403, refusal]], []];
    const { exitCode, text } = await run();
    expect(exitCode).toBe(3);
    expect(text).toContain('[lockwarden U11 ForeignRelease');
    expect(writes[0]?.headers).not.toHaveProperty('impersonate-user');
  });

  it('tries as the user alone where he may not go by that group, and says what he lacks if that is refused', async () => {
    const missing =
      'users "jane" is forbidden: User "jane" cannot impersonate resource "users" in API group "" at the cluster scope';
    const forbidden = [403, failure(403, 'Forbidden', missing)] as const;
    stored = [lease(orders, live)];
    answers = [forbidden];
    expect((await run({ force: true })).exitCode).toBe(0);
    expect(writes[1]?.headers).not.toHaveProperty('impersonate-user');

    answers = [forbidden, [403, refusal]];
    const { exitCode, text } = await run({ force: true });
    expect(exitCode).toBe(3);
    expect(text).toContain('allowed to impersonate himself and the group `lockwarden:releasers`');
  });

  it('stores nothing, and records nothing, in a dry run', async () => {
    stored = [lease(orders, expired)];
    const { exitCode, text } = await run({ dryRun: true });
    expect(exitCode).toBe(0);
    expect(text).toContain('would be freed');
    expect(writes.map(({ url }) => url.searchParams.get('dryRun'))).toEqual(['All']);
  });

  it('has nothing to do for a lock that nobody holds', async () => {
    stored = [lease(orders, { holder: null })];
    expect(await run()).toMatchObject({
      exitCode: 0,
      text: 'nobody holds lease/team/orders: any candidate may take it\n',
    });
    expect(writes).toEqual([]);
  });

  it('tells programs the outcome in one object', async () => {
    stored = [lease(orders, live)];
    const { text } = await run({ output: 'json' });
    expect(JSON.parse(text)).toMatchObject({
      ...{ lock: { kind: 'Lease', namespace: 'team', name: 'orders' }, outcome: 'Held', user: 'jane' },
      was: { holder: 'a-0', lease: 'live', renewedAgoMs: { min: 2_000 }, leaseDurationMs: 15_000 },
    });
  });

  it('refuses what cannot be freed, and an empty reason', async () => {
    stored = [null];
    await expect(run()).rejects.toThrow(/does not exist/);
    stored = [{ metadata: { name: 'orders', resourceVersion: '1' } }];
    await expect(run({ lock: 'cm/orders' })).rejects.toThrow(/is not a lock/);
    await expect(run({ reason: ' ' })).rejects.toMatchObject({ code: 'UsageInvalid' });
  });
});
