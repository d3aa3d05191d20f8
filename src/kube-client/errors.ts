/** The errors of requests to the API server, each with a one-line message. */
import { LockwardenError, messageOf, systemErrorCodeOf } from '../runtime/errors.ts';
import { withoutCallKey } from '../core/names/call-path.ts';
import { stringFieldsOf, asUnchecked } from '../general/json.ts';

/**
 * Why a request failed. `gone`: the resource version is too old to watch or list from. `malformed`: the response is not what an API server
 * sends. `too-large`: it exceeds the caller's size limit.
 */
type KubeErrorKind =
  | 'unreachable'
  | 'timeout'
  | 'aborted'
  | 'unauthorized'
  | 'forbidden'
  | 'not-found'
  | 'already-exists'
  | 'conflict'
  | 'gone'
  | 'invalid'
  | 'throttled'
  | 'server-error'
  | 'too-large'
  | 'malformed';

/**
 * A permission that a user lacks, as a 403 names it. `resource` may include a subresource, as in `pods/log`; `namespace` is null for the
 * whole cluster.
 */
export interface MissingPermission {
  readonly user: string;
  readonly verb: string;
  readonly apiGroup: string;
  readonly resource: string;
  readonly namespace: string | null;
}

type KubeErrorDetails = Partial<
  Pick<KubeError, 'status' | 'reason' | 'missing' | 'retryAfterMs' | 'warnings' | 'cause'>
>;

/** A failed request to the API server. Its message is in lower case and has no full stop. */
export class KubeError extends Error {
  override readonly name = 'KubeError';
  readonly kind: KubeErrorKind;
  /** The status code of an error response; otherwise null. */
  readonly status: number | null;
  /** The `reason` of the Status, such as `NotFound` or `Expired`; empty if there is none. */
  readonly reason: string;
  /** The permission that a 403 names; null for any other error. */
  readonly missing: MissingPermission | null;
  /** The wait that `Retry-After` asks for; 0 if there is none. */
  readonly retryAfterMs: number;
  readonly warnings: readonly string[];

  constructor(kind: KubeErrorKind, message: string, details: KubeErrorDetails = {}) {
    super(message, { cause: details.cause });
    this.kind = kind;
    this.status = details.status ?? null;
    this.reason = details.reason ?? '';
    this.missing = details.missing ?? null;
    this.retryAfterMs = details.retryAfterMs ?? 0;
    this.warnings = details.warnings ?? [];
  }
}

export function isKubeError(error: unknown, ...kinds: readonly KubeErrorKind[]): error is KubeError {
  return error instanceof KubeError && kinds.includes(error.kind);
}

/** Appends another way out to the message of an RBAC denial. Any other error is returned as it is. */
export function withAdviceIfForbidden(error: unknown, advice: string): unknown {
  return isKubeError(error, 'forbidden') ? new KubeError(error.kind, error.message + advice, error) : error;
}

/** How to log the end of a watch. A healthy API server ends one with 410 if its cache has moved on, and a new list repairs that. */
export function levelOfInterruption({ status }: KubeError): 'info' | 'warn' {
  return status === 410 ? 'info' : 'warn';
}

/** Whether a write has failed because another writer has changed or created the object first. */
export function isWriteRace(error: unknown): boolean {
  return isKubeError(error, 'conflict', 'already-exists');
}

/** Returns a `catch` handler that turns a KubeError of these kinds into null, and rethrows any other error. */
export function nullOnErrorKind(...kinds: readonly KubeErrorKind[]): (error: unknown) => null {
  return (error) => {
    if (isKubeError(error, ...kinds)) return null;
    throw error;
  };
}

/** The messages for a path that is not served, such as that of a missing CRD. Only they tell it from a missing object. */
const unservedMessages = [
  // SOURCE: the generic message for a 404, https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/api/errors/errors.go
  // (NewGenericServerResponse)
  'the server could not find the requested resource',
  // SOURCE: the message for an unknown path,
  // https://github.com/kubernetes/apiserver/blob/v0.38.0-rc.0/pkg/util/notfoundhandler/not_found_handler.go
  '404 page not found',
];

