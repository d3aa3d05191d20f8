/**
 * ConfigMaps and Endpoints of older clients: the record is the JSON in one annotation. Only metadata is looked at, so
 * a PartialObjectMetadata reads the same as the whole object.
 */
import type { LockState } from '../lock.ts';
import { asText } from './json.ts';
import { readJsonRecord } from './json-record.ts';
import { parseTimestampMs } from './recorded-time.ts';
import { readManagedFieldsStamps, type RenewTimeAndHolderPaths } from './stamps.ts';
import { readResourceVersion } from './version.ts';
import { annotationOf, metadataOf } from './fields.ts';

/** SOURCE: https://github.com/kubernetes/client-go/blob/master/tools/leaderelection/resourcelock/interface.go (LeaderElectionRecordAnnotationKey) */
export const leaderAnnotation = 'control-plane.alpha.kubernetes.io/leader';

const annotationField = ['f:metadata', 'f:annotations', `f:${leaderAnnotation}`];
const owned: RenewTimeAndHolderPaths = { renewTime: annotationField, holder: annotationField };

/** Reads a ConfigMap or Endpoints. Never throws. */
export function readAnnotatedLock(object: unknown): LockState {
  const { uid, managedFields, creationTimestamp, deletionTimestamp } = metadataOf(object);
  const text = annotationOf(object, leaderAnnotation);
  return {
    uid: asText(uid),
    version: readResourceVersion(object),
    reading: typeof text === 'string' ? readJsonRecord(text) : { kind: 'none' },
    stamps: readManagedFieldsStamps(managedFields, owned),
    createdAt: parseTimestampMs(asText(creationTimestamp)),
    terminating: asText(deletionTimestamp) !== '',
  };
}

/** Whether an object carries a record at all, readable or not. */
export function hasLeaderAnnotation(object: unknown): boolean {
  return annotationOf(object, leaderAnnotation) !== undefined;
}
