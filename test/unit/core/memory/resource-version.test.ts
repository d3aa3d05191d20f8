import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { isOlderVersion } from '../../../../src/kube-client/resource.ts';
import {
  compareVersions,
  laterVersion,
  parseVersion,
  versionPlus,
} from '../../../../src/core/memory/resource-version.ts';

/** Small versions, those around the largest exact number, and neighbours that a number would confuse. */
const exact = fc
  .tuple(
    fc.constantFrom(10n, BigInt(Number.MAX_SAFE_INTEGER), 1_760_000_000_000_000_000n),
    fc.bigInt(-3n, 3n),
  )
  .map(([base, offset]) => base + offset);
const versionOf = (value: bigint) => parseVersion(String(value))!;

it('versions of any length compare as integers do', () =>
  fc.assert(
    fc.property(exact, exact, (a, b) => {
      expect(versionOf(a) === versionOf(b)).toBe(a === b);
      expect(compareVersions(versionOf(a), versionOf(b))).toBe(Math.sign(Number(a - b)));
      expect(String(laterVersion(versionOf(a), versionOf(b)))).toBe(String(a > b ? a : b));
      expect(isOlderVersion(String(a), String(b))).toBe(a < b);
    }),
  ));

it('a step leads to the form that parsing gives', () =>
  fc.assert(
    fc.property(exact, fc.constantFrom(-1, 0, 1), (value, steps) => {
      expect(versionPlus(versionOf(value), steps)).toBe(versionOf(value + BigInt(steps)));
    }),
  ));
