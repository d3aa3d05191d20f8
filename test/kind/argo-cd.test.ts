/** The life of an installation under the real Argo CD, with the Application and the commands of docs/gitops.md. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';

import { listAt, objectAt, textAt } from '../../src/general/json.ts';
import { apiVersion } from '../../src/policy/api.ts';
import { root, run } from '../../tools/kind/engine.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { Platform, syncing } from './support/argo-cd/platform.ts';
import { startArgoCd } from './support/argo-cd/processes.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { uninstall } from './support/lifecycle.ts';
import { SteadyLeaders } from './support/steady-leaders.ts';
import { last, loadLastRelease, present, repository, type Version } from './support/versions.ts';

const applicationFile = 'applications/lockwarden.yaml';
const webhooks = 'validatingwebhookconfiguration/lockwarden';
const admissionKinds =
  'validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings';
const otherKinds = 'crds,namespaces,clusterroles,clusterrolebindings,flowschemas,prioritylevelconfigurations';

interface Mode {
  readonly auditOnly: boolean;
}

const cleanup = new AsyncDisposableStack();
let cluster: KindCluster;
let platform: Platform;
let leaders: SteadyLeaders;

/** The first block of code in a version's guide to GitOps that contains `text`. */
async function blockOfManual({ checkout }: Version, text: string): Promise<string> {
  const manual = await readFile(join(checkout, 'docs/gitops.md'), 'utf8');
  const blocks = [...manual.matchAll(/```\w+\n(.*?)```/gs)].map(([, code = '']) => code);
  const block = blocks.find((code) => code.includes(text));
  if (block === undefined) throw new Error(`the manual has no code with \`${text}\``);
  return block;
}

async function runFromManual(text: string): Promise<void> {
  const script = await blockOfManual(present, text);
  await run('bash', ['-ec', `cd "$0"\n${script}`, root], { ...process.env, ...cluster.state.env });
}

/** The Application of a version's manual, with its placeholders filled in. */
async function applicationOf(version: Version, { auditOnly }: Mode): Promise<string> {
  const example = await blockOfManual(version, 'kind: Application');
  return example
    .replace('https://git.example/platform', platform.url)
    .replace('registry.example/team/lockwarden', repository)
    .replace('tag: TAG', `tag: '${version.tag}'`)
    .replace('auditOnly: true', `auditOnly: ${String(auditOnly)}`);
}

/** Commits a version's chart and its Application, and waits until only that version runs. */
async function deploy(version: Version, { auditOnly }: Mode): Promise<void> {
  await platform.copy(join(version.checkout, 'charts'), 'lockwarden/charts');
  await platform.write(applicationFile, await applicationOf(version, { auditOnly }));
  await platform.commit();
  await platform.untilHealthy('lockwarden');
  await cluster.untilNoneTerminating();
  const image = `${repository}:${version.tag}`;
  expect(await valueOf('pods', '.items[*].spec.containers[*].image')).toBe(`${image} ${image}`);
  await expectGoodStatus(auditOnly ? [] : ['--enforcing']);
}

async function lockwarden(...args: readonly string[]): Promise<void> {
  const result = await runLockwarden(args, { KUBECONFIG: cluster.state.kubeconfig });
  expect(result, result.stdout + result.stderr).toMatchObject({ code: 0 });
}

function expectGoodStatus(flags: readonly string[]): Promise<void> {
  return lockwarden('status', '--wait', ...flags);
}

function valueOf(objects: string, path: string, ...flags: readonly string[]): Promise<string> {
  return cluster.kubectl('-n', ownNamespace, 'get', objects, `-o=jsonpath={${path}}`, ...flags);
}

/** Changes if Argo CD syncs, or if anybody writes an object that Argo CD and the leading replica share. */
async function lastWrites(): Promise<object> {
  const selector = '--selector=app.kubernetes.io/name=lockwarden';
  const versions = await valueOf(`${admissionKinds},secrets`, '.items[*].metadata.resourceVersion', selector);
  const sync = objectAt(await platform.application('lockwarden'), 'status', 'operationState');
  expect(versions).not.toBe('');
  expect(sync).toMatchObject({ phase: 'Succeeded' });
  return { versions, sync };
}

/** Writes the policy `batch` as a file of the application `policies`, or removes it. */
function writePolicyFile(spec: object | null): Promise<void> {
  const file = 'policies/batch.yaml';
  const policy = { apiVersion, kind: 'ClusterLockPolicy', metadata: { name: 'batch' }, spec };
  return spec === null ? platform.remove(file) : platform.write(file, JSON.stringify(policy));
}

