/** Reads the objects that show whether lockwarden is called, is suspended, works, and has its stand-in in place. It stores nothing. */
import { configMaps, namespaces, subjectAccessReviews } from '../../../api-server/resources.ts';
import { create, get } from '../../../api-server/requests.ts';
import type { KubeClient, KubeRequest } from '../../../api-server/client.ts';
import { KubeError, nullOnErrorKind } from '../../../api-server/errors.ts';
import type {
  ConfigMap,
  Lease,
  Namespace,
  RoleBinding,
  WebhookConfiguration,
} from '../../../api-server/objects.ts';
import { patchConfigMap } from '../../../api-server/patch-config-map.ts';
import { admissionObjectPlaceOf, type AdmissionObject } from '../../../enforcement/cel/admission-paths.ts';
import { webhookConfigurationPlace } from '../../../enforcement/cel/webhook-configuration.ts';
import {
  replicaNameForCommandDryRun,
  type ReplicaTaskFailure,
} from '../../../enforcement/claims/failures.ts';
import { lockoutsConfigMapName } from '../../../enforcement/judge/lockout.ts';
import { suspensionRoleBindingPlace } from '../../../enforcement/judge/suspension.ts';
import { noOpStandInObjects } from '../../../enforcement/stand-in/policies.ts';
import { webhookBypassesConfigMapName } from '../../../stored/bypasses.ts';
import { CanaryLeaseClient } from '../../../stored/canary-lease.ts';
import type { CanaryCheckFailure } from '../../../stored/canary-outcome.ts';
import { isRejectedByOtherAdmission } from '../../../stored/own-objects.ts';
import { replicasConfigMapLabels, replicasConfigMapName } from '../../../stored/presence.ts';
import type { ApiServerWebhookCallResult } from './api-servers.ts';
import {
  heartbeatLeaseApiLocation,
  foundObjectOrNull,
  readObjectIfPermitted,
  toObjectReadResult,
  type ObjectReadResult,
} from './installation.ts';
import type { UnreadData } from './limits.ts';
import {
  clusterRoleBindingApiLocation,
  findInstallationConflict,
  namespaceOfWebhookService,
  type InstallationConflict,
} from './own-namespace.ts';
import { resultOrKubeError } from './read.ts';
import type { BestEffortClusterReader } from './reading.ts';

export interface LockwardenHealthObjects {
  /** lockwarden's own namespace, as the command was told. */
  readonly namespace: string;
  /** The API server's time after the last read, in Unix milliseconds. */
  readonly nowMs: number;
  readonly namespaceObject: ObjectReadResult<Namespace>;
  readonly configuration: ObjectReadResult<WebhookConfiguration>;
  readonly suspension: ObjectReadResult<RoleBinding>;
  readonly standIn: readonly ObjectReadResult<AdmissionObject>[];
  /** The ConfigMaps in which the replicas report themselves, the candidates that they reject, and the writes that bypassed them. */
  readonly roster: ObjectReadResult<ConfigMap>;
  readonly lockouts: ObjectReadResult<ConfigMap>;
  readonly bypasses: ObjectReadResult<ConfigMap>;
  readonly heartbeat: ObjectReadResult<Lease>;
  readonly installations: InstallationConflict | null;
  /** The command's own attempt on the canary, and the warnings in its answer. Null if the user may make none. */
  readonly canary: 'proven' | CanaryCheckFailure | null;
  readonly canaryWarnings: readonly string[];
  readonly ownFindings: ApiServerWebhookCallResult;
  /** Whether the stand-in has failed to show that it sees the heartbeat. Only `status` asks it. */
  readonly isStandInUnproven?: boolean;
  /** The failures of replicas that the command has found by itself. */
  readonly foundFailures: readonly ReplicaTaskFailure[];
  readonly limits: readonly UnreadData[];
}

