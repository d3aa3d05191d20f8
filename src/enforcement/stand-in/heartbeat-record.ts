/**
 * Computes the next record of the heartbeat Lease from the stored record and the latest canary proof. Pure.
 *
 * All times are the API server's. Otherwise a replica whose clock is an hour fast would keep the stand-in asleep for an hour after
 * it died.
 */
import type { LeaseRecord } from '../../election/record.ts';
import { parseTimestampMs, formatMicroTime } from '../../core/locks/recorded-time.ts';

/** One replica's proof that the API server called lockwarden at `atMs` or later. */
export interface HeartbeatRenewal {
  readonly by: string;
  /** The time of the proof, in Unix milliseconds of the API server. */
  readonly atMs: number;
}

/** A period in which the heartbeat Lease was expired or released, so the stand-in was awake. In Unix milliseconds of the API server. */
export interface WebhookOutage {
  readonly sinceMs: number;
  readonly untilMs: number;
  /** Whether the last replica shut down gracefully and released the Lease. */
  readonly wasGraceful: boolean;
}

/**
 * How long the stand-in stays inactive after a successful canary attempt. LIMIT: three intervals between attempts, so one late and one lost
 * attempt do not activate it.
 */
export const heartbeatLeaseDurationSeconds = 10;
/**
 * LIMIT: proofs come every three seconds. The holder renews on each proof, other replicas only if it has missed one. So several replicas
 * write no more than one would, and the holder stays the same. At worst another takes over on its second proof, after seven seconds.
 */
const ownRenewalMs = 2_500;
const othersRenewalMs = 4_000;
/** SOURCE: src/enforcement/stand-in/expressions.ts: the stand-in ignores a renew time that is further in the future than this. */
const aheadMaxMs = 10_000;

/** The record of a heartbeat Lease that nobody has renewed, which makes the stand-in active. */
export const neverRenewedHeartbeatRecord: LeaseRecord = {
  holder: '',
  durationSeconds: heartbeatLeaseDurationSeconds,
  acquireTime: '',
  renewTime: '',
  transitions: 0,
};

/**
 * The record that replaces `stored` (null: no Lease exists) for a renewal; null if no write is due.
 *
 * INVARIANT: the renew time never moves back, unless it is in the future because the API server's clock was set back. Such a time would
 * keep the stand-in awake until the clock catches up.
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

/** As in an election, a renewal keeps the acquire time, and a takeover increments `transitions`. */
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
 * The record that the last replica writes at shutdown: no holder, and the time of release as renew time. Null if already released. The
 * duration stays, so the record differs from a renewal only in its holder.
 */
export function releasedHeartbeatRecord(stored: LeaseRecord | null, atMs: number): LeaseRecord | null {
  if (stored?.holder === '') return null;
  const record = stored ?? neverRenewedHeartbeatRecord;
  const renewTime =
    record.renewTime === '' ? '' : formatMicroTime(Math.max(atMs, parseTimestampMs(record.renewTime) ?? 0));
  return { ...record, holder: '', renewTime };
}

/** The record for recreating a deleted Lease: the last known record, updated by a newer proof. */
export function recreatedHeartbeatRecord(
  last: LeaseRecord | null,
  proof: HeartbeatRenewal | null,
): LeaseRecord {
  if (proof === null || proof.atMs <= (parseTimestampMs(last?.renewTime ?? '') ?? -Infinity))
    return last ?? neverRenewedHeartbeatRecord;
  return claimed(last, proof);
}

/** The period before a renewal in which the stand-in was awake; null if there was none or it is unknown. */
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
