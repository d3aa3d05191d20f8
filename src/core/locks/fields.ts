/**
 * The fields of lock objects that lockwarden reads. An object may come from a review, an audit log or a file, so it counts as unchecked
 * until `readLock` has made a `LockState` of it.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/apis/meta/v1/types.go (ObjectMeta)
 */
import { asText, valueAtPath, asUnchecked, type Unchecked } from './json.ts';

type TextMap = Readonly<Record<string, string>>;

export interface LockObjectFields {
  readonly kind: string;
  readonly metadata: MetadataFields;
  readonly spec: ElectionRecordFields;
  readonly data: TextMap;
  readonly binaryData: TextMap;
}

export interface MetadataFields {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly creationTimestamp: string;
  readonly deletionTimestamp: string;
  readonly labels: TextMap;
  readonly annotations: TextMap;
  readonly finalizers: readonly string[];
  readonly ownerReferences: readonly OwnerReference[];
  readonly managedFields: readonly ManagedFieldsEntry[];
}

export type OwnerReference = Readonly<Record<'apiVersion' | 'kind' | 'name', string>>;

export type ManagedFieldsEntry = Readonly<
  Record<'manager' | 'operation' | 'apiVersion' | 'subresource' | 'time', string> & { fieldsV1: unknown }
>;

/** The spec of a Lease, or the JSON in the annotation of an older lock. */
export interface ElectionRecordFields {
  readonly holderIdentity: string;
  readonly leaseDurationSeconds: number;
  readonly acquireTime: string;
  readonly renewTime: string;
  readonly strategy: string;
  readonly preferredHolder: string;
  /** The count of holder changes in a Lease. */
  readonly leaseTransitions: number;
  /** The count of holder changes in an annotation. */
  readonly leaderTransitions: number;
  /** The lease duration as the fabric8 client writes it into an annotation. */
  readonly leaseDuration: string;
  /** A field that only Istio writes into an annotation. */
  readonly holderKey: string;
}

export function metadataOf(object: unknown): Unchecked<MetadataFields> {
  return asUnchecked<MetadataFields>(asUnchecked<LockObjectFields>(object).metadata);
}

export function specOf(object: unknown): Unchecked<ElectionRecordFields> {
  return asUnchecked<ElectionRecordFields>(asUnchecked<LockObjectFields>(object).spec);
}

/** The value of an annotation. Undefined if the object lacks it. */
export function annotationOf(object: unknown, key: string): unknown {
  return valueAtPath(metadataOf(object).annotations, [key]);
}

/** The value of a label. Empty if the object lacks it. */
export function labelOf(object: unknown, key: string): string {
  return asText(valueAtPath(metadataOf(object).labels, [key]));
}
