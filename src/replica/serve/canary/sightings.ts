/** Tells frozen views of Leases from views that only lag, by what API servers have said about the heartbeat in several rounds. Pure. */
import { parseTimestampMs } from '../../../core/locks/recorded-time.ts';
import { isQuotedRenewTimeStale } from '../../../enforcement/cel/stale-view.ts';
import {
  frozenLeaseViewsMax,
  type CachedHeartbeatRenewTime,
} from '../../../enforcement/stand-in/frozen-view.ts';
import { heartbeatLeaseDurationSeconds } from '../../../enforcement/stand-in/heartbeat-record.ts';

export interface LeaseCacheProbeRound {
  /** When the API servers were asked, on the monotonic clock. */
  readonly at: number;
  /** The renew time of the stored heartbeat, before the API servers were asked. */
  readonly stored: string;
  /** The heartbeat that the API server sees, for each connection that has answered. */
  readonly seen: readonly CachedHeartbeatRenewTime[];
}

/** An outdated heartbeat that some API server sees. `misses` counts the rounds since one last reported it. */
interface Suspect {
  readonly seen: CachedHeartbeatRenewTime;
  readonly since: number;
  readonly rounds: number;
  readonly misses: number;
  readonly isFrozen: boolean;
}

export interface StaleLeaseCacheEvidence {
  readonly suspects: readonly Suspect[];
  /** The number of rounds since the start, or since an API server last saw an outdated heartbeat that is not known to be frozen. */
  readonly calmRounds: number;
}

/** LIMIT: with four connections in each round, a load balancer that chooses at random misses one of three servers once in 17,000 times. */
const roundsToForget = 6;
/** LIMIT: the heartbeat changes every three seconds, so a view that only lags moves on within this time. */
const standstillMs = 5_000;
/** LIMIT: an API server also quotes no heartbeat until it has loaded the stand-in's policy and listed the Leases. */
const silenceMs = 15_000;
/** LIMIT: two API servers that start one after the other may each quote no heartbeat once. */
const roundsToConfirm = 3;

/** Starts from the frozen views that an earlier leader has found. They stay frozen until no API server has them any more. */
export function cacheEvidenceFromPreviousLeader(
  views: readonly CachedHeartbeatRenewTime[],
): StaleLeaseCacheEvidence {
  const suspects = views.map((seen) => ({ seen, since: 0, rounds: 0, misses: 0, isFrozen: true }));
  return { suspects, calmRounds: 0 };
}

export function updateStaleLeaseCacheEvidence(
  before: StaleLeaseCacheEvidence,
  { at, stored, seen }: LeaseCacheProbeRound,
): StaleLeaseCacheEvidence {
  if (seen.length === 0) return before;
  const outdated = new Set(seen.filter((each) => each === null || isQuotedRenewTimeStale(each, stored)));
  const added = [...outdated]
    .filter((each) => !before.suspects.some((suspect) => suspect.seen === each))
    .map((each) => ({ seen: each, since: at, rounds: 0, misses: 0, isFrozen: false }));
  const suspects = [...before.suspects, ...added]
    .map((each) => (outdated.has(each.seen) ? seenAgain(each, at, stored) : missed(each)))
    .filter(({ misses }) => misses < roundsToForget);
  const isCalm = suspects.every(({ isFrozen, misses }) => isFrozen || misses > 0);
  return { suspects, calmRounds: isCalm ? before.calmRounds + 1 : 0 };
}

export function heartbeatsInFrozenLeaseViews({
  suspects,
}: StaleLeaseCacheEvidence): readonly CachedHeartbeatRenewTime[] {
  return suspects.flatMap(({ seen, isFrozen }) => (isFrozen ? [seen] : [])).slice(0, frozenLeaseViewsMax);
}

/** Whether further rounds are unlikely to change the finding soon. */
export function isLeaseCacheEvidenceStable({ suspects, calmRounds }: StaleLeaseCacheEvidence): boolean {
  return calmRounds >= roundsToForget && suspects.every(({ misses }) => misses === 0);
}

function missed(suspect: Suspect): Suspect {
  return { ...suspect, misses: suspect.misses + 1 };
}

function seenAgain(suspect: Suspect, at: number, stored: string): Suspect {
  const { seen, since } = suspect;
  const rounds = suspect.rounds + 1;
  const behindMs = (parseTimestampMs(stored) ?? 0) - (parseTimestampMs(seen ?? '') ?? -Infinity);
  const standsStill = rounds >= roundsToConfirm && at - since >= (seen === null ? silenceMs : standstillMs);
  // A view that lags by less than the heartbeat's duration does not activate the stand-in, so it does no harm.
  const isFrozen = suspect.isFrozen || (standsStill && behindMs >= heartbeatLeaseDurationSeconds * 1_000);
  return { ...suspect, rounds, misses: 0, isFrozen };
}
