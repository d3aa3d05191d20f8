/**
 * The emergency stop of early releases in a namespace, which is set when a holder that was declared dead writes again. It is a ConfigMap in
 * lockwarden's own namespace, so it survives restarts and no tenant can lift it. An administrator lifts it by deleting it.
 */
import { quoteUntrustedText } from '../../core/message.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { create, get } from '../../kube-client/requests.ts';
import { configMaps } from '../../kube-client/resources.ts';

/** The ConfigMap that stops releases in the whole cluster. lockwarden no longer writes it, but a stored one must still hold. */
const clusterStopName = 'lockwarden-early-release-stopped';

export function releaseStopName(namespace: string): string {
  return `${clusterStopName}.${namespace}`;
}

/**
 * Says why early releases are stopped in a namespace; null if they are not.
 * @throws KubeError
 */
export async function readReleaseStop(
  client: KubeClient,
  ownNamespace: string,
  namespace: string,
): Promise<string | null> {
  const read = async (name: string): Promise<string | null> => {
    const found = await get(client, { ...configMaps, namespace: ownNamespace, name });
    if (found === null) return null;
    const reason = found.data?.['reason'] ?? '';
    return `early releases are stopped (${quoteUntrustedText(reason)}) until somebody deletes the ConfigMap ${name}`;
  };
  const [inCluster, inNamespace] = await Promise.all([
    read(clusterStopName),
    read(releaseStopName(namespace)),
  ]);
  return inCluster ?? inNamespace;
}

/**
 * Creates the ConfigMap that stops early releases in a namespace, unless it exists.
 * @throws KubeError
 */
export async function stopEarlyReleases(
  client: KubeClient,
  ownNamespace: string,
  namespace: string,
  reason: string,
): Promise<void> {
  const body = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: releaseStopName(namespace) },
    data: { reason },
  };
  await create(client, { ...configMaps, namespace: ownNamespace }, body).catch(
    nullOnErrorKind('already-exists'),
  );
}