/** Reads lockwarden's own objects. Call it after all other reads, because the heartbeat is out of date after ten seconds. */
export async function readLockwardenHealthObjects(
  reading: BestEffortClusterReader,
  ownFindings: ApiServerWebhookCallResult = null,
): Promise<LockwardenHealthObjects> {
  const { client, ownNamespace: namespace } = reading;
  const own = (name: string) => ({ ...configMaps, namespace, name });
  const canaryWarnings: string[] = [];
  const readStandIn = (object: AdmissionObject) =>
    reading.object('whether the stand-in is in place is not known', admissionObjectPlaceOf(object));
  const objects = await allValues({
    // A dry run on the canary tells about this moment, unlike the heartbeat.
    canary: new CanaryLeaseClient(client, namespace).probe((each) => canaryWarnings.push(...each)),
    namespaceObject: resultOrKubeError(get(client, { ...namespaces, name: namespace })).then((read) =>
      toObjectReadResult(read),
    ),
    configuration: reading.object('whether lockwarden is registered is not known', webhookConfigurationPlace),
    suspension: reading.object(
      'whether lockwarden is suspended is not known',
      suspensionRoleBindingPlace(namespace),
    ),
    standIn: Promise.all(noOpStandInObjects.map(readStandIn)),
    roster: reading.object('the reports of the replicas are not known', own(replicasConfigMapName)),
    lockouts: reading.object('lockouts are not known', own(lockoutsConfigMapName)),
    bypasses: reading.object('bypasses are not known', own(webhookBypassesConfigMapName)),
    installations: reading.attempt(secondInstallation, findInstallationConflict(client)),
  });
  const configuration = foundObjectOrNull(objects.configuration);
  const unbound = await reading.attempt(secondInstallation, findLostBinding(client, configuration));
  const heartbeat = await reading.object(
    'the last proof cannot be read',
    heartbeatLeaseApiLocation(namespace),
  );
  const found = { heartbeat, canaryWarnings, ownFindings, foundFailures: unbound ?? [] };
  return { ...objects, ...found, namespace, nowMs: reading.time().dateMs, limits: reading.takeLimits() };
}

/** `Promise.all` for the values of an object. */
async function allValues<T extends object>(reads: T): Promise<{ [Key in keyof T]: Awaited<T[Key]> }> {
  const entries = Object.entries(reads).map(async ([key, read]) => [key, (await read) as unknown] as const);
  return Object.fromEntries(await Promise.all(entries)) as { [Key in keyof T]: Awaited<T[Key]> };
}

const secondInstallation = 'whether there is a second installation is not known';

/** Marks the objects as unread while the API server does not answer. The last known state must not be shown as the present one. */
export function markHealthObjectsUnread(
  last: LockwardenHealthObjects,
  error: KubeError,
): LockwardenHealthObjects {
  const unread = toObjectReadResult(error);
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

/** A second installation takes the ClusterRoleBinding from the first. The replicas notice that they lack permissions, but cannot see why. */
async function findLostBinding(
  client: KubeClient,
  configuration: WebhookConfiguration | null,
): Promise<readonly ReplicaTaskFailure[]> {
  const serving = namespaceOfWebhookService(configuration);
  if (serving === null) return [];
  const subjects =
    foundObjectOrNull(await readObjectIfPermitted(client, clusterRoleBindingApiLocation))?.subjects ?? [];
  const account = subjects.find((each) => each.kind === 'ServiceAccount');
  if (account === undefined || subjects.some((each) => each.namespace === serving)) return [];
  // Another binding may grant the same permissions.
  const spec = {
    user: `system:serviceaccount:${serving}:${account.name ?? ''}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${serving}`, 'system:authenticated'],
    resourceAttributes: { verb: 'get', resource: 'pods' },
  };
  const review = await create(client, subjectAccessReviews, { spec }).catch(nullOnErrorKind('forbidden'));
  if (review?.status?.allowed !== false) return [];
  const reason = `the ClusterRoleBinding \`lockwarden\` is for the namespace \`${account.namespace ?? ''}\`, as after a second installation; repeat the command that installed lockwarden in \`${serving}\``;
  return [{ replica: 'every replica', task: 'PodLookups', reason }];
}

/**
 * Tries a replica's write of its report as a dry run. A replica that can neither write its report nor answer the canary has no way to say
 * why, and the dry run may meet the same cause.
 */
export async function dryRunReplicaStatusWrite(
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
    // The user's own permissions say nothing about the replicas.
    const isCause =
      (error.kind === 'forbidden' && error.missing === null) || isRejectedByOtherAdmission(error.message);
    return isCause
      ? [{ replica: replicaNameForCommandDryRun, task: 'ReplicaReports', reason: error.message }]
      : [];
  }
}
