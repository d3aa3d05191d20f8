/**
 * Anchors: admission policies that match nothing and have a Lease for their parameter.
 *
 * An API server watches Leases only while some policy has them as its parameter. Once the last such policy is deleted, it may evaluate
 * later policies against stale Leases until it restarts (kubernetes#130887). Validating and mutating policies share that watch, so there is
 * an anchor of each type to keep it running. lockwarden never deletes anchors.
 */
import type { AdmissionObject } from './admission-paths.ts';
import type {
  AdmissionPolicy,
  AdmissionPolicyBinding,
  MutatingAdmissionPolicy,
  ResourceRule,
} from '../../api-server/objects.ts';
import { keepOnUninstallAnnotations } from '../../policy/retained.ts';
import {
  admissionBinding,
  admissionPolicy,
  leaseParamKind,
  leaseParamRef,
  admissionMetadataOf,
} from './admission-objects.ts';

export const leaseWatchAnchorPolicyName = 'lockwarden-anchor';
/** `lockwarden fence` prints an anchor of its own, so that kubectl neither changes nor deletes the one that Helm or Argo CD manages. */
export const fenceCommandAnchorPolicyName = 'lockwarden-anchor-for-fences';

const noResource: ResourceRule = {
  apiGroups: ['lockwarden.dev'],
  apiVersions: ['v1alpha1'],
  operations: ['CREATE'],
  resources: ['anchors'],
  scope: '*',
};

const doNothing = {
  Validating: { validations: [{ expression: 'true' }] } satisfies AdmissionPolicy['spec'],
  Mutating: {
    reinvocationPolicy: 'Never',
    mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }],
  } satisfies MutatingAdmissionPolicy['spec'],
};

/** The validating or mutating anchor policy, and its binding. LIMIT: API servers before Kubernetes 1.36 have no mutating ones. */
export function leaseWatchAnchorObjects(
  type: 'Validating' | 'Mutating',
  name = leaseWatchAnchorPolicyName,
): readonly AdmissionObject[] {
  const metadata = { ...admissionMetadataOf('anchor', name), annotations: keepOnUninstallAnnotations };
  const matchConstraints = { matchPolicy: 'Equivalent', resourceRules: [noResource] };
  const policy = { paramKind: leaseParamKind, matchConstraints, ...doNothing[type] };
  const actions = type === 'Validating' ? { validationActions: ['Deny'] } : {};
  const binding = {
    policyName: name,
    ...actions,
    paramRef: leaseParamRef('default', leaseWatchAnchorPolicyName),
  };
  return [admissionPolicy(metadata, policy, type), admissionBinding(metadata, binding, type)];
}

/** An API server ignores a policy without a binding, so an anchor needs both. */
export function hasLeaseWatchAnchorPolicy(
  policies: readonly AdmissionPolicy[],
  bindings: readonly AdmissionPolicyBinding[],
): boolean {
  return [leaseWatchAnchorPolicyName, fenceCommandAnchorPolicyName].some(
    (name) =>
      policies.some((policy) => policy.metadata?.name === name) &&
      bindings.some((binding) => binding.spec?.policyName === name),
  );
}
