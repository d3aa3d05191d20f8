/** Finds the record that `lockwarden install` leaves on the ClusterRoleBinding. */
import { listAt, parseJson, textAt } from '../../core/locks/json.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { get } from '../../kube-client/requests.ts';
import { ownVersion } from '../../runtime/version.ts';
import { ownBindingLocation } from './own-namespace.ts';
import { resultOrKubeError } from './read.ts';

export const installRecordKey = 'lockwarden.dev/install';

/** Null if the binding belongs to an installation in another namespace. */
export function storedRecordIn(binding: unknown, namespace: string): unknown {
  const isOwn = listAt(binding, 'subjects').some((each) => textAt(each, 'namespace') === namespace);
  return isOwn ? parseJson(textAt(binding, 'metadata', 'annotations', installRecordKey)) : null;
}

/** False also if the record cannot be read. */
export async function isInstalledByThisVersion(client: KubeClient, namespace: string): Promise<boolean> {
  const binding = await resultOrKubeError(get(client, ownBindingLocation));
  if (binding instanceof KubeError) return false;
  return textAt(storedRecordIn(binding, namespace), 'version') === ownVersion();
}
