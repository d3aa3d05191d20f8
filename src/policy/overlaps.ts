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
  /** The input name patterns, plus a pattern for each overlap between them. */
  readonly patterns: readonly string[];
  /**
   * The input name patterns that were skipped, because computing their overlaps would exceed the work budget. Patterns of earlier input
   * lists use the budget first.
   */
  readonly leftOut: readonly string[];
}

interface Budget {
  /** How many more overlaps the search may produce. Each further list of patterns can multiply their number. */
  overlaps: number;
  /**
   * How many more steps the search for overlapping name patterns may take. The steps grow exponentially with the number of wildcards, which
   * tenants choose.
   */
  steps: number;
}

export function patternsWithTheirOverlaps(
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

/** Computes the patterns for the names that match both `pattern` and one of `others`. Null if the work budget is used up. */
function overlapsOf(pattern: string, others: readonly string[], budget: Budget): readonly string[] | null {
  const overlaps: string[] = [];
  for (const other of others) {
    // No new pattern is needed if two patterns share no name, or if one is a subset of the other, and so is their overlap.
    if (
      !patternsOverlap(pattern, other) ||
      isPatternSubsetOf(pattern, other) ||
      isPatternSubsetOf(other, pattern)
    )
      continue;
    const found = budget.overlaps < 0 ? [] : [...new Set(intersect(pattern, other, budget))];
    // Charge the work budget for `dropSubsumedPatterns` below, which compares every pair of the overlapping patterns found.
    budget.steps -= found.length ** 2;
    if (budget.steps < 0 || found.length > budget.overlaps) budget.overlaps = -1;
    if (budget.overlaps < 0) return null;
    const kept = dropSubsumedPatterns(found);
    budget.overlaps -= kept.length;
    overlaps.push(...kept);
  }
  return overlaps;
}

/** Removes each name pattern whose names are all matched by another pattern in the list. */
export function dropSubsumedPatterns(patterns: readonly string[]): readonly string[] {
  let kept: readonly string[] = [];
  for (const pattern of patterns)
    if (!kept.some((wider) => isPatternSubsetOf(pattern, wider)))
      kept = [...kept.filter((each) => !isPatternSubsetOf(each, pattern)), pattern];
  return kept;
}

/** Returns patterns that together match exactly the names that match both `a` and `b`. No result has two adjacent `*`. */
function intersect(a: string, b: string, budget: Budget): readonly string[] {
  const found: string[] = [];
  const walk = (i: number, j: number, head: string): void => {
    const [x, y] = [a[i], b[j]];
    if ((budget.steps -= 1) < 0) return;
    if (x === undefined && y === undefined) return void found.push(head);
    // Consume one literal character, if both patterns can match it at their current position.
    const char = x === '*' ? y : x;
    if (char !== undefined && char !== '*' && (y === char || y === '*'))
      walk(i + Number(x !== '*'), j + Number(y !== '*'), head + char);
    // A `*` may also stop matching here. If both patterns are at a `*`, their intersection gets a `*` too.
    const shared = x === '*' && y === '*' && !head.endsWith('*') ? `${head}*` : head;
    if (x === '*') walk(i + 1, j, shared);
    if (y === '*') walk(i, j + 1, shared);
  };
  walk(0, 0, '');
  return found;
}
