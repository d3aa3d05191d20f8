/** Chooses the namespace for `npm run deploy`. */
import type { KubeClient } from '../../src/api-server/client.ts';
import { findOwnNamespace } from '../../src/commands/inspect/cluster/own-namespace.ts';
import { getObject } from '../../src/commands/inspect/cluster/read.ts';
import { defaultOwnNamespace } from '../../src/commands/cli/command.ts';
import { usageError } from '../../src/runtime/errors.ts';
import { listAt } from '../../src/core/locks/json.ts';

/**
 * The manifests claim their namespace: they restrict its pods, and their removal deletes it. So a namespace that others use is refused.
 *
 * @throws LockwardenError `UsageInvalid`; KubeError
 */
export async function chooseNamespace(client: KubeClient, wanted: string | null): Promise<string> {
  const installed = await findOwnNamespace(client);
  const namespace = wanted ?? installed ?? defaultOwnNamespace;
  if (installed === namespace) return namespace;
  if (installed !== null)
    throw usageError(
      `lockwarden runs in \`${installed}\`; uninstall it before you install it in \`${namespace}\``,
    );
  const pods = await getObject(
    client,
    `/api/v1/namespaces/${namespace}/pods?limit=1&labelSelector=app.kubernetes.io/name!%3Dlockwarden`,
  );
  if (namespace === 'default' || namespace.startsWith('kube-') || listAt(pods, 'items').length > 0)
    throw usageError(
      `others use the namespace \`${namespace}\`, and their locks would not be judged; give lockwarden its own`,
    );
  return namespace;
}
