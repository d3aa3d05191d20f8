/**
 * The Lease: `spec` is the record.
 * SOURCE: https://github.com/kubernetes/api/blob/master/coordination/v1/types.go (LeaseSpec)
 */
import type { LockState } from '../lock.ts';
import { parseVersion } from '../resource-version.ts';
import { recordOf } from '../stamps.ts';
import { asText, fieldsOf, shared } from './json.ts';
import { instantOf, readRecordedTime } from './recorded-time.ts';
import { readStamps, type OwnedFields } from './stamps.ts';

const owned: OwnedFields = { renewTime: ['f:spec', 'f:renewTime'], holder: ['f:spec', 'f:holderIdentity'] };

/** Never throws. A field of the wrong type counts as absent, because the API server would not store it. */
export function readLease(object: unknown, known: LockState | null = null): LockState {
  const earlier = recordOf(known);
  const { metadata, spec } = fieldsOf(object);
  const { uid, resourceVersion, creationTimestamp, deletionTimestamp, managedFields } = fieldsOf(metadata);
  const {
    holderIdentity,
    leaseDurationSeconds: durationS,
    leaseTransitions: transitions,
    renewTime,
    acquireTime,
  } = fieldsOf(spec);
  return {
    uid: shared(asText(uid), known?.uid),
    version: parseVersion(asText(resourceVersion)),
    reading: {
      kind: 'record',
      record: {
        holder: shared(asText(holderIdentity), earlier?.holder) || null,
        leaseDurationMs: typeof durationS === 'number' && durationS > 0 ? durationS * 1000 : null,
        renewTime: readRecordedTime(renewTime),
        acquireTime: readRecordedTime(acquireTime, earlier?.acquireTime),
        transitions: typeof transitions === 'number' ? transitions : null,
      },
    },
    stamps: readStamps(managedFields, owned),
    createdAt: instantOf(asText(creationTimestamp)),
    terminating: asText(deletionTimestamp) !== '',
  };
}
