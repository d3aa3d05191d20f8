/** Leases as an API server stores them. */
import { formatMicroTime } from '../../../src/core/locks/recorded-time.ts';
import type { LockRef } from '../../../src/core/lock.ts';
import type { JsonObject } from '../../../src/general/json.ts';
import { formatRfc3339Seconds } from '../../../src/text/print/words.ts';

/** The API server's time at the monotonic clock's 0. */
export const t0 = Date.parse('2026-03-01T12:00:00.000Z');

export const orders: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };

/** What is written in a lease; times in milliseconds before `t0`. Null: nothing. */
export interface Written {
  readonly holder?: string | null;
  readonly durationS?: number | null;
  readonly renewedAgoMs?: number | null;
  /** Of the manager's entry; null: there are no stamps. By default when it was renewed. */
  readonly stampedAgoMs?: number | null;
  readonly createdAgoMs?: number;
  /** By default there is no acquire time. */
  readonly acquiredAgoMs?: number;
  readonly transitions?: number | null;
  readonly version?: number;
  /** Whether the holder's manager also owns labels. */
  readonly ownsLabels?: boolean;
}

export const hourMs = 3_600_000;

export function lease(lock: LockRef, written: Written = {}): JsonObject {
  const { holder = 'a', durationS = 15, renewedAgoMs = 3_000, createdAgoMs = hourMs } = written;
  const { stampedAgoMs = renewedAgoMs, transitions = 0, version = 1, acquiredAgoMs } = written;
  const labels = written.ownsLabels === true && { 'f:metadata': { 'f:labels': {} } };
  const fieldsV1 = { ...labels, 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } };
  const stamp = { manager: 'elector', operation: 'Update', apiVersion: 'v1', fieldsV1 };
  return {
    kind: 'Lease',
    metadata: {
      name: lock.name,
      namespace: lock.namespace,
      uid: `uid-${lock.name}`,
      resourceVersion: String(version),
      creationTimestamp: formatRfc3339Seconds(t0 - createdAgoMs),
      managedFields:
        stampedAgoMs === null ? undefined : [{ ...stamp, time: formatRfc3339Seconds(t0 - stampedAgoMs) }],
    },
    spec: {
      holderIdentity: holder ?? undefined,
      leaseDurationSeconds: durationS ?? undefined,
      renewTime: renewedAgoMs === null ? undefined : formatMicroTime(t0 - renewedAgoMs),
      ...(acquiredAgoMs !== undefined && { acquireTime: formatMicroTime(t0 - acquiredAgoMs) }),
      leaseTransitions: transitions ?? undefined,
    },
  };
}
