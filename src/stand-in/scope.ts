/** The locks that the stand-in covers, and its settings (`Terms`) for them. */
import type { LockRef } from '../core/lock.ts';
import type { Settings } from '../core/settings.ts';
import { knownLockNames } from '../policy/built-in.ts';
import { matchesPattern } from '../policy/pattern.ts';

/** The stand-in's settings for the locks of some namespaces. */
export interface Terms {
  /** How early a takeover may be, in milliseconds. */
  readonly toleranceMs: number;
  /** Patterns of the lock names that it covers (`*` is any run of characters); null: all. */
  readonly names: readonly string[] | null;
  /** Patterns of the lock names that it excludes. */
  readonly excludeNames: readonly string[];
  /** Requesters whom it never refuses. */
  readonly exempt: Settings['exempt'];
  /** Whether it also stops other clients from shortening a lease (`ForeignRelease`). */
  readonly shortening: boolean;
  /** Whether it protects the evidence (`StrippedTiming`, `EvidenceTampered`). */
  readonly stamps: boolean;
}

/** Terms and the namespaces that they hold for. */
export interface TermsClass {
  readonly terms: Terms;
  readonly namespaces: readonly string[];
}

/** The locks that the stand-in covers. Lists are sorted, so equal policies give equal scopes. */
export interface StandInScope {
  /** Namespaces that it never covers. */
  readonly unguarded: readonly string[];
  /** The terms for all namespaces that are not listed. Null if those are not covered. */
  readonly others: Terms | null;
  readonly classes: readonly TermsClass[];
  /**
   * Namespaces that are not covered because their terms are too large. The empty string stands for `others`. It is also the namespace of
   * cluster-wide policies.
   */
  readonly leftOut: readonly string[];
}

/** Caches each scope's terms by namespace, because thousands of locks are looked up among thousands of namespaces. */
const cache = new WeakMap<StandInScope, ReadonlyMap<string, Terms | null>>();

/** Whether the stand-in stands in for a lock. */
export function standsInFor(scope: StandInScope, lock: LockRef): boolean {
  if (lock.kind !== 'Lease') return false;
  const byNamespace = cache.get(scope) ?? termsByNamespace(scope);
  cache.set(scope, byNamespace);
  const own = byNamespace.get(lock.namespace);
  const terms = own === undefined ? scope.others : own;
  if (terms === null) return false;
  const matches = (pattern: string): boolean => matchesPattern(pattern, lock.name);
  if (knownLockNames.some(matches)) return false;
  return (terms.names?.some(matches) ?? true) && !terms.excludeNames.some(matches);
}

function termsByNamespace({ unguarded, classes }: StandInScope): ReadonlyMap<string, Terms | null> {
  const own = classes.flatMap(({ terms, namespaces }) => namespaces.map((name) => [name, terms] as const));
  return new Map<string, Terms | null>([...own, ...unguarded.map((name) => [name, null] as const)]);
}
