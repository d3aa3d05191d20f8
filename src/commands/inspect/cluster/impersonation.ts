/** Reads whether the ServiceAccount of a fence may impersonate, from the sources that the user's permissions allow. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../../api-server/client.ts';
import { KubeError, nullOnErrorKind } from '../../../api-server/errors.ts';
import { list } from '../../../api-server/list.ts';
import type { RoleBinding } from '../../../api-server/objects.ts';
import type { Resource } from '../../../api-server/paths.ts';
import { create } from '../../../api-server/requests.ts';
import {
  clusterRoleBindings,
  clusterRoles,
  roleBindings,
  roles,
  selfSubjectRulesReviews,
} from '../../../api-server/resources.ts';
import {
  allowsImpersonation,
  fencedServiceAccountUserOf,
  namespacesOfFence,
  checkImpersonationPermission,
  type FencedServiceAccount,
} from '../../../enforcement/fence/impersonation.ts';

export const impersonationUnknownMessage =
  'whether its ServiceAccount may impersonate, which no fence covers, is not known, because the roles and bindings of the cluster could not be listed';

/**
 * Whether the fenced ServiceAccount may impersonate; null if that is not known. Only the roles show permissions for single names in any
 * namespace, so without them the answer is never false. With `config`, a user who may not list them asks as the ServiceAccount.
 */
export async function canFencedAccountImpersonate(
  client: KubeClient,
  fence: FencedServiceAccount,
  config?: KubeConfig,
): Promise<boolean | null> {
  const byRoles = await isGrantedByRoles(client, fence).catch(unanswered);
  if (byRoles === true) return true;
  // A cluster may have other authorizers than RBAC.
  const byReview = await checkImpersonationPermission(client, fence).catch(unanswered);
  if (byReview === true) return true;
  if (byRoles === false || config === undefined) return byRoles;
  return (await isInOwnRules(config, fence).catch(unanswered)) === true ? true : null;
}

/** Turns a failed request into null, so that it does not hide the other gaps of a fence. */
function unanswered(error: unknown): null {
  if (error instanceof KubeError) return null;
  throw error;
}

async function isGrantedByRoles(client: KubeClient, fence: FencedServiceAccount): Promise<boolean> {
  const all = async <T>(resource: Resource<T>): Promise<readonly T[]> =>
    (await list(client, resource).catch(nullOnErrorKind('not-found'))) ?? [];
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
  const { user, groups } = fencedServiceAccountUserOf(fence);
  // A ServiceAccount without a namespace is in that of its RoleBinding.
  return subjects.some(({ kind, name = '', namespace = metadata?.namespace ?? '' }) => {
    if (kind === 'Group') return groups.includes(name);
    return user === (kind === 'ServiceAccount' ? `system:serviceaccount:${namespace}:${name}` : name);
  });
}

async function isInOwnRules(config: KubeConfig, fence: FencedServiceAccount): Promise<boolean> {
  const client = createKubeClient(config, {
    impersonate: { user: fencedServiceAccountUserOf(fence).user, groups: [] },
  });
  try {
    for (const namespace of namespacesOfFence(fence)) {
      const { status } = await create(client, selfSubjectRulesReviews, { spec: { namespace } });
      // The review does not say which binding a rule comes from.
      if (status?.resourceRules?.some((rule) => allowsImpersonation(rule, 'cluster')) === true) return true;
    }
    return false;
  } finally {
    client.close();
  }
}
