/** Checks whether the API server calls lockwarden. A webhook configuration takes effect a moment after it is written. */
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { KubeError } from '../../../src/kube-client/errors.ts';

/** An outdated lock record. lockwarden always warns about it, and release 407db8d rejects it. */
export const staleRecord = {
  holderIdentity: 'nobody',
  leaseDurationSeconds: 15,
  renewTime: '2020-01-01T00:00:00.000000Z',
};

const staleMarker = '[lockwarden S1 StaleRenewTime';

/** Creates `body`, a lock with that record, in a dry run, and returns whether lockwarden warned about it or rejected it. */
export async function reachesWebhook(client: KubeClient, path: string, body: object): Promise<boolean> {
  try {
    const { warnings } = await client.request({ method: 'POST', path, query: { dryRun: 'All' }, body });
    return warnings.some((warning) => warning.includes(staleMarker));
  } catch (error) {
    if (error instanceof KubeError) return error.message.includes(staleMarker);
    throw error;
  }
}
