/** Finds the Leases that the pods of a namespace hold in other namespaces, as cert-manager does in `kube-system`. */
import { lockResources } from '../../../api-server/lock-resources.ts';
import { scopedToNamespace, type WatchedObject } from '../../../api-server/resource.ts';
import type { Holder } from '../cluster/pods/holder.ts';
import type { LockStore } from '../../history/lock-store.ts';
import { addOnNamespace } from '../../../policy/add-ons.ts';
import { nodeNamespace } from '../../../policy/built-in.ts';
import type { HolderPods } from '../cluster/pods/holder-pods.ts';
import { caveatIfDenied, listEach, type ClusterScope } from '../cluster/read.ts';

/** Adds the Leases of other namespaces to `locks`. Resolves to a caveat if not all may be listed. @throws KubeError */
export async function listLeasesElsewhere(scope: ClusterScope, locks: LockStore): Promise<readonly string[]> {
  const { client, clock } = scope;
  const add = ({ namespace, name, object }: WatchedObject): void => {
    if (namespace !== scope.namespace)
      locks.found({ kind: 'Lease', namespace, name }, object, clock.monotonicMs());
  };
  const consequence = 'locks that these pods hold in other namespaces may be missing';
  const all = { ...lockResources.Lease, fieldSelector: `metadata.namespace!=${nodeNamespace}` };
  const caveats = await caveatIfDenied(consequence, listEach(client, all, add));
  if (caveats.length > 0)
    await caveatIfDenied(
      consequence,
      listEach(client, scopedToNamespace(lockResources.Lease, addOnNamespace), add),
    );
  return caveats;
}

/** The holders whose pods are in `namespace`. Only those that resemble one of its pods cost a list of all pods. @throws KubeError */
export async function heldFrom(
  namespace: string,
  holders: readonly Holder[],
  pods: HolderPods,
): Promise<readonly Holder[]> {
  const possible = holders.filter((each) => pods.index.mayBeIn(namespace, each));
  await pods.find(possible);
  return possible.filter((each) => pods.index.resolve(each)?.namespace === namespace);
}
