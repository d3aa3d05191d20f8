/** Reads what `status` reports from a cluster. */
import { describeFailure, limitsProtection } from '../../../enforcement/judge/failures.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { printable } from '../../../text/print/text.ts';
import { bypassesName } from '../../../stored/bypasses.ts';
import { askServers, gapOf } from '../cluster/api-servers.ts';
import { tryReport } from '../cluster/failures.ts';
import { readGuard } from '../cluster/guard.ts';
import { readInstallation, readObject } from '../cluster/installation.ts';
import { readLockoutReports } from '../cluster/lockouts.ts';
import { findTwoInstallations } from '../cluster/own-namespace.ts';
import { readProtection } from '../cluster/protection.ts';
import { caveatIfDenied, type ClusterScope } from '../cluster/read.ts';
import { ClusterView } from '../cluster/cluster-view.ts';
import { clusterStatus, type ClusterStatus } from './report.ts';

/** @throws KubeError */
export async function readStatus(scope: ClusterScope): Promise<ClusterStatus> {
  const { client, ownNamespace } = scope;
  const installations = await findTwoInstallations(client);
  const view = new ClusterView(scope);
  const unlisted = await caveatIfDenied('locks are left out', view.load());
  if (unlisted.length > 0) await view.reloadContext();
  await view.findAbandoned();
  await view.reloadSharedIdentities();
  const asked = await askServers(client, ownNamespace, scope.clock);
  // Read last, because a proof is out of date after ten seconds.
  const [installation, reading, lockouts, bypasses] = await Promise.all([
    readInstallation(client, ownNamespace),
    readProtection(view, asked),
    readLockoutReports(view),
    readObject(client, `/api/v1/namespaces/${ownNamespace}/configmaps/${bypassesName}`),
  ]);
  const unread = Object.entries({ lockouts, bypasses }).flatMap(([name, read]) =>
    read.kind === 'refused' ? [`${name} are not known: ${read.why}`] : [],
  );
  const status = clusterStatus({
    installation,
    reading,
    lockouts,
    bypasses,
    view,
    isComplete: unlisted.length === 0,
  });
  const isMute =
    ['Starting', 'Down'].includes(status.state) && status.replicas.length + status.failures.length === 0;
  return {
    ...status,
    ...(isMute && { failures: await tryReport(client, ownNamespace) }),
    ...(installations !== null && { installations }),
    limits: [...view.caveats, ...unlisted, ...unread],
  };
}

/**
 * What `status --wait` still waits for, or null. Locks and policies are listed only once the webhook is called, because that is costly in a
 * large cluster. @throws KubeError
 */
export async function awaitedStatus(scope: ClusterScope, enforcing: boolean): Promise<string | null> {
  const { client, ownNamespace } = scope;
  const {
    guard,
    obstacle,
    lastProof,
    servers = null,
  } = await readGuard(client, ownNamespace, new PolicyStore(ownNamespace));
  const [first] = guard.failures ?? [];
  const cause = first === undefined ? '' : ` (${printable(first.replica)} ${describeFailure(first)})`;
  if (obstacle !== null) return obstacle.awaited + cause;
  const gap = gapOf(servers);
  if (gap?.kind === 'Uncalled') return `every API server to call lockwarden (${gap.why})`;
  // The stand-in refuses until a replica has made its own first proof.
  if (lastProof?.replica === '') return `the first heartbeat of a replica${cause}`;
  const failure = guard.failures?.find(limitsProtection);
  if (failure !== undefined) return `a replica that ${describeFailure(failure)}`;
  const verdict = enforcing ? (await readStatus(scope)).protection : null;
  return verdict === null || verdict.isEnforced ? null : `enforcement (${verdict.sentence})`;
}
