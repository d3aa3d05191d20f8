/**
 * Keeps a team's LockPolicies from weakening the stand-in below a floor, the minimum that a ClusterLockPolicy sets for them. Pure.
 *
 * Lock name patterns that overlap can get milder settings than their policies ask for, and patterns too long for the stand-in's admission
 * policy get their namespace excluded. In both cases the team's patterns are ignored, and each of its policies is applied to all of its
 * locks, as far as the floor allows. That is less exact, but rejects nothing that the webhook would allow.
 */
import { floorEnforcementOf, floorOf } from '../../policy/floor.ts';
import { dropSubsumedPatterns, withOverlaps } from '../../policy/overlaps.ts';
import { isPatternSubsetOf, placeholderNameFor } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import { standInCoverageOf, groupPatterns, type SettingsForPattern } from './coverage.ts';
import { mildestPolicyOf } from './mildest-policy.ts';
import { toStandInSettings, settingsWithOverrides } from './overrides.ts';
import { settingsForName, sortedUnion, type StandInCoverage, type StandInSettings } from './scope.ts';

export const isClusterPolicy = ({ ref }: Policy): boolean => ref.kind === 'ClusterLockPolicy';

/** Whether the policy has a floor that rejects early takeovers. The stand-in can only reject, so milder floors do not concern it. */
function hasRejectingFloor(policy: Policy): boolean {
  const floor = floorOf(policy);
  return floor !== undefined && floorEnforcementOf(floor, 'PrematureTakeover') === 'Deny';
}

/**
 * The coverage if the name patterns of the namespace's LockPolicies are ignored. Null if it has no LockPolicy, or no lock that a floor
 * keeps protected. For example, if a team raises the tolerance of `orders-a*`, all locks under the floor get that tolerance, as far as the
 * floor allows it. If a pattern is listed both as inherited and as relaxed, the milder settings apply.
 */
export function coverageAtFloor(
  policies: readonly Policy[],
  settingsAmong: (policies: readonly Policy[]) => SettingsForPattern,
): StandInCoverage | null {
  const cluster = policies.filter(isClusterPolicy);
  const team = policies.filter((each) => !isClusterPolicy(each));
  const floors = cluster.filter(hasRejectingFloor);
  if (team.length === 0 || floors.length === 0) return null;
  const inherited = groupPatterns(cluster, settingsAmong(cluster));
  const relaxedFor = settingsAmong([...cluster, ...mildestPolicyOf(team)]);
  const { underFloor = [], outside = [] } = Object.groupBy(inherited.rejecting, ({ pattern }) =>
    isUnder(floors, pattern) ? 'underFloor' : 'outside',
  );
  const relaxed = underFloor.map(({ pattern, settings }) => ({
    pattern,
    settings: relaxedFor(pattern) ?? settings,
  }));
  const teamWeakensNoOther = outside.every(({ pattern, settings }) => {
    const ofTeam = relaxedFor(pattern);
    return ofTeam !== undefined && !isMilder(toStandInSettings(ofTeam), toStandInSettings(settings));
  });
  if (teamWeakensNoOther)
    return standInCoverageOf({ ...inherited, rejecting: [...inherited.rejecting, ...relaxed] });
  // The team weakens some locks that no floor covers. Without its patterns it is unknown which, so all locks that no floor covers are
  // excluded.
  const floorNames = floors.flatMap(({ spec }) => spec.match?.names ?? '*');
  const excludedByFloors = outside
    .map(({ pattern }) => pattern)
    .filter((each) => floorNames.some((wider) => isPatternSubsetOf(each, wider)));
  if (underFloor.length === 0) return null;
  return {
    names: dropSubsumedPatterns(underFloor.map(({ pattern }) => pattern)).toSorted(),
    excludeNames: sortedUnion([
      inherited.excluded,
      inherited.unresolved,
      dropSubsumedPatterns(excludedByFloors),
    ]),
    ...settingsWithOverrides(inherited.guarded, [...underFloor, ...relaxed]),
  };
}

/**
 * The most sample names by which two coverages are compared.
 * LIMIT: each sample name is compared with up to 512 patterns, which takes a tenth of a second for this many.
 */
const namesMax = 1_024;

/** Whether `coverage` may be milder, for some lock under a floor, than `atFloor`, which is known to respect the floors. */
export function fallsBelowFloor(
  coverage: StandInCoverage | null,
  atFloor: StandInCoverage,
  policies: readonly Policy[],
): boolean {
  if (coverage === null) return true;
  const floors = policies.filter(hasRejectingFloor);
  const exceptions = [...coverage.excludeNames, ...overriddenIn(coverage)];
  const named = floors.flatMap(({ spec }) => spec.match?.names ?? '*');
  const lists = [named, atFloor.names ?? [], overriddenIn(atFloor), exceptions];
  const { patterns, leftOut } = withOverlaps(lists, { overlaps: namesMax, steps: 200_000 });
  const underFloor = patterns.filter((pattern) => isUnder(floors, pattern));
  if (leftOut.length > 0 || underFloor.length > namesMax) return true;
  return underFloor.map(placeholderNameFor).some((name) => {
    const least = settingsForName(atFloor, name);
    const actual = settingsForName(coverage, name);
    return least !== null && (actual === null || isMilder(actual, least));
  });
}

function isUnder(floors: readonly Policy[], pattern: string): boolean {
  return floors.some(({ scope }) => scope.nameRank(placeholderNameFor(pattern)) !== null);
}

function overriddenIn({ overrides = [] }: StandInCoverage): readonly string[] {
  return overrides.flatMap(({ names }) => names);
}

/** Whether `a` allows some write that `b` rejects. */
function isMilder(a: StandInSettings, b: StandInSettings): boolean {
  const exemptsMore = (list: 'usernames' | 'groups') =>
    a.exempt[list].some((name) => !setOf(b.exempt[list]).has(name));
  const checksLess = (b.shortening && !a.shortening) || (b.stamps && !a.stamps);
  return checksLess || a.toleranceMs > b.toleranceMs || exemptsMore('usernames') || exemptsMore('groups');
}

/** Caches the exempt lists as sets. A team may exempt thousands of users, which are compared for each pattern. */
const sets = new WeakMap<readonly string[], ReadonlySet<string>>();

function setOf(list: readonly string[]): ReadonlySet<string> {
  return sets.getOrInsertComputed(list, () => new Set(list));
}
