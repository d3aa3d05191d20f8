/** The read API on a real API server, with the permissions of the manifests, real tokens and RBAC for one namespace. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';

import { serveUi } from '../../../../src/extras/live-page/server.ts';
import type { KubeClient } from '../../../../src/kube-client/client.ts';
import { listAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { writeRejectedLogMessage } from '../../../../src/webhook/log/record.ts';
import type { ControlPlane } from '../../../support/audited-plane.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';
import { createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { createCandidate } from '../../support/candidate.ts';
import { objectsWith } from '../../../../tools/render.ts';
import { startAuditedCluster } from '../../support/cluster.ts';
import { getText } from '../../support/https.ts';
import { Applier, kubeconfigOfServiceAccount } from '../../support/manifests.ts';
import { issueToken, publishedBundle, readApi, type Reply } from './reader.ts';
import { bindClusterRole, nameOf } from '../../support/requests.ts';
import { grantsOf, unused, usesIn } from '../../support/permissions.ts';
import {
  onAnyPort,
  runLockwarden,
  startServe,
  untilInCharge,
  type ServeProcess,
} from '../../support/serve-process.ts';

const rejections = '/apis/review/v1/rejections';
const serviceAccount = 'system:serviceaccount:lockwarden-system:lockwarden';
/** LIMIT: kustomize is built once, which takes two minutes on a busy machine. */
const buildTimeoutMs = 600_000;

let controlPlane: ControlPlane;
let client: KubeClient;
let team: TestNamespace;
let other: TestNamespace;
let lockwarden: ServeProcess;
let readPort: number;
let ca: string;
let folder: string;
let installed: readonly JsonObject[];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-read-api-'));
  ({ controlPlane, client } = await startAuditedCluster('read-api', serviceAccount));
  installed = await objectsWith(['read-api']);
  const applier = new Applier(client);
  for (const object of installed) await applier.apply(object);
  [team, other] = (await Promise.all(
    ['team', 'other'].map((name) => createTestNamespace(controlPlane.kubeconfig, name)),
  )) as [TestNamespace, TestNamespace];
  await team.serviceAccount('reader', []);
  await allowReading(team.name, 'reader');
  for (const namespace of [team, other]) await namespace.serviceAccount('candidate');
  lockwarden = await startReplica();
  await untilInCharge(client);
  readPort = Number((await lockwarden.untilLine('read API listening'))['readPort']);
  ca = await publishedBundle(client);
}, buildTimeoutMs);

afterAll(async () => {
  await lockwarden.kill();
  client.close();
  await controlPlane.stop();
  await rm(folder, { recursive: true });
});

async function startReplica(): Promise<ServeProcess> {
  return startServe({
    kubeconfig: await kubeconfigOfServiceAccount(controlPlane, client),
    args: [...onAnyPort, '--read-port=0', '--leader-elect', '--shutdown-grace-period=2s'],
  });
}

/** Lets a ServiceAccount use the read API for its own namespace. */
async function allowReading(namespace: string, name: string): Promise<void> {
  const binding = { name: `${name}-reads`, namespace };
  await bindClusterRole(client, binding, 'lockwarden-review-reader', { name, namespace });
}

const tokenOf = (namespace: string, name: string, audiences: readonly string[]): Promise<string> =>
  issueToken(client, { namespace, name, audiences });

const get = (path: string, token: string | null): Promise<Reply> =>
  readApi({ port: readPort, ca }, path, token);

/** Provokes a rejected takeover of the lock `name`, and returns its log line. */
async function rejectedIn(namespace: TestNamespace, name: string): Promise<JsonObject> {
  const alice = await createCandidate(namespace, 'candidate', 'alice');
  const rogue = await createCandidate(namespace, 'candidate', 'rogue');
  expect(await alice.create(name, 60)).toBeNull();
  // Just after startup the stand-in may still be awake, and lockwarden does not see its rejections.
  await vi.waitFor(async () => {
    const rejection = await rogue.take(name);
    expect(rejection).toMatchObject({ status: 403 });
    expect(rejection?.message).toContain('admission webhook');
  }, 10_000);
  for (const each of [alice, rogue]) each.close();
  return lockwarden.untilLine(writeRejectedLogMessage, (line) => line['name'] === name);
}

