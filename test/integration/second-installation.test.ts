/** An installation after one that was removed with its anchor. Before Kubernetes 1.38, the API server's view of Leases is then frozen. */
// @module-tag trial
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { lockLocation } from '../../src/kube-client/lock-resources.ts';
import { objectPath } from '../../src/kube-client/paths.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { objectAt } from '../../src/general/json.ts';
import { readFrozenViews } from '../../src/webhook/heartbeat/frozen-view.ts';
import { heartbeatLeaseName } from '../../src/webhook/heartbeat/heartbeat-record.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { minorVersion } from './support/binaries.ts';
import { startCluster } from './support/cluster.ts';
import { createOwnNamespace, ownNamespace } from './support/requests.ts';
import { runLockwarden, startServe, type ServeProcess } from './support/serve-process.ts';

const patience = { timeout: 60_000, interval: 250 };
const slow = { timeout: 180_000 };
const found = 'an API server has a frozen view of Leases';
const byWebhook = 'leases.lockwarden.dev" denied the request';
const heartbeatPath = objectPath(
  lockLocation({ kind: 'Lease', namespace: ownNamespace, name: heartbeatLeaseName }),
);

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
let lockwarden: ServeProcess;
let alice: Candidate;
let bob: Candidate;
let locks = 0;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'again');
  await createOwnNamespace(client);
  await namespace.serviceAccount('candidate');
  alice = await createCandidate(namespace, 'candidate', 'alice');
  bob = await createCandidate(namespace, 'candidate', 'bob');
  await install();
});

afterAll(async () => {
  await lockwarden.kill();
  for (const each of [alice, bob, client]) each.close();
  await controlPlane.stop();
});

async function install(): Promise<void> {
  lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
  await lockwarden.untilLine('canary proven');
}

/** Removes all admission policies, and waits until the API server has noticed. */
async function uninstall({ withHeartbeat }: { readonly withHeartbeat: boolean }): Promise<void> {
  await lockwarden.untilLine('switch written');
  await sleep(2_000);
  lockwarden.signal('SIGTERM');
  await lockwarden.exit;
  if (withHeartbeat)
    await vi.waitFor(() => client.request({ method: 'DELETE', path: heartbeatPath }), patience);
  for (const plural of ['validatingadmissionpolicybindings', 'validatingadmissionpolicies'])
    await client.request({ method: 'DELETE', path: `/apis/admissionregistration.k8s.io/v1/${plural}` });
  await sleep(3_000);
}

/** The API server's answer to the theft of a new lock. */
async function theft(): Promise<string> {
  locks += 1;
  expect(await alice.create(`lock-${locks}`, 600)).toBeNull();
  return (await bob.take(`lock-${locks}`))?.message ?? 'passed';
}

const untilTheft = (answer: string) =>
  vi.waitFor(async () => expect(await theft()).toContain(answer), patience);

async function noted(): Promise<unknown> {
  return readFrozenViews(objectAt(await client.request({ method: 'GET', path: heartbeatPath }), 'body'));
}

async function run(...args: readonly string[]): Promise<string> {
  return (await runLockwarden([...args, `--kubeconfig=${controlPlane.kubeconfig}`])).stdout;
}

async function whileDown(): Promise<unknown> {
  const explained: unknown = JSON.parse(await run('explain', 'lease/any', '-n', namespace.name, '-o=json'));
  return objectAt(explained)['whileDown'];
}

/** From 1.36 on, the mutating anchor of a standalone process keeps the view alive. */
const mayFreeze = minorVersion < 36;

test.runIf(mayFreeze)(
  'with an old heartbeat in view, the webhook decides, and `status` says what is lost',
  slow,
  async () => {
    await uninstall({ withHeartbeat: false });
    await install();
    await lockwarden.untilLine(found);
    await untilTheft(byWebhook);
    await lockwarden.untilLine('lock write rejected');
    expect(await noted()).toEqual([expect.stringMatching(/Z$/)]);
    expect(await run('status')).toMatch(/frozen[^]*fences/);
    expect(await whileDown()).toBe('Nothing');
  },
);

test.runIf(mayFreeze)(
  'after a restart of the API server, the stand-in is back without lockwarden',
  slow,
  async () => {
    await lockwarden.kill();
    await controlPlane.apiserver.stop();
    await controlPlane.apiserver.start();
    await untilTheft('lockwarden is down');
  },
);

test.runIf(mayFreeze)('the next leader ends the finding', slow, async () => {
  await install();
  await vi.waitFor(async () => expect(await noted()).toEqual([]), patience);
  expect(await run('status')).not.toContain('frozen');
  expect(await run('status', '--wait')).toMatch(/^Stand-in +ready/m);
  expect(await whileDown()).toBe('Switch');
});

test.runIf(mayFreeze)(
  'with no heartbeat in view, nothing claims that the stand-in protects',
  slow,
  async () => {
    await uninstall({ withHeartbeat: true });
    await install();
    await lockwarden.untilLine('switch written');
    expect(await run('status')).toMatch(/^Stand-in +not known yet/m);
    expect(await run('status', '--wait')).toMatch(/^Stand-in +lost/m);
    expect(await noted()).toEqual([null]);
    expect(await theft()).toContain(byWebhook);
    await lockwarden.kill();
    expect(await whileDown()).toBe('Nothing');
  },
);
