/** Builds the objects that enforce a fence: a ValidatingAdmissionPolicy whose parameter is the lock, and its bindings. */
import { metadataNameOf, type AdmissionObject } from '../../webhook/registration/admission-paths.ts';
import type {
  AdmissionPolicy,
  AdmissionPolicyBinding,
  MatchResources,
  ResourceRule,
  AdmissionPolicyValidation,
} from '../../kube-client/objects.ts';
import {
  admissionBinding,
  admissionPolicy,
  leaseParamKind,
  leaseParamRef,
  admissionMetadataOf,
  selectNamespaces,
} from '../../webhook/registration/admission-objects.ts';
import { celString } from '../../webhook/registration/cel.ts';
import { isSuspendedCel, withSuspensionCheck } from '../../webhook/registration/suspension.ts';
import type { Enforcement } from '../../core/reasons.ts';
import { fenceWorkloadOf, type FenceEntry, type LockFence } from './api.ts';
import { isStandbyWriteCel, fenceVariables } from './expressions.ts';
import {
  describeFence,
  fencePolicyNamePrefix,
  fenceConditionName,
} from '../../webhook/registration/fence-names.ts';

const actions: Readonly<Record<Enforcement, readonly string[]>> = {
  Deny: ['Deny', 'Audit'],
  Warn: ['Warn', 'Audit'],
  Audit: ['Audit'],
};

/**
 * The name of a fence's admission policy. Fence names have no dots, so the `.N` suffix of further bindings cannot collide with another
 * fence's name.
 */
export function fencePolicyName({ namespace, name }: Pick<LockFence, 'namespace' | 'name'>): string {
  return `${fencePolicyNamePrefix}${namespace}.${name}`;
}

/**
 * Builds a fence's admission policy, followed by its bindings. Equal fences give equal objects. They reject nobody while the installation
 * in `ownNamespace` is suspended for the lock's namespace, or while the lock has the renew time `expiredRenewal`, whose lease is known to have expired.
 */
export function fenceObjects(
  fence: LockFence,
  ownNamespace: string,
  expiredRenewal?: string,
): readonly AdmissionObject[] {
  const isSuspended = isSuspendedCel(ownNamespace, celString(fence.namespace));
  return [withSuspensionCheck(policyOf(fence, expiredRenewal), isSuspended), ...bindingsOf(fence)];
}

const validation: AdmissionPolicyValidation = {
  expression: 'variables.mayPass',
  reason: 'Forbidden',
  message: 'another pod holds the lock',
  messageExpression: 'variables.refusal',
};

function policyOf(fence: LockFence, expiredRenewal: string | undefined): AdmissionPolicy {
  const annotations = { 'lockwarden.dev/fence': describeFence(fence) };
  const metadata = admissionMetadataOf('fence', fencePolicyName(fence), annotations);
  const expression = isStandbyWriteCel(
    fence.namespace,
    fence.candidates.serviceAccount,
    fenceWorkloadOf(fence),
  );
  return admissionPolicy(metadata, {
    paramKind: leaseParamKind,
    matchConstraints: { ...resourcesOf(fence.writes), excludeResourceRules: neverProtected },
    matchConditions: [{ name: fenceConditionName, expression }],
    variables: fenceVariables(expiredRenewal),
    validations: [validation],
  });
}

/** Whether any entry of `writes` is narrowed by namespaces or labels. */
export function hasSelectors({ writes }: LockFence): boolean {
  return writes.some(({ namespaces, objects }) => (namespaces ?? objects) !== undefined);
}

/**
 * Builds one binding, or one for each entry of `writes` if any has selectors. The API server applies a binding's selectors before it
 * evaluates any CEL.
 *
 * INVARIANT: each binding names its own resources. While a fence changes, an API server may pair a binding with another version of the
 * policy, whose resources may be meant only for some namespaces, or only for auditing.
 */
function bindingsOf(fence: LockFence): readonly AdmissionPolicyBinding[] {
  const { namespace, lock, writes, enforcement = 'Deny' } = fence;
  const policyName = fencePolicyName(fence);
  const spec = {
    policyName,
    validationActions: actions[enforcement],
    paramRef: leaseParamRef(namespace, lock),
  };
  const selections = hasSelectors(fence) ? writes.map(selectionOf) : [resourcesOf(writes)];
  return selections.map((matchResources, index) => {
    const name = index === 0 ? policyName : `${policyName}.${index + 1}`;
    return admissionBinding(admissionMetadataOf('fence', name), { ...spec, matchResources });
  });
}

/**
 * Replaces the stored bindings that a fence no longer needs by ones that select nothing. `kubectl apply` deletes nothing, so the entries
 * that were removed from `writes` would otherwise stay in force.
 */
export function emptiedBindingsOf(
  fence: LockFence,
  stored: readonly AdmissionPolicyBinding[],
): readonly AdmissionPolicyBinding[] {
  const needed = bindingsOf(fence);
  const neededNames = needed.map(metadataNameOf);
  const policyName = fencePolicyName(fence);
  const names = stored.filter(({ spec }) => spec?.policyName === policyName).map(metadataNameOf);
  const matchResources = { ...resourcesOf(fence.writes), objectSelector: selectsNothing };
  return names
    .filter((name) => name.startsWith(policyName) && !neededNames.includes(name))
    .map((name) =>
      admissionBinding(admissionMetadataOf('fence', name), { ...needed[0]?.spec, matchResources }),
    );
}

const selectsNothing = {
  matchExpressions: ['Exists', 'DoesNotExist'].map((operator) => ({
    key: 'lockwarden.dev/unused',
    operator,
  })),
};

function ruleOf({ apiGroups = [''], resources }: FenceEntry): ResourceRule {
  return {
    apiGroups,
    apiVersions: ['*'],
    // The API server rejects a resource rule in which a wildcard covers another listed name.
    resources: resources.includes('*')
      ? ['*/*']
      : [...new Set(resources)].flatMap((each) => [each, `${each}/*`]),
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    scope: '*',
  };
}

/** The resources that every fence leaves out, because every candidate must be able to take the lock, record Events and get a token. */
const neverProtected = [
  { apiGroups: ['coordination.k8s.io'], resources: ['leases', 'leasecandidates'] },
  { apiGroups: ['', 'events.k8s.io'], resources: ['events'] },
  { apiGroups: [''], resources: ['serviceaccounts/token'] },
].map((rule): ResourceRule => ({ ...rule, apiVersions: ['*'], operations: ['*'], scope: '*' }));

function resourcesOf(writes: readonly FenceEntry[]): MatchResources {
  return { matchPolicy: 'Equivalent', resourceRules: writes.map(ruleOf) };
}

function selectionOf(entry: FenceEntry): MatchResources {
  const { namespaces, objects } = entry;
  return {
    ...resourcesOf([entry]),
    ...(namespaces !== undefined && { namespaceSelector: selectNamespaces('In', namespaces) }),
    ...(objects !== undefined && { objectSelector: { matchLabels: objects } }),
  };
}
