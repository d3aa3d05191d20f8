import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { selectorAsRequirements, selectorMatches } from '../../../src/policy/selector.ts';
import { cases } from '../../support/effort.ts';

// Every JavaScript object inherits `constructor`, and an empty value is not a missing label.
const keys = fc.constantFrom('team', 'example.org/tier', 'constructor');
const values = fc.constantFrom('', 'a', 'ab');
const labelSets = fc.dictionary(keys, values, { maxKeys: 3, noNullPrototype: true });
const valueLists = fc.uniqueArray(values, { minLength: 1, maxLength: 3 });
const requirements = fc.oneof(
  fc.record({ key: keys, operator: fc.constantFrom('In', 'NotIn'), values: valueLists }),
  fc.record({ key: keys, operator: fc.constantFrom('Exists', 'DoesNotExist') }),
);
const selectors = fc.record(
  { matchLabels: labelSets, matchExpressions: fc.array(requirements, { maxLength: 3 }) },
  { requiredKeys: [] },
);
const runs = { numRuns: cases(500) };

it('In and Exists need the label, and NotIn and DoesNotExist are their opposites', () =>
  fc.assert(
    fc.property(labelSets, keys, valueLists, (labels, key, listed) => {
      const found = Object.entries(labels).filter(([name]) => name === key);
      const isIn = found.some(([, value]) => listed.includes(value));
      const exists = found.length > 0;
      const results = ['In', 'NotIn', 'Exists', 'DoesNotExist'].map((operator) =>
        selectorMatches({ matchExpressions: [{ key, operator, values: listed }] }, labels),
      );
      expect(results).toEqual([isIn, !isIn, exists, !exists]);
    }),
    runs,
  ));

it('a selector matches exactly if each of its requirements does', () =>
  fc.assert(
    fc.property(selectors, labelSets, (selector, labels) => {
      const meetsAll = selectorAsRequirements(selector).every((each) =>
        selectorMatches({ matchExpressions: [each] }, labels),
      );
      expect(selectorMatches(selector, labels)).toBe(meetsAll);
    }),
    runs,
  ));

it('an unknown operator selects nothing', () =>
  fc.assert(
    fc.property(requirements, labelSets, (each, labels) => {
      const misspelled = { ...each, operator: each.operator.toLowerCase() };
      expect(selectorMatches({ matchExpressions: [misspelled] }, labels)).toBe(false);
    }),
  ));
