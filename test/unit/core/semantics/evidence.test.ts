import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { expiryOf, writeTimeOf } from '../../../../src/core/time/expiry.ts';
import type { DecisionFacts } from '../../../../src/core/facts.ts';
import type { LockState } from '../../../../src/core/lock.ts';
import { compatibleProfile, strictProfile } from '../../../../src/core/reasons.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { serverMs } from '../../../../src/core/time/time.ts';
import { clausesOf } from '../../../support/decisions.ts';
import {
  at,
  create,
  entry,
  facts,
  heldByA,
  labelled,
  observedFor,
  record,
  stored,
  t0,
  untracked,
  update,
  withEntries,
} from '../../../support/locks.ts';

const tolerance = 1000;
const now = (ms: number) => ({ min: t0 + ms, max: t0 + ms });
const stampedNow = (ms: number) => writeTimeOf(serverMs(t0 + ms), null);

describe('E1: an observed age is checked exactly', () => {
  const verdict = (ageMs: number) => expiryOf(untracked, observedFor(ageMs), null, tolerance).verdict;

  it('E1: live up to the tolerance before the end, expired from there on', () => {
    expect(verdict(0)).toBe('live');
    expect(verdict(13_900)).toBe('live');
    expect(verdict(14_001)).toBe('expired');
    expect(verdict(15_000)).toBe('expired');
  });

  it('E1: a lease no longer than the tolerance is never live', () => {
    const short = stored(record({ holder: 'a', durationS: 1 }), t0, null);
    expect(expiryOf(short, observedFor(1), null, tolerance).verdict).toBe('expired');
  });

  it('E1: observed bounds on both sides of the end give doubt', () => {
    const observation = { ageMs: { min: 10_000, max: 20_000 }, stampedAt: null };
    expect(expiryOf(untracked, observation, null, tolerance)).toMatchObject({
      verdict: 'doubt',
      source: 'observed',
    });
  });

  it('E1: a stamp seen as it was written bounds the age on both sides', () => {
    const observation = { ageMs: { min: 0, max: Infinity }, stampedAt: serverMs(t0) };
    const moved = withEntries(untracked, [entry('a', t0 + 9000, { renewTime: true })]);
    expect(expiryOf(moved, observation, stampedNow(13_000), tolerance)).toMatchObject({
      verdict: 'live',
      ageMs: { min: 12_000, max: 14_000 },
    });
    expect(expiryOf(moved, observation, stampedNow(15_000), tolerance).verdict).toBe('expired');
  });
});

describe('E2: a stamp bounds the age from below, and from above if the renew time agrees', () => {
  const verdict = (state: LockState, ms: number) => expiryOf(state, null, stampedNow(ms), tolerance).verdict;

  it('E2: agreement: D - 2 s is live, D - 1 s is doubt, D is expired', () => {
    expect(verdict(heldByA, 13_000)).toBe('live');
    expect(verdict(heldByA, 14_000)).toBe('doubt');
    expect(verdict(heldByA, 15_000)).toBe('expired');
  });

  it('E2: a renew time that was written up to the tolerance before its stamp still agrees, and lengthens the age', () => {
    const late = withEntries(stored(record({ holder: 'a', renewed: t0 - 900 }), t0), [
      entry('a', t0, { renewTime: true }),
    ]);
    expect(expiryOf(late, null, stampedNow(12_000), tolerance)).toMatchObject({
      ageMs: { min: 11_000, max: 13_900 },
    });
  });

  for (const [what, renewed, early] of [
    ['the holder’s clock is a minute fast', t0 + 60_000, 'live'],
    ['the holder’s clock is a minute slow', t0 - 60_000, 'doubt'],
    ['the stamp moved 5 s later than the renewal', t0 - 5000, 'live'],
  ] as const) {
    it(`E2: without agreement a lease is live only if both times say so (${what})`, () => {
      const state = withEntries(stored(record({ holder: 'a', renewed }), t0), [
        entry('a', t0, { renewTime: true }),
      ]);
      expect(verdict(state, 1000)).toBe(early);
      expect(verdict(state, 15_000)).toBe('expired');
    });
  }

  it('E2: a stamp that lies more than 10 s ahead proves nothing, though the renew time agrees', () => {
    const ahead = (ms: number) => stored(record({ holder: 'a', renewed: t0 + ms }), t0 + ms, 'a');
    expect(verdict(ahead(10_000), -1000)).toBe('live');
    expect(verdict(ahead(11_000), -1000)).toBe('doubt');
  });

  it('E2: the earliest of several owners counts, and owners without a time are ignored', () => {
    const owners = [
      entry('x', null, { renewTime: true }),
      entry('y', t0 + 9000, { renewTime: true }),
      entry('a', t0, { renewTime: true }),
    ];
    expect(expiryOf(withEntries(heldByA, owners), null, stampedNow(12_000), tolerance)).toMatchObject({
      ageMs: { min: 11_000, max: 13_000 },
    });
  });

  it('E2: entries that do not own the renew time say nothing', () => {
    const state = withEntries(heldByA, [entry('labels', t0 + 9000), entry('a', t0, { renewTime: true })]);
    expect(verdict(state, 15_000)).toBe('expired');
  });
});

