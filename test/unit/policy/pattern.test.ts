import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseDurationMs } from '../../../src/policy/duration.ts';
import {
  compilePattern,
  isPatternSubsetOf,
  matchesPattern,
  patternSpecificity,
  patternsOverlap,
} from '../../../src/policy/pattern.ts';
import { selectorMatches } from '../../../src/policy/selector.ts';

describe('matchesPattern', () => {
  it.each([
    ['a', 'a', true],
    ['a', 'ab', false],
    ['*', '', true],
    ['a*', 'a', true],
    ['a*', 'ba', false],
    ['*a', 'ba', true],
    ['a*b', 'ab', true],
    ['a*ba', 'aba', true],
    ['ab*ba', 'aba', false],
    ['a*b*c', 'a-b-b-c', true],
    ['a*b*b', 'a-b', false],
    ['a**b', 'a-b', true],
    ['*-*-*', 'team-a', false],
    ['*-*-*', 'team-a-b', true],
    ['*-leader-*', 'my-leader-election', true],
  ])('%s and %s: %s', (pattern, name, expected) => expect(matchesPattern(pattern, name)).toBe(expected));

  it('agrees with a regular expression', async () => {
    const text = fc.string({ unit: fc.constantFrom('a', 'b', '*'), maxLength: 8 });
    await fc.assert(
      fc.property(text, fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 8 }), (pattern, name) => {
        expect(matchesPattern(pattern, name)).toBe(
          new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(name),
        );
      }),
    );
  });

  it('is not slowed down by a pattern that would make a regular expression backtrack for ever', () => {
    expect(matchesPattern('*a'.repeat(120), 'a'.repeat(253))).toBe(true);
    expect(matchesPattern(`${'*a'.repeat(120)}b`, 'a'.repeat(253))).toBe(false);
  });

  it('counts a name narrower than any pattern, and a longer pattern narrower than a shorter', () => {
    const order = ['*', 'a*', 'a*b', `${'a'.repeat(252)}*`, 'a'];
    expect(order.toSorted((a, b) => patternSpecificity(a) - patternSpecificity(b))).toEqual(order);
  });
});

describe('all short patterns', () => {
  const textsOf = (letters: readonly string[], lengthMax: number): string[] =>
    lengthMax === 0
      ? ['']
      : ['', ...textsOf(letters, lengthMax - 1).flatMap((text) => letters.map((each) => text + each))];

  function namesOf(pattern: string, names: readonly string[]): string[] {
    const regex = new RegExp(`^${pattern.replaceAll('*', '.*')}$`);
    return names.filter((name) => regex.test(name));
  }

  it('match the same names as a regular expression', () => {
    const names = textsOf(['a', 'b'], 4);
    const wrong = textsOf(['a', 'b', '*'], 6).filter((pattern) => {
      const expected = new Set(namesOf(pattern, names));
      const compiled = compilePattern(pattern);
      return names.some(
        (name) =>
          compiled(name) !== expected.has(name) || matchesPattern(pattern, name) !== expected.has(name),
      );
    });
    expect(wrong).toEqual([]);
  });

  it('overlap and contain each other as their sets of names do', () => {
    // Only a `*` matches the `c`.
    const names = textsOf(['a', 'b', 'c'], 4);
    const sets = textsOf(['a', 'b', '*'], 3).map((each) => [each, new Set(namesOf(each, names))] as const);
    for (const [a, ofA] of sets)
      expect(
        sets.map(([b]) => [b, patternsOverlap(a, b), isPatternSubsetOf(a, b)]),
        a,
      ).toEqual(
        sets.map(([b, ofB]) => [
          b,
          [...ofA].some((name) => ofB.has(name)),
          [...ofA].every((name) => ofB.has(name)),
        ]),
      );
  });
});

describe('parseDurationMs', () =>
  it.each([
    ['500ms', 500],
    ['1.5s', 1_500],
    ['2m', 120_000],
    ['1h', 3_600_000],
    ['1h30m', 5_400_000],
    ['720h0m0s', 2_592_000_000],
    ['1m1.5s250ms', 61_750],
    ['1h30', null],
    ['0s', 0],
    ['1', null],
    ['-1s', null],
    ['1 s', null],
    ['', null],
  ])('%s is %s', (text, expected) => expect(parseDurationMs(text)).toBe(expected)));

describe('selectorMatches', () => {
  const labels = { team: 'a', tier: 'gold' };

  it.each([
    ['an empty selector', {}, true],
    ['an equal label', { matchLabels: { team: 'a' } }, true],
    ['another value', { matchLabels: { team: 'b' } }, false],
    ['In', { matchExpressions: [{ key: 'team', operator: 'In', values: ['a', 'b'] }] }, true],
    ['In, absent', { matchExpressions: [{ key: 'x', operator: 'In', values: ['a'] }] }, false],
    ['NotIn', { matchExpressions: [{ key: 'team', operator: 'NotIn', values: ['a'] }] }, false],
    ['NotIn, absent', { matchExpressions: [{ key: 'x', operator: 'NotIn', values: ['a'] }] }, true],
    ['Exists', { matchExpressions: [{ key: 'tier', operator: 'Exists' }] }, true],
    ['an inherited property', { matchExpressions: [{ key: 'constructor', operator: 'Exists' }] }, false],
    ['DoesNotExist', { matchExpressions: [{ key: 'tier', operator: 'DoesNotExist' }] }, false],
    [
      'all of several',
      { matchLabels: { team: 'a' }, matchExpressions: [{ key: 'x', operator: 'Exists' }] },
      false,
    ],
  ] as const)('%s', (_, selector, expected) =>
    expect(selectorMatches(structuredClone(selector) as Parameters<typeof selectorMatches>[0], labels)).toBe(
      expected,
    ),
  );
});
