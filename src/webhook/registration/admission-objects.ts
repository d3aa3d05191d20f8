/**
 * What lockwarden's admission policies, bindings and webhooks have in common: labels, parameters and selectors.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/admissionregistration/v1/types.go
 */
import { admissionPolicies, leases } from '../../kube-client/resources.ts';
import type {
  AdmissionBindingSpec,
  AdmissionPolicy,
  AdmissionPolicyBinding,
  AdmissionPolicySpec,
  LabelSelector,
  ObjectMeta,
  ParamRef,
} from '../../kube-client/objects.ts';
import { namespaceNameLabel } from '../../policy/selector.ts';

export const { apiVersion } = admissionPolicies;
export const managedByLabels = {
  'app.kubernetes.io/name': 'lockwarden',
  'app.kubernetes.io/managed-by': 'lockwarden',
};

export function admissionMetadataOf(component: 'anchor' | 'switch' | 'fence', name: string): ObjectMeta {
  return { name, labels: { ...managedByLabels, 'app.kubernetes.io/component': component } };
}

/** INVARIANT: the failure policy is `Ignore`, so that a failing CEL expression cannot block a cluster. */
export function admissionPolicy(
  metadata: ObjectMeta,
  spec: AdmissionPolicySpec,
  type = 'Validating',
): AdmissionPolicy {
  return { apiVersion, kind: `${type}AdmissionPolicy`, metadata, spec: { failurePolicy: 'Ignore', ...spec } };
}

export function admissionBinding(
  metadata: ObjectMeta,
  spec: AdmissionBindingSpec,
  type = 'Validating',
): AdmissionPolicyBinding {
  return { apiVersion, kind: `${type}AdmissionPolicyBinding`, metadata, spec };
}

export const leaseParamKind = { apiVersion: leases.apiVersion, kind: 'Lease' };

/** INVARIANT: `parameterNotFoundAction` is never `Deny`, or a missing Lease would block every write that the policy matches. */
export function leaseParamRef(namespace: string, name: string): ParamRef {
  return { name, namespace, parameterNotFoundAction: 'Allow' };
}

export function selectNamespaces(operator: 'In' | 'NotIn', values: readonly string[]): LabelSelector {
  return values.length === 0 ? {} : { matchExpressions: [{ key: namespaceNameLabel, operator, values }] };
}
