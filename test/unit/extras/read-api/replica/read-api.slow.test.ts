import type * as Crypto from 'node:crypto';
import { Agent } from 'node:https';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { LockRef } from '../../../../../src/core/lock.ts';
import { readApiLimits } from '../../../../../src/extras/read-api/replica/limits.ts';
import { countsOf, valueOf } from '../../../../support/webhook/https.ts';
import { recordOf, report } from '../../../webhook/log/support/reports.ts';
import { startServing, type Reply, type Serving } from '../../../../support/extras/read-api/read-api.ts';
import { patience } from '../../../../support/patience.ts';

const rejections = '/apis/review/v1/rejections';
const ours = `${rejections}?namespace=team`;
const locks = '/apis/review/v1/locks';
const generous = { perSecond: 1_000, burst: 1_000 };

// Random bytes can look like anything, also like the position that a continue token must hide. So each test gets the same ones.
const drawn = vi.hoisted(() => ({ count: 0 }));
vi.mock('node:crypto', async (original) => {
  const crypto = await original<typeof Crypto>();
  const randomBytes = (outputLength: number): Buffer =>
    crypto
      .createHash('shake256', { outputLength })
      .update(String((drawn.count += 1)))
      .digest();
  return { ...crypto, randomBytes };
});

let serving: Serving;
let token: string;

beforeEach(async () => {
  drawn.count = 0;
  serving = await startServing({ allCallers: generous, perConnection: generous });
  token = await serving.cluster.mint('team:reader');
  for (const resource of ['rejections', 'locks'])
    serving.cluster.permissions.add(`reader list ${resource} team`);
  report(serving.recent, 'team', 'ours-1');
  report(serving.recent, 'secret', 'theirs-1', { name: 'hidden', holder: 'hidden-0' });
  report(serving.recent, 'team', 'ours-2');
});

function uids({ body }: Reply): readonly string[] {
  return (body['items'] as { readonly reviewUid: string }[]).map(({ reviewUid }) => reviewUid);
}

function continued({ body }: Reply): string {
  return (body['metadata'] as { readonly continue: string }).continue;
}

/** Flips the last bit. Other text at the end would not do, because it can decode to the same bytes. */
function damaged(sealed: string): string {
  const bytes = Buffer.from(sealed, 'base64url');
  bytes.writeUInt8(bytes.readUInt8(bytes.length - 1) ^ 1, bytes.length - 1);
  return bytes.toString('base64url');
}

