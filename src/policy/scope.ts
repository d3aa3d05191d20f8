/** Which locks a policy covers, and how specifically. A higher rank is more specific; null means not covered. */
import { lockKinds, type LockKind, type LockRef } from '../core/lock.ts';
import type { ClusterLockPolicySpec } from './api.ts';
import { patternSpecificity, compilePattern } from './pattern.ts';
import type { PolicyRef } from './policy-ref.ts';
import { selectorMatches, type Labels, type PolicyNamespaceSelector } from './selector.ts';

type Ranking = (name: string) => number | null;

/** LIMIT: above every rank, so that ranks can be the digits of one number. */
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
   * How specifically the policy covers a namespace; null: not at all. With the same patterns, a policy with a selector ranks above one
   * without.
   */
  namespaceRank(namespace: string, labels: Labels): number | null {
    const rank = this.#namespaceRank(namespace);
    if (rank === null) return null;
    if (this.#selector === undefined) return 2 * rank;
    return selectorMatches(this.#selector, labels) ? 2 * rank + 1 : null;
  }

  /** Ranks by the kind of policy first, then by the lock's namespace, its name and its kind. */
  lockRank({ kind, namespace, name }: LockRef, labels: Labels): number | null {
    const namespaceRank = this.namespaceRank(namespace, labels);
    if (namespaceRank === null || !this.kinds.includes(kind)) return null;
    const nameRank = this.nameRank(name);
    if (nameRank === null) return null;
    const digits = [Number(this.#isLocal), namespaceRank, nameRank, lockKinds.length - this.kinds.length];
    return digits.reduce((rank, digit) => rank * radix + digit);
  }
}

/** Ranks a name by the narrowest pattern that matches it. The patterns are compiled once. */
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
