import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, inject, test, vi } from 'vitest';

import { timerSleep } from '../../src/runtime/ports.ts';
import { LockMemories } from '../../src/webhook/judge/lock-memories.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { LockWatches } from '../../src/webhook/replica/lock-watch.ts';
import { createKubeClient, type KubeClient, type KubeStream } from '../../src/kube-client/client.ts';
import { KubeError } from '../../src/kube-client/errors.ts';
import { isObject, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { collectionPath } from '../../src/kube-client/paths.ts';
import * as resources from '../../src/kube-client/resources.ts';
import type { KubeObject } from '../../src/kube-client/objects.ts';
import type { WatchedObject, WatchedResource } from '../../src/kube-client/resource.ts';
import { Watch } from '../../src/kube-client/watch.ts';
import { nodeLeaseNamespace } from '../../src/policy/built-in.ts';
import { startControlPlane, type ControlPlane } from '../../src/sandbox/control-plane.ts';
import {
  failureOf,
  leaderAnnotation,
  microTime,
  Namespace,
  withRecord,
} from '../support/kube-client/cluster.ts';
import { RecordingLogger, RecordingSink } from '../support/kube-client/recorder.ts';
import { testContext, untilListed } from '../support/webhook/replica-context.ts';
import { clientFor } from './support/requests.ts';
import { collectedHeapBytes } from '../support/heap.ts';

/** A recording sink that also keeps the objects. */
class KeepingSink extends RecordingSink {
  readonly objects: JsonObject[] = [];

  override listed(objects: readonly WatchedObject<KubeObject>[]): void {
    this.objects.push(...objects.map((each) => each.object));
    for (const each of objects) this.add(`listed ${each.namespace}/${each.name}`);
  }
  override added(object: WatchedObject<KubeObject>): void {
    this.#keep('added', object);
  }
  override modified(object: WatchedObject<KubeObject>): void {
    this.#keep('modified', object);
  }
  override deleted(object: WatchedObject<KubeObject>): void {
    this.#keep('deleted', object);
  }
  override deletedUnseen(object: { namespace: string; name: string }): void {
    this.add(`deletedUnseen ${object.namespace}/${object.name}`);
  }
  #keep(what: string, object: WatchedObject<KubeObject>): void {
    this.objects.push(object.object);
    this.add(`${what} ${object.namespace}/${object.name}`);
  }
}

/** A client whose streams can be cut and delayed, to simulate network faults. */
class InterruptibleClient implements KubeClient {
  readonly server: string;
  readonly #client: KubeClient;
  readonly #streams = new Set<KubeStream>();
  #held: Promise<void> = Promise.resolve();

