/**
 * The record of the ways to single API servers, and the conclusions from it. Pure.
 *
 * A path is a connection, and not a name, because some providers give all their API servers one name. Two paths lead to the same server
 * unless their names, their clocks or their outcomes differ.
 */
import { hull, intersect, type Interval } from '../../core/time.ts';
import type { Greeting } from '../../api-server/greeting.ts';
import type { CanaryFailure } from '../../stored/canary-outcome.ts';
import { skewOf, type PathOutcome } from '../../stored/canary-path.ts';
import type { ServerReport } from '../../stand-in/server-report.ts';

export interface PathRecord {
  readonly name: string;
  /** The single address that it uses; null: it goes through the load balancer. */
  readonly address: string | null;
  readonly offsetMs: Interval;
  /** Rounds since the server last answered, and since it last refused the canary. */
  readonly roundsUnmet: number;
  readonly roundsUnproven: number;
  /** The failed attempts since the last proof, and those of them in whose round another path was proven. */
  readonly failures: number;
  readonly failuresAlone: number;
  readonly cause: CanaryFailure['cause'] | null;
}

/** LIMIT: one lost call, as to a replica that has just died, must not wake the stand-in. */
export const failuresToConfirm = 2;
/** LIMIT: as for the heartbeat, one late and one lost attempt do not end a proof. */
const roundsProven = 3;
/** LIMIT: 32 new connections. A load balancer that chooses at random among three servers misses one so often once in 400,000 times. */
const roundsToForget = 8;
/** LIMIT: NTP slews a clock by 500 ppm at most, and a round takes up to ten seconds. */
const driftMs = 5;

export function newPath({ name, offsetMs }: Greeting, address: string | null): PathRecord {
  const counts = { roundsUnmet: 0, roundsUnproven: roundsProven, failures: 0, failuresAlone: 0 };
  return { name, address, offsetMs, ...counts, cause: null };
}

/** The path after a round. `greeting` is null if its server was not met. */
export function afterRound(
  path: PathRecord,
  greeting: Greeting | null,
  outcome: PathOutcome,
  isAnyProven: boolean,
): PathRecord {
  const known = { min: path.offsetMs.min - driftMs, max: path.offsetMs.max + driftMs };
  const next = {
    ...path,
    // A sample that contradicts the earlier ones means that a clock has stepped.
    offsetMs: greeting === null ? known : (intersect(known, greeting.offsetMs) ?? greeting.offsetMs),
    roundsUnmet: greeting === null ? path.roundsUnmet + 1 : 0,
    roundsUnproven: path.roundsUnproven + 1,
  };
  if (outcome === 'proven') return { ...next, roundsUnproven: 0, failures: 0, failuresAlone: 0, cause: null };
  if (typeof outcome === 'string') return next;
  const failuresAlone = path.failuresAlone + Number(isAnyProven);
  return { ...next, failures: path.failures + 1, failuresAlone, cause: outcome.cause };
}

export function isForgotten({ roundsUnmet }: PathRecord): boolean {
  return roundsUnmet >= roundsToForget;
}

/** Whether nothing but an attempt could tell the servers apart. */
export function looksAlike(a: Pick<Greeting, 'name' | 'offsetMs'>, b: typeof a): boolean {
  return a.name === b.name && skewOf([a.offsetMs, b.offsetMs]) === null;
}

/** Whether `other` makes a path through the load balancer needless. A path that fails is never replaced by one that works. */
export function isCoveredBy(path: PathRecord, other: PathRecord): boolean {
  if (path.address !== null || other.roundsUnmet > 0 || !looksAlike(path, other)) return false;
  if (path.failures > 0) return other.failures >= path.failures;
  return other.failures === 0 && other.roundsUnproven <= path.roundsUnproven;
}

/** The offsets of all clocks and their difference, if that exceeds the tolerance. */
export function spreadOf(
  paths: readonly PathRecord[],
  wasSpread: boolean,
): { readonly offsetMs: Interval; readonly skewMs: Interval } | null {
  // An old sample may date from before a step of all clocks. So it can prolong a finding, but not begin one.
  const offsets = paths.filter((each) => wasSpread || each.roundsUnmet === 0).map((each) => each.offsetMs);
  const skewMs = skewOf(offsets);
  return skewMs && { offsetMs: offsets.reduce(hull), skewMs };
}

/** @param listed the number of addresses that the cluster lists for its API servers */
export function countServers(
  paths: readonly PathRecord[],
  listed: number,
): Pick<ServerReport, 'count' | 'proven' | 'uncalled'> {
  const servers = [...Map.groupBy(paths, ({ name }) => name).values()].flatMap((namesakes) => {
    const direct = namesakes.filter(({ address }) => address !== null);
    return direct.length > 1 ? direct.map((each) => [each]) : [namesakes];
  });
  const uncalled = paths.filter(isUncalled);
  return {
    count: Math.max(listed, servers.length),
    proven: servers.filter((server) => server.some(isProven) && !server.some(isUncalled)).length,
    uncalled: uncalled.map(({ name, address, cause }) => ({
      name: address ?? name,
      cause: cause ?? 'callFailed',
    })),
  };
}

export function isProven({ roundsUnproven }: PathRecord): boolean {
  return roundsUnproven < roundsProven;
}

function isUncalled({ failuresAlone }: PathRecord): boolean {
  return failuresAlone >= failuresToConfirm;
}
