/**
 * Tests whether lockwarden's ServiceAccount is confined: whether a stolen token could reject only writes of locks
 * (docs/reference/security.md#the-confinement). It sends only reads, reviews and a dry run.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { AdmissionPolicyBinding } from '../../kube-client/objects.ts';
import { create, get, type RequestOptions } from '../../kube-client/requests.ts';
import {
  admissionPolicies,
  admissionPolicyBindings,
  configMaps,
  selfSubjectRulesReviews,
} from '../../kube-client/resources.ts';
import { addOnNamespace } from '../../policy/add-ons.ts';
import { nodeLeaseNamespace } from '../../policy/built-in.ts';
import { confiningBindingNames } from '../../webhook/replica/names.ts';
import { selectsNamespace } from './bindings.ts';
import { isAllowedByRbac } from '../../kube-client/login/identity.ts';

/** The admission policy that limits what lockwarden's account may write. */
export const limitsName = 'lockwarden-limits';

/**
 * LIMIT: for this long after the limits were written, an API server may not apply them yet. Each one loads admission policies once a
 * second, and a busy one needs further seconds to compile them.
 */
export const limitsLoadedWithinMs = 10_000;

const admissionGroup = 'admissionregistration.k8s.io';

/** How far lockwarden's account is confined, and the reason as a clause for people. */
export interface Confinement {
  /** `Widened`: an administrator has chosen to permit more. */
  readonly state: 'Confined' | 'Widened' | 'Unconfined' | 'Unknown';
  readonly why: string;
}

/** The result for an account to which the policy `limitsName` does not apply. */
export const withoutLimits: Confinement = {
  state: 'Unconfined',
  why: `the admission policy ${limitsName} does not apply to it, so its token could have Secrets sent to any address`,
};

/**
 * Tests the limits, the account's permissions and the stand-in's bindings.
 * @param account a client with lockwarden's identity
 * @throws KubeError
 */
export async function checkConfinement(
  account: KubeClient,
  namespace: string,
  options: RequestOptions = {},
): Promise<Confinement> {
  const may = (verb: string, resource: string, name = ''): Promise<boolean> =>
    isAllowedByRbac(account, { verb, group: admissionGroup, resource, name }, options);
  const widened = (why: string): Confinement => ({ state: 'Widened', why });
  if (await may('*', '*')) return widened('it has the permissions of an administrator');
  if (!(await isLimited(account, namespace, options))) return withoutLimits;
  if (await may('delete', admissionPolicyBindings.plural))
    return widened('it may change all admission policies, as the component fences needs');

  let result: Confinement = { state: 'Confined', why: 'it can reject only writes of locks' };
  for (const [policy, confining] of Object.entries(confiningBindingNames)) {
    if (!(await may('update', admissionPolicies.plural, policy))) continue;
    // `kubectl apply` deletes nothing, so a cluster may still store a binding with the policy's own name (CHANGELOG.md has the step).
    for (const name of [policy, confining]) {
      const binding = await get(account, { ...admissionPolicyBindings, name }, options);
      if (binding === null) continue;
      const bindsStandIn = Object.hasOwn(confiningBindingNames, binding.spec?.policyName ?? '');
      const isTooWide = bindsStandIn && !isConfining(binding);
      if (isTooWide || (await may('update', admissionPolicyBindings.plural, name)))
        return {
          state: 'Unconfined',
          why: `the binding ${name} does not confine the stand-in, so its token could block the cluster`,
        };
      if (bindsStandIn && selectsNamespace(binding, addOnNamespace))
        result = widened(`the stand-in also covers the Leases of ${addOnNamespace}`);
    }
  }
  return result;
}

/**
 * Tests whether the account can get around the bindings. An API server rejects all that a policy matches if it does not know the policy's
 * `paramKind`, whatever the binding selects. To name such a kind, the author needs `get` on `*` in its API group. Null if it cannot.
 *
 * @throws KubeError
 */
export async function checkParamKinds(account: KubeClient, namespace: string): Promise<Confinement | null> {
  const mayUpdate = (name: string) =>
    isAllowedByRbac(account, {
      verb: 'update',
      group: admissionGroup,
      resource: admissionPolicies.plural,
      name,
    });
  if (!(await Promise.all(Object.keys(confiningBindingNames).map(mayUpdate))).includes(true)) return null;
  const { status } = await create(account, selfSubjectRulesReviews, { spec: { namespace } });
  const wildcards = (status?.resourceRules ?? []).filter(({ resources }) => resources?.includes('*'));
  // The rules include those that hold only in this namespace, so each group is checked for the whole cluster.
  for (const group of new Set(wildcards.flatMap(({ apiGroups = [] }) => apiGroups)))
    if (await isAllowedByRbac(account, { verb: 'get', group, resource: '*', name: '*' }))
      return {
        state: 'Widened',
        why: `a role lets it get * in the API group ${JSON.stringify(group)}, so its token could make the stand-in reject writes of any kind`,
      };
  return null;
}

function isConfining(binding: AdmissionPolicyBinding): boolean {
  const resources = binding.spec?.matchResources?.resourceRules?.flatMap((rule) => rule.resources);
  const isForLeases = resources?.every((each) => each === 'leases') === true;
  return isForLeases && !selectsNamespace(binding, nodeLeaseNamespace);
}

/** Whether the limits apply to the account. It tries a dry run of a ConfigMap that RBAC allows, and whose name the limits forbid. */
async function isLimited(account: KubeClient, namespace: string, options: RequestOptions): Promise<boolean> {
  const body = { metadata: { generateName: 'limits-check-' } };
  try {
    await create(account, { ...configMaps, namespace }, body, { ...options, query: { dryRun: 'All' } });
    return false;
  } catch (error) {
    if (error instanceof KubeError && error.message.includes(`'${limitsName}'`)) return true;
    throw error;
  }
}
