/**
 * Converts between a Lease's `spec` and the elector's record of it, the counterpart of client-go's LeaderElectionRecord.
 *
 * Times are kept as text, which preserves the microseconds that a Date would lose. A waiting candidate only compares records and never
 * parses a time, so a wrong clock on another machine has no effect.
 */
import { asText, type JsonObject } from '../general/json.ts';

/** The fields of a Lease's `spec` that leader election uses, like client-go's LeaderElectionRecord. */
export interface LeaseRecord {
  /** The Lease's `holderIdentity`; empty if nobody holds the Lease. */
  readonly holder: string;
  /** How many seconds other candidates wait after a renewal before they take over; 0 if `leaseDurationSeconds` is absent. */
  readonly durationSeconds: number;
  /** The Lease's `acquireTime`, as the unparsed MicroTime text that the holder wrote; empty if the field is absent. */
  readonly acquireTime: string;
  /** The Lease's `renewTime`, as the unparsed MicroTime text that the holder wrote; empty if the field is absent. */
  readonly renewTime: string;
  /** The Lease's `leaseTransitions`: how many times its holder has changed. */
  readonly transitions: number;
}

/** The fields of a Lease that the elector needs, declared here so that the library's types do not depend on client-node. */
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

/** A Lease as the API server returned it, together with the election record parsed from its `spec`. */
export interface StoredLease {
  readonly record: LeaseRecord;
  /** The whole Lease object, kept so that an update preserves unknown fields and includes the resource version. */
  readonly object: LeaseObject;
}

/**
 * Reads the election record from a Lease's `spec`. The `spec` may come unvalidated from the caller's own client, so a field of the wrong
 * type counts as absent.
 */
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

/** Converts an election record to the fields of a Lease's `spec`. Empty times are left out, because the API server rejects them. */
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
 * Resource versions are not compared, because repeated label edits would then keep a lease alive forever. Times are compared exactly, not
 * in whole seconds as in client-go, so two renewals within one second differ.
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
