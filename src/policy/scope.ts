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

/** LIMIT: the ranks for namespace, name and kind are the digits of one number in this base, so each must be lower than it. */
const radix = 10_000;

/** Matches locks against the `match` of one policy. */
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
   * Ranks how specifically the policy covers a namespace. With equally specific patterns, a policy with a `namespaceSelector` ranks above
   * one without.
   */
  namespaceRank(namespace: string, labels: Labels): number | null {
    const rank = this.#namespaceRank(namespace);
    if (rank === null) return null;
    if (this.#selector === undefined) return 2 * rank;
    return selectorMatches(this.#selector, labels) ? 2 * rank + 1 : null;
  }

  /**
   * Ranks how specifically the policy covers a lock. A LockPolicy outranks any ClusterLockPolicy. After that the namespace counts, then the
   * name, then the kind.
   */
  lockRank({ kind, namespace, name }: LockRef, labels: Labels): number | null {
    const namespaceRank = this.namespaceRank(namespace, labels);
    if (namespaceRank === null || !this.kinds.includes(kind)) return null;
    const nameRank = this.nameRank(name);
    if (nameRank === null) return null;
    // A policy that leaves out more kinds is more specific.
    const kindRank = lockKinds.length - this.kinds.length;
    const digits = [Number(this.#isLocal), namespaceRank, nameRank, kindRank];
    return digits.reduce((rank, digit) => rank * radix + digit);
  }
}

/** Ranks a name by the most specific pattern that matches it. */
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
