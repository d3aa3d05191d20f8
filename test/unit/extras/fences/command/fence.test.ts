import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseAllDocuments } from 'yaml';
import {
  anchorName,
  anchorObjects,
  fenceAnchorName,
} from '../../../../../src/webhook/registration/anchors.ts';
import { isClusterSuspendedCel } from '../../../../../src/webhook/registration/suspension.ts';
import { runFenceCommand } from '../../../../../src/extras/fences/command/fence.ts';
import { fenceObjects } from '../../../../../src/extras/fences/objects.ts';
import { fence as operator, manifestWith } from '../../../../support/extras/fences/fence.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { testIo } from '../../../../support/commands/io.ts';
import { admissionCollectionPathOf } from '../../../../support/paths.ts';
import { listAt, objectAt, textAt } from '../../../../../src/general/json.ts';
import { selectorMatches } from '../../../../../src/policy/selector.ts';

const file = (lock: string): string => `apiVersion: v1
kind: ConfigMap
metadata: { name: other }
---
apiVersion: lockwarden.dev/v1alpha1
kind: LockFence
metadata: { name: operator, namespace: team }
spec:
  lock: ${lock}
  candidates: { serviceAccount: operator }
  writes: [{ resources: [configmaps] }]
`;

async function run(standardInput: string, output: 'yaml' | 'json' = 'yaml'): Promise<string> {
  const io = testIo({ input: standardInput });
  expect(await runFenceCommand({ files: ['-'], output }, io)).toBe(0);
  return io.text;
}

describe('lockwarden fence', () => {
  it('prints the objects for kubectl, the anchor first', async () => {
    const objects = fenceObjects(operator, 'lockwarden-system');
    const expected = [...anchorObjects('Validating', fenceAnchorName), ...objects];
    const documents = parseAllDocuments(await run(file('operator')));
    expect(documents.map((document) => document.toJS() as unknown)).toEqual(expected);
    expect(JSON.parse(await run(file('operator'), 'json'))).toMatchObject({ kind: 'List', items: expected });
  });

  it('says on standard error what only a replica can do', async () => {
    const io = testIo({ input: file('operator') });
    await runFenceCommand({ files: ['-'], output: 'yaml' }, io);
    expect(io.errors).toMatch(/has expired.*still rejects deletions.*`lockwarden release`/);
  });

  it('reads a file once, however it is named, but refuses a copy of it', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'fence-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const path = join(folder, 'f.yaml');
    writeFileSync(path, file('operator'));
    symlinkSync(path, join(folder, 'link.yaml'));
    const files = [path, `${folder}/./f.yaml`, relative('.', path), folder];
    const io = testIo();
    await runFenceCommand({ files, output: 'yaml' }, io);
    expect(io.text).toBe(await run(file('operator')));

    writeFileSync(join(folder, 'copy.yaml'), file('operator'));
    await expect(runFenceCommand({ files, output: 'yaml' }, io)).rejects.toThrow('copy.yaml');
  });

  it('finds fences in a List, such as kubectl prints', async () => {
    const list = { apiVersion: 'v1', kind: 'List', items: [manifestWith()] };
    expect(await run(JSON.stringify(list))).toBe(await run(file('operator')));
  });

  it('says where a mistake is', async () => {
    await expect(run(file('No_Lock'))).rejects.toThrow(/^<standard input>:9: `spec\.lock`: /);
    await expect(run('kind: ConfigMap\n')).rejects.toThrow('there is no LockFence');
    await expect(run('a: [')).rejects.toThrow(/^<standard input>:\d+: /);
  });
});

