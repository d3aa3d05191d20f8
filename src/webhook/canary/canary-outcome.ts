/**
 * Classifies the API server's response to a dry-run theft of the canary (`canary-lease.ts`), and suggests remedies. Pure.
 *
 * SOURCE: test/integration/canary.test.ts gets most of these messages from an API server. Those that need a cluster network come from
 * https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/util/proxy/proxy.go (ResolveEndpoint) and from Go's packages net and
 * net/http. EKS's is that of https://github.com/kyverno/kyverno/issues/10699, and those of tunnels are from
 * https://github.com/cert-manager/cert-manager/issues/6457 and https://github.com/bitnami/charts/issues/15094.
 */
import { KubeError } from '../../kube-client/errors.ts';
import { canaryWebhookName, causeWebhookName } from '../registration/webhook-configuration.ts';
import { canaryWarning } from '../../core/names/canary.ts';
import { reinstallAdvice } from '../../text/print/reinstall.ts';

/** Advice for each reason why an attempt can fail. */
export const canaryRemedies = {
  allowed:
    'the API server let the attempt pass without asking lockwarden, or without its answer in time; if this lasts, look at the ValidatingWebhookConfiguration `lockwarden`',
  untrusted:
    'the API server does not trust the certificate that answers; look at the caBundle of the ValidatingWebhookConfiguration `lockwarden`, and at who else may answer at its address',
  noClientCertificate:
    'the API server sends no client certificate, which --client-ca-file requires; give it one, or leave out that flag',
  noService: 'the Service that is registered does not exist; create it, or register a URL',
  noEndpoints:
    'the Service has no endpoints; look at its selector, and at whether lockwarden’s pods are ready',
  refused:
    'the API server finds nobody listening at the registered address; look at the Service, its port and its endpoints, or at the registered URL, and for a firewall or a NetworkPolicy that rejects the calls',
  timeout:
    'the API server gets no answer in time; look for a NetworkPolicy, a firewall or a security group between the API servers and lockwarden’s port',
  addressNotAllowed:
    'the API server may not call the pods’ addresses, as on EKS with an overlay network of Calico or Cilium; there, install lockwarden with the component `host-network`',
  proxy:
    'a proxy seems to be between the API server and lockwarden; if the API server has HTTPS_PROXY set, add `.svc` and the address range of Services (or the host of the registered URL) to its NO_PROXY',
  tunnel:
    'the API server’s tunnel to the nodes fails; look at its agents, such as the konnectivity pods of kube-system, and for a NetworkPolicy that rejects their calls',
  withdrawn:
    'the leader has withdrawn the webhook because calls timed out, and puts it back within seconds once they arrive; if this lasts, look at the leader’s log',
  callFailed: 'the API server could not call lockwarden',
  judgedWrongly: 'the attempt was answered otherwise than lockwarden must',
  unreachable: 'the API server does not answer lockwarden, so nothing can be proven',
  notPossible:
    'lockwarden cannot make the attempt; its namespace must exist, and it needs get, create, update and delete on the Lease `lockwarden-canary` there',
} as const;

/** Go's words for a failed connection to the proxy of HTTPS_PROXY. */
const proxyNotReached = /": proxyconnect tcp: /u;
/** If a proxy rejects a CONNECT, Go reports only the text of its status. A 503 from the webhook or from Konnectivity has other words. */
const proxyRejects =
  /Post "[^"]*": (?:Service Unavailable|Bad Gateway|Gateway Time-?out|Forbidden|Proxy Authentication Required)$/iu;

/**
 * The cause whose advice fits a failure. A connection to a proxy that fails keeps its own cause, such as `timeout`, because that decides
 * whether the webhook is withdrawn.
 */
export function causeToRepair(cause: string, detail = ''): string {
  return proxyNotReached.test(detail) ? 'proxy' : cause;
}

/** The advice for a cause. An unknown cause, which a newer release has stored, gets a generic text. */
export function canaryRemedyFor(cause: string): string {
  if (cause === 'allowed') return `${canaryRemedies.allowed}, and if it is missing, ${reinstallAdvice()}`;
  return Object.entries(canaryRemedies).find(([known]) => known === cause)?.[1] ?? canaryRemedies.callFailed;
}

/** Why an attempt did not prove that the webhook is called. */
export interface CanaryCheckFailure {
  readonly cause: keyof typeof canaryRemedies;
  /** The message of the request's error. If the theft passed, it is the webhook's warning, or says that there was none. */
  readonly detail: string;
  /** Set if the API server itself is in trouble: its `Retry-After`, and whether it did not answer at all. */
  readonly retryAfterMs?: number;
  readonly isStalled?: boolean;
  readonly isTokenRejected?: true;
}

