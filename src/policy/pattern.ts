/** Patterns over names, in which `*` stands for any run of characters. Linear in the name: there is nothing to backtrack into. */

export function matchesPattern(pattern: string, name: string): boolean {
  // Most patterns fail at once, and need not be compiled.
  return pattern.includes('*') ? endsAgree(pattern, name) && compilePattern(pattern)(name) : pattern === name;
}

/** Whether neither the first nor the last characters of two patterns rule out a common name. Called for millions of pairs. */
function endsAgree(a: string, b: string): boolean {
  const tail = Math.min(a.length - a.lastIndexOf('*'), b.length - b.lastIndexOf('*')) - 1;
  if (!a.endsWith(b.slice(b.length - tail))) return false;
  const head = Math.min(headLength(a), headLength(b));
  return a.slice(0, head) === b.slice(0, head);
}

const headLength = (pattern: string): number =>
  pattern.includes('*') ? pattern.indexOf('*') : pattern.length;

/** Compiles a pattern once, to match many names. */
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

/** INVARIANT: matching each piece at its first occurrence leaves the most text for the later pieces, so no other choice is better. */
function containsInOrder(pieces: readonly string[], text: string): boolean {
  let from = 0;
  for (const piece of pieces) {
    const at = text.indexOf(piece, from);
    if (at < 0) return false;
    from = at + piece.length;
  }
  return true;
}

/** A name that stands for all names of a pattern. No object can have it, so narrower patterns do not match it. */
export function placeholderNameForPattern(pattern: string): string {
  return pattern.replaceAll('*', '\u0000');
}

/** How specific a pattern is: its number of literal characters. An exact name ranks above every pattern. */
export function patternSpecificity(pattern: string): number {
  const literal = pattern.replaceAll('*', '').length;
  return pattern.includes('*') ? literal : nameNarrowness;
}

/** LIMIT: the rank of an exact name must be above that of the longest pattern, which has 253 characters. */
const nameNarrowness = 1_000;

/** Whether some name matches both patterns. */
export function patternsOverlap(a: string, b: string): boolean {
  if (!a.includes('*')) return matchesPattern(b, a);
  return b.includes('*') ? endsAgree(a, b) : matchesPattern(a, b);
}

/**
 * Whether every name that `pattern` matches is matched by `other` too. A star of `pattern` stands for anything, so only a star of
 * `other` can match it.
 */
export function isPatternSubsetOf(pattern: string, other: string): boolean {
  return matchesPattern(other, pattern);
}

/** Whether a pattern has only stars, and so matches every name. */
export function matchesEveryName(pattern: string): boolean {
  return /^\*+$/.test(pattern);
}
