/** Reads what `certs status` reports from a cluster. */
import type { KubeClient } from '../../../api-server/client.ts';
import { readInstallationCertObjects } from '../cluster/installation.ts';
import { findOwnNamespace } from '../cluster/own-namespace.ts';
import { installationCertsInfoOf } from './facts.ts';
import { certsStatusOf, type CertsStatus } from './report.ts';

/** @throws KubeError */
export async function readCertsStatus(client: KubeClient, namespace: string): Promise<CertsStatus> {
  return certsStatusOf(installationCertsInfoOf(await readInstallationCertObjects(client, namespace)));
}

/** The namespace of lockwarden, if the status is empty because another one was asked about. @throws KubeError */
export async function findOtherInstallNamespace(
  client: KubeClient,
  { state, namespace }: CertsStatus,
): Promise<string | null> {
  if (state !== 'NotInstalled' && state !== 'NotStarted' && state !== 'Standalone') return null;
  const found = await findOwnNamespace(client);
  return found === namespace ? null : found;
}