const asPattern = (name: string): string => name.replaceAll('.', String.raw`\.`);
const entry = asPattern(canaryWebhookName);
const causeEntry = asPattern(causeWebhookName);

/**
 * The canary's two webhooks. The patterns match only the first quoted name in a message, because later ones may be part of arbitrary text
 * from another webhook or policy.
 */
const rejectedByCanary = new RegExp(
  `^[^"]*admission webhook "(?:${entry}|${causeEntry})" denied the request: `,
  'u',
);
const canaryNotCalled = new RegExp(`^[^"]*failed calling webhook "(?:${entry}|${causeEntry})": `, 'u');
const expectedRule = '[lockwarden U15 PrematureTakeover, ';

/** Patterns in the message "failed calling webhook". The first match wins. */
const callFailures: readonly (readonly [RegExp, CanaryCheckFailure['cause']])[] = [
  // TLS errors come first, because they quote names from a certificate, which could match any other pattern.
  [/remote error: tls: certificate required/u, 'noClientCertificate'],
  [/x509: |tls: /u, 'untrusted'],
  [/service "[^"]*" not found/u, 'noService'],
  [/no endpoints available|no service port .* found|endpoints "[^"]*" not found/u, 'noEndpoints'],
  [/Address is not allowed/u, 'addressNotAllowed'],
  [/No agent available|proxy error from \S+ while dialing /u, 'tunnel'],
  [proxyRejects, 'proxy'],
  [/connection refused|no route to host|network is unreachable|no such host/u, 'refused'],
  [/context deadline exceeded|i\/o timeout|Client\.Timeout|TLS handshake timeout/u, 'timeout'],
];

/** The API server itself is in trouble. These say nothing about lockwarden's permissions or namespace. */
const unreachableKinds = ['unreachable', 'timeout', 'throttled', 'server-error', 'too-large', 'malformed'];

/** Whether the error is the webhook's rejection of the theft as an early takeover. */
export function isCanaryRejection(error: unknown): boolean {
  return (
    error instanceof KubeError && rejectedByCanary.test(error.message) && error.message.includes(expectedRule)
  );
}

/** Whether the webhook has warned that it would reject the theft, which proves that it was called. */
export function hasWouldRejectWarning(warnings: readonly string[]): boolean {
  return warnings.includes(canaryWarning);
}

/** Classifies a theft that passed without the expected warning: the webhook has decided wrongly, or has not answered. */
export function failureOfAllowedTheft(warnings: readonly string[]): CanaryCheckFailure {
  const detail = warnings.find((each) => each.startsWith('lockwarden'));
  if (detail !== undefined) return { cause: 'judgedWrongly', detail };
  return { cause: 'allowed', detail: 'the attempt passed without a word' };
}

/** Classifies the error of an attempt. Rethrows anything that is not a KubeError. */
export function canaryFailureOf(error: unknown): CanaryCheckFailure {
  if (!(error instanceof KubeError)) throw error;
  const { kind, message: detail } = error;
  if (rejectedByCanary.test(detail)) return { cause: 'judgedWrongly', detail };
  if (canaryNotCalled.test(detail))
    return { cause: callFailures.find(([pattern]) => pattern.test(detail))?.[1] ?? 'callFailed', detail };
  if (error.status === 401) return { cause: 'notPossible', detail, isTokenRejected: true };
  return { cause: unreachableKinds.includes(kind) ? 'unreachable' : 'notPossible', detail };
}

/** Classifies an error that says that calling lockwarden's webhook failed. Null for any other KubeError. */
export function webhookCallFailureOf(error: unknown): CanaryCheckFailure | null {
  if (!(error instanceof KubeError)) throw error;
  return canaryNotCalled.test(error.message) ? canaryFailureOf(error) : null;
}

/**
 * For each outcome, the method of `Reachability` that records it; null if it says nothing about the way from an API server to the replicas.
 * A doubt counts as `reached`, which keeps protection on.
 */
export const reachByOutcome = {
  proven: 'reached',
  allowed: 'reached',
  withdrawn: 'reached',
  judgedWrongly: 'reached',
  untrusted: 'reached',
  noClientCertificate: 'reached',
  timeout: 'timedOut',
  noService: 'failed',
  noEndpoints: 'failed',
  refused: 'failed',
  addressNotAllowed: 'failed',
  proxy: 'failed',
  tunnel: 'failed',
  callFailed: 'failed',
  unreachable: null,
  notPossible: null,
} as const;

/** Whether a failure shows that the webhook does not work. If the attempt could not even be made, it may still work. */
export function isWebhookFault({ cause }: CanaryCheckFailure): boolean {
  return cause !== 'unreachable' && cause !== 'notPossible';
}
