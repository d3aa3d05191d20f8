import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseSeed, seed } from '../support/seed.ts';

test('property tests get the seed', () =>
  expect(fc.assert(fc.property(fc.nat(), () => false))).rejects.toThrow(`seed: ${seed},`));

test.for([
  [undefined, 1],
  ['', 1],
  ['0', 0],
  ['2147483647', 2_147_483_647],
] as const)('LOCKWARDEN_SEED=%s gives the seed %i', ([text, expected]) =>
  expect(parseSeed(text)).toBe(expected),
);

test.for(['random', '-1', '1.5', '1e3', ' 1', '2147483648'])('LOCKWARDEN_SEED=%j is rejected', (text) =>
  expect(() => parseSeed(text)).toThrow(
    `LOCKWARDEN_SEED is "${text}". Give a whole number from 0 to 2147483647.`,
  ),
);
