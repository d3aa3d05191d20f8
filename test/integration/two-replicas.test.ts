/** The main job on the default installation: two replicas with the permissions of the manifests, and each call may reach either. */
// @module-tag trial
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { JsonObject } from '../../src/general/json.ts';
import { formatMetaV1Time } from '../../src/core/locks/recorded-time.ts';
import { objectsIn } from '../../tools/render.ts';
import { failureOf, microTime, Namespace, withRecord, type Plural } from '../support/kube-client/cluster.ts';
import { read } from '../project/style/tree.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { routeEachCall, type CallRouter } from './support/call-router.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { ElectorGroup } from './support/pod-elector.ts';
import { ReplicaSet } from './support/replica-set.ts';
import { clientFor } from './support/requests.ts';
import { untilInCharge } from './support/serve-process.ts';

/** LIMIT: what takes seconds on an idle machine takes minutes on one that runs other tests too. */
const timeout = 400_000;
const attempts = 200;

/** A pod that writes one lock. No lease expires during the tests. */
class Writer {
  readonly #locks: Namespace;
  readonly #lock: readonly [Plural, string];
  /** An identity without the pod's name, so that only a fact can tell a replica whose it is. */
  readonly #identity = randomUUID();

  constructor(locks: Namespace, ...lock: readonly [Plural, string]) {
    this.#locks = locks;
    this.#lock = lock;
  }

  create(change: JsonObject = {}): Promise<unknown> {
    return this.#locks.post(...this.#lock, this.#object(change));
  }

  take(type: 'merge' | 'apply' = 'merge'): Promise<unknown> {
    return this.#locks.patch(...this.#lock, type, this.#object({}));
  }

  release(): Promise<unknown> {
    return this.#locks.patch(
      ...this.#lock,
      'merge',
      this.#object({ holderIdentity: '', leaseDurationSeconds: 1 }),
    );
  }

  delete(): Promise<unknown> {
    return this.#locks.delete(...this.#lock);
  }

  #object(change: JsonObject): JsonObject {
    const isLease = this.#lock[0] === 'leases';
    const now = isLease ? microTime() : formatMetaV1Time(Date.now());
    const record = {
      holderIdentity: this.#identity,
      leaseDurationSeconds: 3_600,
      acquireTime: now,
      renewTime: now,
      ...change,
    };
    return isLease ? { spec: record } : withRecord({}, JSON.stringify(record));
  }
}

const thefts = Object.entries<(thief: Writer) => Promise<unknown>>({
  'release-take': (thief) => thief.release().then(() => thief.take()),
  'delete-create': (thief) => thief.delete().then(() => thief.create()),
  'delete-apply': (thief) => thief.delete().then(() => thief.take('apply')),
  'delete-create-free-take': async (thief) => {
    await thief.delete();
    await thief.create({ holderIdentity: '' });
    await thief.take();
  },
});

let cluster: Cluster;
let replicas: ReplicaSet;
let router: CallRouter;
let team: TestNamespace;
let electors: ElectorGroup;
let pods: readonly [Namespace, Namespace];

function writersOf(plural: Plural, name: string): readonly [Writer, Writer] {
  return [new Writer(pods[0], plural, name), new Writer(pods[1], plural, name)];
}

beforeAll(async () => {
  cluster = await startCluster();
  const { controlPlane, client } = cluster;
  for (const object of objectsIn(read('manifests/install.yaml'))) await new Applier(client).apply(object);
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  replicas = await ReplicaSet.create({ kubeconfig, client });
  await replicas.start(2);
  await replicas.untilReady();
  router = await routeEachCall(replicas, client);
  for (const { process } of replicas.replicas) await process.untilLine('canary proven');
  await untilInCharge(client);
  team = await createTestNamespace(controlPlane.kubeconfig, 'two-replicas');
  electors = new ElectorGroup(team);
  await team.serviceAccount('candidate');
  const pod = async (name: string) =>
    new Namespace(clientFor((await team.pod(name, 'candidate')).kubeconfig), team.name);
  pods = [await pod('leader'), await pod('other')];
}, timeout);

afterAll(async () => {
  await replicas.close();
  await cluster.controlPlane.stop();
  await electors.killAll();
  router.close();
  for (const { client } of [...pods, cluster]) client.close();
});

describe.for(['leases', 'configmaps', 'endpoints'] as const)('%s', (plural) => {
  test('a program hands a lock back and forth without pauses', { timeout }, async () => {
    const [first, second] = writersOf(plural, 'mutex');
    for (let round = 0; round < 5; round++) {
      await first.create();
      expect((await failureOf(second.create()))?.reason).toBe('AlreadyExists');
      await first.release();
      await second.take();
      await second.delete();
    }
  });

  test(`thefts without pauses win 0 of ${attempts} times`, { timeout }, async () => {
    const before = [...router.calls];
    const unrejected: string[] = [];
    for (let round = 0; round < attempts / thefts.length; round++)
      await Promise.all(
        thefts.map(async ([name, steal]) => {
          const [leader, thief] = writersOf(plural, `${name}-${round}`);
          await leader.create();
          const startMs = performance.now();
          const answer = (await failureOf(steal(thief)))?.message ?? 'won';
          if (!/\[lockwarden (C3|U3|U11|U15) /.test(answer))
            unrejected.push(
              `${name}-${round}, after ${Math.round(performance.now() - startMs)} ms: ${answer}`,
            );
        }),
      );
    expect(unrejected).toEqual([]);
    for (const [index, calls] of router.calls.entries())
      expect(calls - before[index]!).toBeGreaterThan(attempts / 2);
  });
});

test(
  'client-go’s candidates hand over without a rejection, after a release and after a crash',
  { timeout },
  async () => {
    const options = { releaseOnCancel: true, leaseDurationMs: 5_000, renewDeadlineMs: 4_000 };
    let waiting = await Promise.all(
      [0, 1, 2, 3, 4].map((index) => electors.start('election', `elector-${index}`, options)),
    );
    while (waiting.length > 0) {
      const leader = await Promise.any(waiting.map((each) => each.until('started-leading').then(() => each)));
      waiting = waiting.filter((each) => each !== leader);
      await (waiting.length === 2 ? leader.kill() : leader.stop());
    }
    const events = electors.all.flatMap((each) => each.events.map((event) => JSON.stringify(event)));
    expect(events.filter((event) => event.includes('denied'))).toEqual([]);
  },
);
