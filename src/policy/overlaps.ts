/**
 * Finds the overlaps of name patterns. A name that matches several patterns can get settings that none of them has alone. Pure.
 *
 * INVARIANT: take a name that matches no pattern of `leftOut`, and from each list at most one pattern that it matches. Then it matches one of
 * `patterns` that lies within all of those. So the typical names of `patterns` meet the policies in every combination that real names do.
 */
import { intersectPatterns, isWithin } from './pattern.ts';

export interface Overlaps {
  /** The given patterns and their overlaps. */
  readonly patterns: readonly string[];
  /** The given patterns whose overlaps exceed a limit. Earlier lists come first. */
  readonly leftOut: readonly string[];
}

/** LIMIT: the steps grow exponentially with the number of stars, and a tenant chooses the patterns. */
const stepsMax = 200_000;

interface Budget {
  steps: number;
  overlaps: number;
}

/** Each list can multiply the number of overlaps, so the caller limits it. */
export function withOverlaps(lists: readonly (readonly string[])[], overlapsMax: number): Overlaps {
  const budget = { steps: stepsMax, overlaps: overlapsMax };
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

/** Null once the budget is spent. */
function overlapsOf(pattern: string, others: readonly string[], budget: Budget): readonly string[] | null {
  const overlaps: string[] = [];
  for (const other of others) {
    if (!cross(pattern, other)) continue;
    const found = budget.overlaps < 0 ? [] : [...new Set(intersect(pattern, other, budget))];
    if (budget.steps < 0 || found.length > budget.overlaps) budget.overlaps = -1;
    if (budget.overlaps < 0) return null;
    const kept = widest(found);
    budget.overlaps -= kept.length;
    budget.steps -= found.length ** 2;
    overlaps.push(...kept);
  }
  return overlaps;
}

/** Drops the patterns that lie within another. */
export function widest(patterns: readonly string[]): readonly string[] {
  let kept: readonly string[] = [];
  for (const pattern of patterns)
    if (!kept.some((wider) => isWithin(pattern, wider)))
      kept = [...kept.filter((each) => !isWithin(each, pattern)), pattern];
  return kept;
}

function cross(a: string, b: string): boolean {
  return intersectPatterns(a, b) !== null && !isWithin(a, b) && !isWithin(b, a);
}

/** Patterns for exactly the names that match both: `app-*` and `*-dev` give `app-*-dev` and `app-dev`. No two stars are adjacent in them. */
function intersect(a: string, b: string, budget: Budget): readonly string[] {
  const found: string[] = [];
  const walk = (i: number, j: number, head: string): void => {
    const [x, y] = [a[i], b[j]];
    if ((budget.steps -= 1) < 0) return;
    if (x === undefined && y === undefined) return void found.push(head);
    // A star ends here. Two stars can first take any text together.
    const shared = x === '*' && y === '*' && !head.endsWith('*') ? `${head}*` : head;
    if (x === '*') walk(i + 1, j, shared);
    if (y === '*') walk(i, j + 1, shared);
    // Or both patterns take the next character.
    const char = x === '*' ? y : x;
    if (char !== undefined && char !== '*' && (y === char || y === '*'))
      walk(i + Number(x !== '*'), j + Number(y !== '*'), head + char);
  };
  walk(0, 0, '');
  return found;
}
