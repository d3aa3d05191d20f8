/** `lockwarden ui`: what its pages show, and to whom. */
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { request, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { renderLockDetailPage } from '../../../../src/extras/live-page/lock-page.ts';
import { renderLockListPage } from '../../../../src/extras/live-page/page.ts';
import { describeWatch, periodToDraw, timelineToDraw } from '../../../../src/extras/live-page/period.ts';
import { serveUi, type RunningUiServer } from '../../../../src/extras/live-page/server.ts';
import { parseLogLine } from '../../../../src/inspect/logs/entry.ts';
import { kubeconfigText } from '../../../support/kube-client/fake-api-server.ts';
import { lease, t0 } from '../../../support/inspect/leases.ts';
import { fakeIo, tempFile } from '../../../support/commands/review.ts';
import { changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { Cluster } from '../../../support/inspect/cluster.ts';
import { violationLogMessages } from '../../../../src/webhook/log/record.ts';
import { patience } from '../../../support/patience.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';

const leases = '/apis/coordination.k8s.io/v1/leases';
const minutesAgo = (minutes: number): string => new Date(t0 - minutes * 60_000).toISOString();

const current = { nowMs: t0, answeredMs: t0, currentForMs: 9_000 };

const node = { kind: 'Lease', namespace: 'kube-node-lease', name: 'node-1' } as const;
const scheduler = { kind: 'Lease', namespace: 'kube-system', name: 'kube-scheduler' } as const;

/** Nobody renews the leases, so they must last as long as these tests. */
const live = { durationS: 120 };

let folder: string;
let cluster: Cluster;
let served: RunningUiServer;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-ui-'));
  cluster = await Cluster.start();
  // The page counts on from the API server's time. If that stood still, each answer would set the page's time back.
  const began = performance.now();
  cluster.time.nowMs = () => t0 + performance.now() - began;
  cluster.leases('team', {
    orders: { ...live, holder: 'c-0', renewedAgoMs: 1_000 },
    payments: { holder: '<b>p-0</b>', renewedAgoMs: 600_000 },
  });
  cluster.runElector('team');
  const others = Array.from({ length: 998 }, (_, index) =>
    lease({ kind: 'Lease', namespace: `n${index % 100}`, name: `l${index}` }, live),
  );
  cluster.lists.set(leases, [
    ...cluster.lists.get(leases),
    ...others,
    lease(node, live),
    lease(scheduler, live),
  ]);
  const rejection = { reviewUid: 'review-1', wouldBeHolder: '<script>alert(1)</script>' };
  const log = [
    changeLine('00:00:01', 'a-0', null, { time: minutesAgo(35), namespace: 'old', name: 'removed' }),
    changeLine('00:00:00', 'a-0', 'c-0', { time: minutesAgo(30) }),
    changeLine('00:00:02', 'a-0', 'b-0', { time: minutesAgo(25), namespace: 'locktest-0123456789' }),
    rejectionLine('', { ...rejection, time: minutesAgo(20), holder: 'c-0' }),
    rejectionLine('', { ...rejection, time: minutesAgo(10), reviewUid: 'review-2', name: 'never-created' }),
    rejectionLine('', {
      ...rejection,
      time: minutesAgo(19),
      reviewUid: 'review-3',
      msg: violationLogMessages.Audit,
    }),
  ];
  await writeFile(join(folder, 'log'), `${log.join('\n')}\n`);
  await writeFile(join(folder, 'kubeconfig'), kubeconfigText(cluster.server.url, 'team'));
  served = await serve();
  while (!(await get('/?problem=rejected')).body.includes('href="./lease/team/never-created'))
    await setTimeout(100);
});

afterAll(async () => {
  await served.stop();
  await cluster.server.close();
  await rm(folder, { recursive: true });
});

function serve(files = [join(folder, 'log')], io = processIo()): Promise<RunningUiServer> {
  const options = { kubeconfig: join(folder, 'kubeconfig'), lockwardenNamespace: 'lockwarden-system' };
  return serveUi({ ...options, files, port: '0' }, io);
}

