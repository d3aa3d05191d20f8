/** Creates thousands of realistic locks, and policies for them. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import type { KubeClient } from '../../../src/api-server/client.ts';
import { marksOf } from '../../../src/core/shared-facts.ts';
import { recordOf as recordIn } from '../../../src/core/stamps.ts';
import { monotonicMs } from '../../../src/core/time.ts';
import { listAt, textAt, type JsonObject } from '../../../src/core/locks/json.ts';
import { readLease } from '../../../src/core/locks/lease.ts';
import {
  factsSelector,
  shardObject,
  shardOf,
  withFacts,
  type FactsOfLock,
} from '../../../src/stored/fact-shard.ts';
import { ownNamespace } from '../../../test/integration/support/switch.ts';
import { microTime, Namespace, withSpec } from '../../../test/unit/api-server/support/cluster.ts';
import { StoredObject, recordOf } from '../writes.ts';

/** The namespaces that locks and policies are spread over. */
export const namespaces = Array.from({ length: 100 }, (_, index) => `bench-${index}`);
/** LIMIT: enough writers to keep two cores busy. */
export const writers = 16;
/** LIMIT: locks for takeovers have the shortest possible lease. The others have client-go's default. */
const dueSeconds = 1;
const usualSeconds = 15;
/** The time between takeovers of one lock: the lease, a second for the stamp's resolution, and two for the clocks. */
export const dueAfterMs = 4_000;

export class Lock {
  readonly #namespace: Namespace;
  readonly #name: string;
  #lease: StoredObject | null = null;

  constructor(client: KubeClient, namespace: string, name: string) {
    this.#namespace = new Namespace(client, namespace);
    this.#name = name;
  }

