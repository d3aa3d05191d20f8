/**
 * How long certificates are valid, and how long the steps of a CA rotation wait. Values as short as seconds are allowed, so that a test can
 * run many rotations.
 */
import { formatTimeSpan } from '../core/span.ts';
import type { ValidityPeriod } from './authority.ts';

export interface Lifetimes {
  readonly caValidityMs: number;
  readonly leafValidityMs: number;
  /**
   * How long a new CA must have been in every webhook's `caBundle` before replicas serve a certificate that it signed. API servers load the
   * change in this time.
   */
  readonly publishDwellMs: number;
  /** How long a replaced CA stays in the `caBundle` after every replica was seen serving a certificate of the new CA. */
  readonly retireAfterMs: number;
  /**
   * If the shared serving certificate is this close to its expiry because no leader has renewed it, each replica issues a certificate for
   * itself.
   */
  readonly breakGlassMs: number;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

export const defaultLifetimes: Lifetimes = {
  // LIMIT: a CA is valid for a year, and renewed in its ninth month. The rotation can then be blocked for four months, for example by an
  // unwritable webhook configuration.
  caValidityMs: 365 * dayMs,
  // LIMIT: a serving certificate is valid for a month, which limits the use of a stolen key. It is renewed ten days before its expiry, so a
  // failing renewal can go unnoticed over a holiday.
  leafValidityMs: 30 * dayMs,
  // LIMIT: API servers get this long to load a new `caBundle`. Their watch delivers it within a second, unless the watch is reconnecting.
  publishDwellMs: 30_000,
  retireAfterMs: dayMs,
  // LIMIT: replicas issue their own certificates one day before the shared one expires. By then the leader's renewal has failed for nine
  // days, and a working day is left to investigate.
  breakGlassMs: dayMs,
};

/** A certificate is renewed when this fraction of its lifetime is left. */
const renewFraction = 1 / 3;
/**
 * LIMIT: new certificates are backdated by up to this much, for API servers whose clocks are behind. Only broken clocks have been seen
 * hours off in a cluster. Comparable projects use 2 minutes to an hour.
 */
const backdateMs = hourMs;

/**
 * The timing settings for an externally issued certificate. Replicas never issue an emergency certificate for themselves then, because
 * lockwarden lacks the CA's key.
 */
export function lifetimesForExternalCertificate(publishDwellMs: number): Lifetimes {
  return { ...defaultLifetimes, publishDwellMs, breakGlassMs: 0 };
}

/** Checks that the configured certificate lifetimes and rotation waits fit together. Returns an error message, or null if they do. */
export function whyLifetimesAreInvalid(lifetimes: Lifetimes): string | null {
  const { caValidityMs, leafValidityMs, publishDwellMs, retireAfterMs, breakGlassMs } = lifetimes;
  // LIMIT: a CA's validity and its time as a retired CA are at most fifty years, which keeps every date within the four-digit year of
  // X.509.
  if (Math.max(caValidityMs, retireAfterMs) > 50 * 365 * dayMs)
    return '--ca-validity and --retire-after must be at most 50 years';
  // LIMIT: a serving certificate is valid for at least ten seconds. X.509 times are whole seconds, so rounding would distort a shorter
  // lifetime.
  if (leafValidityMs < 10_000) return '--certificate-validity must be at least 10 seconds';
  if (caValidityMs < leafValidityMs) return '--ca-validity must not be shorter than --certificate-validity';
  if (caValidityMs * renewFraction <= 2 * publishDwellMs)
    return `the last third of --ca-validity must be longer than twice --publish-dwell (${formatTimeSpan(publishDwellMs)})`;
  // INVARIANT: the leader has time to renew the serving certificate, and API servers to load a new CA, before replicas fall back to issuing
  // their own certificates.
  if (leafValidityMs * renewFraction <= publishDwellMs + breakGlassMs)
    return `the last third of --certificate-validity must be longer than --publish-dwell (${formatTimeSpan(publishDwellMs)}) plus a reserve of ${formatTimeSpan(breakGlassMs)}`;
  return null;
}

/** The validity period for a certificate issued now. Its start is backdated, for API servers whose clocks are behind. */
export function backdatedValidityPeriod(nowMs: number, lifetimeMs: number): ValidityPeriod {
  return { notBeforeMs: nowMs - Math.min(backdateMs, lifetimeMs / 2), notAfterMs: nowMs + lifetimeMs };
}

/**
 * The Unix time in milliseconds at which a certificate is due for renewal: when a third of its lifetime is left. The lifetime is capped at
 * the configured `lifetimeMs`, so that backdating does not count.
 */
export function certificateRenewalDueAtMs(
  { notBeforeMs, notAfterMs }: ValidityPeriod,
  lifetimeMs: number,
): number {
  return notAfterMs - Math.min(lifetimeMs, notAfterMs - notBeforeMs) * renewFraction;
}
