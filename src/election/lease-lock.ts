/**
 * The lock of an election: one Lease, read and written as raw JSON.
 *
 * The lock is stateless, so a failed write is never mistaken for the stored state. Each update is based on the Lease that was read. It
 * keeps unknown fields (`strategy`, `preferredHolder`, future ones) and includes the resource version, so it is a compare-and-swap.
 */
import { createKubeClient, type KubeConnectionConfig, type KubeRequest } from '../api-server/client.ts';
import { kubeErrorFromStatus, KubeError } from '../api-server/errors.ts';
import { collectionPath, objectPath } from '../api-server/paths.ts';
import { leases } from '../api-server/resources.ts';
import { messageOf } from '../runtime/errors.ts';
import { asText, jsonValueAt, isObject, type JsonObject } from '../core/locks/json.ts';
import { inPodNamespaceAndIdentity } from './pod.ts';
import {
  leaseRecordFromSpec,
  leaseSpecFromRecord,
  type LeaseObject,
  type LeaseRecord,
  type StoredLease,
} from './record.ts';
import { requireValidUsage } from './timing.ts';

/** The timeout and abort signal of a request. */
export interface Patience {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Another client wrote first, so this write was not stored. */
export class LeaseConflict extends Error {
  override readonly name = 'LeaseConflict';
}

/** The storage of an election. If a write rejects with anything but a LeaseConflict, it may or may not have been stored. */
export interface ElectionLock {
  /** This candidate's identity. It must be unique among candidates, and ideally per process: `<pod name>_<uuid>`. */
  readonly identity: string;
  readonly namespace: string;
  readonly name: string;
  /** Resolves to null if the Lease does not exist. */
  read(patience: Patience): Promise<StoredLease | null>;
  create(record: LeaseRecord, patience: Patience): Promise<StoredLease>;
  /** Writes `record` if `stored` is still the current version. */
  replace(stored: StoredLease, record: LeaseRecord, patience: Patience): Promise<StoredLease>;
  /** Closes the connections that the lock itself opened. */
  close(): void;
}

/**
 * The client that a lock needs. If the API server rejects a request, it either resolves to the body of that answer, or rejects with an
 * error that has the HTTP status in `status`, `statusCode` or `code`, itself or in its `response`.
 */
export interface LeaseClient {
  request(request: KubeRequest): Promise<{ readonly body: unknown }>;
}

export interface LeaseLockOptions {
  /**
   * How to reach the API server. A KubeConfig of client-node gets connections of its own, so that no other traffic of
   * the process can starve renewals. A client is used as it is, and stays open.
   */
  readonly api: KubeConnectionConfig | LeaseClient;
  readonly namespace: string;
  readonly name: string;
  /** This candidate's identity, which must be unique for each process. */
  readonly identity: string;
  /** Labels to set on every write. Other labels are kept. */
  readonly labels?: Readonly<Record<string, string>>;
  /** The User-Agent header, if `api` is a KubeConfig. Default: `leader-election`. */
  readonly userAgent?: string;
}

/** In a pod, the namespace is by default that of the pod, and the identity `<pod name>_<uuid>`. */
export type LeaseLockInPod = Omit<LeaseLockOptions, 'namespace' | 'identity'> & Partial<LeaseLockOptions>;

/**
 * The lock on a Lease.
 *
 * @throws LockwardenError `UsageInvalid` when namespace, name or identity is missing
 */
export function leaseLock(options: LeaseLockInPod): ElectionLock {
  const pod = inPodNamespaceAndIdentity();
  const { api, name, labels = {}, userAgent = 'leader-election' } = options;
  const { namespace = pod.namespace ?? '', identity = pod.identity ?? '' } = options;
  requireValidUsage(namespace !== '' && name !== '', 'the lock needs the namespace and the name of a Lease');
  requireValidUsage(
    identity !== '',
    'the lock needs an `identity`, another one for each process; only in a pod there is a default',
  );
  const { client, close } = leaseClientOf(api, userAgent);
  const place = { ...leases, namespace, name };
  const [collection, path] = [collectionPath(place), objectPath(place)];
  const labelled = (metadata: NonNullable<LeaseObject['metadata']> & JsonObject) =>
    Object.keys(labels).length === 0 ? metadata : { ...metadata, labels: { ...metadata.labels, ...labels } };
  const send = async (request: KubeRequest): Promise<StoredLease> => {
    try {
      return storedIn(await responseBodyOf(client, request));
    } catch (error) {
      throw statusOf(error) === 409 ? new LeaseConflict(messageOf(error), { cause: error }) : error;
    }
  };

  return {
    identity,
    namespace,
    name,
    read: async (patience) => {
      try {
        // Without a resource version, this reads from etcd. With `0` it would read from a cache, which may be stale.
        return await send({ method: 'GET', path, ...patience });
      } catch (error) {
        if (statusOf(error) === 404) return null;
        throw error;
      }
    },
    create: (record, patience) => {
      const metadata = labelled({ namespace, name });
      const body = {
        apiVersion: leases.apiVersion,
        kind: 'Lease',
        metadata,
        spec: leaseSpecFromRecord(record),
      };
      return send({ method: 'POST', path: collection, body, ...patience });
    },
    replace: ({ object }, record, patience) => {
      const metadata = labelled(object.metadata ?? {});
      // Without a resource version, the API server would overwrite the Lease unconditionally.
      if ((metadata.resourceVersion ?? '') === '') throw notALease();
      const body = { ...object, metadata, spec: { ...object.spec, ...leaseSpecFromRecord(record) } };
      return send({ method: 'PUT', path, body, ...patience });
    },
    close,
  };
}

/** The client for a lock. A kubeconfig gets connections of its own, which `close` ends. A client is used as it is. */
export function leaseClientOf(
  api: KubeConnectionConfig | LeaseClient,
  userAgent: string,
): { readonly client: LeaseClient; readonly close: () => void } {
  if ('request' in api) return { client: api, close: () => undefined };
  const client = createKubeClient(api, { userAgent });
  return {
    client,
    close: () => client.close(),
  };
}

/**
 * Resolves to the body of a response.
 * It throws for an error status even if the client does not, as one that is built on `fetch`.
 */
export async function responseBodyOf(client: LeaseClient, request: KubeRequest): Promise<unknown> {
  const { body } = await client.request(request);
  const code = jsonValueAt(body, 'code');
  if (jsonValueAt(body, 'kind') === 'Status' && typeof code === 'number' && code >= 400)
    throw kubeErrorFromStatus(code, body);
  return body;
}

/** The HTTP status in an error of lockwarden, client-node, axios, got or ky. These may be getters, so `at` would miss them. */
function statusOf(error: unknown): number | undefined {
  if (error instanceof KubeError) return error.status ?? statusByKind[error.kind];
  const sources = isObject(error) ? [error, error['response']].filter(isObject) : [];
  return sources
    .flatMap(({ status, statusCode, code }) => [status, statusCode, code])
    .find((each) => typeof each === 'number');
}

const statusByKind: Partial<Record<KubeError['kind'], number>> = {
  'not-found': 404,
  conflict: 409,
  'already-exists': 409,
};

function storedIn(body: unknown): StoredLease {
  const object: LeaseObject = isObject(body) ? body : {};
  if (asText(object.metadata?.resourceVersion) === '') throw notALease();
  return { record: leaseRecordFromSpec(object.spec), object };
}

function notALease(): KubeError {
  return new KubeError('malformed', 'what was read is not a Lease; check the address of the API server');
}
