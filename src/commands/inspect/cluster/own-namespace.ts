/** Finds the namespace in which lockwarden is installed. */
import type { KubeClient } from '../../../api-server/client.ts';
import { KubeError, nullOnErrorKind } from '../../../api-server/errors.ts';
import type { WebhookConfiguration } from '../../../api-server/objects.ts';
import type { ObjectApiLocation } from '../../../api-server/paths.ts';
import { get } from '../../../api-server/requests.ts';
import { clusterRoleBindings } from '../../../api-server/resources.ts';
import {
  canaryLeaseWebhookName,
  webhookConfigurationPlace,
} from '../../../enforcement/cel/webhook-configuration.ts';
import { LockwardenError, usageError } from '../../../runtime/errors.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from './connect.ts';
import { isNamespaceMissing } from './read.ts';

export const clusterRoleBindingApiLocation = { ...clusterRoleBindings, name: 'lockwarden' };

/**
 * Resolves to null if lockwarden is not installed, or the user may not read where.
 *
 * INVARIANT: only objects that tenants cannot write are trusted. A search for Deployments or Services by label would let a tenant attract
 * the commands, and the tokens that `review --live` sends.
 *
 * @throws KubeError if the API server does not answer
 */
export async function findOwnNamespace(client: KubeClient): Promise<string | null> {
  const { registered, bound } = await readNamespaces(client);
  const conflict = await conflictOf(client, { registered, bound });
  if (conflict?.isRegisteredGone === true) return conflict.bound;
  // The registered replicas come first, because only they can reject writes. The binding exists before the first replica starts, and after
  // the webhook configuration is deleted in an emergency.
  return registered ?? bound[0] ?? null;
}

/** The namespace of the Service that the webhook configuration calls; null if it calls none. */
export function namespaceOfWebhookService(configuration: WebhookConfiguration | null): string | null {
  return configuration?.webhooks?.[0]?.clientConfig?.service?.namespace ?? null;
}

/** A second installation takes over the ClusterRoleBinding, but its replicas leave the webhook configuration to the first. */
export interface InstallationConflict {
  /** The namespace that the webhook configuration belongs to. */
  readonly registered: string;
  /** The namespace that the ClusterRoleBinding is for. */
  readonly bound: string;
  /** Whether the namespace `registered` was deleted. */
  readonly isRegisteredGone: boolean;
}

/** Resolves to null if the two objects agree, or the user may not read both. @throws KubeError */
export async function findInstallationConflict(client: KubeClient): Promise<InstallationConflict | null> {
  return conflictOf(client, await readNamespaces(client));
}

interface Namespaces {
  readonly registered: string | null;
  readonly bound: readonly string[];
}

async function readNamespaces(client: KubeClient): Promise<Namespaces> {
  const read = <T>(place: ObjectApiLocation<T>) => get(client, place).catch(nullOnErrorKind('forbidden'));
  const bound = ((await read(clusterRoleBindingApiLocation))?.subjects ?? [])
    .filter(({ kind }) => kind === 'ServiceAccount')
    .map(({ namespace }) => namespace ?? '');
  const configuration = await read(webhookConfigurationPlace);
  return {
    registered: namespaceOfWebhookService(configuration) ?? ownNamespaceInWebhookSelector(configuration),
    bound,
  };
}

async function conflictOf(
  client: KubeClient,
  { registered, bound }: Namespaces,
): Promise<InstallationConflict | null> {
  if (registered === null || bound[0] === undefined || bound.includes(registered)) return null;
  return { registered, bound: bound[0], isRegisteredGone: await isNamespaceMissing(client, registered) };
}

/** A process that serves outside the cluster has no binding, but it has a canary in its namespace. */
export function ownNamespaceInWebhookSelector(configuration: WebhookConfiguration | null): string | null {
  const entry = configuration?.webhooks?.find(({ name }) => name === canaryLeaseWebhookName);
  return entry?.namespaceSelector?.matchExpressions?.[0]?.values?.[0] ?? null;
}

/**
 * `findOwnNamespace` before a command starts. Without a usable cluster it resolves to null, so that the command checks its usage first and
 * reports the failure in its own way.
 *
 * @throws KubeError if the API server is overloaded: the command's next request may succeed, and must not go to a guessed namespace
 */
export async function findOwnNamespaceIfReachable(flags: KubeconfigFlags): Promise<string | null> {
  try {
    return await withKubeClient(kubeconfigOf(flags), findOwnNamespace);
  } catch (error) {
    const isOverload = error instanceof KubeError && overloads.includes(error.kind);
    if (!isOverload && (error instanceof KubeError || error instanceof LockwardenError)) return null;
    throw error;
  }
}

const overloads: readonly KubeError['kind'][] = ['timeout', 'throttled', 'server-error'];

/**
 * For commands that write into lockwarden's namespace. Elsewhere, `-n` names the namespace of a lock, so it is easily given by mistake.
 *
 * @throws LockwardenError `UsageInvalid` if lockwarden is known to be installed in another namespace
 */
export async function requireOwnNamespace(client: KubeClient, namespace: string): Promise<void> {
  const found = await findOwnNamespace(client);
  if (found !== null && found !== namespace)
    throw usageError(
      `lockwarden is installed in \`${found}\`, not in \`${namespace}\`, so nothing was changed. This command is for the whole cluster: leave out -n`,
    );
}
