/** The leader's work on LockFences, on an API server in memory. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { untilAborted } from '../../../../../src/runtime/ports.ts';
import { lastAppliedKey } from '../../../../../src/core/last-applied.ts';
import { objectAt } from '../../../../../src/general/json.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import type { LockFence } from '../../../../../src/extras/fences/api.ts';
import { expiredRenewalOf } from '../../../../../src/extras/fences/expressions.ts';
import { FenceReconciler } from '../../../../../src/extras/fences/replica/reconciler.ts';
import type { FenceLeases } from '../../../../../src/extras/fences/lease-facts.ts';
import { fenceObjects } from '../../../../../src/extras/fences/objects.ts';
import { failure } from '../../../../support/kube-client/fake-api-server.ts';
import { RecordingLogger } from '../../../../support/kube-client/recorder.ts';
import { conditionsOf, startCluster, type Cluster } from '../support/cluster.ts';
import { fence as plain } from '../../../../support/extras/fences/fence.ts';
import { admissionObjectPathOf } from '../../../../support/paths.ts';

const fence = { ...plain, writes: [...plain.writes, { resources: ['secrets'], namespaces: ['team'] }] };
const path = '/apis/lockwarden.dev/v1alpha1/namespaces/team/lockfences/operator';
const paths = fenceObjects(fence, 'lockwarden-system').map(admissionObjectPathOf);

let cluster: Cluster;
let logger: RecordingLogger;
let ending: AbortController;
let running: Promise<void>;
let unlimited: string[];
let leases: FenceLeases;
let stop: 'TurnedOff' | null;
/** The reconciler's pause between two passes, which only `pass` ends. */
let pause: { readonly begun: PromiseWithResolvers<void>; end?: () => void };

beforeEach(async () => {
  cluster = await startCluster();
  logger = new RecordingLogger();
  ending = new AbortController();
  unlimited = [];
  stop = null;
  leases = heldBy('operator-0');
  pause = { begun: Promise.withResolvers() };
  let nowMs = 0;
  const { client } = cluster.server;
  const reconciler = new FenceReconciler({
    stops: { namespace: 'lockwarden-system', current: () => stop },
    client,
    clock: { monotonicMs: () => monotonicMs(nowMs) },
    nowMs: () => nowMs,
    logger,
    sleep: (ms) =>
      new Promise((resolve) => {
        nowMs += ms;
        pause.end = resolve;
        pause.begun.resolve();
        void untilAborted(ending.signal).then(() => resolve());
      }),
    isUnlimited: (namespace) => unlimited.includes(namespace),
    leaseFactsOf: () => Promise.resolve(leases),
  });
  put(fence);
  const term = {
    signal: ending.signal,
    fence: 0,
    token: '1',
    guard: () => undefined,
    remainingMs: () => 5_000,
  };
  running = reconciler.run(term);
  await pause.begun.promise;
});

afterEach(async () => {
  ending.abort();
  await running;
  await cluster.server.close();
});

function put({ name, namespace, ...spec }: LockFence, generation = 1): void {
  const metadata = { name, namespace, generation, resourceVersion: '1' };
  cluster.objects.set(path.replace('operator', name), { metadata, spec });
}

function heldBy(identity: string, expiredRenewal?: string): FenceLeases {
  return { holder: { identity, username: null, expiredRenewal } };
}

/** Lets the reconciler make one more pass. */
async function pass(): Promise<void> {
  const { end } = pause;
  pause = { begun: Promise.withResolvers() };
  end?.();
  await pause.begun.promise;
}

it('writes the policy before its bindings, once, and says so in the status', async () => {
  await pass();
  // A review is a POST, but stores nothing.
  const writes = cluster.writes.filter((write) => !write.endsWith('/subjectaccessreviews'));
  expect(writes.map((write) => write.split('/').at(-1))).toEqual([
    'validatingadmissionpolicies',
    'validatingadmissionpolicybindings',
    'validatingadmissionpolicybindings',
    'status',
  ]);
  expect(conditionsOf(cluster.objects.get(path))).toMatchObject([{ type: 'Ready', status: 'True' }]);
});

it('repairs a changed binding', async () => {
  const [, binding = ''] = paths;
  const stored = cluster.objects.get(binding);
  cluster.objects.set(binding, {
    ...stored,
    spec: { ...objectAt(stored, 'spec'), validationActions: ['Audit'] },
  });
  await pass();
  expect(JSON.stringify(cluster.objects.get(binding))).toContain('"Deny"');
});

it('keeps the last good state of an invalid fence, and says what is wrong', async () => {
  put({ ...fence, lock: 'Not a name' }, 2);
  await pass();
  expect(JSON.stringify(conditionsOf(cluster.objects.get(path)))).toContain('spec.lock');
  expect(conditionsOf(cluster.objects.get(path))).toMatchObject([{ status: 'False', reason: 'Invalid' }]);
  expect(paths.every((each) => cluster.objects.has(each))).toBe(true);
});

