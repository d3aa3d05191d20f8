/**
 * Computes the next spec of the heartbeat, the Lease that keeps the stand-in asleep (`heartbeat.ts` explains both). Pure.
 *
 * All times are Unix milliseconds by the API server's clock. Otherwise a replica whose clock is an hour fast would keep the stand-in asleep
 * for an hour after it died.
 */
import type { LeaseRecord } from '../../election/record.ts';
import { parseTimestampMs, formatMicroTime } from '../../core/locks/recorded-time.ts';

export const heartbeatLeaseName = 'lockwarden-guard';

/** A proof by the replica `by` that the API server called the webhook at `atMs` or later. */
export interface HeartbeatRenewal {
  readonly by: string;
  readonly atMs: number;
}

/** A period in which the stand-in was awake, because the heartbeat was expired or released. */
export interface WebhookOutage {
  readonly sinceMs: number;
  readonly untilMs: number;
  /** Whether it began with a release, as at the last replica's shutdown, and not with an expiry. */
  readonly wasGraceful: boolean;
}

/** LIMIT: this spans three intervals between probes, so one late and one lost probe do not wake the stand-in. */
export const heartbeatDurationSeconds = 10;
/**
 * LIMIT: how old the heartbeat must be before its holder renews it, and before another replica does. Probes come every three seconds, so
 * the holder renews after each, and the others only if it has missed one. Several replicas thus write no more than one would. At worst,
 * another takes over after its second probe, seven seconds after the last renewal.
 */
const ownRenewalMs = 2_500;
const othersRenewalMs = 4_000;
/**
 * The stand-in ignores a heartbeat that is further than this in the future.
 * SOURCE: `aheadMax` in src/features/stand-in/expressions.ts
 */
const aheadMaxMs = 10_000;

/** A heartbeat that was never renewed. It has no holder, so the stand-in is awake. */
export const emptyHeartbeat: LeaseRecord = {
  holder: '',
  durationSeconds: heartbeatDurationSeconds,
  acquireTime: '',
  renewTime: '',
  transitions: 0,
};

/**
 * The heartbeat after a renewal, or null if no write is due yet. `stored` is null if the Lease does not exist, and `nowMs` is an upper
 * bound.
 *
 * INVARIANT: the renew time never moves back, unless it is in the future because the API server's clock was set back. Such a time would
 * keep the stand-in awake until the clock catches up.
 */
export function renewedHeartbeat(
  stored: LeaseRecord | null,
  renewal: HeartbeatRenewal,
  nowMs: number,
): LeaseRecord | null {
  return stored === null || isDue(stored, renewal, nowMs) ? claimed(stored, renewal) : null;
}

/**
 * The heartbeat as the renewing replica holds it. As in an election, a renewal keeps the acquire time, and a takeover increments
 * `transitions`.
 */
function claimed(stored: LeaseRecord | null, { by, atMs }: HeartbeatRenewal): LeaseRecord {
  const now = formatMicroTime(atMs);
  const claim = { ...emptyHeartbeat, holder: by, acquireTime: now, renewTime: now };
  if (stored === null) return claim;
  const { holder, acquireTime, transitions } = stored;
  return holder === by ? { ...claim, acquireTime, transitions } : { ...claim, transitions: transitions + 1 };
}

function isDue(stored: LeaseRecord, { by, atMs }: HeartbeatRenewal, nowMs: number): boolean {
  const renewedMs = parseTimestampMs(stored.renewTime);
  if (renewedMs === null || renewedMs > nowMs + aheadMaxMs) return true;
  const isHeld = stored.holder !== '' && stored.durationSeconds === heartbeatDurationSeconds;
  if (!isHeld) return atMs > renewedMs;
  return atMs - renewedMs >= (stored.holder === by ? ownRenewalMs : othersRenewalMs);
}

/**
 * The heartbeat after a release, or null if it is already released. The renew time becomes that of the release, and the duration stays, so
 * the spec differs from a renewal only in its holder.
 */
export function releasedHeartbeat(stored: LeaseRecord | null, atMs: number): LeaseRecord | null {
  if (stored?.holder === '') return null;
  const record = stored ?? emptyHeartbeat;
  const renewTime =
    record.renewTime === '' ? '' : formatMicroTime(Math.max(atMs, parseTimestampMs(record.renewTime) ?? 0));
  return { ...record, holder: '', renewTime };
}

/** The spec with which to recreate a deleted heartbeat: the last known one, renewed if there has been a proof since. */
export function recreatedHeartbeat(last: LeaseRecord | null, proof: HeartbeatRenewal | null): LeaseRecord {
  if (proof === null || proof.atMs <= (parseTimestampMs(last?.renewTime ?? '') ?? -Infinity))
    return last ?? emptyHeartbeat;
  return claimed(last, proof);
}

/** The outage that this renewal ends, or null if none is known. */
export function outageBefore(stored: LeaseRecord | null, { atMs }: HeartbeatRenewal): WebhookOutage | null {
  const renewedMs = stored === null ? null : parseTimestampMs(stored.renewTime);
  if (stored === null || renewedMs === null) return null;
  const wasGraceful = stored.holder === '';
  const sinceMs = wasGraceful ? renewedMs : renewedMs + stored.durationSeconds * 1000;
  return sinceMs < atMs ? { sinceMs, untilMs: atMs, wasGraceful } : null;
}

export function isHeartbeatLive(heartbeat: LeaseRecord | null, nowMs: number): boolean {
  const renewedMs =
    heartbeat === null || heartbeat.holder === '' ? null : parseTimestampMs(heartbeat.renewTime);
  return renewedMs !== null && Math.abs(nowMs - renewedMs) <= heartbeatDurationSeconds * 1_000;
}
