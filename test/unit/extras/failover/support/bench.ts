/** One `FailoverController` on fake timers, with the simulation's API server and faults to switch on. */
import { PassThrough } from 'node:stream';
import { vi } from 'vitest';
import type {
  KubeClient,
  KubeRequest,
  KubeResponse,
  KubeStream,
} from '../../../../../src/kube-client/client.ts';
import { kubeErrorFromStatus, KubeError } from '../../../../../src/kube-client/errors.ts';
import type { PodRef } from '../../../../../src/core/facts.ts';
import type { LockRef } from '../../../../../src/core/lock.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { FailoverController } from '../../../../../src/extras/failover/replica/failover.ts';
import type { LockFence } from '../../../../../src/extras/fences/api.ts';
import { fenceObjects } from '../../../../../src/extras/fences/objects.ts';
import { LockMemories } from '../../../../../src/webhook/judge/lock-memories.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../../../src/general/json.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import type { DeadHolderSettings } from '../../../../../src/policy/policy.ts';
import { ApiServer, type Caller } from '../../../../simulation/api-server/api-server.ts';

const startMs = Date.parse('2026-03-01T12:00:00Z');
export const pod: PodRef = { namespace: 'team', name: 'op-0', uid: 'uid-1' };
export const uuid = 'bbbbbbbb-0000-4000-8000-000000000002';
export const holder = `op-0_${uuid}`;
export const orders: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };
const heartbeat: LockRef = { kind: 'Lease', namespace: 'lockwarden-system', name: 'lockwarden-guard' };
const caller: Caller = { userInfo: { username: 'lockwarden' }, manager: 'lockwarden' };

export const timeAt = (ms: number): string => new Date(startMs + ms).toISOString();
export const running = (sinceMs = -60_000): object => ({ running: { startedAt: timeAt(sinceMs) } });
export const killed = (atMs: number, more: object = {}): object => ({
  terminated: {
    containerID: 'containerd://1',
    exitCode: 137,
    reason: 'Error',
    finishedAt: timeAt(atMs),
    ...more,
  },
});

function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    if (signal.aborted) wake();
    else signal.addEventListener('abort', wake);
  });
}

export class Bench {
  readonly failover: FailoverController;
  readonly outcomes: string[] = [];
  readonly events: string[] = [];
  readonly logged: object[] = [];
  readonly requests: KubeRequest[] = [];
  /** The releases that were stored. */
  readonly released: { readonly lock: string; readonly atMs: number }[] = [];
  deadHolder: DeadHolderSettings = { action: 'Release', container: null };
  holderPod: PodRef | null = pod;
  /** Until then the watch of Leases shows nothing, reads hang, writes of others hang, or the replica stands still. */
  readonly faultUntil = { watch: 0, reads: 0, writes: 0, replica: 0 };
  /** Called with each request before it is answered. It may throw. */
  onRequest: (request: KubeRequest) => void = () => undefined;
  readonly #memories = new LockMemories();
  readonly #term = new AbortController();
  readonly #api = new ApiServer({ nowMs: () => Date.now() });
  /** The open watches, and the function that stops the events of each. */
  readonly #podWatches = new Map<PassThrough, () => void>();
  #shown = Promise.resolve();

  constructor() {
    vi.useFakeTimers({ now: startMs, toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'Date'] });
    const log = (fields: object, message: string): void => void this.logged.push({ message, ...fields });
    const client: KubeClient = {
      server: '',
      request: (request) => this.#answer(request),
      stream: (request) => Promise.resolve(this.#watchPod(request)),
      close: () => undefined,
    };
    const deadHolderFor = ({ name }: LockRef): DeadHolderSettings =>
      name === heartbeat.name ? { action: 'Wait', container: null } : this.deadHolder;
    this.failover = new FailoverController({
      client,
      namespace: heartbeat.namespace,
      deadHolderFor,
      holderPodOf: () => this.holderPod,
      olderKindOf: () => null,
      nowMs: () => Date.now(),
      recordEvent: ({ reason, note }) => this.events.push(`${reason}: ${note}`),
      count: (outcome) => this.outcomes.push(outcome),
      clock: { monotonicMs: () => monotonicMs(this.nowMs) },
      sleep: (ms, signal) => sleep(ms, signal).then(() => this.#after('replica')),
      logger: { info: log, warn: log, error: log },
    });
    this.#memories.onShown((...change) => this.failover.shown(...change));
    const { signal } = this.#term;
    void this.failover.run({
      signal,
      fence: 0,
      token: '0',
      guard: () => undefined,
      remainingMs: () => Infinity,
    });
    for (const name of [heartbeat.namespace, orders.namespace, 'shop'])
      this.#api.etcd.put({ kind: 'Namespace', metadata: { name } });
    this.#api.cache.listen(({ kind, object }) => {
      if (kind === 'Lease') this.#show(object);
    });
    this.report({ main: { state: running() } });
    setInterval(() => void this.#after('writes').then(() => this.write({}, heartbeat)), 1_500);
  }

  get nowMs(): number {
    return Date.now() - startMs;
  }

  /** The reasons in lockwarden's ConfigMaps, by name. */
  get stops(): ReadonlyMap<string, string> {
    return new Map(
      this.#api.etcd
        .list('ConfigMap')
        .map((each) => [textAt(each, 'metadata', 'name'), textAt(each, 'data', 'reason')]),
    );
  }

