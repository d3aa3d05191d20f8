/** Thefts whose steps are spread over replicas and restarts, on a real API server, and the delay of shared facts. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';

import type { KubeError } from '../../src/kube-client/errors.ts';
import { listAt, objectAt } from '../../src/general/json.ts';
import { failureOf, microTime, Namespace, withSpec } from '../support/kube-client/cluster.ts';
import { describeStorm, storm } from '../support/facts-storm.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { Replica, startRouter, type Router } from './support/in-process-replicas.ts';
import { clientFor, configurationsPath, nameOf } from './support/requests.ts';

const kubeconfig = inject('kubeconfig');
const client = clientFor(kubeconfig);
const name = `shared-facts-${process.pid}`;

let team: TestNamespace;
let own: Namespace;
let router: Router;
let a: Candidate;
let b: Candidate;
let replicas: Replica[];
let A: Replica;
let B: Replica;

beforeAll(async () => {
  team = await createTestNamespace(kubeconfig, 'shared-facts');
  own = await Namespace.create(client, `${team.name}-own`);
  await team.serviceAccount('elector');
  router = await startRouter(name, team.name);
  await client.request({ method: 'POST', path: configurationsPath, body: router.configuration });
  a = await createCandidate(team, 'elector', 'a-0');
  b = await createCandidate(team, 'elector', 'b-0');
  // A new registration takes effect within a second. These writes may fail, because no replica checks yet.
  while (router.calls === 0) {
    await failureOf(a.locks.post('leases', 'probe', {}));
    await failureOf(a.locks.delete('leases', 'probe'));
  }
});

afterAll(async () => {
  await client.request({ method: 'DELETE', path: `${configurationsPath}/${name}` });
  await router.close();
  await team.clear();
  a.close();
  b.close();
  client.close();
});

beforeEach(async () => {
  replicas = [];
  [A, B] = await Promise.all([startReplica(), startReplica()]);
  router.judge = A;
});

afterEach(async () => {
  await Promise.all(replicas.map((each) => each.stop()));
});

async function startReplica(): Promise<Replica> {
  const replica = new Replica(client, own.name);
  replicas.push(replica);
  await replica.start();
  return replica;
}

/** The holder acquires the lock through A, and B learns of it. Its renewal reaches no replica. */
async function held(lock: string, holder = a): Promise<void> {
  router.judge = A;
  expect(await holder.create(lock, 15)).toBeNull();
  await B.untilReceived(lock);
  const { calls } = router;
  expect(await holder.renew(lock)).toBeNull();
  expect(router.calls).toBe(calls);
}