  async create(leaseDurationSeconds = usualSeconds): Promise<void> {
    const spec = recordOf(this.#identity(), leaseDurationSeconds, 0);
    this.#lease = await StoredObject.create(this.#namespace, 'leases', this.#name, { spec });
  }

  /** The facts that a replica would have shared if a pod had taken the lock. */
  get facts(): FactsOfLock {
    const state = readLease(this.#lease?.object);
    const [record, namespace] = [recordIn(state), this.#namespace.name];
    const holder = record?.holder ?? '';
    const pod = { namespace, name: holder.split('_')[0] ?? '', uid: randomUUID() };
    const assertion = { uid: state.uid, version: state.version ?? 0, holder, pod, ...marksOf(record) };
    return {
      lock: { kind: 'Lease', namespace, name: this.#name },
      facts: { asserted: [assertion], deleted: null },
    };
  }

  async renew(): Promise<void> {
    await this.#write({ renewTime: microTime() });
  }

  /** Resolves to the latency in milliseconds. @throws KubeError if the write is refused */
  takeOver(): Promise<number> {
    const now = microTime();
    return this.#write({ holderIdentity: this.#identity(), acquireTime: now, renewTime: now });
  }

  #write(change: JsonObject): Promise<number> {
    if (this.#lease === null) throw new Error(`${this.#name} is not there yet`);
    return this.#lease.write((object) => withSpec(object, change));
  }

  /** A pod name and a UUID, like the identities of client-go's electors. */
  #identity(): string {
    return `${this.#name}-7d4b9c6f5-x2x7k_${randomUUID()}`;
  }
}

export class Locks {
  /** In namespaces that lockwarden guards. */
  readonly guarded: Lock[] = [];
  /** In lockwarden's own namespace, whose locks it watches but does not guard. */
  readonly own: Lock[] = [];
  readonly #client: KubeClient;
  readonly #dueMax: number;

  /** @param dueMax how many locks of each list expire within `dueAfterMs` */
  constructor(client: KubeClient, dueMax: number) {
    this.#client = client;
    this.#dueMax = dueMax;
  }

  get count(): number {
    return this.guarded.length + this.own.length;
  }

  /** Creates locks until there are `count`. No replica may be running. */
  async grow(count: number): Promise<void> {
    const own = Math.min(this.#dueMax, Math.floor(count / 2));
    const more = (list: Lock[], wanted: number, namespaceOf: (index: number) => string): Promise<void> => {
      const begin = list.length;
      return inParallel(Math.max(0, wanted - begin), async (offset) => {
        const index = begin + offset;
        const lock = new Lock(this.#client, namespaceOf(index), `elector-${index}`);
        list[index] = lock;
        await lock.create(index < this.#dueMax ? dueSeconds : usualSeconds);
      });
    };
    await more(this.own, own, () => ownNamespace);
    await more(this.guarded, count - own, (index) => namespaces[index % namespaces.length] ?? '');
    await this.#shareFacts();
  }

  /** A running replica would need minutes to write these facts, because it limits its rate. */
  async #shareFacts(): Promise<void> {
    const path = `/api/v1/namespaces/${ownNamespace}/configmaps`;
    await this.#client.request({ method: 'DELETE', path, query: { labelSelector: factsSelector } });
    const all = this.guarded.map(({ facts }) => facts);
    for (const [name, facts] of Map.groupBy(all, ({ lock }) => shardOf(lock))) {
      const { lines } = withFacts(new Map(), facts, monotonicMs(0));
      await this.#client.request({ method: 'POST', path, body: shardObject(name, ownNamespace, lines) });
    }
  }

  /** Pairs of a guarded and an unguarded lock that expire within `dueAfterMs` after a takeover. */
  get due(): readonly (readonly [guarded: Lock, own: Lock])[] {
    const guarded = this.guarded.slice(0, this.#dueMax);
    return this.own.flatMap((own, index) => {
      const other = guarded[index];
      return other === undefined ? [] : [[other, own] as const];
    });
  }
}

/** Calls `work` concurrently for 0 to `count` - 1, while `shouldContinue` returns true. */
export async function inParallel(
  count: number,
  work: (index: number) => Promise<void>,
  shouldContinue: () => boolean = () => true,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count && shouldContinue()) {
      next += 1;
      await work(next - 1);
    }
  };
  await Promise.all(Array.from({ length: writers }, worker));
}

const group = '/apis/lockwarden.dev/v1alpha1';

const isOfCluster = (index: number): boolean => index % 10 === 9;

function collectionOf(index: number): string {
  return isOfCluster(index)
    ? `${group}/clusterlockpolicies`
    : `${group}/namespaces/${namespaces[index % namespaces.length] ?? ''}/lockpolicies`;
}

/**
 * Creates the policies numbered `from` to `to` - 1, similar to those of bench/policy-resolution.ts. Every tenth is cluster-wide. The
 * others are spread over the namespaces, match some names, and have a condition that is true.
 */
export async function growPolicies(client: KubeClient, from: number, to: number): Promise<void> {
  await inParallel(to - from, async (offset) => {
    const index = from + offset;
    const metadata = { name: `bench-${index}` };
    const ofCluster = isOfCluster(index);
    const kind = ofCluster ? 'ClusterLockPolicy' : 'LockPolicy';
    const spec = ofCluster
      ? { match: { namespaces: [`bench-${index % 90}*`] }, tolerance: '2s' }
      : {
          match: { names: [`elector-${index % 7}*`] },
          enforcement: 'Deny',
          conditions: [{ name: 'held', expression: 'after.held' }],
        };
    const body = { apiVersion: 'lockwarden.dev/v1alpha1', kind, metadata, spec };
    await client.request({ method: 'POST', path: collectionOf(index), body });
  });
}

/**
 * Resolves once the newest of `count` policies have the condition Ready, in each namespace. The leader writes the oldest ones first, and
 * listing all of them would slow it down.
 */
export async function untilPoliciesInForce(client: KubeClient, count: number): Promise<void> {
  const isReady = (each: unknown): boolean =>
    textAt(each, 'type') === 'Ready' && textAt(each, 'status') === 'True';
  for (let index = Math.max(0, count - namespaces.length); index < count; index += 1) {
    const request = { method: 'GET', path: `${collectionOf(index)}/bench-${index}` } as const;
    while (!listAt((await client.request(request)).body, 'status', 'conditions').some(isReady))
      await sleep(200);
  }
}
