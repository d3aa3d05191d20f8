import { setImmediate as settle } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { probeMarkAnnotation } from '../../../../src/core/names/canary.ts';
import type { Caller } from '../../../../src/webhook/judge/call.ts';
import { CallerAddresses } from '../../../../src/webhook/replica/caller-addresses.ts';
import type { ReplicaDependencies } from '../../../../src/webhook/replica/context.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { memoryClient, type MemoryRequest } from '../../../support/kube-client/memory-client.ts';
import { testContext } from '../../../support/webhook/replica-context.ts';

const address = '10.1.0.7';
const caller: Caller = { isApiServer: false, key: 'right', address };
const onGap = vi.fn();
let time: ManualTime;
let context: ReplicaDependencies;
let addresses: CallerAddresses;
let asked: MemoryRequest[];

beforeEach(() => {
  asked = [];
  onGap.mockClear();
  time = new ManualTime();
  context = testContext(
    memoryClient((request) => asked.push(request)),
    {},
    time,
  );
  addresses = new CallerAddresses({ ...context, onGap });
});
afterEach(() => addresses.stop());

const podIn = (namespace: string) => ({ metadata: { namespace, name: 'shell' } });
const probeWith = (mark: string) => ({ metadata: { annotations: { [probeMarkAnnotation]: mark } } });

async function pass(ms: number): Promise<void> {
  await settle();
  time.advance(ms);
  await settle();
}

/** The first call from the address, at which the API server shows pods of these namespaces. */
async function firstCall(...namespaces: string[]) {
  const answer = addresses.isOfTeamPod(address, 300);
  await settle();
  const stream = asked.at(-1)!.stream();
  for (const each of namespaces) stream.event('ADDED', podIn(each));
  await pass(50);
  return { isOfTeamPod: await answer, stream };
}

test.each([
  [['shop'], true],
  [[], false],
  [['kube-system'], false],
  [['own'], false],
  [['shop', 'kube-system'], false],
])('an address with pods in %j is a team’s: %s', async (namespaces, expected) => {
  expect((await firstCall(...namespaces)).isOfTeamPod).toBe(expected);
  expect(addresses.isOfTeamPod(address, 300)).toBe(expected);
  expect(asked.map(({ url }) => url.searchParams.get('fieldSelector'))).toEqual([
    `status.podIP=${address},spec.hostNetwork=false,status.phase!=Succeeded,status.phase!=Failed`,
  ]);
});

test('follows a pod that gets the address after its first call, and loses it again', async () => {
  const { stream } = await firstCall();
  stream.event('ADDED', podIn('shop'));
  await settle();
  expect(addresses.isOfTeamPod(address, 300)).toBe(true);
  stream.event('DELETED', podIn('shop'));
  await settle();
  expect(addresses.isOfTeamPod(address, 300)).toBe(false);
});

test('the key decides if the API server hangs, and only the first calls wait', async () => {
  const answer = addresses.isOfTeamPod(address, 300);
  await pass(300);
  expect(await answer).toBe(false);
  expect(addresses.isOfTeamPod(address, 300)).toBe(false);
});

test('the key decides if the watch fails, which is tried again later', async () => {
  const answer = addresses.isOfTeamPod(address, 300);
  await settle();
  asked[0]!.reply(403, {});
  expect(await answer).toBe(false);
  expect(addresses.isOfTeamPod(address, 300)).toBe(false);
  await pass(5_000);
  expect((await firstCall('shop')).isOfTeamPod).toBe(true);
});

test('only the replica’s own probe vouches for an address, and not for ever', async () => {
  await firstCall('tunnels');
  addresses.probed(caller, probeWith('guessed'));
  expect(addresses.isOfTeamPod(address, 300)).toBe(true);
  addresses.probed(caller, probeWith(addresses.probeMark));
  expect(addresses.isOfTeamPod(address, 300)).toBe(false);
  await pass(300_000);
  expect((await firstCall('shop')).isOfTeamPod).toBe(true);
});

test('only its own probe with an unknown key is a failure', () => {
  const failing = () => context.failures.current.map(({ task }) => task);
  addresses.probed({ ...caller, key: 'unknown' }, probeWith('guessed'));
  expect(failing()).toEqual([]);
  addresses.probed({ ...caller, key: 'unknown' }, probeWith(addresses.probeMark));
  expect(failing()).toEqual(['CallKey']);
  addresses.probed(caller, probeWith(addresses.probeMark));
  expect(failing()).toEqual([]);
});

test('a pod’s calls are reported as one gap in ten seconds, with its name', async () => {
  await firstCall('shop');
  for (let n = 0; n < 100; n += 1) addresses.disbelieved(address);
  expect(onGap.mock.calls).toEqual([[expect.anything(), 'shop/shell']]);
});
