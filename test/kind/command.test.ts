/** The four uses with the packed command in an empty folder, beside a client-go election. The commands are those of the example workflow. */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { parse } from 'yaml';
import { runCommand } from '../../src/sandbox/run-command.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import { root, run } from '../../tools/kind/engine.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { Applier } from '../integration/support/manifests.ts';
import { saveFilesOnPage, read } from '../project/style/tree.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, currentHolder } from './support/electors.ts';
import { provideBase } from './support/node-image.ts';

const namespace = 'shop';
const lock = 'orders';
const steps = listAt(parse(read('docs/examples/policy-tests.yaml')), 'jobs', 'test', 'steps');
const [getCommand = '', createCluster, install = '', testPolicies = ''] = steps
  .map((step) => textAt(step, 'run'))
  .filter((line) => line !== '');
const readmeLine = (pattern: RegExp): string => pattern.exec(read('README.md'))?.[0] ?? 'false';
const theft = `kubectl -n ${namespace} patch lease ${lock} --type=merge -p '{"spec":{"holderIdentity":"thief"}}'`;

let cluster: KindCluster;
let folder: string;
let env: NodeJS.ProcessEnv;
let term: object;

/** Resolves to all that the line has printed. */
async function shell(line: string, exitCode = 0): Promise<string> {
  const result = await runCommand('bash', ['-ec', `exec 2>&1; ${line}`], { cwd: join(folder, 'team'), env });
  expect(result.exitCode, `${line}\n${result.stdout}`).toBe(exitCode);
  return result.stdout;
}

async function termNow(): Promise<object> {
  const { holderIdentity, acquireTime, leaseTransitions } = await cluster.spec(namespace, lock);
  return { holderIdentity, acquireTime, leaseTransitions };
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-team-'));
  saveFilesOnPage('README.md', join(folder, 'team/policies'), (text) =>
    text.replace('namespace: default', `namespace: ${namespace}`),
  );
  env = { ...process.env, ...cluster.state.env, npm_config_prefix: folder };
  await run('npm', ['pack', '--silent', '--pack-destination', folder, root], env);
  const packed = (await readdir(folder)).find((name) => name.endsWith('.tgz')) ?? '';
  env = { ...env, SOURCE: join(folder, packed), PATH: `${join(folder, 'bin')}:${env['PATH'] ?? ''}` };
  await provideBase(cluster, env);
  const applier = new Applier(cluster.client);
  for (const object of candidates(namespace, lock, cluster.state.images.elector)) await applier.apply(object);
  await vi.waitUntil(() => currentHolder(cluster, namespace, lock), { timeout: 120_000, interval: 500 });
  term = await termNow();
  await shell(getCommand);
  await shell('lockwarden uninstall --yes --delete-policies');
});

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found');
  await shell('lockwarden uninstall --yes');
  await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
  await cluster.untilRolledOut();
  await shell('lockwarden status --wait --enforcing');
  await rm(folder, { recursive: true });
  cluster.close();
});

describe('the packed command', () => {
  test('installs lockwarden, which rejects a theft at once', async () => {
    // `npm run kind:up` has done this step.
    expect(createCluster).toBe('kind create cluster');
    const beganAt = performance.now();
    const said = await shell(install);
    console.log(`kind: installed in ${((performance.now() - beganAt) / 1_000).toFixed(1)} s\n${said}`);
    expect(await shell(theft, 1)).toContain('denied the request');
  });

  test('enforces a team’s policy, and shows the theft in `review`', async () => {
    await shell('kubectl apply -f policies && kubectl -n shop wait --for=condition=Ready lockpolicy/orders');
    const long = {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name: 'orders-long', namespace },
      spec: {
        holderIdentity: 'a',
        leaseDurationSeconds: 90,
        renewTime: new Date().toISOString().replace('Z', '000Z'),
      },
    };
    expect(await shell(`echo '${JSON.stringify(long)}' | kubectl create -f -`, 1)).toContain(
      'denied the request',
    );
    expect(await shell('lockwarden review --cluster --since 1h')).toMatch(/shop\/orders/);
  });

  test('runs the team’s policy tests with a JUnit report', async () => {
    await shell(testPolicies);
    expect(await readFile(join(folder, 'team/junit.xml'), 'utf8')).toMatch(/tests="1" failures="0"/);
  });

  test('restarts no pod when it runs again', async () => {
    const before = await cluster.replicas();
    await shell(install);
    expect(await cluster.replicas()).toEqual(before);
  });

  test('uninstalls, keeps the policy, and installs again', async () => {
    await shell('lockwarden uninstall --yes');
    expect(await cluster.kubectl('get', 'namespaces', '-o=name')).not.toContain(ownNamespace);
    await shell(`${theft} --dry-run=server`);
    // This time with the README's commands, and then with the one that `install` advises.
    await shell(readmeLine(/^lockwarden install --print[^`]+/m));
    await shell(`${theft} --dry-run=server`);
    const printed = await shell('lockwarden install --audit-only');
    const [, key, enforce = 'false'] = /delete the line with (\S+) .* run `(.*)`/.exec(printed) ?? [];
    await shell(`${theft} --dry-run=server`);
    const saved = join(folder, 'team/lockwarden.yaml');
    await writeFile(saved, (await readFile(saved, 'utf8')).replace(new RegExp(`^ +${key}:.*\n`, 'm'), ''));
    await shell(`${enforce} && kubectl apply -f lockwarden.yaml && lockwarden status --wait --enforcing`);
    expect(await shell(theft, 1)).toContain('denied the request');
    expect(await shell(`lockwarden explain -n ${namespace} lease/${lock}`)).toContain(
      'lockpolicy/shop/orders',
    );
  });

  test('has not disturbed the leader', async () => expect(await termNow()).toEqual(term));
});
