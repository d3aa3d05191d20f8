import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import type { LockWrite } from '../../../../src/core/lock.ts';
import { lastingStaleClause } from '../../../../src/core/clauses.ts';
import { at, create, facts, record, stored, t0, update, type RecordOptions } from '../../../support/locks.ts';
import { judge } from '../../../support/decisions.ts';
import { change, creation } from '../writes.ts';

const dayMs = 86_400_000;

/** What S1 does to `b`, which takes the lock `afterMs` after it was last written. */
function answerTo(written: RecordOptions, afterMs: number, held: RecordOptions = {}): string {
  const before = stored(record(held), t0, 'a');
  const after = stored(record({ holder: 'b', transitions: 1, ...written }), t0 + afterMs, 'b', before);
  const { violations } = decide(
    update(before, after),
    facts({ serverNow: at(t0 + afterMs) }),
    builtInDefaults,
  );
  return violations.find(({ clause }) => clause === 'S1')?.enforcement ?? 'nothing';
}

describe('a takeover that keeps the renew time', () => {
  const onlyAcquired = { renewed: null, acquired: t0 };

  it.each<[string, RecordOptions, RecordOptions]>([
    ['keeps the acquire time', {}, {}],
    ['removes the acquire time', { acquired: null }, {}],
    ['finds and writes no acquire time', { acquired: null }, { acquired: null }],
    ['keeps an acquire time that is the only time', onlyAcquired, onlyAcquired],
  ])('and %s is always rejected in an election, and elsewhere for one more lease', (_, written, held) => {
    const answersWith = (more: RecordOptions): string[] =>
      [20_000, 40_000, 3 * dayMs].map((ms) => answerTo({ ...written, ...more }, ms, { ...held, ...more }));
    expect(answersWith({})).toEqual(['Deny', 'Deny', 'Deny']);
    expect(answersWith({ transitions: null })).toEqual(['Deny', 'Warn', 'Warn']);
  });

  it.each([20_000, 3 * dayMs])('passes with a new acquire time after %i ms', (afterMs) =>
    expect(answerTo({ acquired: t0 + afterMs }, afterMs)).toBe('nothing'),
  );

  it('passes in the second in which the holder has let go, because whole seconds repeat', () =>
    expect(answerTo({}, 500, { durationS: 1 })).toBe('nothing'));
});

describe('a new holder that keeps the times of a release', () => {
  it.each<[string, string, number, RecordOptions, RecordOptions]>([
    ['Deny', 'it writes only itself, at once', 500, { transitions: 0 }, {}],
    ['Deny', 'it counts a transition, much later', 60_000, {}, {}],
    ['Deny', 'the last holder has left its identity', 500, { transitions: 0 }, { holder: 'a' }],
    ['nothing', 'it may be a candidate with a lease of one second', 500, {}, {}],
    ['nothing', 'it writes a duration', 60_000, { durationS: 15 }, {}],
    ['nothing', 'it shortens the duration itself', 60_000, {}, { durationS: 15 }],
    ['nothing', 'it writes an acquire time', 60_000, { acquired: t0 + 60_000 }, {}],
    [
      'nothing',
      'the lock is no election, as with Terraform',
      60_000,
      { transitions: null },
      { transitions: null },
    ],
    ['nothing', 'the lock has no times', 60_000, { renewed: null }, { renewed: null }],
  ])('gets %s if %s', (answer, _, afterMs, written, last) => {
    const released = { holder: null, durationS: 1, ...last };
    expect(answerTo({ durationS: 1, ...written }, afterMs, released)).toBe(answer);
  });
});

describe('a renew time from long ago', () => {
  const afterMs = 600_000;
  const renewed = t0 + afterMs - dayMs - 1;

  it.each<[string, string, RecordOptions, RecordOptions]>([
    ['Deny', 'it is more than a day behind', {}, {}],
    ['Deny', 'the acquire time is right', { acquired: t0 + afterMs }, {}],
    ['Deny', 'the new lease lasts a week', { durationS: 7 * 86_400 }, {}],
    ['Deny', 'the duration is removed', { durationS: null }, {}],
    ['Deny', 'the lock had no duration', {}, { durationS: null }],
    ['Warn', 'it is just one day behind', { renewed: renewed + 1 }, {}],
    ['Warn', 'the lock is free', {}, { holder: null }],
    ['nothing', 'the holder renews', { holder: 'a' }, {}],
    ['nothing', 'the lock is no election', { durationS: null }, { durationS: null }],
  ])('gets %s if %s', (answer, _, written, held) =>
    expect(answerTo({ renewed, ...written }, afterMs, held)).toBe(answer),
  );

  it('in a new lock is not said to have expired', () => {
    const [warning] = decide(create(stored(record({ renewed }), t0)), facts(), builtInDefaults).violations;
    expect(warning?.message).toContain('the lease counts from this write');
    expect(warning?.message).not.toContain('expired');
  });
});

describe('under staleRenewTime: Deny, a new holder passes', () => {
  const isRejected = (write: LockWrite, known = facts({ serverNow: at(t0 + 2000) })) =>
    decide(write, known, { ...builtInDefaults, staleRenewTime: 'Deny' }).violations.some(
      ({ clause }) => clause === lastingStaleClause,
    );
  const free = { holder: null, renewed: t0 - 60_000 };

  it('with the present renew time, although it keeps the last acquire time', () => {
    expect(isRejected(change(free, { holder: 'b' }))).toBe(false);
    expect(isRejected(change(free, { holder: 'b', renewed: free.renewed }))).toBe(true);
  });

  it('with an old renew time if it writes no duration, or if the API server’s time is unknown', () => {
    const behind = { holder: 'b', renewed: t0 - 30_000 };
    expect(isRejected(change(free, behind))).toBe(true);
    expect(isRejected(change(free, { ...behind, durationS: null }))).toBe(false);
    expect(isRejected(create(stored(record(behind), t0, null)), facts())).toBe(false);
  });
});

it('a renew time that the identity has stored before is stale only if it is behind', () => {
  const isStale = (renewed: number) => {
    const known = facts({ serverNow: at(t0 + 2000), storedRenewTimes: [renewed] });
    return judge(creation({ holder: 'b', renewed }), known).violations.some(({ clause }) => clause === 'S2');
  };
  expect([isStale(t0 - 5000), isStale(t0 + 9000)]).toEqual([true, false]);
});