test('the API returns the logged record of a rejection, only to readers of its namespace', async () => {
  const line = await rejectedIn(team, 'orders');
  const logKeys = ['level', 'time', 'msg', 'lockNamespace', 'lockName'];
  const record = Object.fromEntries(Object.entries(line).filter(([key]) => !logKeys.includes(key)));
  await rejectedIn(other, 'hidden');
  const token = await tokenOf(team.name, 'reader', ['lockwarden-review']);
  const reply = await get(`${rejections}?namespace=${team.name}`, token);
  expect(reply).toMatchObject({ status: 200, body: { kind: 'RejectionList', items: [record] } });
  expect(listAt(reply.body, 'items')).toHaveLength(1);
  expect(JSON.stringify(reply.body)).not.toContain('hidden');

  for (const query of [`?namespace=${other.name}`, '', '?namespace=kube-system']) {
    const rejected = await get(`${rejections}${query}`, token);
    expect(rejected, query).toMatchObject({ status: 403, body: { kind: 'Status', reason: 'Forbidden' } });
    expect(JSON.stringify(rejected.body)).not.toContain('hidden');
  }
});

test('the API lists the watched locks', async () => {
  const token = await tokenOf(team.name, 'reader', ['lockwarden-review']);
  const { status, body } = await get(`/apis/review/v1/locks?namespace=${team.name}`, token);
  expect(status).toBe(200);
  expect(listAt(body, 'items')).toMatchObject([
    {
      kind: 'Lease',
      namespace: team.name,
      name: 'orders',
      holder: 'alice',
      lease: 'live',
      evidence: 'watched',
      leaseDurationMs: 60_000,
      guarded: true,
      enforcement: 'Deny',
    },
  ]);
});

test('a request needs a valid token with lockwarden’s audience', async () => {
  const path = `${rejections}?namespace=${team.name}`;
  const forServer = await tokenOf(team.name, 'reader', ['https://kubernetes.default.svc']);
  const forAnother = await tokenOf(team.name, 'reader', ['another']);
  const good = await tokenOf(team.name, 'reader', ['lockwarden-review']);
  const [header = '', payload = '', signature = ''] = good.split('.');
  const admin = Buffer.from(
    Buffer.from(payload, 'base64url').toString().replaceAll('reader', 'candidate'),
  ).toString('base64url');
  const before = (await usesIn(controlPlane.auditLog ?? '')).length;
  for (const token of [null, 'garbage', 'a.b.c', forServer, forAnother, `${header}.${admin}.${signature}`])
    expect((await get(path, token)).status, String(token)).toBe(401);
  // None of these tokens causes a TokenReview.
  await sleep(500);
  const since = (await usesIn(controlPlane.auditLog ?? '')).slice(before);
  expect(since.filter(({ resource }) => resource === 'tokenreviews')).toEqual([]);
  expect((await get(path, good)).status).toBe(200);
});

test('the token of a deleted ServiceAccount soon stops working, and its streams end', async () => {
  await team.serviceAccount('leaver', []);
  await allowReading(team.name, 'leaver');
  const token = await tokenOf(team.name, 'leaver', ['lockwarden-review']);
  const path = `${rejections}?namespace=${team.name}`;
  expect((await get(path, token)).status).toBe(200);
  const stream = readStream(`${path}&watch=true`, token);
  await client.request({
    method: 'DELETE',
    path: `/api/v1/namespaces/${team.name}/serviceaccounts/leaver`,
  });
  const lines = await stream;
  expect(lines.at(-1)).toMatchObject({ type: 'ERROR', object: { code: 401 } });
  expect((await get(path, token)).status).toBe(401);
}, 90_000);

/** The lines of a stream, once it has ended. */
async function readStream(path: string, token: string): Promise<readonly JsonObject[]> {
  const headers = { authorization: `Bearer ${token}` };
  const { text } = await getText(`https://127.0.0.1:${readPort}${path}`, { headers, ca });
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as JsonObject);
}

test('`review --live` reads the API as a ServiceAccount, and shows the same as for the log', async () => {
  const live = [
    ...['--live', '--kubeconfig', controlPlane.kubeconfig, '--service-account', 'reader', '-n', team.name],
    ...['--server', `https://127.0.0.1:${readPort}`],
  ];
  const log = join(folder, 'replica.log');
  await writeFile(log, lockwarden.output);
  const fromApi = await runLockwarden(['review', ...live, '-o', 'json']);
  const fromLog = await runLockwarden(['review', log, '-n', team.name, '-o', 'json']);
  expect(fromApi).toMatchObject({ code: 0, stderr: '' });
  // Each source covers its own period.
  const withoutCoverage = (text: string): object => ({ ...(JSON.parse(text) as object), coverage: null });
  expect(withoutCoverage(fromApi.stdout)).toEqual(withoutCoverage(fromLog.stdout));
  const [record] = listAt(JSON.parse(fromApi.stdout), 'rejections');
  const story = await runLockwarden(['review', 'show', textAt(record, 'reviewUid').slice(0, 13), ...live]);
  expect(story).toMatchObject({ code: 0, stderr: '' });
  expect(story.stdout).toContain('rejected, PrematureTakeover');
  const rejected = await runLockwarden([
    'review',
    ...live.slice(0, -4),
    '-n',
    other.name,
    '--service-account',
    `${team.name}/reader`,
    ...live.slice(-2),
  ]);
  expect(rejected).toMatchObject({ code: 1, stdout: '' });
  expect(rejected.stderr).toContain('you cannot list resource "rejections"');
});

