/** Chooses the namespace to install into. */
import type { KubeClient } from '../../kube-client/client.ts';
import { findOwnNamespace } from '../../inspect/cluster/reading/own-namespace.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import { daemonSets, deployments, pods, statefulSets } from '../../kube-client/resources.ts';
import { defaultOwnNamespace } from '../cli/command.ts';
import { usageError } from '../../runtime/errors.ts';

/** The resources that show that others use a namespace. Pods are not enough, because a workload may have none at the moment. */
const workloads = [
  pods,
  deployments,
  statefulSets,
  daemonSets,
  { apiVersion: 'batch/v1', plural: 'cronjobs' },
];

/**
 * Picks the wanted namespace, or else the installed one, or else the default. The manifests claim their namespace: they restrict its pods,
 * and their removal deletes it. So a namespace that others use is rejected.
 *
 * @throws LockwardenError `UsageInvalid`; KubeError
 */
export async function chooseNamespace(client: KubeClient, wanted: string | null): Promise<string> {
  const installed = await findOwnNamespace(client);
  const namespace = wanted ?? installed ?? defaultOwnNamespace;
  if (installed === namespace) return namespace;
  if (installed !== null)
    throw usageError(
      `lockwarden runs in \`${installed}\`; to upgrade or repair it there, leave out -n. To move it, uninstall it before you install it in \`${namespace}\``,
    );
  requireOwnable(namespace);
  const labelSelector = 'app.kubernetes.io/name!=lockwarden';
  for (const { apiVersion, plural } of workloads) {
    const place = { apiVersion, plural, namespace, labelSelector };
    const others = await listWithoutPaging(client, place, { query: { limit: '1' } }).catch(
      nullOnErrorKind('not-found'),
    );
    if (others !== null && others.length > 0) throw sharedError(namespace);
  }
  return namespace;
}

/**
 * Throws for `default` and `kube-*`, which every cluster uses.
 * @throws LockwardenError `UsageInvalid`
 */
export function requireOwnable(namespace: string): void {
  if (namespace === 'default' || namespace.startsWith('kube-')) throw sharedError(namespace);
}

function sharedError(namespace: string): Error {
  return usageError(
    `others use the namespace \`${namespace}\`, and their locks would be excluded; give lockwarden its own`,
  );
}
