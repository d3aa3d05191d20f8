/** The result of reading one object: found, missing, or not read. Pure. */
import { KubeError } from '../../../kube-client/errors.ts';

/** The result of reading one object. `failure` is set if the request failed for a reason other than RBAC. */
export type ObjectRead<T> =
  | { readonly kind: 'found'; readonly object: T }
  | { readonly kind: 'missing' }
  | { readonly kind: 'unread'; readonly why: string; readonly failure?: KubeError };

export function toObjectRead<T>(read: T | null | KubeError): ObjectRead<T> {
  if (read === null) return { kind: 'missing' };
  if (!(read instanceof KubeError)) return { kind: 'found', object: read };
  return { kind: 'unread', why: read.message, ...(read.kind !== 'forbidden' && { failure: read }) };
}

export function foundOrNull<T>(read: ObjectRead<T>): T | null {
  return read.kind === 'found' ? read.object : null;
}
