/** Matches names against patterns in which `*` stands for any run of characters, in linear time without backtracking. */

export function matchesPattern(pattern: string, name: string): boolean {
  // Compare the literal prefix and suffix first, because most patterns fail that cheap test and need not be compiled.
  return pattern.includes('*') ? endsAgree(pattern, name) && compilePattern(pattern)(name) : pattern === name;
}

/**
 * Whether the literal prefixes and suffixes of two wildcard patterns allow a name that matches both. This test must be cheap, because it
 * runs for millions of pairs of patterns.
 */
function endsAgree(a: string, b: string): boolean {
  const tail = Math.min(a.length - a.lastIndexOf('*'), b.length - b.lastIndexOf('*')) - 1;
  if (!a.endsWith(b.slice(b.length - tail))) return false;
  const head = Math.min(headLength(a), headLength(b));
  return a.slice(0, head) === b.slice(0, head);
}

const headLength = (pattern: string): number =>
  pattern.includes('*') ? pattern.indexOf('*') : pattern.length;

export function compilePattern(pattern: string): (name: string) => boolean {
  const [first = '', ...rest] = pattern.split('*');
  if (rest.length === 0) return (name) => name === pattern;
  const last = rest.pop() ?? '';
  const pieces = rest.filter((piece) => piece !== '');
  return (name) => {
    if (name.length < first.length + last.length || !name.startsWith(first) || !name.endsWith(last))
      return false;
    return containsInOrder(pieces, name.slice(first.length, name.length - last.length));
  };
}

/**
 * Whether a text contains the literal pieces of a wildcard pattern in order.
 * INVARIANT: taking the first occurrence of each piece leaves the most text for the later pieces, so no backtracking is needed.
 */
function containsInOrder(pieces: readonly string[], text: string): boolean {
  let from = 0;
  for (const piece of pieces) {
    const at = text.indexOf(piece, from);
    if (at < 0) return false;
    from = at + piece.length;
  }
  return true;
}

/**
 * Makes a placeholder name that represents all names of a wildcard pattern, by replacing each `*` with a NUL character. No real name
 * contains that character, so narrower patterns do not match the placeholder.
 */
export function placeholderNameForPattern(pattern: string): string {
  return pattern.replaceAll('*', '\u0000');
}

/** Ranks a name pattern by its number of literal characters. An exact name ranks above every pattern with a wildcard. */
export function patternSpecificity(pattern: string): number {
  const literal = pattern.replaceAll('*', '').length;
  return pattern.includes('*') ? literal : nameNarrowness;
}

/** LIMIT: an exact name must rank above every wildcard pattern, which has at most 253 literal characters. */
const nameNarrowness = 1_000;

/** Whether at least one name matches both wildcard patterns. */
export function patternsOverlap(a: string, b: string): boolean {
  if (!a.includes('*')) return matchesPattern(b, a);
  return b.includes('*') ? endsAgree(a, b) : matchesPattern(a, b);
}

/**
 * Whether every name that `pattern` matches is also matched by `other`. The check treats `pattern` as a name, which works because only a
 * `*` in `other` can match a `*` in `pattern`.
 */
export function isPatternSubsetOf(pattern: string, other: string): boolean {
  return matchesPattern(other, pattern);
}

export function matchesEveryName(pattern: string): boolean {
  return /^\*+$/.test(pattern);
}