/** Requests a path below the page's key, or a whole address. */
async function get(path: string, { method = 'GET', host = 'localhost' } = {}) {
  const url = new URL(path.replace(/^\//, './'), served.url);
  const sent = request(url, { method, headers: { host } }).end();
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

const rows = (body: string): readonly string[] =>
  [...body.matchAll(/<li><a href="\.([^"]+)">/g)].map(([, href = '']) => href);

describe('lockwarden ui', () => {
  it('shows many locks by pages, those with problems first', async () => {
    const { status, body } = await get('/');
    expect(status).toBe(200);
    expect(body).toContain('<h1>1001 locks, 1 absent, 1 with a problem</h1>');
    expect(body).toContain('problem=rejected">rejected <b>2</b>');
    expect(rows(body)).toHaveLength(50);
    expect(rows(body).slice(0, 3).toSorted()).toEqual([
      '/lease/team/never-created',
      '/lease/team/orders',
      '/lease/team/payments',
    ]);
    expect(body).toContain('1 to 50 of 1001');
    const last = await get('/?page=99');
    expect(last.body).toContain('1001 to 1001 of 1001');
    expect(rows(last.body)).toHaveLength(1);
  });

  it.each([
    ['lock=team/', ['/lease/team/never-created', '/lease/team/orders', '/lease/team/payments']],
    ['holder=C-0', ['/lease/team/orders']],
    ['problem=excluded', ['/lease/kube-node-lease/node-1', '/lease/kube-system/kube-scheduler']],
    ['problem=absent', ['/lease/old/removed', '/lease/team/never-created']],
    ['lock=node-1', ['/lease/kube-node-lease/node-1']],
    ['lock=locktest', []],
    ['holder=a-0&problem=rejected', ['/lease/team/never-created', '/lease/team/orders']],
    ['problem=expired', ['/lease/team/payments']],
    ['problem=recorded', ['/lease/team/orders']],
    ['lock=team/&problem=rejected&for=15m', ['/lease/team/never-created']],
    ['lock=nothing', []],
  ])('filters by %s', async (query, expected) => {
    const found = rows((await get(`/?${query}`)).body).map((href) => href.replace(/\?.*/, ''));
    expect(found.toSorted()).toEqual(expected);
  });

  it('lists as problems only what its heading counts', async () => {
    const { body } = await get('/?lock=team/');
    expect(body).toContain(', 1 with a problem</h1>');
    expect(body.match(/(?<=class="chips"><i class=")\w+/g)).toEqual(['expired']);
    expect(body.match(/(?<=class="chips remarks"><i class=")\w+/g)).toEqual(['rejected', 'rejected']);
  });

  it.each([
    ['Deny', true],
    ['Warn', false],
    ['Audit', false],
  ] as const)('says "no problems" after a violation under %s: %s', (enforcement, expected) => {
    const line = rejectionLine('', {
      time: minutesAgo(1),
      msg: violationLogMessages[enforcement],
      enforcement,
    });
    const entries = parseLogLine(line).filter(
      (each) => typeof each === 'object' && each.kind === 'rejection',
    );
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const locks = [{ lockKind: 'Lease', namespace: 'team', name: 'orders', row: null, entries, now }];
    const protection = { verdict: { answer: 'yes', sentence: '' }, lockedOut: [] } as const;
    const content = { context: '', ...current, locks, protection, seen: [], caveats: [] };
    expect(renderLockListPage(content, new URLSearchParams()).includes('no problems')).toBe(expected);
  });

  it('does not say "no problems" if the logs could not be read', () => {
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const locks = [{ lockKind: 'Lease', namespace: 'team', name: 'orders', row: null, entries: [], now }];
    const protection = { verdict: { answer: 'yes', sentence: '' }, lockedOut: [] } as const;
    const pageWith = (...caveats: string[]) =>
      renderLockListPage(
        { context: '', ...current, locks, protection, seen: [], caveats },
        new URLSearchParams('lock=orders'),
      );
    expect(pageWith()).toContain('no problems');
    expect(pageWith('rejections are not known')).not.toContain('no problems');
  });

  it('counts a stored theft as a problem while it is in the time window', async () => {
    const theft = {
      level: 'warn',
      time: minutesAgo(20),
      msg: 'lock stolen',
      lock: 'lease/team/orders',
      reason: 'PrematureTakeover',
      requester: '<eve>',
    };
    const other = await serve([tempFile(JSON.stringify(theft))]);
    onTestFinished(() => other.stop());
    const bodyOf = async (path: string) => (await get(other.url + path)).body;
    await expect.poll(() => bodyOf('?lock=orders'), patience).toContain('class="chips"><i class="stolen">');
    expect(await bodyOf('?problem=stolen')).toContain('<h1>1 lock, 1 with a problem</h1>');
    expect(await bodyOf('?lock=orders&for=15m')).not.toContain('stolen');
    expect(await bodyOf('lease/team/orders')).toContain('stolen</i> by <bdi>&lt;eve&gt;</bdi> at ');
  });

  it('explains the mark of each outcome in its legend', async () => {
    const [legend] = /<p class="key">.*?<\/p>/.exec((await get('/')).body) ?? [];
    expect(legend).toMatch(/rejected.*warned.*recorded/);
  });

  it('has as many rows behind each count as it says', async () => {
    const links = [...(await get('/')).body.matchAll(/href="([^"]+)"[^>]*>([\w -]+) <b>(\d+)</g)];
    const names = [
      'overview',
      'any problem',
      'rejected',
      'recorded',
      'expired',
      'excluded',
      'absent',
      'not protected',
    ];
    expect(links.map(([, , name]) => name)).toEqual(names);
    for (const [, href = '', name, count] of links) {
      const { body } = await get(href);
      expect(body, name).toContain(`<h1>${count} lock`);
      expect(rows(body), name).toHaveLength(Math.min(50, Number(count)));
    }
  });

  it.each([
    ['team/orders', 'not protected'],
    ['node-1', 'excluded'],
    ['team/never-created', 'absent'],
  ])('calls %s %s', async (lock, label) =>
    expect((await get(`/?lock=${lock}`)).body).toContain(
      `data-expired="not known">${label}</live-claim></span>`,
    ),
  );

  it('does not claim that a lock was deleted if it knows only of a rejection', async () => {
    const { body } = await get('/lease/team/never-created');
    expect(body).toContain('This lock does not exist. It was deleted, or never created.');
  });

  it.each([
    [[[600, 0]], [[60, -Infinity]], '11:50 UTC'],
    [[], [[60, -Infinity]], '11:59 UTC'],
    [
      [
        [600, 300],
        [120, 0],
      ],
      [[60, -Infinity]],
      '11:50 UTC, with gaps',
    ],
    [[], [[600, 60]], '11:50 UTC, with gaps'],
    [[], [[200_000, -Infinity]], '12:00 UTC yesterday'],
  ])('with logs of %j and a watch of %j seconds ago has watched since %s', (logs, watch, since) => {
    const nowMs = Date.parse('2026-03-01T12:00:00Z');
    const periods = (list: number[][]) =>
      list.map(([from = 0, to = 0]) => ({ fromMs: nowMs - from * 1_000, toMs: nowMs - to * 1_000 }));
    expect(describeWatch({ nowMs, seen: periods(logs), watched: periods(watch) })).toBe(
      `Watched since ${since}`,
    );
  });

  it('draws a holder only while it was watched', () => {
    const now = { holder: 'a-0', sinceMs: t0 - 1_800_000, expiredMs: null };
    const lock = { lockKind: 'Lease', namespace: 'team', name: 'old', row: null, entries: [], now };
    const watched = [{ fromMs: t0 - 100_000, toMs: t0 - 40_000 }];
    const content = { nowMs: t0, seen: [], watched };
    const { spans } = timelineToDraw(lock, periodToDraw([lock], '1h', content), content);
    expect(spans).toMatchObject([{ holder: 'a-0', ...watched[0] }, { kind: 'unknown' }]);
    const fitted = periodToDraw([lock], 'auto', content);
    expect(fitted.toMs - fitted.fromMs).toBe(120_000);
  });

  it('explains a rejection beside the history of its lock', async () => {
    const { body } = await get('/lease/team/orders?refusal=review-1');
    expect(body).toContain('Held by <b><bdi>c-0</bdi></b>');
    expect(body).toContain('<h2>PrematureTakeover <small>rejected, ');
    expect(body).toContain('team/candidate (pod b-0) tried to take the lock over');
    expect(body).toContain('<a href="../../lease/team/orders?refusal=review-1#story"><g>');
    expect(body).toContain('<div class="lane"><span><bdi>a-0</bdi>');
  });

  it('draws a lock as free once its lease has expired', async () => {
    const body = async (): Promise<string> => (await get('/lease/team/payments')).body;
    expect(await body()).toContain('<i class="expired">expired</i>');
    // Only the time that the page has watched is drawn, and it knows the API server's time to a second.
    await expect.poll(body, patience).toMatch(/<rect class="free open"[^>]*><title>\(nobody\)/);
  });

  it('says at the top of each page that nothing protects the locks', async () => {
    for (const path of ['/', '/lease/team/orders'])
      expect((await get(path)).body).toMatch(
        /<\/noscript>\n<section id="protection".*Not protected.*1000 not protected, 2 excluded/,
      );
  });

  it('fits the time range to a young lock, and draws nothing before its creation', () => {
    const createdMs = t0 - 120_000;
    const now = { holder: 'a-0', sinceMs: null, expiredMs: null };
    const lock = {
      lockKind: 'Lease',
      namespace: 'team',
      name: 'young',
      row: null,
      entries: [],
      createdMs,
      now,
    };
    const content = { nowMs: t0, seen: [{ fromMs: 0, toMs: Infinity }] };
    const fitted = periodToDraw([lock], 'auto', content);
    expect(fitted.toMs - fitted.fromMs).toBe(150_000);
    const { fromMs, spans } = timelineToDraw(lock, periodToDraw([lock], '1h', content), content);
    expect(t0 - fromMs).toBeGreaterThan(3_590_000);
    expect(spans).toMatchObject([{ holder: 'a-0', fromMs: createdMs }]);
  });

  it('escapes identities and filters', async () => {
    for (const path of [
      '/?lock=team/',
      '/lease/team/orders',
      '/lease/team/payments',
      '/?holder="><script>',
    ]) {
      const { body } = await get(path);
      expect(body.match(/<script/g), path).toHaveLength(1);
      expect(body, path).not.toContain('<b>p-0');
    }
  });

  it('escapes the kind of a lock, which may come from a log file', () => {
    const lock = { lockKind: '<script>', namespace: 'team', name: 'orders', row: null, entries: [] };
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const snapshot = {
      context: 'test',
      ...current,
      locks: [{ ...lock, now }],
      protection: {
        verdict: { answer: 'no', sentence: '<script>' } as const,
        lockedOut: [{ lock: '<script>', message: '<script>', remedy: '' }],
      },
      seen: [],
      caveats: [],
    };
    const none = new URLSearchParams();
    for (const body of [
      renderLockListPage(snapshot, new URLSearchParams('problem=absent')),
      renderLockDetailPage(snapshot, '/%3Cscript%3E/team/orders', none) ?? '',
    ]) {
      expect(body).toContain('<small>&lt;script&gt; in team</small>');
      expect(body.match(/<script/g)).toHaveLength(1);
    }
  });

  it('rejects other host names and other origins', async () => {
    for (const host of ['localhost:8080', '127.0.0.1', '[::1]:1'])
      expect((await get('/', { host })).status, host).toBe(200);
    for (const host of ['evil.example', 'localhost.evil.example', '127.0.0.1.nip.io:80'])
      expect((await get('/style.css', { host })).status, host).toBe(403);
    const { headers } = await get('/');
    expect(headers['content-security-policy']).toMatch(/^default-src 'none';(?!.*unsafe)/);
    expect(headers['cross-origin-resource-policy']).toBe('same-origin');
    expect(headers).not.toHaveProperty('access-control-allow-origin');
  });

  it('tells a request without the whole key only where to find the address', async () => {
    const { origin, pathname } = new URL(served.url);
    const key = pathname.slice(1, -1);
    const altered = key.slice(0, -1) + (key.endsWith('0') ? '1' : '0');
    const starts = ['', '/', `/${altered}`, `/${key.slice(0, -1)}`, `/${key}0`, `/x/${key}`];
    for (const start of starts)
      for (const path of ['/', '/lease/team/orders', '/lease/team/none', '/live.js', `/?key=${key}`]) {
        const { status, headers, body } = await get(origin + start + path);
        expect(status, start + path).toBe(403);
        expect(body).toMatch(/^This address is incomplete, or from an earlier run\. Open [^<]*$/);
        expect(JSON.stringify(headers)).not.toContain(key);
      }
  });

  it('gives each run a long key of its own', async () => {
    const other = await serve();
    onTestFinished(() => other.stop());
    const { origin, pathname } = new URL(other.url);
    expect(pathname).toMatch(/^\/[\da-f]{32}\/$/);
    expect((await get(other.url)).status).toBe(200);
    expect((await get(origin + new URL(served.url).pathname)).status).toBe(403);
  });

  it('keeps the key out of pages, cookies and referrers', async () => {
    const key = new URL(served.url).pathname.slice(1, -1);
    for (const path of ['/', '/lease/team/orders', '/none']) {
      const { headers, body } = await get(path);
      expect(JSON.stringify(headers) + body, path).not.toContain(key);
      expect(headers['referrer-policy']).toBe('no-referrer');
    }
  });

  it.each(['', '?page=2', 'lease/team/orders', 'none', 'lease/team/none', 'a/b/c/d/'])(
    'keeps each link of /%s below the key',
    async (path) => {
      const address = served.url + path;
      const links = (await get(address)).body.match(/(?<= (?:href|src)=")(?!data:)[^"]+/g) ?? [];
      const targets = links.map((link) => new URL(link, address).href);
      expect(targets).toEqual(
        expect.arrayContaining([served.url, `${served.url}style.css`, `${served.url}live.js`]),
      );
      expect(targets.filter((target) => !target.startsWith(served.url))).toEqual([]);
    },
  );

  it('answers 404 for unknown paths and 405 for writes', async () => {
    expect((await get('/lease/team/none')).status).toBe(404);
    expect((await get('/%zz?page=-1&for=x')).status).toBe(404);
    expect((await get('/', { method: 'POST' })).status).toBe(405);
  });

  it('retries only the log that cannot be read', async () => {
    const { io } = fakeIo([]);
    const stdin = vi.fn(io.stdin);
    const sleep = vi.fn(io.sleep);
    const other = await serve(['-', join(folder, 'none')], { ...io, stdin, sleep });
    onTestFinished(() => other.stop());
    await expect.poll(() => sleep.mock.calls.length, patience).toBeGreaterThan(1);
    expect(stdin).toHaveBeenCalledOnce();
  });

  it('reports a log that cannot be read, and still shows the locks', async () => {
    const before = served;
    served = await serve([join(folder, 'none')]);
    try {
      await expect.poll(async () => (await get('/')).body, patience).toContain('rejections are not known');
      expect((await get('/?holder=c-0')).body).toContain('/lease/team/orders');
    } finally {
      await served.stop();
      served = before;
    }
  });
});
