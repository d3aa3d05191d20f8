/** Classifies a failed request for a lock by its error message and HTTP status. */
import { lockKindPatterns } from '../../../core/names/kind-names.ts';
import { reasonsWith } from '../../../core/reasons.ts';
import { printable } from '../../../text/print/text.ts';
import { unansweredTheftPattern } from '../../../webhook/registration/webhook-configuration.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';
import { evidenceLengthMax } from '../../../symptoms/loss.ts';

/**
 * Why a request for a lock failed. The less obvious kinds:
 * - `unavailable`: the API server answered that it or etcd is unavailable.
 * - `refused`: nothing listened at the API server's address.
 * - `noAnswer`: a timeout or a broken connection, which the API server, a webhook or the network may cause.
 * - `limiter`: the client's rate limiter did not send the request.
 * - `certificate`: the client does not trust the API server.
 * - `brokenRecord`: the client cannot parse the lock.
 * - `invalid`: the API server or the client rejects the lock's name or settings.
 * - `conflict`: somebody else wrote the lock first.
 */
export type LockRequestErrorKind = DiagnosisFactOfKind<'failed'>['error'];

/** Captures the name of the webhook or admission policy that an error blames. */
const admitter =
  /(?:admission webhook|failed calling webhook) \\{0,7}"{1,2}([^"\\]+)|ValidatingAdmissionPolicy '([^']+)'/;

/** These rejections by lockwarden protect a healthy holder, so they do not count as failures. */
export const protectiveReasons: readonly string[] = reasonsWith('protectsHolder');
const protectsHolder = new RegExp(protectiveReasons.join('|'));

export const connectFailurePattern =
  /dial tcp|no route to host|network is unreachable|no such host|UnknownHost|connect timed out|ConnectTimeout|NewConnectionError|dns error/i;

/**
 * The kind of error for each message; null for one that is no failure. The first match wins. Errors of webhooks and etcd come first,
 * because they quote connection errors of their own.
 */
