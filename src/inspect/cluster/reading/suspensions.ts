/** Reads what is suspended, and which locks stay reserved when a suspension ends. */
import { isByStranger } from '../../../core/memory/tombstone.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import {
  KubeError,
  nullOnErrorKind,
  nullOnKubeError,
  resultOrKubeError,
} from '../../../kube-client/errors.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import { get } from '../../../kube-client/requests.ts';
import { configMaps, roleBindings } from '../../../kube-client/resources.ts';
import {
  byNamespace,
  suspensionPlace,
  suspensionsInForce,
  suspensionsStoredIn,
  type StoredSuspension,
  type Suspension,
} from '../../../webhook/judge/suspension.ts';
import {
  livingReplicas,
  readReplicaReports,
  replicasConfigMapName,
} from '../../../webhook/replica/presence.ts';
import type { ReservedLock } from '../snapshot/own-objects.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import type { ClusterReader } from './cluster-reader.ts';
import { readSharedFacts } from './lock-loader.ts';
import type { ReadScope } from './read.ts';

/**
 * Reads all stored suspensions. A user who may not list RoleBindings gets only those that `suspend` writes for the cluster and for
 * `namespace`.
 * @throws KubeError
 */
export async function readStoredSuspensions(
  client: KubeClient,
  ownNamespace: string,
  namespace?: string,
): Promise<readonly StoredSuspension[]> {
  const listed = await listSuspensions(client, ownNamespace).catch(nullOnErrorKind('forbidden'));
  if (listed !== null) return listed;
  const places = [...new Set([undefined, namespace])].map((each) => suspensionPlace(ownNamespace, each));
  const named = await Promise.all(places.map((place) => get(client, place)));
  return named.flatMap((binding) => suspensionsStoredIn(binding ?? {}));
}

async function listSuspensions(client: KubeClient, namespace: string): Promise<readonly StoredSuspension[]> {
  return (await listWithoutPaging(client, { ...roleBindings, namespace })).flatMap(suspensionsStoredIn);
}

/** Reads the suspension of the whole cluster, or null if there is none. @throws KubeError */
export async function readClusterSuspension(reading: ClusterReader): Promise<Suspension | null> {
  const stored = suspensionsInForce(await readStoredSuspensions(reading.client, reading.ownNamespace));
  const all = await nullOnKubeError(readAllSuspensions(reading));
  // Only the replicas can tell a user who may not list RoleBindings of one with another name.
  return stored.get(undefined)?.suspension ?? all?.find(({ namespace }) => namespace === undefined) ?? null;
}

/** Lists the suspensions of single namespaces. @throws KubeError */
export async function readNamespaceSuspensions(reading: ClusterReader): Promise<readonly Suspension[]> {
  return [...byNamespace(await readAllSuspensions(reading)).values()];
}

/** Lists the suspensions in force. A user who may not list RoleBindings gets those that the living replicas report. */
async function readAllSuspensions(reading: ClusterReader): Promise<readonly Suspension[]> {
  const listed = await resultOrKubeError(listSuspensions(reading.client, reading.ownNamespace));
  if (!(listed instanceof KubeError))
    return [...suspensionsInForce(listed).values()].map(({ suspension }) => suspension);
  const reported = listed.kind === 'forbidden' ? await readReportedSuspensions(reading) : null;
  if (reported === null) throw listed;
  return reported;
}

/** The suspensions that any living replica reports. Null if that cannot be read, none lives, or one has too many to report. */
async function readReportedSuspensions(reading: ClusterReader): Promise<readonly Suspension[] | null> {
  const place = { ...configMaps, namespace: reading.ownNamespace, name: replicasConfigMapName };
  const roster = await nullOnKubeError(get(reading.client, place));
  const reports = livingReplicas(readReplicaReports(roster), reading.time().dateMs);
  if (reports.length === 0 || reports.some(({ suspensions }) => suspensions === null)) return null;
  return reports.flatMap(({ suspensions }) => suspensions ?? []);
}

/** Reads the locks in the scope that replicas keep for a holder who has not given them up. Empty if that cannot be read. */
export async function readReservedLocks(
  scope: ReadScope,
  { context, objects }: ClusterSnapshot,
): Promise<readonly ReservedLock[]> {
  const shared = (await nullOnKubeError(readSharedFacts(scope))) ?? [];
  return shared.flatMap(({ lock, facts: { deleted } }) => {
    if (deleted === null || !isByStranger(deleted.attribution)) return [];
    const isInScope = scope.namespace === null || lock.namespace === scope.namespace;
    const enforcement = context.policies.store.effectiveFor(lock)?.settings.enforcement;
    const leftMs = deleted.expiredBy - objects.nowMs;
    return isInScope && enforcement?.PrematureRecreation === 'Deny' && leftMs > 0 ? { lock, leftMs } : [];
  });
}
