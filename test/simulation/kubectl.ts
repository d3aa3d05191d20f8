/** How the requests of a person with kubectl differ from those of a pod. */
import type { KubeClient } from '../../src/kube-client/client.ts';

export const kubectlManagers = ['kubectl-patch', 'kubectl-edit', 'kubectl-replace'];

/** People share it with the programs that have a kubeconfig, so the user does not tell them apart. */
export const kubeconfigUser = { username: 'kubernetes-admin', groups: ['system:authenticated'] };

export function isKubectl(manager: string): boolean {
  return kubectlManagers.includes(manager);
}

/** kubectl names its field manager in the request. Election libraries leave that to their user agent. */
export function withOptionsOf(manager: string, client: KubeClient): KubeClient {
  if (!isKubectl(manager)) return client;
  return {
    ...client,
    request: (given) => client.request({ ...given, query: { ...given.query, fieldManager: manager } }),
  };
}
