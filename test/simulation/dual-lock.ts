/**
 * A ConfigMap or Endpoints lock and a Lease of the same name, which a candidate sees as one Lease.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.26.15/tools/leaderelection/resourcelock/multilock.go
 */
import type { JsonObject } from '../../src/general/json.ts';
import { formatMicroTime } from '../../src/core/locks/recorded-time.ts';
import { readingOf, type Dialect } from './dialects.ts';
import type { Lock, LockClient } from './lock-client.ts';

/** Candidates take two different holders for a third one, and wait for its lease. */
const unknownHolder = 'leaderelection.k8s.io/unknown';

export class DualLock implements Lock {
  readonly #older: LockClient;
  readonly #lease: LockClient;
  readonly #dialect: Dialect;
  readonly #identity: string;

  /** `dialect` is that of the older lock. */
  constructor(older: LockClient, lease: LockClient, dialect: Dialect, identity: string) {
    this.#older = older;
    this.#lease = lease;
    this.#dialect = dialect;
    this.#identity = identity;
  }

  async read(): Promise<JsonObject | 'missing' | null> {
    const older = await this.#older.read();
    if (older === null || older === 'missing') return older;
    const lease = await this.#lease.read();
    if (lease !== 'missing') return lease && combined(older, lease);
    // An older version of the program holds the lock, unless this candidate does.
    return readingOf(older).holder === this.#identity ? 'missing' : combined(older, null);
  }

  async create(record: JsonObject): Promise<JsonObject | null> {
    // client-go goes on if the older lock exists already, and has to read it before its next write.
    const older = (await this.#older.create(this.#olderRecord(record))) ?? (await this.#older.read());
    if (older === null || older === 'missing') return null;
    const lease = await this.#lease.create(record);
    return lease && combined(older, lease);
  }

  async write(object: JsonObject, record: JsonObject): Promise<JsonObject | null> {
    const older = await this.#older.write(object['older'] as JsonObject, this.#olderRecord(record));
    const found = older && (await this.#lease.read());
    if (older === null || found === null) return null;
    const lease = await (found === 'missing' ? this.#lease.create(record) : this.#lease.write(found, record));
    return lease && combined(older, lease);
  }

  #olderRecord({ leaseTransitions, acquireTime, renewTime, ...rest }: JsonObject): JsonObject {
    const time = (given: unknown): string => this.#dialect.time(Date.parse(String(given)));
    const times = { acquireTime: time(acquireTime), renewTime: time(renewTime) };
    return { ...rest, ...times, leaderTransitions: leaseTransitions };
  }
}

/** The values are those of the older lock. A change of either lock counts as a change. */
function combined(older: JsonObject, lease: JsonObject | null): JsonObject {
  const { holder, record, transitions } = readingOf(older);
  const isAgreed = lease === null || readingOf(lease).holder === holder;
  const spec = {
    ...record,
    holderIdentity: isAgreed ? holder : unknownHolder,
    acquireTime: formatMicroTime(Date.parse(String(record['acquireTime'])) || 0),
    leaseTransitions: transitions,
    lease: readingOf(lease).record,
  };
  return { spec, older };
}