describe('a fence that is stored with an unknown field', () => {
  const { name, namespace, ...spec } = fence;
  const widened = { ...spec, writes: [{ resources: ['secrets'] }] };
  const misspelt = { ...spec, writes: [{ resources: ['secrets'], namespace: ['team'] }] };
  const admissionSpecs = () => paths.map((each) => objectAt(cluster.objects.get(each), 'spec'));
  const statusNow = () => objectAt(cluster.objects.get(path), 'status');
  const readyNow = () => JSON.stringify(conditionsOf(cluster.objects.get(path)));

  function apply(generation: number, stored: object, written = stored, status: unknown = statusNow()): void {
    const annotations = {
      [lastAppliedKey]: JSON.stringify({ kind: 'LockFence', metadata: { name, namespace }, spec: written }),
    };
    const metadata = { name, namespace, generation, resourceVersion: '1', annotations };
    cluster.objects.set(path, { kind: 'LockFence', metadata, spec: stored, status });
  }

  it('keeps its last valid version, and names the field, until it is corrected', async () => {
    const before = admissionSpecs();
    apply(2, misspelt);
    await pass();
    expect(admissionSpecs()).toEqual(before);
    expect(readyNow()).toMatch(
      /"False","reason":"Invalid".*spec.writes\[0].namespace: .*`namespaces`.*generation 1/,
    );
    apply(3, widened);
    await pass();
    expect(admissionSpecs()).not.toEqual(before);
    expect(readyNow()).toContain('InForce');
  });

  it('has no effect if it is new', async () => {
    for (const each of paths) cluster.objects.delete(each);
    apply(1, misspelt, misspelt, {});
    await pass();
    expect(readyNow()).toContain('"Invalid"');
    expect(paths.filter((each) => cluster.objects.has(each))).toEqual([]);
  });

  it('still stops rejecting when lockwarden is turned off, and begins again', async () => {
    const before = admissionSpecs();
    apply(2, misspelt);
    stop = 'TurnedOff';
    await pass();
    expect(JSON.stringify(admissionSpecs())).not.toContain('"Deny"');
    expect(readyNow()).toMatch(/"Invalid".*only audits/);
    stop = null;
    await pass();
    expect(admissionSpecs()).toEqual(before);
  });

  it('is treated like one whose blank field kubectl has removed', async () => {
    const before = admissionSpecs();
    apply(2, widened, { ...spec, writes: [{ resources: ['secrets'], namespaces: null }] });
    await pass();
    await pass();
    expect(readyNow()).toMatch(/"Invalid".*spec.writes\[0].namespaces: it has no value/);
    expect(admissionSpecs()).toEqual(before);
  });

  it('stays invalid if the CRD of 0.9.0 has dropped the field', async () => {
    const before = admissionSpecs();
    const conditions = [{ type: 'Ready', status: 'False', reason: 'Invalid' }];
    apply(2, widened, misspelt, { ...statusNow(), observedGeneration: 2, conditions });
    await pass();
    await pass();
    expect(readyNow()).toMatch(/"Invalid".*spec.writes\[0].namespace: the API server has dropped/);
    expect(admissionSpecs()).toEqual(before);
  });
});

it('truncates a message that the API server would reject', async () => {
  const objects = Object.fromEntries(Array.from({ length: 1_000 }, (_, index) => [`!${index}`, 'x']));
  put({ ...fence, writes: [{ resources: ['configmaps'], objects }] }, 2);
  await pass();
  expect(JSON.stringify(conditionsOf(cluster.objects.get(path)))).toContain('"Invalid"');
  const [condition] = conditionsOf(cluster.objects.get(path)) as readonly { readonly message: string }[];
  expect(condition?.message).toContain('spec.writes.0.objects.!0');
  expect(condition?.message.length).toBeLessThan(32_768);
});

it('says which fence the API server rejects, and writes the others', async () => {
  cluster.answer = ({ method, body }) =>
    method === 'POST' && JSON.stringify(body).includes('team.a-refused')
      ? { status: 422, body: failure(422, 'Invalid') }
      : null;
  for (const name of ['a-refused', 'z-accepted']) put({ ...fence, name });
  const readyOf = (name: string): string =>
    JSON.stringify(conditionsOf(cluster.objects.get(path.replace('operator', name))));
  await pass();
  expect(readyOf('z-accepted')).toContain('InForce');
  expect(readyOf('a-refused')).toContain('"status":"False","reason":"Refused"');
  expect(logger.lines).toContain('warn fence not written');
});

