/** Early release on a scripted API server: which pods are watched, when, and what is written. */
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { PodRef } from '../../src/core/facts.ts';
import type { LockRef } from '../../src/core/lock.ts';
import { monotonicMs } from '../../src/core/time.ts';
import { Failover, type DeadHolderOutcome } from '../../src/failover/failover.ts';
import { fenceObjects } from '../../src/fence/objects.ts';
import type { DeadHolder } from '../../src/policy/policy.ts';
import { LockMemories } from '../../src/webhook/lock-memories.ts';
import {
  failure,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../api-server/support/fake-api-server.ts';
import { record, stored } from '../support/locks.ts';

const lock: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };
const pod: PodRef = { namespace: 'team', name: 'op-0', uid: 'uid-1' };
const uuid = 'bbbbbbbb-0000-4000-8000-000000000002';
const holder = `op-0_${uuid}`;
const startMs = Date.parse('2026-03-01T12:00:00Z');

/** A cluster with one lock, in which time passes when the test says so. */
class TestCluster {
  readonly failover: Failover;
  readonly outcomes: DeadHolderOutcome[] = [];
  readonly events: string[] = [];
  readonly logged: { readonly message: string; readonly fields: object }[] = [];
  readonly #memories = new LockMemories();
  readonly #term = new AbortController();
  readonly #running: Promise<void>;
  #nowMs = 0;
  #version = 100;
  deadHolder: DeadHolder = { action: 'Release', container: null };
  holderPod: PodRef | null = pod;

  constructor(server: FakeApiServer) {
    const log = (fields: object, message: string): void => {
      this.logged.push({ message, fields });
    };
    this.#memories.onShown((ref, before, after) => this.failover.shown(ref, before, after));
    this.failover = new Failover({
      client: server.client,
      namespace: 'lockwarden-system',
      deadHolderFor: () => this.deadHolder,
      holderPodOf: () => this.holderPod,
      nowMs: () => startMs + this.#nowMs,
      recordEvent: ({ reason, note }) => this.events.push(`${reason}: ${note}`),
      count: (outcome) => this.outcomes.push(outcome),
      clock: { monotonicMs: () => monotonicMs(this.#nowMs) },
      logger: { info: log, warn: log, error: log },
    });
    const { signal } = this.#term;
    this.#running = this.failover.run({
      signal,
      fence: 0,
      token: '0',
      guard: () => undefined,
      remainingMs: () => Infinity,
    });
  }