/** Writes the policy `batch` into the values of lockwarden's Application, or removes it. */
async function writePolicyValue(spec: object | null): Promise<void> {
  const application = await applicationOf(present, { auditOnly: false });
  const entry = spec === null ? '' : `${JSON.stringify({ name: 'batch', spec })}, `;
  await platform.write(applicationFile, application.replace('policies: [', `policies: [${entry}`));
}

/** Waits until Argo CD shows an application as Degraded, and resolves to its message for the policy `batch`. */
function untilDegraded(application: string): Promise<string> {
  return vi.waitFor(async () => {
    const status = objectAt(await platform.application(application), 'status');
    const policy = listAt(status, 'resources').find((each) => textAt(each, 'name') === 'batch');
    expect(textAt(status, 'health', 'status')).toBe('Degraded');
    return textAt(policy, 'health', 'message');
  }, syncing);
}

/** Waits until an application shows an error, in its conditions or as the result of its sync. */
async function untilSyncSays(application: string, error: string | RegExp): Promise<void> {
  await vi.waitFor(async () => {
    const { conditions, operationState } = objectAt(await platform.application(application), 'status');
    expect(JSON.stringify([conditions, operationState])).toMatch(error);
  }, syncing);
}

/** Corrects the policy `batch`, sees it in force, and removes it. */
async function correctAndRemove(application: string, write: typeof writePolicyFile): Promise<void> {
  await write({ match: { namespaces: ['batch'] }, enforcement: 'Audit' });
  await platform.commit();
  await platform.untilHealthy(application);
  await leaders.untilUnprotected('batch');
  await write(null);
  await platform.commit();
  await leaders.untilProtected('batch');
}

async function removeAndExpectOnlyAnchor(): Promise<void> {
  await platform.remove(applicationFile);
  await platform.commit();
  await vi.waitFor(() => expect(platform.application('lockwarden')).rejects.toThrow('not found'), syncing);
  await uninstall(cluster);
  const left = await cluster.kubectl('get', `${admissionKinds},${otherKinds}`, '-o=name');
  expect(left.split('\n').filter((name) => name.includes('lockwarden'))).toEqual([
    'validatingadmissionpolicy.admissionregistration.k8s.io/lockwarden-anchor',
    'validatingadmissionpolicybinding.admissionregistration.k8s.io/lockwarden-anchor',
  ]);
  await leaders.untilUnprotected('orders');
}

/** Brings back the installation of `kind:up`, for the other files. */
async function restoreInstallation(): Promise<void> {
  await uninstall(cluster);
  await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
  await cluster.untilRolledOut();
}

