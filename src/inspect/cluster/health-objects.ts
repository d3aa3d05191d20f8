/** Reads the objects that show lockwarden's health. All writes here are dry runs or access reviews. */
import { configMaps, namespaces, subjectAccessReviews } from '../../kube-client/resources.ts';
import { create, get, patch } from '../../kube-client/requests.ts';
import type { KubeClient, KubeRequest } from '../../kube-client/client.ts';
import { KubeError, nullOnErrorKind } from '../../kube-client/errors.ts';
import type {
  ClusterRole,
  ConfigMap,
  Deployment,
  Lease,
  Namespace,
  RoleBinding,
  WebhookConfiguration,
} from '../../kube-client/objects.ts';
import { readOwnUserInfo } from '../../kube-client/own-user.ts';
import { patchConfigMap } from '../../kube-client/patch-config-map.ts';
import {
  admissionObjectPlaceOf,
  isAdmissionPolicy,
  metadataNameOf,
  type AdmissionObject,
} from '../../webhook/registration/admission-paths.ts';
import { celString } from '../../webhook/registration/cel.ts';
import { readFrozenViews, withHeartbeatQuestion } from '../../webhook/heartbeat/frozen-view.ts';
import { dryRunReplicaName, type ReplicaTaskFailure } from '../../webhook/replica/tasks.ts';
import {
  bypassesConfigMapName,
  lockoutsConfigMapName,
  standInPolicyNames,
} from '../../webhook/replica/names.ts';
import { suspensionPlace } from '../../webhook/judge/suspension.ts';
import { isRetired, replacementOf } from '../../features/stand-in/bindings.ts';
import type { Confinement } from '../../features/stand-in/confinement.ts';
import { noOpStandInObjects } from '../../features/stand-in/policies.ts';
import { CanaryLeaseClient } from '../../webhook/canary/canary-lease.ts';
import type { CanaryCheckFailure } from '../../webhook/canary/canary-outcome.ts';
import { isBlockedByOthers } from '../../webhook/replica/own-objects.ts';
import {
  readReplicaReports,
  replicasConfigMapLabels,
  replicasConfigMapName,
} from '../../webhook/replica/presence.ts';
import { failuresInWarnings } from '../../webhook/replica/stored-failures.ts';
import type { ApiServerCheck } from './api-servers.ts';
import {
  heartbeatLocation,
  foundOrNull,
  readIfPermitted,
  toObjectRead,
  type ObjectRead,
} from './installation.ts';
import type { LeftOverEntry } from './left-over-entry.ts';
import type { UnreadData } from './limits.ts';
import { mayLackComponents } from './lost-components.ts';
import { readRemainingComponents } from './remaining-components.ts';
import {
  ownBindingLocation,
  findInstallationConflict,
  findRemains,
  lossOf,
  serviceNamespaceOf,
  type InstallationConflict,
  type InstallationRemains,
} from './own-namespace.ts';
import { nullOnKubeError, resultOrKubeError } from './read.ts';
import { readWebhookConfiguration } from './read-webhook.ts';
import type { ClusterReader } from './reading.ts';
import { readRoleFor } from './removed-permissions.ts';
import { readReplicaPods, type ReplicaPods } from './replica-pods.ts';
import { deploymentPlace } from './deployment-place.ts';
import type { NoPods } from './rollout.ts';
import { reinstallAdvice } from '../../runtime/reinstall.ts';
import { serviceAccountGroups } from '../../core/holder/identity.ts';

/** What keeps a restart of the pods from being the next step if their tokens are rejected. */
export type TokenRepair = 'AccountMissing' | 'PodsLeaving' | 'NoDeployment';

