/** `lockwarden locks` on a real cluster, with a live, an orphaned, an expired and an untimed lock. */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';

import { runLocksCommand, type LocksCommandOptions } from '../../src/commands/locks/locks.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import type { LockRow } from '../../src/inspect/cluster/rows/lock-rows.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { CandidateProcess } from '../../src/sandbox/candidate-process.ts';
import { withRecord } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { installCrds } from './support/crds.ts';
import { startInProcessServer, type InProcessServer } from './support/in-process-server.ts';
import { testIo } from '../support/commands/io.ts';
import { createPolicy } from './support/requests.ts';

let controlPlane: ControlPlane;
let admin: KubeClient;
let namespace: TestNamespace;
let server: InProcessServer;
let elector: CandidateProcess;
const candidates: Candidate[] = [];
const identity = `orders-0_${randomUUID()}`;
/** Kubeconfig of a pod that may only read the Leases of its namespace. */
let reader: string;

beforeAll(async () => {
  ({ controlPlane, client: admin } = await startCluster());
  const { kubeconfig } = controlPlane;
  await installCrds(admin);
  namespace = await createTestNamespace(kubeconfig, 'locks');
  await namespace.serviceAccount('candidate');
  const verbs = ['get', 'list', 'watch'];
  await namespace.serviceAccount('reader', [
    { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs },
  ]);
  reader = (await namespace.pod('reader', 'reader')).kubeconfig;
  server = await startInProcessServer(kubeconfig);
  await createPolicies();
  await createLocks();
});

afterAll(async () => {
  await elector.kill();
  for (const each of candidates) each.close();
  await server.stop();
  admin.close();
  await controlPlane.stop();
});

async function createPolicies(): Promise<void> {
  const strict = { match: { namespaces: [namespace.name] }, profile: 'Strict' };
  await createPolicy(admin, { name: 'strict' }, strict);
  const lenient = { match: { names: ['left-alone'] }, enforcement: 'Warn' };
  await createPolicy(admin, { name: 'lenient', namespace: namespace.name }, lenient);
}

async function candidate(name: string): Promise<Candidate> {
  const created = await createCandidate(namespace, 'candidate', name);
  candidates.push(created);
  return created;
}

async function createLocks(): Promise<void> {
  const { kubeconfig } = await namespace.pod('orders-0', 'candidate');
  const common = { binary: inject('elector'), kubeconfig, namespace: namespace.name };
  elector = new CandidateProcess({ ...common, name: 'orders', identity });
  await elector.until('started-leading');
  const crashed = await candidate('crashed-0');
  const quiet = await candidate('quiet-0');
  expect(await crashed.create('orphan', 600)).toBeNull();
  expect(await quiet.create('left-alone', 3)).toBeNull();
  await quiet.locks.post('leases', 'forever', { spec: { holderIdentity: 'someone' } });
  const record = JSON.stringify({ holderIdentity: 'legacy-0' });
  await quiet.locks.post('configmaps', 'legacy', withRecord({ data: { password: 'hidden' } }, record));
  await quiet.locks.post('configmaps', 'no-lock', { data: { password: 'hidden' } });
  await namespace.admin.core.deleteNamespacedPod({
    namespace: namespace.name,
    name: 'crashed-0',
    gracePeriodSeconds: 0,
  });
}

interface Listed {
  readonly exitCode: number;
  readonly text: string;
  readonly errors: string;
}

async function list(options: Partial<LocksCommandOptions> = {}): Promise<Listed> {
  let text = '';
  let errors = '';
  const common: LocksCommandOptions = {
    kubeconfig: controlPlane.kubeconfig,
    namespace: namespace.name,
    allNamespaces: false,
    watch: false,
    output: 'json',
    sortBy: 'name',
    lockwardenNamespace: 'lockwarden-system',
  };
  const exitCode = await runLocksCommand(
    { ...common, ...options },
    {
      ...testIo(),
      stdout: { write: (part: string) => (text += part) },
      stderr: { write: (part: string) => (errors += part) },
      env: {},
      clock: systemClock(),
      sleep: (ms, signal) => delay(ms, undefined, { signal }).catch(() => undefined),
      interrupted: () => new Promise(() => undefined),
    },
  );
  return { exitCode, text, errors };
}

function rowsIn(text: string): readonly LockRow[] {
  return (JSON.parse(text) as { locks: LockRow[] }).locks;
}