describe('E3: the record alone proves nothing', () =>
  it('E3: an untracked, unobserved lock is in doubt however its record looks', () => {
    for (const ms of [0, 14_000, 60_000, -60_000]) {
      expect(expiryOf(untracked, null, now(ms), tolerance)).toMatchObject({
        verdict: 'doubt',
        source: 'recorded',
      });
    }
  }));

describe('E4: the API server’s time of a write', () => {
  it('E4: is the second of its stamp', () =>
    expect(writeTimeOf(serverMs(t0), null)).toEqual({ min: t0, max: t0 + 1000 }));

  it('E4: is narrowed by the replica’s estimate', () =>
    expect(writeTimeOf(serverMs(t0), { min: t0 + 200, max: t0 + 300 })).toEqual({
      min: t0,
      max: t0 + 300,
    }));

  it('E4: is widened if the two disagree', () => {
    expect(writeTimeOf(serverMs(t0), { min: t0 + 5000, max: t0 + 5100 })).toEqual({
      min: t0,
      max: t0 + 5100,
    });
    expect(writeTimeOf(serverMs(t0), { min: t0 - 5000, max: t0 - 4900 })).toEqual({
      min: t0 - 5000,
      max: t0 + 1000,
    });
  });

  it('E4: is the estimate if the write has no stamp, and null without either', () => {
    expect(writeTimeOf(null, { min: 1, max: 2 })).toEqual({ min: 1, max: 2 });
    expect(writeTimeOf(null, null)).toBeNull();
  });
});

describe('E5: contradicting evidence widens the bounds', () =>
  it('E5: a monotonic clock that stopped while the stamps advanced gives doubt, never a rejection', () => {
    const after = stored(
      record({ holder: 'b', renewed: t0 + 60_000, transitions: 1 }),
      t0 + 60_000,
      'b',
      heldByA,
    );
    const decision = decide(
      update(heldByA, after),
      facts({ observation: observedFor(2000) }),
      builtInDefaults,
    );
    expect(decision.outcome).toBe('Allow');
    expect(decision.expiry).toMatchObject({ verdict: 'doubt', ageMs: { min: 2000 } });
    expect(decision.violations).toMatchObject([{ reason: 'UncertainExpiry', enforcement: 'Warn' }]);
  }));

describe('E11: a holder that was written without a new renew time, as by `kubectl patch`', () => {
  const patched = stored(record({ holder: 'b' }), t0 + 6_000, 'kubectl-patch', heldByA);
  /** A replica that has only watched the patch knows no maximum age from its own clock. */
  const expiryAt = (ms: number, isAdmitted: boolean) => {
    const ageMs = { min: ms - 6_000, max: isAdmitted ? ms - 6_000 : Infinity };
    return expiryOf(patched, { ageMs, stampedAt: serverMs(t0 + 6_000) }, now(ms), tolerance);
  };

  it.each([true, false])('E11: has a whole lease from that write (admitted here: %s)', (isAdmitted) => {
    expect(expiryAt(19_000, isAdmitted).verdict).toBe('live');
    expect(expiryAt(21_000, isAdmitted).verdict).toBe('expired');
  });
});

