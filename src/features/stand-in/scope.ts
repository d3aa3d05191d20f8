/** The locks that the stand-in protects while lockwarden is down, and its settings for them. A *coverage* is the part for one namespace. */
import type { LabelSelector } from '../../kube-client/objects.ts';
import type { LockRef } from '../../core/lock.ts';
import type { Settings } from '../../core/settings.ts';
import { unenforcedLockNames, openShiftNamespacePrefix } from '../../policy/built-in.ts';
import { matchesPattern } from '../../policy/pattern.ts';

export interface StandInSettings {
  readonly toleranceMs: number;
  readonly exempt: Settings['exempt'];
  /** Whether only the holder may release or shorten a lease (`ForeignRelease`). */
  readonly shortening: boolean;
  /** Whether a lease's times and managedFields are protected (`StrippedTiming`, `EvidenceTampered`). */
  readonly stamps: boolean;
}

/** Settings that replace a namespace's defaults for some patterns of lock names. */
export interface StandInOverride {
  readonly names: readonly string[];
  readonly settings: StandInSettings;
}

/** The locks that the stand-in covers in one namespace, and its default settings there. */
export interface StandInCoverage extends StandInSettings {
  /** The covered lock names, as patterns with `*`. Null covers all names. */
  readonly names: readonly string[] | null;
  readonly excludeNames: readonly string[];
  /** The exceptions from the namespace's default settings. The first match applies. */
  readonly overrides?: readonly StandInOverride[];
}

interface CoverageGroup {
  readonly coverage: StandInCoverage;
  readonly namespaces: readonly string[];
}

/** The stand-in's coverage of every namespace. Lists are sorted, so equal policies give equal scopes. */
export interface StandInScope {
  /** The excluded namespaces. */
  readonly unguarded: readonly string[];
  /** The coverage of all unlisted namespaces except those of OpenShift. Null if they are not covered. */
  readonly others: StandInCoverage | null;
  /** The namespaces that are listed with a coverage of their own, grouped by that coverage. */
  readonly classes: readonly CoverageGroup[];
  /**
   * The namespaces whose policies do not fit into the admission policy. The empty string stands for all unlisted ones; it is also the
   * namespace of cluster-wide policies.
   */
  readonly leftOut: readonly string[];
  /** The namespace selector of the installed binding, if the scope was read from the cluster, or somebody else manages the binding. */
  readonly selector?: LabelSelector;
}

/** Indexes each scope by namespace, because thousands of locks are looked up among thousands of namespaces. */
const cache = new WeakMap<StandInScope, ReadonlyMap<string, StandInCoverage | null>>();

/** The stand-in's settings for a lock. Null if it does not cover the lock. */
export function standInSettingsFor(scope: StandInScope, lock: LockRef): StandInSettings | null {
  const coverage = lock.kind === 'Lease' ? coverageIn(scope, lock.namespace) : null;
  return coverage && settingsForName(coverage, lock.name);
}

/** The stand-in's coverage of a namespace. Null if it covers no lock there. */
export function coverageIn(scope: StandInScope, namespace: string): StandInCoverage | null {
  const byNamespace = cache.getOrInsertComputed(scope, () => coverageByNamespace(scope));
  const own = byNamespace.get(namespace);
  const unlisted = namespace.startsWith(openShiftNamespacePrefix) ? null : scope.others;
  return own === undefined ? unlisted : own;
}

/** The settings that a coverage gives a lock name. Null if it does not cover the name. */
export function settingsForName(coverage: StandInCoverage, name: string): StandInSettings | null {
  const matches = (pattern: string): boolean => matchesPattern(pattern, name);
  if (unenforcedLockNames.some(matches) || coverage.excludeNames.some(matches)) return null;
  if (coverage.names?.some(matches) === false) return null;
  const { toleranceMs, exempt, shortening, stamps } =
    coverage.overrides?.find(({ names }) => names.some(matches))?.settings ?? coverage;
  return { toleranceMs, exempt, shortening, stamps };
}

/** The strictest settings that still allow every write that any of `all` allows. */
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
}: StandInScope): ReadonlyMap<string, StandInCoverage | null> {
  const own = classes.flatMap(({ coverage, namespaces }) =>
    namespaces.map((name) => [name, coverage] as const),
  );
  return new Map<string, StandInCoverage | null>([...own, ...unguarded.map((name) => [name, null] as const)]);
}