/**
 * Whether an error is a 404 for a path that is not served, rather than for a missing object. Such a 404 has a Status that names no object,
 * or is plain text: from a proxy, or for an unknown group or version before Kubernetes 1.38.
 */
export function isNotServed(error: unknown): boolean {
  return isKubeError(error, 'not-found') && (error.reason === '' || unservedMessages.includes(error.message));
}

/** Whether an error is the API server's own 404 for a missing object, or for its missing namespace. */
export function isObjectNotFound(error: unknown): boolean {
  return isKubeError(error, 'not-found') && error.reason === 'NotFound' && !isNotServed(error);
}

/** A `catch` handler that turns the 404 for a missing object into null, and rethrows any other error. */
export function nullIfObjectNotFound(error: unknown): null {
  if (isObjectNotFound(error)) return null;
  throw error;
}

/** Who sent a request, as far as the advice on a missing permission depends on it. */
export interface Requester {
  /** Whether it is a replica, with its own account. Any other account may be a person's, also a ServiceAccount. */
  readonly isReplica?: boolean | undefined;
  readonly impersonated?: string | undefined;
}

/** Builds the KubeError for an error response. `body` is usually a Status, but may be anything. */
export function kubeErrorFromStatus(
  status: number,
  body: unknown,
  retryAfterMs = 0,
  warnings: readonly string[] = [],
  { isReplica = false, impersonated }: Requester = {},
): KubeError {
  const { reason, message: serverMessage } = stringFieldsOf(body, ['reason', 'message']);
  const missing = status === 403 ? parseForbidden(serverMessage, impersonated) : null;
  const kind = kindOf(status, reason);
  const name = /^\w+ "([-a-z\d.]{1,253})" is forbidden/.exec(serverMessage)?.[1];
  const describe = isReplica ? describeMissingPermission : describeForPerson;
  const message = missing === null ? sentenceOf(kind, status, serverMessage) : describe(missing, name);
  return new KubeError(kind, message, { status, reason, missing, retryAfterMs, warnings });
}

/** Turns a network or TLS error into a KubeError `unreachable`. A KubeError is returned unchanged. */
export function kubeErrorFromNetwork(error: unknown, server: string, proxy?: string): KubeError {
  if (error instanceof KubeError) return error;
  const code = systemErrorCodeOf(error) ?? '';
  const why = transportSentences[code] ?? certificateSentence(code, peerOf(error)) ?? networkMessageOf(error);
  const message = `the API server at \`${redactUrlCredentials(server)}\` cannot be reached${throughProxy(proxy)}: ${why}`;
  return new KubeError('unreachable', message, { cause: error });
}

/** The phrase " through the proxy URL" for an error message, with its leading space. Empty without a proxy. */
export function throughProxy(proxy: string | undefined): string {
  return proxy === undefined ? '' : ` through the proxy \`${redactUrlCredentials(proxy)}\``;
}

/** The errors that came from a proxy, and not from the server behind it. */
export const proxyErrors = new WeakSet<Error>();

function peerOf(error: unknown): 'proxy' | 'server' {
  return proxyErrors.has(error as Error) ? 'proxy' : 'server';
}

/**
 * Describes a network or TLS error for users. It leaves out OpenSSL's internals, and Node's advice to use the system's CAs: lockwarden uses
 * them unless a CA is named.
 */
export function networkMessageOf(error: unknown): string {
  const reason = /:SSL routines:[^:]*:([^:]+)/.exec(messageOf(error))?.[1];
  // The advice is not to write http://, which would send a login in the clear if this is the wrong port.
  if (reason === 'wrong version number' || reason === 'packet length too long')
    return `the ${peerOf(error)} does not speak TLS there; check the scheme (https or http) and the port of its URL`;
  if (reason !== undefined) return `TLS with the ${peerOf(error)} failed: ${reason}`;
  return messageOf(error).replace(/; if the root CA is installed locally.*/, '');
}

/**
 * Replaces the user and the password in a URL with `…`. It also works if an unescaped `#` or `/` in the password makes the URL
 * invalid.
 */
