/** Follows the advice to enforce on a real API server, whose field managers tell the ways of installing apart. No pod runs. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { processIo } from '../../src/commands/cli/io.ts';
import { runInstallCommand } from '../../src/commands/install/command.ts';
import { readInstalled } from '../../src/commands/install/installed.ts';
import { objectsOf, render } from '../../src/commands/install/kubectl.ts';
import { describeModeChange } from '../../src/commands/install/mode.ts';
import {
  describeStep,
  stepToEnforce,
  type EnforceStep,
} from '../../src/inspect/cluster/checks/enforce-step.ts';
import { readPolicies } from '../../src/inspect/cluster/reading/policies.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { isInstalled } from '../../tools/run.ts';
import { startCluster } from './support/cluster.ts';

const namespace = 'guard';
const removeLabel = 'kubectl label namespace guard lockwarden.dev/enforcement-';
let controlPlane: ControlPlane;
let client: KubeClient;
let folder: string;

function shell(line: string): string {
  const env = { ...process.env, KUBECONFIG: controlPlane.kubeconfig };
  return execFileSync('sh', ['-c', line], { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
}

async function print({ auditOnly }: { auditOnly: boolean }): Promise<string> {
  let text = '';
  const stdout = { write: (more: string) => (text += more) };
  const flags = { component: ['fences', 'leases-only'], image: 'registry.example/lockwarden:1', auditOnly };
  await runInstallCommand({ ...flags, namespace, print: true }, { ...processIo(), stdout });
  return text;
}

const withEdit = (manifests: string): string => manifests.replace('replicas: 2', 'replicas: 3');
const readSaved = (): string => readFileSync(join(folder, 'lockwarden.yaml'), 'utf8');
const readMode = async (): Promise<string> => (await readPolicies(client, null, namespace)).store.enforcement;
const readStep = async (): Promise<EnforceStep> =>
  stepToEnforce(await readPolicies(client, null, namespace), namespace);

/** Makes the edit of a step, as a reader would. */
function withoutNamedLine(manifests: string, { edits }: EnforceStep): string {
  const [, key] = /^delete the line with (\S+) from the Namespace/.exec(edits.join()) ?? [];
  return manifests.replace(new RegExp(`^ +${key}:.*\n`, 'm'), '');
}

function saveAndApply(manifests: string): void {
  writeFileSync(join(folder, 'lockwarden.yaml'), manifests);
  shell('kubectl apply -f lockwarden.yaml');
}

describe.runIf(isInstalled('kubectl'))('the step to enforce', () => {
  beforeAll(async () => {
    ({ controlPlane, client } = await startCluster());
    // Beside the cluster's kubeconfig, so it is deleted with that.
    folder = `${controlPlane.kubeconfig}.saved`;
    mkdirSync(folder);
    saveAndApply(withEdit(await print({ auditOnly: true })));
  });

  afterAll(async () => {
    client.close();
    await controlPlane.stop();
  });

  test('is named by `install --no-audit-only`, which changes only the cluster', async () => {
    const said = describeModeChange(await readInstalled(client, namespace, null), null, namespace);
    expect(said.at(-1)).toMatch(/^Warning: .* ends the rejections\. .*delete the line with \S+enforcement /);
  });

  test('renews the saved file with its flags and edits, also after a change of the label to Warn', async () => {
    const before = await readStep();
    shell('kubectl label namespace guard lockwarden.dev/enforcement=Warn --overwrite');
    expect(await readStep()).toEqual(before);
    writeFileSync(join(folder, 'lockwarden.yaml'), withoutNamedLine(readSaved(), before));
    shell(before.command ?? 'false');
    expect(await readMode()).toBe('Deny');
    const enforcing = objectsOf(withEdit(await print({ auditOnly: false })));

    expect(objectsOf(readSaved())).toEqual(enforcing);
    shell('kubectl apply -f lockwarden.yaml');
    expect(await readMode()).toBe('Deny');
  });

  test('only removes a label that was set by hand over manifests that enforce', async () => {
    shell('kubectl label namespace guard lockwarden.dev/enforcement=Audit');
    expect(await readStep()).toEqual({ edits: [], command: removeLabel });
    shell(removeLabel);
  });

  test('may be to apply the edited file, as in the README', async () => {
    saveAndApply(await print({ auditOnly: true }));
    expect(await readMode()).toBe('Audit');
    saveAndApply(withoutNamedLine(readSaved(), await readStep()));
    expect(await readMode()).toBe('Deny');
  });

  test('names the kustomization, for manifests that were not printed', async () => {
    saveAndApply(await render({ components: ['audit-only'], namespace }));
    expect(describeStep(await readStep())).toMatch(
      /^remove audit-only from the kustomization .*, and run `kubectl label namespace guard \S+-`$/,
    );
  });
});
