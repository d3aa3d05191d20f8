/** Matches names against patterns in which `*` stands for any run of characters, in linear time without backtracking. */

export function matchesPattern(pattern: string, name: string): boolean {
  // Most patterns fail the cheap test of their ends, and need not be compiled.
  return pattern.includes('*') ? endsAgree(pattern, name) && compilePattern(pattern)(name) : pattern === name;
}

/** Whether the literal prefixes and suffixes allow a name that matches both. It must be cheap, because it runs for millions of pairs. */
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
    const hasBothEnds =
      name.length >= first.length + last.length && name.startsWith(first) && name.endsWith(last);
    if (!hasBothEnds) return false;
    return containsInOrder(pieces, name.slice(first.length, name.length - last.length));
  };
}

/**
 * Whether a text contains the pieces in this order.
 * INVARIANT: the first occurrence of each piece leaves the most text for the later ones, so no backtracking is needed.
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
 * A made-up name that stands for all names of a pattern. Each `*` becomes a NUL character, which no real name contains, so narrower
 * patterns do not match it.
 */
export function placeholderNameFor(pattern: string): string {
  return pattern.replaceAll('*', '\u0000');
}

/** Ranks a pattern by its number of literal characters. An exact name ranks above all wildcard patterns. */
export function patternSpecificity(pattern: string): number {
  const literal = pattern.replaceAll('*', '').length;
  return pattern.includes('*') ? literal : exactNameRank;
}

/** LIMIT: an exact name must rank above every wildcard pattern, which has at most 253 literal characters. */
const exactNameRank = 1_000;

export function patternsOverlap(a: string, b: string): boolean {
  if (!a.includes('*')) return matchesPattern(b, a);
  return b.includes('*') ? endsAgree(a, b) : matchesPattern(a, b);
}

/**
 * Whether `other` matches every name that `pattern` does. It treats `pattern` as a name, which works because only a `*` in `other` can
 * match a `*` in it.
 */
export function isPatternSubsetOf(pattern: string, other: string): boolean {
  return matchesPattern(other, pattern);
}

export function matchesEveryName(pattern: string): boolean {
  return /^\*+$/.test(pattern);
}
