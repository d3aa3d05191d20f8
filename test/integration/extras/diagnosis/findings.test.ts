/** The findings that warn of a failing election, with client-go's electors. Each case runs beside its nearest healthy one. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test } from 'vitest';

import type { KubeClient } from '../../../../src/kube-client/client.ts';
import { runLocksCommand, type LocksCommandOptions } from '../../../../src/commands/locks/locks.ts';
import { runPreflightCommand } from '../../../../src/extras/preflight/preflight/preflight.ts';
import type { LockRow } from '../../../../src/inspect/cluster/rows/lock-rows.ts';
import { textAt } from '../../../../src/general/json.ts';
import { formatRfc3339Seconds } from '../../../../src/text/print/words.ts';
import type { ControlPlane } from '../../../../src/sandbox/control-plane.ts';
import type { CandidateOptions } from '../../../../src/sandbox/candidate-process.ts';
import { resultOf, testIo } from '../../../support/commands/io.ts';
import { createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { issueServingCertificate } from '../../../support/serving-certificate.ts';
import { startCluster } from '../../support/cluster.ts';
import { startInProcessServer, type InProcessServer } from '../../support/in-process-server.ts';
import { ElectorGroup, releasing, untilRenewed } from '../../support/pod-elector.ts';
import { configurationsPath, mergePatch } from '../../support/requests.ts';
import { createCandidate } from '../../support/candidate.ts';

/** LIMIT: no delay on a busy machine takes half of this lease. */
const patient = { leaseDurationMs: 20_000, renewDeadlineMs: 18_000, retryPeriodMs: 1_000 };
const polling = { timeout: 120_000, interval: 1_000 };

const risks = {
  'hooked-closed': ['webhook'],
  'hooked-slow': ['webhook'],
  paused: ['near-miss'],
  released: ['no-candidate'],

  rollout: ['stuck-rollout'],
  twins: ['shared-identity'],
};
const expected = { ...risks, task: ['abandoned'], uninstalled: ['abandoned'] };

let controlPlane: ControlPlane;
let admin: KubeClient;
let namespace: TestNamespace;
let server: InProcessServer;
let webhook: Server;
let electors: ElectorGroup;
/** The locks about which the API server has called the other webhook. */
const intercepted = new Set<string>();

beforeAll(async () => {
  ({ controlPlane, client: admin } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'findings');
  await namespace.serviceAccount('candidate');
  electors = new ElectorGroup(namespace);
  server = await startInProcessServer(controlPlane.kubeconfig);
  await registerWebhook();
});

afterAll(async () => {
  await electors.killAll();
  await server.stop();
  admin.close();
  await controlPlane.stop();
  webhook.close();
});

/** A webhook that allows everything. Each of its entries is for the lock of the same name. */
async function registerWebhook(): Promise<void> {
  const times = { nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
  const { certPem, keyPem, caPem } = await issueServingCertificate({ hosts: ['127.0.0.1'], ...times });
  webhook = createServer({ cert: certPem, key: keyPem }, (request, response) => {
    void json(request).then((review) => {
      intercepted.add(textAt(review, 'request', 'name'));
      const answer = { uid: textAt(review, 'request', 'uid'), allowed: true };
      response.setHeader('content-type', 'application/json');
      response.end(
        JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response: answer }),
      );
    });
  }).listen(0, '127.0.0.1');
  await once(webhook, 'listening');
  const url = `https://127.0.0.1:${(webhook.address() as AddressInfo).port}`;
  const entry = (lock: string, failurePolicy: string, timeoutSeconds: number, resource = '*'): object => ({
    name: `${lock}.example.com`,
    clientConfig: { url, caBundle: Buffer.from(caPem).toString('base64') },
    rules: [{ operations: ['UPDATE'], apiGroups: ['*'], apiVersions: ['*'], resources: [resource] }],
    matchConditions: [{ name: 'lock', expression: `request.name == "${lock}"` }],
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    failurePolicy,
    timeoutSeconds,
  });
  const webhooks = [
    entry('hooked-closed', 'Fail', 5, 'leases/*'),
    entry('hooked-slow', 'Ignore', 10),
    entry('hooked-quick', 'Ignore', 3),
    entry('hooked-elsewhere', 'Fail', 5, '*/status'),
  ];
  await admin.request({
    method: 'POST',
    path: configurationsPath,
    body: { metadata: { name: 'other' }, webhooks },
  });
}

async function lead(lock: string, identity = `${lock}-0`, options: Partial<CandidateOptions> = {}) {
  const elector = await electors.start(lock, identity, { ...patient, ...options });
  await elector.until('started-leading');
  return elector;
}

/** Does what a ReplicaSet and a kubelet would: the pod gets its owner, and has run for five minutes. */
async function runPod(name: string, deployment: string, hash: string, ready: boolean): Promise<void> {
  const path = `/api/v1/namespaces/${namespace.name}/pods/${name}`;
  const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: `${deployment}-${hash}`, uid: hash };
  const metadata = {
    labels: { 'pod-template-hash': hash },
    ownerReferences: [{ ...owner, controller: true }],
  };
  await mergePatch(admin, path, { metadata });
  const state = { running: { startedAt: formatRfc3339Seconds(Date.now() - 300_000) } };
  const container = { name: 'candidate', image: 'candidate', imageID: '', restartCount: 0, started: true };
  const status = { phase: 'Running', containerStatuses: [{ ...container, ready, state }] };
  await mergePatch(admin, `${path}/status`, { status });
}

