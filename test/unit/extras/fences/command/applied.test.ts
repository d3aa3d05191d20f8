/** What `fence prove` and `explain` say of a fence that is applied, on an API server in memory. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runExplainCommand } from '../../../../../src/commands/explain/explain.ts';
import { runFenceProveCommand } from '../../../../../src/extras/fences/command/prove.ts';
import { celRejectionOf } from '../../../../../src/inspect/admission/admission-policy.ts';
import { jsonValueAt, objectAt, type JsonObject } from '../../../../../src/general/json.ts';
import { anchorObjects } from '../../../../../src/webhook/registration/anchors.ts';
import type { LockFence } from '../../../../../src/extras/fences/api.ts';
import { fenceObjects } from '../../../../../src/extras/fences/objects.ts';
import { failure, kubeconfigText, type Asked } from '../../../../support/kube-client/fake-api-server.ts';
import { startCluster, type Cluster } from '../support/cluster.ts';
import { fence, manifestWith } from '../../../../support/extras/fences/fence.ts';
import { leaseOf, microTimeOf } from '../support/lease.ts';
import { resultOf, type Result } from '../../../../support/commands/io.ts';
import { admissionObjectPathOf } from '../../../../support/paths.ts';

const leader = 'operator-7d4b9c8f6d-x2x4z';
const standby = 'operator-7d4b9c8f6d-b5n6m';
const leases = '/apis/coordination.k8s.io/v1/namespaces/team/leases';
/** The model has the machine's clock. Leases last an hour, so no test depends on its speed. */
const nowMs = Date.now();
const longAgoMs = nowMs - 7_200_000;

let cluster: Cluster;
let folder: string;
let kubeconfig: string;
/** The Lease that the API server's admission policies see. Undefined: the stored one. */
let view: JsonObject | null | undefined;

beforeEach(async () => {
  cluster = await startCluster();
  folder = await mkdtemp(join(tmpdir(), 'fence-'));
  kubeconfig = join(folder, 'kubeconfig');
  await writeFile(kubeconfig, kubeconfigText(cluster.server.url, 'team'));
  view = undefined;
  hold('operator', leader);
  runPods();
  cluster.objects.set('/api/v1/namespaces/team', {});
  cluster.objects.set('/api/v1/namespaces/team/configmaps/orders', {});
  cluster.objects.set('/api/v1', {
    resources: [{ name: 'configmaps', namespaced: true, verbs: ['list', 'patch'] }],
  });
  apply([...anchorObjects('Validating'), ...fenceObjects(fence, 'lockwarden-system')]);
  const { intercept } = cluster;
  cluster.intercept = (asked) => judge(asked) || intercept(asked);
});

afterEach(async () => {
  await cluster.server.close();
  await rm(folder, { recursive: true });
});

function hold(name: string, pod: string, renewedMs = nowMs): void {
  cluster.objects.set(`${leases}/${name}`, leaseOf(name, pod, renewedMs));
}

function runPods(spec: JsonObject = {}): void {
  for (const pod of [leader, standby])
    cluster.objects.set(`/api/v1/namespaces/team/pods/${pod}`, {
      spec: { serviceAccountName: 'operator', ...spec },
    });
}

function apply(objects: readonly JsonObject[]): void {
  for (const object of objects) cluster.objects.set(admissionObjectPathOf(object), object);
}

