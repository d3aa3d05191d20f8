/** Changes single keys of a ConfigMap that several replicas write. */
import { objectAt, type JsonObject } from '../core/locks/json.ts';
import type { KubeClient } from './client.ts';
import { isKind } from './errors.ts';
import { retryOnConflict } from './retry-on-conflict.ts';

export interface ConfigMapRef {
  readonly namespace: string;
  readonly name: string;
  /** The labels of a new ConfigMap. */
  readonly labels?: Readonly<Record<string, string>>;
}

/**
 * Sets the keys of `data`, and removes those that are null. Creates the ConfigMap if needed. Resolves to its new state, which is empty if
 * it does not exist and there was nothing to set.
 *
 * @throws KubeError
 */
export async function patchConfigMap(
  client: Pick<KubeClient, 'request'>,
  { namespace, name, labels = { 'app.kubernetes.io/managed-by': 'lockwarden' } }: ConfigMapRef,
  data: Readonly<Record<string, string | null>>,
  signal?: AbortSignal,
): Promise<JsonObject> {
  const collection = `/api/v1/namespaces/${namespace}/configmaps`;
  const contentType = 'application/merge-patch+json';
  const attempt = async () => {
    try {
      return await client.request({
        method: 'PATCH',
        path: `${collection}/${name}`,
        contentType,
        body: { data },
        signal,
      });
    } catch (error) {
      if (!isKind(error, 'not-found')) throw error;
      if (Object.values(data).includes(null)) return null;
      return client.request({
        method: 'POST',
        path: collection,
        body: { metadata: { name, labels }, data },
        signal,
      });
    }
  };
  return objectAt(await retryOnConflict(attempt, (error) => isKind(error, 'already-exists')), 'body');
}
