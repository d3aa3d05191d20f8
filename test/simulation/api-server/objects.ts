/** How the API server turns the body of a write into the object that it stores. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { lockKinds } from '../../../src/core/lock.ts';
import { jsonValueAt, listAt, objectAt, type JsonObject } from '../../../src/general/json.ts';
import { formatMetaV1Time } from '../../../src/core/locks/recorded-time.ts';
import { withMetadataChanges } from '../../../src/inspect/admission/json.ts';
import { managedFieldsAfterWrite } from '../../../src/commands/test/model/managed-fields.ts';
import { decodeLikeApiServer } from '../../../src/commands/test/model/typed.ts';
import { namespaceNameLabel } from '../../../src/policy/selector.ts';
import type { Resource } from './resources.ts';

export interface Write {
  readonly resource: Resource;
  readonly namespace: string;
  readonly subresource: string;
  readonly manager: string;
  readonly nowMs: number;
  readonly newUid: () => string;
}

const withStatus = ['Pod', 'Node', 'LockPolicy', 'ClusterLockPolicy', 'LockFence'];
const withGeneration = /Polic|Fence|Webhook/;

/**
 * Returns `old` itself if the write changes nothing. Only locks are validated. They are stamped, and so are Secrets, which fences protect.
 *
 * @throws ApiRejection
 */
export function objectToStore(body: JsonObject, old: JsonObject | null, write: Write): JsonObject {
  const { resource, namespace, manager, nowMs } = write;
  const { kind, apiVersion } = resource;
  const lockKind = lockKinds.find((each) => each === kind);
  const given = { kind, apiVersion, ...withOwnStatus(body, old, write) };
  const typed = lockKind === undefined ? given : decodeLikeApiServer(lockKind, given);
  const own: JsonObject =
    old === null
      ? { uid: write.newUid(), creationTimestamp: formatMetaV1Time(nowMs) }
      : objectAt(old, 'metadata');
  const object = withMetadataChanges(typed, {
    namespace: resource.isNamespaced ? namespace : undefined,
    uid: own['uid'],
    creationTimestamp: own['creationTimestamp'],
    resourceVersion: jsonValueAt(own, 'resourceVersion'),
    deletionTimestamp: jsonValueAt(own, 'deletionTimestamp'),
    generation: withGeneration.test(kind) ? generationOf(typed, old) : undefined,
    ...(kind === 'Namespace' && {
      labels: {
        ...objectAt(typed, 'metadata', 'labels'),
        [namespaceNameLabel]: jsonValueAt(typed, 'metadata', 'name'),
      },
    }),
  });
  const stamps =
    lockKind === undefined && kind !== 'Secret' && kind !== 'ValidatingWebhookConfiguration'
      ? []
      : managedFieldsAfterWrite(old, object, { manager, apiVersion, nowMs });
  const stamped = withMetadataChanges(object, { managedFields: stamps.length === 0 ? undefined : stamps });
  return old !== null && isSame(old, stamped) ? old : stamped;
}

/** A status is written only through its subresource, and nothing else is. */
function withOwnStatus(
  body: JsonObject,
  old: JsonObject | null,
  { resource, subresource }: Write,
): JsonObject {
  if (subresource === 'status') return { ...old, status: body['status'] };
  if (!withStatus.includes(resource.kind)) return body;
  const rest = Object.fromEntries(Object.entries(body).filter(([key]) => key !== 'status'));
  return old?.['status'] === undefined ? rest : { ...rest, status: old['status'] };
}

function generationOf(object: JsonObject, old: JsonObject | null): number {
  const isChanged = ['spec', 'webhooks'].some((key) => !isDeepStrictEqual(object[key], old?.[key]));
  return old === null ? 1 : Number(jsonValueAt(old, 'metadata', 'generation')) + Number(isChanged);
}

/** A write that changes only the times of stamps changes nothing. */
function isSame(old: JsonObject, object: JsonObject): boolean {
  if (jsonValueAt(old, 'spec', 'renewTime') !== jsonValueAt(object, 'spec', 'renewTime')) return false;
  const withoutTimes = (each: JsonObject): JsonObject =>
    withMetadataChanges(each, {
      managedFields: listAt(each, 'metadata', 'managedFields').map((stamp) => ({
        ...objectAt(stamp),
        time: null,
      })),
    });
  return isDeepStrictEqual(withoutTimes(old), withoutTimes(object));
}

/** The form of an object that this Accept header asks for. */
export function viewOf(object: JsonObject, accept = ''): JsonObject {
  if (!accept.includes('as=PartialObjectMetadata')) return object;
  return { kind: 'PartialObjectMetadata', apiVersion: 'meta.k8s.io/v1', metadata: object['metadata'] };
}
