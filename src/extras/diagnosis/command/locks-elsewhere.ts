/** Finds the Leases that the pods of a namespace hold in other namespaces, as cert-manager does in `kube-system`. */
import type { Lease } from '../../../kube-client/objects.ts';
import type { WatchedObject } from '../../../kube-client/resource.ts';
import { leases } from '../../../kube-client/resources.ts';
import { addOnNamespace } from '../../../policy/add-ons.ts';
import { nodeLeaseNamespace } from '../../../policy/built-in.ts';
import type { LockHistoryStore } from '../../../inspect/locks/lock-store.ts';
import type { HolderPodLoader } from '../../../inspect/cluster/reading/holder-pods.ts';
import type { HolderPodClues } from '../../../inspect/cluster/snapshot/pods/holder.ts';
import { forEachListed, type ReadScope } from '../../../inspect/cluster/reading/read.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';

/** Adds the Leases of other namespaces to `locks`. If they cannot all be listed, tries those of `kube-system`. */
export async function listLeasesElsewhere(reading: ClusterReader, locks: LockHistoryStore): Promise<void> {
  const { client, clock } = reading;
  const add = ({ namespace, name, object }: WatchedObject<Lease>): void => {
    if (namespace !== reading.namespace)
      locks.found({ kind: 'Lease', namespace, name }, object, clock.monotonicMs());
  };
  const consequence = 'locks that these pods hold in other namespaces may be missing';
  const all = { ...leases, fieldSelector: `metadata.namespace!=${nodeLeaseNamespace}` };
  if ((await reading.attempt(consequence, forEachListed(client, all, add))) === null)
    await nullOnKubeError(forEachListed(client, { ...leases, namespace: addOnNamespace }, add));
}

/**
 * The holders whose pods are in the diagnosed namespace. Only holders that resemble a pod there are looked up, because that may list all
 * pods.
 */
export async function holdersInNamespace(
  scope: ReadScope,
  holders: readonly HolderPodClues[],
  pods: HolderPodLoader,
): Promise<readonly HolderPodClues[]> {
  const namespace = scope.namespace ?? '';
  const possible = holders.filter((each) => pods.index.mayBeIn(namespace, each));
  await pods.find(scope, possible);
  return possible.filter((each) => pods.index.resolve(each)?.namespace === namespace);
}