const patterns: readonly (readonly [LockRequestErrorKind | null, RegExp])[] = [
  [null, protectsHolder],
  [null, unansweredTheftPattern],
  ['admission', admitter],
  // A timeout, not throttling: client-go reports this when an earlier request hung and used up the deadline.
  ['noAnswer', /rate limiter Wait returned an error: context deadline/],
  ['limiter', /rate: Wait\(n=\d+\) would exceed|client-side throttling/],
  [
    'unavailable',
    /etcdserver: |rpc error: code = |etcd cluster is unavailable|storage is \(re\)initializing/,
  ],
  [
    'unavailable',
    /apiserver (?:is shutting down|not ready)|currently unable to handle the request|Service Unavailable|Bad Gateway|API server failed \(status 50[23]/,
  ],
  ['throttled', /too many requests|asks for fewer requests/i],
  ['certificate', /x509: |tls: (?:failed to verify|bad certificate|expired certificate|unknown certificate)/],
  [
    'certificate',
    /PKIX path|CERTIFICATE_VERIFY_FAILED|certificate verify failed|invalid peer certificate|SSLPeerUnverified|server’s certificate (?:has|is) /,
  ],
  ['noNamespace', /namespaces \\{0,7}"{1,2}[^"\\]{1,63}\\{0,7}"{1,2} not found/],
  [
    'noNamespace',
    /because it is being terminated|an empty namespace may not be set|unable to find leader election namespace/,
  ],
  // After an invalid resourceVersion or uid, the client succeeds with its next read.
  ['invalid', /is invalid: (?!\[?metadata\.(?:resourceVersion|uid))|invalid resource name/],
  [
    'invalid',
    /(?:leaseDuration|renewDeadline) must be greater than|Lock identity is empty|lock is removed, migrate|LeaderElectionID must be/,
  ],
  // Errors of Go's encoding/json. One that quotes `<` is about a proxy's HTML page.
  [
    'brokenRecord',
    /invalid character '[^<]{1,6}' |cannot unmarshal \w+ into Go .{0,20}(?:LeaderElectionRecord|resourcelock)|parsing time .{0,80} as /,
  ],
  // In a release or an update this is no misconfiguration, because client-go forgets the lock's name after a failed read.
  ['invalid', /^(?!.*(?:release|update) l(?:ock|ease)).*resource name may not be empty/i],
  ['admission', /exceeded quota/],
  ['other', /is forbidden: (?!User)/],
  ['unauthorized', /\bUnauthorized\b|provide credentials|not accept the credentials/],
  ['forbidden', /is forbidden: User|\bForbidden\b|no permission to lease|ERROR: Permission denied/i],
  ['forbidden', /` may not \w+ /],
  [
    'noLock',
    new RegExp(
      String.raw`(?:${lockKindPatterns.qualified}) \S{1,270} not found|UID in precondition|Lease lock was deleted`,
    ),
  ],
  [
    'conflict',
    /object has been modified|already exists|\bConflict\b|Concurrent update|Lease lock changed holder/,
  ],
  // Failures of DNS or a proxy must match before "connection refused": the request never reached the API server's address.
  ['noAnswer', /\blookup \S{1,253} on |proxyconnect/],
  ['refused', /connection refused|ECONNREFUSED|actively refused|nothing listens there/i],
  [
    'noAnswer',
    /deadline (?:exceeded|has elapsed)|time(?:d ?)?out(?!=|Seconds)|time allotted|connection (?:reset|lost|closed)/i,
  ],
  ['noAnswer', /\bEOF\b|GOAWAY|broken pipe|closed network connection|request canceled/],
  ['noAnswer', /API server did not answer|` cannot be reached/],
  // As Patroni and Python's HTTP client log them.
  [
    'noAnswer',
    /Exceeded retry deadline|Connection (?:broken|aborted)|RemoteDisconnected|Max retries exceeded|No more API server nodes/,
  ],
  ['noAnswer', connectFailurePattern],
];

const byStatus: Readonly<Partial<Record<number, LockRequestErrorKind>>> = {
  401: 'unauthorized',
  403: 'forbidden',
  409: 'conflict',
  429: 'throttled',
  503: 'unavailable',
  504: 'noAnswer',
};

/**
 * Tells the kind of a request's error. Null if lockwarden rightly protected the holder. If the message is not recognised, the HTTP status
 * decides, because some clients log only that.
 */
export function classifyRequestError(
  message: string,
  status = statusIn(message),
): LockRequestErrorKind | null {
  const match = patterns.find(([, pattern]) => pattern.test(message));
  return match === undefined ? (byStatus[status] ?? 'other') : match[0];
}

function statusIn(message: string): number {
  return Number(
    /(?:\b(?:code|status|HTTP|received)[=: ]{1,2}|Exception: \()([45]\d\d)\b/i.exec(message)?.[1] ?? 0,
  );
}

/** Whether requests keep failing until somebody repairs the cause, such as a missing permission. */
export function isPermanentError(kind: LockRequestErrorKind | null): boolean {
  return (
    kind !== null &&
    ['forbidden', 'admission', 'certificate', 'noNamespace', 'noLock', 'brokenRecord', 'invalid'].includes(
      kind,
    )
  );
}

/** Shortens an error, but keeps the rule that a rejection by lockwarden names at its end. */
export function shortenedError(error: string): string {
  const [rule = ''] = /\[lockwarden \w{1,3} \w{1,40}/.exec(error) ?? [];
  const shown = printable(error, evidenceLengthMax);
  return shown.includes(rule) ? shown : `${printable(error, evidenceLengthMax - rule.length - 1)}${rule}]`;
}

/** The rule by which lockwarden rejected the request, or empty. A client's log has only the message. */
export function rejectingRuleOf({ reason, message }: DiagnosisFactOfKind<'failed'>): string {
  return reason ?? /\[lockwarden (?:\w{1,3} )?(\w{1,40})/.exec(message)?.[1] ?? '';
}

/** Whether lockwarden rejected the request because another pod leads under the same identity. */
export function isSecondPodRejection(failure: DiagnosisFactOfKind<'failed'>): boolean {
  return rejectingRuleOf(failure) === 'DuplicateIdentity';
}

/**
 * Whether a failure may pass by itself, as a timeout does. A 401 and a failed webhook call count as transient, because an API server in
 * trouble also fails to look up tokens and to call webhooks.
 */
export function isTransientFailure({ error, message }: DiagnosisFactOfKind<'failed'>): boolean {
  if (error === 'admission') return message.includes('failed calling webhook');
  return !isPermanentError(error) && error !== 'other' && error !== 'conflict';
}

/** Whether a webhook or an admission policy denied the request. The API server writes that word right after a quoted name. */
export function isDenial({ reason, message }: DiagnosisFactOfKind<'failed'>): boolean {
  return reason !== undefined || /["'] denied\b/.test(message);
}

export interface Admitter {
  readonly kind: 'webhook' | 'admission policy';
  readonly name: string;
}

/** Whom an error or a log line blames; null if it names nobody. Only lockwarden's own records have a `reason`. */
export function admitterOf(witness: DiagnosisFactOfKind<'failed' | 'sign'>): Admitter | null {
  if (witness.kind === 'failed' && witness.reason !== undefined)
    return { kind: 'webhook', name: 'lockwarden' };
  return admitterNamedIn(witness.message);
}

export function admitterNamedIn(message: string): Admitter | null {
  const [, webhook, policy] = admitter.exec(message) ?? [];
  if (webhook !== undefined) return { kind: 'webhook', name: webhook };
  return policy === undefined ? null : { kind: 'admission policy', name: policy };
}

export function describeAdmitter({ kind, name }: Admitter): string {
  return `the ${kind} ${name}`;
}
