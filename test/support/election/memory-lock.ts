/** A Lease in memory, written by compare-and-swap, whose answers a test can hold back, lose or reject. */
import { LeaseConflict, type ElectionLock, type Patience } from '../../../src/election/lease-lock.ts';
import {
  leaseRecordFromSpec,
  leaseSpecFromRecord,
  type LeaseObject,
  type LeaseRecord,
  type StoredLease,
} from '../../../src/election/record.ts';
import { objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';

export type Operation = 'get' | 'create' | 'update';

/** The result of a request. `lost`: it is stored, but the response never arrives. */
export type RequestOutcome = 'done' | 'lost' | 'unsent' | Error;

/** The Lease itself, which several locks may share. */
export class MemoryLease {
  object: LeaseObject | null = null;
  #version = 0;

  /** Stores a spec unconditionally. Null deletes the Lease. */
  put(spec: JsonObject | null, metadata: JsonObject = {}): void {
    this.#version += 1;
    const resourceVersion = String(this.#version);
    this.object =
      spec === null ? null : { metadata: { uid: 'lease-uid', ...metadata, resourceVersion }, spec };
  }

  get version(): string {
    return textAt(objectAt(this.object, 'metadata'), 'resourceVersion');
  }

  get record(): LeaseRecord {
    return leaseRecordFromSpec(this.object?.spec);
  }
}

export class MemoryLock implements ElectionLock {
  readonly identity: string;
  readonly namespace = 'foo';
  readonly name = 'bar';
  readonly lease: MemoryLease;
  /** Every request, in order. */
  readonly operations: Operation[] = [];
  /** Every record that was to be written. */
  readonly records: LeaseRecord[] = [];
  readonly limits: Patience[] = [];
  isClosed = false;
  /** Decides about each request; `count` numbers those of its kind from 1. The answer comes when it resolves. */
  outcome: (operation: Operation, count: number) => RequestOutcome | Promise<RequestOutcome> = () => 'done';

  constructor(identity = 'baz', lease = new MemoryLease()) {
    this.identity = identity;
    this.lease = lease;
  }

  read(limits: Patience): Promise<StoredLease | null> {
    return this.#answer('get', limits, () => this.#stored());
  }

  create(record: LeaseRecord, limits: Patience): Promise<StoredLease> {
    this.records.push(record);
    return this.#answer('create', limits, () => {
      if (this.lease.object !== null) throw new LeaseConflict('it exists');
      this.lease.put(leaseSpecFromRecord(record));
      return this.#stored()!;
    });
  }

  replace(stored: StoredLease, record: LeaseRecord, limits: Patience): Promise<StoredLease> {
    this.records.push(record);
    return this.#answer('update', limits, () => {
      const metadata = objectAt(stored.object, 'metadata');
      if (textAt(metadata, 'resourceVersion') !== this.lease.version) {
        throw new LeaseConflict('it has been modified');
      }
      this.lease.put({ ...objectAt(stored.object, 'spec'), ...leaseSpecFromRecord(record) }, metadata);
      return this.#stored()!;
    });
  }

  close(): void {
    this.isClosed = true;
  }

  #stored(): StoredLease | null {
    return this.lease.object === null ? null : { record: this.lease.record, object: this.lease.object };
  }

  async #answer<T>(operation: Operation, limits: Patience, act: () => T): Promise<T> {
    this.operations.push(operation);
    this.limits.push(limits);
    const count = this.operations.filter((each) => each === operation).length;
    const decided = this.outcome(operation, count);
    // NB: the request reaches the Lease at once; what is held back is the answer.
    const outcome = decided instanceof Promise ? null : decided;
    if (outcome instanceof Error) throw outcome;
    if (outcome === 'unsent') return aborted(limits.signal);
    const answer = act();
    if (outcome === 'lost') return aborted(limits.signal);
    const late = await Promise.race([decided, aborted<RequestOutcome>(limits.signal)]);
    if (late instanceof Error) throw late;
    return answer;
  }
}

/** Rejects when the request is aborted. */
function aborted<T>(signal: AbortSignal): Promise<T> {
  return new Promise((_, reject) => {
    const giveUp = (): void => reject(new Error('the request was given up'));
    if (signal.aborted) giveUp();
    else signal.addEventListener('abort', giveUp, { once: true });
  });
}
