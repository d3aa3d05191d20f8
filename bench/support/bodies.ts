/** AdmissionReviews as API servers send them, with realistic sizes. */
import type { JsonObject } from '../../src/general/json.ts';

const group = 'coordination.k8s.io';
const leaseKind = { group, version: 'v1', kind: 'Lease' };
const leaseResource = { group, version: 'v1', resource: 'leases' };
const configMapKind = { group: '', version: 'v1', kind: 'ConfigMap' };
const configMapResource = { group: '', version: 'v1', resource: 'configmaps' };

/** The review of an update by a pod. */
export function review(
  before: JsonObject,
  after: JsonObject,
  client: string,
  pod = 'controller-7d9c5bcbf6-x2x8v',
  podUid = '6f2a0f0e-5ad5-4f5d-9f3a-3d1c6d1f7d9e',
): string {
  const isLease = after['kind'] === 'Lease';
  const [kind, resource] = isLease ? [leaseKind, leaseResource] : [configMapKind, configMapResource];
  const { name, namespace } = after['metadata'] as { name: string; namespace: string };
  const request = {
    uid: '705ab4f5-6393-11e8-b7cc-42010a800002',
    kind,
    resource,
    requestKind: kind,
    requestResource: resource,
    name,
    namespace,
    operation: 'UPDATE',
    userInfo: {
      username: `system:serviceaccount:${namespace}:controller${client}`,
      uid: '0b5ef0a4-2a73-4b4c-a0a4-2a0f2c8b3d11',
      groups: ['system:serviceaccounts', 'system:serviceaccounts:team', 'system:authenticated'],
      extra: {
        'authentication.kubernetes.io/pod-name': [pod],
        'authentication.kubernetes.io/pod-uid': [podUid],
      },
    },
    object: after,
    oldObject: before,
    dryRun: false,
    options: { kind: 'UpdateOptions', apiVersion: 'meta.k8s.io/v1', fieldManager: 'elector' },
  };
  return JSON.stringify({ kind: 'AdmissionReview', apiVersion: 'admission.k8s.io/v1', request });
}