// Each test goes on from the one before it.
describe('under a parent application of Argo CD', { tags: 'trial' }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    cleanup.defer(() => cluster.close());
    const folder = await mkdtemp(join(tmpdir(), 'argo-cd-'));
    cleanup.defer(() => rm(folder, { recursive: true, force: true }));
    cleanup.defer(restoreInstallation);
    await uninstall(cluster);
    leaders = new SteadyLeaders(cluster, ['orders', 'shop', 'batch']);
    cleanup.defer(() => leaders.remove());
    await leaders.elect();
    cleanup.use(await startArgoCd(cluster, folder));
    await runFromManual('argocd-health.yaml');
    platform = new Platform(cluster, join(folder, 'platform'));
    await platform.create();
  }, 900_000);

  afterEach(() => leaders.expectUndisturbed());
  afterAll(() => cleanup.disposeAsync());

  test('the first sync protects `orders`, and only records elsewhere', async () => {
    await deploy(present, { auditOnly: true });
    await leaders.untilProtected('orders');
    await leaders.untilUnprotected('shop');
    const labels = await valueOf(`namespace/${ownNamespace}`, '.metadata.labels');
    expect(labels).toContain('"pod-security.kubernetes.io/enforce":"restricted"');
  });

  test('a commit ends audit-only', async () => {
    await leaders.underThefts('orders', () => deploy(present, { auditOnly: false }));
    await leaders.untilProtected('shop');
    await leaders.untilProtected('batch');
  });

  test('nobody writes during a quiet minute, and a sync erases nothing', async () => {
    await leaders.underThefts('shop', async () => {
      const before = await lastWrites();
      await platform.refresh();
      await sleep(60_000);
      expect(await lastWrites()).toEqual(before);
      const filledIn = await valueOf(webhooks, '.metadata.generation');
      await platform.sync('lockwarden');
      expect(await valueOf(webhooks, '.metadata.generation')).toBe(filledIn);
    });
  });

  test.for([
    { layout: 'in a subfolder', suite: 'tests/legacy-locks.locktest.yaml', source: {} },
    {
      layout: 'that are excluded',
      suite: 'legacy-locks.locktest.yaml',
      source: { directory: { recurse: true, exclude: '*.locktest.yaml' } },
    },
  ])('a folder of policies syncs, with suites $layout', async ({ suite, source }) => {
    const bundled = join(root, 'policies/legacy-locks');
    await platform.configurePolicies({ source });
    await platform.copy(bundled, 'policies');
    await platform.copy(join(bundled, 'tests/legacy-locks.locktest.yaml'), `policies/${suite}`);
    await platform.commit();
    await platform.untilHealthy('policies');
    const { resources } = objectAt(await platform.application('policies'), 'status');
    expect(resources).toMatchObject([{ kind: 'ClusterLockPolicy', name: 'legacy-locks' }]);

    await platform.remove('policies');
    await platform.write('policies/.keep', '');
    await platform.commit();
    await platform.untilHealthy('policies');
  });

  test.for([
    { side: 'server', syncPolicy: { syncOptions: ['ServerSideApply=true'] } },
    { side: 'client', syncPolicy: {} },
  ])('a $side-side sync of a misspelt policy fails, and changes nothing', async ({ syncPolicy }) => {
    await leaders.underThefts('shop', async () => {
      await platform.configurePolicies({ syncPolicy });
      await writePolicyFile({ match: { namespace: ['batch'] }, enforcement: 'Audit' });
      await platform.commit();
      await untilSyncSays('policies', '`spec.match` has a misspelt or blank field');
      await leaders.untilProtected('batch');
      await platform.terminate('policies');
      await correctAndRemove('policies', writePolicyFile);
    });
  });

  test('a misspelt policy in the chart’s values is refused, and changes nothing', async () => {
    await leaders.underThefts('shop', async () => {
      await writePolicyValue({ match: { namespace: ['batch'] }, enforcement: 'Audit' });
      await platform.commit();
      await untilSyncSays('lockwarden', /additional propert.*namespace/i);
      await leaders.untilProtected('batch');
      await correctAndRemove('lockwarden', writePolicyValue);
    });
  });

  test.for([
    { match: { namespaces: ['*'], name: ['other'] }, field: 'spec.match.name: unknown field' },
    { match: { namespaces: ['*'], names: null }, field: 'spec.match.names: it has no value' },
  ])('a policy that is stored during a suspension is Degraded: $field', async ({ match, field }) => {
    await lockwarden('suspend', '--reason=trial');
    await writePolicyFile({ match, enforcement: 'Audit' });
    await platform.commit();
    expect(await untilDegraded('policies')).toContain(field);
    await lockwarden('resume');
    await leaders.untilProtected('shop');
    await leaders.untilProtected('batch');
    await correctAndRemove('policies', writePolicyFile);
  });

  test('a sync does not remove a label that was set by hand', async () => {
    await cluster.kubectl('label', 'namespace', ownNamespace, 'lockwarden.dev/enforcement=Audit');
    await platform.sync('lockwarden');
    await leaders.untilUnprotected('shop');
    await cluster.kubectl('label', 'namespace', ownNamespace, 'lockwarden.dev/enforcement-');
    await leaders.untilProtected('shop');
  });

  test('the pause outlasts a sync of the parent, and its end repairs the installation', async () => {
    await runFromManual('skip-reconcile=true');
    await cluster.kubectl('delete', webhooks);
    await platform.commit();
    await platform.sync('parent');
    // LIMIT: without a pause, the configuration is back within 15 s.
    await sleep(30_000);
    await expect(cluster.kubectl('get', webhooks)).rejects.toThrow('not found');
    await leaders.untilUnprotected('shop');

    await runFromManual('skip-reconcile-');
    await platform.untilHealthy('lockwarden');
    await leaders.untilProtected('shop');
    await expectGoodStatus(['--enforcing']);
  });

  test('the uninstall leaves only the anchor', removeAndExpectOnlyAnchor);

  test(
    'an upgrade from the last release lets no theft through, and keeps the CA',
    { timeout: 1_200_000 },
    async () => {
      cleanup.defer(() => rm(last.checkout, { recursive: true, force: true }));
      await loadLastRelease(cluster);
      await deploy(last, { auditOnly: false });
      await leaders.untilProtected('shop');
      const authority = (): Promise<string> => valueOf(webhooks, '.webhooks[0].clientConfig.caBundle');
      const before = await authority();
      await leaders.underThefts('shop', () => deploy(present, { auditOnly: false }));
      expect(await authority()).toBe(before);
    },
  );

  test('the uninstall also leaves only the anchor if the Application has no finalizer', async () => {
    const patch = '--patch={"metadata":{"finalizers":null}}';
    await cluster.kubectl('-n', 'argocd', 'patch', 'application/lockwarden', '--type=merge', patch);
    await removeAndExpectOnlyAnchor();
  });
});
