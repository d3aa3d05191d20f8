import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isValidName, exampleNameFor } from '../../../src/policy/names.ts';
import { labelsSatisfying } from '../../../src/features/lint/example-locks.ts';
import { withOverlaps } from '../../../src/policy/overlaps.ts';
import { isPatternSubsetOf, matchesPattern, patternsOverlap } from '../../../src/policy/pattern.ts';
import {
  selectorMatches,
  type PolicyNamespaceSelector,
  type LabelSelectorRequirement,
} from '../../../src/policy/selector.ts';
import { cases } from '../../support/effort.ts';

const long = 'a'.repeat(63);

describe('exampleNameFor', () => {
  it.each([
    ['orders', 'orders'],
    ['*', 'x'],
    ['***', 'x'],
    ['*orders', 'orders'],
    ['orders-*', 'orders-x'],
    ['*-leader', 'x-leader'],
    ['a*b', 'ab'],
    ['a-*-b', 'a--b'],
    ['a-*.b', 'a-x.b'],
    ['a.*.b', 'a.x.b'],
    ['a..b', null],
    ['a-.b', null],
    ['*.-b', null],
    ['a'.repeat(253), 'a'.repeat(253)],
    [`${'a'.repeat(252)}*`, 'a'.repeat(252)],
  ])('%s: %s', (pattern, name) => expect(exampleNameFor(pattern, 'lock')).toBe(name));

  it.each([
    ['team-*', 'team-x'],
    ['a.b', null],
    ['a*.b', null],
    [long, long],
    [`${long}*`, long],
    [`${long}a`, null],
    [`${long.slice(1)}-*`, null],
  ])('%s, a namespace: %s', (pattern, name) => expect(exampleNameFor(pattern, 'namespace')).toBe(name));

  const pattern = fc.stringMatching(/^[ab*]([-.ab*]{0,6}[ab*])?$/);
  const name = fc.stringMatching(/^[ab]([-.ab]{0,6}[ab])?$/).filter((each) => isValidName(each, 'lock'));

  it('finds a name if there is one', () =>
    fc.assert(
      fc.property(pattern, name, (text, some) => {
        const found = exampleNameFor(text, 'lock');
        if (found === null) expect(matchesPattern(text, some)).toBe(false);
        else expect(isValidName(found, 'lock') && matchesPattern(text, found)).toBe(true);
      }),
    ));

  it('withOverlaps and shareNames: find all common names, and only those', () =>
    fc.assert(
      fc.property(pattern, pattern, name, (a, b, some) => {
        const { patterns } = withOverlaps([[a], [b]], { overlaps: Infinity, steps: Infinity });
        const shared = patterns.filter((each) => isPatternSubsetOf(each, a) && isPatternSubsetOf(each, b));
        expect(patternsOverlap(a, b)).toBe(shared.length > 0);
        expect(shared.some((each) => matchesPattern(each, some))).toBe(
          matchesPattern(a, some) && matchesPattern(b, some),
        );
      }),
      { numRuns: cases(2_000) },
    ));

  it('isWithin: whatever matches the narrower matches the wider', () =>
    fc.assert(
      fc.property(pattern, pattern, name, (narrow, wide, some) => {
        if (isPatternSubsetOf(narrow, wide) && matchesPattern(narrow, some))
          expect(matchesPattern(wide, some)).toBe(true);
      }),
      { numRuns: cases(2_000) },
    ));

  it.each([
    ['orders-*', 'orders*', true],
    ['orders*', 'orders-*', false],
    ['*', '*', true],
    ['*', 'a*', false],
    ['a*c', 'a*b*c', false],
    ['a*b*c', 'a*c', true],
    ['a', '*a*', true],
  ])('isWithin(%s, %s): %s', (narrow, wide, expected) =>
    expect(isPatternSubsetOf(narrow, wide)).toBe(expected),
  );
});

describe('labelsSatisfying', () => {
  const isTeam = { matchLabels: { 'kubernetes.io/metadata.name': 'team' } };

  const a = (operator: LabelSelectorRequirement['operator'], ...values: string[]) => ({
    matchExpressions: [{ key: 'a', operator, values }],
  });

  it.each<[string, readonly PolicyNamespaceSelector[]]>([
    ['an empty selector', [{}]],
    ['labels', [{ matchLabels: { a: '1', b: '2' } }]],
    ['requirements of two selectors', [a('In', '1', '2'), a('NotIn', '1')]],
    ['any other value', [a('Exists'), a('NotIn', 'x', '1')]],
    ['absence', [a('DoesNotExist')]],
    ['the name of the namespace', [isTeam]],
  ])('meets %s', (_, selectors) => {
    const labels = labelsSatisfying([isTeam, ...selectors]);
    expect(labels).not.toBeNull();
    for (const selector of selectors) expect(selectorMatches(selector, labels ?? {})).toBe(true);
  });

  it.each<[string, readonly PolicyNamespaceSelector[]]>([
    ['two values at once', [{ matchLabels: { a: '1' } }, { matchLabels: { a: '2' } }]],
    ['presence and absence', [{ matchLabels: { a: '1' }, ...a('DoesNotExist') }]],
    ['another name of the namespace', [{ matchLabels: { 'kubernetes.io/metadata.name': 'other' } }]],
  ])('gives up on %s', (_, selectors) => expect(labelsSatisfying([isTeam, ...selectors])).toBeNull());
});