  constructor(client: KubeClient) {
    this.#client = client;
    this.server = client.server;
  }
  request(...args: Parameters<KubeClient['request']>): ReturnType<KubeClient['request']> {
    return this.#client.request(...args);
  }
  async stream(...args: Parameters<KubeClient['stream']>): Promise<KubeStream> {
    await this.#held;
    const stream = await this.#client.stream(...args);
    this.#streams.add(stream);
    return stream;
  }
  close(): void {
    this.#client.close();
  }
  /** Cuts all streams; new ones wait until the returned function is called. */
  cut(): () => void {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    this.#held = promise;
    for (const stream of this.#streams) stream.close();
    this.#streams.clear();
    return () => resolve(undefined);
  }
}

let controlPlane: ControlPlane;
let client: InterruptibleClient;
let ns: Namespace;
let watch: Watch<KubeObject> | null = null;
let sink: KeepingSink;

beforeAll(async () => {
  // A dedicated control plane, because the tests restart it.
  controlPlane = await startControlPlane({
    binaries: inject('binaries'),
    apiserverFlags: ['--etcd-compaction-interval=1s'],
  });
  client = new InterruptibleClient(clientFor(controlPlane.kubeconfig));
  ns = await Namespace.create(client, 'watched');
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

beforeEach(() => {
  sink = new KeepingSink();
});

afterEach(async () => {
  await watch?.stop();
  for (const plural of ['leases', 'configmaps'] as const) await ns.deleteCollection(plural);
});

const leases = { ...resources.leases, namespace: 'watched' };
const records: WatchedResource<KubeObject> = {
  ...resources.configMaps,
  namespace: 'watched',
  metadataOnly: true,
  passes: (object) => leaderAnnotation in objectAt(objectAt(object, 'metadata'), 'annotations'),
};

async function start(resource: WatchedResource<KubeObject>): Promise<void> {
  const backoff = { baseMs: 50, capMs: 200 };
  watch = new Watch(client, resource, sink, {
    clock: systemClock(),
    sleep: timerSleep,
    logger: new RecordingLogger(),
    backoff,
  });
  watch.start();
  await sink.until('connected');
}

describe('leases', () => {
  test('arrive whole and raw: listed, added, modified, deleted', async () => {
    const renewTime = microTime(0, 7);
    await ns.post('leases', 'before', { spec: { holderIdentity: 'a', renewTime } });
    await start(leases);
    expect(sink.take()).toEqual(['listed watched/before', 'synced', 'connected']);
    expect(objectAt(sink.objects[0], 'spec')).toMatchObject({ renewTime });
    expect(renewTime).toMatch(/007Z$/u);
    await ns.post('leases', 'lock', { spec: { holderIdentity: 'a' } });
    await ns.patch('leases', 'lock', 'merge', { spec: { holderIdentity: 'b' } });
    await ns.delete('leases', 'lock');
    await sink.until('deleted watched/lock');
    expect(sink.take()).toEqual(['added watched/lock', 'modified watched/lock', 'deleted watched/lock']);
    expect(objectAt(sink.objects.at(-1), 'spec')).toEqual({ holderIdentity: 'b' });
  });

  test('are listed completely across pages', { timeout: 60_000 }, async () => {
    for (let index = 0; index < 510; index += 1) await ns.post('leases', `lock-${index}`, { spec: {} });
    await start(leases);
    expect(sink.lines.filter((line) => !line.startsWith('listed'))).toEqual(['synced', 'connected']);
    expect(sink.lines.filter((line) => line.startsWith('listed'))).toHaveLength(510);
    expect(watch?.status().tracked).toBe(510);
  });
});

describe('the Leases of nodes', () => {
  const nodes = (): Namespace => new Namespace(client, nodeLeaseNamespace);
  const memories = new LockMemories();
  const known = (namespace: string): readonly string[] =>
    [...memories.locks()].filter((lock) => lock.namespace === namespace).map(({ name }) => name);
  let watches: LockWatches;

  beforeAll(async () => {
    const context = { ...testContext(client), memories };
    watches = new LockWatches(context);
    // NB: the API server makes this namespace itself, a moment after it has started.
    await vi.waitFor(() => nodes().post('leases', 'node-1', { spec: { holderIdentity: 'node-1' } }), 10_000);
    await ns.post('leases', 'before', { spec: { holderIdentity: 'a' } });
    watches.start();
    await untilListed(context, 'Lease');
  });
  afterAll(async () => {
    await watches.stop();
    await nodes().deleteCollection('leases');
  });

  test('are neither listed nor watched, and all others are', async () => {
    await nodes().post('leases', 'node-2', { spec: { holderIdentity: 'node-2' } });
    await ns.post('leases', 'lock', { spec: { holderIdentity: 'a' } });
    await vi.waitFor(() => expect(known(ns.name)).toEqual(['before', 'lock']), 10_000);
    expect(known(nodeLeaseNamespace)).toEqual([]);
  });

  test('are listed and watched once they are included', async () => {
    watches.includeNodes();
    await vi.waitFor(() => expect(known(nodeLeaseNamespace)).toEqual(['node-1', 'node-2']), 10_000);
    await nodes().post('leases', 'node-3', { spec: { holderIdentity: 'node-3' } });
    await nodes().delete('leases', 'node-2');
    await vi.waitFor(() => expect(known(nodeLeaseNamespace)).toEqual(['node-1', 'node-3']), 10_000);
    expect(watches.tracked('Lease')).toBe([...memories.locks()].length);
  });
});

describe('ConfigMaps', () => {
  test('arrive as metadata, only while they carry a record, and once more when they lose it', async () => {
    await ns.post('configmaps', 'plain', { data: { secret: 'x' } });
    await ns.post('configmaps', 'lock', { ...withRecord({}, '{}'), data: { secret: 'x' } });
    await start(records);
    await ns.patch('configmaps', 'plain', 'merge', { data: { secret: 'y' } });
    await ns.patch('configmaps', 'lock', 'merge', { data: { secret: 'y' } });
    await ns.patch('configmaps', 'lock', 'merge', {
      metadata: { annotations: { [leaderAnnotation]: null } },
    });
    await ns.patch('configmaps', 'lock', 'merge', { data: { secret: 'z' } });
    await ns.post('configmaps', 'last', withRecord({}, '{}'));
    await sink.until('added watched/last');
    expect(sink.lines).toEqual([
      'listed watched/lock',
      'synced',
      'connected',
      'modified watched/lock',
      'modified watched/lock',
      'added watched/last',
    ]);
    for (const object of sink.objects) {
      expect(object).toMatchObject({ kind: 'PartialObjectMetadata' });
      expect(object).not.toHaveProperty('data');
    }
    expect(objectAt(sink.objects[2], 'metadata')).not.toHaveProperty('annotations');
  });

  const count = 300;

  test(`${count} of 100 KiB do not come into memory`, { timeout: 120_000 }, async () => {
    const data = { payload: 'x'.repeat(100 * 1024) };
    for (let index = 0; index < count; index += 1) await ns.post('configmaps', `large-${index}`, { data });
    await ns.post('configmaps', 'lock', { ...withRecord({}, '{}'), data });
    const before = collectedHeapBytes();
    await start(records);
    expect(watch?.status().tracked).toBe(1);
    expect(sink.lines).toEqual(['listed watched/lock', 'synced', 'connected']);
    // LIMIT: their data is 30 MiB, and only the key of one object is kept.
    expect(collectedHeapBytes() - before).toBeLessThan(3 * 1024 * 1024);
  });
});

/** Until the API server cannot list the state at `version` any more. */
async function untilCompacted(version: string): Promise<void> {
  const query = { resourceVersion: version, resourceVersionMatch: 'Exact' };
  const deadline = Date.now() + 60_000;
  while (Date.now() < deadline) {
    const failure = await failureOf(client.request({ method: 'GET', path: collectionPath(leases), query }));
    if (failure?.kind === 'gone') return;
    // Each write is a revision; etcd compacts to one that it has seen before.
    await ns.post('leases', 'revision');
    await ns.delete('leases', 'revision');
  }
  throw new Error('the history was not compacted');
}

describe('interruptions', () => {
  test('a cut connection resumes without a new list', async () => {
    await start(leases);
    await ns.post('leases', 'one');
    await sink.until('added watched/one');
    const reconnect = client.cut();
    await ns.post('leases', 'two');
    reconnect();
    await sink.until('added watched/two');
    expect(watch?.status()).toMatchObject({ lists: 1, restarts: 1, tracked: 2 });
  });

  test('an API server that crashes and comes back', { timeout: 120_000 }, async () => {
    await ns.post('leases', 'kept');
    await start(leases);
    await controlPlane.apiserver.kill();
    await sink.until('disconnected unreachable');
    await controlPlane.apiserver.start();
    while (sink.lines.at(-1)?.startsWith('disconnected') === true) await sink.until('connected');
    await ns.post('leases', 'after');
    await sink.until('added watched/after');
    expect(sink.lines).not.toContain('deletedUnseen watched/kept');
    expect(watch?.status().connectedSince).not.toBeNull();
    expect(watch?.status().tracked).toBe(2);
  });

  test(
    'after an expired resource version, a new list reports the missed changes',
    { timeout: 120_000 },
    async () => {
      await ns.post('leases', 'stays');
      const goes = await ns.post('leases', 'goes');
      await ns.post('leases', 'replaced');
      await start(leases);
      sink.take();
      const reconnect = client.cut();
      await ns.delete('leases', 'goes');
      await ns.delete('leases', 'replaced');
      await ns.post('leases', 'replaced');
      await ns.post('leases', 'comes');
      // A new process has no history of its own, and etcd keeps a second of it here.
      await controlPlane.apiserver.kill();
      await controlPlane.apiserver.start();
      await untilCompacted(textAt(objectAt(goes, 'metadata'), 'resourceVersion'));
      reconnect();
      await sink.until('synced');
      await sink.until('connected');
      expect(sink.lines).toContain('disconnected gone');
      const afterGone = sink.lines.slice(sink.lines.indexOf('disconnected gone') + 1);
      expect(afterGone).toEqual([
        'deletedUnseen watched/replaced',
        'listed watched/comes',
        'listed watched/replaced',
        'listed watched/stays',
        'deletedUnseen watched/goes',
        'synced',
        'connected',
      ]);
      expect(watch?.status()).toMatchObject({ lists: 2, tracked: 3 });
    },
  );
});

test('a forbidden list names the missing permission', async () => {
  const config = loadKubeconfig({ file: controlPlane.kubeconfig });
  const user = config.getCurrentUser();
  config.users = [{ ...user, name: user?.name ?? '', impersonateUser: 'nobody' }];
  const restricted = createKubeClient(config);
  const failure: unknown = await restricted
    .request({ method: 'GET', path: '/apis/coordination.k8s.io/v1/leases' })
    .catch((error: unknown) => error);
  restricted.close();
  expect(failure).toBeInstanceOf(KubeError);
  expect(isObject(failure) ? failure['missing'] : null).toEqual({
    user: 'nobody',
    verb: 'list',
    apiGroup: 'coordination.k8s.io',
    resource: 'leases',
    namespace: null,
  });
});
