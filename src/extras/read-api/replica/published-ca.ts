/**
 * The ConfigMap with the CA bundle, which clients need to verify the read API's certificate. They must not read it from the webhook
 * configuration, because that also has the secret key by which replicas recognise the calls of API servers.
 */
import { caBundlesOf } from '../../../certificates/observed-bundle.ts';
import type { Replica } from '../../../webhook/feature.ts';
import { webhookTlsServerName } from '../../../webhook/replica/address.ts';
import type { ConfigMapContent } from '../../../webhook/replica/leader-config-map.ts';
import { caConfigMapName } from '../../../webhook/replica/names.ts';

export function publishedCa({ context, webhookWatch }: Replica): ConfigMapContent {
  return {
    name: caConfigMapName,
    data: () => {
      const [bundle = ''] = caBundlesOf(webhookWatch.configuration) ?? [];
      return bundle === '' ? null : { 'ca.crt': bundle, host: webhookTlsServerName(context.config) };
    },
  };
}