async function pause(lock: string, ms: number): Promise<void> {
  const elector = await lead(lock);
  elector.pause();
  await delay(ms);
  elector.resume();
}

async function secondCandidate(lock: string, identity: string): Promise<void> {
  await lead(lock);
  await delay(6_200);
  await electors.start(lock, `${lock}-1`, { ...patient, identity });
}

/** The process releases its lock. Its pod goes on running, is deleted, or is replaced by one that does not stand. */
async function release(lock: string, pod: 'runs' | 'deleted' | 'replaced'): Promise<void> {
  const name = `${lock}-0`;
  const elector = await lead(lock, name, releasing);
  await runPod(name, lock, 'a', true);
  if (pod === 'replaced') {
    (await createCandidate(namespace, 'candidate', `${lock}-1`)).close();
    await runPod(`${lock}-1`, lock, 'a', true);
  }
  await untilRenewed(namespace, lock);
  if (pod !== 'runs')
    await admin.request({ method: 'DELETE', path: `/api/v1/namespaces/${namespace.name}/pods/${name}` });
  await elector.stop();
  const lease = { namespace: namespace.name, name: lock };
  const { spec } = await namespace.admin.coordination.readNamespacedLease(lease);
  expect(spec?.holderIdentity, `the holder of ${lock} after its release`).toBe('');
}

async function rollOut(lock: string, isNewPodReady: boolean): Promise<void> {
  await lead(lock);
  await runPod(`${lock}-0`, lock, 'old', true);
  await (await electors.start(lock, `${lock}-1`, patient)).untilFollowing(`${lock}-0`);
  await runPod(`${lock}-1`, lock, 'new', isNewPodReady);
}

/** The codes of the locks that have findings. A later row of a lock replaces an earlier one. */
function codesIn(rows: readonly Pick<LockRow, 'name' | 'findings'>[]): object {
  const latest = new Map(rows.map(({ name, findings }) => [name, findings.map(({ code }) => code)]));
  return Object.fromEntries([...latest].filter(([, codes]) => codes.length > 0));
}

function rowsIn(text: string): readonly LockRow[] {
  return (JSON.parse(text) as { locks: LockRow[] }).locks;
}

test('`locks` and `preflight` find each risk, and none in the healthy cases', async () => {
  const common = { kubeconfig: controlPlane.kubeconfig, namespace: namespace.name, output: 'json' } as const;
  const lockwardenNamespace = 'lockwarden-system';
  const options: LocksCommandOptions = {
    ...common,
    lockwardenNamespace,
    allNamespaces: false,
    watch: false,
    sortBy: 'name',
  };
  const stop = Promise.withResolvers<undefined>();
  const interrupted = () => stop.promise;
  const watch = testIo({ interrupted });
  const watched = runLocksCommand({ ...options, watch: true }, watch);
  const report = resultOf((io) => runPreflightCommand({ ...common, lockwardenNamespace, for: '10m' }, io), {
    interrupted,
  });
  try {
    await Promise.all([
      ...['closed', 'slow', 'quick', 'elsewhere'].map((each) => lead(`hooked-${each}`)),
      pause('paused', 12_000),
      pause('paused-briefly', 3_000),
      secondCandidate('twins', 'twins-0'),
      secondCandidate('rivals', 'rivals-1'),
      release('released', 'replaced'),
      release('task', 'runs'),
      release('uninstalled', 'deleted'),
      rollOut('rollout', false),
      rollOut('rolled-out', true),
    ]);
    const changes = (): LockRow[] =>
      watch.text.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line) as LockRow)));
    await expect.poll(() => codesIn(changes()), polling).toEqual(expected);
  } finally {
    stop.resolve(undefined);
    await watched;
  }
  const { exitCode, text } = await report;
  expect(exitCode).toBe(0);
  expect(codesIn(rowsIn(text))).toEqual(risks);

  // The findings are true: the API server calls that webhook, both twins lead, and the paused leader has kept its lock.
  expect([...intercepted].sort()).toEqual(['hooked-closed', 'hooked-quick', 'hooked-slow']);
  const leaders = electors.all.filter(
    ({ events, hasEnded }) => !hasEnded && events.some(({ event }) => event === 'started-leading'),
  );
  expect(
    leaders
      .map(({ identity }) => identity)
      .filter((each) => /^(twins|paused)-0/.test(each))
      .sort(),
  ).toEqual(['paused-0', 'twins-0', 'twins-0']);

  // Without a watch, the near miss and the shared identity come from the replica's Events.
  const listed = async () => codesIn(rowsIn((await resultOf((io) => runLocksCommand(options, io))).text));
  await expect.poll(listed, polling).toEqual(expected);
  expect(server.lines().filter(({ msg }) => msg === 'shared identity')).toMatchObject([
    { lock: `lease/${namespace.name}/twins`, isProven: false },
  ]);
  expect(server.lines().filter(({ msg }) => msg === 'lock nearly lost')).toMatchObject([
    { lock: `lease/${namespace.name}/paused`, leaseMs: 20_000 },
  ]);
});
