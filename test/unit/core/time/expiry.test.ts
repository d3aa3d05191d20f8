/** Boundary cases of the age of a lease. */
import { describe, expect, it } from 'vitest';
import { expiryOf, writeTimeOf } from '../../../../src/core/time/expiry.ts';
import { serverMs } from '../../../../src/core/time/time.ts';
import { entry, observedFor, record, stored, t0, untracked, withEntries } from '../../../support/locks.ts';

const toleranceMs = 1000;
const now = (ms: number) => ({ min: t0 + ms, max: t0 + ms });

/** A lock of `a` that was stamped at `t0` with a renew time `offsetMs` from it. */
const stampedAt0 = (offsetMs: number) =>
  withEntries(stored(record({ holder: 'a', renewed: t0 + offsetMs }), t0), [
    entry('a', t0, { renewTime: true }),
  ]);

describe('a renew time and its stamp', () => {
  it.each([
    [-9000, 14_000],
    [-1000, 6000],
    [-999, 5999],
    [0, 5000],
    [2000, 5000],
    [3_600_000, 5000],
  ])('agree if they are %d ms apart: the promise is at most %d ms old', (offsetMs, max) =>
    expect(expiryOf(stampedAt0(offsetMs), null, now(5000), toleranceMs)).toMatchObject({
      verdict: 'live',
      ageMs: { min: 4000, max },
      source: 'stamped',
    }),
  );

  it.each([-9001, -3_600_000])('disagree if they are %d ms apart: the age has no upper bound', (offsetMs) =>
    expect(expiryOf(stampedAt0(offsetMs), null, now(5000), toleranceMs)).toMatchObject({
      verdict: 'doubt',
      ageMs: { min: 4000, max: Infinity },
    }),
  );

  it('disagree if the renew time has no time zone', () => {
    const state = stampedAt0(0);
    const reading = {
      kind: 'record',
      record: { ...record({ holder: 'a' }), renewTime: { raw: '2026-03-01 12:00:00', at: null } },
    } as const;
    expect(expiryOf({ ...state, reading }, null, now(5000), toleranceMs).verdict).toBe('doubt');
  });
});

describe('the evidence of an age', () => {
  it('is only the record if the API server’s time is unknown', () =>
    expect(expiryOf(stampedAt0(0), null, null, toleranceMs)).toMatchObject({
      verdict: 'doubt',
      ageMs: { min: 0, max: Infinity },
      source: 'recorded',
    }));

  it('is what was observed, whether or not there is a stamp', () => {
    expect(expiryOf(stampedAt0(0), observedFor(5000), now(5000), toleranceMs)).toMatchObject({
      source: 'observed',
    });
    const listed = { ageMs: { min: 0, max: Infinity }, stampedAt: serverMs(t0) };
    expect(expiryOf(stampedAt0(0), listed, null, toleranceMs)).toMatchObject({
      verdict: 'doubt',
      source: 'observed',
    });
  });

  it('spans the gap between stamp and observation if it is within the tolerance', () => {
    const age = (observedMs: number) =>
      expiryOf(stampedAt0(-60_000), observedFor(observedMs), now(6000), toleranceMs);
    expect(age(4000)).toMatchObject({ verdict: 'live', ageMs: { min: 4000, max: 5000 } });
    expect(age(3999)).toMatchObject({ verdict: 'doubt', ageMs: { min: 3999, max: Infinity } });
  });

  it('changes the verdict exactly one tolerance before the lease ends', () => {
    const verdict = (min: number, max: number) =>
      expiryOf(untracked, { ageMs: { min, max }, stampedAt: null }, null, toleranceMs).verdict;
    expect(verdict(0, 14_000)).toBe('live');
    expect(verdict(0, 14_001)).toBe('doubt');
    expect(verdict(13_999, 14_001)).toBe('doubt');
    expect(verdict(14_000, 14_001)).toBe('expired');
  });
});

it('a lock with a duration but no time is untimed', () =>
  expect(expiryOf(stored(record({ renewed: null }), t0), null, now(0), toleranceMs)).toEqual({
    verdict: 'untimed',
  }));

it('an earlier renewal can prove that a lease without stamps is live, but not that it has expired', () => {
  const verdictAfter = (ms: number) =>
    expiryOf(untracked, { ...observedFor(ms), isOfEarlierRenewal: true }, now(ms), toleranceMs).verdict;
  expect([2_000, 60_000].map(verdictAfter)).toEqual(['live', 'doubt']);
});

it('a renew time that agrees with its stamp still bounds the age after the lease has expired', () =>
  expect(expiryOf(stampedAt0(0), null, now(20_000), toleranceMs)).toMatchObject({ ageMs: { max: 20_000 } }));

it('the time of a write covers all API servers if their clocks differ', () => {
  const clocks = { min: t0 - 5000, max: t0 + 5000 };
  expect(writeTimeOf(serverMs(t0), { ...clocks, isSpread: true })).toEqual(clocks);
  expect(writeTimeOf(serverMs(t0), clocks)?.min).toBe(t0);
});
