/**
 * Parses an AdmissionReview into a typed request. Never throws, whatever the input.
 *
 * Only the envelope is read here; `src/core/locks` reads the old and new object, as untrusted input. Nesting needs no limit of its own:
 * JSON.parse keeps its own stack (3.5 million levels parse), and no later code walks an object whose shape it does not know.
 * SOURCE: the type AdmissionReview: https://github.com/kubernetes/api/blob/v0.36.3/admission/v1/types.go
 */
import { isUtf8 } from 'node:buffer';
import {
  asText,
  asStringList,
  fieldsOf,
  isObject,
  parseJson,
  asUnchecked,
  type Unchecked,
} from '../../general/json.ts';
import { requestedNameOf, type LockAdmissionRequest } from '../../core/locks/write.ts';
import { exceedsJsonValues, reviewBytesMax, reviewValuesMax, uncountedBytesMax } from './bounds.ts';

/** An API group and its version. The core group is the empty string. */
interface GroupVersion {
  readonly group: string;
  readonly version: string;
}

export interface AdmissionRequest extends LockAdmissionRequest {
  /** The uid of the request, not of the object. Each retry of a write has a new one. Never empty. */
  readonly uid: string;
  readonly kind: GroupVersion & { readonly kind: string };
  readonly resource: GroupVersion & { readonly resource: string };
  /** From `options.fieldManager`; null if the client named none. */
  readonly fieldManager: string | null;
}

/**
 * A parsed request, or why it is invalid. In an error, `status` is the HTTP code (400, 413), `uid` is empty if none was found, and
 * `message` is for the sender.
 */
type ParsedReview =
  | { readonly ok: true; readonly request: AdmissionRequest }
  | { readonly ok: false; readonly uid: string; readonly status: number; readonly message: string };

interface SentReview {
  readonly apiVersion: string;
  readonly kind: string;
  readonly request: SentRequest;
}

type SentRequest = Omit<AdmissionRequest, 'fieldManager'> & {
  readonly options: { readonly fieldManager: string };
};

export function parseReview(body: string | Buffer): ParsedReview {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  const reject = (status: number, message: string, uid = findRequestUid(bytes)): ParsedReview => {
    return { ok: false, uid, status, message };
  };
  if (bytes.length === 0) return reject(400, 'the body is empty');
  if (bytes.length > reviewBytesMax) return reject(413, `the body is larger than ${reviewBytesMax} bytes`);
  if (!isUtf8(bytes)) return reject(400, 'the body is not UTF-8');
  if (bytes.length > uncountedBytesMax && exceedsJsonValues(bytes, reviewValuesMax))
    return reject(413, `the body holds more than ${reviewValuesMax} values`);

  const json = parseJson(bytes.toString());
  if (json === undefined) return reject(400, 'the body is not JSON');
  const review = asUnchecked<SentReview>(json);
  const request = readRequest(asUnchecked<SentRequest>(review.request));
  const fault = faultOf(review, request);
  return fault === null ? { ok: true, request } : reject(400, fault, request.uid);
}

/**
 * Finds the request's uid in a review that cannot be parsed; empty if there is none. Go writes fields in the order of the type, so the API
 * server's uid is within the first hundred bytes.
 */
export function findRequestUid(body: Buffer): string {
  const match = /"request"\s*:\s*\{\s*"uid"\s*:\s*"([\w.-]{1,128})"/.exec(body.toString('latin1', 0, 1024));
  return match?.[1] ?? '';
}

/**
 * Reads the request without its objects, from a review that is too large to parse. The objects come after all fields that name the lock and
 * the requester. Null if that part cannot be read.
 */
export function findRequestHead(body: Buffer): AdmissionRequest | null {
  const start = body.toString('utf8', 0, uncountedBytesMax);
  const end = start.search(/,"object":[{n]/);
  const { request } = asUnchecked<SentReview>(end === -1 ? null : parseJson(`${start.slice(0, end)}}}`));
  const head = isObject(request) ? readRequest(asUnchecked<SentRequest>(request)) : null;
  return head !== null && hasPossibleNames(head) ? head : null;
}

/** Reads a request, taking missing and mistyped fields as empty. The result is valid only if `faultOf` finds nothing. */
function readRequest(request: Unchecked<SentRequest>): AdmissionRequest {
  const { kind, resource, userInfo, object = null, oldObject = null } = request;
  const uid = asText(request.uid);
  const extra = Object.entries(fieldsOf(userInfo?.extra));
  return {
    // LIMIT: the uid is echoed in the response. The API server sends a UUID of 36 characters.
    uid: uid.length <= 128 ? uid : '',
    kind: { group: asText(kind?.group), version: asText(kind?.version), kind: asText(kind?.kind) },
    resource: {
      group: asText(resource?.group),
      version: asText(resource?.version),
      resource: asText(resource?.resource),
    },
    subResource: asText(request.subResource),
    namespace: asText(request.namespace),
    name: asText(request.name),
    operation: request.operation as AdmissionRequest['operation'],
    userInfo: {
      username: asText(userInfo?.username),
      groups: asStringList(userInfo?.groups),
      // `Object.fromEntries` defines own properties, so a key such as `__proto__` cannot change the prototype.
      extra: Object.fromEntries(extra.map(([key, list]) => [key, asStringList(list)])),
    },
    object,
    oldObject,
    dryRun: request.dryRun === true,
    fieldManager: asText(request.options?.fieldManager) || null,
  };
}

const requiredObjects = new Map<string, readonly ('object' | 'oldObject')[]>([
  ['CREATE', ['object']],
  ['UPDATE', ['object', 'oldObject']],
  ['DELETE', ['oldObject']],
  ['CONNECT', []],
]);

/** LIMIT: the API server validates an object before it calls validating webhooks, so no real name is longer than a DNS subdomain. */
const nameLengthMax = 253;

function hasPossibleNames(request: AdmissionRequest): boolean {
  return Math.max(requestedNameOf(request).length, request.namespace.length) <= nameLengthMax;
}

function faultOf(review: Unchecked<SentReview>, request: AdmissionRequest): string | null {
  if (review.apiVersion !== 'admission.k8s.io/v1' || review.kind !== 'AdmissionReview')
    return 'the body is not an AdmissionReview of admission.k8s.io/v1';
  if (!isObject(review.request)) return 'the review has no request';
  if (request.uid === '') return 'the request has no uid';
  const required = requiredObjects.get(request.operation);
  if (required === undefined) return 'the operation is not one of CREATE, UPDATE, DELETE, CONNECT';
  const missing = required.find((key) => !isObject(request[key]));
  if (missing !== undefined) return `the ${request.operation} carries no ${missing}`;
  if (!hasPossibleNames(request)) return 'the name or the namespace is longer than Kubernetes allows';
  if (request.kind.kind === '' || request.kind.version === '') return 'the kind is missing';
  return request.resource.resource === '' ? 'the resource is missing' : null;
}
