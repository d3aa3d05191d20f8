/** One `Failover` on fake timers, with just the answers that it needs from an API server, and faults to switch on. */
import { PassThrough } from 'node:stream';
import { vi } from 'vitest';
import type { KubeClient, KubeRequest, KubeStream } from '../../../src/api-server/client.ts';
import { errorOfStatus, KubeError } from '../../../src/api-server/errors.ts';
import type { PodRef } from '../../../src/core/facts.ts';
import type { LockRef } from '../../../src/core/lock.ts';
import { monotonicMs } from '../../../src/core/time.ts';
import { Failover } from '../../../src/failover/failover.ts';
import type { LockFence } from '../../../src/fence/api.ts';
import { fenceObjects } from '../../../src/fence/objects.ts';
import { LockMemories } from '../../../src/judge/lock-memories.ts';
import type { TrackedLock } from '../../../src/serve/tracked-lock.ts';
import { objectAt, textAt, type JsonObject } from '../../../src/locks/json.ts';
import { readLock } from '../../../src/locks/registry.ts';
import type { DeadHolder } from '../../../src/policy/policy.ts';
import { trackerOf } from '../../support/renewals.ts';

export const startMs = Date.parse('2026-03-01T12:00:00Z');
export const pod: PodRef = { namespace: 'team', name: 'op-0', uid: 'uid-1' };
export const uuid = 'bbbbbbbb-0000-4000-8000-000000000002';
export const holder = `op-0_${uuid}`;
export const orders: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };
const heartbeat: LockRef = { kind: 'Lease', namespace: 'lockwarden-system', name: 'lockwarden-guard' };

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
  readonly failover: Failover;
  readonly outcomes: string[] = [];
  readonly events: string[] = [];
  readonly logged: object[] = [];
  readonly requests: KubeRequest[] = [];
  /** The releases that were stored. */
  readonly released: { readonly lock: string; readonly atMs: number }[] = [];
  /** The reasons in lockwarden's ConfigMaps, by name. */
  readonly stops = new Map<string, string>();
  admission: JsonObject[] = [];
  deadHolder: DeadHolder = { action: 'Release', container: null };
  holderPod: PodRef | null = pod;
  /** Until then the watch of Leases shows nothing, reads hang, writes of others hang, or the replica stands still. */
  readonly faultUntil = { watch: 0, reads: 0, writes: 0, replica: 0 };
  /** Called with each request before it is answered. It may throw. */
  onRequest: (request: KubeRequest) => void = () => undefined;
  readonly #memories = new LockMemories<TrackedLock>();
  readonly #term = new AbortController();
  readonly #leases = new Map<string, JsonObject>();
  readonly #podEvents: { readonly version: number; readonly type: string; readonly object: object }[] = [];
  readonly #podWatches = new Set<PassThrough>();
  #version = 100;
  #shown = Promise.resolve();

  constructor() {
    vi.useFakeTimers({ now: startMs, toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'Date'] });
    const log = (fields: object, message: string): void => void this.logged.push({ message, ...fields });
    const client: KubeClient = {
      server: '',
      request: async (request) => ({
        status: 200,
        body: await this.#answer(request),
        dateMs: null,
        warnings: [],
      }),
      stream: (request) => Promise.resolve(this.#watchPod(request)),
      close: () => undefined,
    };
    const deadHolderFor = ({ name }: LockRef): DeadHolder =>
      name === heartbeat.name ? { action: 'Wait', container: null } : this.deadHolder;
    const renewals = trackerOf(this.#memories, {
      nowMs: () => Date.now(),
      isCovered: (lock) => deadHolderFor(lock).action !== 'Wait',
    });
    this.failover = new Failover({
      renewals,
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
    renewals.onChange(({ tracked, before }) => this.failover.changed(tracked, before));
    const { signal } = this.#term;
    void this.failover.run({
      signal,
      fence: 0,
      token: '0',
      guard: () => undefined,
      remainingMs: () => Infinity,
    });
    this.report({ main: { state: running() } });
    setInterval(() => void this.#after('writes').then(() => this.write({}, heartbeat)), 1_500);
  }

  get nowMs(): number {
    return Date.now() - startMs;
  }

  async until(ms: number): Promise<void> {
    await vi.advanceTimersByTimeAsync(ms - this.nowMs);
  }

  /** Stores a write that renews the lock, unless `spec` says otherwise. */
  write(spec: object = {}, lock = orders): void {
    const now = timeAt(this.nowMs);
    const first = { holderIdentity: holder, leaseDurationSeconds: 15, acquireTime: now };
    const next = { ...first, ...objectAt(this.#leases.get(lock.name), 'spec'), renewTime: now, ...spec };
    const fieldsV1 = { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } };
    const time = now.replace(/\.\d+/, '');
    const managedFields = [{ manager: 'op', operation: 'Update', apiVersion: 'v1', time, fieldsV1 }];
    this.#store(lock, { metadata: { uid: lock.name, managedFields }, spec: next });
  }

  label(): void {
    this.#store(orders, this.#leases.get(orders.name)!);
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
      metadata: { name: pod.name, uid, creationTimestamp: timeAt(createdMs) },
      spec: { nodeName: 'node-1', serviceAccountName: 'op' },
      status: { phase, containerStatuses },
    };
    this.#podEvents.push({ version: (this.#version += 1), type, object });
    for (const watch of this.#podWatches) watch.write(`${JSON.stringify({ type, object })}\n`);
  }

  closePodWatches(): void {
    for (const watch of this.#podWatches) watch.end();
    this.#podWatches.clear();
  }

  fence(lock = orders, more: Partial<LockFence> = {}): void {
    const fence = { candidates: { serviceAccount: 'op' }, writes: [{ resources: ['configmaps'] }], ...more };
    this.admission.push(...fenceObjects({ ...lock, lock: lock.name, ...fence }));
  }

  resign(): void {
    this.#term.abort();
  }

  stop(): void {
    this.resign();
    vi.useRealTimers();
  }

  #store(lock: LockRef, lease: JsonObject): void {
    const metadata = { ...objectAt(lease, 'metadata'), resourceVersion: String((this.#version += 1)) };
    const object = { ...lease, metadata };
    this.#leases.set(lock.name, object);
    this.#shown = this.#shown.then(async () => {
      await this.#after('watch');
      await this.#after('replica');
      this.#memories.stored(lock, readLock('Lease', object), monotonicMs(this.nowMs), true);
    });
  }

  async #after(fault: keyof Bench['faultUntil']): Promise<void> {
    const leftMs = this.faultUntil[fault] - this.nowMs;
    if (leftMs > 0) await sleep(leftMs, new AbortController().signal);
  }

  async #answer(request: KubeRequest): Promise<unknown> {
    this.requests.push(request);
    this.onRequest(request);
    await this.#after('reads');
    const body = this.#bodyOf(request);
    await this.#after('replica');
    if (body === undefined) throw errorOfStatus(404, { reason: 'NotFound' });
    return body;
  }

  #bodyOf({ method, path, query, body }: KubeRequest): unknown {
    const [name = '', collection] = path.split('/').reverse();
    const list = (items: readonly JsonObject[]): object => ({
      metadata: { resourceVersion: '1' },
      items: items
        .filter((each) =>
          [undefined, `metadata.name=${textAt(each, 'metadata', 'name')}`].includes(query?.['fieldSelector']),
        )
        .map((each) => ({ ...each, metadata: { ...objectAt(each, 'metadata'), resourceVersion: '1' } })),
    });
    if (name === 'selfsubjectaccessreviews') return { status: { allowed: true } };
    if (method === 'POST')
      return this.stops.set(textAt(body, 'metadata', 'name'), textAt(body, 'data', 'reason'));
    if (method === 'PATCH') return this.#release(name, body);
    if (collection === 'leases') return this.#leases.get(name);
    if (collection === 'pods') return this.#podEvents.at(-1)?.object;
    if (collection === 'configmaps')
      return this.stops.has(name) ? { data: { reason: this.stops.get(name) } } : undefined;
    if (name === 'v1')
      return { resources: ['configmaps', 'secrets', 'events'].map((each) => ({ name: each })) };
    if (name === 'namespaces') return list([{ metadata: { name: 'shop' } }]);
    return list(
      this.admission.filter((each) => textAt(each, 'kind').endsWith('Binding') === name.endsWith('bindings')),
    );
  }

  #release(name: string, patch: unknown): object {
    const versionOf = (object: unknown): string => textAt(object, 'metadata', 'resourceVersion');
    if (versionOf(patch) !== versionOf(this.#leases.get(name)))
      throw errorOfStatus(409, { reason: 'Conflict' });
    this.released.push({ lock: name, atMs: this.nowMs });
    this.write(objectAt(patch, 'spec'), { ...orders, name });
    return {};
  }

  #watchPod(request: KubeRequest): KubeStream {
    this.requests.push(request);
    this.onRequest(request);
    const chunks = new PassThrough();
    const from = request.query?.['resourceVersion'];
    const past =
      from === undefined
        ? this.#podEvents.slice(-1)
        : this.#podEvents.filter(({ version }) => version > Number(from));
    for (const event of past) chunks.write(`${JSON.stringify(event)}\n`);
    this.#podWatches.add(chunks);
    const close = (): void => {
      if (this.#podWatches.delete(chunks)) chunks.destroy(new KubeError('aborted', 'the watch was closed'));
    };
    chunks.on('error', () => undefined);
    request.signal?.addEventListener('abort', close);
    return { chunks, close };
  }
}