  /** The holder (null: nobody) writes the lock `atMs` after the start. */
  write(atMs: number, by: string | null = holder, acquiredAtMs = 0): void {
    this.#nowMs = atMs;
    this.#version += 1;
    const written = record({ holder: by, renewed: startMs + atMs, acquired: startMs + acquiredAtMs });
    const state = { ...stored(written, startMs + atMs), version: this.#version };
    this.#memories.stored(lock, state, monotonicMs(atMs), true);
  }

  /** The holder has led for ten seconds, and renewed every two. */
  lead(by = holder): void {
    for (const atMs of [0, 2_000, 4_000, 6_000, 8_000, 10_000]) this.write(atMs, by);
  }

  pass(toMs: number): void {
    this.#nowMs = toMs;
    this.failover.wake();
  }

  async stop(): Promise<void> {
    this.#term.abort();
    await this.#running;
  }
}

const timeAt = (ms: number): string => new Date(startMs + ms).toISOString();
const running = { running: { startedAt: timeAt(-60_000) } };
const killedAt = (ms: number): object => ({
  terminated: { containerID: 'containerd://1', reason: 'Error', finishedAt: timeAt(ms) },
});
const podObject = (state: object, lastState: object = {}): object => ({
  kind: 'Pod',
  metadata: { name: 'op-0', uid: 'uid-1', resourceVersion: '200' },
  spec: { nodeName: 'node-1' },
  status: { phase: 'Running', containerStatuses: [{ name: 'main', state, lastState }] },
});
const restarted = podObject({ running: { startedAt: timeAt(12_000) } }, killedAt(11_000));

let server: FakeApiServer;
let cluster: TestCluster;

beforeEach(async () => {
  server = await startFakeApiServer();
  cluster = new TestCluster(server);
});

afterEach(async () => {
  await cluster.stop();
  await server.close();
});

/** Answers that no stop is in force, and returns the release. */
async function nextRelease(): Promise<Asked> {
  const stop = await server.next();
  expect(stop.url.pathname).toBe(
    '/api/v1/namespaces/lockwarden-system/configmaps/lockwarden-early-release-stopped',
  );
  stop.reply(404, failure(404, 'NotFound'));
  return server.next();
}

async function reportLate(object: object): Promise<Asked> {
  cluster.lead();
  cluster.pass(12_900);
  const watch = await server.next();
  watch.stream().event('MODIFIED', object);
  return watch;
}

describe('a leader that dies', () => {
  it('has its lock released, from the version of its last renewal on, and only at that version', async () => {
    const watch = await reportLate(restarted);
    expect(watch.url.pathname).toBe('/api/v1/namespaces/team/pods');
    expect(Object.fromEntries(watch.url.searchParams)).toEqual({
      watch: 'true',
      fieldSelector: 'metadata.name=op-0',
      resourceVersion: '106',
    });
    const release = await nextRelease();
    expect([release.method, release.url.pathname]).toEqual([
      'PATCH',
      '/apis/coordination.k8s.io/v1/namespaces/team/leases/orders',
    ]);
    const now = timeAt(12_900).replace('Z', '000Z');
    expect(release.body).toEqual({
      metadata: { resourceVersion: '106' },
      spec: { holderIdentity: '', leaseDurationSeconds: 1, acquireTime: now, renewTime: now },
    });
    release.reply(200, {});
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['released']));
    expect(cluster.events).toEqual([
      `DeadHolderReleased: its holder \`${holder}\` has died; released 12.1 s before its lease would have run out`,
    ]);
    expect(cluster.logged.at(-1)).toMatchObject({
      message: 'lock released for its dead holder',
      fields: {
        lock: 'lease/team/orders',
        pod: 'team/op-0',
        proof: 'ContainerEnded',
        silentMs: 2_900,
        savedMs: 12_100,
      },
    });
  });

  it('is only recorded if the policy says so', async () => {
    cluster.deadHolder = { action: 'Record', container: null };
    await reportLate(restarted);
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['recorded']));
    expect(server.waiting).toBe(0);
  });

  it('is released after a conflict with a renewal from before its death', async () => {
    await reportLate(restarted);
    (await nextRelease()).reply(409, failure(409, 'Conflict'));
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['conflict']));
    cluster.write(11_500);
    const again = await nextRelease();
    expect(again.body).toMatchObject({ metadata: { resourceVersion: '107' } });
    again.reply(200, {});
  });

  it('is not logged as unreported if its lease expires after a conflict', async () => {
    await reportLate(restarted);
    (await nextRelease()).reply(409, failure(409, 'Conflict'));
    // The test must get ahead of the next attempt, so it polls fast.
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['conflict']), { interval: 1 });
    cluster.pass(25_000);
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['conflict', 'unproven']));
    expect(cluster.logged).toEqual([]);
  });

  it('keeps its lock if lockwarden lacks the permission', async () => {
    await reportLate(restarted);
    (await nextRelease()).reply(403, failure(403, 'Forbidden', 'leases is forbidden'));
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['prevented']));
    expect(cluster.logged.at(-1)?.fields).toMatchObject({
      why: expect.stringContaining('forbidden') as string,
    });
  });
});

