/** Derives the user and groups with which a holder authenticates, from its pod's ServiceAccount. */
import type { PodRef } from '../core/facts.ts';
import type { Requester } from '../core/lock.ts';
import type { KubeClient } from './client.ts';
import type { Pod } from './objects.ts';
import { readPodByName } from './pod-reports.ts';

/** Null if the pod does not exist. @throws KubeError */
export async function readPodUser(
  client: KubeClient,
  pod: PodRef,
  signal?: AbortSignal,
): Promise<Requester | null> {
  return podUserOf(await readPodByName(client, pod, signal), pod);
}

/** Null if there is no pod, or it names no ServiceAccount. */
export function podUserOf(found: Pod | null, { namespace, name }: PodRef): Requester | null {
  const account = found?.spec?.serviceAccountName ?? '';
  if (account === '') return null;
  return {
    username: `system:serviceaccount:${namespace}:${account}`,
    groups: serviceAccountGroups(namespace),
    pod: { name, uid: found?.metadata?.uid ?? '' },
  };
}

export function serviceAccountGroups(namespace: string): readonly string[] {
  return ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'];
}
