/**
 * What an election reads from a Lease and writes into it.
 *
 * Times are kept as text, which preserves the digits that a Date would lose. A waiting candidate only compares records and never parses a
 * time, so a wrong clock on another machine has no effect.
 */
import { asText, type JsonObject } from '../core/locks/json.ts';

/** The part of a Lease's `spec` that an election is about. */
export interface LeaseRecord {
  /** Who holds the lease; empty for nobody. */
  readonly holder: string;
  /** How many seconds other candidates wait after a renewal; 0 if absent. */
  readonly durationSeconds: number;
  /** MicroTime at which the holder took the lease, as written; empty if absent. */
  readonly acquireTime: string;
  /** MicroTime of the latest renewal, as written; empty if absent. */
  readonly renewTime: string;
  /** How often the holder has changed. */
  readonly transitions: number;
}

/** The fields of a Lease that an election uses. They are declared here, so that the library's types need no client-node. */
export type LeaseObject = JsonObject & {
  readonly metadata?: {
    readonly uid?: string;
    readonly resourceVersion?: string;
    readonly labels?: Readonly<Record<string, string | undefined>>;
  };
  readonly spec?: LeaseSpec;
};

type LeaseSpec = Readonly<{
  holderIdentity?: string;
  leaseDurationSeconds?: number;
  acquireTime?: string | null;
  renewTime?: string | null;
  leaseTransitions?: number;
}>;

/** A Lease as the API server sent it. */
export interface StoredLease {
  readonly record: LeaseRecord;
  /** The whole object, so that an update keeps unknown fields and includes the resource version. */
  readonly object: LeaseObject;
}

/** Reads a `spec`. It may come from the caller's own client, so a field of the wrong type counts as absent. */
export function leaseRecordFromSpec(spec?: Partial<Record<keyof LeaseSpec, unknown>>): LeaseRecord {
  return {
    holder: asText(spec?.holderIdentity),
    durationSeconds: asCount(spec?.leaseDurationSeconds),
    acquireTime: asText(spec?.acquireTime),
    renewTime: asText(spec?.renewTime),
    transitions: asCount(spec?.leaseTransitions),
  };
}

function asCount(found: unknown): number {
  return typeof found === 'number' && Number.isSafeInteger(found) && found > 0 ? found : 0;
}

/** Converts a record to `spec` fields. Empty times are left out, because the API server rejects them. */
export function leaseSpecFromRecord(record: LeaseRecord): LeaseSpec {
  return {
    holderIdentity: record.holder,
    leaseDurationSeconds: record.durationSeconds,
    ...(record.acquireTime !== '' && { acquireTime: record.acquireTime }),
    ...(record.renewTime !== '' && { renewTime: record.renewTime }),
    leaseTransitions: record.transitions,
  };
}

/**
 * Whether two records are equal, which means that nobody has renewed, taken or released the Lease in between.
 *
 * Resource versions are not compared, because repeated label edits would keep a lease alive forever.
 * Times are compared exactly, not in whole seconds as in client-go, so two renewals within one second differ.
 */
export function isSameLeaseRecord(a: LeaseRecord, b: LeaseRecord): boolean {
  return (
    a.holder === b.holder &&
    a.durationSeconds === b.durationSeconds &&
    a.acquireTime === b.acquireTime &&
    a.renewTime === b.renewTime &&
    a.transitions === b.transitions
  );
}
