/** For tests of the rule that a new ClusterLockPolicy says where it applies. */
import { execFileSync } from 'node:child_process';
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, vi } from 'vitest';
import { parse } from 'yaml';

import { objectAt } from '../../src/general/json.ts';
import { read, root } from '../project/style/tree.ts';
import { lastReleaseWithoutScopes } from './releases.ts';
import { auditing, byKubectl, kubectl, type Declaration } from './slips.ts';

const crdFile = 'manifests/crds/lockwarden.dev_clusterlockpolicies.yaml';

/** OpenTofu breaks the lines of a message. */
export const noScope = /must\s+say\s+where\s+it\s+applies/;

/** OpenTofu rejects these slips before the API server sees them. */
export const slipRejected = new RegExp(
  `${noScope.source}|cannot take namespace|Attribute not found in schema`,
);

/** `Audit` policies that are meant for the namespace `lab`, and would cover all namespaces. */
export const scopeSlips: Readonly<Record<string, (name: string) => Declaration>> = {
  'under-metadata': (name) => ({ ...auditing(name, {}), metadata: { name, namespace: 'lab' } }),
  'no-space': (name) => auditing(name, parse('match: { names: [worker], namespaces:lab }') as object),
};

/** Runs `work` while the cluster has the CRD of 0.10.0, and then upgrades the CRD again. */
export async function underFormerCrd(kubeconfig: string, work: () => Promise<unknown>): Promise<void> {
  const former = execFileSync('git', ['show', `${lastReleaseWithoutScopes.commit}:${crdFile}`], {
    cwd: root,
  });
  const probe = () => byKubectl('create', '--dry-run=server')(kubeconfig, auditing('probe', {}));
  const patience = { timeout: 30_000, interval: 100 };
  await changeCrdTo(kubeconfig, String(former));
  try {
    await vi.waitFor(probe, patience);
    await work();
  } finally {
    await changeCrdTo(kubeconfig, read(crdFile));
    await vi.waitFor(() => expect(probe()).rejects.toThrow(noScope), patience);
  }
}

async function changeCrdTo(kubeconfig: string, text: string): Promise<void> {
  const patch = JSON.stringify({ spec: objectAt(parse(text), 'spec') });
  const flags = ['--type=merge', '--field-manager=kubectl-client-side-apply', `--patch=${patch}`];
  await kubectl(kubeconfig, ['patch', 'crd/clusterlockpolicies.lockwarden.dev', ...flags]);
}

/** Adds the missing scopes to an export, with the command of the reference. */
export async function withScopes(exported: string): Promise<string> {
  const [, command = ''] = /^## Scope$.*?^```sh\n(.*?)^```$/ms.exec(read('docs/reference/policies.md')) ?? [];
  await using folder = await mkdtempDisposable(join(tmpdir(), 'export-'));
  await writeFile(join(folder.path, 'policies.yaml'), exported);
  await execa('bash', ['-eo', 'pipefail', '-c', command], { cwd: folder.path });
  return await readFile(join(folder.path, 'scoped.json'), 'utf8');
}
