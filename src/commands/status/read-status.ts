/** Reads the data for `lockwarden status` from a cluster. */
import type { KubeConfig } from '@kubernetes/client-node';
import type { KubeClient } from '../../kube-client/client.ts';
import { leases } from '../../kube-client/resources.ts';
import { caSecretLocation } from '../../certificates/secret-store.ts';
import { ownElectionLeaseName } from '../../webhook/replica/names.ts';
import { readConfinement } from '../../inspect/cluster/reading/account.ts';
import { checkApiServers } from '../../inspect/cluster/reading/api-servers.ts';
import { assessCluster } from '../../inspect/cluster/checks/assessment.ts';
import { ignoresPolicies, tryReplicaReport } from '../../inspect/cluster/reading/health-objects.ts';
import { isStartingOrDown, liveReplicaReports } from '../../inspect/cluster/snapshot/health/health.ts';
import { findLeftOverEntry } from '../../inspect/cluster/reading/left-over-entry.ts';
import { LockLoader } from '../../inspect/cluster/reading/lock-loader.ts';
import {
  completeSnapshot,
  readHealthSnapshot,
  readLockDetails,
  withNoPods,
  withPodFailure,
} from '../../inspect/cluster/reading/read-cluster.ts';
import {
  readBudgetNote,
  readClosedPort,
  readFlowControlNote,
} from '../../inspect/cluster/reading/read-fit.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { readPodTrouble } from '../../inspect/cluster/reading/rollout.ts';
import {
  firstReadFailure,
  withHealth,
  type ClusterSnapshot,
} from '../../inspect/cluster/snapshot/snapshot.ts';
import { lockKinds } from '../../core/lock.ts';
import { withTrials } from '../../inspect/cluster/reading/trials.ts';
import { omitNamespaceFromAdvice } from '../../text/print/advice.ts';
import { requireTeamNamespace } from './team-namespace.ts';
import { clusterStatusOf, type StatusReport } from './report.ts';
import { readSeenHeartbeats, readStandInWait, isStandInUnverified } from './stand-in-wait.ts';
import { readTokenRepair } from '../../inspect/cluster/reading/read-token-repair.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';
import { replicasWithoutToken } from '../../inspect/cluster/checks/token-repair.ts';
import { namespaceSuspensionsIn } from '../../inspect/cluster/checks/suspended.ts';
import { readReservedLocks } from '../../inspect/cluster/reading/suspensions.ts';

type StatusScope = ReadScope & { readonly config?: KubeConfig };

/** The report of `status`, with the snapshot from which it is made. */
export interface StatusReading {
  readonly snapshot: ClusterSnapshot;
  readonly report: StatusReport;
}

/**
 * Reads the locks and lockwarden's own objects, and builds the report.
 * @param scope with `config`, lockwarden's account is tested too
 * @param fallback the namespace whose locks are shown if the user may not list those of the cluster
 * @param isThorough whether to look for all the problems that `lockwarden locks` finds, which is too costly for a poll
 * @throws KubeError if the API server does not answer, or LockwardenError if a team's namespace may be misspelt
 */
export async function readStatus(
  scope: StatusScope,
  fallback: string | null = null,
  { isThorough = true } = {},
): Promise<StatusReading> {
  const reading = await ClusterReader.begin(scope);
  const { client, clock, ownNamespace } = reading;
  const loader = new LockLoader(reading);
  const narrowed = await listLocks(reading, loader, fallback);
  const parts = await readLockDetails(reading, loader, { isThorough });
  const unread = 'the certificates are not known';
  const [secret, lease, apiServerCheck, podTrouble, account] = await Promise.all([
    reading.object(unread, caSecretLocation(ownNamespace)),
    reading.object(unread, { ...leases, namespace: ownNamespace, name: ownElectionLeaseName }),
    checkApiServers(client, ownNamespace, clock),
    // No verdict depends on this, so a failed read is not reported.
    isThorough ? nullOnKubeError(readPodTrouble(client, ownNamespace)) : null,
    scope.config && readConfinement(reading, scope.config),
  ]);
  const snapshot = await completeSnapshot(reading, loader, parts, apiServerCheck);
  const leftOver = snapshot.own.obstacle && (await nullOnKubeError(findLeftOverEntry(client)));
  const objects = {
    ...snapshot.objects,
    ...podTrouble,
    ...(account && { account }),
    ...(leftOver !== null && { leftOver }),
  };
  const tested = await withStandInTest(scope, { ...snapshot, objects, ...narrowed });
  const explained = await withNoPods(client, await withCauseOfSilence(client, tested));
  const tried = await withTrials(client, await withTokenRepair(client, explained));
  const whole = await withReservedLocks(scope, tried);
  // The advice leaves out a `-n` that has no installation. A poll keeps it, because lockwarden may yet be installed there.
  if (isThorough && ['Elsewhere', 'NotInstalled'].includes(whole.own.state)) omitNamespaceFromAdvice();
  const report = clusterStatusOf(whole, { secret, lease });
  const hasNotes = isThorough && !reading.isOfTeam;
  return { snapshot: whole, report: hasNotes ? await withClusterNotes(client, report) : report };
}

