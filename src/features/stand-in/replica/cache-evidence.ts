/**
 * Tells an API server whose Lease cache is frozen from one whose cache only lags. The evidence is which renewal of the heartbeat the
 * servers' admission policies see, over several rounds of checks. Pure.
 */
import { parseTimestampMs } from '../../../core/locks/recorded-time.ts';
import { isQuoteStale } from '../../../webhook/registration/stale-view.ts';
import { frozenViewsMax, type SeenHeartbeat } from '../../../webhook/heartbeat/frozen-view.ts';
import { heartbeatDurationSeconds } from '../../../webhook/heartbeat/heartbeat-record.ts';

interface CacheRound {
  /** When the round began, on the monotonic clock. */
  readonly at: number;
  /** The heartbeat's renewTime before this round. A cache with an earlier one is stale. */
  readonly stored: string;
  /** The cached renewTime, for each connection that answered. */
  readonly seen: readonly SeenHeartbeat[];
}

/** An outdated renewTime that an API server has reported. `rounds` counts the rounds that showed it, and `misses` those since the last. */
interface Suspect {
  readonly seen: SeenHeartbeat;
  readonly since: number;
  readonly rounds: number;
  readonly misses: number;
  readonly isFrozen: boolean;
}

/** What the rounds so far have shown about the caches of the API servers. */
export interface CacheEvidence {
  readonly suspects: readonly Suspect[];
  /** The consecutive rounds without a stale cache, apart from known frozen ones. */
  readonly calmRounds: number;
}

/**
 * After this many rounds in which no API server has shown it, a suspect is forgotten.
 * LIMIT: with four connections in each round, a random load balancer misses one of three servers for this long once in 17,000 times.
 */
const roundsToForget = 6;
/**
 * LIMIT: a frozen cache shows the same outdated renewal for this long. The heartbeat is renewed every three seconds, so a cache that merely
 * lags changes sooner.
 */
const standstillMs = 5_000;
/**
 * LIMIT: a cache that lacks the heartbeat counts as frozen only after this long. It also seems to lack it while a server starts, until that
 * has loaded the stand-in and listed the Leases.
 */
const silenceMs = 15_000;
/**
 * In how many rounds a cache must show the same outdated renewal to count as frozen.
 * LIMIT: two are not enough, because two API servers that start one after the other may each answer once from an empty cache.
 */
const roundsToConfirm = 3;

/**
 * The evidence that a new leader starts with. The caches that the previous leader has noted count as frozen until no API server shows their
 * state any more.
 */
export function inheritedEvidenceOf(views: readonly SeenHeartbeat[]): CacheEvidence {
  const suspects = views.map((seen) => ({ seen, since: 0, rounds: 0, misses: 0, isFrozen: true }));
  return { suspects, calmRounds: 0 };
}

/** Adds one round to the evidence. A round without an answer changes nothing. */
export function nextCacheEvidence(before: CacheEvidence, { at, stored, seen }: CacheRound): CacheEvidence {
  if (seen.length === 0) return before;
  const outdated = new Set(seen.filter((each) => each === null || isQuoteStale(each, stored)));
  const added = [...outdated]
    .filter((each) => !before.suspects.some((suspect) => suspect.seen === each))
    .map((each) => ({ seen: each, since: at, rounds: 0, misses: 0, isFrozen: false }));
  const suspects = [...before.suspects, ...added]
    .map((each) => (outdated.has(each.seen) ? seenAgain(each, at, stored) : missed(each)))
    .filter(({ misses }) => misses < roundsToForget);
  const isCalm = suspects.every(({ isFrozen, misses }) => isFrozen || misses > 0);
  return { suspects, calmRounds: isCalm ? before.calmRounds + 1 : 0 };
}

/** The renew times of the heartbeat that the frozen caches show, up to `frozenViewsMax`. */
export function frozenViewsIn({ suspects }: CacheEvidence): readonly SeenHeartbeat[] {
  return suspects.flatMap(({ seen, isFrozen }) => (isFrozen ? [seen] : [])).slice(0, frozenViewsMax);
}

/** Whether it is settled which caches are frozen, so that the checks can run less often. */
export function isEvidenceStable({ suspects, calmRounds }: CacheEvidence): boolean {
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
  // With a smaller lag the heartbeat does not look expired, so the stand-in does not wake by mistake.
  const isFrozen = suspect.isFrozen || (standsStill && behindMs >= heartbeatDurationSeconds * 1_000);
  return { ...suspect, rounds, misses: 0, isFrozen };
}
