/**
 * Builds and checks the bindings of the stand-in, the admission policies that reject early takeovers while lockwarden is down. The bindings
 * confine it to Leases, whatever lockwarden writes into those policies (docs/development/decisions/0019-confinement.md). Pure.
 */
import type {
  AdmissionBindingSpec,
  AdmissionPolicy,
  AdmissionPolicyBinding,
  LabelSelector,
  ResourceRule,
} from '../../kube-client/objects.ts';
import { addOnNamespace } from '../../policy/add-ons.ts';
import { nodeLeaseNamespace } from '../../policy/built-in.ts';
import { namespaceNameLabel, selectorMatches } from '../../policy/selector.ts';
import {
  admissionBinding,
  descriptionKey,
  leaseParamRef,
  selectNamespaces,
} from '../../webhook/registration/admission-objects.ts';
import { metadataNameOf } from '../../webhook/registration/admission-paths.ts';
import { heartbeatLeaseName } from '../../webhook/heartbeat/heartbeat-record.ts';
import { confiningBindingNames, standInPolicyNames } from '../../webhook/replica/names.ts';

/** The namespaces that the bindings of the manifests leave out. */
export const sparedNamespaces = [nodeLeaseNamespace, addOnNamespace];

/** Builds the binding of one of the stand-in's policies. It selects what the policy matches, outside the namespaces `spared`. */
export function confiningBindingOf(
  policy: AdmissionPolicy,
  ownNamespace: string,
  spared: readonly string[],
): AdmissionPolicyBinding {
  const policyName = metadataNameOf(policy);
  const description = `Confines the admission policy ${policyName} to Leases in the selected namespaces. lockwarden writes that policy, but may not change this binding.`;
  const name = confiningBindingNames[policyName] ?? '';
  return admissionBinding(
    { ...policy.metadata, name, annotations: { [descriptionKey]: description } },
    {
      policyName,
      validationActions: ['Deny'],
      ...(policy.spec?.paramKind && { paramRef: leaseParamRef(ownNamespace, heartbeatLeaseName) }),
      // The defaults are written out, so that GitOps tools see no difference.
      matchResources: {
        matchPolicy: 'Equivalent',
        objectSelector: {},
        namespaceSelector: selectNamespaces('NotIn', spared),
        resourceRules: policy.spec?.matchConstraints?.resourceRules ?? [],
      },
    },
  );
}

/** Whether the binding selects a namespace, judged by the namespace's name alone. */
export function selectsNamespace({ spec }: AdmissionPolicyBinding, name: string): boolean {
  return selectorMatches(spec?.matchResources?.namespaceSelector ?? {}, { [namespaceNameLabel]: name });
}

/** The field that keeps a binding from enforcing `policy` in the namespaces that it selects; null if none does. */
export function weakenedFieldOf(
  spec: AdmissionBindingSpec,
  policy: string,
  ownNamespace: string,
): string | null {
  const { paramRef, matchResources: { objectSelector, excludeResourceRules = [], resourceRules = [] } = {} } =
    spec;
  const isForLocks = policy === standInPolicyNames.locks;
  const isMatched = (operation: string): boolean =>
    resourceRules.some((rule) => matchesLeases(rule, operation, isForLocks ? '' : heartbeatLeaseName));
  const isIntact = {
    policyName: spec.policyName === policy,
    validationActions: spec.validationActions?.includes('Deny') === true,
    paramRef: !isForLocks || (paramRef?.name === heartbeatLeaseName && paramRef.namespace === ownNamespace),
    objectSelector: !hasLabels(objectSelector) && !objectSelector?.matchExpressions?.length,
    excludeResourceRules: excludeResourceRules.length === 0,
    resourceRules:
      resourceRules.length === 0 ||
      (isForLocks ? ['UPDATE'] : ['CREATE', 'UPDATE', 'DELETE']).every(isMatched),
  };
  return Object.entries(isIntact).find(([, is]) => !is)?.[0] ?? null;
}

/** The field in which a binding of the stand-in is weaker than in the manifests; null if there is none, or for any other binding. */
export function editedFieldOf(binding: AdmissionPolicyBinding, ownNamespace: string): string | null {
  const [policy] =
    Object.entries(confiningBindingNames).find(([, name]) => name === metadataNameOf(binding)) ?? [];
  if (policy === undefined) return null;
  const selector = binding.spec?.matchResources?.namespaceSelector;
  const isShipped = (selector?.matchExpressions ?? []).every(
    ({ key, operator, values = [] }) =>
      key === namespaceNameLabel &&
      operator === 'NotIn' &&
      values.every((name) => sparedNamespaces.includes(name)),
  );
  if (!isShipped || hasLabels(selector)) return 'namespaceSelector';
  return weakenedFieldOf(binding.spec ?? {}, policy, ownNamespace);
}

/** The other namespace in which a binding looks for the heartbeat; null if there is none. */
export function foreignNamespaceOf({ spec }: AdmissionPolicyBinding, ownNamespace: string): string | null {
  const { name, namespace = ownNamespace } = spec?.paramRef ?? {};
  return name === heartbeatLeaseName && namespace !== ownNamespace ? namespace : null;
}

/**
 * The advice for a stand-in that kustomize has left in another namespace. A rendered file cannot tell kustomize which further fields name a
 * namespace, as manifests/base/kustomize-config.yaml does.
 */
export function moveAdvice(ownNamespace: string): string {
  return `kustomize’s \`namespace:\` moves only a part of a rendered file. In your kustomization, replace that file with the folder manifests/base, or print it with \`--namespace ${ownNamespace}\`. Either way, add your components and image, and audit-only unless you enforce. Then apply it again`;
}

function hasLabels(selector: LabelSelector | undefined): boolean {
  return Object.keys(selector?.matchLabels ?? {}).length > 0;
}

/**
 * Whether a rule matches this operation on the Lease `name`.
 * @param name empty for all Leases
 */
function matchesLeases(rule: ResourceRule, operation: string, name: string): boolean {
  const has = (value: string, list: readonly string[] = []): boolean =>
    list.some((each) => [value, '*', '*/*'].includes(each));
  return (
    has('coordination.k8s.io', rule.apiGroups) &&
    has('v1', rule.apiVersions) &&
    has('leases', rule.resources) &&
    has(operation, rule.operations) &&
    rule.scope !== 'Cluster' &&
    (!rule.resourceNames?.length || rule.resourceNames.includes(name))
  );
}