/** Answers a dry run by the stored fence and `view`. */
function judge(asked: Asked): boolean {
  const { method, url, headers } = asked;
  if (method !== 'PATCH' || !url.pathname.endsWith('/orders')) return false;
  const [policy = {}, binding] = fenceObjects(fence, 'lockwarden-system').map((each) =>
    cluster.objects.get(admissionObjectPathOf(each)),
  );
  const pod = headers['impersonate-extra-authentication.kubernetes.io%2fpod-name'];
  const userInfo = {
    username: headers['impersonate-user'],
    extra: { 'authentication.kubernetes.io/pod-name': [pod] },
  };
  const object = { metadata: { managedFields: [{ time: microTimeOf(nowMs).replace(/\.\d+/, '') }] } };
  const params = view === undefined ? objectAt(cluster.objects.get(`${leases}/operator`)) : view;
  const rejection = celRejectionOf(policy, {
    request: { userInfo },
    object,
    oldObject: {},
    params,
  });
  const actions = String(jsonValueAt(binding, 'spec', 'validationActions'));
  if (rejection !== null && actions.includes('Deny')) asked.reply(403, failure(403, 'Forbidden', rejection));
  else
    asked.reply(
      200,
      {},
      rejection !== null && actions.includes('Warn') ? { warning: `299 - "${rejection}"` } : {},
    );
  return true;
}

/** `meanwhile` happens while the command waits for the API server. */
function prove(meanwhile = (): unknown => undefined, changes: Partial<LockFence> = {}): Promise<Result> {
  const surroundings = {
    input: JSON.stringify(manifestWith(changes)),
    sleep: () => Promise.resolve(meanwhile()),
  };
  return resultOf((io) => runFenceProveCommand({ files: ['-'], kubeconfig, server: [] }, io), surroundings);
}

async function explained(): Promise<string> {
  const options = { lock: 'lease/operator', kubeconfig, lockwardenNamespace: 'lockwarden-system' };
  return (await resultOf((io) => runExplainCommand({ ...options, output: 'table' }, io))).text;
}

it('a fence that works is proven, without a remark', async () => {
  expect((await prove()).text).toMatch(/^lockfence\/team\/operator is proven\.\n/);
  expect(await explained()).not.toContain('Warning:');
});

it.each<[string, string, () => void]>([
  [
    'tokens without a pod',
    'no token that is bound to its pod',
    () => runPods({ automountServiceAccountToken: false }),
  ],
  ['two locks in one program', 'holds lease/backup too', () => hold('backup', standby)],
  [
    'a lock that has expired',
    'free it with `lockwarden release lease/operator -n team',
    () => hold('operator', leader, longAgoMs),
  ],
  [
    'a lock that a replica has seen expire',
    'it rejects nobody, because lease/operator has expired',
    () => {
      hold('operator', leader, longAgoMs);
      apply(fenceObjects(fence, 'lockwarden-system', microTimeOf(longAgoMs)));
    },
  ],
  [
    'a renamed lock',
    'if the lock was renamed, correct `lock`',
    () => {
      hold('operator', leader, longAgoMs);
      hold('renamed', standby);
    },
  ],
])('`prove` and `explain` report %s in the same words', async (_, words, arrange) => {
  arrange();
  const { exitCode, text } = await prove();
  const gaps = [...(await explained()).matchAll(/^Warning: lockfence\/team\/operator: (.*)\.$/gm)].map(
    ([, gap]) => gap,
  );
  expect(gaps.join()).toContain(words);
  expect(text.split('\n\n')[0]?.split('\n  ').slice(1)).toEqual(gaps);
  expect(text).toContain('Next: correct what is listed above');
  expect(exitCode).toBe(3);
});

it('a Lease that the workload has left behind is no second lock', async () => {
  hold('earlier', standby, longAgoMs);
  expect((await prove()).exitCode).toBe(0);
});

it('`prove` says where the warnings of a fence are', async () => {
  apply(fenceObjects({ ...fence, enforcement: 'Warn' }, 'lockwarden-system'));
  const { text, exitCode } = await prove(undefined, { enforcement: 'Warn' });
  expect(text).toContain('--field-selector spec.serviceAccountName=operator');
  expect(text).toMatch(/kubectl logs -n team POD .*--previous/);
  expect(text).toMatch(/no +warned +yes\n/);
  expect(exitCode).toBe(3);
});

