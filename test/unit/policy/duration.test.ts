import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseDurationFlagMs, parseDurationMs, policyDurationPattern } from '../../../src/policy/duration.ts';

const unitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const ofCrd = new RegExp(policyDurationPattern);

/** Texts such as `1.5h20s`, each with its exact value. */
function durationsIn(...units: readonly (keyof typeof unitsMs)[]) {
  const part = fc
    .tuple(fc.nat(999_999), fc.oneof(fc.constant(0), fc.nat(999)), fc.constantFrom(...units))
    .map(([whole, fraction, unit]) => {
      const thousandths = whole * 1_000 + (unit === 'ms' ? 0 : fraction);
      return {
        text: `${thousandths / 1_000}${unit}`,
        ms: Number((BigInt(thousandths) * BigInt(unitsMs[unit])) / 1_000n),
      };
    });
  return fc.array(part, { minLength: 1, maxLength: 4 }).map((parts) => ({
    text: parts.map(({ text }) => text).join(''),
    ms: parts.reduce((sum, { ms }) => sum + ms, 0),
  }));
}

const durations = durationsIn('ms', 's', 'm', 'h');

it('a duration is the sum of its parts, in a policy and in a flag', () =>
  fc.assert(
    fc.property(durations, ({ text, ms }) => {
      expect(text).toMatch(ofCrd);
      expect([parseDurationMs(text), parseDurationFlagMs(text)]).toEqual([ms, ms]);
    }),
  ));

it('only a flag may count days', () =>
  fc.assert(
    fc.property(durationsIn('d'), durationsIn('d', 'h', 's'), (days, rest) => {
      const text = days.text + rest.text;
      expect(text).not.toMatch(ofCrd);
      expect([parseDurationMs(text), parseDurationFlagMs(text)]).toEqual([null, days.ms + rest.ms]);
    }),
  ));

it('every duration that the CRD accepts gives a whole number of milliseconds', () =>
  fc.assert(fc.property(fc.stringMatching(ofCrd), (text) => Number.isSafeInteger(parseDurationMs(text)))));

it('a stray character at any place makes a duration invalid', () =>
  fc.assert(
    fc.property(durations, fc.constantFrom(' ', '\n', '-', '+', ',', '..', 'e', 'S'), ({ text }, stray) => {
      const damaged = Array.from(
        { length: text.length + 1 },
        (_, at) => text.slice(0, at) + stray + text.slice(at),
      );
      const isAccepted = (each: string): boolean =>
        ofCrd.test(each) || parseDurationMs(each) !== null || parseDurationFlagMs(each) !== null;
      expect(damaged.filter(isAccepted)).toEqual([]);
    }),
  ));
