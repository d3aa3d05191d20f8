/** Finding a rejection on the live page: by its lock, by its time, and after its log is gone. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { renderHolderTable } from '../../../../src/commands/review/drawing/html-tables.ts';
import { formatMoment } from '../../../../src/commands/review/drawing/html-text.ts';
import type { UiPageContent } from '../../../../src/extras/live-page/live-locks.ts';
import { renderLockDetailPage } from '../../../../src/extras/live-page/lock-page.ts';
import { renderLockListPage } from '../../../../src/extras/live-page/page.ts';
import { parseQuery } from '../../../../src/extras/live-page/query.ts';
import { searchLocks } from '../../../../src/extras/live-page/search.ts';
import { serveUi } from '../../../../src/extras/live-page/server.ts';
import type { LockLossIncident } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import { parseLogLine } from '../../../../src/inspect/logs/entry.ts';
import { lockTimelineOf } from '../../../../src/inspect/logs/timeline.ts';
import { fakeIo, sources, tempFile } from '../../../support/commands/review.ts';
import { Cluster } from '../../../support/inspect/cluster.ts';
import { hourMs, t0 } from '../../../support/inspect/leases.ts';
import { rejectionLine } from '../../../support/inspect/log-lines.ts';
import { kubeconfigText, startFakeApiServer } from '../../../support/kube-client/fake-api-server.ts';
import { patience } from '../../../support/patience.ts';
import { afterRollout, clockAtT0, install, row } from '../../commands/review/support/installation.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';

const now = { holder: null, sinceMs: null, expiredMs: null };
const orders = { lockKind: 'Lease', namespace: 'team', name: 'orders', row: null, now, entries: [] };

describe('the search', () => {
  const locks = [
    orders,
    { ...orders, lockKind: 'ConfigMap' },
    { ...orders, namespace: 'shop' },
    { ...orders, name: 'payments' },
  ];

  it.each([
    ['lease/team/orders', [0]],
    ['`lease/team/orders`', [0]],
    ['lease/orders in team', [0]],
    ['lease/orders -n team', [0]],
    [
      'Error from server: admission webhook "x.dev" denied the request: lease/team/orders: another identity',
      [0],
    ],
    ['lease.coordination.k8s.io/orders', [0, 2]],
    ['cm/team/orders', [1]],
    ['team/orders', [0, 1]],
    ['lease/team/', [0, 3]],
    ['ORD', [0, 1, 2]],
    ['lease', []],
    ['lease/other/orders', []],
    ['', [0, 1, 2, 3]],
  ])('for %j finds %j', (lock, expected) => {
    const found = searchLocks(locks, parseQuery(new URLSearchParams({ lock })));
    expect(found).toEqual(expected.map((index) => locks[index]));
  });
});

describe('with rejections of 10 minutes, 9 hours and 3 days ago', () => {
  const entries = [72 * hourMs, 9 * hourMs, hourMs / 6]
    .map((agoMs) => rejectionLine(String(agoMs / 60_000), { time: new Date(t0 - agoMs).toISOString() }))
    .flatMap((line) => parseLogLine(line))
    .filter((each) => typeof each === 'object' && each.kind === 'rejection');
  const content: UiPageContent = {
    context: '',
    nowMs: t0,
    answeredMs: t0,
    currentForMs: 9_000,
    locks: [{ ...orders, entries }],
    protection: { verdict: { answer: 'yes', sentence: '' }, lockedOut: [] },
    seen: [{ fromMs: t0 - 2 * hourMs, toMs: Infinity }],
    caveats: [],
  };
  const lockPage = (query: string): string =>
    renderLockDetailPage(content, '/lease/team/orders', new URLSearchParams(query)) ?? '';
  const listedIn = (html: string) => html.match(/(?<=<\/b><small>)\S+ \S+ UTC/g);

  it.each([
    ['for=5m', null, '3 violations are older'],
    ['', ['2026-03-01 11:50:00 UTC'], '2 violations are older'],
    ['for=24h', ['2026-03-01 11:50:00 UTC', '2026-03-01 03:00:00 UTC'], '1 violation is older'],
  ])('a lock’s page at ?%s lists only those of that time', (query, times, note) => {
    expect(listedIn(lockPage(query))).toEqual(times);
    expect(lockPage(query)).toContain(note);
    expect(renderLockListPage(content, new URLSearchParams(query))).toContain(note);
  });

  it('"all records" has them all', () => {
    expect(lockPage('')).toContain('orders?for=all">Show all records');
    expect(listedIn(lockPage('for=all'))).toHaveLength(3);
    expect(lockPage('for=all')).not.toContain('older than');
  });

  it('a link shows its own rejection, or says that it is gone', () => {
    expect(lockPage('refusal=review-540')).toContain('<small>rejected, 2026-03-01 03:00:00 UTC');
    expect(lockPage('refusal=other')).toMatch(
      /<article id="story"><h2>This rejection is gone[^\n]*<\/p><\/article>/,
    );
  });

  it('the page says when the logs do not cover the chosen time', () => {
    expect(lockPage('for=1h')).not.toContain('may be missing');
    expect(lockPage('for=6h')).toContain('Watched since 10:00 UTC. Rejections at other times may be missing');
  });
});

it.each(['the summary', 'a saved report'])('shows a rejection whose pod is gone, from %s', async (source) => {
  const violations = [row([90], { instance: 'old', enforcement: 'Deny' })];
  const { kubeconfig, review } = await install(afterRollout({ violations }));
  const files = source === 'the summary' ? [] : [tempFile((await review({ output: 'json' })).out)];
  const ui = await serveUi(
    { ...sources, kubeconfig, files, port: '0' },
    { ...processIo(), clock: clockAtT0 },
  );
  onTestFinished(() => ui.stop());
  const page = async () => (await fetch(`${ui.url}lease/team/orders?for=6h`)).text();
  await expect.poll(page, patience).toContain('<small>rejected, 2026-03-01 10:30:00 UTC');
});

describe('with a saved list', () => {
  async function save(more: { limit?: string } = {}): Promise<{ kubeconfig: string; file: string }> {
    const violations = [row([90], { instance: 'old' }), row([80], { instance: 'old', name: 'payments' })];
    const { kubeconfig, review } = await install(afterRollout({ violations }));
    const { out } = await review({ output: 'json', since: '3h', until: '70m', ...more });
    return { kubeconfig, file: tempFile(out) };
  }

  async function open(kubeconfig: string, file: string): Promise<(path: string) => Promise<string>> {
    const ui = await serveUi(
      { ...sources, kubeconfig, files: [file], port: '0' },
      { ...fakeIo().io, clock: clockAtT0 },
    );
    onTestFinished(() => ui.stop());
    const page = async (path: string) => (await fetch(`${ui.url}${path}?for=6h`)).text();
    await expect.poll(() => page(''), patience).toContain('<i class="recorded">');
    return page;
  }

  async function unreachable(): Promise<string> {
    const server = await startFakeApiServer();
    await server.close();
    return tempFile(kubeconfigText(server.url, 'team'));
  }

  it('the page names the time that the list covers, and draws no holder in it', async () => {
    const { kubeconfig, file } = await save();
    const page = await (await open(kubeconfig, file))('lease/team/orders');
    expect(page).toMatch(
      /cover 2026-03-01 09:00:00 UTC.* to 2026-03-01 10:50:00 UTC.*later ones are not known/,
    );
    expect(page).not.toContain('Watched since');
    expect(page).toContain('class="unknown');
  });

  it('a shortened list covers no time', async () => {
    const { kubeconfig, file } = await save({ limit: '1' });
    expect(await (await open(kubeconfig, file))('')).toContain('not known to be complete for any time');
  });

  it('the page works without the cluster, and does not say that the locks are absent or free', async () => {
    const page = await open(await unreachable(), (await save()).file);
    const [list, lock] = [await page(''), await page('lease/team/orders')];
    expect(list).toContain('<h1>2 locks</h1>');
    expect(list).toContain('only the files are shown, because the cluster cannot be read');
    expect(list).not.toMatch(/absent|"none">nobody/);
    expect(lock).toContain('Who holds this lock now is not known');
    expect(lock).toContain('2026-03-01 10:30:00 UTC');
  });

  it('a team that may not list all locks is sent to -n', async () => {
    const cluster = await Cluster.start();
    onTestFinished(() => cluster.server.close());
    for (const path of ['/apis/coordination.k8s.io/v1/leases', '/api/v1/configmaps', '/api/v1/endpoints'])
      cluster.forbidden.add(path);
    const options = {
      ...sources,
      kubeconfig: tempFile(kubeconfigText(cluster.server.url)),
      files: [],
      port: '0',
    };
    await expect(serveUi(options, fakeIo().io)).rejects.toThrow('or name your namespace with -n');
  });

  it('a misspelt context is still an error, as is an unreachable cluster without files', async () => {
    const options = { ...sources, kubeconfig: await unreachable(), port: '0' };
    await expect(serveUi({ ...options, files: [tempFile()], context: 'prdo' }, fakeIo().io)).rejects.toThrow(
      'prdo',
    );
    await expect(serveUi({ ...options, files: [] }, fakeIo().io)).rejects.toMatchObject({
      kind: 'unreachable',
    });
  });
});

it.each([
  ['UTC', ''],
  ['Asia/Kolkata', ' (17:30:00 GMT+5:30)'],
  ['America/New_York', ' (07:00:00 GMT-5)'],
])('in the zone %s, a time is followed by %j', (zone, local) => {
  vi.stubEnv('TZ', zone);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(formatMoment(t0)).toBe(`2026-03-01 12:00:00 UTC${local}`);
});

it('shows the names in the evidence for a lost leader as code', () => {
  const texts = { evidence: ['`<a-0>` stopped.'], advice: 'Run `kubectl logs`.' };
  const incident = {
    time: new Date(t0).toISOString(),
    cause: 'Unknown',
    ...texts,
  } as unknown as LockLossIncident;
  const timeline = lockTimelineOf(orders, [], { asked: { fromMs: t0, toMs: t0 + 1 } });
  expect(renderHolderTable({ ...timeline, incidents: [incident] })).toMatch(
    /<code>&lt;a-0&gt;<\/code> stopped.*Run <code>kubectl logs<\/code>/,
  );
});
