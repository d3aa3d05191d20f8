/** Tells from the message and the status of a failed request what kind of failure it was. */
import type { FactOf } from './evidence.ts';

/**
 * `unavailable`: the API server said that it or etcd is away. `refused`: nothing listened at its address. `noAnswer`: a timeout or a broken
 * connection, which the API server, a webhook or the network may cause. `limiter`: the client's rate limiter did not send the request.
 */
export type ErrorKind = FactOf<'failed'>['error'];

const admitter =
  /(?:admission webhook|failed calling webhook) \\*"([^"\\]+)|ValidatingAdmissionPolicy '([^']+)'/;

/** lockwarden's answer to a candidate that comes too early. It shows a healthy lock, not a blocked one. */
const protectsHolder = /PrematureTakeover|PrematureRecreation|ForeignRelease|ForeignRenewal/;

/** The first match wins. The error of a webhook quotes the webhook's own connection error, so it comes first. */
const patterns: readonly (readonly [ErrorKind | null, RegExp])[] = [
  [null, protectsHolder],
  ['admission', admitter],
  // This is no throttling. client-go reports it for a request whose time an earlier, hanging one has used up.
  ['noAnswer', /rate limiter Wait returned an error: context deadline/],
  ['limiter', /rate: Wait\(n=\d+\) would exceed|client-side throttling/],
  [
    'unavailable',
    /etcdserver: |rpc error: code = Unavailable|apiserver is shutting down|apiserver not ready/,
  ],
  ['unavailable', /currently unable to handle the request|Service Unavailable/],
  ['throttled', /too many requests/i],
  [null, /because it is being terminated|exceeded quota/],
  ['forbidden', /is forbidden: User|\bUnauthorized\b|provide credentials|\bas Forbidden\b/],
  ['refused', /connection refused/i],
  ['noAnswer', /deadline exceeded|time(?:d )?out|time allotted|connection (?:reset|lost)|\bEOF\b/i],
  ['noAnswer', /no route to host|network is unreachable/],
];

const byStatus: Readonly<Partial<Record<number, ErrorKind>>> = {
  401: 'forbidden',
  403: 'forbidden',
  429: 'throttled',
  503: 'unavailable',
  504: 'noAnswer',
};

/** Null for a failure that is part of a normal election, such as a conflict, and for one that is not understood. */
export function errorKindOf(message: string, status = 0): ErrorKind | null {
  const match = patterns.find(([, pattern]) => pattern.test(message));
  return match === undefined ? (byStatus[status] ?? null) : match[0];
}

/** `the webhook NAME` or `the admission policy NAME`; null if the message names neither. */
export function admitterIn(message: string): string | null {
  const [, webhook, policy] = admitter.exec(message) ?? [];
  if (webhook !== undefined) return `the webhook ${webhook}`;
  return policy === undefined ? null : `the admission policy ${policy}`;
}
