/** The types and lookups for the stand-in's scope: the locks that it covers, and its settings for them. */
import type { LabelSelector } from '../../kube-client/objects.ts';
import type { LockRef } from '../../core/lock.ts';
import type { Settings } from '../../core/settings.ts';
import { unenforcedLockNames, openShiftNamespacePrefix } from '../../policy/built-in.ts';
import { matchesPattern } from '../../policy/pattern.ts';

export interface StandInSettings {
  /** How long before a lease expires the stand-in already allows a takeover. */
  readonly toleranceMs: number;
  /** The requesters that the stand-in never rejects. */
  readonly exempt: Settings['exempt'];
  /** Whether the stand-in also stops clients other than the holder from shortening a lease (the rule `ForeignRelease`). */
  readonly shortening: boolean;
  /**
   * Whether the stand-in rejects the removal of a lease's times and tampering with managedFields (`StrippedTiming`, `EvidenceTampered`).
   */
  readonly stamps: boolean;
}

/** Stand-in settings that replace the namespace's default ones for the locks whose names match a pattern. */
export interface LockNameSettingsOverride {
  readonly names: readonly string[];
  readonly settings: StandInSettings;
}

/** The locks of a namespace that the stand-in covers, and its default settings for them. */
export interface StandInNamespaceCoverage extends StandInSettings {
  /** Patterns of the lock names that the stand-in covers (`*` is any run of characters); null: all. */
  readonly names: readonly string[] | null;
  readonly excludeNames: readonly string[];
  /** Settings that replace the namespace's default ones for some lock names. The first matching override applies. */
  readonly overrides?: readonly LockNameSettingsOverride[];
}

interface NamespacesWithSameCoverage {
  readonly coverage: StandInNamespaceCoverage;
  readonly namespaces: readonly string[];
}

/** The locks that the stand-in covers. Lists are sorted, so equal policies give equal scopes. */
export interface StandInScope {
  /** The namespaces that the stand-in excludes. */
  readonly unguarded: readonly string[];
  /**
   * The lock names that the stand-in covers, and its settings, in all namespaces that the scope does not list, except those of OpenShift.
   * Null if it does not cover unlisted namespaces.
   */
  readonly others: StandInNamespaceCoverage | null;
  readonly classes: readonly NamespacesWithSameCoverage[];
  /**
   * The namespaces that the stand-in does not cover because their lock policies do not fit into its admission policy. The empty string
   * stands for all namespaces that this scope does not list; it is also the namespace of cluster-wide policies.
   */
  readonly leftOut: readonly string[];
  /** The namespace selector of the stand-in's policy binding, if this scope was read from the installed objects. */
  readonly selector?: LabelSelector;
}

/** Caches each scope's settings by namespace, because thousands of locks are looked up among thousands of namespaces. */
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

/** Merges several stand-in settings into the strictest ones that still allow every write that any of them allows. */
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
