/**
 * Builds all AdmissionReview responses. The webhook only validates, so no response has a patch.
 * SOURCE: https://github.com/kubernetes/api/blob/v0.36.3/admission/v1/types.go (AdmissionResponse)
 */
import { printable } from '../../text/print/text.ts';

/** The body of a response to the API server. `uid` is empty only when the request's is unknown. */
export interface AdmissionReviewResponse {
  readonly apiVersion: 'admission.k8s.io/v1';
  readonly kind: 'AdmissionReview';
  readonly response: ResponseNotes & {
    readonly uid: string;
    readonly allowed: boolean;
    readonly status?: ResponseStatus;
  };
}

/** A metav1.Status, which the API server passes on to the client. */
interface ResponseStatus {
  readonly status: 'Failure';
  readonly message: string;
  readonly reason: string;
  readonly code: number;
}

/**
 * The optional extras of a response. Warnings reach the client. Audit annotations are logged as `<webhook name>/<key>`, so their keys must
 * be qualified names without a slash.
 */
interface ResponseNotes {
  readonly warnings?: readonly string[];
  readonly auditAnnotations?: Readonly<Record<string, string>>;
}

/** LIMIT: a message must fit into the note of the Event that repeats it. */
const messageMaxLength = 1024;
/**
 * LIMIT: the total length of the warnings in one admission response. The API server cuts each warning to 256 characters once those of all
 * webhooks exceed 4,096, so lockwarden uses only half of that. A warning with control characters is silently dropped.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/endpoints/filters/warning.go (AddWarning)
 */
const warningsMaxLength = 2048;

export function allowedResponse(uid: string, notes?: ResponseNotes): AdmissionReviewResponse {
  return review({ uid, allowed: true, ...(notes && notesOf(notes)) });
}

/**
 * Rejects a write with the code 403. The code is never 409, because kubert and client-go take a conflict for a lost race and try again at
 * once, for ever.
 */
export function rejectedResponse(
  uid: string,
  rejection: ResponseNotes & { readonly message: string },
): AdmissionReviewResponse {
  return review({ uid, allowed: false, status: failure(403, rejection.message), ...notesOf(rejection) });
}

/** Rejects a request that is malformed or too large. `code` is an HTTP status of 400 or above. */
export function errorResponse(uid: string, code: number, message: string): AdmissionReviewResponse {
  return review({ uid, allowed: false, status: failure(code, message) });
}

/**
 * Allows a write that could not be checked, with a warning, because a broken webhook must not block the cluster. If a policy asks to reject
 * such writes, `unchecked.ts` does so.
 */
export function uncheckedResponse(uid: string, why: string): AdmissionReviewResponse {
  return allowedResponse(uid, {
    warnings: [`lockwarden could not check this write, and let it pass: ${why} [CouldNotJudge]`],
    auditAnnotations: { reason: 'CouldNotJudge' },
  });
}

/** Reduces an answer to its verdict and the name of its rule, for a caller that may not learn of holders and policies. */
export function bareResponse({ response }: AdmissionReviewResponse): AdmissionReviewResponse {
  if (response.allowed) return allowedResponse(response.uid);
  const { clause, reason = 'CouldNotJudge' } = response.auditAnnotations ?? {};
  const rule = clause === undefined ? reason : `${clause} ${reason}`;
  return rejectedResponse(response.uid, {
    message: `the write breaks a rule of leader election; [lockwarden ${rule}, policy not shown]`,
  });
}

function review(response: AdmissionReviewResponse['response']): AdmissionReviewResponse {
  return { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response };
}

/** SOURCE: https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/apis/meta/v1/types.go (StatusReason) */
const statusReasons: Readonly<Record<number, string>> = {
  400: 'BadRequest',
  403: 'Forbidden',
  404: 'NotFound',
  405: 'MethodNotAllowed',
  408: 'Timeout',
  413: 'RequestEntityTooLarge',
  415: 'UnsupportedMediaType',
  429: 'TooManyRequests',
  503: 'ServiceUnavailable',
};

function failure(code: number, message: string): ResponseStatus {
  const reason = statusReasons[code] ?? (code < 500 ? 'BadRequest' : 'InternalError');
  return { status: 'Failure', message: printable(message, messageMaxLength), reason, code };
}

function notesOf({ warnings = [], auditAnnotations = {} }: ResponseNotes): ResponseNotes {
  const kept = boundWarnings(warnings);
  const annotations = Object.fromEntries(
    Object.entries(auditAnnotations).map(([key, value]) => [key, printable(value, messageMaxLength)]),
  );
  return {
    ...(kept.length > 0 && { warnings: kept }),
    ...(Object.keys(annotations).length > 0 && { auditAnnotations: annotations }),
  };
}

function boundWarnings(warnings: readonly string[]): readonly string[] {
  const kept: string[] = [];
  let room = warningsMaxLength;
  for (const warning of warnings) {
    const shown = printable(warning, messageMaxLength);
    if (shown === '' || kept.includes(shown)) continue;
    if (shown.length > room) break;
    kept.push(shown);
    room -= shown.length;
  }
  return kept;
}
