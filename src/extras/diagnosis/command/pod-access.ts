/** Tells how a pod logs in to an API server, and whether this cluster lets it write a lock. */
import { lockKindApiInfo, type LockRef } from '../../../core/lock.ts';
import { serviceAccountGroups } from '../../../core/holder/identity.ts';
import { containerFlags, containerVariables } from '../../diagnosis/candidates/container-settings.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import type { Pod } from '../../../kube-client/objects.ts';
import { containersOf } from '../../../kube-client/pod-reports.ts';
import { create } from '../../../kube-client/requests.ts';
import { subjectAccessReviews } from '../../../kube-client/resources.ts';

/** The user and the groups of the pod's ServiceAccount. */
export function accountOf(pod: Pod): { readonly user: string; readonly groups: string[] } {
  const namespace = pod.metadata?.namespace ?? '';
  return {
    user: `system:serviceaccount:${namespace}:${pod.spec?.serviceAccountName ?? 'default'}`,
    groups: [...serviceAccountGroups(namespace)],
  };
}

/** Whether a kubelet runs the pod from a file, as it does this cluster's own control plane. Such a pod has no ServiceAccount. */
export function isStaticPod(pod: Pod): boolean {
  return pod.metadata?.annotations?.['kubernetes.io/config.mirror'] !== undefined;
}

/** Whether the pod is given a kubeconfig, which may be for any cluster. A node's agent is given the one of its node. */
export function usesOwnKubeconfig(pod: Pod): boolean {
  const settings = containersOf(pod).flatMap((each) => [
    ...containerFlags(each),
    ...containerVariables(each),
  ]);
  const hasKubeconfig = settings.some(({ name, value }) => /^-*kubeconfig$/i.test(name) && value !== '');
  return hasKubeconfig && pod.spec?.hostNetwork !== true;
}

export function mountsNoToken({ spec }: Pod): boolean {
  const sources = spec?.volumes?.flatMap(({ projected }) => projected?.sources ?? []) ?? [];
  return spec?.automountServiceAccountToken === false && !sources.some((each) => each.serviceAccountToken);
}

/** Asks whether the pod's ServiceAccount may update the lock. Null if the user may not ask, or there is no answer. */
export async function mayUpdateLock(client: KubeClient, pod: Pod, lock: LockRef): Promise<boolean | null> {
  const { group, resource } = lockKindApiInfo[lock.kind];
  const resourceAttributes = { verb: 'update', group, resource, namespace: lock.namespace, name: lock.name };
  const spec = { ...accountOf(pod), resourceAttributes };
  const review = await nullOnKubeError(create(client, subjectAccessReviews, { spec }));
  return review?.status?.allowed ?? null;
}
