/**
 * Lets the API server find out by itself that an administrator has suspended lockwarden (docs/development/decisions/0014-suspension.md).
 *
 * A suspension is a RoleBinding in lockwarden's namespace. It grants a permission that means nothing else, to a ServiceAccount that does
 * not exist. The CEL of lockwarden's webhooks and admission policies asks the authorizer for that permission, just before they would reject
 * a write. The name of the ServiceAccount says whether the suspension is for the cluster, or for one namespace.
 */
import type { AdmissionPolicy, RoleBinding } from '../../kube-client/objects.ts';
import { isAdmissionPolicy, type AdmissionObject } from './admission-paths.ts';
import { apiGroup } from '../../policy/api.ts';
import { isNamespaceName } from '../../core/names/object-name.ts';
import { any, celString } from './cel.ts';

/** The name of the RoleBinding that suspends lockwarden in the whole cluster, of its ServiceAccount, and of the Role of all suspensions. */
export const suspensionName = 'lockwarden-suspended';
const namespacePrefix = `${suspensionName}.`;

/** The name of a suspension's RoleBinding and ServiceAccount. Without a namespace, the suspension is for the whole cluster. */
export function suspensionNameFor(namespace: string | undefined): string {
  return namespace === undefined ? suspensionName : `${namespacePrefix}${namespace}`;
}

type Subject = NonNullable<RoleBinding['subjects']>[number];

/** What a suspension is for. Without a namespace, it is for the whole cluster. */
interface SuspensionScope {
  readonly namespace?: string;
}

/**
 * What one subject of a RoleBinding in lockwarden's namespace suspends, or null if nothing. This is the answer that `isBoundCel` gets from
 * RBAC, so that replicas and commands agree with the API servers whatever the RoleBinding is called.
 */
export function scopeSuspendedBy(binding: RoleBinding, subject: Subject): SuspensionScope | null {
  const { metadata: { name = '', namespace: ownNamespace = '' } = {}, roleRef } = binding;
  // Replicas may not read roles, so only these two are known to have the permission.
  const hasPermission = roleRef?.name === (roleRef?.kind === 'Role' ? suspensionName : 'cluster-admin');
  const isInReason = [name, roleRef?.name, subject.name].some((each) => each?.includes(suspensionName));
  if (!hasPermission || !isInReason) return null;
  if (subject.kind !== 'Group') return scopeOfAccount(accountNameOf(subject, ownNamespace));
  const groups = ['system:serviceaccounts', `system:serviceaccounts:${ownNamespace}`];
  return groups.includes(subject.name ?? '') ? {} : null;
}

/** The name of the ServiceAccount in lockwarden's namespace that a subject stands for. Empty if it stands for another user. */
function accountNameOf({ kind, name = '', namespace }: Subject, ownNamespace: string): string {
  if (kind === 'ServiceAccount') return !namespace || namespace === ownNamespace ? name : '';
  const prefix = `system:serviceaccount:${ownNamespace}:`;
  return name.startsWith(prefix) ? name.slice(prefix.length) : '';
}

function scopeOfAccount(name: string): SuspensionScope | null {
  if (name === suspensionName) return {};
  const namespace = name.slice(namespacePrefix.length);
  return name.startsWith(namespacePrefix) && isNamespaceName(namespace) ? { namespace } : null;
}

export const suspensionRbacRule = {
  apiGroups: [apiGroup],
  resources: ['suspensions'],
  verbs: ['use'],
} as const;

/**
 * The CEL that asks the authorizer whether a ServiceAccount has the permission. The authorizer's reason must contain `suspensionName`, or a
 * cluster that allows everything to all ServiceAccounts would always count as suspended.
 *
 * LIMIT: each such question costs 350,000 of the 1,000,000 that an expression may cost, so no expression may have three.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-authorizer-library
 */
function isBoundCel(ownNamespace: string, accountCel: string): string {
  const namespace = celString(ownNamespace);
  const resource = `group(${celString(apiGroup)}).resource(${celString(suspensionRbacRule.resources[0])}).namespace(${namespace})`;
  const answer = `authorizer.serviceAccount(${namespace}, ${accountCel}).${resource}.check(${celString(suspensionRbacRule.verbs[0])})`;
  return `[${answer}].exists(d, d.allowed() && d.reason().contains(${celString(suspensionName)}))`;
}

export function isClusterSuspendedCel(ownNamespace: string): string {
  return isBoundCel(ownNamespace, celString(suspensionName));
}

/** The CEL for a suspension of the namespace that `namespaceCel` gives. */
export function isNamespaceSuspendedCel(ownNamespace: string, namespaceCel: string): string {
  return isBoundCel(ownNamespace, `${celString(namespacePrefix)} + ${namespaceCel}`);
}

/** The CEL for a suspension of the cluster, or of the namespace that `namespaceCel` gives. */
export function isSuspendedCel(ownNamespace: string, namespaceCel: string): string {
  return any(isClusterSuspendedCel(ownNamespace), isNamespaceSuspendedCel(ownNamespace, namespaceCel));
}

/** Makes an admission policy reject nothing while the CEL `isSuspended` holds. A binding is returned unchanged. */
export function withSuspensionCheck<T extends AdmissionObject>(object: T, isSuspended: string): T {
  if (!isAdmissionPolicy(object)) return object;
  const { spec = {} }: AdmissionPolicy = object;
  const validations = (spec.validations ?? []).map((each) => ({
    ...each,
    expression: any(each.expression ?? '', 'variables.isSuspended'),
  }));
  if (validations.length === 0) return object;
  // Variables are evaluated on demand, so a write that passes anyway costs no call of the authorizer.
  const variable = { name: 'isSuspended', expression: isSuspended };
  return {
    ...object,
    spec: { ...spec, variables: [...(spec.variables ?? []), variable], validations },
  };
}

/**
 * Whether an admission policy or a webhook stops during a suspension of this namespace, or else of the cluster. One that a user has printed
 * or edited may go on rejecting.
 */
export function hasSuspensionCheck(object: unknown, namespace?: string): boolean {
  return JSON.stringify(object).includes(
    celString(namespace === undefined ? suspensionName : namespacePrefix),
  );
}
