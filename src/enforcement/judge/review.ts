/**
 * Parses an AdmissionReview into a typed request. Never throws, whatever the input.
 *
 * Only the envelope is read. `src/core/locks` reads the objects, as untrusted input. Nesting needs no limit of its own: JSON.parse keeps its own
 * stack (3.5 million levels parse), and nothing after it walks an object whose shape it does not know.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/admission/v1/types.go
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
} from '../../core/locks/json.ts';
import type { LockAdmissionRequest } from '../../core/locks/write.ts';
import {
  hasMoreJsonValuesThan,
  reviewBytesMax,
  admissionReviewJsonValuesMax,
  bytesParsedWithoutValueCountMax,
} from './bounds.ts';

/** Group and version of a kind or resource; the core group is the empty string. */
export interface GroupVersion {
  readonly group: string;
  readonly version: string;
}

/** The request half of an `admission.k8s.io/v1` AdmissionReview. */
export interface AdmissionRequest extends LockAdmissionRequest {
  /** Identifies this call, not the object. Each retry of a write has a new one. Never empty. */
  readonly uid: string;
  readonly kind: GroupVersion & { readonly kind: string };
  readonly resource: GroupVersion & { readonly resource: string };
  /** `options.fieldManager`, or null if the writer named none. */
  readonly fieldManager: string | null;
}

/**
 * A request, or why there is none: `status` is the HTTP code for a Status (400, 413), `uid` is empty when none was
 * found, and `message` is a sentence for whoever sent it.
 */
export type ParsedReview =
  | { readonly ok: true; readonly request: AdmissionRequest }
  | { readonly ok: false; readonly uid: string; readonly status: number; readonly message: string };

/** An AdmissionReview as the API server sends it. */
interface SentReview {
  readonly apiVersion: string;
  readonly kind: string;
  readonly request: SentRequest;
}

type SentRequest = Omit<AdmissionRequest, 'fieldManager'> & {
  readonly options: { readonly fieldManager: string };
};

/** Reads an AdmissionReview from a request body (UTF-8 when given as bytes). */
export function parseReview(body: string | Buffer): ParsedReview {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  const reject = (status: number, message: string, uid = findRequestUidInRawBody(bytes)): ParsedReview => {
    return { ok: false, uid, status, message };
  };
  if (bytes.length === 0) return reject(400, 'the body is empty');
  if (bytes.length > reviewBytesMax) return reject(413, `the body is larger than ${reviewBytesMax} bytes`);
  if (!isUtf8(bytes)) return reject(400, 'the body is not UTF-8');
  if (
    bytes.length > bytesParsedWithoutValueCountMax &&
    hasMoreJsonValuesThan(bytes, admissionReviewJsonValuesMax)
  )
    return reject(413, `the body holds more than ${admissionReviewJsonValuesMax} values`);

  const json = parseJson(bytes.toString());
  if (json === undefined) return reject(400, 'the body is not JSON');
  const review = asUnchecked<SentReview>(json);
  const request = readRequest(asUnchecked<SentRequest>(review.request));
  const fault = faultOf(review, request);
  return fault === null ? { ok: true, request } : reject(400, fault, request.uid);
}

/**
 * The uid of a review that cannot be parsed, or the empty string. Go writes fields in the order of the type, so the API server's uid is
 * within the first hundred bytes.
 */
export function findRequestUidInRawBody(body: Buffer): string {
  const match = /"request"\s*:\s*\{\s*"uid"\s*:\s*"([\w.-]{1,128})"/.exec(body.toString('latin1', 0, 1024));
  return match?.[1] ?? '';
}

/** Reads missing and mistyped fields as empty. The result is valid only if `faultOf` accepts it. */
function readRequest(request: Unchecked<SentRequest>): AdmissionRequest {
  const { kind, resource, userInfo, object = null, oldObject = null } = request;
  const uid = asText(request.uid);
  const extra = Object.entries(fieldsOf(userInfo?.extra));
  return {
    // LIMIT: the API server sends a UUID (36 characters). The uid is echoed in the answer, so its length is limited anyway.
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
      // fromEntries defines properties, so that a key such as `__proto__` is only a key.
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

function faultOf(review: Unchecked<SentReview>, request: AdmissionRequest): string | null {
  if (review.apiVersion !== 'admission.k8s.io/v1' || review.kind !== 'AdmissionReview')
    return 'the body is not an AdmissionReview of admission.k8s.io/v1';
  if (!isObject(review.request)) return 'the review has no request';
  if (request.uid === '') return 'the request has no uid';
  const required = requiredObjects.get(request.operation);
  if (required === undefined) return 'the operation is not one of CREATE, UPDATE, DELETE, CONNECT';
  const missing = required.find((key) => !isObject(request[key]));
  if (missing !== undefined) return `the ${request.operation} carries no ${missing}`;
  if (request.kind.kind === '' || request.kind.version === '') return 'the kind is missing';
  return request.resource.resource === '' ? 'the resource is missing' : null;
}