/** What a command has read of lockwarden's own objects, and the results of its dry runs. */
export interface HealthObjects {
  /** The namespace in which the command expects lockwarden to be installed. */
  readonly namespace: string;
  /** The API server's time after the last read. */
  readonly nowMs: number;
  readonly namespaceObject: ObjectRead<Namespace>;
  readonly configuration: ObjectRead<WebhookConfiguration>;
  readonly suspension: ObjectRead<RoleBinding>;
  readonly standIn: readonly ObjectRead<AdmissionObject>[];
  /** The ConfigMap in which replicas report their status. */
  readonly roster: ObjectRead<ConfigMap>;
  /** The pods of the replicas. Absent if they were not read, or are not known to be the replicas in the roster. */
  readonly replicaPods?: ReplicaPods;
  /** lockwarden's Deployment. Null if it is missing or cannot be read. */
  readonly deployment?: Deployment | null;
  /** lockwarden's ClusterRole. It is read only if a replica cannot watch ConfigMaps or Endpoints. */
  readonly role?: ClusterRole | null;
  readonly lockouts: ObjectRead<ConfigMap>;
  readonly bypasses: ObjectRead<ConfigMap>;
  readonly heartbeat: ObjectRead<Lease>;
  readonly installations: InstallationConflict | null;
  /** What is left of the installation. It is read only if the namespace is missing or being deleted. */
  readonly remains?: InstallationRemains | null;
  /** The result of the command's own theft of the canary. Null if the user may not make that dry run. */
  readonly canary: 'proven' | CanaryCheckFailure | null;
  readonly canaryWarnings: readonly string[];
  readonly ownFindings: ApiServerCheck;
  /** Nothing confirms that the stand-in sees the latest heartbeat. Only `status` tests that. */
  readonly isStandInUnproven?: boolean;
  /** An API server is proven to apply no admission policies. Only `status` tests that. */
  readonly isPluginOff?: boolean;
  /** Why new pods of lockwarden cannot start. Commands other than `status` read that only while lockwarden is starting. */
  readonly podFailure?: string;
  /** Why there are no pods. It is read only while lockwarden is starting or down. */
  readonly noPods?: NoPods;
  /** Whether the Deployment is gone, and `install` may have no record of the components. */
  readonly mayLackComponents?: boolean;
  /** The components that other objects still show. They are read only with `mayLackComponents`. */
  readonly remainingComponents?: readonly string[];
  /** What stands in the way of restarting the pods. Only `status` reads that, and only if the replicas' tokens are rejected. */
  readonly tokenRepair?: TokenRepair;
  /** Whether lockwarden's ServiceAccount is confined. Only `status` tests that. */
  readonly account?: Confinement;
  /** A webhook against provable thefts that is left over. Only `status` sets this. */
  readonly leftOver?: LeftOverEntry;
  /** Failures of replicas that the command has detected itself, such as lost permissions. */
  readonly foundFailures: readonly ReplicaTaskFailure[];
  readonly limits: readonly UnreadData[];
}

/**
 * Reads lockwarden's own objects, and tries to steal the canary. Call this after all other reads, because the heartbeat expires within
 * seconds.
 */
