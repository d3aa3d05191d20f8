/** Reads the data for `lockwarden status` from a cluster. */
import type { KubeClient } from '../../kube-client/client.ts';
import { leases } from '../../kube-client/resources.ts';
import { caSecretApiLocation } from '../../certificates/secret-store.ts';
import { ownElectionLeaseName } from '../../webhook/replica/names.ts';
import { checkApiServersCallWebhook } from '../../inspect/cluster/api-servers.ts';
import { assessCluster } from '../../inspect/cluster/assessment.ts';
import { dryRunReplicaStatusWrite } from '../../inspect/cluster/health-objects.ts';
import { reportsOfLiveReplicas } from '../../inspect/cluster/health.ts';
import { LockLoader } from '../../inspect/cluster/lock-loader.ts';
import {
  completeSnapshotWithHealth,
  readHealthOnlySnapshot,
  readSnapshotLockDetails,
} from '../../inspect/cluster/read-cluster.ts';
import type { ClientAndNamespaces } from '../../inspect/cluster/read.ts';
import { BestEffortClusterReader } from '../../inspect/cluster/reading.ts';
import { snapshotWithHealthObjects, type ClusterSnapshot } from '../../inspect/cluster/snapshot.ts';
import { clusterStatusOf, type StatusReport } from './report.ts';
import {
  readHeartbeatsSeenByStandIn,
  readReasonToWaitForStandIn,
  isStandInUnverified,
} from './stand-in-wait.ts';

/**
 * @param fallback the namespace whose locks are shown if the user may not list the requested ones
 * @param isThorough whether to look for all the problems that `lockwarden locks` finds, which is too costly for a poll
 * @throws KubeError if the API server does not answer
 */
export async function readStatusReport(
  scope: ClientAndNamespaces,
  fallback: string | null = null,
  isThorough = true,
): Promise<StatusReport> {
  const reading = await BestEffortClusterReader.begin(scope);
  const { client, clock, ownNamespace } = reading;
  const loader = new LockLoader(reading);
  const error = await loader.list(reading);
  if (error !== null && error.kind !== 'forbidden') throw error;
  if (error !== null) {
    // One warning replaces those about each kind of lock.
    reading.takeLimits();
    reading.note('locks are left out', error);
    reading.namespace = fallback ?? scope.namespace;
    if (fallback !== null) await loader.list(reading);
  }
  const parts = await readSnapshotLockDetails(reading, loader, { isThorough });
  const unread = 'the certificates are not known';
  const [secret, lease, ownFindings] = await Promise.all([
    reading.object(unread, caSecretApiLocation(ownNamespace)),
    reading.object(unread, { ...leases, namespace: ownNamespace, name: ownElectionLeaseName }),
    checkApiServersCallWebhook(client, ownNamespace, clock),
  ]);
  const snapshot = await completeSnapshotWithHealth(reading, loader, parts, ownFindings);
  const hasAllLocks = error === null && snapshot.hasAllLocks;
  const asked = await withAskedStandIn(scope, { ...snapshot, hasAllLocks });
  return clusterStatusOf(await withTriedReport(client, asked), { secret, lease });
}

async function withAskedStandIn(
  scope: ClientAndNamespaces,
  snapshot: ClusterSnapshot,
): Promise<ClusterSnapshot> {
  const { own, objects } = snapshot;
  const isInDoubt = async () =>
    isStandInUnverified(await readHeartbeatsSeenByStandIn(scope, objects), objects);
  // Test twice: even a healthy API server's cache lags just after a renewal.
  const isStandInUnproven = own.standIn === 'Ready' && (await isInDoubt()) && (await isInDoubt());
  return snapshotWithHealthObjects(snapshot, { ...objects, isStandInUnproven });
}

/** If no replica has written a report, tries that write as a dry run, to find out whether something blocks it. */
async function withTriedReport(client: KubeClient, snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
  const { own, objects } = snapshot;
  const isMute =
    ['Starting', 'Down'].includes(own.state) &&
    own.failures.length + reportsOfLiveReplicas(objects).length === 0;
  return isMute
    ? snapshotWithHealthObjects(snapshot, {
        ...objects,
        foundFailures: await dryRunReplicaStatusWrite(client, objects.namespace),
      })
    : snapshot;
}

/**
 * Null if there is nothing to wait for. Locks and policies are listed only once the webhook is called, because that is costly in a large
 * cluster. @throws KubeError
 */
export async function readWhatStatusWaitsFor(
  scope: ClientAndNamespaces,
  enforcing: boolean,
): Promise<string | null> {
  const snapshot = await readHealthOnlySnapshot(scope);
  const awaited =
    assessCluster(snapshot).causes.find((cause) => cause.awaited !== undefined)?.awaited ??
    (await readReasonToWaitForStandIn(scope, snapshot.objects));
  if (awaited !== null || !enforcing || snapshot.own.doubt?.kind === 'Denied') return awaited;
  const { protection } = await readStatusReport(scope, null, false);
  return protection.isEnforced ? null : `enforcement (${protection.sentence})`;
}
