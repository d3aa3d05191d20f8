/** `lockwarden ui` in a real browser: it follows a real API server, and the keyboard is enough. */
import { appendFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { serveUi } from '../../../../src/extras/live-page/server.ts';
import { rejectionLine } from '../../../support/inspect/log-lines.ts';
import { startChromium } from '../../../support/chromium.ts';
import { createTestNamespace } from '../../../support/identities.ts';
import { createCandidate } from '../../support/candidate.ts';
import { Installation } from '../../support/installation.ts';
import { mergePatch } from '../../support/requests.ts';
import { microTime } from '../../../support/kube-client/cluster.ts';
import { tempFile } from '../../../support/commands/review.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';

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
  const served = await serveUi({ ...options, lockwardenNamespace: 'lockwarden-system' }, processIo());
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
    expect(await page.locator('.seen').textContent()).toMatch(
      /^Rejections and thefts come only from the files/,
    );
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

test(
  'an open page agrees with status in each state, and shows a theft',
  { tags: 'trial', timeout: 600_000 },
  async (context) => {
    const browser = await startChromium();
    if (browser === null) return context.skip('there is no /usr/bin/chromium');
    onTestFinished(() => browser.close());
    await using installation = await Installation.start();
    const { kubeconfig } = installation.cluster.controlPlane;
    const log = tempFile();
    const served = await serveUi(
      { kubeconfig, files: [log], port: '0', lockwardenNamespace: 'lockwarden-system' },
      processIo(),
    );
    onTestFinished(() => served.stop());
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, colorScheme: 'light' });
    await page.goto(served.url);
    const bothSay = (tone: string, answer: string, why: string) =>
      vi.waitFor(
        async () => {
          const banner = await page.locator(`#protection .${tone}`).allTextContents();
          const whole = await page.locator('#protection').textContent();
          expect(banner.join(), `the banner says: ${whole}`).toMatch(new RegExp(`^${answer}`, 'u'));
          expect((await installation.lockwarden('status')).stdout).toMatch(
            new RegExp(`^${answer}: .*${why}`, 'u'),
          );
        },
        { ...patience, interval: 500 },
      );
    const label = 'kubectl label namespace lockwarden-system lockwarden.dev/enforcement';

    await bothSay('good', 'Protected', 'rejects thefts');
    await installation.shell(`${label}=Audit`);
    await bothSay('bad', 'Not protected', 'audit only');
    await installation.shell(`${label}-`);
    // The holder of this lock has no pod, so it is only partly protected.
    const lock = await installation.hold('default');
    const untilEnforcing = () => bothSay('doubtful', 'Partly protected', 'can be stolen');
    await untilEnforcing();

    await installation.lockwarden('suspend', '-n', 'default', '--reason', 'drill', '--for', '1h');
    await page
      .locator('#protection', { hasText: /Namespace default suspended by .* until \d.*drill/ })
      .waitFor();
    await installation.lockwarden('resume', '-n', 'default');
    await untilEnforcing();

    await installation.lockwarden('suspend', '--reason', 'test');
    await bothSay('bad', 'Not protected', 'suspended');
    const problems = page.locator('.locks .chips:not(.remarks) i');
    expect(await problems.allTextContents()).not.toContain('stolen');
    await mergePatch(
      installation.cluster.client,
      `/apis/coordination.k8s.io/v1/namespaces/default/leases/${lock}`,
      {
        spec: { holderIdentity: 'thief', renewTime: microTime() },
      },
    );
    const theft = await installation.replicas.replicas[0]!.process.untilLine('lock stolen');
    await appendFile(log, `${JSON.stringify(theft)}\n`);
    await installation.lockwarden('resume');
    await untilEnforcing();
    await expect.poll(() => problems.allTextContents(), patience).toContain('stolen');

    await installation.shell('kubectl delete validatingwebhookconfiguration lockwarden');
    await bothSay('bad', 'Not protected', 'turned off');
    await installation.applyManifests();
    await untilEnforcing();
    await installation.killReplicas();
    await bothSay('bad', 'Not protected', 'does not answer');
  },
);
