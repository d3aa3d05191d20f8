/** Corrects the user's clock to the API server's time, by which lockwarden's records are dated. */
import { oneSecondIntervalFrom, serverMs } from '../../core/time/time.ts';
import { kubeconfigOf, withKubeClient, type KubeconfigFlags } from '../../inspect/cluster/reading/connect.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import type { Clock } from '../../runtime/clock.ts';

/** LIMIT: the API server tells its time in whole seconds, so the user's clock is the more exact one if it is this close. */
const agreedWithinMs = 1_000;

/**
 * Returns `clock` if it agrees with the API server, and otherwise a corrected copy. With a clock that is ahead, a report would claim to
 * cover the future, and one that is behind would hide the latest gaps in the records.
 */
export async function readClusterClock(
  sources: KubeconfigFlags & { readonly lockwardenNamespace: string },
  clock: Clock,
): Promise<Clock> {
  const scope = { clock, namespace: null, ownNamespace: sources.lockwardenNamespace };
  const { sentAt, receivedAt, dateMs } = await withKubeClient(kubeconfigOf(sources), async (client) =>
    (await ClusterReader.begin({ ...scope, client })).time(),
  );
  const { min, max } = oneSecondIntervalFrom(serverMs(dateMs));
  const ownMs = clock.wallMs();
  const isRight = ownMs >= min - agreedWithinMs && ownMs <= max + (receivedAt - sentAt) + agreedWithinMs;
  return isRight ? clock : { ...clock, wallMs: () => clock.wallMs() + min - ownMs };
}