it('removes the bindings before the policy, and nothing that users have applied', async () => {
  const byHand = fenceObjects({ ...fence, name: 'by-hand' }, 'lockwarden-system');
  for (const each of byHand) cluster.objects.set(admissionObjectPathOf(each), each);
  cluster.objects.delete(path);
  await pass();
  expect(paths.every((each) => !cluster.objects.has(each))).toBe(true);
  const deleted = cluster.writes.filter((write) => write.startsWith('DELETE')).map((write) => write.slice(7));
  expect(deleted.at(-1)).toBe(paths[0]);
  expect(byHand.every((each) => cluster.objects.has(admissionObjectPathOf(each)))).toBe(true);
});

const hasReason = (name: string, reason: string): boolean =>
  JSON.stringify(conditionsOf(cluster.objects.get(path.replace('operator', name)))).includes(`"${reason}"`);
const isStored = (of: LockFence): boolean =>
  fenceObjects(of, 'lockwarden-system').some((each) => cluster.objects.has(admissionObjectPathOf(each)));

it('neither changes nor deletes a fence of the same name that was applied by hand', async () => {
  const byHand = fenceObjects({ ...fence, name: 'by-hand' }, 'lockwarden-system');
  for (const each of byHand) cluster.objects.set(admissionObjectPathOf(each), each);
  put({ ...fence, name: 'by-hand', enforcement: 'Audit' });
  await pass();
  expect(hasReason('by-hand', 'AppliedByHand')).toBe(true);
  for (const name of ['by-hand', 'operator']) cluster.objects.delete(path.replace('operator', name));
  await pass();
  expect(isStored(fence)).toBe(false);
  expect(byHand.map((each) => cluster.objects.get(admissionObjectPathOf(each)))).toEqual(byHand);
});

it('reports a holder that it cannot recognise, and a resource that the API server does not serve', async () => {
  leases = heldBy('node-1');
  await pass();
  expect(hasReason('operator', 'HolderNotRecognised')).toBe(true);
  leases = heldBy('operator-1');
  cluster.objects.set('/api/v1', { resources: [{ name: 'configmaps', namespaced: true }] });
  await pass();
  expect(hasReason('operator', 'UnknownResource')).toBe(true);
  expect(isStored(fence)).toBe(true);
});

it('writes a fence that is costly for other namespaces only while an administrator allows it', async () => {
  const entry = { resources: ['secrets'], namespaces: ['other'] };
  const costly = { ...fence, name: 'costly', writes: Array.from({ length: 6 }, () => entry) };
  put(costly);
  await pass();
  expect(hasReason('costly', 'OverLimit')).toBe(true);
  expect([isStored(costly), isStored(fence)]).toEqual([false, true]);
  unlimited = ['team'];
  await pass();
  expect(hasReason('costly', 'InForce')).toBe(true);
  // An invalid edit keeps the previous policy, but is no way around the limit.
  put({ ...costly, lock: 'Not a name' }, 2);
  await pass();
  expect(hasReason('costly', 'Invalid')).toBe(true);
  expect(isStored(costly)).toBe(true);
  unlimited = [];
  await pass();
  expect(isStored(costly)).toBe(false);
});

describe('when the lock has expired', () => {
  const renewal = '2026-01-01T00:00:10.500000Z';
  const later = '2026-01-01T00:05:00.000000Z';
  const openedFor = (): string | undefined => expiredRenewalOf(cluster.objects.get(paths[0] ?? '') ?? {});

  it('opens the fence for that renewal in its next pass, and says so', async () => {
    for (const each of [renewal, later]) {
      leases = heldBy('operator-0', each);
      await pass();
      expect(openedFor()).toBe(each);
    }
    const message = expect.stringContaining(
      'it rejects nobody, because lease/operator has expired',
    ) as string;
    expect(conditionsOf(cluster.objects.get(path))).toMatchObject([
      { status: 'True', reason: 'LockRunOut', message },
    ]);
  });

  it('keeps it open while the age of the lease is in doubt, and writes no policy for a takeover', async () => {
    leases = heldBy('operator-0', renewal);
    await pass();
    const written = cluster.writes.length;
    for (const identity of ['operator-0', 'operator-1']) {
      leases = heldBy(identity);
      await pass();
    }
    expect(openedFor()).toBe(renewal);
    expect(cluster.writes.slice(written)).toEqual([`PATCH ${path}/status`]);
    expect(hasReason('operator', 'InForce')).toBe(true);
  });
});

it('reports a second lock of the workload, until it has a fence for other resources', async () => {
  leases = { ...leases, liveLeases: [{ name: 'backup', identity: 'operator-1' }] };
  await pass();
  expect(hasReason('operator', 'OtherLock')).toBe(true);
  put({ ...fence, name: 'backup', lock: 'backup', writes: [{ resources: ['pods'] }] });
  await pass();
  expect(hasReason('operator', 'InForce')).toBe(true);
});
