/** Checks the user's permissions before the first step, so that a missing one cannot leave half an installation. */
import type { KubeClient } from '../../kube-client/client.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { create } from '../../kube-client/requests.ts';
import { namespaces, selfSubjectAccessReviews } from '../../kube-client/resources.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { joinWords } from '../../text/print/words.ts';
import { groupOf, type UninstallPlan } from './plan.ts';

/** @throws KubeError; LockwardenError `PermissionMissing`, which names all that are missing */
export async function requirePermissions(client: KubeClient, plan: UninstallPlan): Promise<void> {
  const lacks = async (verb: string, place: ObjectLocation<unknown>): Promise<readonly string[]> => {
    const { apiVersion, plural: resource, name } = place;
    // A request for a Namespace counts as one inside of it.
    const namespace = place.namespace ?? (resource === namespaces.plural ? name : '');
    const spec = { resourceAttributes: { verb, group: groupOf(apiVersion), resource, namespace, name } };
    const { status } = await create(client, selfSubjectAccessReviews, { spec });
    return status?.allowed === true ? [] : [`${verb} ${resource}`];
  };
  const answers = await Promise.all([
    ...plan.steps.flatMap(({ objects }) => objects.map((each) => lacks('delete', each))),
    ...plan.namespaces.flatMap(({ name, keptBecause }) =>
      ['patch', ...(keptBecause === null ? ['delete'] : [])].map((verb) =>
        lacks(verb, { ...namespaces, name }),
      ),
    ),
  ]);
  const missing = [...new Set(answers.flat())];
  if (missing.length > 0)
    throw new LockwardenError(
      'PermissionMissing',
      `nothing was deleted, because you may not ${joinWords(missing, 'or')}; run this as an administrator of the cluster`,
    );
}
