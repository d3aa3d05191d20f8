/** Connects a command to the cluster that its --kubeconfig and --context flags select. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../../kube-client/client.ts';
import { loadKubeconfig } from '../../../kube-client/login/kubeconfig.ts';

export interface KubeconfigFlags {
  readonly kubeconfig?: string;
  readonly context?: string;
}

/**
 * Loads the kubeconfig that the flags select.
 *
 * @throws LockwardenError if there is no usable kubeconfig
 */
export function kubeconfigOf({ kubeconfig, context }: KubeconfigFlags): KubeConfig {
  return loadKubeconfig({ file: kubeconfig, context });
}

/** Runs `use` with a new client, and closes it afterwards. */
export async function withKubeClient<T>(
  config: KubeConfig,
  use: (client: KubeClient) => Promise<T>,
): Promise<T> {
  using client = createKubeClient(config);
  return await use(client);
}
