/**
 * Finds the overlaps of name patterns, such as `app-*-db` and `app-db` for `app-*` and `*-db`. A lock in an overlap can get settings that
 * neither pattern has alone, so callers try the `typicalName` of each result instead of all possible names. Pure.
 *
 * INVARIANT: however one pattern is chosen from each of some lists, every name that matches all chosen patterns also matches a result that
 * lies within them. Patterns of the same list are not combined, and those in `leftOut` are not covered.
 */
import { isPatternSubsetOf, patternsOverlap } from './pattern.ts';

export interface PatternOverlaps {
  /** The given patterns and their overlaps. */
  readonly patterns: readonly string[];
  /** The given patterns whose overlaps exceed a limit. Earlier lists use the budget first. */
  readonly leftOut: readonly string[];
}

interface Budget {
  /** How many more overlaps may be found. Each list of patterns can multiply their number. */
  overlaps: number;
  /** How many more steps the search may take. They grow exponentially with the number of stars, and a tenant chooses the patterns. */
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

/** The overlaps of one pattern with the others. Null once the budget is spent. */
function overlapsOf(pattern: string, others: readonly string[], budget: Budget): readonly string[] | null {
  const overlaps: string[] = [];
  for (const other of others) {
    // If one pattern lies within the other, it is their overlap itself.
    if (
      !patternsOverlap(pattern, other) ||
      isPatternSubsetOf(pattern, other) ||
      isPatternSubsetOf(other, pattern)
    )
      continue;
    const found = budget.overlaps < 0 ? [] : [...new Set(intersect(pattern, other, budget))];
    // Charge for `widestPatterns`, which compares all found overlaps in pairs.
    budget.steps -= found.length ** 2;
    if (budget.steps < 0 || found.length > budget.overlaps) budget.overlaps = -1;
    if (budget.overlaps < 0) return null;
    const kept = dropSubsumedPatterns(found);
    budget.overlaps -= kept.length;
    overlaps.push(...kept);
  }
  return overlaps;
}

/** Drops the patterns that lie within another. */
export function dropSubsumedPatterns(patterns: readonly string[]): readonly string[] {
  let kept: readonly string[] = [];
  for (const pattern of patterns)
    if (!kept.some((wider) => isPatternSubsetOf(pattern, wider)))
      kept = [...kept.filter((each) => !isPatternSubsetOf(each, pattern)), pattern];
  return kept;
}

/** Patterns for exactly the names that match both `a` and `b`. No two stars are adjacent in them. */
function intersect(a: string, b: string, budget: Budget): readonly string[] {
  const found: string[] = [];
  const walk = (i: number, j: number, head: string): void => {
    const [x, y] = [a[i], b[j]];
    if ((budget.steps -= 1) < 0) return;
    if (x === undefined && y === undefined) return void found.push(head);
    // Both patterns take the next character.
    const char = x === '*' ? y : x;
    if (char !== undefined && char !== '*' && (y === char || y === '*'))
      walk(i + Number(x !== '*'), j + Number(y !== '*'), head + char);
    // A star may also end here. If both patterns are at a star, they can first take any text together.
    const shared = x === '*' && y === '*' && !head.endsWith('*') ? `${head}*` : head;
    if (x === '*') walk(i + 1, j, shared);
    if (y === '*') walk(i, j + 1, shared);
  };
  walk(0, 0, '');
  return found;
}
