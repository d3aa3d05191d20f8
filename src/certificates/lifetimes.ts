/**
 * How long certificates are valid, and how long a rotation waits. These may be as short as seconds, so that tests can run many rotations.
 */
import { formatTimeSpan } from '../core/time/span.ts';
import type { ValidityPeriod } from './authority.ts';

export interface CertificateLifetimes {
  readonly caValidityMs: number;
  readonly leafValidityMs: number;
  /** How long a new CA must have been in every `caBundle` before replicas serve a leaf that depends on it. */
  readonly publishDwellMs: number;
  /** How long a replaced CA stays in the `caBundle` after every replica was seen serving a leaf of the new one. */
  readonly retireAfterMs: number;
  /** If no leader has renewed the leaf by this long before its expiry, each replica issues its own. */
  readonly selfIssueBeforeMs: number;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

export const defaultLifetimes: CertificateLifetimes = {
  // LIMIT: a CA is renewed in its ninth month, which leaves four months in which the webhook configuration may be unwritable.
  caValidityMs: 365 * dayMs,
  // LIMIT: a short life limits the use of a stolen key. Renewal is due ten days before the expiry, which outlasts a holiday.
  leafValidityMs: 30 * dayMs,
  // LIMIT: API servers get a new `caBundle` through a watch, within a second unless the watch is reconnecting.
  publishDwellMs: 30_000,
  retireAfterMs: dayMs,
  // LIMIT: by then the leader has failed to renew the leaf for nine days, and a day is left to investigate.
  selfIssueBeforeMs: dayMs,
};

/** A certificate is renewed when this fraction of its lifetime is left. */
const renewFraction = 1 / 3;
/**
 * LIMIT: for API servers whose clocks are behind. Only broken clocks have been seen hours off in a cluster. Comparable projects use 2
 * minutes to an hour.
 */
const backdateMs = hourMs;

/** The lifetimes for an external certificate. Replicas lack the key of an external CA, so they cannot issue their own leaves. */
export function externalLifetimes(publishDwellMs: number): CertificateLifetimes {
  return { ...defaultLifetimes, publishDwellMs, selfIssueBeforeMs: 0 };
}

/** Says why the lifetimes do not fit together, in terms of their flags. Null if they do. */
export function lifetimesProblem(lifetimes: CertificateLifetimes): string | null {
  const { caValidityMs, leafValidityMs, publishDwellMs, retireAfterMs, selfIssueBeforeMs } = lifetimes;
  // LIMIT: fifty years keep every date within the four-digit year of X.509.
  if (Math.max(caValidityMs, retireAfterMs) > 50 * 365 * dayMs)
    return '--ca-validity and --retire-after must be at most 50 years';
  // LIMIT: X.509 times are whole seconds, so rounding would distort a shorter lifetime.
  if (leafValidityMs < 10_000) return '--certificate-validity must be at least 10 seconds';
  if (caValidityMs < leafValidityMs) return '--ca-validity must not be shorter than --certificate-validity';
  if (caValidityMs * renewFraction <= 2 * publishDwellMs)
    return `the last third of --ca-validity must be longer than twice --publish-dwell (${formatTimeSpan(publishDwellMs)})`;
  // INVARIANT: the leader has time to renew the leaf, and API servers to load a new CA, before replicas issue their own leaves.
  if (leafValidityMs * renewFraction <= publishDwellMs + selfIssueBeforeMs)
    return `the last third of --certificate-validity must be longer than --publish-dwell (${formatTimeSpan(publishDwellMs)}) plus a reserve of ${formatTimeSpan(selfIssueBeforeMs)}`;
  return null;
}

/** A validity that ends `lifetimeMs` from now, and begins in the past, for API servers whose clocks are behind. */
export function backdatedValidity(nowMs: number, lifetimeMs: number): ValidityPeriod {
  return { notBeforeMs: nowMs - Math.min(backdateMs, lifetimeMs / 2), notAfterMs: nowMs + lifetimeMs };
}

/** When a certificate is due for renewal. The lifetime is capped at the configured `lifetimeMs`, so that backdating does not count. */
export function renewalDueAtMs({ notBeforeMs, notAfterMs }: ValidityPeriod, lifetimeMs: number): number {
  return notAfterMs - Math.min(lifetimeMs, notAfterMs - notBeforeMs) * renewFraction;
}
