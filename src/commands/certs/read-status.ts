/** Reads the state of the webhook's certificates from a cluster. */
import type { KubeClient } from '../../kube-client/client.ts';
import { readCertObjects } from '../../inspect/cluster/installation.ts';
import { findOwnNamespace } from '../../inspect/cluster/own-namespace.ts';
import { certsFactsOf } from './facts.ts';
import { certsStatusOf, type CertsStatus } from './report.ts';

/** @throws KubeError if a request fails for a reason other than RBAC */
export async function readCertsStatus(client: KubeClient, namespace: string): Promise<CertsStatus> {
  return certsStatusOf(certsFactsOf(await readCertObjects(client, namespace)));
}

/**
 * lockwarden's real namespace, if the status is empty because the user named another one.
 *
 * @throws KubeError
 */
export async function findOtherNamespace(
  client: KubeClient,
  { state, namespace }: CertsStatus,
): Promise<string | null> {
  if (state !== 'NotInstalled' && state !== 'NotStarted' && state !== 'Standalone') return null;
  const found = await findOwnNamespace(client);
  return found === namespace ? null : found;
}
