/** The locks that the stand-in covers, and its settings for them. */
import type { LabelSelector } from '../../api-server/objects.ts';
import type { LockRef } from '../../core/lock.ts';
import type { Settings } from '../../core/settings.ts';
import { unenforcedLockNames, openShiftNamespacePrefix } from '../../policy/built-in.ts';
import { matchesPattern } from '../../policy/pattern.ts';

/** How the stand-in judges a lock. */
export interface StandInSettings {
  /** How early a takeover may be, in milliseconds. */
  readonly toleranceMs: number;
  /** The requesters that the stand-in never rejects. */
  readonly exempt: Settings['exempt'];
  /** Whether the stand-in also stops other clients from shortening a lease (`ForeignRelease`). */
  readonly shortening: boolean;
  /**
   * Whether the stand-in rejects the removal of a lease's times and tampering with managedFields (`StrippedTiming`, `EvidenceTampered`).
   */
  readonly stamps: boolean;
}

/** Other settings for the locks whose names match one of the patterns. */
export interface LockNameSettingsOverride {
  readonly names: readonly string[];
  readonly settings: StandInSettings;
}

/** The locks of a namespace that the stand-in covers, and its usual settings for them. */
export interface StandInNamespaceCoverage extends StandInSettings {
  /** Patterns of the lock names that the stand-in covers (`*` is any run of characters); null: all. */
  readonly names: readonly string[] | null;
  /** Patterns of the lock names that the stand-in excludes. */
  readonly excludeNames: readonly string[];
  /** Other settings for some lock names. The first override that matches a lock applies. */
  readonly overrides?: readonly LockNameSettingsOverride[];
}

/** Namespaces with equal coverage. */
export interface NamespacesWithSameCoverage {
  readonly coverage: StandInNamespaceCoverage;
  readonly namespaces: readonly string[];
}

/** The locks that the stand-in covers. Lists are sorted, so equal policies give equal scopes. */
export interface StandInScope {
  /** The namespaces that the stand-in excludes. */
  readonly unguarded: readonly string[];
  /** The coverage of all namespaces that are not listed, except those of OpenShift. Null if those are not covered. */
  readonly others: StandInNamespaceCoverage | null;
  readonly classes: readonly NamespacesWithSameCoverage[];
  /**
   * Namespaces that are not covered because their policies are too large. The empty string stands for `others`. It is also the namespace of
   * cluster-wide policies.
   */
  readonly leftOut: readonly string[];
  /** The namespace selector of the binding, if the scope was read from installed objects. */
  readonly selector?: LabelSelector;
}

/** Caches each scope's coverage by namespace, because thousands of locks are looked up among thousands of namespaces. */
const cache = new WeakMap<StandInScope, ReadonlyMap<string, StandInNamespaceCoverage | null>>();

/** The stand-in's settings for a lock; null: it does not cover the lock. */
export function standInSettingsFor(scope: StandInScope, lock: LockRef): StandInSettings | null {
  if (lock.kind !== 'Lease') return null;
  const byNamespace = cache.get(scope) ?? coverageByNamespace(scope);
  cache.set(scope, byNamespace);
  const own = byNamespace.get(lock.namespace);
  const unlisted = lock.namespace.startsWith(openShiftNamespacePrefix) ? null : scope.others;
  const coverage = own === undefined ? unlisted : own;
  return coverage && standInSettingsForLockName(coverage, lock.name);
}

export function standInSettingsForLockName(
  coverage: StandInNamespaceCoverage,
  name: string,
): StandInSettings | null {
  const matches = (pattern: string): boolean => matchesPattern(pattern, name);
  if (unenforcedLockNames.some(matches) || coverage.excludeNames.some(matches)) return null;
  if (coverage.names?.some(matches) === false) return null;
  const { toleranceMs, exempt, shortening, stamps } =
    coverage.overrides?.find(({ names }) => names.some(matches))?.settings ?? coverage;
  return { toleranceMs, exempt, shortening, stamps };
}

/** The strictest settings that reject nothing that one of `all` allows. */
export function mildestSettingsOf(all: readonly StandInSettings[]): StandInSettings {
  return {
    toleranceMs: Math.max(...all.map(({ toleranceMs }) => toleranceMs)),
    exempt: mergeExemptions(all.map(({ exempt }) => exempt)),
    shortening: all.every(({ shortening }) => shortening),
    stamps: all.every(({ stamps }) => stamps),
  };
}

export function mergeExemptions(lists: readonly Settings['exempt'][]): Settings['exempt'] {
  return {
    usernames: sortedUnion(lists.map(({ usernames }) => usernames)),
    groups: sortedUnion(lists.map(({ groups }) => groups)),
  };
}

export function sortedUnion(lists: readonly (readonly string[])[]): readonly string[] {
  return [...new Set(lists.flat())].sort();
}

function coverageByNamespace({
  unguarded,
  classes,
}: StandInScope): ReadonlyMap<string, StandInNamespaceCoverage | null> {
  const own = classes.flatMap(({ coverage, namespaces }) =>
    namespaces.map((name) => [name, coverage] as const),
  );
  return new Map<string, StandInNamespaceCoverage | null>([
    ...own,
    ...unguarded.map((name) => [name, null] as const),
  ]);
}
