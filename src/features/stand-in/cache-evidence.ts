/**
 * Pure functions that tell an API server whose Lease cache is frozen from one whose cache only lags. The evidence is which renewal of
 * lockwarden's heartbeat Lease the servers' admission policies see, over several rounds of checks.
 */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { isQuotedRenewTimeStale } from '../../webhook/registration/stale-view.ts';
import { frozenLeaseViewsMax, type CachedHeartbeatRenewTime } from '../../webhook/heartbeat/frozen-view.ts';
import { heartbeatLeaseDurationSeconds } from '../../webhook/heartbeat/heartbeat-record.ts';

interface LeaseCacheProbeRound {
  /** When this round of checks for stale Lease caches in API servers began, on the monotonic clock. */
  readonly at: number;
  /** The renewTime of lockwarden's heartbeat Lease before this round. An API server with an earlier time has a stale cache. */
  readonly stored: string;
  /** The renewTime of lockwarden's heartbeat Lease in the API server's cache, for each connection that answered. */
  readonly seen: readonly CachedHeartbeatRenewTime[];
}

/**
 * An outdated renewTime of lockwarden's heartbeat Lease that some API server has reported from its cache. `misses` counts the rounds of
 * checks since any server last reported this time.
 */
interface Suspect {
  readonly seen: CachedHeartbeatRenewTime;
  readonly since: number;
  readonly rounds: number;
  readonly misses: number;
  readonly isFrozen: boolean;
}

export interface StaleLeaseCacheEvidence {
  readonly suspects: readonly Suspect[];
  /** The number of consecutive rounds in which no API server reported a stale Lease cache, apart from known frozen ones. */
  readonly calmRounds: number;
}

/**
 * LIMIT: a stale Lease cache is forgotten after this many rounds in which no API server reports it. With four connections in each round, a
 * random load balancer misses one of three servers for that long once in 17,000 times.
 */
const roundsToForget = 6;
/**
 * LIMIT: an API server's Lease cache counts as frozen only if it shows the same outdated renewal for this long. lockwarden renews its
 * heartbeat Lease every three seconds, so a cache that merely lags changes within this time.
 */
const standstillMs = 5_000;
/**
 * LIMIT: if lockwarden's heartbeat Lease is missing from an API server's Lease cache, the cache counts as frozen only after this long. The
 * Lease also seems to be missing while a server starts, until it has loaded the stand-in's admission policy and listed the Leases.
 */
const silenceMs = 15_000;
/**
 * LIMIT: an API server's Lease cache counts as frozen only after it has shown the same outdated state in this many rounds of checks. Two
 * are not enough, because two API servers that start one after the other may each answer once from an empty cache.
 */
const roundsToConfirm = 3;

/**
 * Builds a new leading replica's initial evidence from its predecessor's record of API servers whose Lease caches are frozen. Those caches
 * count as frozen until no API server shows their outdated state any more.
 */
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

export function renewTimesInFrozenLeaseViews({
  suspects,
}: StaleLeaseCacheEvidence): readonly CachedHeartbeatRenewTime[] {
  return suspects.flatMap(({ seen, isFrozen }) => (isFrozen ? [seen] : [])).slice(0, frozenLeaseViewsMax);
}

/** Whether it is settled which API servers have a frozen Lease cache, so that the checks for such caches can run less often. */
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
  // A cache counts as frozen only if it is behind by at least the duration of lockwarden's heartbeat Lease. With a smaller lag that Lease
  // does not look expired, so the stand-in is not activated by mistake.
  const isFrozen = suspect.isFrozen || (standsStill && behindMs >= heartbeatLeaseDurationSeconds * 1_000);
  return { ...suspect, rounds, misses: 0, isFrozen };
}
