/**
 * The Lease: `spec` is the record.
 * SOURCE: https://github.com/kubernetes/api/blob/master/coordination/v1/types.go (LeaseSpec)
 */
import type { LockState } from '../core/lock.ts';
import { asText, fieldsOf } from './json.ts';
import { instantOf, readRecordedTime } from './recorded-time.ts';
import { readStamps, type OwnedFields } from './stamps.ts';
import { readVersion } from './version.ts';

const owned: OwnedFields = { renewTime: ['f:spec', 'f:renewTime'], holder: ['f:spec', 'f:holderIdentity'] };

/** Never throws. A field of the wrong type counts as absent, because the API server would not store it. */
export function readLease(object: unknown): LockState {
  const { metadata, spec } = fieldsOf(object);
  const { uid, creationTimestamp, deletionTimestamp } = fieldsOf(metadata);
  const {
    holderIdentity,
    leaseDurationSeconds: durationS,
    leaseTransitions: transitions,
    renewTime,
    acquireTime,
  } = fieldsOf(spec);
  return {
    uid: asText(uid),
    version: readVersion(object),
    reading: {
      kind: 'record',
      record: {
        holder: asText(holderIdentity) || null,
        leaseDurationMs: typeof durationS === 'number' && durationS > 0 ? durationS * 1000 : null,
        renewTime: readRecordedTime(renewTime),
        acquireTime: readRecordedTime(acquireTime),
        transitions: typeof transitions === 'number' ? transitions : null,
      },
    },
    stamps: readStamps(object, owned),
    createdAt: instantOf(asText(creationTimestamp)),
    terminating: asText(deletionTimestamp) !== '',
  };
}
