/** The README's four uses beside an injector, and through a proxy whose certificate comes from an intermediate CA. */
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runCommand } from '../../src/sandbox/run-command.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import { root } from '../../tools/kind/engine.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { Applier } from '../integration/support/manifests.ts';
import { saveFilesOnPage, read } from '../project/style/tree.ts';
import { KindCluster, ownNamespace, replicaSelector } from './support/cluster.ts';
import { injector, injectorName, startProxy, type CompanyProxy } from './support/company.ts';
import { candidates, currentHolder } from './support/electors.ts';
import { provideBase } from './support/node-image.ts';

const namespace = 'company-shop';
const lock = 'orders';
const polling = { timeout: 120_000, interval: 500 };
const theft = `kubectl -n ${namespace} patch lease ${lock} --type=merge -p '{"spec":{"holderIdentity":"thief"}}'`;
const barePod =
  'run bare --image=none --dry-run=server -o=jsonpath={.spec.initContainers[*].securityContext}';

let cluster: KindCluster;
let proxy: CompanyProxy;
let folder: string;
let env: NodeJS.ProcessEnv;
let holder: string | null;

/** Runs as the user behind the proxy. Resolves to all that the lines have printed. */
async function shell(lines: string, exitCode = 0): Promise<string> {
  const result = await runCommand('bash', ['-ec', `exec 2>&1; ${lines}`], { cwd: folder, env });
  expect(result.exitCode, `${lines}\n${result.stdout}`).toBe(exitCode);
  return result.stdout;
}

/** The README's block of commands that begins with these words. */
function readmeBlock(start: string): string {
  const blocks = read('README.md').match(/(?<=^```sh\n)[^`]+/gm) ?? [];
  return blocks.find((each) => each.startsWith(start)) ?? `echo 'the README has no ${start}'; false`;
}

async function startAdminProxy(): Promise<CompanyProxy> {
  const inOwn = (line: string) => cluster.kubectl('-n', injectorName, ...line.split(' '));
  await inOwn('create serviceaccount admin');
  await inOwn(
    `create clusterrolebinding ${injectorName} --clusterrole=cluster-admin --serviceaccount=${injectorName}:admin`,
  );
  const [entry] = listAt(JSON.parse(await inOwn('config view --flatten --minify -o=json')), 'clusters');
  const ca = Buffer.from(textAt(entry, 'cluster', 'certificate-authority-data'), 'base64');
  return startProxy(
    textAt(entry, 'cluster', 'server'),
    ca,
    (await inOwn('create token admin --duration=2h')).trim(),
  );
}

describe('in a company', { tags: 'trial' }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    folder = await mkdtemp(join(tmpdir(), 'lockwarden-company-'));
    const direct: NodeJS.ProcessEnv = { ...process.env, ...cluster.state.env };
    env = { ...direct, KUBECONFIG: join(folder, 'kubeconfig'), PATH: `${folder}:${direct['PATH'] ?? ''}` };
    await symlink(join(root, 'bin/lockwarden.js'), join(folder, 'lockwarden'));
    saveFilesOnPage('README.md', folder, (text) =>
      text.replace('namespace: default', `namespace: ${namespace}`),
    );
    await provideBase(cluster, direct);

    // The candidates do not decline injection, so they start first.
    const applier = new Applier(cluster.client);
    for (const object of candidates(namespace, lock, cluster.state.images.elector))
      await applier.apply(object);
    await cluster.kubectl('-n', namespace, 'rollout', 'status', `deployment/${lock}`, '--timeout=2m');
    holder = await vi.waitUntil(() => currentHolder(cluster, namespace, lock), polling);
    for (const object of injector(cluster.state.images.lockwarden)) await applier.apply(object);
    await vi.waitUntil(
      () => cluster.kubectl('-n', 'default', ...barePod.split(' ')).catch(() => ''),
      polling,
    );

    proxy = await startAdminProxy();
    await writeFile(join(folder, 'kubeconfig'), proxy.kubeconfig);
    await shell('lockwarden uninstall --yes --delete-policies');
  });

  afterAll(async () => {
    await cluster.kubectl('delete', 'mutatingwebhookconfiguration', injectorName, '--ignore-not-found');
    // Without the proxy, so that the other tests get their installation back even if that was the fault.
    env = { ...env, KUBECONFIG: cluster.state.kubeconfig };
    await cluster.kubectl('delete', 'clusterrolebinding', injectorName, '--ignore-not-found');
    await cluster.kubectl('delete', 'namespace', namespace, injectorName, '--ignore-not-found');
    await shell('lockwarden uninstall --yes');
    await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
    await cluster.untilRolledOut();
    await shell('lockwarden status --wait --enforcing');
    await rm(folder, { recursive: true });
    cluster.close();
    proxy.close();
  });

  test('a pod that does not decline gets a privileged container', async () =>
    expect(await shell(`kubectl -n default ${barePod}`)).toBe('{"privileged":true}'));

  test('lockwarden is installed without that container, and rejects a theft', async () => {
    await shell(readmeBlock('lockwarden install --print'));
    await shell('lockwarden install --no-audit-only && lockwarden status --wait --enforcing');
    const names = '-o=jsonpath={.items[*].spec.initContainers[*].name}';
    expect(await shell(`kubectl -n ${ownNamespace} get pods -l ${replicaSelector} ${names}`)).toBe('');
    expect(await shell(theft, 1)).toContain('denied the request');
  });

  test('the same pod without its labels and annotations would be injected, and so rejected', async () => {
    const spec = await shell(
      `kubectl -n ${ownNamespace} get deployment lockwarden -o=jsonpath={.spec.template.spec}`,
    );
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'bare' },
      spec: JSON.parse(spec) as unknown,
    };
    await writeFile(join(folder, 'bare.json'), JSON.stringify(pod));
    expect(await shell(`kubectl -n ${ownNamespace} create --dry-run=server -f bare.json`, 1)).toMatch(
      /violates PodSecurity "restricted.*privileged \(container "agent"/,
    );
  });

  test('a team’s policy becomes ready', async () => {
    await shell(readmeBlock('kubectl apply -f orders.yaml'));
    expect(await shell(`kubectl -n ${namespace} wait --for=condition=Ready lockpolicy/orders`)).toContain(
      'condition met',
    );
  });

  test('`review` shows the theft', async () =>
    expect(await shell(readmeBlock('lockwarden review --cluster'))).toContain(`${namespace}/${lock}`));

  test('the policy’s test passes offline and in the cluster', async () =>
    expect((await shell(readmeBlock('lockwarden test'))).match(/\b1 passed/g)).toHaveLength(2));

  test('the leader has kept its lock', async () =>
    expect(await currentHolder(cluster, namespace, lock)).toBe(holder));
});
