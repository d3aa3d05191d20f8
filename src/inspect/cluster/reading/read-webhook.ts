/** Reads lockwarden's webhook configuration. Its paths hold a secret key, so users who may not read it get a copy without the key. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { isKubeError, nullOnErrorKind } from '../../../kube-client/errors.ts';
import type { WebhookConfiguration } from '../../../kube-client/objects.ts';
import { get, sendObjectRequest } from '../../../kube-client/requests.ts';
import { configMaps } from '../../../kube-client/resources.ts';
import { webhookConfigurationPlace } from '../../../webhook/registration/webhook-configuration.ts';
import { readWebhookCopy } from '../../../webhook/registration/webhook-copy.ts';
import { webhookCopyConfigMapName } from '../../../webhook/replica/names.ts';
import {
  livingReplicas,
  readReplicaReports,
  replicasConfigMapName,
  webhookVersionsIn,
} from '../../../webhook/replica/presence.ts';

/**
 * Reads the webhook configuration, or else the leader's copy. Null if it does not exist.
 *
 * INVARIANT: the copy counts only while all living replicas report its version, so one that is left over proves nothing.
 * @throws KubeError, which is the denial of the original if there is no current copy
 */
export async function readWebhookConfiguration(
  client: KubeClient,
  namespace: string,
): Promise<WebhookConfiguration | null> {
  try {
    return await get(client, webhookConfigurationPlace);
  } catch (error) {
    if (!isKubeError(error, 'forbidden')) throw error;
    const [version, ...others] = await readReportedVersions(client, namespace);
    if (version === undefined || others.length > 0) throw error;
    if (version === null) return null;
    const place = { ...configMaps, namespace, name: webhookCopyConfigMapName };
    const copy = readWebhookCopy(await get(client, place).catch(nullOnErrorKind('forbidden')), version);
    if (copy === null) throw error;
    return copy;
  }
}

async function readReportedVersions(client: KubeClient, namespace: string) {
  const place = { ...configMaps, namespace, name: replicasConfigMapName };
  // This asks for the latest version. A request with a query is not cached by `ClusterReader`, and the reports expire within seconds.
  const query = { resourceVersion: '' };
  const roster = await sendObjectRequest(client, place, { method: 'GET', query }).catch(
    nullOnErrorKind('forbidden', 'not-found'),
  );
  const reports = readReplicaReports(roster?.object ?? null);
  return webhookVersionsIn(livingReplicas(reports, roster?.dateMs ?? Infinity));
}
