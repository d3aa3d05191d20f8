/** Reads the objects that hold the state of a lockwarden installation. If RBAC denies a read, returns the reason instead. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import type {
  ConfigMap,
  Deployment,
  Lease,
  Secret,
  WebhookConfiguration,
} from '../../../kube-client/objects.ts';
import type { ObjectLocation } from '../../../kube-client/paths.ts';
import { get } from '../../../kube-client/requests.ts';
import { configMaps, leases, namespaces, deployments } from '../../../kube-client/resources.ts';
import { caSecretLocation } from '../../../certificates/secret-store.ts';
import { webhookConfigurationPlace } from '../../../webhook/registration/webhook-configuration.ts';
import { heartbeatLeaseName } from '../../../webhook/heartbeat/heartbeat-record.ts';
import { ownElectionLeaseName } from '../../../webhook/replica/names.ts';
import { replicasConfigMapName } from '../../../webhook/replica/presence.ts';
import { slowestServerMs } from '../snapshot/clocks.ts';
import { toObjectRead, foundOrNull, type ObjectRead } from '../snapshot/object-read.ts';

export interface CertObjects {
  readonly namespace: string;
  /** The present time by the slowest API server's clock, which replicas use too. */
  readonly nowMs: number;
  readonly namespaceExists: boolean;
  readonly configuration: ObjectRead<WebhookConfiguration>;
  readonly secret: ObjectRead<Secret>;
  readonly replicas: ObjectRead<ConfigMap>;
  /** lockwarden's Deployment, which shows outdated replicas. Only `status` reads it. */
  readonly deployment?: Deployment | null;
  /** The Lease of the replicas' own election. */
  readonly lease: ObjectRead<Lease>;
}

/**
 * Reads the objects that show the state of the certificates.
 *
 * @throws KubeError if the API server does not answer
 */
export async function readCertObjects(client: KubeClient, namespace: string): Promise<CertObjects> {
  const [ownMs, configuration, secret, replicas, lease, heartbeat] = await Promise.all([
    readServerTimeMs(client),
    readIfPermitted(client, webhookConfigurationPlace),
    readIfPermitted(client, caSecretLocation(namespace)),
    readIfPermitted(client, { ...configMaps, namespace, name: replicasConfigMapName }),
    readIfPermitted(client, { ...leases, namespace, name: ownElectionLeaseName }),
    readIfPermitted(client, heartbeatLocation(namespace)),
  ]);
  const nowMs = slowestServerMs(foundOrNull(heartbeat), ownMs);
  const isEmpty = [secret, replicas, lease, heartbeat].every(({ kind }) => kind === 'missing');
  const namespaceExists =
    !isEmpty || (await readIfPermitted(client, { ...namespaces, name: namespace })).kind !== 'missing';
  return { namespace, nowMs, namespaceExists, configuration, secret, replicas, lease };
}

/**
 * Reads an object, or returns the reason if RBAC denies that.
 *
 * @throws KubeError unless the object was found, is missing or may not be read
 */
export async function readIfPermitted<T>(
  client: KubeClient,
  place: ObjectLocation<T>,
): Promise<ObjectRead<T>> {
  const read = toObjectRead<T>(await resultOrKubeError(get(client, place)));
  if (read.kind === 'unread' && read.failure !== undefined) throw read.failure;
  return read;
}

export function heartbeatLocation(namespace: string): ObjectLocation<Lease> {
  return { ...leases, namespace, name: heartbeatLeaseName };
}

/** Reads the API server's time from the `Date` header of `/version`, which every user may request. */
export async function readServerTimeMs(client: KubeClient): Promise<number> {
  const { dateMs } = await client.request({ method: 'GET', path: '/version' });
  if (dateMs === null) throw missingDateHeaderError();
  return dateMs;
}

export function missingDateHeaderError(): KubeError {
  return new KubeError('malformed', 'the API server sends no `Date` header, so its time is not known');
}

export function deploymentPlace(namespace: string): ObjectLocation<Deployment> {
  return { ...deployments, namespace, name: 'lockwarden' };
}
