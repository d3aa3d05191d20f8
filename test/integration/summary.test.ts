/** A week of audit-only in a minute, on a real API server and with the permissions of the manifests: the evidence outlives the replicas. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { objectPath } from '../../src/kube-client/paths.ts';
import type { JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../support/audited-plane.ts';
import { parseSummary, summaryConfigMapRef } from '../../src/features/summary/summary.ts';
import { objectsIn } from '../../tools/render.ts';
import { failureOf, microTime, Namespace, withSpec } from '../support/kube-client/cluster.ts';
import { read } from '../project/style/tree.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { startCluster } from './support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { ReplicaSet } from './support/replica-set.ts';
import { clientFor, getObject, mergePatch, ownNamespace } from './support/requests.ts';
import { runLockwarden } from './support/serve-process.ts';

const patience = { timeout: 60_000, interval: 200 };
const timeout = 300_000;

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet;
let namespace: TestNamespace;
/** Two users without pods, as the commands of two people are. */
const people = new Map<string, Namespace>();
const clients: KubeClient[] = [];

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster({ audit: true }));
  for (const object of objectsIn(read('manifests/install.yaml')))
    await vi.waitFor(() => apply(object), patience);
  await setEnforcement('Audit');
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'summary');
  for (const name of ['one', 'two']) {
    await namespace.serviceAccount(name);
    const own = clientFor((await namespace.unbound(name)).kubeconfig);
    clients.push(own);
    people.set(name, new Namespace(own, namespace.name));
  }
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  replicas = await ReplicaSet.create({ kubeconfig, client, withNamespace: false });
  await startReplicas(2);
}, timeout);

afterAll(async () => {
  await replicas.close();
  for (const each of [client, ...clients]) each.close();
  await controlPlane.stop();
});

const apply = (object: JsonObject): Promise<unknown> => new Applier(client).apply(object);
const summary = async () =>
  parseSummary(await getObject(client, objectPath(summaryConfigMapRef(ownNamespace))));
const lockwarden = (...args: string[]) => runLockwarden([...args, `--kubeconfig=${controlPlane.kubeconfig}`]);

function setEnforcement(value: string | null): Promise<void> {
  const labels = { 'lockwarden.dev/enforcement': value };
  return mergePatch(client, `/api/v1/namespaces/${ownNamespace}`, { metadata: { labels } });
}

async function startReplicas(count: number): Promise<void> {
  const names = (await replicas.start(count)).map(({ name }) => name);
  await replicas.untilReady();
  await vi.waitFor(async () => {
    const watching = (await summary())?.runs.filter(({ isWatching }) => isWatching);
    expect(watching?.map(({ replica }) => replica)).toEqual(expect.arrayContaining(names));
  }, patience);
}

function record(holderIdentity: string, leaseTransitions: number): JsonObject {
  const now = microTime();
  return { holderIdentity, leaseDurationSeconds: 3_600, acquireTime: now, renewTime: now, leaseTransitions };
}

let takeovers = 0;

/** Resolves to the status of the answer. */
async function take(
  person: string,
  lock: string,
  prefix = `${person} on laptop, process `,
  manager?: string,
): Promise<number | null> {
  takeovers += 1;
  const spec = record(`${prefix}${takeovers}`, takeovers);
  const write = people.get(person)!.put('leases', lock, (object) => withSpec(object, spec), manager);
  return (await failureOf(write))?.status ?? 200;
}

async function reviewed(...flags: string[]): Promise<{ code: number | null; report: JsonObject }> {
  const { code, stdout } = await lockwarden(
    'review',
    '--cluster',
    '-n',
    namespace.name,
    '-o',
    'json',
    ...flags,
  );
  return { code, report: JSON.parse(stdout) as JsonObject };
}

test('counts stay right while all replicas are replaced, and no log is left', { timeout }, async () => {
  await people.get('one')!.post('leases', 'deployment', { spec: record('one on laptop, process 0', 0) });
  for (const { name } of replicas.replicas) {
    for (let count = 0; count < 3; count += 1) expect(await take('one', 'deployment')).toBe(200);
    await startReplicas(1);
    expect(await replicas.end(name)).toBe(0);
  }
  await vi.waitFor(async () => {
    const { code, report } = await reviewed('--since=7d', '--fail-on=Audit');
    expect(code).toBe(3);
    expect(report['rejections']).toMatchObject(
      [1, 2, 3, 4, 5, 6].map((process) => ({
        reason: 'PrematureTakeover',
        enforcement: 'Audit',
        wouldBeHolder: `one on laptop, process ${process}`,
        count: 1,
      })),
    );
    // Before the installation, and since the last save: there is no kubelet to read logs from.
    expect(report['coverage']).toMatchObject({ gaps: [{ cause: 'NoRecord' }, { cause: 'NotSaved' }] });
  }, patience);
  expect((await reviewed('--since=7d', '--fail-on=Deny')).code).toBe(1);
});

test('the printed policy lets this writer pass on this lock, and nothing else', { timeout }, async () => {
  const { code, report } = await reviewed('--may-enforce');
  expect([code, report]).toMatchObject([3, { answer: 'no', changesJudged: 7, refused: [{ count: 6 }] }]);
  await people.get('one')!.post('leases', 'other', { spec: record('somebody', 0) });
  await setEnforcement(null);
  await vi.waitFor(async () => {
    expect([await take('one', 'other'), await take('one', 'deployment')]).toEqual([403, 403]);
  }, patience);

  const [{ reviewUid }] = report['refused'] as [{ reviewUid: string }];
  const shown = await lockwarden('review', 'show', reviewUid, '--cluster', '-o', 'policies');
  // The writer is a candidate, so only the question about one takeover gives a policy.
  expect(report['policies']).toBe('');
  for (const policy of objectsIn(shown.stdout)) await apply(policy);
  await vi.waitFor(async () => expect(await take('one', 'deployment')).toBe(200), patience);
  expect([await take('two', 'deployment'), await take('one', 'other')]).toEqual([403, 403]);
});

test('preflight’s policy for an audit log exempts an operator, and not the holder', { timeout }, async () => {
  const spec = { match: { names: ['audited'] }, enforcement: 'Audit' };
  const metadata = { name: 'for-a-moment', namespace: namespace.name };
  const auditOnly = { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'LockPolicy', metadata, spec };
  // Any other program without a pod could be a candidate in another cluster.
  const move = () => take('two', 'audited', 'db-', 'kubectl-replace');
  await people.get('one')!.post('leases', 'audited', { spec: record('db-0', 0) });
  await apply(auditOnly);
  await vi.waitFor(async () => expect(await move()).toBe(200), patience);
  await new Applier(client).delete(auditOnly);
  await vi.waitFor(async () => expect(await move()).toBe(403), patience);

  const log = ['--audit-log', controlPlane.auditLog ?? '', '-n', namespace.name];
  const { stdout } = await runLockwarden(['preflight', ...log, '-o', 'json']);
  const { suggestedPolicies } = JSON.parse(stdout) as { suggestedPolicies: string };
  for (const policy of objectsIn(suggestedPolicies)) await apply(policy);
  await vi.waitFor(async () => expect(await move()).toBe(200), patience);
  expect(await take('one', 'audited')).toBe(403);
});
