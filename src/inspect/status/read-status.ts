/** Reads what `status` reports from a cluster. */
import { readInstallation } from '../cluster/installation.ts';
import { readLockoutReports } from '../cluster/lockouts.ts';
import { readProtection } from '../cluster/protection.ts';
import { caveatIfDenied, type ClusterScope } from '../cluster/read.ts';
import { ClusterView } from '../locks/cluster-view.ts';
import { clusterStatus, type ClusterStatus } from './report.ts';

/** @throws KubeError */
export async function readStatus(scope: ClusterScope): Promise<ClusterStatus> {
  const { client, ownNamespace } = scope;
  const view = new ClusterView(scope);
  const unlisted = await caveatIfDenied('locks are left out', view.load());
  if (unlisted.length > 0) await view.reloadContext();
  // Read last, because a proof is out of date after ten seconds.
  const [installation, reading, lockouts] = await Promise.all([
    readInstallation(client, ownNamespace),
    readProtection(view),
    readLockoutReports(view),
  ]);
  const unread = lockouts.kind === 'refused' ? [`lockouts are not known: ${lockouts.why}`] : [];
  return {
    ...clusterStatus({ installation, reading, lockouts, view }),
    limits: [...view.caveats, ...unlisted, ...unread],
  };
}