describe('E5: latency is no contradiction', () => {
  // Stamped at the end of a second, seen by the replica in the next one.
  const seen = (lateMs: number, ageMs: number) => {
    const storedAt = t0 + 990;
    const state = labelled(stored(record({ holder: 'a', renewed: storedAt - 60_000 }), storedAt, 'a'));
    const observation = observedFor(ageMs - lateMs);
    return expiryOf(state, observation, stampedNow(990 + ageMs - ((990 + ageMs) % 1000)), tolerance);
  };

  it('E5: a promise that the replica saw some time after its stamp stays live, whatever the holder’s clock', () => {
    expect(seen(0, 2010)).toMatchObject({ verdict: 'live', ageMs: { min: 2010, max: 2010 } });
    expect(seen(400, 2010)).toMatchObject({ verdict: 'live', ageMs: { min: 1610, max: 2000 } });
  });

  it('E5: it expires by what the replica saw', () => {
    expect(seen(400, 14_400)).toMatchObject({ verdict: 'live', ageMs: { max: 14_000 } });
    expect(seen(400, 14_401).verdict).toBe('expired');
  });

  it('E5: beyond the tolerance it is doubt', () => {
    expect(seen(1000, 2010).verdict).toBe('live');
    expect(seen(1011, 2010)).toMatchObject({ verdict: 'doubt', ageMs: { max: Infinity } });
  });
});

describe('E6: no promise', () =>
  it('E6: a lock without a holder is free, and one without a duration or renew time is untimed', () => {
    expect(expiryOf(null, null, null, tolerance).verdict).toBe('free');
    expect(expiryOf(stored(record({ holder: null }), t0), null, null, tolerance).verdict).toBe('free');
    expect(expiryOf(stored(record({ durationS: null }), t0), null, null, tolerance).verdict).toBe('untimed');
    expect(expiryOf(stored(record({ renewed: null }), t0), null, null, tolerance).verdict).toBe('untimed');
  }));

describe('S: a stale renew time', () => {
  const taken = (renewed: number, options = {}) =>
    stored(record({ holder: 'b', renewed, transitions: 1, ...options }), t0 + 15_000, 'b', heldByA);
  const judge = (after: LockState) =>
    decide(update(heldByA, after), facts({ serverNow: at(t0 + 15_000) }), builtInDefaults);
  /** Checks a lock without stamps, whose age is known only from observation. */
  const judgeUntracked = (renewed: number, known: Partial<DecisionFacts>) => {
    const after = stored(record({ holder: 'b', renewed, transitions: 1 }), t0 + 15_000, null);
    return decide(update(untracked, after), facts({ serverNow: at(t0 + 15_000), ...known }), builtInDefaults);
  };

  it('S1: a takeover whose own lease has already expired is rejected', () =>
    expect(clausesOf(judge(taken(t0 - 1000)))).toEqual(['S1 Deny']));

  it('S1: the rejection says by how much the clock is behind, and when the takeover will be allowed', () =>
    expect(judge(taken(t0 - 20_000)).violations[0]?.message).toContain(
      "the new renew time is 35 s behind the API server's clock, its duration only 15 s: " +
        'correct the clock of the new holder, or try again in 16 s if nobody else has taken the lock',
    ));

  it('S1: once nobody has taken the lock for another lease, it is allowed with a warning', () => {
    const after = (ageMs: number) => judgeUntracked(t0 - 1000, { observation: observedFor(ageMs) });
    expect(clausesOf(after(29_999))).toEqual(['S1 Deny']);
    expect(after(30_000).outcome).toBe('Allow');
    expect(clausesOf(after(30_000))).toEqual(['S1 Warn']);
    expect(after(30_000).violations[0]?.message).toContain('correct the clock of the new holder');
  });

  it('S1: allowed with a warning if the age is unknown, because the wait would never end', () =>
    expect(clausesOf(judgeUntracked(t0 - 1000, {}))).toEqual(['U13 Warn', 'S1 Warn']));

  it('S1: a lock that is free, untimed or new is taken at once by any clock, with a warning', () => {
    const free = stored(record({ holder: null }), t0);
    const untimed = stored(record({ holder: 'a', durationS: null }), t0);
    const by = (before: LockState | null) =>
      stored(record({ holder: 'b', renewed: t0 - 60_000, transitions: 1 }), t0, 'b', before);
    expect(clausesOf(decide(create(by(null)), facts(), builtInDefaults))).toEqual(['S1 Warn']);
    expect(clausesOf(decide(update(free, by(free)), facts(), builtInDefaults))).toEqual(['S1 Warn']);
    expect(clausesOf(decide(update(untimed, by(untimed)), facts(), builtInDefaults))).toEqual([
      'U12 Warn',
      'S1 Warn',
    ]);
  });

  it('S1: a lock is restored from a backup of three days ago, with a warning, whatever the profile', () => {
    const backup = create(stored(record({ holder: 'a', renewed: t0 - 3 * 86_400_000 }), t0, 'restorer'));
    for (const enforcement of [compatibleProfile, strictProfile]) {
      const decision = decide(backup, facts(), { ...builtInDefaults, enforcement });
      expect(clausesOf(decision)).toEqual(['S1 Warn', 'W1 Warn']);
    }
  });

  it('S1: within a lease and the tolerance it is allowed', () =>
    expect(clausesOf(judge(taken(t0 - 900)))).toEqual([]));

  it('S1: a record that promises no time is not stale', () => {
    expect(clausesOf(judge(taken(t0 - 40_000, { durationS: null })))).toEqual([]);
    expect(
      clausesOf(
        judge(stored(record({ holder: 'b', renewed: null, transitions: 1 }), t0 + 15_000, 'b', heldByA)),
      ),
    ).toEqual([]);
  });

  it('S2: a renew time that the same identity stored before is rejected, for as long as a stale one', () => {
    const replayed = (known: Partial<DecisionFacts>) => clausesOf(judgeUntracked(t0 + 5000, known));
    const observation = observedFor(29_000);
    expect(replayed({ storedRenewTimes: [t0 + 5000], observation })).toEqual(['S2 Deny']);
    expect(replayed({ storedRenewTimes: [t0 + 5000], observation: observedFor(30_000) })).toEqual([
      'S2 Warn',
    ]);
    expect(replayed({ storedRenewTimes: [t0 + 4000], observation })).toEqual([]);
  });

  it('S2: release and acquisition within one second of whole-second times is no replay', () => {
    const known = {
      storedRenewTimes: [t0 + 14_000],
      observation: observedFor(15_000),
    };
    expect(clausesOf(judgeUntracked(t0 + 14_000, known))).toEqual([]);
  });
});

