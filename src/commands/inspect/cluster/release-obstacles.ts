/** Finds what keeps lockwarden from releasing any lock of a namespace early. */
import type { KubeClient } from '../../../api-server/client.ts';
import { readStopReason } from '../../../enforcement/failover/stop.ts';
import type { ReportedStatus } from './policies.ts';

interface Installation {
  readonly client: KubeClient;
  readonly ownNamespace: string;
  readonly isSuspended: boolean;
}

/** Why releases are stopped, as a clause. A stop that may not be read counts as none. */
export async function readReleaseStop(
  { client, ownNamespace, isSuspended }: Installation,
  namespace: string,
): Promise<string | null> {
  return isSuspended
    ? 'lockwarden is suspended'
    : readStopReason(client, ownNamespace, namespace).catch(() => null);
}

/** Only lockwarden can ask about its own rights, so it reports a missing one in the status of a policy. */
export function lacksReleaseRight(statuses: readonly ReportedStatus[], namespace: string): boolean {
  return statuses.some(({ releaseDeniedIn }) => releaseDeniedIn.includes(namespace));
}
