/**
 * Stops all early releases after a holder that was declared dead wrote again. The stop is a ConfigMap in lockwarden's namespace, so it
 * survives restarts. An administrator deletes it to enable early releases again.
 */
import { quote } from '../core/message.ts';
import type { KubeClient } from '../api-server/client.ts';
import { nullIf } from '../api-server/errors.ts';
import { stringAt } from '../api-server/json.ts';

export const stopName = 'lockwarden-early-release-stopped';

/** Why early releases are stopped in the whole cluster, or null if they are not. @throws KubeError */
export async function readStopReason(client: KubeClient, namespace: string): Promise<string | null> {
  const path = `${pathIn(namespace)}/${stopName}`;
  const found = await client.request({ method: 'GET', path }).catch(nullIf('not-found'));
  if (found === null) return null;
  const reason = stringAt(found.body, 'data', 'reason');
  return `early releases are stopped (${quote(reason)}) until somebody deletes the ConfigMap ${stopName}`;
}

/** @throws KubeError */
export async function stopReleases(client: KubeClient, namespace: string, reason: string): Promise<void> {
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: stopName }, data: { reason } };
  await client.request({ method: 'POST', path: pathIn(namespace), body }).catch(nullIf('already-exists'));
}

function pathIn(namespace: string): string {
  return `/api/v1/namespaces/${encodeURIComponent(namespace)}/configmaps`;
}
