/** Makes Kubernetes try failed pods again now. Its pauses grow to many minutes, so a run after a repair would report the old failure. */
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import { patch, remove } from '../../kube-client/requests.ts';
import { pods, replicaSets } from '../../kube-client/resources.ts';
import { replicaSelector as labelSelector } from '../../webhook/replica/names.ts';
import { obstacleOfPod, rejectionOfPods } from '../../inspect/cluster/checks/pod-obstacles.ts';
import { listPodEvents } from '../../inspect/cluster/reading/rollout.ts';

/** Ignores an object that is gone, and a missing permission. Kubernetes then still tries again later. */
const skip = nullOnErrorKind('not-found', 'forbidden');

/** Wakes the ReplicaSets whose pods were rejected, and deletes failed pods. Never touches a pod that is ready. @throws KubeError */
export async function retryFailedPods(client: KubeClient, namespace: string): Promise<void> {
  for (const set of await listWithoutPaging(client, { ...replicaSets, namespace, labelSelector })) {
    if (rejectionOfPods(set) === null) continue;
    const { name = '', resourceVersion = '' } = set.metadata ?? {};
    // Any change wakes the controller.
    const metadata = { annotations: { 'lockwarden.dev/retried': resourceVersion } };
    await patch(client, { ...replicaSets, namespace, name }, { metadata }).catch(skip);
  }
  const events = await listPodEvents(client, namespace);
  for (const pod of await listWithoutPaging(client, { ...pods, namespace, labelSelector }))
    if (obstacleOfPod(pod, events)?.isError === true)
      await remove(client, { ...pods, namespace, name: pod.metadata?.name ?? '' }).catch(skip);
}
