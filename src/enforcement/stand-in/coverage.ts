/** Works out which Leases of one namespace the stand-in covers, and with which settings. Pure. */
import type { Settings } from '../../core/settings.ts';
import { isAnything } from '../../policy/lint/names.ts';
import { withOverlaps } from '../../policy/overlaps.ts';
import type { Policy } from '../../policy/policy.ts';
import { settingsByName, type PatternSettings } from './overrides.ts';
import { union, type NamespaceSettings } from './scope.ts';

/** The settings that some policies give to the typical name of a pattern; undefined if they do not refuse its takeover. */
export type RefusingSettings = (pattern: string) => Settings | undefined;

/** The names of a namespace, divided by the policies that they meet. */
export interface Regions {
  /** The patterns of the policies for which takeovers are refused. */
  readonly guarded: readonly string[];
  /** The settings of these, and of their overlaps. */
  readonly refusing: readonly PatternSettings[];
  /** The names that the stand-in must leave alone. */
  readonly excluded: readonly string[];
}

export function regionsOf(policies: readonly Policy[], settingsFor: RefusingSettings): Regions {
  const lists = policies
    .flatMap(({ spec: { match } }) => [match?.names ?? [], match?.excludeNames ?? []])
    .map((list) => list.filter((pattern) => !isAnything(pattern)));
  const given = new Map(union([['*'], ...lists]).map((pattern) => [pattern, settingsFor(pattern)]));
  // The other patterns are excluded as a whole, so their overlaps do not matter.
  const { patterns, leftOut } = withOverlaps(
    lists.map((list) => list.filter((each) => given.get(each) !== undefined)),
  );
  const refusing = ['*', ...patterns].flatMap((pattern) => {
    const settings = given.get(pattern) ?? settingsFor(pattern);
    return settings === undefined ? [] : { pattern, settings };
  });
  const kept = new Set(refusing.map(({ pattern }) => pattern));
  return {
    guarded: [...given.keys()].filter((pattern) => kept.has(pattern)),
    refusing,
    excluded: union([leftOut, [...lists.flat(), ...patterns].filter((pattern) => !kept.has(pattern))]),
  };
}

/** Null if the stand-in covers no lock. */
export function coverageOf({ guarded, refusing, excluded }: Regions): NamespaceSettings | null {
  if (guarded.length === 0) return null;
  return {
    names: guarded.includes('*') ? null : guarded,
    excludeNames: excluded,
    ...settingsByName(guarded, refusing),
  };
}