export function redactUrlCredentials(url: string): string {
  return url.replace(/^(\w+:\/\/)?.*@/s, '$1…@');
}

export function kubeErrorFromWatch(status: unknown): KubeError {
  const { code, details } = asUnchecked<{ code: number; details: { retryAfterSeconds: number } }>(status);
  const retryAfterSeconds = details?.retryAfterSeconds;
  const retryAfterMs = typeof retryAfterSeconds === 'number' ? retryAfterSeconds * 1000 : 0;
  return kubeErrorFromStatus(typeof code === 'number' ? code : 500, status, retryAfterMs);
}

/**
 * Converts a KubeError to a LockwardenError, which commands print as one sentence, without a stack trace. Only here is a kubeconfig named,
 * because a pod has none.
 */
export function asLockwardenError(error: KubeError): LockwardenError {
  const denied = error.kind === 'forbidden' || error.kind === 'unauthorized';
  const advice = error.status === 401 ? '; check the user of the kubeconfig context' : '';
  return new LockwardenError(denied ? 'PermissionMissing' : 'ClusterUnreachable', error.message + advice, {
    cause: error,
  });
}

const kindsByStatus: Readonly<Record<number, KubeErrorKind>> = {
  400: 'invalid',
  401: 'unauthorized',
  403: 'forbidden',
  404: 'not-found',
  409: 'conflict',
  410: 'gone',
  413: 'invalid',
  422: 'invalid',
  429: 'throttled',
};

function kindOf(status: number, reason: string): KubeErrorKind {
  if (reason === 'AlreadyExists') return 'already-exists';
  return kindsByStatus[status] ?? (status >= 500 ? 'server-error' : 'malformed');
}

export const credentialsRejected = 'the API server does not accept the credentials';

const sentences: Readonly<Partial<Record<KubeErrorKind, string>>> = {
  unauthorized: credentialsRejected,
  forbidden: 'the API server rejects the request',
  gone: 'the resource version is no longer kept',
  throttled: 'the API server asks for fewer requests',
  'server-error': 'the API server failed',
  malformed: 'the answer is not that of an API server',
};

function sentenceOf(kind: KubeErrorKind, status: number, serverMessage: string): string {
  // An admission check that rejects a write of the webhook configuration may quote its paths.
  const detail = withoutCallKey(serverMessage).replaceAll(/\s+/gu, ' ').trim();
  const sentence = sentences[kind];
  if (sentence === undefined) return detail === '' ? `the API server answered with status ${status}` : detail;
  return detail === '' ? `${sentence} (status ${status})` : `${sentence}: ${detail}`;
}

/**
 * Says which permission is missing, and what to grant. `name` is that of the requested object, if any.
 */
export function describeMissingPermission(missing: MissingPermission, name?: string): string {
  return `${describeDenial(missing)}; ${adviceFor(missing, name)}`;
}

/**
 * INVARIANT: a person is only advised to get a permission that reads, and opens no key. Impersonation, a Secret, or a write in the right
 * place gives control of lockwarden, so an administrator must weigh those.
 */
function describeForPerson(missing: MissingPermission, name?: string): string {
  const isHarmless = readVerbs.includes(missing.verb) && missing.resource !== 'secrets';
  if (isHarmless) return describeMissingPermission(missing, name);
  return `${describeDenial(missing)}; ask an administrator`;
}

const readVerbs = ['get', 'list', 'watch'];

export function describeDenial({ user, verb, resource, namespace }: MissingPermission): string {
  const where = namespace === null ? 'in the whole cluster' : `in the namespace \`${namespace}\``;
  return `\`${user}\` may not ${verb} ${resource} ${where}`;
}

