/**
 * Reads and writes the Lease of an election as raw JSON, like client-go's LeaseLock.
 *
 * The lock caches nothing, so a failed write is never mistaken for the stored state. Each update is based on the Lease that was read: it
 * keeps unknown fields (`strategy`, `preferredHolder`, future ones), and includes the resource version, which makes it a compare-and-swap.
 */
import { createKubeClient, type KubeConnectionConfig, type KubeRequest } from '../kube-client/client.ts';
import { kubeErrorFromStatus, KubeError } from '../kube-client/errors.ts';
import { collectionPath, objectPath } from '../kube-client/paths.ts';
import { leases } from '../kube-client/resources.ts';
import { messageOf } from '../runtime/errors.ts';
import { asText, jsonValueAt, isObject, type JsonObject } from '../general/json.ts';
import { processWarningLogger } from './default-log.ts';
import {
  anObject,
  findUnknownOptions,
  optional,
  requireOptionTypes,
  requireType,
  typeOf,
  withMethods,
  type OptionType,
  type OptionTypes,
} from './option-types.ts';
import { readPodDefaults } from './pod.ts';
import {
  leaseRecordFromSpec,
  leaseSpecFromRecord,
  type LeaseObject,
  type LeaseRecord,
  type StoredLease,
} from './record.ts';
import { requireValidArgument } from './timing.ts';