describe('a list of rejections', () => {
  it('is a Kubernetes list of the records, and names the replica', async () => {
    const reply = await serving.get(ours, token);
    expect(reply.status).toBe(200);
    expect(reply.body).toEqual({
      kind: 'RejectionList',
      apiVersion: 'review.lockwarden.dev/v1',
      metadata: { continue: '' },
      replica: 'replica-0',
      items: [recordOf('team', 'ours-2'), recordOf('team', 'ours-1')],
    });
    expect(reply.headers).toMatchObject({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' });
    expect(Object.keys(reply.headers).filter((each) => each.startsWith('access-control'))).toEqual([]);
    expect(await countsOf(serving.metrics.requests)).toEqual({ 'rejections 200': 1 });
  });

  it('of all namespaces needs a cluster-wide permission', async () => {
    const rejected = await serving.get(rejections, token);
    expect(rejected).toMatchObject({ status: 403, body: { kind: 'Status', reason: 'Forbidden', code: 403 } });
    expect(await serving.get(`${rejections}?namespace=`, token)).toMatchObject({ status: 403 });
    serving.cluster.permissions.add('reader list rejections ');
    serving.time.advance(readApiLimits.deniedTtlMs);
    expect(uids(await serving.get(rejections, token))).toEqual(['ours-2', 'theirs-1', 'ours-1']);
  });

  it('has pages that new records do not shift', async () => {
    for (let index = 0; index < 5; index += 1) report(serving.recent, 'team', `more-${index}`);
    const first = await serving.get(`${ours}&limit=3`, token);
    expect(uids(first)).toEqual(['more-4', 'more-3', 'more-2']);
    report(serving.recent, 'team', 'newest');
    const second = await serving.get(`${ours}&limit=3&continue=${continued(first)}`, token);
    expect(uids(second)).toEqual(['more-1', 'more-0', 'ours-2']);
    const last = await serving.get(`${ours}&limit=3&continue=${continued(second)}`, token);
    expect(uids(last)).toEqual(['ours-1']);
    expect(continued(last)).toBe('');
  });

  it('can start at a time', async () => {
    const late = '2026-03-01T04:00:00.000Z';
    report(serving.recent, 'team', 'late', { firstSeen: late, lastSeen: late });
    const reply = await serving.get(`${ours}&since=2026-03-01T03:30:00Z`, token);
    expect(uids(reply)).toEqual(['late']);
  });
});

describe('a list of locks', () => {
  const refOf = (namespace: string, name: string, kind: LockRef['kind'] = 'Lease'): LockRef => ({
    kind,
    namespace,
    name,
  });

  it('is filtered by namespace, sorted and paginated', async () => {
    serving.locks.push(
      refOf('team', 'c'),
      refOf('secret', 'b'),
      refOf('team', 'a'),
      refOf('team-2', 'a'),
      refOf('team', 'a', 'ConfigMap'),
    );
    const first = await serving.get(`${locks}?namespace=team&limit=2`, token);
    expect(first.body).toMatchObject({
      kind: 'LockList',
      items: [
        { kind: 'ConfigMap', namespace: 'team', name: 'a', holder: 'a-0' },
        { kind: 'Lease', namespace: 'team', name: 'a', leaseDurationMs: 15_000 },
      ],
    });
    const second = await serving.get(`${locks}?namespace=team&limit=2&continue=${continued(first)}`, token);
    expect(second.body).toMatchObject({ items: [{ name: 'c' }], metadata: { continue: '' } });
    expect((await serving.get(`${locks}?namespace=secret`, token)).status).toBe(403);
  });

  it('is sorted with 100,000 locks', async () => {
    for (let index = 0; index < 100_000; index += 1)
      serving.locks.push(refOf('team', `lock-${(index * 7_919) % 100_000}`));
    const reply = await serving.get(`${locks}?namespace=team&limit=500`, token);
    const names = serving.locks.map(({ name }) => name).sort();
    expect(reply.body['items']).toMatchObject(names.slice(0, 500).map((name) => ({ name })));
    expect((await serving.get(`${locks}?namespace=team`, token)).body['items']).toHaveLength(100);
  });
});

describe('isolation of namespaces', () => {
  it('responses reveal nothing about other namespaces, not even whether they exist', async () => {
    const there = await serving.get(`${rejections}?namespace=secret`, token);
    const nowhere = await serving.get(`${rejections}?namespace=nowhere`, token);
    expect(there.text.replaceAll('secret', 'X')).toBe(nowhere.text.replaceAll('nowhere', 'X'));
    const own = await serving.get(`${ours}&limit=1`, token);
    for (const { text, headers } of [there, nowhere, own]) {
      expect(text + JSON.stringify(headers)).not.toMatch(/hidden|theirs/);
    }
  });

  it('a continue token is encrypted, and valid only for its query', async () => {
    for (let index = 0; index < 900; index += 1) report(serving.recent, 'secret', `t-${index}`);
    report(serving.recent, 'team', 'ours-3');
    const first = await serving.get(`${ours}&limit=1`, token);
    const sealed = continued(first);
    expect(Buffer.from(sealed, 'base64url').toString('latin1')).not.toMatch(/\d{3}/);
    serving.cluster.permissions.add('reader list rejections other').add('reader list rejections ');
    for (const query of [
      `namespace=other&continue=${sealed}`,
      `continue=${sealed}`,
      `namespace=team&since=2026-01-01T00:00:00Z&continue=${sealed}`,
      `namespace=team&continue=${damaged(sealed)}`,
      `namespace=team&continue=${'A'.repeat(60)}`,
      `namespace=team&continue=x`,
    ]) {
      const reply = await serving.get(`${rejections}?${query}`, token);
      expect(reply, query).toMatchObject({ status: 410, body: { reason: 'Expired' } });
    }
    expect(await serving.get(`${locks}?namespace=team&continue=${sealed}`, token)).toMatchObject({
      status: 410,
    });
  });

  it('two Authorization headers are rejected', async () => {
    const other = await serving.cluster.mint('team:nobody');
    const headers = { authorization: [`Bearer ${token}`, `Bearer ${other}`] };
    expect((await serving.get(ours, undefined, { headers })).status).toBe(401);
  });
});

describe('a request', () => {
  it('without a token is rejected before its query is parsed', async () => {
    const reply = await serving.get(`${rejections}?nonsense`);
    expect(reply).toMatchObject({ status: 401, body: { kind: 'Status', reason: 'Unauthorized', code: 401 } });
    expect(reply.headers['www-authenticate']).toBe('Bearer realm="lockwarden"');
    expect(serving.cluster.asked).toEqual([]);
  });

  it.each([
    ['/apis/review/v1', 404],
    ['/apis/review/v1/rejections/x', 404],
    [`${rejections}?${'a'.repeat(3_000)}`, 414],
    ['/apis/review/v1/rejections/', 404],
    ['/apis/review/v1/constructor', 404],
    ['*', 404],
    [`${locks}?watch=true`, 400],
    [`${locks}?since=2026-03-01T03:12:00Z`, 400],
  ])('for %.40s is answered %i', async (path, status) =>
    expect(await serving.get(path, token)).toMatchObject({ status, body: { kind: 'Status', code: status } }),
  );

  it.each([
    ['namespace', ['Team', 'a/b', 'a'.repeat(64), 'team&namespace=secret', 'team%00secret', 'team,secret']],
    ['limit', ['501', '-1', '1e2']],
    ['since', ['yesterday', '2026-03-01']],
    ['watch', ['1', 'true&continue=x']],
    ['labelSelector', ['a']],
    ['__proto__', ['a']],
  ])('with an invalid `%s` gets 400', async (key, values) => {
    for (const value of values) {
      const reply = await serving.get(`${rejections}?${key}=${value}`, token);
      expect(reply, value).toMatchObject({ status: 400, body: { code: 400, reason: 'BadRequest' } });
    }
  });

  it.each(['HEAD', 'POST', 'PUT', 'DELETE', 'OPTIONS', 'PATCH'])('with %s gets 405', async (method) => {
    const reply = await serving.get(rejections, token, { method });
    expect(reply.status).toBe(405);
    expect(reply.headers).toMatchObject({ allow: 'GET' });
    expect(serving.cluster.asked).toEqual([]);
  });

  it.each([
    ['that is not HTTP', 400, 'other', 'what is this\r\n\r\n', 'not an HTTP request'],
    ['with CONNECT', 405, 'other', 'CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n', 'only GET is served'],
    ['with oversized headers', 431, 'other', `GET / HTTP/1.1\r\nX: ${'a'.repeat(20_000)}\r\n\r\n`, ''],
    ['with a body', 413, 'locks', `GET ${locks} HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx`, ''],
  ])('%s gets a Status with %i, and is disconnected', async (_, code, resource, bytes, message) => {
    const expected = new RegExp(`^HTTP/1.1 ${code} .*"kind":"Status".*${message}.*"code":${code}`, 's');
    expect(await serving.raw(bytes)).toMatch(expected);
    expect(await countsOf(serving.metrics.requests)).toEqual({ [`${resource} ${code}`]: 1 });
    expect(serving.cluster.asked).toEqual([]);
  });

  it('cannot connect while the certificate is withheld', async () => {
    serving.api.withhold();
    await expect(serving.get(ours, token)).rejects.toThrow(/disconnected|ECONNRESET/);
  });

  it('that hits a bug gets 500, and is logged without the token', async () => {
    serving.recent.list = () => {
      throw new Error('a defect');
    };
    const reply = await serving.get(ours, token);
    expect(reply).toMatchObject({ status: 500, body: { message: 'internal error' } });
    expect(serving.logged.lines).toEqual(['error read request failed']);
    expect(JSON.stringify(serving.logged.fields)).not.toContain(token);
  });
});

describe('rate limits', () => {
  const status = async (of?: string, options: object = {}): Promise<number> =>
    (await serving.get(ours, of, options)).status;

  beforeEach(async () => {
    serving = await startServing({
      perConnection: { perSecond: 1, burst: 3 },
      allCallers: { perSecond: 1, burst: 4 },
    });
    token = await serving.cluster.mint('team:reader');
    serving.cluster.permissions.add('reader list rejections team');
  });

  it('apply to each connection', async () => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    const own = [];
    for (let index = 0; index < 4; index += 1) own.push(await status(undefined, { agent }));
    expect(own).toEqual([401, 401, 401, 429]);
    agent.destroy();
  });

  it('apply to all authenticated callers together, and others do not count', async () => {
    const forged = `${token.slice(0, -8)}AAAAAAAA`;
    for (const stranger of [undefined, 'garbage', forged])
      for (let index = 0; index < 5; index += 1) expect(await status(stranger)).toBe(401);
    const known = [];
    for (let index = 0; index < 5; index += 1) known.push(await status(token));
    expect(known).toEqual([200, 200, 200, 200, 429]);
    serving.time.advance(2_000);
    expect(await status(token)).toBe(200);
  });
});

describe('a watch', () => {
  const path = `${ours}&watch=true`;
  const streams = () => valueOf(serving.metrics.streams);

  beforeEach(() => void serving.cluster.permissions.add('reader watch rejections team'));

  const summary = (lines: readonly Record<string, unknown>[]) =>
    lines.map(({ type, object }) =>
      `${String(type)} ${(object as { reviewUid?: string }).reviewUid ?? ''}`.trim(),
    );

  it('has only the requested namespace', async () => {
    const { response, lines } = await serving.follow(path, token);
    expect(response.headers).toMatchObject({
      'content-type': 'application/jsonl',
      'cache-control': 'no-store',
    });
    report(serving.recent, 'secret', 'hidden-2');
    report(serving.recent, 'team', 'after');
    await expect
      .poll(() => summary(lines), patience)
      .toEqual(['ADDED ours-1', 'ADDED ours-2', 'BOOKMARK', 'ADDED after']);
    expect(JSON.stringify(lines)).not.toContain('hidden');
    response.destroy();
    await expect.poll(streams, patience).toBe(0);
  });

  it('needs its own permission', async () => {
    serving.cluster.permissions.clear();
    serving.cluster.permissions.add('reader list rejections team');
    expect(await serving.get(path, token)).toMatchObject({
      status: 403,
    });
  });

  it('is limited per user and in total', async () => {
    const { streamsPerUserMax, streamsMax } = readApiLimits;
    const follow = (own: string) => serving.follow(path, own);
    for (let index = 0; index < streamsPerUserMax; index += 1) await follow(token);
    expect(await serving.get(path, token)).toMatchObject({
      status: 429,
      body: { reason: 'TooManyRequests' },
    });
    // Another token of the same user is no other user.
    expect(await serving.get(path, await serving.cluster.mint('team:reader'))).toMatchObject({ status: 429 });
    for (let index = streamsPerUserMax; index < streamsMax; index += 1) {
      serving.cluster.permissions.add(`reader-${index} watch rejections team`);
      await follow(await serving.cluster.mint(`team:reader-${index}`));
    }
    expect(await streams()).toBe(streamsMax);
    serving.cluster.permissions.add('late watch rejections team');
    expect(await serving.get(path, await serving.cluster.mint('team:late'))).toMatchObject({ status: 429 });
  });

  it('ends if the token or permission is revoked, or the API server fails', async () => {
    const { users, permissions, broken } = serving.cluster;
    const endings: [string, () => unknown, number][] = [
      ['revoked', users.clear.bind(users), 401],
      ['taken away', permissions.clear.bind(permissions), 403],
      ['away', () => broken.add('/apis/authentication.k8s.io/v1/tokenreviews'), 503],
    ];
    for (const [name, end, code] of endings) {
      const own = await serving.cluster.mint('team:reader');
      serving.cluster.permissions.add('reader watch rejections team');
      const { lines, ended } = await serving.follow(path, own);
      await expect.poll(() => lines.length, patience).toBe(3);
      end();
      serving.time.advance(readApiLimits.reauthorizeMs);
      await ended;
      expect(lines.at(-1), name).toMatchObject({ type: 'ERROR', object: { kind: 'Status', code } });
    }
  });

  it('ends when its token expires', async () => {
    const own = await serving.cluster.mint('team:reader', {
      exp: Date.parse('2026-03-01T03:12:10Z') / 1_000,
    });
    const { ended } = await serving.follow(path, own);
    serving.time.advance(10_000);
    await ended;
    expect(await streams()).toBe(0);
  });

  it('ends when the API closes, and no new one starts', async () => {
    const { lines, ended } = await serving.follow(path, token);
    const agent = new Agent({ keepAlive: true });
    await serving.get(ours, token, { agent });
    const closed = serving.api.close();
    await ended;
    expect(lines.at(-1)).toMatchObject({ type: 'ERROR', object: { code: 503 } });
    expect(await serving.get(path, token, { agent })).toMatchObject({ status: 503 });
    await closed;
    expect(await streams()).toBe(0);
  });

  it('disconnects a client that does not read', async () => {
    const { response } = await serving.follow(path, token);
    response.pause();
    const detail = 'x'.repeat(1_000);
    for (let index = 0; index < 20_000; index += 1) {
      report(serving.recent, 'team', `flood-${index}`, { detail });
      if (index % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await expect.poll(streams, patience).toBe(0);
  });
});
