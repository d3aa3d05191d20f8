/**
 * Lets the API server find out by itself that an administrator has suspended lockwarden (docs/development/decisions/0014-suspension.md).
 *
 * A suspension is a RoleBinding in lockwarden's namespace. It grants a permission that means nothing else, to a ServiceAccount that does
 * not exist. The CEL of lockwarden's webhooks and admission policies asks the authorizer for that permission, just before they would reject
 * a write.
 */
import type { AdmissionPolicy } from '../../kube-client/objects.ts';
import { isAdmissionPolicy, type AdmissionObject } from './admission-paths.ts';
import { apiGroup } from '../../policy/api.ts';
import { any, celString } from './cel.ts';

/** The name of the RoleBinding that suspends lockwarden, and also of its Role and its ServiceAccount. */
export const suspensionName = 'lockwarden-suspended';

export const suspensionRbacRule = {
  apiGroups: [apiGroup],
  resources: ['suspensions'],
  verbs: ['use'],
} as const;

/**
 * The CEL that asks the authorizer whether lockwarden is suspended. The authorizer's reason must name the RoleBinding, or a cluster that
 * allows everything to all ServiceAccounts would always count as suspended.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-authorizer-library
 */
export function isSuspendedCel(ownNamespace: string): string {
  const namespace = celString(ownNamespace);
  const name = celString(suspensionName);
  const resource = `group(${celString(apiGroup)}).resource(${celString(suspensionRbacRule.resources[0])}).namespace(${namespace})`;
  const answer = `authorizer.serviceAccount(${namespace}, ${name}).${resource}.check(${celString(suspensionRbacRule.verbs[0])})`;
  return `[${answer}].exists(d, d.allowed() && d.reason().contains(${name}))`;
}

/** Makes an admission policy reject nothing while lockwarden is suspended. A binding is returned unchanged. */
export function withSuspensionCheck<T extends AdmissionObject>(object: T, ownNamespace: string): T {
  if (!isAdmissionPolicy(object)) return object;
  const { spec = {} }: AdmissionPolicy = object;
  const validations = (spec.validations ?? []).map((each) => ({
    ...each,
    expression: any(each.expression ?? '', 'variables.isSuspended'),
  }));
  if (validations.length === 0) return object;
  // Variables are evaluated on demand, so a write that passes anyway costs no call of the authorizer.
  const isSuspended = { name: 'isSuspended', expression: isSuspendedCel(ownNamespace) };
  return {
    ...object,
    spec: { ...spec, variables: [...(spec.variables ?? []), isSuspended], validations },
  };
}

/** Whether an admission policy or a webhook stops during a suspension. One that a user has printed or edited may go on rejecting. */
export function hasSuspensionCheck(object: unknown): boolean {
  return JSON.stringify(object).includes(celString(suspensionName));
}
