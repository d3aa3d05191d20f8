/** Finds out whether the ServiceAccount that a fence restricts may impersonate other users, and so evade the fence. */
import type { KubeConfig } from '@kubernetes/client-node';
import type { KubeClient } from '../../../kube-client/client.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { withImpersonation } from '../../../kube-client/impersonation.ts';
import type { RoleBinding } from '../../../kube-client/objects.ts';
import type { Resource } from '../../../kube-client/paths.ts';
import { create } from '../../../kube-client/requests.ts';
import {
  clusterRoleBindings,
  clusterRoles,
  roleBindings,
  roles,
  selfSubjectRulesReviews,
} from '../../../kube-client/resources.ts';
import {
  allowsImpersonation,
  fencedUserOf,
  namespacesOfFence,
  checkImpersonation,
  type FencedServiceAccount,
} from '../impersonation.ts';
import { listServed } from '../../../inspect/cluster/reading/read.ts';

export const impersonationUnknownMessage =
  'whether its ServiceAccount may impersonate, which no fence covers, is not known, because the roles and bindings of the cluster could not be listed';

/**
 * Whether the fence's ServiceAccount may impersonate. Null if unknown. False needs the cluster's roles and bindings, because only they show
 * permissions for single names in any namespace. Without them, `config` is used to send a SelfSubjectRulesReview as the ServiceAccount.
 */
export async function canImpersonate(
  client: KubeClient,
  fence: FencedServiceAccount,
  config?: KubeConfig,
): Promise<boolean | null> {
  // A failed request must not hide the fence's other weaknesses.
  const byRoles = await nullOnKubeError(isGrantedByRoles(client, fence));
  if (byRoles === true) return true;
  // An authorizer other than RBAC may grant the permission.
  const byReview = await nullOnKubeError(checkImpersonation(client, fence));
  if (byReview === true) return true;
  if (byRoles === false || config === undefined) return byRoles;
  return (await nullOnKubeError(isInOwnRules(config, fence))) === true ? true : null;
}

async function isGrantedByRoles(client: KubeClient, fence: FencedServiceAccount): Promise<boolean> {
  const all = <T>(resource: Resource<T>) => listServed(client, resource);
  const [wide, local] = await Promise.all([all(clusterRoleBindings), all(roleBindings)]);
  const known = (await Promise.all([all(clusterRoles), all(roles)])).flat();
  return [...wide, ...local]
    .filter((binding) => isBoundBy(binding, fence))
    .some(({ metadata, roleRef }) => {
      const scope = metadata?.namespace === undefined ? 'cluster' : 'namespace';
      const namespace = roleRef?.kind === 'Role' ? metadata?.namespace : undefined;
      const role = known.find(
        (each) => each.metadata?.name === roleRef?.name && each.metadata?.namespace === namespace,
      );
      return role?.rules?.some((rule) => allowsImpersonation(rule, scope)) === true;
    });
}

function isBoundBy({ metadata, subjects = [] }: RoleBinding, fence: FencedServiceAccount): boolean {
  const { user, groups } = fencedUserOf(fence);
  // A ServiceAccount subject that names no namespace is in the namespace of its RoleBinding.
  return subjects.some(({ kind, name = '', namespace = metadata?.namespace ?? '' }) => {
    if (kind === 'Group') return groups.includes(name);
    return user === (kind === 'ServiceAccount' ? `system:serviceaccount:${namespace}:${name}` : name);
  });
}

function isInOwnRules(config: KubeConfig, fence: FencedServiceAccount): Promise<boolean> {
  return withImpersonation(config, { user: fencedUserOf(fence).user, groups: [] }, async (client) => {
    for (const namespace of namespacesOfFence(fence)) {
      const { status } = await create(client, selfSubjectRulesReviews, { spec: { namespace } });
      // A SelfSubjectRulesReview does not say which binding grants a rule, so each counts as cluster-wide.
      if (status?.resourceRules?.some((rule) => allowsImpersonation(rule, 'cluster')) === true) return true;
    }
    return false;
  });
}
