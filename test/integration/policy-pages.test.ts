/** Follows the steps in the README of each bundled policy, on an installation that is audit-only. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';

import { Namespace } from '../support/kube-client/cluster.ts';
import { files, read, saveFilesOnPage } from '../project/style/tree.ts';
import { Installation, patience } from './support/installation.ts';

let installation: Installation;

beforeAll(async () => {
  installation = await Installation.start();
  for (const name of ['team', 'orders']) await Namespace.create(installation.cluster.client, name);
  await installation.shell('kubectl label namespace lockwarden-system lockwarden.dev/enforcement=Audit');
});

afterAll(() => installation[Symbol.asyncDispose]());

async function follow(folder: string): Promise<void> {
  const commands = [...read(`policies/${folder}/README.md`).matchAll(/`((?:kubectl|lockwarden) [^`]+)`/g)];
  expect(commands.length).toBeGreaterThan(0);
  for (const [, command = ''] of commands) {
    // lockwarden has watched for seconds, so the answer cannot be yes.
    if (command.includes('--may-enforce')) {
      const { stdout, stderr } = await installation.lockwarden(...command.split(' ').slice(1));
      expect(stdout, stderr).toMatch(/^(?:No|Not known yet):/);
    } else await installation.shell(command.replace(' NAME ', ' team '));
  }
}

const inOrder = ['audit-only', 'default-cluster-guard'];

test('thefts pass after the steps of audit-only, and are rejected after those of default-cluster-guard', async () => {
  const lock = await installation.hold('team');
  await follow('audit-only');
  await vi.waitFor(async () => expect(await installation.steal('team', lock)).toBeNull(), patience);
  // The page leaves this step to the tool that has installed lockwarden.
  await installation.shell('kubectl label namespace lockwarden-system lockwarden.dev/enforcement-');
  await follow('default-cluster-guard');
  expect(await installation.steal('team', lock)).toContain('PrematureTakeover');
});

const others = files('policies/*/README.md')
  .map((path) => path.split('/')[1] ?? '')
  .filter((folder) => !inOrder.includes(folder));

test.each(others)('the commands of %s succeed', follow);

test('kubectl can apply each bundled folder, and the files of each guide to tests as a folder', async () => {
  const saved = mkdtempSync(join(tmpdir(), 'layout-'));
  onTestFinished(() => rmSync(saved, { recursive: true }));
  for (const page of ['README.md', 'docs/policy-tests.md']) saveFilesOnPage(page, saved);
  const folders = [saved, ...[...inOrder, ...others].map((name) => `policies/${name}`)];
  await installation.shell(`kubectl apply --dry-run=server -f ${folders.join()}`);
});
