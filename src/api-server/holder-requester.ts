/** Finds out as whom the holder of a lock writes, from its pod. */
import type { PodRef } from '../core/facts.ts';
import type { Requester } from '../core/lock.ts';
import { textAt } from '../locks/json.ts';
import type { KubeClient } from './client.ts';
import { readPodNamed } from './pod-reports.ts';

/** The start of an identity, if it looks like the name of a pod of a Deployment, a DaemonSet or a StatefulSet. */
const podName =
  /^[a-z0-9][-a-z0-9]{0,61}?-(?:[4-9bcdf]{6,10}-[a-z0-9]{5}(?![a-z0-9])|(?:[a-z0-9]{5,15}|\d{1,4})(?![-a-z0-9]))/;

/** The pod that an identity is named after, for a lock that lockwarden did not see taken. Its uid is not known. */
export function podNamedBy(identity: string, namespace: string): PodRef | null {
  const name = podName.exec(identity)?.[0];
  return name === undefined ? null : { namespace, name, uid: '' };
}

/** Null if the pod does not exist. @throws KubeError */
export async function requesterOf(
  client: KubeClient,
  pod: PodRef,
  signal?: AbortSignal,
): Promise<Requester | null> {
  const { namespace, name } = pod;
  const found = await readPodNamed(client, pod, signal);
  const account = textAt(found, 'spec', 'serviceAccountName');
  if (account === '') return null;
  return {
    username: `system:serviceaccount:${namespace}:${account}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'],
    pod: { name, uid: textAt(found, 'metadata', 'uid') },
  };
}
