/** Reads what is needed to advise on replicas whose tokens the API server rejects. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { get } from '../../../kube-client/requests.ts';
import { serviceAccounts } from '../../../kube-client/resources.ts';
import { listReplicaPods } from './read.ts';
import type { TokenRepair } from '../snapshot/own-objects.ts';
import { deploymentPlace } from './installation.ts';

/**
 * Reads what stands in the way of restarting the pods. Null if that is the next step.
 *
 * @throws KubeError
 */
export async function readTokenRepair(
  client: KubeClient,
  namespace: string,
  replicas: readonly string[],
): Promise<TokenRepair | null> {
  const deployment = await get(client, deploymentPlace(namespace));
  if (deployment === null) return 'NoDeployment';
  const name = deployment.spec?.template?.spec?.serviceAccountName ?? 'default';
  if ((await get(client, { ...serviceAccounts, namespace, name })) === null) return 'AccountMissing';
  const staying = (await listReplicaPods(client, namespace)).filter(
    ({ metadata }) => replicas.includes(metadata?.name ?? '') && !metadata?.deletionTimestamp,
  );
  const { replicas: all = 0, updatedReplicas = 0 } = deployment.status ?? {};
  return staying.length === 0 || updatedReplicas < all ? 'PodsLeaving' : null;
}
