/**
 * A steady load: workers create locks, take over expired ones and delete them. Every write reaches lockwarden and must be
 * allowed. Failures are recorded with the API server's message.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { KubeError } from '../../../src/kube-client/errors.ts';
import type { JsonObject } from '../../../src/general/json.ts';
import { microTime, Namespace, withSpec } from '../../support/kube-client/cluster.ts';

export interface Failure {
  readonly what: 'create' | 'takeover' | 'delete';
  readonly at: string;
  readonly message: string;
}

export interface LoadOptions {
  readonly workers: number;
  /** Pause of a worker between two writes, in milliseconds. */
  readonly pauseMs: number;
  /** How long after its last write a lock is taken over. By default, as soon as it has surely expired. */
  readonly takeOverAfterMs?: number;
}

/** LIMIT: the shortest lease that protects a lock, so that takeovers need not wait long. The wait adds the tolerance and a margin. */
const leaseDurationSeconds = 1;
const expiredAfterMs = 2_500;
/** LIMIT: taken over three times before it is deleted, so most writes are takeovers. */
const takeoversEach = 3;

interface HeldLock {
  readonly name: string;
  object: JsonObject;
  renewedAtMs: number;
  takeovers: number;
}

export class Load {
  readonly failures: Failure[] = [];
  /** Successful writes by type. */
  readonly done = { create: 0, takeover: 0, delete: 0 };
  /** An earlier load may have left its locks in the namespace. */
  readonly #id = randomUUID().slice(0, 8);
  readonly #namespace: Namespace;
  readonly #takeOverAfterMs: number;
  readonly #stopping = new AbortController();
  readonly #working: Promise<void>[];
  #paused: Promise<void> | null = null;
  #inFlight = 0;
  #onIdle: () => void = () => undefined;

  constructor(client: KubeClient, namespace: string, options: LoadOptions) {
    this.#namespace = new Namespace(client, namespace);
    this.#takeOverAfterMs = options.takeOverAfterMs ?? expiredAfterMs;
    this.#working = Array.from({ length: options.workers }, (_, index) => this.#work(index, options.pauseMs));
  }

  get calls(): number {
    return this.done.create + this.done.takeover + this.done.delete;
  }

  /** Runs `act` while no write is in flight. A call that a process is handling when it is killed is always lost. */
  async between(act: () => void | Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    this.#paused = promise;
    try {
      if (this.#inFlight > 0) {
        await new Promise<void>((idle) => {
          this.#onIdle = idle;
        });
      }
      await act();
    } finally {
      this.#paused = null;
      resolve(undefined);
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#working);
  }

  async #work(index: number, pauseMs: number): Promise<void> {
    const { signal } = this.#stopping;
    const held: HeldLock[] = [];
    for (let turn = 0; !signal.aborted; turn += 1) {
      // INVARIANT: there is no `await` between the last check and the increment, so no write starts during a pause.
      while (this.#paused !== null) await this.#paused;
      this.#inFlight += 1;
      await this.#writeOnce(held, `w${this.#id}-${index}-${turn}`);
      this.#inFlight -= 1;
      if (this.#inFlight === 0) this.#onIdle();
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Makes one write: to the oldest lock if it has expired, otherwise to a new lock. */
  async #writeOnce(held: HeldLock[], name: string): Promise<void> {
    const [oldest] = held;
    const due = oldest !== undefined && performance.now() - oldest.renewedAtMs > this.#takeOverAfterMs;
    if (!due) {
      const spec = { ...promise(name), leaseTransitions: 0 };
      const object = await this.#try('create', () => this.#namespace.post('leases', name, { spec }));
      if (object !== null) held.push({ name, object, renewedAtMs: performance.now(), takeovers: 0 });
      return;
    }
    held.shift();
    if (oldest.takeovers === takeoversEach) {
      await this.#try('delete', () => this.#namespace.delete('leases', oldest.name));
      return;
    }
    oldest.takeovers += 1;
    const taken = withSpec(oldest.object, {
      ...promise(`${name}-takes`),
      leaseTransitions: oldest.takeovers,
    });
    const object = await this.#try('takeover', () => this.#namespace.putWhole('leases', oldest.name, taken));
    if (object !== null) held.push({ ...oldest, object, renewedAtMs: performance.now() });
  }

  async #try<T>(what: Failure['what'], write: () => Promise<T>): Promise<T | null> {
    try {
      const result = await write();
      this.done[what] += 1;
      return result;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      this.failures.push({ what, at: new Date().toISOString(), message: error.message });
      return null;
    }
  }
}

function promise(holderIdentity: string): JsonObject {
  const now = microTime();
  return { holderIdentity, leaseDurationSeconds, acquireTime: now, renewTime: now };
}
