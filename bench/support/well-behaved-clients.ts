/** Well-behaved clients: they renew their Leases, and take over expired ones. */
import { setTimeout as sleep } from 'node:timers/promises';

import { objectAt, type JsonObject } from '../../src/core/locks/json.ts';
import { microTime, withSpec, type Namespace } from '../../test/unit/api-server/support/cluster.ts';
import { StoredObject, recordOf } from './writes.ts';

/** Writes that are sent at a fixed rate, without waiting for earlier answers. */
export interface Paced {
  readonly perSecond: number;
  send(index: number): Promise<unknown>;
}

/** Resolves to each write's latency in milliseconds. Rejects if a write fails. */
export async function pace(paced: Paced, seconds: number): Promise<readonly number[]> {
  const startedMs = performance.now();
  const sent: Promise<number>[] = [];
  for (let index = 0; index < paced.perSecond * seconds; index += 1) {
    await sleep(Math.max(0, startedMs + (index * 1_000) / paced.perSecond - performance.now()));
    const sentMs = performance.now();
    sent.push(paced.send(index).then(() => performance.now() - sentMs));
  }
  return Promise.all(sent);
}

class Leases {
  readonly #namespace: Namespace;
  readonly #leases: StoredObject[] = [];

  constructor(namespace: Namespace) {
    this.#namespace = namespace;
  }

  async create(prefix: string, count: number, leaseDurationSeconds: number): Promise<void> {
    for (let index = 0; index < count; index += 1) {
      const spec = recordOf('first', leaseDurationSeconds, 0);
      this.#leases.push(await StoredObject.create(this.#namespace, 'leases', `${prefix}-${index}`, { spec }));
    }
  }

  protected put(index: number, change: (object: JsonObject) => JsonObject): Promise<number> {
    const lease = this.#leases[index % this.#leases.length];
    if (lease === undefined) throw new Error('there are no Leases yet');
    return lease.write(change);
  }
}

/** LIMIT: each lock is renewed once a second or so, as a client with a lease of 15 s does at most. */
const renewedPerSecond = 20;
/** LIMIT: a one-second lease has expired, with all margins, after 2.5 s. Each lock is taken over every 3 s. */
const takenOverPerSecond = 20;
const takenOverCount = 60;
const takenOverSeconds = 1;

export class Renewals extends Leases implements Paced {
  readonly perSecond = renewedPerSecond;

  begin(): Promise<void> {
    return this.create('renewed', renewedPerSecond, 15);
  }

  send(index: number): Promise<number> {
    return this.put(index, (object) => withSpec(object, { renewTime: microTime() }));
  }
}

export class Takeovers extends Leases implements Paced {
  readonly perSecond = takenOverPerSecond;
  #count = 0;

  begin(): Promise<void> {
    return this.create('taken-over', takenOverCount, takenOverSeconds);
  }

  /** The counter continues across calls of `pace`, so that no lock is taken over too early. */
  send(): Promise<number> {
    this.#count += 1;
    const holder = `holder-${this.#count}`;
    return this.put(this.#count, (object) => {
      const leaseTransitions = Number(objectAt(object, 'spec')['leaseTransitions']) + 1;
      return withSpec(object, recordOf(holder, takenOverSeconds, leaseTransitions));
    });
  }
}
