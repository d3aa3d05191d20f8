/** Decides what a command's `-n` names: an installation of lockwarden, or the locks of a team. */
import { heartbeatLocation, readIfPermitted } from '../../inspect/cluster/reading/installation.ts';
import { findInstallationConflict, findOwnNamespace } from '../../inspect/cluster/reading/own-namespace.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { webhookConfigurationPlace } from '../../webhook/registration/webhook-configuration.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import { defaultOwnNamespace } from './command.ts';

/** The namespaces that a command is about. `namespace` is the team's, or null for the whole cluster. */
export type Subject = Omit<ReadScope, 'client' | 'clock'>;

/**
 * Finds out whose namespace the user has named.
 *
 * @param variable the value of `LOCKWARDEN_NAMESPACE`. It comes first, because a team may not look up lockwarden's namespace.
 * @throws KubeError if the API server does not answer
 */
export async function findSubject(
  client: KubeClient,
  named: string,
  variable: string | undefined,
): Promise<Subject> {
  const installation = { ownNamespace: named, namespace: null };
  if (named === variable || named === defaultOwnNamespace) return installation;
  const found = await findOwnNamespace(client);
  const isOwn =
    found === null ? await mayBeInstalledIn(client, named) : await hasOneOfTwoInstallations(client, named);
  const ownNamespace = parseNamespace(variable ?? found ?? defaultOwnNamespace);
  return isOwn || [found, ownNamespace].includes(named)
    ? installation
    : { ownNamespace, namespace: named, isOfTeam: true };
}

async function hasOneOfTwoInstallations(client: KubeClient, named: string): Promise<boolean> {
  const conflict = await findInstallationConflict(client);
  return named === conflict?.registered || named === conflict?.bound;
}

/** Whether lockwarden runs in the namespace, or may be about to, because it is known to be installed nowhere else. */
async function mayBeInstalledIn(client: KubeClient, named: string): Promise<boolean> {
  const [configuration, heartbeat] = await Promise.all([
    readIfPermitted(client, webhookConfigurationPlace),
    readIfPermitted(client, heartbeatLocation(named)),
  ]);
  return configuration.kind !== 'unread' || heartbeat.kind === 'found';
}
