/** Derives the user name and groups with which a lock's holder authenticates, from the ServiceAccount of the holder's pod. */
import type { PodRef } from '../core/facts.ts';
import type { Requester } from '../core/lock.ts';
import type { KubeClient } from './client.ts';
import type { Pod } from './objects.ts';
import { readPodByName } from './pod-reports.ts';

/** Reads a pod, and returns the user name and groups of its ServiceAccount. Null if the pod does not exist. @throws KubeError */
export async function fetchServiceAccountUserOfPod(
  client: KubeClient,
  pod: PodRef,
  signal?: AbortSignal,
): Promise<Requester | null> {
  return serviceAccountUserOfPod(await readPodByName(client, pod, signal), pod);
}

/** The user name and groups of a pod's ServiceAccount. Null if there is no pod, or it names no ServiceAccount. */
export function serviceAccountUserOfPod(found: Pod | null, { namespace, name }: PodRef): Requester | null {
  const account = found?.spec?.serviceAccountName ?? '';
  if (account === '') return null;
  return {
    username: `system:serviceaccount:${namespace}:${account}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'],
    pod: { name, uid: found?.metadata?.uid ?? '' },
  };
}
