/**
 * Restarts the pods after their ServiceAccount was created again. A token names its account's UID, so API servers reject the tokens of
 * those pods, and a kubelet replaces a token only when it has grown old.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import type { Deployment, KubeObject } from '../../kube-client/objects.ts';
import { isInFinalPhase } from '../../kube-client/pod-reports.ts';
import { get } from '../../kube-client/requests.ts';
import { pods, serviceAccounts } from '../../kube-client/resources.ts';
import { replicaSelector as labelSelector } from '../../webhook/replica/names.ts';
import { withAnnotations } from '../../kube-client/annotations.ts';

/**
 * The annotation on the pods with the UID of the account for which they were restarted. Unlike a time, it makes a repeated run restart
 * nothing.
 */
const accountKey = 'lockwarden.dev/restarted-for-account';

const createdMs = ({ metadata }: KubeObject): number => Date.parse(metadata?.creationTimestamp ?? '');

/** The UID of the ServiceAccount if it is younger than one of the pods, and else null. @throws KubeError */
export async function readNewAccount(client: KubeClient, namespace: string): Promise<string | null> {
  const account = await get(client, { ...serviceAccounts, namespace, name: 'lockwarden' });
  if (account === null) return null;
  const all = await listWithoutPaging(client, { ...pods, namespace, labelSelector });
  const hasOldToken = all.some(
    (pod) =>
      pod.metadata?.deletionTimestamp === undefined &&
      !isInFinalPhase(pod) &&
      createdMs(pod) < createdMs(account),
  );
  return hasOldToken ? (account.metadata?.uid ?? null) : null;
}

/** Changes the pods' template, so that Kubernetes rolls out new pods. Later runs keep the annotation, like any that was added. */
export function restartedFor(account: string, deployment: Deployment): Deployment {
  const template = withAnnotations(deployment.spec?.template ?? {}, { [accountKey]: account });
  return { ...deployment, spec: { ...deployment.spec, template } };
}
