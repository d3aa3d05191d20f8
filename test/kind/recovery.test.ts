/** After each deletion of docs/reference/recovery.md, the steps that `status` names give a team that fails closed its leader and its protection back. */
// @module-tag trial
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { apiVersion } from '../../src/policy/api.ts';
import { runCommand } from '../../src/sandbox/run-command.ts';
import { root } from '../../tools/kind/engine.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { Applier } from '../integration/support/manifests.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, currentHolder } from './support/electors.ts';
import { provideBase } from './support/node-image.ts';

const namespace = 'recovery';
const lock = 'orders';
const theft = `kubectl -n ${namespace} patch lease ${lock} --type=merge -p '{"spec":{"holderIdentity":"thief"}}'`;
const patience = { timeout: 240_000, interval: 3_000 };
const timeout = 900_000;

let cluster: KindCluster;
let env: NodeJS.ProcessEnv;

/** Resolves to all that the line has printed. `lockwarden` is the command of this checkout. */
async function shell(line: string, exitCode = 0): Promise<string> {
  const command = `lockwarden() { '${process.execPath}' '${join(root, 'bin/lockwarden.js')}' "$@"; }`;
  const result = await runCommand('bash', ['-ec', `exec 2>&1; ${command}; ${line}`], { env });
  expect(result.exitCode, `${line}\n${result.stdout}`).toBe(exitCode);
  return result.stdout;
}

/** Waits until `status` fails with this first line, and runs the step that it names. Resolves to the step's output. */
async function follow(headline: RegExp, step: string, exitCode = 0): Promise<string> {
  const said = await vi.waitFor(async () => {
    const text = await shell('lockwarden status', 1);
    expect(text.split('\n')[0]).toMatch(headline);
    expect(text.replace(/\s+/g, ' ')).toContain(step);
    return text;
  }, patience);
  const answer = await shell(step, exitCode);
  console.log(`${said}$ ${step}\n${answer}`);
  return answer;
}

async function failClosed(): Promise<void> {
  const policy = { apiVersion, kind: 'LockPolicy', metadata: { name: 'closed', namespace } };
  await new Applier(cluster.client).apply({ ...policy, spec: { failurePolicy: 'Fail' } });
  await shell(`kubectl -n ${namespace} wait --for=condition=Ready --timeout=2m lockpolicy/closed`);
}

/** Deletes the leader's pod, and resolves to its name. */
async function stopLeader(): Promise<string> {
  const holder = await currentHolder(cluster, namespace, lock);
  await cluster.kubectl('-n', namespace, 'delete', 'pod', holder);
  return holder;
}

async function untilLeads(former: string): Promise<void> {
  await vi.waitUntil(
    async () => ![former, ''].includes(await currentHolder(cluster, namespace, lock)),
    patience,
  );
}

async function expectRecovered(): Promise<void> {
  await shell('lockwarden status --wait --enforcing');
  await untilLeads(await stopLeader());
  expect(await shell(theft, 1)).toMatch(/admission webhook .* denied the request/);
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  env = { ...process.env, ...cluster.state.env };
  await provideBase(cluster, env);
  await shell('lockwarden uninstall --yes --delete-policies && lockwarden install');
  const applier = new Applier(cluster.client);
  for (const object of candidates(namespace, lock, cluster.state.images.elector)) await applier.apply(object);
  await untilLeads('');
  await failClosed();
  await shell('lockwarden status --wait --enforcing');
}, timeout);

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found');
  await shell('lockwarden uninstall --yes');
  await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
  await cluster.untilRolledOut();
  cluster.close();
}, timeout);

test('after the namespace was deleted', { timeout }, async () => {
  await cluster.kubectl('delete', 'namespace', ownNamespace);
  const former = await stopLeader();
  await follow(/no leader/i, 'kubectl delete validatingwebhookconfiguration lockwarden');
  await untilLeads(former);
  expect(await follow(/^Not protected/, 'lockwarden install', 2)).toContain('--no-audit-only');
  await shell('lockwarden install --no-audit-only');
  await expectRecovered();
});

test('after the CRDs were deleted', { timeout }, async () => {
  const deleteCrds = () => cluster.kubectl('delete', 'crds', '-l', 'app.kubernetes.io/part-of=lockwarden');
  await expect(deleteCrds()).rejects.toThrow('lockwarden uninstall');
  await cluster.kubectl(
    'delete',
    'validatingadmissionpolicybindings',
    '-l',
    'app.kubernetes.io/component=keep-policies',
  );
  await vi.waitFor(deleteCrds, { timeout: 30_000, interval: 1_000 });
  await follow(/CRDs/, 'lockwarden install');
  await failClosed();
  await expectRecovered();
});

test('after the ServiceAccount was deleted', { timeout }, async () => {
  await cluster.kubectl('-n', ownNamespace, 'delete', 'serviceaccount', 'lockwarden');
  const former = await stopLeader();
  await follow(/ServiceAccount|no leader/i, 'lockwarden install');
  await untilLeads(former);
  await expectRecovered();
});
