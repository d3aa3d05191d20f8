/** Reads the objects that hold the state of an installation. If RBAC denies a read, the reason is returned instead. */
import type { KubeClient } from '../../../api-server/client.ts';
import { isKind, KubeError } from '../../../api-server/errors.ts';
import { collectionOfLocks, pathOfLock } from '../../../api-server/lock-resources.ts';
import { listAt, textAt, type JsonObject } from '../../../core/locks/json.ts';
import { collectionOf } from '../../../enforcement/cel/admission-paths.ts';
import { heartbeatLeaseName } from '../../../enforcement/stand-in/policies.ts';
import { configurationPath } from '../../../enforcement/cel/webhook-configuration.ts';
import { authoritySecretName, secretsOf } from '../../../certificates/secret-store.ts';
import { describeLock } from '../../../core/lock.ts';
import { policyPrefix } from '../../../enforcement/fence/objects.ts';
import { electionName } from '../../../stored/names.ts';
import { presenceName } from '../../../stored/presence.ts';
import { allClocks } from './clocks.ts';
import { getObject } from './read.ts';

/** The result of reading an object. `why` describes the missing permission. */
export type ObjectReadResult =
  | { readonly kind: 'found'; readonly object: JsonObject }
  | { readonly kind: 'missing' }
  | { readonly kind: 'refused'; readonly why: string };

export interface Installation {
  readonly namespace: string;
  /** The API server's time, in Unix milliseconds. If clocks differ, the slowest counts, as for the replicas. */
  readonly nowMs: number;
  readonly namespaceExists: boolean;
  readonly configuration: ObjectReadResult;
  /** The Secret with the certificates. */
  readonly secret: ObjectReadResult;
  /** The ConfigMap in which replicas report. */
  readonly replicas: ObjectReadResult;
  /** The Lease of the leader. */
  readonly lease: ObjectReadResult;
}

/** @throws KubeError if the API server does not answer */
export async function readInstallation(client: KubeClient, namespace: string): Promise<Installation> {
  const core = `/api/v1/namespaces/${namespace}`;
  const leases = collectionOfLocks('Lease', namespace);
  const [ownMs, configuration, secret, replicas, lease, heartbeat] = await Promise.all([
    timeOf(client),
    readObject(client, configurationPath),
    readObject(client, `${secretsOf(namespace)}/${authoritySecretName}`),
    readObject(client, `${core}/configmaps/${presenceName}`),
    readObject(client, `${leases}/${electionName}`),
    readHeartbeat(client, namespace),
  ]);
  const nowMs = allClocks(objectOf(heartbeat), { min: ownMs, max: ownMs })?.min ?? ownMs;
  const isEmpty = [secret, replicas, lease, heartbeat].every(({ kind }) => kind === 'missing');
  const namespaceExists = !isEmpty || (await readObject(client, core)).kind !== 'missing';
  return { namespace, nowMs, namespaceExists, configuration, secret, replicas, lease };
}

/** @throws KubeError unless the object was found, is missing or may not be read */
export async function readObject(client: KubeClient, path: string): Promise<ObjectReadResult> {
  try {
    const object = await getObject(client, path);
    return object === null ? { kind: 'missing' } : { kind: 'found', object };
  } catch (error) {
    if (isKind(error, 'forbidden')) return { kind: 'refused', why: error.message };
    throw error;
  }
}

export function objectOf(read: ObjectReadResult): JsonObject | null {
  return read.kind === 'found' ? read.object : null;
}

/** @throws KubeError */
export function readHeartbeat(client: KubeClient, namespace: string): Promise<ObjectReadResult> {
  return readObject(client, pathOfLock({ kind: 'Lease', namespace, name: heartbeatLeaseName }));
}

/** Every user may read `/version`, and its answer has a date. */
export async function timeOf(client: KubeClient): Promise<number> {
  const { dateMs } = await client.request({ method: 'GET', path: '/version' });
  if (dateMs === null)
    throw new KubeError('malformed', 'the API server sends no `Date` header, so its time is not known');
  return dateMs;
}

/** Maps each lock to its fences, such as `lockfence/team/operator (Deny)`. Null if RBAC denies the read. @throws KubeError */
export async function readFences(client: KubeClient): Promise<ReadonlyMap<string, readonly string[]> | null> {
  const bindings = collectionOf({ kind: 'ValidatingAdmissionPolicyBinding' });
  // No label selects them, because a kustomization may have replaced the labels.
  const answer = await readObject(client, bindings);
  if (answer.kind !== 'found') return answer.kind === 'missing' ? new Map() : null;
  const fences = new Map<string, readonly string[]>();
  for (const binding of listAt(answer.object, 'items')) {
    if (!textAt(binding, 'spec', 'policyName').startsWith(policyPrefix)) continue;
    const name = textAt(binding, 'spec', 'paramRef', 'name');
    const namespace = textAt(binding, 'spec', 'paramRef', 'namespace');
    const lock = describeLock({ kind: 'Lease', namespace, name });
    const fenceName = textAt(binding, 'spec', 'policyName').replace(policyPrefix, '').replace('.', '/');
    const fence = `lockfence/${fenceName} (${String(listAt(binding, 'spec', 'validationActions')[0])})`;
    // A fence may have several bindings.
    fences.set(lock, [...new Set([...(fences.get(lock) ?? []), fence])]);
  }
  return fences;
}
