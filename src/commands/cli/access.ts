/** Checks the permissions of a command that must not stop halfway. */
import type { KubeClient } from '../../kube-client/client.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { joinWords } from '../../text/print/words.ts';
import { isAllowedByRbac } from '../../kube-client/login/identity.ts';

export interface Access {
  readonly verbs: readonly string[];
  readonly place: ObjectLocation<unknown>;
}

/** LIMIT: an installation needs about a hundred access reviews, which a busy API server would not answer in time if they came at once. */
const reviewsAtOnce = 8;

/** The API group of an `apiVersion`. Empty for the core group. */
export function groupOf(apiVersion: string): string {
  return apiVersion.split('/').at(-2) ?? '';
}

/**
 * Asks the API server whether the user has every needed permission.
 *
 * @throws KubeError; LockwardenError `PermissionMissing`, which begins with `outcome` and names all that are missing
 */
export async function requireAccess(
  client: KubeClient,
  outcome: string,
  needed: readonly Access[],
): Promise<void> {
  const questions = needed.flatMap(({ verbs, place }) => verbs.map((verb) => ({ verb, place })));
  const missing = new Set<string>();
  for (let start = 0; start < questions.length; start += reviewsAtOnce) {
    const batch = questions.slice(start, start + reviewsAtOnce);
    const answers = await Promise.all(batch.map(({ verb, place }) => isAllowed(client, verb, place)));
    for (const { verb, place } of batch.filter((_, index) => answers[index] !== true))
      missing.add(`${verb} ${place.plural}${place.subresource === undefined ? '' : `/${place.subresource}`}`);
  }
  if (missing.size > 0)
    throw new LockwardenError(
      'PermissionMissing',
      `${outcome}, because you may not ${joinWords([...missing], 'or')}; run this as an administrator of the cluster`,
    );
}

function isAllowed(client: KubeClient, verb: string, place: ObjectLocation<unknown>): Promise<boolean> {
  const { apiVersion, plural: resource, subresource } = place;
  const name = verb === 'create' ? '' : place.name;
  // A request for a Namespace counts as one inside of it.
  const namespace = place.namespace ?? (resource === namespaces.plural ? name : '');
  return isAllowedByRbac(client, {
    verb,
    group: groupOf(apiVersion),
    resource,
    namespace,
    name,
    ...(subresource !== undefined && { subresource }),
  });
}
