/**
 * Computes the next spec of the heartbeat Lease, which replicas renew after each proof that the API server calls the webhook, and whose
 * expiry activates the stand-in. Pure.
 *
 * All times are the API server's. Otherwise a replica whose clock is an hour fast would keep the stand-in inactive for an hour after it
 * died.
 */
import type { LeaseRecord } from '../../election/record.ts';
import { parseTimestampMs, formatMicroTime } from '../../core/locks/recorded-time.ts';

/** The Lease that replicas renew while the API server calls the webhook. The stand-in becomes active when it expires. */
export const heartbeatLeaseName = 'lockwarden-guard';

/**
 * A reason to renew the heartbeat Lease: the replica `by` has proven with a dry run that the API server called the webhook at `atMs` or
 * later.
 */
export interface HeartbeatRenewal {
  readonly by: string;
  /**
   * A lower bound on when the API server called the webhook for the successful dry-run test, in Unix milliseconds by that server's clock.
   */
  readonly atMs: number;
}

/**
 * A period in which the stand-in was active, because lockwarden's heartbeat Lease was expired or released. Times are Unix milliseconds by
 * the API server's clock.
 */
export interface WebhookOutage {
  readonly sinceMs: number;
  readonly untilMs: number;
  /** Whether the outage began with a release of the heartbeat Lease, as at the last replica's shutdown, and not with its expiry. */
  readonly wasGraceful: boolean;
}

/**
 * The duration of the heartbeat Lease: how long the stand-in stays inactive after a successful dry-run test of the webhook. LIMIT: it spans
 * three intervals between tests, so one late and one lost test do not activate the stand-in.
 */
export const heartbeatLeaseDurationSeconds = 10;
/**
 * LIMIT: how old the heartbeat Lease must be before its holder renews it, and before another replica does. Each replica tests the webhook
 * every three seconds, so the holder renews after each test, and the others only if it has missed one. Several replicas thus write no more
 * than one would. At worst, another takes over after its second test, seven seconds after the last renewal.
 */
const ownRenewalMs = 2_500;
const othersRenewalMs = 4_000;
/**
 * The stand-in ignores a heartbeat Lease whose renew time is further than this in the future.
 * SOURCE: `aheadMax` in src/features/stand-in/expressions.ts
 */
const aheadMaxMs = 10_000;

/** The spec of a heartbeat Lease that no replica has renewed yet. It has no holder, so the stand-in is active. */
export const neverRenewedHeartbeatRecord: LeaseRecord = {
  holder: '',
  durationSeconds: heartbeatLeaseDurationSeconds,
  acquireTime: '',
  renewTime: '',
  transitions: 0,
};

/**
 * The spec that renews the heartbeat Lease `stored` (null if it does not exist); null if no write is due yet.
 *
 * INVARIANT: the renew time never moves back, unless it is in the future because the API server's clock was set back. Such a time would
 * keep the stand-in active until the clock catches up.
 *
 * @param nowMs an upper bound on the API server's time
 */
export function renewedHeartbeatRecord(
  stored: LeaseRecord | null,
  renewal: HeartbeatRenewal,
  nowMs: number,
): LeaseRecord | null {
  return stored === null || isDue(stored, renewal, nowMs) ? claimed(stored, renewal) : null;
}

/**
 * The spec of the heartbeat Lease with this replica as its holder. As in an election, a renewal keeps the acquire time, and a takeover
 * increments `transitions`.
 */
function claimed(stored: LeaseRecord | null, { by, atMs }: HeartbeatRenewal): LeaseRecord {
  const now = formatMicroTime(atMs);
  const claim = { ...neverRenewedHeartbeatRecord, holder: by, acquireTime: now, renewTime: now };
  if (stored === null) return claim;
  const { holder, acquireTime, transitions } = stored;
  return holder === by ? { ...claim, acquireTime, transitions } : { ...claim, transitions: transitions + 1 };
}

function isDue(stored: LeaseRecord, { by, atMs }: HeartbeatRenewal, nowMs: number): boolean {
  const renewedMs = parseTimestampMs(stored.renewTime);
  if (renewedMs === null || renewedMs > nowMs + aheadMaxMs) return true;
  const isHeld = stored.holder !== '' && stored.durationSeconds === heartbeatLeaseDurationSeconds;
  if (!isHeld) return atMs > renewedMs;
  return atMs - renewedMs >= (stored.holder === by ? ownRenewalMs : othersRenewalMs);
}

/**
 * The spec that releases the heartbeat Lease, and so activates the stand-in: no holder, and the time of the release as renew time. Null if
 * the Lease is already released. The duration stays, so the spec differs from a renewal only in its holder.
 */
export function releasedHeartbeatRecord(stored: LeaseRecord | null, atMs: number): LeaseRecord | null {
  if (stored?.holder === '') return null;
  const record = stored ?? neverRenewedHeartbeatRecord;
  const renewTime =
    record.renewTime === '' ? '' : formatMicroTime(Math.max(atMs, parseTimestampMs(record.renewTime) ?? 0));
  return { ...record, holder: '', renewTime };
}

/** The spec for recreating a deleted heartbeat Lease: the last known one, renewed if the webhook was proven to work since. */
export function recreatedHeartbeatRecord(
  last: LeaseRecord | null,
  proof: HeartbeatRenewal | null,
): LeaseRecord {
  if (proof === null || proof.atMs <= (parseTimestampMs(last?.renewTime ?? '') ?? -Infinity))
    return last ?? neverRenewedHeartbeatRecord;
  return claimed(last, proof);
}

/** The period before this renewal of the heartbeat Lease in which the stand-in was active; null if none is known. */
export function outageBeforeHeartbeatRenewal(
  stored: LeaseRecord | null,
  { atMs }: HeartbeatRenewal,
): WebhookOutage | null {
  const renewedMs = stored === null ? null : parseTimestampMs(stored.renewTime);
  if (stored === null || renewedMs === null) return null;
  const wasGraceful = stored.holder === '';
  const sinceMs = wasGraceful ? renewedMs : renewedMs + stored.durationSeconds * 1000;
  return sinceMs < atMs ? { sinceMs, untilMs: atMs, wasGraceful } : null;
}

/** Whether the heartbeat Lease is held, and recent enough to keep the stand-in inactive. */
export function isHeartbeatLeaseUnexpired(heartbeat: LeaseRecord | null, nowMs: number): boolean {
  const renewedMs =
    heartbeat === null || heartbeat.holder === '' ? null : parseTimestampMs(heartbeat.renewTime);
  return renewedMs !== null && Math.abs(nowMs - renewedMs) <= heartbeatLeaseDurationSeconds * 1_000;
}
