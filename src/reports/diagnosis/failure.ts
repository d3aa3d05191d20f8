/** Tells from the message and the status of a failed request what kind of failure it was. */
import { lockKindPatterns } from '../../core/kind-names.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';

/**
 * `unavailable`: the API server said that it or etcd is away. `refused`: nothing listened at its address. `noAnswer`: a timeout or a broken
 * connection, which the API server, a webhook or the network may cause. `limiter`: the client's rate limiter did not send the request.
 * `certificate`: the client does not trust the API server. `brokenRecord`: it cannot parse the lock.
 * `invalid`: the API server or the client rejects the lock's name or settings. `conflict`: somebody else wrote the lock first. `other`: it is not understood.
 */
export type LockRequestErrorKind = DiagnosisFactOfKind<'failed'>['error'];

const admitter =
  /(?:admission webhook|failed calling webhook) \\{0,7}"{1,2}([^"\\]+)|ValidatingAdmissionPolicy '([^']+)'/;

/** The reasons with which lockwarden rejects a candidate that comes too early. They show a healthy lock, not a blocked one. */
export const holderProtectingRejectionReasons: readonly string[] = [
  'PrematureTakeover',
  'PrematureRecreation',
  'ForeignRelease',
  'ForeignRenewal',
];
const protectsHolder = new RegExp(holderProtectingRejectionReasons.join('|'));

/** Matches the errors that show that no connection to the API server was made. */
export const connectFailureMessagePattern =
  /dial tcp|no route to host|network is unreachable|no such host|UnknownHost|connect timed out|ConnectTimeout|NewConnectionError|dns error/i;

/** The first match wins. The errors of a webhook and of etcd quote their own connection errors, so they come first. */
const patterns: readonly (readonly [LockRequestErrorKind | null, RegExp])[] = [
  [null, protectsHolder],
  ['admission', admitter],
  // This is no throttling. client-go reports it for a request whose time an earlier, hanging one has used up.
  ['noAnswer', /rate limiter Wait returned an error: context deadline/],
  ['limiter', /rate: Wait\(n=\d+\) would exceed|client-side throttling/],
  [
    'unavailable',
    /etcdserver: |rpc error: code = |etcd cluster is unavailable|storage is \(re\)initializing/,
  ],
  [
    'unavailable',
    /apiserver (?:is shutting down|not ready)|currently unable to handle the request|Service Unavailable|Bad Gateway/,
  ],
  ['throttled', /too many requests/i],
  ['certificate', /x509: |tls: (?:failed to verify|bad certificate|expired certificate|unknown certificate)/],
  [
    'certificate',
    /PKIX path|CERTIFICATE_VERIFY_FAILED|certificate verify failed|invalid peer certificate|SSLPeerUnverified/,
  ],
  ['noNamespace', /namespaces \\{0,7}"{1,2}[^"\\]{1,63}\\{0,7}"{1,2} not found/],
  [
    'noNamespace',
    /because it is being terminated|an empty namespace may not be set|unable to find leader election namespace/,
  ],
  // A client that updates without a version or with an old uid succeeds after its next read.
  ['invalid', /is invalid: (?!\[?metadata\.(?:resourceVersion|uid))|invalid resource name/],
  [
    'invalid',
    /(?:leaseDuration|renewDeadline) must be greater than|Lock identity is empty|lock is removed, migrate|LeaderElectionID must be/,
  ],
  // These errors come from Go's encoding/json. One that quotes `<` is about a proxy's HTML page, and not about the lock record.
  [
    'brokenRecord',
    /invalid character '[^<]{1,6}' |cannot unmarshal \w+ into Go .{0,20}(?:LeaderElectionRecord|resourcelock)|parsing time .{0,80} as /,
  ],
  // After a read that failed, client-go has forgotten the name for its next release or update.
  ['invalid', /^(?!.*(?:release|update) l(?:ock|ease)).*resource name may not be empty/i],
  ['admission', /exceeded quota/],
  ['other', /is forbidden: (?!User)/],
  ['unauthorized', /\bUnauthorized\b|provide credentials/],
  ['forbidden', /is forbidden: User|\bForbidden\b|no permission to lease|ERROR: Permission denied/i],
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
  // A name server or a proxy has rejected, so the API server was not even asked.
  ['noAnswer', /\blookup \S{1,253} on |proxyconnect/],
  ['refused', /connection refused|ECONNREFUSED|actively refused/i],
  [
    'noAnswer',
    /deadline (?:exceeded|has elapsed)|time(?:d ?)?out(?!=|Seconds)|time allotted|connection (?:reset|lost|closed)/i,
  ],
  ['noAnswer', /\bEOF\b|GOAWAY|broken pipe|closed network connection|request canceled/],
  // The words of Patroni and Python's HTTP client.
  [
    'noAnswer',
    /Exceeded retry deadline|Connection (?:broken|aborted)|RemoteDisconnected|Max retries exceeded|No more API server nodes/,
  ],
  ['noAnswer', connectFailureMessagePattern],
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
 * The kind of failure in an error message; null if lockwarden has rightly protected the holder. Clients that log no message often log the
 * HTTP status.
 */
export function classifyLockRequestError(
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

/** Whether a request that fails like this goes on failing until somebody repairs it. */
export function isPermanentError(kind: LockRequestErrorKind | null): boolean {
  return (
    kind !== null &&
    ['forbidden', 'admission', 'certificate', 'noNamespace', 'noLock', 'brokenRecord', 'invalid'].includes(
      kind,
    )
  );
}

/** Whether lockwarden has rejected a pod because another one leads under its identity. SOURCE: core/second-pod.ts */
export function wasRejectedForDuplicateIdentity({ message }: DiagnosisFactOfKind<'failed'>): boolean {
  return message.includes('two pods go by one identity');
}

/** Whether the same request may succeed a little later. An API server in trouble also fails to look up tokens and to call webhooks. */
export function isTransientFailure({ error, message }: DiagnosisFactOfKind<'failed'>): boolean {
  if (error === 'admission') return message.includes('failed calling webhook');
  return !isPermanentError(error) && error !== 'other' && error !== 'conflict';
}

/** `the webhook NAME` or `the admission policy NAME`; null if the message names neither. */
export function webhookOrPolicyNamedInError(message: string): string | null {
  const [, webhook, policy] = admitter.exec(message) ?? [];
  if (webhook !== undefined) return `the webhook ${webhook}`;
  return policy === undefined ? null : `the admission policy ${policy}`;
}
