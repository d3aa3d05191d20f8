/** Reads the objects that hold the state of a lockwarden installation. If RBAC denies a read, returns the reason instead. */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { ConfigMap, Lease, Secret, WebhookConfiguration } from '../../kube-client/objects.ts';
import type { ObjectApiLocation } from '../../kube-client/paths.ts';
import { get } from '../../kube-client/requests.ts';
import { configMaps, leases, namespaces } from '../../kube-client/resources.ts';
import { caSecretApiLocation } from '../../certificates/secret-store.ts';
import { webhookConfigurationPlace } from '../../webhook/registration/webhook-configuration.ts';
import { heartbeatLeaseName } from '../../webhook/heartbeat/heartbeat-record.ts';
import { ownElectionLeaseName } from '../../webhook/replica/names.ts';
import { replicasConfigMapName } from '../../webhook/replica/presence.ts';
import { slowestApiServerTimeMs } from './clocks.ts';
import { resultOrKubeError } from './read.ts';

/** `failure` is set if the request failed for a reason other than RBAC. */
export type ObjectReadResult<T> =
  | { readonly kind: 'found'; readonly object: T }
  | { readonly kind: 'missing' }
  | { readonly kind: 'unread'; readonly why: string; readonly failure?: KubeError };

export interface InstallationCertObjects {
  readonly namespace: string;
  /** By the slowest API server's clock, which replicas use too. */
  readonly nowMs: number;
  readonly namespaceExists: boolean;
  readonly configuration: ObjectReadResult<WebhookConfiguration>;
  readonly secret: ObjectReadResult<Secret>;
  readonly replicas: ObjectReadResult<ConfigMap>;
  /** The replicas' own election. */
  readonly lease: ObjectReadResult<Lease>;
}

/** @throws KubeError if the API server does not answer */
export async function readInstallationCertObjects(
  client: KubeClient,
  namespace: string,
): Promise<InstallationCertObjects> {
  const [ownMs, configuration, secret, replicas, lease, heartbeat] = await Promise.all([
    readServerTimeMs(client),
    readObjectIfPermitted(client, webhookConfigurationPlace),
    readObjectIfPermitted(client, caSecretApiLocation(namespace)),
    readObjectIfPermitted(client, { ...configMaps, namespace, name: replicasConfigMapName }),
    readObjectIfPermitted(client, { ...leases, namespace, name: ownElectionLeaseName }),
    readObjectIfPermitted(client, heartbeatLeaseApiLocation(namespace)),
  ]);
  const nowMs = slowestApiServerTimeMs(foundObjectOrNull(heartbeat), ownMs);
  const isEmpty = [secret, replicas, lease, heartbeat].every(({ kind }) => kind === 'missing');
  const namespaceExists =
    !isEmpty || (await readObjectIfPermitted(client, { ...namespaces, name: namespace })).kind !== 'missing';
  return { namespace, nowMs, namespaceExists, configuration, secret, replicas, lease };
}

/** @throws KubeError unless the object was found, is missing or may not be read */
export async function readObjectIfPermitted<T>(
  client: KubeClient,
  place: ObjectApiLocation<T>,
): Promise<ObjectReadResult<T>> {
  const read = toObjectReadResult<T>(await resultOrKubeError(get(client, place)));
  if (read.kind === 'unread' && read.failure !== undefined) throw read.failure;
  return read;
}

export function toObjectReadResult(read: KubeError): ObjectReadResult<never>;
export function toObjectReadResult<T>(read: T | null | KubeError): ObjectReadResult<T>;
export function toObjectReadResult<T>(read: T | null | KubeError): ObjectReadResult<T> {
  if (read === null) return { kind: 'missing' };
  if (!(read instanceof KubeError)) return { kind: 'found', object: read };
  return { kind: 'unread', why: read.message, ...(read.kind !== 'forbidden' && { failure: read }) };
}

export function foundObjectOrNull<T>(read: ObjectReadResult<T>): T | null {
  return read.kind === 'found' ? read.object : null;
}

export function heartbeatLeaseApiLocation(namespace: string): ObjectApiLocation<Lease> {
  return { ...leases, namespace, name: heartbeatLeaseName };
}

/** Every user may request `/version`. */
export async function readServerTimeMs(client: KubeClient): Promise<number> {
  const { dateMs } = await client.request({ method: 'GET', path: '/version' });
  if (dateMs === null) throw missingDateHeaderError();
  return dateMs;
}

export function missingDateHeaderError(): KubeError {
  return new KubeError('malformed', 'the API server sends no `Date` header, so its time is not known');
}
