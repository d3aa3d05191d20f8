/**
 * Decides which locks a policy covers, and ranks how specifically it covers each lock, because a more specific policy overrides a less
 * specific one. A higher rank is more specific; null means that the lock is not covered.
 */
import { lockKinds, type LockKind, type LockRef } from '../core/lock.ts';
import type { ClusterLockPolicySpec } from './api.ts';
import { patternSpecificity, compilePattern } from './pattern.ts';
import type { PolicyRef } from './policy-ref.ts';
import { selectorMatches, type Labels, type PolicyNamespaceSelector } from './selector.ts';

type Ranking = (name: string) => number | null;

/**
 * LIMIT: a policy's ranks for a lock's namespace, name and kind are combined as the digits of one number in this base, so each of them must
 * be lower than the base.
 */
const radix = 10_000;

export class PolicyLockMatcher {
  readonly kinds: readonly LockKind[];
  readonly nameRank: Ranking;
  readonly #namespaceRank: Ranking;
  readonly #selector: PolicyNamespaceSelector | undefined;
  readonly #isLocal: boolean;

  constructor({ kind, namespace }: PolicyRef, { match = {} }: ClusterLockPolicySpec) {
    this.#isLocal = kind === 'LockPolicy';
    this.#namespaceRank = rankingOf(this.#isLocal ? [namespace] : match.namespaces, match.excludeNamespaces);
    this.#selector = match.namespaceSelector;
    this.nameRank = rankingOf(match.names, match.excludeNames);
    this.kinds = match.kinds ?? lockKinds;
  }

  /**
   * Ranks how specifically the policy selects a namespace; null if the policy does not cover the namespace. With equally specific name
   * patterns, a policy with a `namespaceSelector` ranks above a policy without one.
   */
  namespaceRank(namespace: string, labels: Labels): number | null {
    const rank = this.#namespaceRank(namespace);
    if (rank === null) return null;
    if (this.#selector === undefined) return 2 * rank;
    return selectorMatches(this.#selector, labels) ? 2 * rank + 1 : null;
  }

  /**
   * Ranks how specifically the policy selects a lock; null if the policy does not cover the lock. A LockPolicy outranks any
   * ClusterLockPolicy; after that, the match on the lock's namespace counts, then on its name, then on its kind.
   */
  lockRank({ kind, namespace, name }: LockRef, labels: Labels): number | null {
    const namespaceRank = this.namespaceRank(namespace, labels);
    if (namespaceRank === null || !this.kinds.includes(kind)) return null;
    const nameRank = this.nameRank(name);
    if (nameRank === null) return null;
    const digits = [Number(this.#isLocal), namespaceRank, nameRank, lockKinds.length - this.kinds.length];
    return digits.reduce((rank, digit) => rank * radix + digit);
  }
}

/**
 * Compiles name patterns into a function that ranks a name by the most specific pattern that matches it. The function returns null for a
 * name that matches no pattern, or matches an exclusion.
 */
function rankingOf(patterns: readonly string[] = ['*'], excluded: readonly string[] = []): Ranking {
  const exclusions = excluded.map(compilePattern);
  const narrowToWide = patterns
    .map((pattern) => ({ matches: compilePattern(pattern), rank: patternSpecificity(pattern) }))
    .sort((a, b) => b.rank - a.rank);
  return (name) => {
    const found = narrowToWide.find(({ matches }) => matches(name));
    return found === undefined || exclusions.some((matches) => matches(name)) ? null : found.rank;
  };
}
