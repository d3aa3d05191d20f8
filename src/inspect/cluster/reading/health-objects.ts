/** Reads the objects that show lockwarden's health. All writes here are dry runs or access reviews. */
import { configMaps, namespaces, subjectAccessReviews } from '../../../kube-client/resources.ts';
import { create, get, patch } from '../../../kube-client/requests.ts';
import type { KubeClient, KubeRequest } from '../../../kube-client/client.ts';
import {
  KubeError,
  nullOnErrorKind,
  nullOnKubeError,
  resultOrKubeError,
} from '../../../kube-client/errors.ts';
import type { WebhookConfiguration, ConfigMap } from '../../../kube-client/objects.ts';
import { readOwnUserInfo } from '../../../kube-client/own-user.ts';
import { patchConfigMap } from '../../../kube-client/patch-config-map.ts';
import {
  admissionObjectPlaceOf,
  isAdmissionPolicy,
  metadataNameOf,
  type AdmissionObject,
} from '../../../webhook/registration/admission-paths.ts';
import { celString } from '../../../webhook/registration/cel.ts';
import { readFrozenViews, withHeartbeatQuestion } from '../../../webhook/heartbeat/frozen-view.ts';
import { dryRunReplicaName, type ReplicaTaskFailure } from '../../../webhook/replica/tasks.ts';
import {
  bypassesConfigMapName,
  lockoutsConfigMapName,
  standInPolicyNames,
} from '../../../webhook/replica/names.ts';
import { noOpStandInObjects } from '../../../features/stand-in/policies.ts';
import { CanaryLeaseClient } from '../../../webhook/canary/canary-lease.ts';
import { isBlockedByOthers } from '../../../webhook/replica/own-objects.ts';
import {
  readReplicaReports,
  replicasConfigMapLabels,
  replicasConfigMapName,
  livingReplicas,
} from '../../../webhook/replica/presence.ts';
import { failuresInWarnings } from '../../../webhook/replica/stored-failures.ts';
import { heartbeatLocation, readIfPermitted, deploymentPlace } from './installation.ts';
import { ownBindingLocation, findInstallationConflict, findRemains } from './own-namespace.ts';
import { readClusterSuspension, readNamespaceSuspensions } from './suspensions.ts';
import { readLockoutsInEvents } from './lockouts.ts';
import { listReplicaPods } from './read.ts';
import { readWebhookConfiguration } from './read-webhook.ts';
import type { ClusterReader } from './cluster-reader.ts';
import { isAboutOlderLocks } from '../snapshot/health/removed-permissions.ts';
import type { ReplicaPods } from '../snapshot/health/replica-pods.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { serviceAccountGroups } from '../../../core/holder/identity.ts';
import { foundOrNull, toObjectRead } from '../snapshot/object-read.ts';
import {
  namespaceLossOf,
  serviceNamespaceOf,
  type ApiServerCheck,
  type HealthObjects,
} from '../snapshot/own-objects.ts';
import { isInFinalPhase } from '../../../kube-client/pod-reports.ts';
import { declaredComponentsIn } from '../snapshot/declared-components.ts';

/**
 * Reads lockwarden's own objects, and tries to steal the canary. Call this after all other reads, because the heartbeat expires within
 * seconds.
 */