/** INVARIANT: the advice never opens the key in the webhook configuration, nor other Secrets or ConfigMaps than the one that is read. */
function adviceFor({ verb, resource, apiGroup }: MissingPermission, name?: string): string {
  if (resource === 'validatingwebhookconfigurations' && readVerbs.includes(verb))
    return 'ask an administrator, because lockwarden’s has a secret key';
  const isPrivate = resource === 'secrets' || (resource === 'configmaps' && verb === 'get');
  const group = apiGroup === '' ? 'the core API group' : `the API group \`${apiGroup}\``;
  if (name === undefined || !isPrivate) return `grant it the verb \`${verb}\` on \`${resource}\` of ${group}`;
  // lockwarden lists a single Secret only to start a watch.
  const verbs = verb === 'list' ? '`list` and `watch`' : `\`${verb}\``;
  return `grant it ${verbs} on \`${resource}\` with \`resourceNames: [${name}]\``;
}

// SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/endpoints/handlers/responsewriters/errors.go (forbiddenMessage)
const forbiddenForm =
  /User "(?<user>.*?)" cannot (?<verb>\S+) resource "(?<resource>[^"]+)" in API group "(?<group>[^"]*)"(?: in the namespace "(?<namespace>[^"]*)")?/u;

function parseForbidden(message: string, impersonated?: string): MissingPermission | null {
  const groups = forbiddenForm.exec(message)?.groups;
  if (groups === undefined) return null;
  const { user = '', verb = '', resource = '', group = '', namespace } = groups;
  // Newer API servers name a verb of constrained impersonation, such as `impersonate-on:serviceaccount:patch`. Granting only that is not
  // enough, so the error names `impersonate`.
  if (impersonated === undefined || !/^impersonate[-:]/u.test(verb))
    return { user, verb, resource, apiGroup: group, namespace: namespace ?? null };
  const [, home = null] = /^system:serviceaccount:([^:]+):/u.exec(impersonated) ?? [];
  const kind = home === null ? 'users' : 'serviceaccounts';
  return { user, verb: 'impersonate', resource: kind, apiGroup: '', namespace: home };
}

const transportSentences: Readonly<Partial<Record<string, string>>> = {
  ECONNREFUSED: 'nothing listens there',
  ECONNRESET: 'the connection was reset',
  EPIPE: 'the connection was closed',
  ENOTFOUND: 'the host name is unknown',
  EAI_AGAIN: 'the host name cannot be looked up',
  EHOSTUNREACH: 'there is no route to the host',
  ENETUNREACH: 'there is no route to the network',
  ETIMEDOUT: 'the connection timed out',
};

function certificateSentence(code: string, peer: 'proxy' | 'server'): string | undefined {
  const subject = `the ${peer}’s certificate`;
  const shared = peer === 'proxy' ? ', which applies to the proxy too' : '';
  if (code === 'CERT_HAS_EXPIRED') return `${subject} has expired`;
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return `${subject} is for another host name; check the host in its URL, and any \`tls-server-name\` of the cluster${shared}`;
  return /SELF_SIGNED_CERT|^UNABLE_TO_(?:VERIFY_LEAF|GET_ISSUER)/.test(code)
    ? `${subject} is not trusted; check the certificate authority of the cluster${shared}`
    : undefined;
}

/** Whether a write that failed with this error may still have been stored. */
export function isOutcomeUnknown(error: unknown): error is KubeError {
  return isKubeError(error, 'unreachable', 'timeout', 'server-error');
}

/** Whether the request will keep failing until somebody changes a role, quota, admission rule or namespace. */
export function isPermanentRejection(error: unknown): boolean {
  return isKubeError(error, 'forbidden', 'unauthorized', 'invalid', 'not-found');
}

/** Whether a retry may succeed: the API server was unreachable, too slow or overloaded, or it failed. */
export function isTransientError(error: unknown): error is KubeError {
  return isOutcomeUnknown(error) || isKubeError(error, 'throttled');
}

/** Returns the error of a failed request, instead of throwing it. */
export function resultOrKubeError<T>(read: Promise<T>): Promise<T | KubeError> {
  return read.catch((error: unknown) => {
    if (error instanceof KubeError) return error;
    throw error;
  });
}

/** Turns a failed request into null, for data that the caller can do without. */
export async function nullOnKubeError<T>(read: Promise<T>): Promise<T | null> {
  const result = await resultOrKubeError(read);
  return result instanceof KubeError ? null : result;
}
