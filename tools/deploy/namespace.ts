/** Chooses the namespace for `npm run deploy`. */
import type { KubeClient } from '../../src/kube-client/client.ts';
import { findOwnNamespace } from '../../src/inspect/cluster/own-namespace.ts';
import { nullOnErrorKind } from '../../src/kube-client/errors.ts';
import { listWithoutPaging } from '../../src/kube-client/list.ts';
import { pods } from '../../src/kube-client/resources.ts';
import { defaultOwnNamespace } from '../../src/commands/cli/command.ts';
import { usageError } from '../../src/runtime/errors.ts';

/**
 * The manifests claim their namespace: they restrict its pods, and their removal deletes it. So a namespace that others use is rejected.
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
  const labelSelector = 'app.kubernetes.io/name!=lockwarden';
  const others =
    (await listWithoutPaging(client, { ...pods, namespace, labelSelector }, { query: { limit: '1' } }).catch(
      nullOnErrorKind('not-found'),
    )) ?? [];
  if (namespace === 'default' || namespace.startsWith('kube-') || others.length > 0)
    throw usageError(
      `others use the namespace \`${namespace}\`, and their locks would be excluded; give lockwarden its own`,
    );
  return namespace;
}
