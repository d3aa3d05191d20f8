import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { KubeClient } from '../../../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../../../src/kube-client/errors.ts';
import type { EventContent } from '../../../../../../src/kube-client/event.ts';
import type { LockRef } from '../../../../../../src/core/lock.ts';
import { readLock } from '../../../../../../src/core/locks/registry.ts';
import { LockMemories } from '../../../../../../src/webhook/judge/lock-memories.ts';
import { RivalWorkloadReporter } from '../../../../../../src/extras/diagnosis/replica/warnings/two-workloads.ts';
import { formatRfc3339Seconds } from '../../../../../../src/text/print/words.ts';
import { trackerOf } from '../../../../../support/renewals.ts';
import { ManualTime } from '../../../../../support/kube-client/manual-time.ts';
import { lease, orders, t0 } from '../../../../../support/inspect/leases.ts';
import { testContext } from '../../../../../support/webhook/replica-context.ts';

const blue = 'blue-7d4b9c8f6d-bbbbb';
const blueAgain = 'blue-5c9f7b6d48-ccccc';
const green = 'green-7d4b9c8f6d-ddddd';
const request = vi.fn<KubeClient['request']>();
const stream = vi.fn<KubeClient['stream']>();

let time: ManualTime;
let memories: LockMemories;
let moves: RivalWorkloadReporter;
let events: EventContent[];
let pods: ReturnType<typeof podOf>[];
let passedMs: number;

function podOf(name: string, { kind = 'ReplicaSet', startedMs = -600_000, isDeleted = false } = {}) {
  const ownerReferences = [{ kind, name: name.slice(0, -6), controller: true }];
  const state = { running: { startedAt: formatRfc3339Seconds(t0 + startedMs) } };
  return {
    metadata: {
      namespace: 'team',
      name,
      ownerReferences,
      ...(isDeleted && { deletionTimestamp: formatRfc3339Seconds(t0) }),
    },
    spec: { nodeName: 'worker-1' },
    status: { phase: 'Running', containerStatuses: [{ state }] },
  };
}

async function* addedPods(): AsyncIterable<Buffer> {
  await Promise.resolve();
  for (const object of pods) yield Buffer.from(`${JSON.stringify({ type: 'ADDED', object })}\n`);
}

beforeEach(() => {
  time = new ManualTime();
  memories = new LockMemories();
  events = [];
  passedMs = 0;
  request.mockReset().mockImplementation(({ path }) => {
    const body = pods.find(({ metadata }) => path.endsWith(`/${metadata.name}`));
    if (body === undefined) return Promise.reject(new KubeError('not-found', 'no such pod'));
    return Promise.resolve({ status: 200, body, dateMs: null, warnings: [] });
  });
  stream
    .mockReset()
    .mockImplementation(() => Promise.resolve({ chunks: addedPods(), close: () => undefined }));
  const context = testContext({ request, stream } as unknown as KubeClient, {}, time);
  const nowMs = () => t0 + passedMs;
  const renewals = trackerOf(memories, { nowMs });
  moves = new RivalWorkloadReporter({
    ...context,
    nowMs,
    renewals,
    events: { record: (event) => events.push(event) },
  });
  renewals.onChange((change) => moves.changed(change));
  moves.start();
});

afterEach(() => moves.stop());

/** Each holder writes its lock every two seconds. An empty holder releases it. */
async function write(times: number, ...holders: readonly (readonly [LockRef, string])[]): Promise<void> {
  for (let count = 0; count < times; count += 1) {
    for (const [lock, holder] of holders) {
      const object = lease(lock, { holder, renewedAgoMs: -passedMs, version: passedMs + 1 });
      memories.stored(lock, readLock('Lease', object), time.monotonicMs(), 'watch');
    }
    await new Promise(setImmediate);
    passedMs += 2_000;
    time.advance(2_000);
  }
}

interface Story {
  readonly lock?: LockRef;
  readonly from?: string;
  readonly to?: string;
  readonly writesBefore?: number;
  readonly writesAfter?: number;
  readonly beside?: readonly (readonly [LockRef, string])[];
}

async function handOver(story: Story = {}): Promise<void> {
  const { lock = orders, from = blue, to = green, writesBefore = 3, writesAfter = 18, beside = [] } = story;
  await write(writesBefore, [lock, from]);
  await write(1, [lock, '']);
  await write(writesAfter, [lock, to], ...beside);
  await write(18 - writesAfter);
}

const rivals = [podOf(green), podOf(blueAgain)];

test.each([
  ['has a new pod', rivals],
  ['has restarted its container', [podOf(green), podOf(blue, { startedMs: 9_000 })]],
])('the former workload %s', async (_, present) => {
  pods = present;
  await handOver();
  expect(events).toMatchObject([
    { reason: 'TwoWorkloads', regarding: { name: 'orders', uid: 'uid-orders' } },
  ]);
  expect(events[0]?.note).toMatch(/team\/green holds it, and the Deployment team\/blue held it before/);
});

const jobs = ['backup-bbbbb', 'backup-ccccc', 'restore-ddddd'] as const;

test.each<[string, typeof pods, Story]>([
  ['a workload that was removed', [podOf(green)], {}],
  ['a workload whose pods are ending', [podOf(green), podOf(blueAgain, { isDeleted: true })], {}],
  [
    'a workload that has got a lock of its own',
    rivals,
    { beside: [[{ ...orders, name: 'own' }, blueAgain]] },
  ],
  ['a mutex, whose user goes on after the release', [podOf(green), podOf(blue)], {}],
  ['the lock of a node', rivals, { lock: { ...orders, name: 'drain-worker-1' } }],
  ['Jobs', jobs.slice(1).map((name) => podOf(name, { kind: 'Job' })), { from: jobs[0], to: jobs[2] }],
])('no Event for %s', async (_, present, story) => {
  pods = present;
  await handOver(story);
  expect([events, request.mock.calls.length]).toEqual([[], 2]);
});

test.each<[string, Story]>([
  ['a rollout', { to: blueAgain }],
  ['the revisions of Istio', { lock: { ...orders, name: 'istio-leader' } }],
  ['a former holder that never renewed', { writesBefore: 1 }],
  ['a new holder that has stopped', { writesAfter: 3 }],
])('no request for %s', async (_, story) => {
  pods = rivals;
  await handOver(story);
  expect([events, request.mock.calls, stream.mock.calls]).toEqual([[], [], []]);
});

test('a lookup that fails gives no Event, and the next move is checked', async () => {
  pods = rivals;
  stream.mockRejectedValueOnce(new KubeError('forbidden', 'no watch'));
  await handOver();
  expect(events).toEqual([]);
  await handOver({ lock: { ...orders, name: 'other' } });
  expect(events).toMatchObject([{ regarding: { name: 'other' } }]);
});
