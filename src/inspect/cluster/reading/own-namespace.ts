/** Finds the namespace in which lockwarden is installed. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError, nullOnErrorKind, nullOnKubeError, isKubeError } from '../../../kube-client/errors.ts';
import { ownerOf } from '../../../kube-client/owner.ts';
import type { ObjectLocation } from '../../../kube-client/paths.ts';
import { get } from '../../../kube-client/requests.ts';
import { clusterRoleBindings, namespaces } from '../../../kube-client/resources.ts';
import { webhookConfigurationPlace } from '../../../webhook/registration/webhook-configuration.ts';
import { LockwardenError, usageError } from '../../../runtime/errors.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from './connect.ts';
import {
  serviceNamespaceOf,
  selectorNamespaceOf,
  namespaceLossOf,
  type InstallationConflict,
  type InstallationRemains,
  type NamespaceLoss,
} from '../snapshot/own-objects.ts';

export const ownBindingLocation = { ...clusterRoleBindings, name: 'lockwarden' };

/**
 * Finds lockwarden's namespace from the webhook configuration and the ClusterRoleBinding. Null if lockwarden is not installed, or the user
 * may not read the objects that name its namespace.
 *
 * INVARIANT: only objects that tenants cannot write are trusted. A search for Deployments or Services by label would let a tenant redirect
 * the commands to its own pods, and collect the tokens that `review --live` sends.
 *
 * @throws KubeError if the API server does not answer
 */
export async function findOwnNamespace(client: KubeClient): Promise<string | null> {
  const { registered, bound } = await readNamespaces(client);
  const conflict = await conflictOf(client, { registered, bound });
  if (conflict?.isRegisteredGone === true) return conflict.bound;
  // Only the registered replicas can reject writes. But the ClusterRoleBinding exists before the first replica starts, and after the
  // webhook configuration is deleted in an emergency.
  return registered ?? bound[0] ?? null;
}

/**
 * Finds a second installation. Null if there is none, or the user may not read both objects.
 *
 * @throws KubeError
 */
export async function findInstallationConflict(client: KubeClient): Promise<InstallationConflict | null> {
  return conflictOf(client, await readNamespaces(client));
}

interface Namespaces {
  readonly registered: string | null;
  readonly bound: readonly string[];
}

async function readNamespaces(client: KubeClient): Promise<Namespaces> {
  const read = <T>(place: ObjectLocation<T>) => get(client, place).catch(nullOnErrorKind('forbidden'));
  const bound = ((await read(ownBindingLocation))?.subjects ?? [])
    .filter(({ kind }) => kind === 'ServiceAccount')
    .map(({ namespace }) => namespace ?? '');
  const configuration = await read(webhookConfigurationPlace);
  return {
    registered: serviceNamespaceOf(configuration) ?? selectorNamespaceOf(configuration),
    bound,
  };
}

async function conflictOf(
  client: KubeClient,
  { registered, bound }: Namespaces,
): Promise<InstallationConflict | null> {
  if (registered === null || bound[0] === undefined || bound.includes(registered)) return null;
  const loss = await nullOnKubeError(readNamespaceLoss(client, registered));
  return { registered, bound: bound[0], isRegisteredGone: loss !== null };
}

/**
 * Reads whether a namespace was deleted or is being deleted. Null if it is usable.
 *
 * @throws KubeError
 */
export async function readNamespaceLoss(client: KubeClient, name: string): Promise<NamespaceLoss | null> {
  return namespaceLossOf(await get(client, { ...namespaces, name }));
}

/**
 * Finds what is left of an installation, by its ClusterRoleBinding. Null if lockwarden was never installed in that namespace, or was
 * uninstalled.
 *
 * @throws KubeError
 */
export async function findRemains(
  client: KubeClient,
  namespace: string,
): Promise<InstallationRemains | null> {
  const binding = await get(client, ownBindingLocation);
  return binding?.subjects?.some((each) => each.namespace === namespace) ? { owner: ownerOf(binding) } : null;
}

/**
 * Like `findOwnNamespace`, with a connection of its own. Null also if the cluster is not usable, so that the command can report that in its
 * own way.
 *
 * @throws KubeError if the API server is overloaded: the next request may succeed, and must not go to a guessed namespace
 */
export async function tryOwnNamespace(flags: KubeconfigFlags): Promise<string | null> {
  try {
    return await withKubeClient(kubeconfigOf(flags), findOwnNamespace);
  } catch (error) {
    const isOverload = isKubeError(error, 'timeout', 'throttled', 'server-error');
    if (!isOverload && (error instanceof KubeError || error instanceof LockwardenError)) return null;
    throw error;
  }
}

/**
 * Checks that lockwarden is not installed in another namespace. A suspension that is stored there would have no effect.
 *
 * @throws LockwardenError `UsageInvalid` if lockwarden is known to be installed elsewhere
 */
export async function requireOwnNamespace(client: KubeClient, namespace: string): Promise<void> {
  const found = await findOwnNamespace(client);
  if (found !== null && found !== namespace)
    throw usageError(
      `lockwarden is installed in \`${found}\`, not in \`${namespace}\`, so nothing was changed. Leave out -n for the whole cluster, and check the variable LOCKWARDEN_NAMESPACE`,
    );
}