test('a reader needs only the ConfigMap with the CA, and not the webhook configuration', async () => {
  const metadata = { name: 'ca-reader', namespace: 'lockwarden-system' };
  const rbac = { apiVersion: 'rbac.authorization.k8s.io/v1', metadata };
  const rules = [
    { apiGroups: [''], resources: ['configmaps'], resourceNames: ['lockwarden-ca'], verbs: ['get'] },
  ];
  const roleRef = { kind: 'Role', name: metadata.name };
  const applier = new Applier(client);
  await applier.apply({ ...rbac, kind: 'Role', rules });
  const config = parse(await readFile(controlPlane.kubeconfig, 'utf8')) as { users: { user: object }[] };
  for (const { user } of config.users) Object.assign(user, { as: 'alex' });
  const kubeconfig = join(folder, 'alex');
  const tokenFile = join(folder, 'token');
  await writeFile(kubeconfig, stringify(config));
  await writeFile(tokenFile, await tokenOf(team.name, 'reader', ['lockwarden-review']));

  const flags = [
    `--kubeconfig=${kubeconfig}`,
    `--token-file=${tokenFile}`,
    `--server=https://127.0.0.1:${readPort}`,
  ];
  const review = () => runLockwarden(['review', '--live', '-n', team.name, ...flags]);
  expect((await review()).stderr).toContain(
    '`get` on `configmaps` with `resourceNames: [lockwarden-ca]`, or give --ca-file',
  );

  await applier.apply({ ...rbac, kind: 'RoleBinding', roleRef, subjects: [{ kind: 'User', name: 'alex' }] });
  await vi.waitFor(async () => {
    const read = await review();
    expect(read, read.stderr).toMatchObject({ code: 0 });
    expect(read.stdout).toContain('PrematureTakeover');
  }, 60_000);
});

test('after its replica has ended, a team finds a rejection by its time, in a saved file and on the page', async () => {
  const { firstSeen, reviewUid } = await rejectedIn(team, 'drained');
  lockwarden.signal('SIGTERM');
  await lockwarden.exit;
  lockwarden = await startReplica();
  const port = Number((await lockwarden.untilLine('read API listening'))['readPort']);
  await lockwarden.untilReady();
  const live = [
    '--live',
    '--kubeconfig',
    controlPlane.kubeconfig,
    '--service-account',
    'reader',
    '-n',
    team.name,
    '--server',
    `https://127.0.0.1:${port}`,
  ];
  const clock = (afterMs: number): string =>
    new Date(Date.parse(String(firstSeen)) + afterMs).toISOString().slice(11);
  const period = ['--since', clock(0), '--until', clock(1)];

  const saved = await runLockwarden(['review', ...live, ...period, '-o', 'json']);
  const expected = { rejections: [{ name: 'drained', reviewUid, count: 1 }], coverage: { complete: false } };
  expect(JSON.parse(saved.stdout), saved.stderr).toMatchObject(expected);
  const file = join(folder, 'night.json');
  await writeFile(file, saved.stdout);
  expect((await runLockwarden(['review', file, '-n', team.name, '-o', 'json'])).stdout).toBe(saved.stdout);
  expect((await runLockwarden(['review', ...live, '-o', 'json'])).stdout).not.toContain('hidden');

  const common = { ...sources, kubeconfig: controlPlane.kubeconfig, namespace: team.name, port: '0' };
  for (const source of [
    { files: [file] },
    { live: true, serviceAccount: 'reader', server: `https://127.0.0.1:${port}` },
  ]) {
    const ui = await serveUi({ ...common, ...source }, fakeIo().io);
    const page = async () => (await fetch(`${ui.url}lease/${team.name}/drained`)).text();
    await vi
      .waitFor(async () => expect(await page()).toContain('PrematureTakeover'), 20_000)
      .finally(() => ui.stop());
  }
});

test('these tests needed exactly the permissions of the manifests', async () => {
  const uses = await usesIn(controlPlane.auditLog ?? '');
  // The canary, and the dry run that tests the limits, are meant to be rejected.
  const rejected = uses
    .filter(({ code, name }) => [401, 403].includes(code) && name !== 'lockwarden-canary')
    .filter(({ message, uri }) => !(message.includes('"limits-check-') && uri.endsWith('?dryRun=All')));
  expect(rejected).toEqual([]);
  const role = installed.find(
    (each) => textAt(each, 'kind') === 'ClusterRole' && nameOf(each) === 'lockwarden-read-api',
  );
  expect(unused(grantsOf(role ?? {}), uses)).toEqual([]);
});
