/**
 * Computes the overlaps of wildcard name patterns: the names that match both `app-*` and `*-db` are those of `app-*-db` and `app-db`. A
 * lock in an overlap can get settings that neither pattern gives alone, so callers check one placeholder name for each resulting pattern
 * instead of all possible names.
 *
 * INVARIANT: if a name matches patterns from several input lists, one from each, the result has a pattern that matches the name and is at
 * least as narrow as each of those patterns. Patterns of the same list are not combined, and the guarantee excludes the patterns in
 * `leftOut`.
 */
import { isPatternSubsetOf, patternsOverlap } from './pattern.ts';

interface PatternOverlaps {
  /** The input patterns, plus one for each overlap. */
  readonly patterns: readonly string[];
  /** The input patterns that were skipped for lack of budget. Earlier lists use it first. */
  readonly leftOut: readonly string[];
}

interface Budget {
  /** How many more overlaps may be added. Each further list of patterns can multiply their number. -1 once either budget is used up. */
  overlaps: number;
  /** How many more steps may be taken. They grow exponentially with the number of wildcards, which tenants choose. */
  steps: number;
}

/** Adds to several lists of patterns the overlaps between the lists, as far as `limits` allow. */
export function withOverlaps(
  lists: readonly (readonly string[])[],
  limits: Readonly<Budget>,
): PatternOverlaps {
  const budget = { ...limits };
  const patterns = new Set<string>();
  const leftOut: string[] = [];
  for (const list of lists) {
    const earlier = [...patterns].filter((each) => each.includes('*'));
    for (const pattern of list) {
      const added = pattern.includes('*') ? overlapsOf(pattern, earlier, budget) : [];
      if (added === null) leftOut.push(pattern);
      else for (const each of [pattern, ...added]) patterns.add(each);
    }
  }
  return { patterns: [...patterns], leftOut };
}

/** The overlaps of one pattern with the others. Null if the budget is used up. */
function overlapsOf(pattern: string, others: readonly string[], budget: Budget): readonly string[] | null {
  const overlaps: string[] = [];
  for (const other of others) {
    // If one pattern is a subset of the other, it is their overlap.
    if (
      !patternsOverlap(pattern, other) ||
      isPatternSubsetOf(pattern, other) ||
      isPatternSubsetOf(other, pattern)
    )
      continue;
    const found = budget.overlaps < 0 ? [] : [...new Set(intersect(pattern, other, budget))];
    // `dropSubsumedPatterns` below compares every pair.
    budget.steps -= found.length ** 2;
    if (budget.steps < 0 || found.length > budget.overlaps) budget.overlaps = -1;
    if (budget.overlaps < 0) return null;
    const kept = dropSubsumedPatterns(found);
    budget.overlaps -= kept.length;
    overlaps.push(...kept);
  }
  return overlaps;
}

/** Drops each pattern whose names another one matches too. */
export function dropSubsumedPatterns(patterns: readonly string[]): readonly string[] {
  let kept: readonly string[] = [];
  for (const pattern of patterns)
    if (!kept.some((wider) => isPatternSubsetOf(pattern, wider)))
      kept = [...kept.filter((each) => !isPatternSubsetOf(each, pattern)), pattern];
  return kept;
}

/** Patterns that together match exactly the names that match both. No result has two adjacent `*`. */
function intersect(a: string, b: string, budget: Budget): readonly string[] {
  const found: string[] = [];
  const walk = (i: number, j: number, head: string): void => {
    const x = a[i];
    const y = b[j];
    budget.steps -= 1;
    if (budget.steps < 0) return;
    if (x === undefined && y === undefined) {
      found.push(head);
      return;
    }
    // Consume one literal character, if both patterns can match it.
    const char = x === '*' ? y : x;
    const isLiteral = char !== undefined && char !== '*';
    if (isLiteral && (y === char || y === '*'))
      walk(i + Number(x !== '*'), j + Number(y !== '*'), head + char);
    // A `*` may also stop matching here. If both patterns are at a `*`, their intersection gets a `*` too.
    const shared = x === '*' && y === '*' && !head.endsWith('*') ? `${head}*` : head;
    if (x === '*') walk(i + 1, j, shared);
    if (y === '*') walk(i, j + 1, shared);
  };
  walk(0, 0, '');
  return found;
}
