/** The leader's work on LockFences, on an API server in memory. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/runtime/clock.ts';
import { pathOf } from '../../../../src/enforcement/cel/admission-paths.ts';
import type { LockFence } from '../../../../src/enforcement/fence/api.ts';
import { FenceKeeper } from '../../../../src/enforcement/fence/keeper.ts';
import { fenceObjects } from '../../../../src/enforcement/fence/objects.ts';
import { failure } from '../../api-server/support/fake-api-server.ts';
import { RecordingLogger } from '../../api-server/support/recorder.ts';
import { conditionsOf, startCluster, type Cluster } from './support/cluster.ts';
import { fence as plain } from './support/fence.ts';

const fence = { ...plain, writes: [...plain.writes, { resources: ['secrets'], namespaces: ['team'] }] };
const path = '/apis/lockwarden.dev/v1alpha1/namespaces/team/lockfences/operator';
const paths = fenceObjects(fence).map(pathOf);

let cluster: Cluster;
let logger: RecordingLogger;
let ending: AbortController;
let running: Promise<void>;
let unlimited: string[];
let identity: string;

beforeEach(async () => {
  cluster = await startCluster();
  logger = new RecordingLogger();
  ending = new AbortController();
  unlimited = [];
  identity = 'operator-0';
  const { client } = cluster.server;
  const keeper = new FenceKeeper({
    client,
    clock: systemClock(),
    nowMs: () => Date.now(),
    logger,
    sleep: () => sleep(5),
    isUnlimited: (namespace) => unlimited.includes(namespace),
    holderOf: () => ({ identity, username: null }),
  });
  put(fence);
  const term = {
    signal: ending.signal,
    fence: 0,
    token: '1',
    guard: () => undefined,
    remainingMs: () => 5_000,
  };
  running = keeper.run(term);
  await until(() => conditionsOf(cluster.objects.get(path)).length > 0);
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

const until = (condition: () => boolean): Promise<void> =>
  vi.waitFor(() => expect(condition()).toBe(true), { timeout: 10_000 });

it('writes the policy before its bindings, once, and says so in the status', async () => {
  await sleep(50);
  expect(cluster.writes.map((write) => write.split('/').at(-1))).toEqual([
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
  cluster.objects.set(binding, { ...stored, spec: { validationActions: ['Audit'] } });
  await until(() => JSON.stringify(cluster.objects.get(binding)).includes('"Deny"'));
});

it('keeps the last good state of an invalid fence, and says what is wrong', async () => {
  put({ ...fence, lock: 'Not a name' }, 2);
  await until(() => JSON.stringify(conditionsOf(cluster.objects.get(path))).includes('spec.lock'));
  expect(conditionsOf(cluster.objects.get(path))).toMatchObject([{ status: 'False', reason: 'Invalid' }]);
  expect(paths.every((each) => cluster.objects.has(each))).toBe(true);
});

it('truncates a message that the API server would refuse', async () => {
  const objects = Object.fromEntries(Array.from({ length: 1_000 }, (_, index) => [`!${index}`, 'x']));
  put({ ...fence, writes: [{ resources: ['configmaps'], objects }] }, 2);
  await until(() => JSON.stringify(conditionsOf(cluster.objects.get(path))).includes('"Invalid"'));
  const [condition] = conditionsOf(cluster.objects.get(path)) as readonly { readonly message: string }[];
  expect(condition?.message).toContain('spec.writes.0.objects.!0');
  expect(condition?.message.length).toBeLessThan(32_768);
});

it('says which fence the API server refuses, and writes the others', async () => {
  cluster.answer = ({ method, body }) =>
    method === 'POST' && JSON.stringify(body).includes('team.a-refused')
      ? { status: 422, body: failure(422, 'Invalid') }
      : null;
  for (const name of ['a-refused', 'z-accepted']) put({ ...fence, name });
  const readyOf = (name: string): string =>
    JSON.stringify(conditionsOf(cluster.objects.get(path.replace('operator', name))));
  await until(() => readyOf('z-accepted').includes('InForce'));
  expect(readyOf('a-refused')).toContain('"status":"False","reason":"Refused"');
  expect(logger.lines).toContain('warn fence not written');
});

it('removes the bindings before the policy, and nothing that users have applied', async () => {
  const byHand = fenceObjects({ ...fence, name: 'by-hand' });
  for (const each of byHand) cluster.objects.set(pathOf(each), each);
  cluster.objects.delete(path);
  await until(() => paths.every((each) => !cluster.objects.has(each)));
  const deleted = cluster.writes.filter((write) => write.startsWith('DELETE')).map((write) => write.slice(7));
  expect(deleted.at(-1)).toBe(paths[0]);
  expect(byHand.every((each) => cluster.objects.has(pathOf(each)))).toBe(true);
});

const hasReason = (name: string, reason: string): boolean =>
  JSON.stringify(conditionsOf(cluster.objects.get(path.replace('operator', name)))).includes(`"${reason}"`);
const isStored = (of: LockFence): boolean =>
  fenceObjects(of).some((each) => cluster.objects.has(pathOf(each)));

it('neither changes nor deletes a fence of the same name that was applied by hand', async () => {
  const byHand = fenceObjects({ ...fence, name: 'by-hand' });
  for (const each of byHand) cluster.objects.set(pathOf(each), each);
  put({ ...fence, name: 'by-hand', enforcement: 'Audit' });
  await until(() => hasReason('by-hand', 'AppliedByHand'));
  for (const name of ['by-hand', 'operator']) cluster.objects.delete(path.replace('operator', name));
  await until(() => !isStored(fence));
  expect(byHand.map((each) => cluster.objects.get(pathOf(each)))).toEqual(byHand);
});

it('reports a holder that it cannot recognise, and a resource that the API server does not serve', async () => {
  identity = 'node-1';
  await until(() => hasReason('operator', 'HolderNotRecognised'));
  identity = 'operator-1';
  cluster.objects.set('/api/v1', { resources: [{ name: 'configmaps', namespaced: true }] });
  await until(() => hasReason('operator', 'UnknownResource'));
  expect(isStored(fence)).toBe(true);
});

it('writes a fence that is costly for other namespaces only while an administrator allows it', async () => {
  const entry = { resources: ['secrets'], namespaces: ['other'] };
  const costly = { ...fence, name: 'costly', writes: Array.from({ length: 6 }, () => entry) };
  put(costly);
  await until(() => hasReason('costly', 'OverLimit'));
  expect([isStored(costly), isStored(fence)]).toEqual([false, true]);
  unlimited = ['team'];
  await until(() => hasReason('costly', 'InForce'));
  // An invalid edit keeps the previous policy, but is no way around the limit.
  put({ ...costly, lock: 'Not a name' }, 2);
  await until(() => hasReason('costly', 'Invalid'));
  expect(isStored(costly)).toBe(true);
  unlimited = [];
  await until(() => !isStored(costly));
});
