/** A live page that stays open in Chromium: it never claims protection for long without an answer, and real names fit. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { renderTimelinePage } from '../../../../src/commands/review/drawing/html.ts';
import { serveUi, type RunningUiServer } from '../../../../src/extras/live-page/server.ts';
import { timeCoverageOf } from '../../../../src/features/summary/coverage.ts';
import { parseLogLine } from '../../../../src/inspect/logs/entry.ts';
import { lockTimelineOf } from '../../../../src/inspect/logs/timeline.ts';
import { startChromium } from '../../../support/chromium.ts';
import { fakeIo, tempFile } from '../../../support/commands/review.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../../support/inspect/installed.ts';
import { lease, orders, t0 } from '../../../support/inspect/leases.ts';
import { changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';
import { patience } from '../../../support/patience.ts';
import { changes, makeAuditOnly } from './changes.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';
import { holdProtectedLock } from './protected-lock.ts';
import { lossExplainer } from '../../../../src/extras/diagnosis/command/timeline-losses.ts';

const browser = await startChromium();
afterAll(() => browser?.close());

const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
  cluster.leases('team', { orders: { holder: null } });
});

async function serve(log: readonly string[] = []): Promise<RunningUiServer> {
  const files = [tempFile(`${log.join('\n')}\n`)];
  const options = { kubeconfig, namespace: 'team', files, port: '0', lockwardenNamespace: ownNamespace };
  const served = await serveUi(options, processIo());
  onTestFinished(() => served.stop());
  await vi.waitUntil(() => cluster.watches.has(leases), patience);
  return served;
}

async function open(url: string, width = 1280): Promise<Page> {
  const context = await browser!.newContext();
  onTestFinished(() => context.close());
  context.setDefaultTimeout(60_000);
  const page = await context.newPage();
  await page.setViewportSize({ width, height: 800 });
  await page.goto(url);
  return page;
}

/** Puts a relay in front of the page. After `stall`, it accepts requests and answers none, like a stopped process. */
async function relayTo({ url }: RunningUiServer): Promise<{ url: string; stall(): void; resume(): void }> {
  const { port, pathname } = new URL(url);
  const pairs: [near: Socket, far: Socket][] = [];
  let isStalled = false;
  const relay = createServer((near) => {
    const far = connect(Number(port), '127.0.0.1');
    for (const socket of [near, far]) socket.on('error', () => undefined);
    pairs.push([near, far]);
    near.pipe(far);
    if (!isStalled) far.pipe(near);
  });
  onTestFinished(() => void relay.close());
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(relay.address() as AddressInfo).port}${pathname}`,
    stall() {
      isStalled = true;
      for (const [near, far] of pairs) far.unpipe(near);
    },
    resume() {
      isStalled = false;
      for (const [near, far] of pairs) far.pipe(near);
    },
  };
}

const claims = String.raw`/Protected|(?<!not )protected|no problems|\blive\b/.test(document.title + document.body.innerText)`;
const untilClaims = (page: Page, expected: boolean) =>
  expect.poll(() => page.evaluate(claims), patience).toBe(expected);

/** Resolves to the milliseconds until the page claims nothing. The page measures them itself, so that a busy test process adds none. */
function msUntilNoClaim(page: Page): Promise<unknown> {
  return msUntil(page, `!${claims}`);
}

async function msUntil(page: Page, condition: string): Promise<unknown> {
  return page.evaluate(`new Promise((resolve) => {
    const startMs = performance.now();
    setInterval(() => ${condition} && resolve(performance.now() - startMs), 50);
  })`);
}

/** Delays each answer of the API server. The returned function ends that. */
function delayAnswers(ms: number): () => void {
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    void setTimeout(ms).then(() => (intercept(asked) ? undefined : cluster.carryOut(asked)));
    return true;
  };
  return () => (cluster.intercept = intercept);
}

describe.skipIf(browser === null)('an open page', () => {
  it('claims nothing four seconds after `ui` hangs, and recovers by itself', async () => {
    const relay = await relayTo(await serve());
    const paths = ['', 'lease/team/orders', 'lease/team/none'];
    const pages = await Promise.all(paths.map((path) => open(relay.url + path)));
    for (const page of pages) await untilClaims(page, true);
    await pages[1]!.evaluate(`getSelection().selectAllChildren(document.querySelector('main'))`);
    relay.stall();
    for (const ms of await Promise.all(pages.map(msUntilNoClaim))) expect(ms).toBeLessThan(4_000);
    for (const page of pages) {
      expect(await page.evaluate('document.title')).toMatch(/^Out of date: /);
      expect(await page.locator('#status').textContent()).toMatch(/^out of date, from 12:00:\d\d UTC$/);
    }
    relay.resume();
    for (const page of pages) await untilClaims(page, true);
    expect(await pages[0]!.evaluate('document.title')).toBe('1 lock - lockwarden');
  });

  it('claims nothing four seconds after `ui` ends, the API server hangs, or its tab is hidden', async () => {
    const [ending, running] = await Promise.all([serve(), serve()]);
    const [ended, hidden, hanging] = await Promise.all(
      [ending, running, running].map(({ url }) => open(url)),
    );
    for (const page of [ended!, hidden!, hanging!]) await untilClaims(page, true);
    await hidden!.evaluate(`Object.defineProperty(document, 'hidden', { value: true }); null`);
    await ending.stop();
    for (const ms of await Promise.all([ended!, hidden!].map(msUntilNoClaim))) expect(ms).toBeLessThan(4_000);
    await untilClaims(hanging!, true);
    cluster.intercept = () => true;
    expect(await msUntilNoClaim(hanging!)).toBeLessThan(4_000);
  });

  it('claims nothing as soon as the machine wakes', async () => {
    const relay = await relayTo(await serve());
    const page = await open(relay.url);
    await untilClaims(page, true);
    relay.stall();
    await page.evaluate('{ const { now } = Date; Date.now = () => now() + 3_600_000; }');
    expect(await msUntilNoClaim(page)).toBeLessThan(1_500);
  });

  it('follows each change within four seconds, or says that it is out of date', async () => {
    holdProtectedLock(cluster);
    const page = await open(`${(await serve()).url}lease/team/orders`);
    for (const [name, change, shown] of changes) {
      await untilClaims(page, true);
      await page.locator('h1', { hasText: '· protected' }).waitFor();
      const undo = change(cluster);
      const isHonest = `(${shown}.test(document.body.innerText) || document.title.startsWith('Out of date'))`;
      expect(await msUntil(page, isHonest), name).toBeLessThan(4_000);
      await expect.poll(() => page.evaluate('document.body.innerText'), patience).toMatch(shown);
      undo();
    }
  });

  it('stays live while each request to the API server takes 300 ms', async () => {
    const page = await open((await serve()).url);
    await untilClaims(page, true);
    delayAnswers(300);
    await page.evaluate(
      `setInterval(() => (window.wasLost ||= document.querySelector('.lost') !== null), 50)`,
    );
    await setTimeout(12_000);
    expect(await page.evaluate('window.wasLost')).toBe(false);
  });

  it('is out of date while each request takes three seconds, and then shows what has changed', async () => {
    const page = await open((await serve()).url);
    await untilClaims(page, true);
    const speedUp = delayAnswers(3_000);
    makeAuditOnly(cluster);
    expect(await msUntilNoClaim(page)).toBeLessThan(4_000);
    await page.evaluate(`setInterval(() => (window.hasClaimed ||= ${claims}), 50)`);
    await setTimeout(8_000);
    expect(await page.evaluate('window.hasClaimed')).toBe(false);
    expect(await page.locator('#protection').textContent()).toContain('This page is out of date');
    speedUp();
    await page.locator('.locks .protection', { hasText: 'audit only' }).waitFor();
  });

  it('pages through a lock’s rejections, and a click leaves their list where it is', async () => {
    const log = Array.from({ length: 130 }, (_, index) =>
      rejectionLine(`r${index}`, {
        time: new Date(t0 - index * 1_000).toISOString(),
        wouldBeHolder: `b-${index}`,
      }),
    );
    const page = await open(`${(await serve(log)).url}lease/team/orders`);
    const listTop = () => page.evaluate(`document.querySelector('.rejections ol').scrollTop`);
    await page.locator('.pages', { hasText: '1 to 100 of 130' }).waitFor();
    const item = page.locator('.rejections li a[href*="r60#"]');
    await item.focus();
    const before = await listTop();
    expect(before).toBeGreaterThan(1_000);
    await item.click();
    await page.locator('body.live .rejections a[href*="r60#"][aria-current]').waitFor();
    expect(await listTop()).toBe(before);
    await page.locator('.pages a[rel=next]').click();
    await page.locator('body.live .pages', { hasText: '101 to 130 of 130' }).waitFor();
    expect(await page.locator('.rejections li').count()).toBe(30);
    expect(await listTop()).toBe(0);
  });

  it('shows a file while the cluster fails, and the cluster once it answers', async () => {
    holdProtectedLock(cluster);
    const { intercept } = cluster;
    cluster.intercept = (asked) => (asked.reply(503, {}), true);
    const files = [tempFile(`${rejectionLine('', { time: new Date().toISOString() })}\n`)];
    const options = { kubeconfig, namespace: 'team', files, port: '0', lockwardenNamespace: ownNamespace };
    const served = await serveUi(options, fakeIo().io);
    onTestFinished(() => served.stop());
    const page = await open(served.url);
    await page.locator('i.rejected').waitFor();
    expect(await page.locator('#protection').textContent()).toContain('only the files are shown');
    expect(await page.evaluate(claims)).toBe(false);
    cluster.intercept = intercept;
    await page.locator('.locks .protection', { hasText: /^protected$/ }).waitFor();
  });

  it('keeps a selection, and still updates', async () => {
    cluster.leases('team', { orders: { holder: 'alice', durationS: 3_600, acquiredAgoMs: 10_000 } });
    const page = await open(`${(await serve()).url}lease/team/orders`);
    const state = () => page.locator('.state').textContent();
    await page.evaluate(`getSelection().selectAllChildren(document.querySelector('.state bdi'))`);
    const before = await state();
    await expect.poll(state, patience).not.toBe(before);
    expect(await page.evaluate('String(getSelection())')).toBe('alice');
    cluster.watches.get(leases)!.event('MODIFIED', lease(orders, { holder: 'thief', version: 1_000 }));
    await expect.poll(state, patience).toContain('thief');
  });

  it('says that a lock is gone, and shows it when it is back', async () => {
    const page = await open(`${(await serve()).url}lease/team/orders`);
    const watch = cluster.watches.get(leases)!;
    watch.event('DELETED', lease(orders, { holder: null, version: 1_000 }));
    await page.locator('h1', { hasText: 'no such lock' }).waitFor();
    expect(await page.locator('#status').textContent()).toBe('live');
    watch.event('ADDED', lease(orders, { holder: null, version: 1_001 }));
    await page.locator('h1', { hasText: 'orders' }).waitFor();
  });

  it.each(['Enter', 'a click'])('focuses the row again after %s and Back', async (how) => {
    cluster.leases('team', { orders: {}, payments: {} });
    const page = await open((await serve()).url);
    const row = page.locator('.locks a[href*=payments]');
    await row.focus();
    await (how === 'Enter' ? page.keyboard.press('Enter') : row.click());
    await page.locator('h1', { hasText: 'payments' }).waitFor();
    await page.goBack();
    await expect.poll(() => page.locator('.locks a[href*=payments]:focus').count(), patience).toBe(1);
  });
});

describe.skipIf(browser === null).each([1280, 390])('at %d px', (width) => {
  const pod = 'orders-controller-manager-7d4b9c6f5d-x2b4k';
  const uuid = '0d9a1c1e-7f5a-4a51-9d0e-2f3a7728950';
  const holders = ['מנהיג-ההזמנות-הראשי-1', `leader-${'🔒'.repeat(9)}`, 'x'.repeat(200)];
  const ago = (minutes: number) => ({ time: new Date(t0 - minutes * 60_000).toISOString() });
  const log = [`${pod}_${uuid}a`, `${pod}_${uuid}b`, ...holders].flatMap((holder, index, all) => [
    changeLine(`a${index}`, all[index - 1] ?? null, holder, { ...ago(50 - 10 * index), pod }),
    rejectionLine(`b${index}`, { ...ago(45 - 10 * index), holder, wouldBeHolder: 'y'.repeat(200) }),
  ]);

  /** The names that reach beyond their box or the screen, and the short words that are broken. */
  const misfits = `[...document.querySelectorAll('bdi, .name b, .unbroken, .axis text')].filter((each) => {
    const box = each.getBoundingClientRect();
    const room = (each.closest('.locks a > span, .lane > span, td') ?? document.body).getBoundingClientRect();
    const isBroken = /^\\w{1,20}$/.test(each.textContent) && each.getClientRects().length > 1;
    return isBroken || box.left < 0 || box.right > Math.min(room.right, innerWidth) + 1;
  }).map((each) => each.textContent)`;

  async function expectToFit(page: Page): Promise<void> {
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(width);
    expect(await page.evaluate(misfits)).toEqual([]);
  }

  it('the list shows whole names', async () => {
    const names = ['', '-core'].map((end) => `cert-manager-cainjector-leader-election${end}`);
    const all = [...names, 'n'.repeat(253), 'orders'];
    const written = [...holders, `${pod}_${uuid}a`].map(
      (holder, index) => [all[index]!, { holder }] as const,
    );
    cluster.leases('team', Object.fromEntries(written));
    const page = await open((await serve()).url, width);
    expect((await page.locator('.name b').allTextContents()).toSorted()).toEqual(all);
    const shown = await page.locator('.holder bdi').allTextContents();
    expect(shown.map((each) => each.replace(' (?)', '')).toSorted()).toEqual([...holders, pod].toSorted());
    await expectToFit(page);
  });

  it('a lock’s page tells two processes of one pod apart', async () => {
    cluster.leases('team', { orders: { holder: holders[2]! } });
    const page = await open(`${(await serve(log)).url}lease/team/orders`, width);
    await expect.poll(() => page.locator('.rejections li').count(), patience).toBe(5);
    expect(await page.locator('.lane bdi').allTextContents()).toEqual(
      expect.arrayContaining([`${pod}_${uuid}a`, `${pod}_${uuid}b`, ...holders]),
    );
    await expectToFit(page);
  });

  it('the HTML timeline shows each holder and each cell', async () => {
    const entries = log
      .flatMap((line) => parseLogLine(line))
      .filter((each) => typeof each === 'object' && 'record' in each);
    const timeline = lockTimelineOf({ ...orders, lockKind: 'Lease' }, entries, { explainer: lossExplainer });
    const page = await open('about:blank', width);
    await page.setContent(renderTimelinePage(timeline, timeCoverageOf(timeline, [])));
    const text = await page.evaluate('document.body.innerText');
    for (const each of [...holders, 'PrematureTakeover', 'review-b4']) expect(text).toContain(each);
    await expectToFit(page);
  });
});
