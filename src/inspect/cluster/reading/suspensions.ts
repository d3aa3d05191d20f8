/** Reads which single namespaces are suspended. */
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import type { ConfigMap } from '../../../kube-client/objects.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import { get } from '../../../kube-client/requests.ts';
import { configMaps, roleBindings } from '../../../kube-client/resources.ts';
import { byNamespace, readSuspension, type Suspension } from '../../../webhook/judge/suspension.ts';
import {
  livingReplicas,
  readReplicaReports,
  replicasConfigMapName,
} from '../../../webhook/replica/presence.ts';
import type { ClusterReader } from './cluster-reader.ts';

/**
 * Lists the suspensions of single namespaces. A user who may not list their RoleBindings gets those that the living replicas report.
 * @throws KubeError
 */
export async function readNamespaceSuspensions(reading: ClusterReader): Promise<readonly Suspension[]> {
  const { client, ownNamespace: namespace } = reading;
  const listed = await resultOrKubeError(listWithoutPaging(client, { ...roleBindings, namespace }));
  if (!(listed instanceof KubeError)) return [...byNamespace(listed.map(readSuspension)).values()];
  if (listed.kind !== 'forbidden') throw listed;
  const roster = await resultOrKubeError(
    get(client, { ...configMaps, namespace, name: replicasConfigMapName }),
  );
  const reported = roster instanceof KubeError ? null : reportedIn(roster, reading.time().dateMs);
  if (reported === null) throw listed;
  return reported;
}

/** The suspensions that any living replica reports. Null if none lives, or one has too many to report. */
function reportedIn(roster: ConfigMap | null, nowMs: number): readonly Suspension[] | null {
  const reports = livingReplicas(readReplicaReports(roster), nowMs);
  if (reports.length === 0 || reports.some(({ suspensions }) => suspensions === null)) return null;
  return [...byNamespace(reports.flatMap(({ suspensions }) => suspensions ?? [])).values()];
}
