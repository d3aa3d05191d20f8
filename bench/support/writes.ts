/** Repeatable writes, in the form that real clients send them. */
import { setTimeout as sleep } from 'node:timers/promises';

import { objectAt, type JsonObject } from '../../src/general/json.ts';
import { microTime, withSpec, type Namespace, type Plural } from '../../test/support/kube-client/cluster.ts';

/** Resolves to the latency in milliseconds. @throws KubeError if the write is rejected */
export type Write = () => Promise<number>;

/** An object that is updated as client-go does it: with a PUT that has the resource version of the last answer. */
class StoredObject {
  readonly #namespace: Namespace;
  readonly #plural: Plural;
  readonly #name: string;
  #object: JsonObject;

  private constructor(namespace: Namespace, plural: Plural, name: string, object: JsonObject) {
    this.#namespace = namespace;
    this.#plural = plural;
    this.#name = name;
    this.#object = object;
  }

  static async create(
    namespace: Namespace,
    plural: Plural,
    name: string,
    rest: JsonObject,
  ): Promise<StoredObject> {
    return new StoredObject(namespace, plural, name, await namespace.post(plural, name, rest));
  }

  /** Resolves to the latency in milliseconds. */
  async write(change: (object: JsonObject) => JsonObject): Promise<number> {
    const body = change(this.#object);
    const started = performance.now();
    this.#object = await this.#namespace.putWhole(this.#plural, this.#name, body);
    return performance.now() - started;
  }
}

/** The record of a lock that was just acquired. */
export function recordOf(
  holder: string,
  leaseDurationSeconds: number,
  leaseTransitions: number,
  clockOffsetMs = 0,
): JsonObject {
  const renewTime = microTime(clockOffsetMs);
  return {
    holderIdentity: holder,
    leaseDurationSeconds,
    acquireTime: renewTime,
    renewTime,
    leaseTransitions,
  };
}

export async function leaseRenewals(namespace: Namespace): Promise<Write> {
  const lease = await StoredObject.create(namespace, 'leases', 'lock', { spec: recordOf('a', 15, 0) });
  return () => lease.write((object) => withSpec(object, { renewTime: microTime() }));
}

/** LIMIT: longer than the tolerance of one second. A shorter lease would never be live. */
const shortSeconds = 2;
/** LIMIT: stamps have whole seconds, so one more second proves the expiry by any evidence. */
const expiryMs = (shortSeconds + 1) * 1_000;

/** LIMIT: enough that the first Lease has usually expired again when the last one was taken over. */
const takenLeases = 150;

/** Takes over Leases in turn. The wait until the next one expires is not part of the latency. */
export async function leaseTakeovers(namespace: Namespace): Promise<Write> {
  const locks: { readonly lease: StoredObject; readonly dueAt: number }[] = [];
  for (let index = 0; index < takenLeases; index += 1) {
    const spec = recordOf('a', shortSeconds, 0);
    const lease = await StoredObject.create(namespace, 'leases', `taken-${index}`, { spec });
    locks.push({ lease, dueAt: performance.now() + expiryMs });
  }
  return async () => {
    const next = locks.shift();
    if (next === undefined) throw new RangeError('there has to be a Lease to take');
    const waitMs = next.dueAt - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    const took = await next.lease.write((object) => {
      const { holderIdentity, leaseTransitions } = objectAt(object, 'spec');
      const other = holderIdentity === 'a' ? 'b' : 'a';
      return withSpec(object, recordOf(other, shortSeconds, Number(leaseTransitions) + 1));
    });
    locks.push({ lease: next.lease, dueAt: performance.now() + expiryMs });
    return took;
  };
}

const kib = 1_024;
/** LIMIT: the size of a dashboard or a settings file, the typical content of large ConfigMaps. */
const fileKib = 10;

/** Files of this total size, and a small counter. */
function dataOf(sizeKib: number): JsonObject {
  const line = 'setting: value\n';
  const data: Record<string, string> = { counter: '0' };
  for (let atKib = 0; atKib < sizeKib; atKib += fileKib) {
    const bytes = Math.min(fileKib, sizeKib - atKib) * kib;
    data[`file-${atKib}`] = line.repeat(Math.ceil(bytes / line.length)).slice(0, bytes);
  }
  return data;
}

/** Each write changes one small entry of an ordinary ConfigMap. */
export async function configMapWrites(namespace: Namespace, sizeKib: number): Promise<Write> {
  const name = `ordinary-${sizeKib}`;
  const configMap = await StoredObject.create(namespace, 'configmaps', name, { data: dataOf(sizeKib) });
  let counter = 0;
  return () => {
    counter += 1;
    return configMap.write((object) => ({
      ...object,
      data: { ...objectAt(object, 'data'), counter: String(counter) },
    }));
  };
}