export async function readHealthObjects(
  reading: ClusterReader,
  ownFindings: ApiServerCheck = null,
): Promise<HealthObjects> {
  const { client, ownNamespace: namespace } = reading;
  const own = (name: string) => ({ ...configMaps, namespace, name });
  const canaryWarnings: string[] = [];
  const readObject = (object: AdmissionObject) =>
    reading.object('whether the stand-in is in place is not known', admissionObjectPlaceOf(object));
  const readStandIn = async (object: AdmissionObject) => {
    const read = await readObject(object);
    const isReplaced =
      read.kind === 'found' ? isRetired(read.object) : read.kind === 'missing' && !isAdmissionPolicy(object);
    return isReplaced ? readObject(replacementOf(object)) : read;
  };
  const { deployment, ...objects } = await allValues({
    // The canary shows that the webhook is called right now, and the heartbeat only that it was called seconds ago.
    canary: new CanaryLeaseClient(client, namespace).probe((each) => canaryWarnings.push(...each)),
    namespaceObject: resultOrKubeError(get(client, { ...namespaces, name: namespace })).then((read) =>
      toObjectRead(read),
    ),
    configuration: reading
      .settle('whether lockwarden is registered is not known', readWebhookConfiguration(client, namespace))
      .then((read) => toObjectRead(read)),
    suspension: reading.object('whether lockwarden is suspended is not known', suspensionPlace(namespace)),
    standIn: Promise.all(noOpStandInObjects.map(readStandIn)),
    roster: reading.object('the reports of the replicas are not known', own(replicasConfigMapName)),
    // No verdict depends on this, so a failed read is not reported.
    deployment: resultOrKubeError(get(client, deploymentPlace(namespace))).then((read) => toObjectRead(read)),
    lockouts: reading.object('lockouts are not known', own(lockoutsConfigMapName)),
    bypasses: reading.object('bypasses are not known', own(bypassesConfigMapName)),
    installations: reading.attempt(secondInstallation, findInstallationConflict(client)),
  });
  const configuration = foundOrNull(objects.configuration);
  const unbound = await reading.attempt(secondInstallation, findLostBinding(client, configuration));
  const pods = await readReplicaPods(client, namespace, foundOrNull(objects.roster), reading.time().dateMs);
  const reported = readReplicaReports(foundOrNull(objects.roster)).flatMap(({ failures = [] }) => failures);
  const role = await readRoleFor(client, [...reported, ...failuresInWarnings(canaryWarnings)]);
  const areComponentsInDoubt = deployment.kind === 'missing' && (await mayLackComponents(client));
  const remainingComponents = areComponentsInDoubt ? await readRemainingComponents(client, namespace) : [];
  const heartbeat = await reading.object('the last proof cannot be read', heartbeatLocation(namespace));
  const isLost =
    objects.namespaceObject.kind !== 'unread' && lossOf(foundOrNull(objects.namespaceObject)) !== null;
  const remains = isLost ? await nullOnKubeError(findRemains(client, namespace)) : null;
  const found = {
    deployment: foundOrNull(deployment),
    role,
    mayLackComponents: areComponentsInDoubt,
    remainingComponents,
    heartbeat,
    remains,
    canaryWarnings,
    ownFindings,
    foundFailures: unbound ?? [],
    ...(pods && { replicaPods: pods }),
  };
  return { ...objects, ...found, namespace, nowMs: reading.time().dateMs, limits: reading.takeLimits() };
}

/** Like `Promise.all`, but for the values of an object. */
async function allValues<T extends object>(reads: T): Promise<{ [Key in keyof T]: Awaited<T[Key]> }> {
  const entries = Object.entries(reads).map(async ([key, read]) => [key, (await read) as unknown] as const);
  return Object.fromEntries(await Promise.all(entries)) as { [Key in keyof T]: Awaited<T[Key]> };
}

const secondInstallation = 'whether there is a second installation is not known';

/** Marks lockwarden's objects as unread when the API server does not answer, so that no old state is shown as current. */
export function markHealthUnread(last: HealthObjects, error: KubeError): HealthObjects {
  const unread = toObjectRead(error);
  return {
    ...last,
    namespaceObject: unread,
    configuration: unread,
    suspension: unread,
    standIn: [unread],
    roster: unread,
    lockouts: unread,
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
 * Whether the API server applies no admission policies, which to replicas looks like a view that lacks the heartbeat. It patches the
 * heartbeat in a dry run. The policy that protects the heartbeat reads no Lease, so it rejects that under any view, except from
 * lockwarden's own user or during a suspension.
 *
 * @throws KubeError if the dry run is rejected
 */
export async function ignoresPolicies(client: KubeClient, objects: HealthObjects): Promise<boolean> {
  if (
    objects.suspension.kind !== 'missing' ||
    !readFrozenViews(foundOrNull(objects.heartbeat)).includes(null)
  )
    return false;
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
