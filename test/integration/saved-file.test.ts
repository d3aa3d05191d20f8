/** Pastes the manual's lines for upgrading a saved file that the last release has printed. No pod runs. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readInstalled } from '../../src/commands/install/installed.ts';
import { objectsOf } from '../../src/commands/install/kubectl.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { isInstalled } from '../../tools/run.ts';
import { read } from '../project/style/tree.ts';
import { checkOutRelease, isInHistory, lastRelease } from '../support/releases.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { ownProgram } from './support/serve-process.ts';

const [upgrade = 'false'] =
  /^lockwarden install --print --from .*?(?= &&\nlockwarden status)/ms.exec(
    read('docs/reference/installation.md'),
  ) ?? [];
const flags = '-n guard --component add-ons leases-only --image registry.example/lw:1 --pull-secret registry';
const addedObject = '---\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: ours\n  namespace: guard\n';

let cluster: Cluster;
let folder: string;

async function paste(lines: string): Promise<string> {
  const env = { KUBECONFIG: cluster.controlPlane.kubeconfig, PATH: `${folder}:${process.env['PATH'] ?? ''}` };
  const shell = isInstalled('zsh') ? 'zsh' : 'bash';
  return (await execa(shell, ['-fc', lines], { cwd: folder, env })).stdout;
}

const readSaved = (): string => readFileSync(join(folder, 'lockwarden.yaml'), 'utf8');
const readLive = () => readInstalled(cluster.client, 'guard', null);

function withEdits(manifests: string): string {
  const edited = manifests
    .replace(/^ {2}replicas: 2$/m, '  replicas: 3')
    .replace(/port: 16443$/m, 'port: 7443')
    .replace(/^ {2}name: add-ons\nspec:\n/m, '$&  message: ours\n');
  return edited + addedObject;
}

// Each test goes on from the one before it.
describe.runIf(isInstalled('kubectl') && isInHistory(lastRelease))('the upgrade of a saved file', () => {
  beforeAll(async () => {
    cluster = await startCluster();
    // Beside the cluster's kubeconfig, so it is deleted with that.
    folder = `${cluster.controlPlane.kubeconfig}.saved`;
    mkdirSync(folder);
    const command = `#!/bin/sh\nexec '${process.execPath}' '${ownProgram}' "$@"\n`;
    writeFileSync(join(folder, 'lockwarden'), command, { mode: 0o755 });
    const old = await checkOutRelease(lastRelease, join(folder, 'old'));
    const printed = await paste(`'${process.execPath}' '${old}' install --print --audit-only ${flags}`);
    writeFileSync(join(folder, 'lockwarden.yaml'), withEdits(`${printed}\n`));
    await paste('kubectl apply -k old/manifests/crds && kubectl wait --for=condition=Established crds --all');
    await paste('kubectl apply -f lockwarden.yaml');
  });

  afterAll(async () => {
    cluster.client.close();
    await cluster.controlPlane.stop();
  });

  test('keeps the mode, the namespace, the image, the components and the edits', async () => {
    await paste(upgrade);
    expect(await readLive()).toMatchObject({
      version: ownVersion(),
      components: ['add-ons', 'audit-only', 'leases-only'],
      deployment: { spec: { replicas: 3 } },
    });
    const fresh = await paste(`lockwarden install --print --audit-only ${flags}`);
    expect(objectsOf(readSaved())).toEqual(objectsOf(withEdits(`${fresh}\n`)));
    expect(readSaved()).toMatch(/port: 7443$.*message: ours$|message: ours$.*port: 7443$/ms);
  });

  test('changes nothing if only the cluster enforces, until a flag says which is right', async () => {
    await paste('kubectl label namespace guard lockwarden.dev/enforcement-');
    const before = readSaved();
    await expect(paste(upgrade)).rejects.toThrow(/exit code 2.*add --no-audit-only/s);
    expect(readSaved()).toBe(before);
    await paste(upgrade.replace('--print', '--print --no-audit-only'));
    expect(await readLive()).toMatchObject({ enforcement: null, components: ['add-ons', 'leases-only'] });
  });

  test('refuses the file of another installation', async () => {
    writeFileSync(join(folder, 'lockwarden.yaml'), readSaved().replaceAll(/: guard$/gm, ': other'));
    await expect(paste(upgrade)).rejects.toThrow('is for lockwarden in `other`, and not in `guard`');
  });
});
