/** End to end: while lockwarden is dead or frozen, the stand-in in the API server protects the locks. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import type { KubeError } from '../../src/kube-client/errors.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { failureOf, withSpec } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { createOwnNamespace } from './support/requests.ts';
import { runLockwarden, startServe, untilCalled, type ServeProcess } from './support/serve-process.ts';

/** LIMIT: the heartbeat lasts ten seconds, and a busy machine adds to that. */
const patience = { timeout: 90_000, interval: 250 };
const standInMessage = 'lockwarden is down';
const webhookMessage = 'leases.lockwarden.dev" denied the request';

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
let lockwarden: ServeProcess;
let alice: Candidate;
let bob: Candidate;
let locks = 0;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'stand-in');
  await createOwnNamespace(client);
  await namespace.serviceAccount('candidate');
  alice = await createCandidate(namespace, 'candidate', 'alice');
  bob = await createCandidate(namespace, 'candidate', 'bob');
  lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
  await untilCalled(client);
  await lockwarden.untilLine('switch asleep');
  await lockwarden.untilLine('switch written');
});

afterAll(async () => {
  await lockwarden.kill();
  for (const each of [alice, bob]) each.close();
  client.close();
  await controlPlane.stop();
});

/** Lets `bob` take a lock that `alice` has just acquired for a minute. Returns the rejection, or null. */
async function theft(): Promise<KubeError | null> {
  locks += 1;
  const name = `lock-${locks}`;
  expect(await alice.create(name, 60)).toBeNull();
  return bob.take(name);
}

/** Repeats thefts until one is rejected with `message`. Returns the elapsed time and how many passed. */
async function untilRejected(message: string): Promise<{ readonly tookMs: number; readonly passed: number }> {
  const beganAt = performance.now();
  let passed = 0;
  await vi.waitFor(async () => {
    const failure = await theft();
    if (failure === null) passed += 1;
    expect(failure?.message).toContain(message);
  }, patience);
  return { tookMs: performance.now() - beganAt, passed };
}

/** What protects a new lock while lockwarden is down, according to `explain`. */
async function explained(): Promise<string> {
  const result = await runLockwarden([
    'explain',
    'lease/any',
    '-n',
    namespace.name,
    '-o',
    'json',
    `--kubeconfig=${controlPlane.kubeconfig}`,
  ]);
  expect(result, result.stderr).toMatchObject({ code: 0 });
  return (JSON.parse(result.stdout) as { whileDown: string }).whileDown;
}

test('while lockwarden runs, the webhook rejects, and `explain` names the stand-in as the fallback', async () => {
  for (let attempt = 0; attempt < 40; attempt += 1) {
    expect((await theft())?.message).toContain(webhookMessage);
    await sleep(50);
  }
  expect(await explained()).toBe('Switch');
});

test('after a kill, the stand-in rejects thefts and allows legitimate writes', async () => {
  expect(await alice.create('due', 2)).toBeNull();
  await lockwarden.kill();
  const { tookMs, passed } = await untilRejected(standInMessage);
  console.log(
    `stand-in: awake ${(tookMs / 1_000).toFixed(1)} s after kill -9; ${passed} thefts passed before`,
  );
  expect(passed).toBe(0);
  expect(await bob.take('due')).toBeNull();
  const released = { holderIdentity: '', leaseDurationSeconds: 1 };
  expect(
    await failureOf(bob.locks.put('leases', 'due', (object) => withSpec(object, released), 'elector')),
  ).toBeNull();
  expect(await alice.take('due')).toBeNull();
  expect(await alice.renew('due')).toBeNull();
});

test('after a restart, the webhook rejects again, and the outage is logged', async () => {
  // A legitimate takeover during the outage.
  expect(await alice.create('meanwhile', 1)).toBeNull();
  await sleep(2_500);
  expect(await bob.take('meanwhile')).toBeNull();
  lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
  await untilCalled(client);
  const { seconds, locks: acquired } = await lockwarden.untilLine('switch stood watch');
  expect(seconds).toBeGreaterThan(0);
  expect(JSON.stringify(acquired)).toContain('meanwhile');
  expect((await theft())?.message).toContain(webhookMessage);
});

test('while lockwarden is frozen, the stand-in rejects thefts', async () => {
  lockwarden.signal('SIGSTOP');
  const { tookMs, passed } = await untilRejected(standInMessage);
  console.log(
    `stand-in: awake ${(tookMs / 1_000).toFixed(1)} s after SIGSTOP; ${passed} thefts passed before`,
  );
  lockwarden.signal('SIGCONT');
  expect(passed).toBe(0);
  await untilRejected(webhookMessage);
});

test('after a graceful shutdown of a standalone process, nothing rejects', async () => {
  lockwarden.signal('SIGTERM');
  expect(await lockwarden.exit).toMatchObject({ code: 0 });
  await vi.waitFor(async () => expect(await theft()).toBeNull(), patience);
  expect(await explained()).toBe('Nothing');
});
