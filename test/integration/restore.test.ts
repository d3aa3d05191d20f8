/** etcd is restored from a backup while lockwarden remembers later writes. Elections continue and are protected again. */
import { cp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { objectAt, textAt } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import type { CandidateProcess } from '../../src/sandbox/candidate-process.ts';
import { Namespace } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { minorVersion } from './support/binaries.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { startElector } from './support/pod-elector.ts';
import { Replica } from './support/in-process-replicas.ts';
import { startServe, untilInCharge, type ServeProcess } from './support/serve-process.ts';

const restored = 'etcd was restored from a backup';
/** LIMIT: more writes than all clients make while the API server starts and watches reconnect. */
const lostWrites = 500;
const patience = { timeout: 30_000, interval: 50 };

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
let lockwarden: ServeProcess;
let leader: CandidateProcess;
let a: Candidate;
let b: Candidate;

beforeAll(() => start());
afterAll(stop);

async function start(apiserverFlags: readonly string[] = []): Promise<void> {
  ({ controlPlane, client } = await startCluster({ apiserverFlags }));
  await Namespace.create(client, 'lockwarden-system');
  lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'restore');
  await namespace.serviceAccount('candidate');
  a = await createCandidate(namespace, 'candidate', 'a-0');
  b = await createCandidate(namespace, 'candidate', 'b-0');
  await lockwarden.untilReady();
  await untilInCharge(client);
  // Long enough to lead through the outage.
  const times = { leaseDurationMs: 90_000, renewDeadlineMs: 80_000, retryPeriodMs: 500 };
  leader = await startElector(namespace, 'elected', 'leader-0', times);
  await leader.until('started-leading');
}

async function stop(): Promise<void> {
  await leader.kill();
  await lockwarden.kill();
  for (const each of [a, b, client]) each.close();
  await controlPlane.stop();
}

const folder = (name: string): string => join(dirname(controlPlane.kubeconfig), name);

/** etcd is only paused. A restart would interrupt the API server's watches, and lockwarden could miss the next writes. */
async function backUp(): Promise<void> {
  controlPlane.etcd.pause();
  await cp(folder('etcd'), folder('backup'), { recursive: true });
  controlPlane.etcd.resume();
}

async function restore(): Promise<void> {
  await controlPlane.etcd.stop();
  await rm(folder('etcd'), { recursive: true });
  await cp(folder('backup'), folder('etcd'), { recursive: true });
  await controlPlane.etcd.start();
}

const specOf = async (lock: string): Promise<ReturnType<typeof objectAt>> =>
  objectAt(await a.locks.get('leases', lock), 'spec');

/** Resolves once the leader has renewed its Lease after this moment. */
async function untilLeaderRenews(): Promise<void> {
  const since = new Date().toISOString();
  await vi.waitFor(async () => {
    const { holderIdentity, renewTime } = await specOf('elected');
    expect(holderIdentity).toBe(leader.identity);
    expect(String(renewTime) > since, `renewed at ${String(renewTime)}, not since ${since}`).toBe(true);
  }, patience);
}

test('elections continue, and only premature takeovers are rejected', { timeout: 180_000 }, async () => {
  const other = new Replica(client, 'lockwarden-system');
  await other.start();
  expect(await a.create('kept', 600)).toBeNull();
  await other.untilReceived('kept');
  await backUp();

  // Only lockwarden will remember these writes: a theft by deletion, and a change of holder.
  expect(await a.create('deleted', 600)).toBeNull();
  await other.untilReceived('deleted');
  await b.locks.delete('leases', 'deleted');
  expect(await b.create('deleted', 600)).toMatchObject({ status: 403 });
  for (let i = 0; i < lostWrites; i += 1) await a.locks.post('configmaps', `lost-${i}`);
  // After the lost writes: each watch notices the restore by its own last version, and no bookmark comes in so short a time.
  expect(await a.create('new', 600)).toBeNull();
  await other.untilReceived('new');
  const { length: rejectedBefore } = lockwarden.rejections();

  await controlPlane.apiserver.stop();
  await restore();
  await controlPlane.apiserver.start();
  await untilLeaderRenews();
  await lockwarden.untilLine(restored, ({ path }) => path === '/apis/coordination.k8s.io/v1/leases');
  await lockwarden.untilLine(restored, ({ path }) => /namespaces.*configmaps$/.test(String(path)));
  await lockwarden.untilMetric('lockwarden_watch_connected', { kind: 'Lease' }, (value) => value === 1);

  expect(await b.create('deleted', 5)).toBeNull();
  expect(await b.create('new', 600)).toBeNull();
  expect(await a.renew('kept')).toBeNull();
  expect(lockwarden.rejections()).toHaveLength(rejectedBefore);
  expect(await a.take('deleted')).toMatchObject({ status: 403 });

  // New facts reach other replicas, although their versions are lower than earlier ones.
  const version = Number(textAt(objectAt(await b.locks.get('leases', 'new'), 'metadata'), 'resourceVersion'));
  await other.untilReceived('new', ({ holderPodFacts }) =>
    holderPodFacts.some((each) => each.version === version),
  );

  expect(await b.take('kept')).toMatchObject({ status: 403 });
  await sleep(5_000);
  expect(await a.take('deleted')).toBeNull();
  expect(leader.events.filter(({ event }) => event === 'stopped-leading')).toEqual([]);
  await other.stop();
});

test('legitimate writes pass if the API server was not restarted', { timeout: 120_000 }, async () => {
  // By default, 1.38 would go on reading each Lease from its outdated cache. No election works then, with or without lockwarden.
  if (minorVersion >= 38) {
    await stop();
    await start(['--feature-gates=ConsistentGetFromCache=false']);
  }
  expect(await a.create('held', 600)).toBeNull();
  await backUp();
  for (let i = 0; i < lostWrites; i += 1) await a.locks.post('configmaps', `lost-again-${i}`);
  const { length: rejectedBefore } = lockwarden.rejections();
  await restore();
  await untilLeaderRenews();
  expect(await a.renew('held')).toBeNull();
  expect(await b.create('free', 600)).toBeNull();
  expect(lockwarden.rejections()).toHaveLength(rejectedBefore);
  expect(await b.take('held')).toMatchObject({ status: 403 });
  expect(await a.take('free')).toMatchObject({ status: 403 });
});