/** The timeout and abort signal of one request for the Lease. */
export interface Patience {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** The error for a write to the Lease that was not stored, because another client wrote first (HTTP 409). */
export class LeaseConflict extends Error {
  override readonly name = 'LeaseConflict';
}

/**
 * The elector's interface to its Lease, like client-go's resourcelock.Interface. If a write fails with an error other than LeaseConflict,
 * the write may or may not have been stored.
 */
export interface ElectionLock {
  /** This candidate's identity. It must be unique among candidates, and ideally per process: `<pod name>_<uuid>`. */
  readonly identity: string;
  readonly namespace: string;
  readonly name: string;
  /** Reads the Lease. Resolves to null if the Lease does not exist. */
  read(patience: Patience): Promise<StoredLease | null>;
  create(record: LeaseRecord, patience: Patience): Promise<StoredLease>;
  /** Updates the Lease with `record`. Rejects with LeaseConflict if the Lease has changed since `stored` was read. */
  replace(stored: StoredLease, record: LeaseRecord, patience: Patience): Promise<StoredLease>;
  /** Closes the connections that the lock itself has opened. A client that the caller has passed in stays open. */
  close(): void;
}

/**
 * The minimal HTTP client with which the elector can reach the API server. For an error response, `request` may resolve to the response's
 * Status body. It may also reject with an error that has the HTTP status in `status`, `statusCode` or `code`, either directly or under
 * `response`.
 */
export interface LeaseClient {
  request(request: KubeRequest): Promise<{ readonly body: unknown }>;
}

export interface LeaseLockOptions {
  /**
   * A KubeConfig of @kubernetes/client-node, or an existing client, for reaching the API server. With a KubeConfig, the lock opens its own
   * connections, so that other traffic of the process cannot starve renewals. An existing client is used as it is, and is not closed.
   */
  readonly api: KubeConnectionConfig | LeaseClient;
  readonly namespace: string;
  readonly name: string;
  /** This candidate's identity, which must be unique for each process. */
  readonly identity: string;
  /** Labels to set on the Lease with every write. The Lease's other labels are kept. */
  readonly labels?: Readonly<Record<string, string>>;
  /** The User-Agent header of the Lease requests, used only if `api` is a KubeConfig. Default: `leader-election`. */
  readonly userAgent?: string;
}

/**
 * The options of a Lease lock, with namespace and identity optional. Inside a pod, they default to the pod's namespace and to `<pod
 * name>_<uuid>`.
 */
export type LeaseLockInPod = Omit<LeaseLockOptions, 'namespace' | 'identity'> & Partial<LeaseLockOptions>;

const apiType: OptionType = {
  description: 'a KubeConfig, or an object with request()',
  accepts: (value) => ['request', 'getCurrentCluster'].some((name) => withMethods(name).accepts(value)),
};

const lockOptionTypes: OptionTypes<LeaseLockOptions> = {
  api: apiType,
  name: typeOf('string'),
  namespace: optional(typeOf('string')),
  identity: optional(typeOf('string')),
  labels: optional(anObject),
  userAgent: optional(typeOf('string')),
};

function checkLockOptions(options: LeaseLockInPod): void {
  requireOptionTypes(options, lockOptionTypes);
  for (const [key, value] of Object.entries(options.labels ?? {}))
    requireType(`the label ${key}`, value, typeOf('string'));
  for (const fields of findUnknownOptions(options, lockOptionTypes))
    processWarningLogger.warn(fields, 'unknown election option is ignored');
}

/**
 * Creates the lock through which an elector reads and writes its Lease.
 *
 * @throws LockwardenError `UsageInvalid` if the namespace, name or identity is missing, or an option has the wrong type
 */
export function leaseLock(options: LeaseLockInPod): ElectionLock {
  checkLockOptions(options);
  const pod = readPodDefaults();
  const { api, name, labels = {}, userAgent = 'leader-election' } = options;
  const { namespace = pod.namespace ?? '', identity = pod.identity ?? '' } = options;
  requireValidArgument(
    namespace !== '' && name !== '',
    'the lock needs the namespace and the name of a Lease',
  );
  requireValidArgument(
    identity !== '',
    'the lock needs an `identity`, another one for each process; only in a pod there is a default',
  );
  const { client, close } = leaseClientOf(api, userAgent);
  const place = { ...leases, namespace, name };
  const collection = collectionPath(place);
  const path = objectPath(place);
  const labelled = (metadata: NonNullable<LeaseObject['metadata']> & JsonObject) =>
    Object.keys(labels).length === 0 ? metadata : { ...metadata, labels: { ...metadata.labels, ...labels } };
  const send = async (request: KubeRequest): Promise<StoredLease> => {
    try {
      return parseStoredLease(await responseBodyOf(client, request));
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
        // Without a resourceVersion, the read is consistent: it shows every earlier write. With `0` it may be stale.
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

/** Creates a client for a kubeconfig, or else returns the given one, which `close` then leaves open. */
export function leaseClientOf(
  api: KubeConnectionConfig | LeaseClient,
  userAgent: string,
): { readonly client: LeaseClient; readonly close: () => void } {
  requireType('api', api, apiType);
  if ('request' in api) return { client: api, close: () => undefined };
  const client = createKubeClient(api, { userAgent });
  return {
    client,
    close: () => client.close(),
  };
}

/**
 * Sends a request, and returns the response's body. Throws if the body is an error Status, because some clients, such as those built on
 * `fetch`, do not throw for HTTP errors.
 */
export async function responseBodyOf(client: LeaseClient, request: KubeRequest): Promise<unknown> {
  const { body } = await client.request(request);
  const code = jsonValueAt(body, 'code');
  if (jsonValueAt(body, 'kind') === 'Status' && typeof code === 'number' && code >= 400)
    throw kubeErrorFromStatus(code, body);
  return body;
}

/**
 * Finds the HTTP status in an error of lockwarden's client, client-node, axios, got and ky. Their properties may be getters, which
 * `jsonValueAt` would miss.
 */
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

function parseStoredLease(body: unknown): StoredLease {
  const object: LeaseObject = isObject(body) ? body : {};
  if (asText(object.metadata?.resourceVersion) === '') throw notALease();
  return { record: leaseRecordFromSpec(object.spec), object };
}

function notALease(): KubeError {
  return new KubeError('malformed', 'what was read is not a Lease; check the address of the API server');
}
