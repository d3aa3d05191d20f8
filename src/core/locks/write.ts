/** Converts an admission request to a `LockWrite`. */
import type { LockKind, LockState, LockWrite, Requester } from '../lock.ts';
import { asText, isObject } from './json.ts';
import { lockKindOf, readLock } from './registry.ts';
import { annotationOf, metadataOf } from './fields.ts';

/** The fields of an admission request that are used here. */
export interface LockAdmissionRequest {
  readonly kind: { readonly group: string; readonly kind: string };
  readonly subResource: string;
  readonly namespace: string;
  /** The object's name. Empty for a create with `generateName` and for each object of a deletecollection. */
  readonly name: string;
  readonly operation: 'CREATE' | 'UPDATE' | 'DELETE' | 'CONNECT';
  readonly userInfo: {
    readonly username: string;
    readonly groups: readonly string[];
    readonly extra: Readonly<Record<string, readonly string[]>>;
  };
  /** The new object, for CREATE and UPDATE. */
  readonly object: unknown;
  /** The stored object, for UPDATE and DELETE. */
  readonly oldObject: unknown;
  readonly dryRun: boolean;
  readonly fieldManager?: string | null;
}

/** The field manager of `lockwarden release`, and the annotation in which it leaves the reason on the lock. */
export const releaseCommandFieldManager = 'lockwarden-release';
export const releaseReasonAnnotation = 'lockwarden.dev/release-reason';

/** SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/authentication/serviceaccount/util.go (PodNameKey, PodUIDKey, NodeNameKey) */
export const podNameKey = 'authentication.kubernetes.io/pod-name';
export const podUidKey = 'authentication.kubernetes.io/pod-uid';
const nodeNameKey = 'authentication.kubernetes.io/node-name';
/** The keys of a user's `extra` that `requesterOf` reads. */
export const requesterUserExtraKeys = [podNameKey, podUidKey, nodeNameKey];

/** Returns the write, or the reason why the request is not a write to a lock. */
export function toLockWrite(request: LockAdmissionRequest): LockWrite | { readonly notALock: string } {
  const kind = lockKindOf(request.kind);
  if (kind === null) return { notALock: `\`${request.kind.kind}\` is no kind of lock` };
  if (request.subResource !== '') return { notALock: `a subresource of \`${request.kind.kind}\` is no lock` };
  if (request.operation === 'CONNECT') return { notALock: 'CONNECT writes nothing' };
  return {
    operation: request.operation,
    lock: { kind, namespace: request.namespace, name: requestedNameOf(request) },
    before: stateOf(kind, request.oldObject),
    after: stateOf(kind, request.object),
    requester: requesterOf(request.userInfo),
    dryRun: request.dryRun,
    // The annotation stays on the lock, so read it only from the write that sets it.
    ...(request.fieldManager === releaseCommandFieldManager && {
      releaseReason: asText(annotationOf(request.object, releaseReasonAnnotation)),
    }),
  };
}

/** The request name is empty for each object of a deletecollection, and for a create with `generateName`. */
export function requestedNameOf({ name, object, oldObject }: LockAdmissionRequest): string {
  return name || asText(metadataOf(oldObject).name) || asText(metadataOf(object).name);
}

function stateOf(kind: LockKind, object: unknown): LockState | null {
  return isObject(object) ? readLock(kind, object) : null;
}

export function requesterOf({ username, groups, extra }: LockAdmissionRequest['userInfo']): Requester {
  const name = extra[podNameKey]?.[0];
  const uid = extra[podUidKey]?.[0];
  if (name === undefined || uid === undefined) return { username, groups, pod: null };
  const node = extra[nodeNameKey]?.[0];
  return { username, groups, pod: node === undefined ? { name, uid } : { name, uid, node } };
}