/** Lists the locks. If it has to fall back on one namespace, it resolves to the part of a snapshot that says so. */
async function listLocks(
  reading: ClusterReader,
  loader: LockLoader,
  fallback: string | null,
): Promise<Partial<Pick<ClusterSnapshot, 'lockList'>>> {
  const error = await loader.list(reading);
  if (error !== null && error.kind !== 'forbidden') throw error;
  if (reading.isOfTeam && loader.locks.size === 0) await requireTeamNamespace(reading, error);
  if (error === null) return {};
  // One warning replaces those about each kind of lock.
  reading.takeLimits();
  reading.note('locks are left out', error);
  reading.namespace = fallback ?? reading.namespace;
  if (fallback !== null) await loader.list(reading);
  return { lockList: { kind: 'incomplete', kinds: lockKinds, cause: 'denied' } };
}

/** During a suspension, adds the locks that its end would leave without a leader for a while. */
async function withReservedLocks(scope: ReadScope, snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
  if (snapshot.own.suspension === null && namespaceSuspensionsIn(snapshot).length === 0) return snapshot;
  const reservedLocks = await readReservedLocks(scope, snapshot);
  return { ...snapshot, objects: { ...snapshot.objects, reservedLocks } };
}

async function withClusterNotes(client: KubeClient, report: StatusReport): Promise<StatusReport> {
  const notes = await Promise.all([
    nullOnKubeError(readBudgetNote(client, report.namespace)),
    // An installation that runs does not miss that API.
    ['NotInstalled', 'Starting'].includes(report.state) ? nullOnKubeError(readFlowControlNote(client)) : null,
  ]);
  const noCrds = report.summary.causes.find(({ kind }) => kind === 'NoCrds')?.why ?? null;
  const clusterNotes = [noCrds, ...notes].filter((each) => each !== null);
  return clusterNotes.length === 0 ? report : { ...report, clusterNotes };
}

async function withTokenRepair(client: KubeClient, snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
  const { own, objects } = snapshot;
  const replicas = replicasWithoutToken(own.failures, liveReplicaReports(objects));
  if (replicas.length === 0) return snapshot;
  const tokenRepair = await nullOnKubeError(readTokenRepair(client, objects.namespace, replicas));
  return tokenRepair === null ? snapshot : { ...snapshot, objects: { ...objects, tokenRepair } };
}

/** Adds what dry runs show about the stand-in: whether it sees the heartbeat, and whether the API server applies admission policies. */
async function withStandInTest(scope: ReadScope, snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
  const { own, objects } = snapshot;
  const isInDoubt = async () => isStandInUnverified(await readSeenHeartbeats(scope, objects), objects);
  // Test twice: even a healthy API server's cache lags just after a renewal.
  const isStandInUnproven = own.standIn === 'Ready' && (await isInDoubt()) && (await isInDoubt());
  const isPluginOff =
    own.standIn === 'Frozen' && (await nullOnKubeError(ignoresPolicies(scope.client, objects))) === true;
  return withHealth(snapshot, { ...objects, isStandInUnproven, isPluginOff });
}

/** If no replica has written a report, looks for what blocks that write, or the way to the API server. */
async function withCauseOfSilence(client: KubeClient, snapshot: ClusterSnapshot): Promise<ClusterSnapshot> {
  const { own, objects } = snapshot;
  const isSilent = isStartingOrDown(own) && own.failures.length + liveReplicaReports(objects).length === 0;
  if (!isSilent) return snapshot;
  const foundFailures = await tryReplicaReport(client, objects.namespace);
  const podFailure = objects.podFailure ?? (await nullOnKubeError(readClosedPort(client, objects.namespace)));
  return withHealth(snapshot, { ...objects, foundFailures, ...(podFailure !== null && { podFailure }) });
}

/**
 * Says what `status --wait` still waits for, or null if nothing. The cluster's locks and policies are listed only once the webhook is
 * called, because that is costly in a large cluster. Those of a team are few.
 * @throws KubeError
 */
export async function readStatusWait(
  scope: ReadScope,
  { enforcing }: { readonly enforcing: boolean },
): Promise<string | null> {
  const readQuickly = () => readStatus(scope, null, { isThorough: false });
  const ofTeam = scope.isOfTeam === true ? await readQuickly() : null;
  const snapshot = await withPodFailure(scope, ofTeam?.snapshot ?? (await readHealthSnapshot(scope)));
  const failure = firstReadFailure(snapshot);
  if (failure !== null) throw failure;
  const awaited =
    assessCluster(snapshot).causes.find((cause) => cause.awaited !== undefined)?.awaited ??
    (await readStandInWait(scope, snapshot.objects));
  if (awaited !== null || !enforcing) return awaited;
  const { protection, summary } = (ofTeam ?? (await readQuickly())).report;
  // Waiting will not grant a permission.
  const isHopeless = summary.causes.some(({ isDenied }) => isDenied);
  return protection.isEnforced || isHopeless ? null : `enforcement (${protection.sentence})`;
}
