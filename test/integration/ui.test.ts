/** `lockwarden ui` in a real browser: it follows a real API server, and the keyboard is enough. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { processReviewIo } from '../../src/commands/cli/review-io.ts';
import { serveUi } from '../../src/commands/ui/server.ts';
import { rejectionLine } from '../unit/inspect/support/log-lines.ts';
import { startChromium } from '../support/chromium.ts';
import { createTestNamespace } from '../support/identities.ts';
import { createCandidate } from './support/candidate.ts';

const patience = { timeout: 60_000 };

test('a browser finds a lock, its rejection and its next holder', { timeout: 400_000 }, async (context) => {
  const browser = await startChromium();
  if (browser === null)
    return context.skip('there is no /usr/bin/chromium: install the Debian package chromium');
  const folder = await mkdtemp(join(tmpdir(), 'lockwarden-ui-'));
  const namespace = await createTestNamespace(inject('kubeconfig'), 'ui');
  await namespace.serviceAccount('candidate');
  const alice = await createCandidate(namespace, 'candidate', 'alice');
  expect(await alice.create('orders', 3_600)).toBeNull();
  const log = join(folder, 'log');
  const rejection = { time: new Date().toISOString(), namespace: namespace.name, holder: 'alice' };
  await writeFile(
    log,
    `${rejectionLine('', { ...rejection, wouldBeHolder: '<img src=x onerror=alert(1)>' })}\n`,
  );
  const options = { kubeconfig: inject('kubeconfig'), namespace: namespace.name, files: [log], port: '0' };
  const served = await serveUi({ ...options, lockwardenNamespace: 'lockwarden-system' }, processReviewIo());
  try {
    const page = await browser.newPage({ viewport: { width: 390, height: 800 }, colorScheme: 'dark' });
    page.setDefaultTimeout(patience.timeout);
    const complaints: string[] = [];
    page.on('console', (message) => complaints.push(message.text()));
    page.on('pageerror', (error) => complaints.push(error.message));
    await page.goto(served.url);
    await page.locator('i.rejected').waitFor();
    expect(await page.locator('h1').textContent()).toBe('1 lock');
    expect(await page.locator('.locks .protection').textContent()).toBe('not protected');
    expect(await page.locator('#protection small').textContent()).toBe('Locks: 1 not protected');
    expect(await page.locator('.seen').textContent()).toMatch(/^Watched since \d\d:\d\d UTC/);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);

    await page.keyboard.press('/');
    await page.keyboard.type('orders');
    await expect.poll(() => page.url(), patience).toContain('lock=orders');
    await page.keyboard.press('Enter');
    await page.locator('.locks a:focus').waitFor();
    await page.keyboard.press('Enter');
    await page.locator('#story').waitFor();
    expect(await page.locator('#story').textContent()).toContain('<img src=x onerror=alert(1)>');
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);

    expect(await alice.take('orders', 'bob')).toBeNull();
    await expect.poll(() => page.locator('.state').textContent(), patience).toContain('Held by bob');
    await page.keyboard.press('Escape');
    await page.locator('.locks').waitFor();
    expect(complaints).toEqual([]);
  } finally {
    await browser.close();
    await served.stop();
    alice.close();
    await rm(folder, { recursive: true });
  }
});