async function rowOf(name: string, options: Partial<LocksCommandOptions> = {}): Promise<LockRow> {
  const row = rowsIn((await list(options)).text).find((each) => each.name === name);
  if (row === undefined) throw new Error(`there is no lock ${name}`);
  return row;
}

describe('the locks of a cluster', () => {
  test('are all listed, and other objects are not', async () => {
    const { text, exitCode } = await list();
    expect(exitCode).toBe(0);
    expect(rowsIn(text).map(({ kind, name }) => `${kind}/${name}`)).toEqual([
      'Lease/forever',
      'Lease/left-alone',
      'ConfigMap/legacy',
      'Lease/orders',
      'Lease/orphan',
    ]);
    expect(text).not.toContain('hidden');
    expect(text).toContain('"limits": []');
  });

  test('a lock that client-go renews is shown with its pod, evidence and policy', async () => {
    const row = await rowOf('orders');
    expect(row).toMatchObject({
      holder: identity,
      pod: { namespace: namespace.name, name: 'orders-0', state: 'runs' },
      lease: 'live',
      evidence: 'stamp',
      leaseDurationMs: 3_000,
      client: 'client-go',
      guarded: true,
      policies: ['clusterlockpolicy/strict'],
      enforcement: 'Deny',
      // Its lease of three seconds is too short.
      findings: [{ code: 'durations' }],
    });
    // It renews every 250 ms; a stamp and a `Date` have whole seconds.
    expect(row.renewedAgoMs!.min).toBeLessThan(1_500);
    expect(row.renewedAgoMs!.max).toBeLessThan(3_000);
  });

  test('a lock whose pod is gone is detected, because lockwarden recorded which pod took it', async () => {
    await expect
      .poll(async () => (await rowOf('orphan')).pod, { timeout: 20_000 })
      .toMatchObject({
        name: 'crashed-0',
        told: 'judged',
        state: 'gone',
      });
    const { lease, findings } = await rowOf('orphan');
    expect(lease).toBe('live');
    expect(findings).toEqual([
      {
        code: 'pod-gone',
        message: `the pod ${namespace.name}/crashed-0 took it, and is gone or has ended`,
      },
    ]);
    expect((await list({ failOn: 'pod-gone' })).exitCode).toBe(3);
  });

  test('a lock that is held without times is untimed', async () => {
    const { lease, findings } = await rowOf('forever');
    expect(lease).toBe('untimed');
    expect(findings.map(({ code }) => code)).toEqual(['untimed']);
  });

  test('a watch sees a lock expire, and exits because of --fail-on', async () => {
    const { exitCode, text } = await list({ watch: true, failOn: 'expired' });
    expect(exitCode).toBe(3);
    const changes = text
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as LockRow);
    const last = changes.findLast(({ name }) => name === 'left-alone');
    expect(last).toMatchObject({
      lease: 'expired',
      policies: ['clusterlockpolicy/strict', `lockpolicy/${namespace.name}/lenient`],
      enforcement: 'Warn',
      findings: [{ code: 'expired' }, { code: 'durations' }],
    });
    // Renewals do not count as changes.
    expect(changes.filter(({ name }) => name === 'orders')).toHaveLength(1);
  });

  test('include system locks with -A, which are shown as excluded', async () => {
    const folded = await list({ allNamespaces: true, output: 'table' });
    expect(folded.text).toMatch(/^Excluded on purpose .* in kube-system/m);
    const { text } = await list({ allNamespaces: true, output: 'wide' });
    expect(text).toMatch(/^kube-system +lease\/apiserver-\S+ .* - +not protected /m);
    expect(text).toMatch(new RegExp(`^${namespace.name} +lease/orders +${identity} +orders-0 `, 'm'));
  });

  test('are shown as far as permissions allow', async () => {
    const { exitCode, text, errors } = await list({ kubeconfig: reader, output: 'table' });
    expect(exitCode).toBe(0);
    expect(text).toMatch(/^lease\/orders /m);
    expect(errors).toMatch(/^lockwarden: not everything is known: /m);
    for (const missing of ['configmaps', 'endpoints', 'pods', 'namespaces', 'clusterlockpolicies'])
      expect(errors).toMatch(new RegExp(`may not read .*\\b${missing}\\b`));
  });
});
