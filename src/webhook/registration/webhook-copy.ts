/**
 * The ConfigMap in which the leader publishes a copy of the webhook configuration, for users who may not read the original. The copy lacks
 * the secret key by which replicas recognise API servers. Pure.
 */
import { isObject, parseJson } from '../../general/json.ts';
import { withoutCallKey } from '../../core/names/call-path.ts';
import type { ConfigMap, WebhookConfiguration } from '../../kube-client/objects.ts';

const dataKey = 'configuration.json';

/**
 * LIMIT: tools store whole objects in annotations, some of them compressed, where a search for the key would miss it. Those are far longer
 * than this, and the annotations that name a tool are shorter.
 */
const annotationMax = 256;

export function webhookCopyOf(configuration: WebhookConfiguration): Readonly<Record<string, string>> {
  const { annotations = {}, managedFields = [], ...others } = configuration.metadata ?? {};
  const metadata = {
    ...others,
    annotations: Object.fromEntries(
      Object.entries(annotations).filter(([, value = '']) => value.length <= annotationMax),
    ),
    // Commands need only the names of the writers.
    managedFields: managedFields.map(({ manager }) => ({ manager, fieldsV1: {} })),
  };
  return { [dataKey]: withoutCallKey(JSON.stringify({ ...configuration, metadata })) };
}

/** The copy in a ConfigMap. Null if it has none of this resource version. */
export function readWebhookCopy(configMap: ConfigMap | null, version: string): WebhookConfiguration | null {
  const parsed = parseJson(configMap?.data?.[dataKey] ?? '');
  const copy: WebhookConfiguration = isObject(parsed) ? parsed : {};
  return copy.metadata?.resourceVersion === version ? copy : null;
}