describe('the namespace whose suspension stops the fence', () => {
  let cluster: Cluster;
  const { kubeconfig } = clusterPerTest((started) => (cluster = started));

  it.each([true, false])('is that of the installation (piped: %s)', async (isPiped) => {
    cluster.objects.set('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/lockwarden', {
      subjects: [{ kind: 'ServiceAccount', namespace: 'guards' }],
    });
    const io = testIo({ input: file('operator') });
    await runFenceCommand({ files: ['-'], output: 'json', kubeconfig }, io, isPiped);
    expect(io.text).toContain(isClusterSuspendedCel('guards'));
    expect(io.errors).toContain('`guards`, as in this cluster');
  });

  it.each(['', '.missing'])('is that of LOCKWARDEN_NAMESPACE, with kubeconfig%s', async (suffix) => {
    cluster.objects.set('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/lockwarden', {
      subjects: [{ kind: 'ServiceAccount', namespace: 'guards' }],
    });
    const io = testIo({ input: file('operator') });
    const runIn = (name: string) =>
      runFenceCommand(
        { files: ['-'], output: 'json', kubeconfig: kubeconfig + suffix },
        { ...io, env: { LOCKWARDEN_NAMESPACE: name } },
        false,
      );
    await runIn('platform');
    expect(io.text).toContain(isClusterSuspendedCel('platform'));
    await expect(runIn('A')).rejects.toThrow('LOCKWARDEN_NAMESPACE does not take `A`');
  });

  it.each(['', '.missing'])('is the default one if kubeconfig%s leads to no installation', async (suffix) => {
    const io = testIo({ input: file('operator') });
    await runFenceCommand({ files: ['-'], output: 'json', kubeconfig: kubeconfig + suffix }, io, false);
    expect(io.text).toContain(isClusterSuspendedCel('lockwarden-system'));
    expect(io.errors).toContain('no installation was found');
  });
});

describe('the anchor', () => {
  let cluster: Cluster;
  const { kubeconfig } = clusterPerTest((started) => (cluster = started));
  afterEach(() => vi.unstubAllEnvs());

  function install(name: string, objects = 2): void {
    for (const object of anchorObjects('Validating', name).slice(0, objects))
      cluster.lists.set(admissionCollectionPathOf(object), [object]);
  }

  async function isPrinted(isPiped: boolean, flags: object = { kubeconfig }): Promise<boolean> {
    const io = testIo({ input: file('operator') });
    expect(await runFenceCommand({ files: ['-'], output: 'yaml', ...flags }, io, isPiped)).toBe(0);
    expect(io.text).toContain('lockwarden-fence-team.operator');
    return io.text.includes(anchorName);
  }

  it.each([anchorName, fenceAnchorName])('is left out of a pipe if the cluster has %s', async (name) => {
    install(name);
    expect(await isPrinted(true)).toBe(false);
  });

  it('is printed into a pipe if the cluster has none, or only its policy', async () => {
    expect(await isPrinted(true)).toBe(true);
    install(anchorName, 1);
    expect(await isPrinted(true)).toBe(true);
  });

  it('is printed into a file, whatever the cluster has', async () => {
    install(anchorName);
    expect(await isPrinted(false)).toBe(true);
  });

  it('is printed without a cluster, unless the user has named one', async () => {
    const missing = `${kubeconfig}.missing`;
    vi.stubEnv('KUBECONFIG', missing);
    expect(await isPrinted(true, {})).toBe(true);
    await expect(isPrinted(true, { kubeconfig: missing })).rejects.toThrow('does not exist');
  });
});

describe('a fence that was applied by hand with more entries', () => {
  let cluster: Cluster;
  const { kubeconfig } = clusterPerTest((started) => (cluster = started));

  it('gets bindings that select nothing in place of those of the removed entries', async () => {
    const writes = ['team', 'other'].map((name) => ({ resources: ['configmaps'], namespaces: [name] }));
    const [, first, second] = fenceObjects({ ...operator, writes }, 'lockwarden-system');
    const [, ofOther] = fenceObjects({ ...operator, name: 'other' }, 'lockwarden-system');
    cluster.lists.set('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings', [
      first!,
      second!,
      ofOther!,
    ]);
    const io = testIo({ input: file('operator') });
    await runFenceCommand({ files: ['-'], output: 'json', kubeconfig }, io, true);
    const items = listAt(JSON.parse(io.text), 'items');
    expect(items.slice(-2).map((each) => textAt(each, 'metadata', 'name'))).toEqual(
      [first, second].map((each) => each?.metadata?.name),
    );
    const selector = objectAt(items.at(-1), 'spec', 'matchResources', 'objectSelector');
    expect([{}, { 'lockwarden.dev/unused': 'x' }].map((labels) => selectorMatches(selector, labels))).toEqual(
      [false, false],
    );
  });
});