describe('W: warnings', () => {
  const judge = (options: Parameters<typeof record>[0], serverNow = at(t0 + 2000)) =>
    decide(
      update(heldByA, stored(record({ holder: 'a', acquired: t0, ...options }), t0 + 2000, 'a', heldByA)),
      facts({ serverNow }),
      builtInDefaults,
    ).violations.map((each) => `${each.clause} ${each.reason} ${each.enforcement}`);

  it('W1: a renew time more than a minute ahead or behind', () => {
    expect(judge({ renewed: t0 + 63_000 })).toEqual(['W1 RenewTimeSkewed Warn']);
    expect(judge({ renewed: t0 + 61_000 })).toEqual([]);
    expect(judge({ renewed: t0 - 59_000 })).toEqual(['W1 RenewTimeSkewed Warn', 'W2 RenewTimeBackward Warn']);
  });

  it('W2: a renewal whose renew time goes back, as at a change to winter time', () =>
    expect(judge({ renewed: t0 - 1000 })).toEqual(['W2 RenewTimeBackward Warn']));

  it('W3: transitions that change on a renewal, or do not grow by one on a takeover', () => {
    expect(judge({ renewed: t0 + 2000, transitions: 1 })).toEqual(['W3 TransitionsOdd Warn']);
    expect(judge({ renewed: t0 + 2000, transitions: null })).toEqual([]);
    const after = stored(
      record({ holder: 'b', renewed: t0 + 15_000, transitions: 0 }),
      t0 + 15_000,
      'b',
      heldByA,
    );
    expect(decide(update(heldByA, after), facts(), builtInDefaults).violations).toMatchObject([
      { clause: 'W3' },
    ]);
  });

  it('W4: an acquire time that changes on a renewal', () =>
    expect(judge({ renewed: t0 + 2000, acquired: t0 + 1 })).toEqual(['W4 AcquireTimeChanged Warn']));
});