export async function readHealthObjects(
  reading: ClusterReader,
  apiServerCheck: ApiServerCheck = null,
): Promise<HealthObjects> {
  const { client, ownNamespace: namespace } = reading;
  const own = (name: string) => ({ ...configMaps, namespace, name });
  const canaryWarnings: string[] = [];
  const readStandIn = (object: AdmissionObject) =>
    reading.object('whether the stand-in is in place is not known', admissionObjectPlaceOf(object));
  const objects = await allValues({
    // The canary shows that the webhook is called right now, and the heartbeat only that it was called seconds ago.
    canary: new CanaryLeaseClient(client, namespace).probe((each) => canaryWarnings.push(...each)),
    namespaceObject: resultOrKubeError(get(client, { ...namespaces, name: namespace })).then(toObjectRead),
    ...switchReads(reading),
    standIn: Promise.all(noOpStandInObjects.map(readStandIn)),
    roster: reading.object('the reports of the replicas are not known', own(replicasConfigMapName)),
    // No verdict depends on this, so a failed read is not reported.
    deployment: nullOnKubeError(get(client, deploymentPlace(namespace))),
    lockouts: reading.object('lockouts are not known', own(lockoutsConfigMapName)),
    bypasses: reading.object('bypasses are not known', own(bypassesConfigMapName)),
    installations: reading.attempt(secondInstallation, findInstallationConflict(client)),
  });
  const configuration = foundOrNull(objects.configuration);
  const unbound = await reading.attempt(secondInstallation, findLostBinding(client, configuration));
  const pods = await readReplicaPods(client, namespace, foundOrNull(objects.roster), reading.time().dateMs);
  const reported = readReplicaReports(foundOrNull(objects.roster)).flatMap(({ failures = [] }) => failures);
  const components = await readComponentsFor(client, namespace, [
    ...reported,
    ...failuresInWarnings(canaryWarnings),
  ]);
  const lockoutsInEvents =
    objects.lockouts.kind === 'unread'
      ? await nullOnKubeError(readLockoutsInEvents(reading, reading.time().dateMs))
      : null;
  const heartbeat = await reading.object('the last proof cannot be read', heartbeatLocation(namespace));
  const isLost =
    objects.namespaceObject.kind !== 'unread' &&
    namespaceLossOf(foundOrNull(objects.namespaceObject)) !== null;
  const remains = isLost ? await nullOnKubeError(findRemains(client, namespace)) : null;
  const found = {
    components,
    heartbeat,
    lockoutsInEvents,
    remains,
    canaryWarnings,
    apiServerCheck,
    foundFailures: unbound ?? [],
    ...(pods && { replicaPods: pods }),
  };
  return { ...objects, ...found, namespace, nowMs: reading.time().dateMs, limits: reading.takeLimits() };
}

/** The objects by which lockwarden is turned off or suspended. */
export type Switches = Pick<HealthObjects, 'configuration' | 'suspension' | 'namespaceSuspensions'>;

/** Reads only the switches, which is cheap enough to do every second. */
export function readSwitches(reading: ClusterReader): Promise<Switches> {
  return allValues(switchReads(reading));
}

function switchReads(reading: ClusterReader): { [Key in keyof Switches]: Promise<Switches[Key]> } {
  const { client, ownNamespace: namespace } = reading;
  return {
    configuration: reading
      .settle('whether lockwarden is registered is not known', readWebhookConfiguration(client, namespace))
      .then(toObjectRead),
    suspension: reading
      .settle('whether lockwarden is suspended is not known', readClusterSuspension(reading))
      .then(toObjectRead),
    namespaceSuspensions: reading
      .settle('which namespaces are suspended is not known', readNamespaceSuspensions(reading))
      .then(toObjectRead),
  };
}

/** Like `Promise.all`, but for the values of an object. */
async function allValues<T extends object>(reads: T): Promise<{ [Key in keyof T]: Awaited<T[Key]> }> {
  const entries = Object.entries(reads).map(async ([key, read]) => [key, (await read) as unknown] as const);
  return Object.fromEntries(await Promise.all(entries)) as { [Key in keyof T]: Awaited<T[Key]> };
}

const secondInstallation = 'whether there is a second installation is not known';

/** Marks lockwarden's objects as unread when the API server does not answer, so that no old state is shown as current. */
export function markHealthUnread(last: HealthObjects, error: KubeError): HealthObjects {
  const unread = toObjectRead<never>(error);
  return {
    ...last,
    namespaceObject: unread,
    configuration: unread,
    suspension: unread,
    namespaceSuspensions: unread,
    standIn: [unread],
    roster: unread,
    lockouts: unread,
    lockoutsInEvents: null,
    bypasses: unread,
    heartbeat: unread,
    canary: null,
    limits: [{ consequence: 'the locks are shown as they were last seen', error }],
  };
}

/**
 * Detects that a second installation has taken over the ClusterRoleBinding. The first one's replicas cannot see why they lack permissions.
 */
