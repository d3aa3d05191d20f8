/** Suggests the resources of a fence without an audit log: the custom resources that the leader's ServiceAccount may write. */
import type { KubeConfig } from '@kubernetes/client-node';
import { selfSubjectRulesReviews } from '../../../kube-client/resources.ts';
import { create, getApiGroups } from '../../../kube-client/requests.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { isKubeError } from '../../../kube-client/errors.ts';
import { withImpersonation } from '../../../kube-client/impersonation.ts';
import { readServedResources, type ServedResource } from '../served.ts';
import { certificateWritesCaveat } from './suggested-resources.ts';
import { fenceForResources, isBuiltInApiGroup, type FenceProposal } from './suggested-entries.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import { joinWords } from '../../../text/print/words.ts';
import { isWriteVerb } from '../../audit-logs/audit-event.ts';

/** An RBAC rule that allows writes. */
type Rule = Readonly<Record<'apiGroups' | 'resources', readonly string[]>>;

/**
 * Proposes a fence's entries from the permissions of `user`, a ServiceAccount of `namespace`.
 *
 * @throws KubeError, or LockwardenError if it may not be impersonated
 */
export async function proposeFromRbac(
  client: KubeClient,
  config: KubeConfig,
  user: string,
  namespace: string,
): Promise<FenceProposal> {
  const { rules, isIncomplete } = await readRules(config, user, namespace);
  const named = rules.flatMap(({ apiGroups }) => apiGroups);
  const hasWildcard = named.includes('*');
  const all = hasWildcard ? [...named, ...(await readGroups(client))] : named;
  const apiGroups = [...new Set(all)].filter((group) => group !== '*' && !isBuiltInApiGroup(group));
  const served = await readServedResources(client, [{ writes: [{ apiGroups, resources: ['*'] }] }]);
  const { writes, notes } = fenceForResources(
    apiGroups.flatMap((apiGroup) =>
      [...(served.get(apiGroup)?.values() ?? [])]
        .filter((resource) => isStored(resource) && rules.some((rule) => allows(rule, apiGroup, resource)))
        .map(({ name }) => ({ apiGroup, resource: name })),
    ),
  );
  const missing = apiGroups.filter((group) => (served.get(group)?.size ?? 0) === 0);
  const caveats = [
    `without an audit log, only the permissions that \`${user}\` has in \`${namespace}\` or in the whole cluster are known. Permissions that it has only in other namespaces are left out`,
    `built-in resources are left out, because permissions do not show whether standbys write them. Add those that only the leader writes, but take care with Secrets and webhook configurations: ${certificateWritesCaveat}`,
    isIncomplete &&
      'the API server cannot list all permissions, as with an authorization webhook, so some may be missing',
    hasWildcard &&
      'a role allows writes in every API group, so the custom resources of other programs count too. Remove those that the leader does not write, because a fence slows down every write that it covers',
    missing.length > 0 &&
      `these API groups are left out, because they are not installed or did not answer: ${joinWords(missing)}`,
  ];
  return { writes, notes: [...caveats.filter((each) => each !== false), ...notes] };
}

/**
 * Reads the user's rules that allow writes, with an impersonated SelfSubjectRulesReview. The roles `edit` and `admin` allow that, but not
 * reading ClusterRoles.
 */
async function readRules(
  config: KubeConfig,
  user: string,
  namespace: string,
): Promise<{ readonly rules: readonly Rule[]; readonly isIncomplete: boolean }> {
  try {
    const { status } = await withImpersonation(config, { user, groups: [] }, (client) =>
      create(client, selfSubjectRulesReviews, { spec: { namespace } }),
    );
    const rules = (status?.resourceRules ?? [])
      .filter(({ verbs }) => (verbs ?? []).some((verb) => verb === '*' || isWriteVerb(verb)))
      .map(({ apiGroups = [], resources = [] }) => ({ apiGroups, resources }));
    return { rules, isIncomplete: status?.incomplete === true };
  } catch (cause) {
    if (!isKubeError(cause, 'forbidden')) throw cause;
    const message = `the permissions of \`${user}\` cannot be read: ${cause.message}. With --audit-log, that is not needed`;
    throw new LockwardenError('PermissionMissing', message, { cause });
  }
}

async function readGroups(client: KubeClient): Promise<readonly string[]> {
  const { groups } = await getApiGroups(client);
  return groups?.map(({ name = '' }) => name) ?? [];
}

/**
 * Whether the resource has stored objects that can be written. Aggregated API servers also serve metrics and reviews, which store nothing.
 */
function isStored({ verbs }: ServedResource): boolean {
  return verbs.includes('list') && verbs.some(isWriteVerb);
}

/** Whether the rule covers the resource. A subresource counts too, because many controllers write only the status. */
function allows({ apiGroups, resources }: Rule, apiGroup: string, served: ServedResource): boolean {
  const { name, subresources } = served;
  const names = ['*', name, ...subresources.flatMap((each) => [`${name}/${each}`, `*/${each}`])];
  return (
    apiGroups.some((each) => each === '*' || each === apiGroup) &&
    resources.some((each) => names.includes(each))
  );
}
