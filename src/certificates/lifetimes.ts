/** How long certificates are valid, and how long a rotation waits. Seconds are allowed, so that a test can see many rotations. */
import { formatTimeSpan } from '../core/span.ts';
import type { ValidityPeriod } from './authority.ts';

export interface Lifetimes {
  readonly caValidityMs: number;
  readonly leafValidityMs: number;
  /** How long every webhook entry must have had a CA bundle before a leaf may depend on it. */
  readonly publishDwellMs: number;
  /** How long an old CA stays trusted after every replica was seen serving a leaf of the new one. */
  readonly retireAfterMs: number;
  /** If a leaf has less than this left because no leader has renewed it, each replica issues one for itself. */
  readonly breakGlassMs: number;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

export const defaultLifetimes: Lifetimes = {
  // LIMIT: a year, renewed in its ninth month: four months in which a cluster may be unable to write its configuration.
  caValidityMs: 365 * dayMs,
  // LIMIT: a month, renewed in its last ten days. That outlasts a holiday, and limits the use of a stolen key.
  leafValidityMs: 30 * dayMs,
  // LIMIT: API servers get a changed configuration through a watch, within a second unless the watch is reconnecting.
  publishDwellMs: 30_000,
  retireAfterMs: dayMs,
  // LIMIT: by then no leader has been able to write for nine days, and a working day is left to investigate.
  breakGlassMs: dayMs,
};

/** Certificates are renewed when this part of their lifetime is left. */
const renewFraction = 1 / 3;
/** LIMIT: only broken clocks have been seen hours off in a cluster. Comparable projects use 2 minutes to an hour. */
const backdateMs = hourMs;

/** lockwarden cannot replace an external certificate, so there is no break-glass period. */
export function lifetimesForExternalCertificate(publishDwellMs: number): Lifetimes {
  return { ...defaultLifetimes, publishDwellMs, breakGlassMs: 0 };
}

/** An error message if `lifetimes` is invalid; otherwise null. */
export function whyLifetimesAreInvalid(lifetimes: Lifetimes): string | null {
  const { caValidityMs, leafValidityMs, publishDwellMs, retireAfterMs, breakGlassMs } = lifetimes;
  // LIMIT: fifty years keep every date within the four digits of a certificate's year.
  if (Math.max(caValidityMs, retireAfterMs) > 50 * 365 * dayMs)
    return '--ca-validity and --retire-after must be at most 50 years';
  // LIMIT: certificates count in whole seconds, so rounding would dominate a shorter lifetime.
  if (leafValidityMs < 10_000) return '--certificate-validity must be at least 10 seconds';
  if (caValidityMs < leafValidityMs) return '--ca-validity must not be shorter than --certificate-validity';
  if (caValidityMs * renewFraction <= 2 * publishDwellMs)
    return `the last third of --ca-validity must be longer than twice --publish-dwell (${formatTimeSpan(publishDwellMs)})`;
  // INVARIANT: the leader's renewal and the wait for API servers both end before replicas issue their own certificates.
  if (leafValidityMs * renewFraction <= publishDwellMs + breakGlassMs)
    return `the last third of --certificate-validity must be longer than --publish-dwell (${formatTimeSpan(publishDwellMs)}) plus a reserve of ${formatTimeSpan(breakGlassMs)}`;
  return null;
}

/** The validity of a new certificate. It is backdated for API servers whose clocks are behind. */
export function backdatedValidityPeriod(nowMs: number, lifetimeMs: number): ValidityPeriod {
  return { notBeforeMs: nowMs - Math.min(backdateMs, lifetimeMs / 2), notAfterMs: nowMs + lifetimeMs };
}

/** When a certificate is due for renewal. Its lifetime is capped at the configured one, because it is backdated. */
export function certificateRenewalDueAtMs(
  { notBeforeMs, notAfterMs }: ValidityPeriod,
  lifetimeMs: number,
): number {
  return notAfterMs - Math.min(lifetimeMs, notAfterMs - notBeforeMs) * renewFraction;
}