describe('a leader that lives', () => {
  it('costs no request while it renews', async () => {
    cluster.lead();
    cluster.pass(12_700);
    await sleep(150);
    expect(server.waiting).toBe(0);
  });

  it('keeps its lock when it is frozen, to the end of its lease', async () => {
    await reportLate(podObject(running));
    await vi.waitFor(() => expect(server.waiting).toBe(0));
    cluster.pass(25_000);
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['unproven']));
    expect(cluster.logged.at(-1)).toMatchObject({
      message: 'silent holder not released',
      fields: { why: expect.stringMatching(/^container main has not ended|^nobody has reported/) as string },
    });
  });

  it('is no longer watched once it renews after all', async () => {
    await reportLate(podObject(running));
    cluster.write(13_000);
    cluster.pass(18_000);
    const second = await server.next();
    expect(second.url.searchParams.get('resourceVersion')).toBe('107');
  });

  it('stops all early releases if it had been declared dead', async () => {
    await reportLate(restarted);
    (await nextRelease()).reply(200, {});
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['released']));
    cluster.write(13_000, null);
    cluster.write(20_000, holder, 20_000);
    const stop = await server.next();
    expect(stop.body).toMatchObject({
      kind: 'ConfigMap',
      metadata: { name: 'lockwarden-early-release-stopped' },
      data: { reason: `${holder} had been declared dead, and has written lease/team/orders again` },
    });
    stop.reply(201, {});
    expect(cluster.outcomes).toEqual(['released', 'wrong']);
  });
});

describe('a silent leader under ReleaseSilent', () => {
  /** Lets the leader miss two renewals, and answers the requests for its pod and its fence. Returns the watch of the pod. */
  async function fallSilent({
    workload = 'op',
    serviceAccountName = 'op',
    uid = pod.uid,
    identity = holder,
  }): Promise<Asked> {
    const candidates = { serviceAccount: 'op', workload };
    const [policy, binding] = fenceObjects({ ...lock, lock: lock.name, candidates, writes: [] });
    const answers: Readonly<Record<string, object>> = {
      'op-0': { metadata: { uid }, spec: { serviceAccountName } },
      validatingadmissionpolicies: { items: [policy] },
      validatingadmissionpolicybindings: { items: [binding] },
    };
    cluster.deadHolder = { action: 'ReleaseSilent', container: null };
    cluster.lead(identity);
    cluster.pass(14_900);
    const requests = [await server.next(), await server.next(), await server.next(), await server.next()];
    const watch = requests.find(({ url }) => url.searchParams.has('watch'))!;
    for (const request of requests)
      if (request !== watch) request.reply(200, answers[basename(request.url.pathname)]);
    return watch;
  }

  it('is released if a fence refuses its pod, also if the pod reports during the release', async () => {
    const watch = await fallSilent({});
    const release = await nextRelease();
    watch.stream().event('MODIFIED', podObject(running));
    await sleep(200);
    release.reply(200, {});
    await vi.waitFor(() => expect(cluster.outcomes).toEqual(['released']));
    expect(cluster.events).toEqual([expect.stringContaining('has missed two renewals')]);
  });

  it.each([
    ['the fence is for another workload', { workload: 'other' }],
    ['the pod has another ServiceAccount', { serviceAccountName: 'default' }],
    ['the pod has been replaced', { uid: 'uid-2' }],
    ['its identity names another pod of the workload', { identity: `op-1_${uuid}` }],
    ['its identity names a pod with a longer name', { identity: `op-01_${uuid}` }],
  ])('keeps its lock if %s', async (_, difference) => {
    await fallSilent(difference);
    await sleep(500);
    expect(server.waiting).toBe(0);
  });
});

it('while early releases are stopped, a dead leader keeps its lock', async () => {
  await reportLate(restarted);
  (await server.next()).reply(200, { data: { reason: 'a proof was wrong' } });
  await vi.waitFor(() => expect(cluster.outcomes).toEqual(['prevented']));
  expect(server.waiting).toBe(0);
});
