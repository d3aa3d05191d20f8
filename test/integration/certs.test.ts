/** `lockwarden certs` and `lockwarden status` on a cluster with several replicas. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parse } from 'yaml';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { Namespace } from '../support/kube-client/cluster.ts';
import { ClusterAuthority, configurationPath } from './support/authority.ts';
import { startCluster } from './support/cluster.ts';
import { Load } from './support/load.ts';
import { ReplicaSet } from './support/replica-set.ts';
import { runLockwarden, type Finished } from './support/serve-process.ts';

/** LIMIT: what takes seconds on an idle machine takes ten times that on one that runs everything else too. */
const patience = { timeout: 60_000, interval: 250 };

let controlPlane: ControlPlane;
let client: KubeClient;
let authority: ClusterAuthority;
let replicas: ReplicaSet;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  authority = new ClusterAuthority(client);
  await Namespace.create(client, 'team');
});

afterAll(async () => {
  await (replicas as ReplicaSet | undefined)?.close();
  client.close();
  await controlPlane.stop();
});

const certs = (...args: readonly string[]): Promise<Finished> =>
  runLockwarden(['certs', ...args, `--kubeconfig=${controlPlane.kubeconfig}`]);

/** `lockwarden status`: whether the cluster is protected. */
const protection = (...args: readonly string[]): Promise<Finished> =>
  runLockwarden(['status', ...args, `--kubeconfig=${controlPlane.kubeconfig}`]);

async function status(): Promise<JsonObject> {
  return JSON.parse((await certs('status', '-o', 'json')).stdout) as JsonObject;
}

test('without lockwarden, `certs status` and `certs rotate` say so and exit with 1', async () => {
  const shown = await certs('status');
  expect(shown.code).toBe(1);
  expect(shown.stdout).toContain('The namespace `lockwarden-system` does not exist');
  const requested = await certs('rotate');
  expect(requested).toMatchObject({ code: 1, stdout: '' });
  expect(requested.stderr).toMatch(/^lockwarden: the namespace `lockwarden-system` does not exist: .*\n$/);
});

test('without lockwarden `status` says that the cluster is not protected', async () => {
  const { code, stdout } = await protection();
  expect(code).toBe(1);
  expect(stdout).toMatch(/^Not protected: lockwarden is not installed.*`lockwarden-system` does not exist/s);
});

test('with replicas, the status is healthy in every format', { timeout: 120_000 }, async () => {
  replicas = await ReplicaSet.create({
    kubeconfig: controlPlane.kubeconfig,
    client,
    args: ['--publish-dwell=1s', '--retire-after=1s'],
  });
  await replicas.start(2);
  await replicas.untilReady();
  await authority.untilRegistered();
  await vi.waitFor(
    async () =>
      expect(await status()).toMatchObject({ ok: true, findings: [], rotation: { phase: 'Stable' } }),
    patience,
  );
  const table = await certs('status');
  expect(table.code).toBe(0);
  expect(table.stdout).toContain('The certificates are in order.');
  expect(table.stdout.trimEnd().split('\n')).toHaveLength(3);
  const yaml = parse((await certs('status', '-o', 'yaml')).stdout) as JsonObject;
  expect(yaml).toMatchObject({ ok: true, source: 'own' });
  for (const { name } of replicas.replicas)
    expect(yaml['replicas']).toContainEqual(expect.objectContaining({ name }));
  expect(listAt(yaml, 'replicas')).toHaveLength(2);
  expect(listAt(yaml, 'replicas')).toContainEqual(expect.objectContaining({ leads: true, isInSecret: true }));
});

test('`status --wait` exits with 0 once an API server calls lockwarden', { timeout: 120_000 }, async () => {
  const { code, stdout } = await protection('--wait', '-o', 'json');
  const read = JSON.parse(stdout) as JsonObject;
  expect(read).toMatchObject({ protected: true, why: null, certificates: { ok: true }, invalidPolicies: [] });
  expect(listAt(read, 'replicas')).toHaveLength(2);
  expect(code).toBe(0);
});

test(
  '`certs rotate --wait` reports each step for a new leaf and a new CA, and no call fails',
  { timeout: 180_000 },
  async () => {
    const load = new Load(client, 'team', { workers: 2, pauseMs: 20 });
    const before = [await authority.leaf(), await authority.text('ca.crt')];
    const leaf = await certs('rotate', 'leaf', '--wait', '--timeout=60s');
    expect(leaf).toMatchObject({ code: 0, stderr: '' });
    expect(leaf.stdout).toMatch(/^asked for a new leaf: replica-\d+ is the leader and will issue it$/m);
    expect(leaf.stdout).toMatch(/^renewed: /m);
    expect(await authority.leaf()).not.toBe(before[0]);
    const renewed = await certs('rotate', '--wait', '--timeout=90s');
    expect(renewed).toMatchObject({ code: 0, stderr: '' });
    const done = renewed.stdout.split('\n').flatMap((line) => /^(\w+): /.exec(line)?.[1] ?? []);
    expect(done).toEqual(['prepared', 'published', 'switched', 'confirmed']);
    expect(await authority.text('ca.crt')).not.toBe(before[1]);
    await load.stop();
    expect(load.failures).toEqual([]);
  },
);

test(
  'without replicas, the status shows the problems, and a rotation says what it waits for',
  { timeout: 120_000 },
  async () => {
    for (const { name } of replicas.replicas) await replicas.kill(name);
    await vi.waitFor(async () => {
      const { code, stdout } = await protection();
      expect(code).toBe(1);
      expect(stdout).toMatch(/^Not protected: /);
    }, patience);
    const requested = await certs('rotate', '--wait', '--timeout=1s');
    expect(requested.code).toBe(1);
    expect(requested.stderr).toMatch(
      /^lockwarden: the new authority is not confirmed within 1s: it waits for .*\n$/,
    );
    const { body } = await client.request({ method: 'GET', path: configurationPath });
    const webhooks = listAt(body, 'webhooks').map((each) => ({
      ...(each as JsonObject),
      clientConfig: { ...objectAt(each, 'clientConfig'), caBundle: '' },
    }));
    await client.request({
      method: 'PUT',
      path: configurationPath,
      body: { ...(body as JsonObject), webhooks },
    });
    await vi.waitFor(async () => {
      const { ok, findings, rotation } = await status();
      expect({ ok, asked: objectAt({ rotation }, 'rotation')['asked'] }).toEqual({
        ok: false,
        asked: 'authority',
      });
      const text = JSON.stringify(findings);
      for (const part of ['trusts no authority', 'no replica has reported']) {
        expect(text).toContain(part);
      }
    }, patience);
  },
);

test('invalid arguments are rejected with the allowed choices', async () => {
  const wrong = await certs('rotate', 'everything');
  expect(wrong).toMatchObject({
    code: 2,
    stderr:
      "error: command-argument value 'everything' is invalid for argument 'what'. Allowed choices are authority, leaf.\n" +
      '(see `lockwarden certs rotate --help`)\n',
  });
  expect((await certs('status', '-o', 'xml')).code).toBe(2);
});
