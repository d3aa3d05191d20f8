import { setImmediate as settle } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';

import type { Enforcement } from '../../../../../src/core/reasons.ts';
import type { LeaderTask } from '../../../../../src/election/leader-task.ts';
import type { Term } from '../../../../../src/election/term.ts';
import { addMode } from '../../../../../src/features/mode/replica/plug-in.ts';
import { enforcementLabel } from '../../../../../src/policy/built-in.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { readPolicyObject } from '../../../../../src/policy/stored-object.ts';
import type { Replica } from '../../../../../src/webhook/feature.ts';
import type { ReplicaComponent } from '../../../../../src/webhook/replica/components.ts';
import { failure } from '../../../../support/kube-client/fake-api-server.ts';
import { ManualTime } from '../../../../support/kube-client/manual-time.ts';
import { memoryClient, type MemoryRequest } from '../../../../support/kube-client/memory-client.ts';
import { RecordingLogger } from '../../../../support/kube-client/recorder.ts';
import { metricOf, testContext, untilListed } from '../../../../support/webhook/replica-context.ts';

/** An API server that has only the ConfigMap `lockwarden-enforced`. */
class Cluster {
  readonly time = new ManualTime();
  hasConfigMap = false;
  isDown = false;
  writes = 0;
  #version = 1;
  readonly #watches: ReturnType<MemoryRequest['stream']>[] = [];

  readonly answer = (asked: MemoryRequest): void => {
    if (asked.method !== 'GET') this.writes += 1;
    if (asked.method === 'POST' && !this.isDown) this.#change('ADDED');
    const configMap = this.#configMap();
    if (this.isDown) asked.reply(503, failure(503, 'ServiceUnavailable'));
    else if (asked.url.searchParams.has('watch')) this.#watches.push(asked.stream());
    else if (asked.method === 'GET')
      asked.reply(200, { metadata: configMap.metadata, items: this.hasConfigMap ? [configMap] : [] });
    else if (this.hasConfigMap) asked.reply(200, configMap);
    else asked.reply(404, failure(404, 'NotFound'));
  };

