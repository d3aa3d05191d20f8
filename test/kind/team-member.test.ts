/** A member of one team finds a rejection by its time of day, after the replica that logged it has been drained away. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { serveUi } from '../../src/extras/live-page/server.ts';
import { objectAt, textAt } from '../../src/general/json.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { startChromium } from '../support/chromium.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { SteadyLeaders } from './support/steady-leaders.ts';
import { processIo } from '../../src/commands/cli/io.ts';

const timeout = 900_000;
const polling = { timeout: 120_000, interval: 2_000 };
const team = 'checkout';
const timeZone = 'Asia/Kolkata';
const ofTeam = ['-n', team, '--live', '--service-account=reader'];

const cleanup = new AsyncDisposableStack();
let cluster: KindCluster;
let leaders: SteadyLeaders;
let kubeconfig: string;
let savedReport: string;
let rejectedAt: Date;

/** Gives the member what docs/extras/read-api.md asks for, beside the role `admin` in the team's namespace. */
async function grantPermissions(): Promise<void> {
  const member = `--serviceaccount=${team}:member`;
  const inTeam = (...args: string[]) => cluster.kubectl('-n', team, 'create', ...args);
  await inTeam('serviceaccount', 'member');
  await inTeam('rolebinding', 'member', '--clusterrole=admin', member);
  await inTeam('serviceaccount', 'reader');
  const reader = `--serviceaccount=${team}:reader`;
  await inTeam('rolebinding', 'reader', '--clusterrole=lockwarden-review-reader', reader);

  const roles = {
    'list-replicas': ['--verb=list', '--resource=pods'],
    'reach-replicas': ['--verb=get,create', '--resource=pods/portforward'],
    'read-ca': ['--verb=get', '--resource=configmaps', '--resource-name=lockwarden-ca'],
  };
  for (const [name, rule] of Object.entries(roles)) {
    await cluster.kubectl('-n', ownNamespace, 'create', 'role', name, ...rule);
    await cluster.kubectl('-n', ownNamespace, 'create', 'rolebinding', name, `--role=${name}`, member);
    cleanup.defer(async () => {
      await cluster.kubectl('-n', ownNamespace, 'delete', 'role,rolebinding', name);
    });
  }
}

async function writeKubeconfig(): Promise<void> {
  const token = (await cluster.kubectl('-n', team, 'create', 'token', 'member')).trim();
  const config: unknown = JSON.parse(await cluster.kubectl('config', 'view', '--raw', '--minify', '-o=json'));
  const name = await cluster.kubectl('config', 'view', '--minify', '-o=jsonpath={.users[0].name}');
  await writeFile(kubeconfig, JSON.stringify({ ...objectAt(config), users: [{ name, user: { token } }] }));
}

/** Tries a theft, and resolves to the replica that has logged it. */
async function steal(): Promise<string> {
  await leaders.untilProtected(team);
  const isTheft = (record: unknown): boolean =>
    textAt(record, 'namespace') === team && objectAt(record)['dryRun'] === false;
  const record = await vi.waitUntil(async () => (await cluster.rejections()).find(isTheft), polling);
  rejectedAt = new Date(textAt(record, 'firstSeen'));
  return textAt(record, 'instance');
}

async function drainNodeOf(replica: string): Promise<void> {
  const node = textAt(
    await cluster.get(`/api/v1/namespaces/${ownNamespace}/pods/${replica}`),
    'spec',
    'nodeName',
  );
  cleanup.defer(async () => {
    await cluster.kubectl('uncordon', node);
  });
  await cluster.drain(node);
  await cluster.untilNoneTerminating();
  expect(await cluster.replicas()).not.toContain(replica);
}

async function asMember(...args: readonly string[]): Promise<string> {
  const result = await runLockwarden(args, { KUBECONFIG: kubeconfig, TZ: timeZone });
  expect(result, result.stdout + result.stderr).toMatchObject({ code: 0 });
  return result.stdout;
}

/** The flags for a period in the member's time of day, in minutes from the rejection. */
function period(from: number, to: number): readonly string[] {
  const clock = new Intl.DateTimeFormat('en-GB', { timeZone, timeStyle: 'short' });
  const timeAt = (minutes: number): string => clock.format(rejectedAt.getTime() + minutes * 60_000);
  return [`--since=${timeAt(from)}`, `--until=${timeAt(to)}`, '--no-dry-runs'];
}

describe('a member of one team', { tags: 'trial', timeout }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    cleanup.defer(() => cluster.close());
    const folder = await mkdtemp(join(tmpdir(), 'team-member-'));
    cleanup.defer(() => rm(folder, { recursive: true }));
    kubeconfig = join(folder, 'kubeconfig');
    savedReport = join(folder, 'night.json');
    leaders = new SteadyLeaders(cluster, [team]);
    cleanup.defer(() => leaders.remove());
    await leaders.elect();
    await grantPermissions();
    await writeKubeconfig();
    await drainNodeOf(await steal());
  }, timeout);

  afterAll(() => cleanup.disposeAsync(), timeout);

  test('learns that thefts are rejected in its namespace', async () => {
    expect(await asMember('status', '-n', team, '--wait', '--enforcing')).toMatch(/^Enforced/);
  });

  test('finds the rejection in the terminal, and only in its period', async () => {
    expect(await asMember('review', ...ofTeam, ...period(-1, 1))).toMatch(
      /lease\/checkout\/worker .* PrematureTakeover/,
    );
    expect(await asMember('review', ...ofTeam, ...period(-30, -2))).not.toContain('PrematureTakeover');
  });

  test('finds it in a saved file', async () => {
    await writeFile(savedReport, await asMember('review', ...ofTeam, ...period(-1, 1), '-o=json'));
    const listed = await asMember('review', savedReport, '-n', team, ...period(-1, 1));
    expect(listed).toMatch(/lease\/checkout\/worker .* PrematureTakeover/);
  });

  test.for(['the read API', 'the saved file'])('finds it on the page, from %s', async (source, { skip }) => {
    const browser = (await startChromium()) ?? skip('there is no /usr/bin/chromium');
    onTestFinished(() => browser.close());
    const logs =
      source === 'the read API'
        ? { files: [], live: true, serviceAccount: 'reader' }
        : { files: [savedReport] };
    const options = { ...logs, kubeconfig, namespace: team, port: '0', lockwardenNamespace: ownNamespace };
    const served = await serveUi(options, processIo());
    onTestFinished(() => served.stop());

    const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, colorScheme: 'light' });
    await page.goto(`${served.url}lease/${team}/worker`);
    const minute = rejectedAt.toISOString().slice(11, 16);
    const shown = new RegExp(`rejected, [\\d-]+ ${minute}:\\d\\d UTC`);
    await expect.poll(() => page.locator('body').textContent(), polling).toMatch(shown);
  });
});
