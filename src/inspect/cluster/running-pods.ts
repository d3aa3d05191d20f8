/** Lists the pods that may hold locks. */
import type { KubeClient } from '../../api-server/client.ts';
import { scopedToNamespace, type WatchedResource } from '../../api-server/resource.ts';
import { Workloads } from '../../history/lock-workloads.ts';
import { PodIndex } from '../../history/pods.ts';
import { caveatIfDenied, listEach } from './read.ts';

/**
 * Excludes finished pods. Their objects remain, but they hold no locks.
 * SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-phase
 */
const runningPods: WatchedResource = {
  path: '/api/v1/pods',
  metadataOnly: true,
  fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed',
};

export interface RunningPods {
  readonly pods: PodIndex;
  readonly workloads: Workloads;
  /** The collection that they were listed from. */
  readonly resource: WatchedResource;
}

/** @throws KubeError */
export async function listRunningPods(client: KubeClient, namespace: string | null): Promise<RunningPods> {
  const pods = new PodIndex(namespace === null ? null : [namespace]);
  const workloads = new Workloads();
  const resource = scopedToNamespace(runningPods, namespace);
  await listEach(client, resource, (pod) => {
    pods.put(pod);
    workloads.put(pod);
  });
  return { pods, workloads, resource };
}

/** Resolves to one caveat if RBAC denies the listing, else to none. */
export async function caveatIfUnlisted(listing: Promise<unknown>): Promise<readonly string[]> {
  const caveats = await caveatIfDenied('whether pods run is not known', listing);
  return caveats.map((caveat) => `${caveat}; so stuck rollouts and idle candidates were not checked`);
}
