/**
 * Keeps LockPolicies from weakening the stand-in below a floor. The stand-in takes the milder settings where patterns overlap, and leaves out
 * a namespace whose patterns are too long. A team could cause both. In those cases its patterns are ignored, and each of its policies counts
 * for all of its locks, as far as the floor allows. That is less exact, but refuses nothing that lockwarden would allow. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { allReasons, milder } from '../../core/reasons.ts';
import type { Settings } from '../../core/settings.ts';
import { levelOf } from '../../policy/floor.ts';
import { intersectPatterns, typicalName } from '../../policy/pattern.ts';
import type { Policy } from '../../policy/policy.ts';
import { Scope } from '../../policy/scope.ts';
import { settingsByName } from './overrides.ts';
import { mildestOf, settingsForName, union, type NamespaceSettings } from './scope.ts';

/** The policies for the Leases of a namespace, and the settings that some of them give to a pattern. */
export interface NamespacePolicies {
  readonly policies: readonly Policy[];
  readonly settingsFor: (pattern: string, policies: readonly Policy[]) => Settings | undefined;
}

export const isOfCluster = ({ ref }: Policy): boolean => ref.kind === 'ClusterLockPolicy';

/** The stand-in can only refuse, so milder floors ask nothing of it. */
export function hasRefusingFloor({ spec: { floor } }: Policy): boolean {
  return floor !== undefined && levelOf(floor, 'PrematureTakeover') === 'Deny';
}

/** The coverage without the patterns of LockPolicies. `inherited` is that of the ClusterLockPolicies alone. */
export function coverageAtFloor(
  { policies, settingsFor }: NamespacePolicies,
  inherited: NamespaceSettings,
): NamespaceSettings | null {
  const cluster = policies.filter(isOfCluster);
  const floors = cluster.filter(hasRefusingFloor);
  const widened = policies
    .filter((each) => !isOfCluster(each))
    .map((each) => ({ ...each, scope: new Scope(each.ref, {}) }));
  const floored = intersections(
    floors.flatMap(({ spec }) => spec.match?.names ?? '*'),
    inherited.names ?? ['*'],
  );
  const entries = union([patternsOf(cluster), floored]).flatMap((pattern) => {
    if (inherited.excludeNames.includes(pattern)) return [];
    const own = settingsFor(pattern, cluster);
    if (own?.enforcement.PrematureTakeover !== 'Deny') return [];
    const mildest = widened
      .flatMap((each) => settingsFor(pattern, [...cluster, each]) ?? [])
      .reduce(milderOf, milderOf(own, own));
    const isHeld = isUnder(floors, pattern);
    return {
      pattern,
      settings: isHeld ? mildest : own,
      isLost: !isHeld && !isDeepStrictEqual(mildest, milderOf(own, own)),
    };
  });
  const { names, excludeNames } = inherited;
  if (!entries.some(({ isLost }) => isLost)) return { names, excludeNames, ...settingsByName(entries) };
  // The team has relaxed locks outside the floors, and without its patterns nobody knows which.
  const outside = floors
    .flatMap(({ spec }) => spec.match?.excludeNames ?? [])
    .filter((pattern) => !isUnder(floors, pattern));
  return floored.length === 0
    ? null
    : { names: floored, excludeNames: union([excludeNames, outside]), ...settingsByName(entries) };
}

/** LIMIT: each name is compared with up to 512 patterns, which takes a tenth of a second for this many. */
const namesMax = 1_024;

/** Whether `coverage` may guard some lock under a floor less well than `atFloor` does. */
export function fallsBelow(
  coverage: NamespaceSettings | null,
  atFloor: NamespaceSettings,
  policies: readonly Policy[],
): boolean {
  const floors = policies.filter(hasRefusingFloor);
  const ofCluster = union([patternsOf(policies.filter(isOfCluster)), atFloor.names ?? []]);
  const patterns = intersections(ofCluster, patternsOf(policies)).filter((pattern) =>
    isUnder(floors, pattern),
  );
  if (coverage === null || patterns.length > namesMax) return true;
  return patterns.map(typicalName).some((name) => {
    const [least, actual] = [settingsForName(atFloor, name), settingsForName(coverage, name)];
    return least !== null && (actual === null || !isDeepStrictEqual(mildestOf([least, actual]), least));
  });
}

function isUnder(floors: readonly Policy[], pattern: string): boolean {
  return floors.some(({ scope }) => scope.nameRank(typicalName(pattern)) !== null);
}

function patternsOf(policies: readonly Policy[]): readonly string[] {
  return union([
    ['*'],
    ...policies.flatMap(({ spec: { match } }) => [match?.names ?? [], match?.excludeNames ?? []]),
  ]);
}

function intersections(a: readonly string[], b: readonly string[]): readonly string[] {
  return union(a.map((one) => b.flatMap((other) => intersectPatterns(one, other) ?? [])));
}

/** Combines only the values that the stand-in reads. */
function milderOf(a: Settings, b: Settings): Settings {
  const enforcement = { ...a.enforcement };
  for (const reason of allReasons) enforcement[reason] = milder(enforcement[reason], b.enforcement[reason]);
  const exempt = {
    usernames: union([a.exempt.usernames, b.exempt.usernames]),
    groups: union([a.exempt.groups, b.exempt.groups]),
  };
  return { ...a, enforcement, exempt, toleranceMs: Math.max(a.toleranceMs, b.toleranceMs) };
}
