/** Works out, by name patterns, which Leases of one namespace the stand-in covers while lockwarden is down, with which settings. Pure. */
import type { Settings } from '../../core/settings.ts';
import { withOverlaps } from '../../policy/overlaps.ts';
import { matchesEveryName } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import { toStandInSettings, settingsWithOverrides, type PatternSettings } from './overrides.ts';
import { mildestSettingsOf, sortedUnion, type StandInCoverage } from './scope.ts';

/** Gives the settings of a typical lock name of the pattern; undefined if they do not reject an early takeover. */
export type SettingsForPattern = (pattern: string) => Settings | undefined;

/** The lock name patterns in the policies of one namespace. */
interface PatternGroups {
  /** The patterns for which the policies reject early takeovers. */
  readonly guarded: readonly string[];
  /** The settings of the guarded patterns and of their intersections. */
  readonly rejecting: readonly PatternSettings[];
  /** The patterns for which the stand-in must reject nothing. */
  readonly excluded: readonly string[];
  /** The patterns that intersect with too many others to work out their settings. */
  readonly unresolved: readonly string[];
}

/** LIMIT: the most intersections for a namespace. Each costs as much as a pattern, of which a namespace may have 512. */
const overlapsMax = 512;
/** LIMIT: the most intersections times policies. An intersection costs more for each policy that may cover it. */
const mergesMax = 8_192;

/** Sorts the name patterns of a namespace's policies, and their intersections, by whether the stand-in may reject takeovers there. */
export function groupPatterns(policies: readonly Policy[], settingsFor: SettingsForPattern): PatternGroups {
  const lists = policies
    .flatMap(({ spec: { match } }) => [match?.names ?? [], match?.excludeNames ?? []])
    .map((list) => list.filter((pattern) => !matchesEveryName(pattern)));
  const given = new Map(sortedUnion([['*'], ...lists]).map((pattern) => [pattern, settingsFor(pattern)]));
  // The other patterns need no intersections, because the stand-in excludes all their locks.
  const guardedLists = lists.map((list) => list.filter((each) => given.get(each) !== undefined));
  const wide = policies.filter(({ spec }) => spec.match?.names?.some((name) => name.includes('*')) ?? true);
  const limits = { overlaps: Math.min(overlapsMax, mergesMax / wide.length), steps: 200_000 };
  const { patterns, leftOut } = withOverlaps(guardedLists, limits);
  const rejecting = ['*', ...patterns].flatMap((pattern) => {
    const settings = given.get(pattern) ?? settingsFor(pattern);
    return settings === undefined ? [] : { pattern, settings };
  });
  const kept = new Set(rejecting.map(({ pattern }) => pattern));
  return {
    guarded: [...given.keys()].filter((pattern) => kept.has(pattern)),
    rejecting,
    excluded: [...lists.flat(), ...patterns].filter(
      (each) => !kept.has(each) && given.get(each) === undefined,
    ),
    unresolved: leftOut,
  };
}

/**
 * Builds a namespace's coverage from its grouped patterns. Null if the stand-in covers no lock of the namespace.
 *
 * @param extremes two fallbacks for unresolved patterns: the settings without any policy, and those with the mildest value of every policy.
 * Such patterns get the mildest values of both, or are excluded if either lets early takeovers pass
 */
export function standInCoverageOf(
  groups: PatternGroups,
  extremes: readonly SettingsForPattern[] = [],
): StandInCoverage | null {
  const { guarded, rejecting, excluded, unresolved } = groups;
  if (guarded.length === 0) return null;
  const names = guarded.includes('*') ? null : guarded;
  const settings = settingsWithOverrides(guarded, rejecting);
  const mildest = unresolved.length === 0 ? [] : extremes.flatMap((settingsFor) => settingsFor('*') ?? []);
  if (mildest.length === 0 || mildest.length < extremes.length)
    return { names, excludeNames: sortedUnion([excluded, unresolved]), ...settings };
  const first = {
    names: sortedUnion([unresolved]),
    settings: mildestSettingsOf(mildest.map(toStandInSettings)),
  };
  return {
    names,
    excludeNames: sortedUnion([excluded]),
    ...settings,
    overrides: [first, ...(settings.overrides ?? [])],
  };
}
