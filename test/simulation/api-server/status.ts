/** The answers of the API server, and its failures in the words that it uses. */
import type { JsonObject } from '../../../src/general/json.ts';
import type { Resource } from './resources.ts';

export interface Answer {
  readonly status: number;
  /** Undefined: the body is not JSON. */
  readonly body: JsonObject | undefined;
  readonly warnings?: readonly string[];
  readonly retryAfterMs?: number;
}

export function failure(
  code: number,
  reason: string,
  message: string,
): Answer & { readonly body: JsonObject } {
  return {
    status: code,
    body: { kind: 'Status', apiVersion: 'v1', status: 'Failure', message, reason, code },
  };
}

/** `leases.coordination.k8s.io "a"` */
export function describe({ plural, group }: Resource, name: string): string {
  return `${plural}${group === '' ? '' : `.${group}`} "${name}"`;
}

export function notFound(resource: Resource, name: string): Answer {
  return failure(404, 'NotFound', `${describe(resource, name)} not found`);
}

export function conflict(resource: Resource, name: string): Answer {
  const why = 'the object has been modified; please apply your changes to the latest version and try again';
  return failure(409, 'Conflict', `Operation cannot be fulfilled on ${describe(resource, name)}: ${why}`);
}

export function forbidden(
  username: string,
  verb: string,
  { plural, group }: Resource,
  namespace: string,
): Answer {
  const where = namespace === '' ? 'at the cluster scope' : `in the namespace "${namespace}"`;
  const what = `cannot ${verb} resource "${plural}" in API group "${group}" ${where}`;
  return failure(403, 'Forbidden', `${plural} is forbidden: User "${username}" ${what}`);
}