it('`prove` does not advise Deny for a file that has it', async () => {
  apply(fenceObjects({ ...fence, enforcement: 'Warn' }, 'lockwarden-system'));
  const { text } = await prove();
  expect(text).toContain('the file says Deny, but the fence in the cluster still warns');
  expect(text).toMatch(/no +warned +no\n.*Next: apply the file.*wait ten seconds/s);
});

it('`prove` and `explain` report a namespace until it exists', async () => {
  const changes = { writes: [{ resources: ['configmaps'], namespaces: ['team', 'shop'] }] };
  const gap = 'the namespace `shop`, which does not exist at present';
  for (const object of fenceObjects(fence, 'lockwarden-system'))
    cluster.objects.delete(admissionObjectPathOf(object));
  apply(fenceObjects({ ...fence, ...changes }, 'lockwarden-system'));
  expect((await prove(undefined, changes)).text).toMatch(new RegExp(`is not proven:.*${gap}`, 's'));
  expect(await explained()).toContain(gap);
  cluster.objects.set('/api/v1/namespaces/shop', {});
  expect((await prove(undefined, changes)).text + (await explained())).not.toContain(gap);
});

it('`prove` says that the lease of a deleted leader still counts', async () => {
  cluster.objects.delete(`/api/v1/namespaces/team/pods/${leader}`);
  await expect(prove()).rejects.toThrow(/whose pod is gone.*\n.*the fence applies to the other pods$/);
});

it('`prove` names the lock that the pods hold instead of a mistyped one, on its own line', async () => {
  await expect(prove(undefined, { lock: 'x' })).rejects.toThrow(
    /lease\/x does not exist in `team`.*\n {2}.*holds lease\/operator/,
  );
});

it('`prove` names a missing anchor', async () => {
  for (const object of anchorObjects('Validating')) cluster.objects.delete(admissionObjectPathOf(object));
  expect((await prove()).text).toContain('the cluster has no anchor');
});

describe('a frozen view of Leases', () => {
  const repair = 'restart the API server';

  it.each<[string, JsonObject | null]>([
    ['an earlier renewal, which still gives the right answers', leaseOf('operator', leader, nowMs - 2_000)],
    ['the previous holder', leaseOf('operator', standby, nowMs - 2_000)],
    ['a lease that has expired', leaseOf('operator', standby, longAgoMs)],
    ['no such Lease', null],
  ])('is found if it shows %s', async (_, frozen) => {
    view = frozen;
    for (const enforcement of ['Deny', 'Warn'] as const) {
      apply(fenceObjects({ ...fence, enforcement }, 'lockwarden-system'));
      expect(await prove()).toMatchObject({ exitCode: 3, text: expect.stringContaining(repair) as string });
    }
  });

  it('is not blamed if the API server catches up', async () => {
    view = null;
    expect((await prove(() => (view = undefined))).exitCode).toBe(0);
  });

  it('is not blamed if the lock changes hands during the trial', async () => {
    view = leaseOf('operator', standby, nowMs + 1_000);
    expect((await prove(() => hold('operator', standby))).text).not.toContain(repair);
  });

  it('is not blamed if the holder’s clock is far behind', async () => {
    const lease = leaseOf('operator', leader, nowMs);
    const spec = { ...objectAt(lease, 'spec'), renewTime: microTimeOf(longAgoMs) };
    cluster.objects.set(`${leases}/operator`, { ...lease, spec });
    expect((await prove()).text).not.toContain(repair);
  });

  it.each<[string, Partial<LockFence>]>([
    ['only audits', { enforcement: 'Audit' }],
    ['protects other resources', { writes: [{ resources: ['secrets'] }] }],
    ['has another lock', { lock: 'other' }],
  ])('is not blamed if the fence in the cluster %s', async (_, changes) => {
    view = null;
    apply(fenceObjects({ ...fence, ...changes }, 'lockwarden-system'));
    expect((await prove()).text).toContain('Next: no write was rejected');
  });
});