async function findLostBinding(
  client: KubeClient,
  configuration: WebhookConfiguration | null,
): Promise<readonly ReplicaTaskFailure[]> {
  const serving = serviceNamespaceOf(configuration);
  if (serving === null) return [];
  const subjects = foundOrNull(await readIfPermitted(client, ownBindingLocation))?.subjects ?? [];
  const account = subjects.find((each) => each.kind === 'ServiceAccount');
  if (account === undefined || subjects.some((each) => each.namespace === serving)) return [];
  // Another ClusterRoleBinding may grant the same permissions.
  const spec = {
    user: `system:serviceaccount:${serving}:${account.name ?? ''}`,
    groups: serviceAccountGroups(serving),
    resourceAttributes: { verb: 'get', resource: 'pods' },
  };
  const review = await create(client, subjectAccessReviews, { spec }).catch(nullOnErrorKind('forbidden'));
  if (review?.status?.allowed !== false) return [];
  const reason = `the ClusterRoleBinding \`lockwarden\` is for the namespace \`${account.namespace ?? ''}\`, as after a second installation; ${reinstallAdvice(serving)}`;
  return [{ replica: 'every replica', task: 'PodLookups', reason }];
}

/**
 * Writes a replica's report as a dry run, and returns the failure if something else blocks it. Replicas cannot report a cause that blocks
 * both their reports and the webhook calls.
 */
export async function tryReplicaReport(
  client: KubeClient,
  namespace: string,
): Promise<readonly ReplicaTaskFailure[]> {
  const request = (sent: KubeRequest) => client.request({ ...sent, query: { dryRun: 'All' } });
  try {
    await patchConfigMap(
      { request },
      { namespace, name: replicasConfigMapName, labels: replicasConfigMapLabels },
      {},
    );
    return [];
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    // An RBAC denial is about the command's user, not about the replicas.
    const isCause =
      (error.kind === 'forbidden' && error.missing === null) || isBlockedByOthers(error.message);
    return isCause ? [{ replica: dryRunReplicaName, task: 'ReplicaReports', reason: error.message }] : [];
  }
}

/**
 * Whether the API server applies no admission policies. Replicas cannot tell that from a frozen cache of Leases that lacks the heartbeat.
 * So this patches the heartbeat in a dry run. The policy that protects the heartbeat needs no cached Lease, and rejects that, except from
 * lockwarden's own user or during a suspension.
 *
 * @throws KubeError if the dry run is rejected
 */
export async function ignoresPolicies(client: KubeClient, objects: HealthObjects): Promise<boolean> {
  const seemsToLackHeartbeat = readFrozenViews(foundOrNull(objects.heartbeat)).includes(null);
  if (objects.suspension.kind !== 'missing' || !seemsToLackHeartbeat) return false;
  const policy = objects.standIn
    .flatMap((each) => foundOrNull(each) ?? [])
    .filter(isAdmissionPolicy)
    .find((each) => metadataNameOf(each) === standInPolicyNames.heartbeat);
  const rule = policy?.spec?.validations?.[0]?.expression;
  if (rule === undefined || rule.includes(celString((await readOwnUserInfo(client)).name))) return false;
  await patch(client, heartbeatLocation(objects.namespace), withHeartbeatQuestion({}), {
    query: { dryRun: 'All' },
  });
  return true;
}

/**
 * Reads the pods of the replicas. Null if they cannot be read, or if the roster (the ConfigMap with the replicas' reports) names none of
 * them. Also null if all reports are current and without failures, which saves the request in a healthy cluster.
 */
async function readReplicaPods(
  client: KubeClient,
  namespace: string,
  roster: ConfigMap | null,
  nowMs: number,
): Promise<ReplicaPods | null> {
  const reports = readReplicaReports(roster);
  const healthy = livingReplicas(reports, nowMs).filter(({ failures }) => !failures);
  if (healthy.length === reports.length) return null;
  const pods = (await nullOnKubeError(listReplicaPods(client, namespace))) ?? [];
  const running = pods.filter((pod) => !isInFinalPhase(pod));
  const byName = new Map(running.map((pod) => [pod.metadata?.name ?? '', pod]));
  // Replicas may run outside the cluster, or under other names. A missing pod then says nothing.
  return reports.some(({ name }) => byName.has(name)) ? byName : null;
}

/** Reads the declared components, if one of the failures may be due to leases-only. Null otherwise, or if they are not known. */
async function readComponentsFor(
  client: KubeClient,
  namespace: string,
  failures: readonly ReplicaTaskFailure[],
): Promise<readonly string[] | null> {
  if (!failures.some(isAboutOlderLocks)) return null;
  return declaredComponentsIn(await nullOnKubeError(get(client, ownBindingLocation)), namespace);
}
