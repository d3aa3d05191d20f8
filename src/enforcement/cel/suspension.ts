/**
 * How an API server knows that lockwarden is suspended, without lockwarden's help (docs/decisions/0014-suspension.md).
 *
 * A suspension is a RoleBinding in lockwarden's namespace. It grants a permission that means nothing else, to a ServiceAccount that does not
 * exist. Webhook entries and admission policies ask the API server's authorizer for that permission, just before they would reject.
 */
import type { AdmissionPolicy } from '../../api-server/objects.ts';
import { isAdmissionPolicy, type AdmissionObject } from './admission-paths.ts';
import { apiGroup } from '../../policy/api.ts';
import { any, celString } from './cel.ts';

/** The name of the Role, its binding, and the ServiceAccount in it. */
export const suspensionRoleBindingName = 'lockwarden-suspended';

export const suspensionRbacRule = {
  apiGroups: [apiGroup],
  resources: ['suspensions'],
  verbs: ['use'],
} as const;

/**
 * Whether lockwarden is suspended, in CEL. RBAC names the binding as its reason. Without that test, a cluster that allows everything to all
 * ServiceAccounts would always be suspended.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-authorizer-library
 */
export function isLockwardenSuspendedCel(ownNamespace: string): string {
  const [namespace, name] = [celString(ownNamespace), celString(suspensionRoleBindingName)];
  const resource = `group(${celString(apiGroup)}).resource(${celString(suspensionRbacRule.resources[0])}).namespace(${namespace})`;
  const answer = `authorizer.serviceAccount(${namespace}, ${name}).${resource}.check(${celString(suspensionRbacRule.verbs[0])})`;
  return `[${answer}].exists(d, d.allowed() && d.reason().contains(${name}))`;
}

/** The admission policy, rejecting nothing during a suspension. Any other object is returned as it is. */
export function withSuspensionCheck<T extends AdmissionObject>(object: T, ownNamespace: string): T {
  if (!isAdmissionPolicy(object)) return object;
  const { spec = {} }: AdmissionPolicy = object;
  const validations = (spec.validations ?? []).map((each) => ({
    ...each,
    expression: any(each.expression ?? '', 'variables.isSuspended'),
  }));
  if (validations.length === 0) return object;
  // Variables are evaluated on demand, so a write that passes anyway costs no authorization.
  const isSuspended = { name: 'isSuspended', expression: isLockwardenSuspendedCel(ownNamespace) };
  return {
    ...object,
    spec: { ...spec, variables: [...(spec.variables ?? []), isSuspended], validations },
  };
}

/** Whether a stored admission policy or webhook entry takes notice of a suspension. Those of earlier releases do not. */
export function hasSuspensionCheck(object: unknown): boolean {
  return JSON.stringify(object).includes(celString(suspensionRoleBindingName));
}
