/** The live page and the HTML timeline in Chromium: what axe-core finds, where the focus is, and where links lead. */
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { connect, createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { renderTimelinePage } from '../../../../src/commands/review/drawing/html.ts';
import { serveUi, type RunningUiServer } from '../../../../src/extras/live-page/server.ts';
import { timeCoverageOf } from '../../../../src/features/summary/coverage.ts';
import { parseLogLine } from '../../../../src/inspect/logs/entry.ts';
import { lockTimelineOf } from '../../../../src/inspect/logs/timeline.ts';
import { violationLogMessages } from '../../../../src/webhook/log/record.ts';
import { startChromium } from '../../../support/chromium.ts';
import { Cluster } from '../../../support/inspect/cluster.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { rejectionLine } from '../../../support/inspect/log-lines.ts';
import { kubeconfigText } from '../../../support/kube-client/fake-api-server.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';
import { lossExplainer } from '../../../../src/extras/diagnosis/command/timeline-losses.ts';

const browser = await startChromium();
const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
const desktop = { width: 1280, height: 800 };
const phone = { width: 390, height: 800 };

const log = Object.entries(violationLogMessages).map(([enforcement, msg], index) => {
  const time = new Date(t0 - (index + 1) * 60_000).toISOString();
  return rejectionLine('', { time, msg, enforcement, reviewUid: enforcement });
});

describe.skipIf(browser === null)('in Chromium', () => {
  let folder: string;
  let cluster: Cluster;
  let served: RunningUiServer;
  let page: Page;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'lockwarden-ui-'));
    cluster = await Cluster.start();
    cluster.leases('team', {
      orders: { holder: 'a-0', renewedAgoMs: 1_000 },
      payments: { holder: 'p-0', renewedAgoMs: 600_000 },
    });
    cluster.runElector('team');
    const file = join(folder, 'log');
    const kubeconfig = join(folder, 'kubeconfig');
    await writeFile(file, `${log.toReversed().join('\n')}\n`);
    await writeFile(kubeconfig, kubeconfigText(cluster.server.url, 'team'));
    served = await serve();
    page = await browser!.newPage({ viewport: desktop, colorScheme: 'light' });
    page.setDefaultTimeout(60_000);
    await page.goto(served.url);
    await page.locator('i.rejected').waitFor();
  });

  afterAll(async () => {
    await browser?.close();
    await served.stop();
    await cluster.server.close();
    await rm(folder, { recursive: true });
  });

  function serve(port = '0'): Promise<RunningUiServer> {
    // The missing file gives the page a caveat to show.
    const files = [join(folder, 'log'), join(folder, 'missing')];
    const options = { kubeconfig: join(folder, 'kubeconfig'), files, port };
    return serveUi({ ...options, lockwardenNamespace: 'lockwarden-system' }, processIo());
  }

  async function seriousFindings(): Promise<readonly unknown[]> {
    // A hidden page is not updated, so no element is replaced while axe-core looks at it.
    await page.evaluate(`Object.defineProperty(document, 'hidden', { value: true }); ${axe}; null`);
    const found = [];
    for (const size of [phone, desktop])
      for (const colorScheme of ['dark', 'light'] as const) {
        await page.setViewportSize(size);
        await page.emulateMedia({ colorScheme });
        found.push(
          await page.evaluate(`axe.run().then(({ violations }) => violations
          .filter(({ impact }) => impact === 'serious' || impact === 'critical')
          .map(({ id, nodes }) => '${size.width} ${colorScheme} ' + id + ': ' + nodes[0].html))`),
        );
      }
    return found.flat();
  }

  it.each(['', 'lease/team/orders', 'lease/team/payments', 'none'])(
    'axe-core finds nothing serious at /%s',
    async (path) => {
      await page.goto(served.url + path);
      expect(await seriousFindings()).toEqual([]);
    },
  );

  it('axe-core finds nothing serious in the HTML timeline', async () => {
    const entries = log
      .flatMap((line) => parseLogLine(line))
      .filter((each) => typeof each === 'object' && each.kind === 'rejection');
    expect(entries).toHaveLength(3);
    const timeline = lockTimelineOf({ lockKind: 'Lease', namespace: 'team', name: 'orders' }, entries, {
      explainer: lossExplainer,
    });
    await page.goto('about:blank');
    await page.setContent(renderTimelinePage(timeline, timeCoverageOf(timeline, [])));
    expect(await seriousFindings()).toEqual([]);
  });

  it('each column has a heading above it', async () => {
    await page.goto(served.url);
    const edgesIn = (selector: string) =>
      page.evaluate(
        `[...document.querySelector('${selector}').children].map((each) => each.getBoundingClientRect().left)`,
      );
    expect((await page.locator('.columns span').allTextContents()).join(' ')).toBe(
      'Lock Holder Protection Problems Notes Timeline',
    );
    expect(await edgesIn('.columns')).toEqual(await edgesIn('.locks a'));
  });

  /** Also waits for an update, which the removal of an attribute provokes. */
  async function press(key: string, focused: string): Promise<void> {
    await page.keyboard.press(key);
    await page.locator(`${focused}:focus`).waitFor();
    await page.evaluate(`document.querySelector('.seen').removeAttribute('class')`);
    await page.locator('.seen').waitFor();
    expect(await page.locator(`${focused}:focus`).count(), `${focused} after ${key}`).toBe(1);
  }

  it('the focus outlasts Enter, Esc and updates', async () => {
    const row = '.locks a[href*=orders]';
    const rejection = '.rejections a[href*=Warn][aria-current]';
    await page.goto(served.url);
    await page.locator(row).focus();
    await press('Enter', 'h1');
    await page.keyboard.type('jj');
    await press('Enter', rejection);
    await press('Enter', rejection);
    await press('Escape', row);
    await page.locator('.problems .rejected').focus();
    await press('Enter', '.problems .rejected[aria-current]');
    await page.locator('summary').focus();
    await press('Enter', '[open] summary');
  });

  /** Waits until the page with this heading has refreshed itself, which needs its script and its key. */
  async function untilLive(heading: string, tab = page): Promise<void> {
    await tab.locator('h1', { hasText: heading }).waitFor();
    await tab.locator('#status', { hasText: /^live$/ }).waitFor();
  }

  /** Forwards another port to the page, as `ssh -L` does. Resolves to the page's address there. */
  async function forwardPort(): Promise<string> {
    const { port, pathname } = new URL(served.url);
    const tunnel = createServer((near) =>
      pipeline(near, connect(Number(port), '127.0.0.1'), near, () => undefined),
    );
    onTestFinished(() => void tunnel.close());
    await once(tunnel.listen(0, '127.0.0.1'), 'listening');
    return `http://localhost:${(tunnel.address() as AddressInfo).port}${pathname}`;
  }

  it.each([
    ['the printed address', () => served.url],
    ['the address without its last slash', () => served.url.slice(0, -1)],
    ['a forwarded port', forwardPort],
  ])('links, reloading, Back and the search work from %s', async (_, address) => {
    await page.goto(await address());
    await untilLive('2 locks');
    await page.locator('.locks a[href*=orders]').click();
    await untilLive('orders');
    await page.locator('.rejections a[href*=Warn]').click();
    await page.locator('.rejections a[href*=Warn][aria-current]').waitFor();
    await page.reload();
    await untilLive('orders');
    await page.goBack();
    await page.goBack();
    await untilLive('2 locks');
    await page.goForward();
    await page.locator('header a').click();
    await untilLive('2 locks');
    await page.locator('[name=lock]').fill('payments');
    await untilLive('1 lock');
    await page.reload();
    await untilLive('1 lock');
    expect(await page.context().cookies()).toEqual([]);
  });

  it('a tab of an earlier run says so, while the pages of two other runs work', async () => {
    const context = await browser!.newContext();
    onTestFinished(() => context.close());
    context.setDefaultTimeout(60_000);
    const open = async ({ url }: RunningUiServer): Promise<Page> => {
      const tab = await context.newPage();
      await tab.goto(url);
      await untilLive('2 locks', tab);
      return tab;
    };
    const earlier = await serve();
    const oldTab = await open(earlier).finally(() => earlier.stop());
    const later = await serve(new URL(earlier.url).port);
    onTestFinished(() => later.stop());
    const tabs = [await open(later), await open(served)];

    await oldTab.locator('#protection', { hasText: 'from an earlier run; open the address' }).waitFor();
    await oldTab.reload();
    expect(await oldTab.locator('body').textContent()).toContain('from an earlier run. Open the one');
    for (const tab of tabs) {
      await tab.reload();
      await untilLive('2 locks', tab);
    }
  });
});