  #configMap() {
    return { metadata: { name: 'lockwarden-enforced', uid: 'u', resourceVersion: String(this.#version) } };
  }

  #change(type: 'ADDED' | 'DELETED'): void {
    this.hasConfigMap = type === 'ADDED';
    this.#version += 1;
    for (const watch of this.#watches) watch.event(type, this.#configMap());
  }

  async deleteConfigMap(): Promise<void> {
    expect(this.hasConfigMap).toBe(true);
    this.#change('DELETED');
    await settle();
  }

  async wait(seconds: number): Promise<void> {
    for (let each = 0; each < seconds; each += 1) {
      await settle();
      this.time.advance(1_000);
    }
    await settle();
  }

  /** Starts a replica, which has read nothing until `sync` is called. */
  startReplica({ flag = 'Deny', leads = true }: { flag?: Enforcement; leads?: boolean } = {}) {
    const logger = new RecordingLogger();
    const context = testContext(memoryClient(this.answer), {}, this.time, logger);
    const store = new PolicyStore('own', flag);
    const record = vi.fn();
    const stopping = new AbortController();
    const { signal } = stopping;
    const add = (_: string, component: ReplicaComponent): ReplicaComponent => {
      component.start?.(signal);
      signal.addEventListener('abort', () => component.stop?.(signal));
      return component;
    };
    const lead = (task: LeaderTask) => leads && task.run({ signal } as Term);
    const guard = (call: unknown) => call;
    addMode({ context, store, events: { record }, add, lead, guard } as unknown as Replica);
    const stop = (): void => stopping.abort();
    onTestFinished(stop);
    const label = (value?: string): void =>
      store.putNamespace('own', value === undefined ? {} : { [enforcementLabel]: value });
    const sync = async (value?: string): Promise<void> => {
      label(value);
      await untilListed(context);
      await this.wait(2);
    };
    const dropped = () => metricOf(context, 'enforcement_dropped');
    return { context, store, logger, record, label, sync, stop, dropped };
  }

  async startEnforcing() {
    const replica = this.startReplica();
    await replica.sync();
    return replica;
  }
}

const eventAbout = (cause: string) => ({
  type: 'Warning',
  reason: 'EnforcementDropped',
  note: expect.stringContaining(cause) as string,
});

test.each(['Audit', 'Warn', 'a-typo'])(
  'the label %s is reported once, until it is removed',
  async (value) => {
    const cluster = new Cluster();
    const replica = await cluster.startEnforcing();
    expect(await replica.dropped()).toBe(0);
    replica.label(value);
    await cluster.wait(60);
    expect(await replica.dropped()).toBe(1);
    expect(replica.record.mock.calls).toMatchObject([[eventAbout(`the label ${enforcementLabel}`)]]);
    replica.label();
    await cluster.wait(10);
    expect(await replica.dropped()).toBe(0);
  },
);

test('a policy for all namespaces is a drop, and one for some is not', async () => {
  const cluster = new Cluster();
  const replica = await cluster.startEnforcing();
  const put = async (namespaces: readonly string[]): Promise<void> => {
    const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'mild' } as const;
    const spec = { match: { namespaces }, enforcement: 'Audit' };
    replica.store.put(readPolicyObject(ref, { metadata: { generation: 1 }, spec }));
    await cluster.wait(2);
  };
  await put(['team']);
  expect(await replica.dropped()).toBe(0);
  await put(['*']);
  expect(replica.record.mock.calls).toMatchObject([[eventAbout('clusterlockpolicy/mild')]]);
});

test('a replica that starts with a mild flag reports the drop, once it can read the ConfigMap', async () => {
  const cluster = new Cluster();
  (await cluster.startEnforcing()).stop();
  cluster.isDown = true;
  const replica = cluster.startReplica({ flag: 'Audit' });
  await replica.sync();
  expect(await replica.dropped()).toBeUndefined();
  cluster.isDown = false;
  await cluster.wait(30);
  expect(await replica.dropped()).toBe(1);
  expect(replica.record.mock.calls).toMatchObject([[eventAbout('the flag --enforcement')]]);
});

test('deleting the ConfigMap ends the report, and the next drop outlasts a restart again', async () => {
  const cluster = new Cluster();
  const replica = await cluster.startEnforcing();
  replica.label('Audit');
  await cluster.wait(2);
  await cluster.deleteConfigMap();
  await cluster.wait(10);
  expect([await replica.dropped(), cluster.hasConfigMap]).toEqual([0, false]);
  replica.label();
  await cluster.wait(2);
  expect(cluster.hasConfigMap).toBe(true);
});

test('a deletion just before a drop by new replicas accepts nothing', async () => {
  const cluster = new Cluster();
  const old = await cluster.startEnforcing();
  await cluster.deleteConfigMap();
  old.stop();
  const replica = cluster.startReplica({ flag: 'Audit' });
  await replica.sync();
  expect(await replica.dropped()).toBe(1);
});

test('a ConfigMap that could not be restored before the drop is restored in it, so that it can be deleted', async () => {
  const cluster = new Cluster();
  const replica = await cluster.startEnforcing();
  cluster.isDown = true;
  await cluster.deleteConfigMap();
  replica.label('Audit');
  await cluster.wait(30);
  expect([await replica.dropped(), cluster.hasConfigMap]).toEqual([1, false]);
  cluster.isDown = false;
  await cluster.wait(60);
  expect(await replica.dropped()).toBe(1);
  await cluster.deleteConfigMap();
  await cluster.wait(120);
  expect([await replica.dropped(), cluster.hasConfigMap]).toEqual([0, false]);
});

test('a deletion right after the drop accepts it on every replica', async () => {
  const cluster = new Cluster();
  const replicas = [await cluster.startEnforcing(), cluster.startReplica({ leads: false })];
  await replicas[1]!.sync();
  for (const { label } of replicas) label('Audit');
  await cluster.deleteConfigMap();
  await cluster.wait(120);
  for (const { dropped } of replicas) expect([await dropped(), cluster.hasConfigMap]).toEqual([0, false]);
});

test('an idle cluster writes nothing', async () => {
  const cluster = new Cluster();
  await cluster.startEnforcing();
  const { writes } = cluster;
  await cluster.wait(120);
  expect(cluster.writes).toBe(writes);
});

test('a first installation is quiet, although its store enforces until the namespace is read', async () => {
  const cluster = new Cluster();
  const replica = cluster.startReplica();
  await cluster.wait(5);
  await untilListed(replica.context);
  await cluster.wait(5);
  replica.label('Audit');
  await cluster.wait(120);
  expect([await replica.dropped(), cluster.hasConfigMap, cluster.writes]).toEqual([0, false, 0]);
  expect(replica.record).not.toHaveBeenCalled();
});

test('an old replica is quiet during a rollout that ends audit-only', async () => {
  const cluster = new Cluster();
  const old = cluster.startReplica({ flag: 'Audit', leads: false });
  await old.sync();
  await cluster.startEnforcing();
  await cluster.wait(60);
  expect([await old.dropped(), cluster.hasConfigMap]).toEqual([0, true]);
});