  addStop(name: string, reason: string): void {
    this.#api.store({
      kind: 'ConfigMap',
      metadata: { namespace: heartbeat.namespace, name },
      data: { reason },
    });
  }

  async until(ms: number): Promise<void> {
    await vi.advanceTimersByTimeAsync(ms - this.nowMs);
  }

  /** Stores a write that renews the lock, unless `spec` says otherwise. It goes straight to etcd, because the tests make thousands of them. */
  write(spec: object = {}, lock = orders): void {
    const now = timeAt(this.nowMs);
    const first = { holderIdentity: holder, leaseDurationSeconds: 15, acquireTime: now };
    const next = { ...first, ...objectAt(this.#lease(lock), 'spec'), renewTime: now, ...spec };
    const fieldsV1 = { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } };
    const time = now.replace(/\.\d+/, '');
    const apiVersion = 'coordination.k8s.io/v1';
    const managedFields = [{ manager: 'op', operation: 'Update', apiVersion, time, fieldsV1 }];
    const metadata = { namespace: lock.namespace, name: lock.name, uid: lock.name, managedFields };
    this.#api.etcd.put({ kind: 'Lease', apiVersion, metadata, spec: next });
  }

  label(): void {
    this.#api.etcd.put(this.#lease(orders)!);
  }

  /** The holder writes the locks at these times, by default every two seconds for ten seconds. */
  async lead(
    times = [0, 2_000, 4_000, 6_000, 8_000, 10_000],
    spec: object = {},
    locks = [orders],
  ): Promise<void> {
    for (const atMs of times) {
      await this.until(atMs);
      for (const lock of locks) this.write(spec, lock);
    }
  }

  /** The kubelet reports the containers of the pod. */
  report(
    containers: Record<string, object>,
    { type = 'MODIFIED', uid = pod.uid, createdMs = -60_000, phase = 'Running' } = {},
  ): void {
    const containerStatuses = Object.entries(containers).map(([name, status]) => ({ name, ...status }));
    const object = {
      kind: 'Pod',
      metadata: { namespace: pod.namespace, name: pod.name, uid, creationTimestamp: timeAt(createdMs) },
      spec: { nodeName: 'node-1', serviceAccountName: 'op' },
      status: { phase, containerStatuses },
    };
    if (type === 'DELETED') this.#api.etcd.delete(object);
    else this.#api.etcd.put(object);
  }

  closePodWatches(): void {
    for (const [chunks, stop] of this.#podWatches) {
      stop();
      chunks.end();
    }
    this.#podWatches.clear();
  }

  fence(lock = orders, more: Partial<LockFence> = {}): void {
    const fence = { candidates: { serviceAccount: 'op' }, writes: [{ resources: ['configmaps'] }], ...more };
    for (const object of fenceObjects({ ...lock, lock: lock.name, ...fence }, 'lockwarden-system'))
      this.#api.etcd.put(object);
  }

  deleteFences(): void {
    const { etcd } = this.#api;
    for (const kind of ['ValidatingAdmissionPolicy', 'ValidatingAdmissionPolicyBinding'])
      for (const object of etcd.list(kind)) etcd.delete(object);
  }

  resign(): void {
    this.#term.abort();
  }

  stop(): void {
    this.resign();
    vi.useRealTimers();
  }

  #lease({ namespace, name }: LockRef): JsonObject | null {
    return this.#api.etcd.get('Lease', namespace, name);
  }

  #show(object: JsonObject): void {
    const lock: LockRef = {
      kind: 'Lease',
      namespace: textAt(object, 'metadata', 'namespace'),
      name: textAt(object, 'metadata', 'name'),
    };
    this.#shown = this.#shown.then(async () => {
      await this.#after('watch');
      await this.#after('replica');
      this.#memories.stored(lock, readLock('Lease', object), monotonicMs(this.nowMs), 'watch');
    });
  }

  async #after(fault: keyof Bench['faultUntil']): Promise<void> {
    const leftMs = this.faultUntil[fault] - this.nowMs;
    if (leftMs > 0) await sleep(leftMs, new AbortController().signal);
  }

  async #answer(request: KubeRequest): Promise<KubeResponse> {
    this.requests.push(request);
    this.onRequest(request);
    await this.#after('reads');
    const { status, body } = await this.#api.handle(request, caller);
    if (request.method === 'PATCH' && status === 200)
      this.released.push({ lock: textAt(body, 'metadata', 'name'), atMs: this.nowMs });
    await this.#after('replica');
    if (status >= 400) throw kubeErrorFromStatus(status, body);
    return { status, body: request.path === '/api/v1' ? withEvents(body) : body, dateMs: null, warnings: [] };
  }

  #watchPod(request: KubeRequest): KubeStream {
    this.requests.push(request);
    this.onRequest(request);
    const chunks = new PassThrough();
    const watch = this.#api.watch(request, caller);
    if ('status' in watch) throw kubeErrorFromStatus(watch.status, watch.body);
    watch.start((event) => chunks.write(`${JSON.stringify(event)}\n`));
    this.#podWatches.set(chunks, () => watch.stop());
    const close = (): void => {
      watch.stop();
      if (this.#podWatches.delete(chunks)) chunks.destroy(new KubeError('aborted', 'the watch was closed'));
    };
    chunks.on('error', () => undefined);
    request.signal?.addEventListener('abort', close);
    return { chunks, close };
  }
}

/** The model serves Events only in their own group. A fence for them must be ineffective although they exist in the core group too. */
function withEvents(discovery: JsonObject | undefined): JsonObject {
  return { ...discovery, resources: [...listAt(discovery, 'resources'), { name: 'events' }] };
}