/** The rule that a write was rejected by, or null. */
const ruleOf = (error: KubeError | null): string | null =>
  error === null ? null : (/\[lockwarden (\w+ \w+)/.exec(error.message)?.[1] ?? error.message);

async function at(judge: Replica, write: () => Promise<unknown>): Promise<string | null> {
  router.judge = judge;
  return ruleOf(await failureOf(write()));
}

const release = (by: Candidate, lock: string) => () =>
  by.locks.put('leases', lock, (object) => {
    return withSpec(object, { holderIdentity: '', leaseDurationSeconds: 1, renewTime: microTime() });
  });
const remove = (by: Candidate, lock: string) => () => by.locks.delete('leases', lock);
const create =
  (by: Candidate, lock: string, more: object = {}) =>
  () => {
    const renewTime = microTime();
    const spec = {
      holderIdentity: by.name,
      leaseDurationSeconds: 15,
      acquireTime: renewTime,
      renewTime,
      leaseTransitions: 0,
    };
    return by.locks.post('leases', lock, { spec: { ...spec, ...more } });
  };
const take = (by: Candidate, lock: string) => () =>
  by.locks.put('leases', lock, (object) => {
    const renewTime = microTime();
    const leaseTransitions = Number(objectAt(object, 'spec')['leaseTransitions'] ?? 0) + 1;
    const times = { acquireTime: renewTime, renewTime, leaseTransitions };
    return withSpec(object, { holderIdentity: by.name, leaseDurationSeconds: 15, ...times });
  });

describe('steps spread over replicas', () => {
  test('deleted at A, re-created at B: rejected under any identity', async () => {
    await held('delete-here');
    expect(await at(A, remove(b, 'delete-here'))).toBeNull();
    await B.untilReceived('delete-here', ({ deleted }) => deleted !== null);
    expect(await at(B, create(b, 'delete-here'))).toBe('C3 PrematureRecreation');
    expect(await at(B, create(b, 'delete-here', { holderIdentity: a.name, leaseDurationSeconds: 1 }))).toBe(
      'C3 PrematureRecreation',
    );
    expect(await at(B, create(a, 'delete-here'))).toBeNull();
  });

  test('deleted at A, re-created without a holder and acquired at B: rejected', async () => {
    await held('launder');
    expect(await at(A, remove(b, 'launder'))).toBeNull();
    await B.untilReceived('launder', ({ deleted }) => deleted !== null);
    expect(await at(B, () => b.locks.post('leases', 'launder', { spec: {} }))).toBeNull();
    expect(await at(B, take(b, 'launder'))).toBe('U3 PrematureRecreation');
  });

  test('acquired at A, released at B: rejected for another, allowed to the holder', async () => {
    await held('release-there');
    expect(await at(B, release(b, 'release-there'))).toBe('U11 ForeignRelease');
    expect(await at(B, release(a, 'release-there'))).toBeNull();
  });

  test('deleted by its holder at A, another creates at B at once', async () => {
    await held('own-deletion');
    expect(await at(A, remove(a, 'own-deletion'))).toBeNull();
    await B.untilReceived('own-deletion', ({ deleted }) => deleted !== null);
    expect(await at(B, create(b, 'own-deletion'))).toBeNull();
  });
});

describe('steps spread over a restart', () => {
  /** Stops both replicas, and starts a new one. */
  async function restarted(): Promise<Replica> {
    await Promise.all([A.stop(), B.stop()]);
    return startReplica();
  }

  test('acquired before, released after: rejected for another, allowed to the holder', async () => {
    await held('release-after');
    const C = await restarted();
    expect(await at(C, release(b, 'release-after'))).toBe('U11 ForeignRelease');
    expect(await at(C, release(a, 'release-after'))).toBeNull();
  });

  test('deleted before, re-created after: rejected', async () => {
    await held('delete-before');
    expect(await at(A, remove(b, 'delete-before'))).toBeNull();
    await B.untilReceived('delete-before', ({ deleted }) => deleted !== null);
    const C = await restarted();
    expect(await at(C, create(b, 'delete-before'))).toBe('C3 PrematureRecreation');
    expect(await at(C, create(a, 'delete-before'))).toBeNull();
  });

  test('a replica writes its pending facts at shutdown', async () => {
    router.judge = A;
    expect(await a.create('published-at-shutdown', 15)).toBeNull();
    while (!A.published.some(({ lock }) => lock === 'published-at-shutdown')) await new Promise(setImmediate);
    const C = await restarted();
    expect(await at(C, release(b, 'published-at-shutdown'))).toBe('U11 ForeignRelease');
  });
});

test('a restarted StatefulSet pod releases its locks through any replica', async () => {
  const locks = ['set-a', 'set-b', 'set-c'];
  const before = await createCandidate(team, 'elector', 'web-0');
  for (const lock of locks) await held(lock, before);
  before.close();
  const after = await createCandidate(team, 'elector', 'web-0');
  expect(after.podUid).not.toBe(before.podUid);
  for (const lock of locks) expect(await after.renew(lock)).toBeNull();
  const C = await startReplica();
  for (const [lock, judge] of [
    ['set-a', A],
    ['set-b', B],
    ['set-c', C],
  ] as const)
    expect(await at(judge, release(after, lock))).toBeNull();
  after.close();
});

test('foreign ConfigMaps and corrupt shards are ignored', async () => {
  const labels = { 'app.kubernetes.io/managed-by': 'lockwarden', 'lockwarden.dev/component': 'facts' };
  await own.post('configmaps', 'somebody-elses', { metadata: { labels }, data: { facts: 'x' } });
  const { body } = await client.request({ method: 'GET', path: own.collection('configmaps') });
  for (const item of listAt(body, 'items')) {
    const shard = nameOf(item);
    if (shard.startsWith('lockwarden-facts-'))
      await own.put('configmaps', shard, (object) => ({ ...object, data: { facts: 'nonsense\n[[[\n' } }));
  }
  await held('undisturbed');
  expect(await at(B, release(b, 'undisturbed'))).toBe('U11 ForeignRelease');
});

test('a confirmed change of holder reaches another replica quickly', async () => {
  const changes = 200;
  expect(await at(A, create(a, 'window'))).toBeNull();
  const windows: number[] = [];
  for (let i = 0; i < changes; i += 1) {
    const [from, to] = i % 2 === 0 ? [a, b] : [b, a];
    expect(await at(A, release(from, 'window'))).toBeNull();
    expect(await at(A, take(to, 'window'))).toBeNull();
    const received = await B.untilReceived(
      'window',
      ({ holderPodFacts }) => holderPodFacts.length > 0 && holderPodFacts.at(-1)?.transitions === i + 1,
    );
    const published = A.published.findLast(({ facts }) => facts.holderPodFacts.at(-1)?.transitions === i + 1);
    windows.push(received.atMs - (published?.atMs ?? NaN));
  }
  const sorted = windows.sort((x, y) => x - y);
  const [median = NaN, p95 = NaN, longest = NaN] = [0.5, 0.95, 1].map(
    (share) => sorted[Math.floor((changes - 1) * share)],
  );
  console.log(
    `the window over ${changes} changes: median ${median.toFixed(1)} ms, p95 ${p95.toFixed(1)} ms, longest ${longest.toFixed(1)} ms`,
  );
  expect(median).toBeLessThan(250);
  expect(longest).toBeLessThan(5_000);
});

test('10,000 changes of holder a minute are all shared, with bounded writes and delay', async () => {
  const apart = await Namespace.create(client, `${own.name}-storm`);
  const result = await storm(client, apart.name, { locks: 2_550, perSecond: 170 });
  console.log(describeStorm(result));
  expect(result).toMatchObject({ received: 2_550, dropped: 0 });
  // The rate is limited after a burst of 256 writes (docs/development/decisions/0007-shared-facts.md).
  expect((result.writes - 256) / (result.tookMs / 1000)).toBeLessThanOrEqual(41);
  expect(result.lagMs.max).toBeLessThan(30_000);
});

test('without the namespace, decisions still work, and facts are written once it exists', async () => {
  const namespace = `${team.name}-late`;
  const isolated = new Replica(client, namespace);
  replicas.push(isolated);
  await isolated.start();
  expect(await at(isolated, create(a, 'lonely'))).toBeNull();
  while (isolated.published.length === 0) await new Promise(setImmediate);
  expect(await at(isolated, take(b, 'lonely'))).toBe('U15 PrematureTakeover');
  expect(await at(isolated, release(a, 'lonely'))).toBeNull();
  expect(await at(isolated, take(b, 'lonely'))).toBeNull();
  while (isolated.published.length < 2) await new Promise(setImmediate);
  const sum = async (name: string): Promise<number> =>
    (await isolated.metrics.registry.getSingleMetric(`lockwarden_shared_facts_${name}`)?.get())?.values[0]
      ?.value ?? 0;
  const patience = { timeout: 60_000 };
  await expect.poll(() => sum('write_failures_total'), patience).toBeGreaterThan(0);
  expect(await sum('writes_total')).toBe(0);
  await Namespace.create(client, namespace);
  await expect.poll(() => sum('writes_total'), patience).toBeGreaterThan(0);
  expect(await sum('dropped_total')).toBe(0);
});
