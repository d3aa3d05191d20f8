import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { LeaseTombstone } from '../../../../src/core/facts.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { judge, reasonsOf } from '../../../support/decisions.ts';
import {
  create,
  entry,
  facts,
  holderPod,
  observedFor,
  pod,
  record,
  stored,
  t0,
  untracked,
  update,
  user,
  withEntries,
  type RecordOptions,
} from '../../../support/locks.ts';

/** A lock of `a` that was deleted `ageMs` after its last renewal. */
function tombstoneAged(ageMs: number, attribution: LeaseTombstone['attribution'] = 'other'): LeaseTombstone {
  return {
    state: stored(record({ holder: 'a' }), t0),
    observation: observedFor(ageMs),
    attribution,
    holderPod: null,
  };
}

describe('C1: creating a free lock is allowed', () => {
  it('C1: an object without a record is created', () => {
    const empty = {
      ...stored(record({ holder: null, renewed: null, durationS: null }), t0),
      stamps: { entries: [], count: 0 },
    };
    expect(judge(create(empty))).toMatchObject({
      outcome: 'Allow',
      transition: 'create-free',
      violations: [],
      effect: null,
    });
  });

  it('C1: even under a live tombstone', () => {
    const empty = stored(record({ holder: null, renewed: null, durationS: null }), t0);
    expect(judge(create(empty), facts({ tombstone: tombstoneAged(1000) })).violations).toEqual([]);
  });
});

describe('C2: creating a held lock is allowed unless a tombstone protects its name', () => {
  it('C2: client-go creates with acquire time equal to renew time', () => {
    const decision = judge(create(stored(record({ holder: 'b' }), t0)));
    expect(decision).toMatchObject({ outcome: 'Allow', transition: 'create-held', violations: [] });
    expect(decision.effect).toEqual({
      kind: 'asserted',
      uid: '',
      replaces: 'nothing',
      holder: 'b',
      renewTime: new Date(t0).toISOString(),
      pod: { namespace: 'team', name: 'b', uid: 'b' },
    });
  });

  it('C2: Patroni creates with seven transitions and an acquire time an hour old', () => {
    const after = stored(record({ holder: 'b', transitions: 7, acquired: t0 - 3_600_000 }), t0);
    expect(judge(create(after)).violations).toEqual([]);
  });

  it('C2: a first record without a duration is created', () =>
    expect(judge(create(stored(record({ holder: 'b', durationS: null }), t0))).outcome).toBe('Allow'));

  it('C2: the former holder takes its deleted lock back at once', () => {
    const after = stored(record({ holder: 'a' }), t0 + 1000);
    expect(judge(create(after, pod('a')), facts({ tombstone: tombstoneAged(1000) })).violations).toEqual([]);
  });

  it('C2: anybody takes a deleted lock once its lease has expired', () => {
    const after = stored(record({ holder: 'b', renewed: t0 + 15_000 }), t0 + 15_000);
    expect(judge(create(after), facts({ tombstone: tombstoneAged(15_000) })).violations).toEqual([]);
  });
});

describe('C3: a deleted live lock is not taken by another before its lease has expired', () => {
  const after = stored(record({ holder: 'b', renewed: t0 + 3000 }), t0 + 3000);

  it('C3: another identity is rejected', () => {
    const decision = judge(create(after), facts({ tombstone: tombstoneAged(3000) }));
    expect(decision.outcome).toBe('Deny');
    expect(reasonsOf(decision)).toEqual(['C3 PrematureRecreation Deny']);
    expect(decision.effect).toBeNull();
    expect(decision.expiry).toMatchObject({ verdict: 'live', holder: 'a' });
    expect(decision.violations[0]?.message).toContain('`a`');
  });

  it('C3: nothing is rejected once the process that held it has ended; the API server is asked first', () => {
    const known = facts({ tombstone: { ...tombstoneAged(3000), holderPod } });
    expect(judge(create(after), known)).toMatchObject({ question: { pod: holderPod }, violations: [] });
    const knowing = (holderProcess: 'ended' | 'running' | 'unknown') =>
      reasonsOf(judge(create(after), { ...known, holderPods: { ...known.holderPods, holderProcess } }));
    expect(knowing('ended')).toEqual([]);
    expect(knowing('running')).toEqual(['C3 PrematureRecreation Deny']);
    expect(knowing('unknown')).toEqual(['C3 PrematureRecreation Deny']);
  });

  it('C3: only a warning if it is unknown who deleted the lock', () => {
    const decision = judge(create(after), facts({ tombstone: tombstoneAged(3000, 'unknown') }));
    expect(decision.outcome).toBe('Allow');
    expect(reasonsOf(decision)).toEqual(['C3 PrematureRecreation Warn']);
  });

  it('C3: only a warning if the age of the deleted lease is uncertain', () => {
    const observation = { ageMs: { min: 0, max: 20_000 }, stampedAt: null };
    const tombstone: LeaseTombstone = {
      state: untracked,
      observation,
      attribution: 'other',
      holderPod: null,
    };
    expect(reasonsOf(judge(create(after), facts({ tombstone })))).toEqual(['C3 UncertainExpiry Warn']);
  });

  it('C3: the stamps of the last state decide if nothing was observed', () => {
    const tombstone: LeaseTombstone = { ...tombstoneAged(0), observation: null };
    expect(reasonsOf(judge(create(after), facts({ tombstone })))).toEqual(['C3 PrematureRecreation Deny']);
  });
});

describe('C3: re-creation with the identity of the former holder', () => {
  const after = stored(record({ holder: 'a', renewed: t0 + 3000 }), t0 + 3000);
  const runs = { holderProcess: 'running' } as const;

  it('C3: rejected while the pod that held it runs', () => {
    const known = facts({ tombstone: { ...tombstoneAged(3000), holderPod }, holderPods: runs });
    expect(reasonsOf(judge(create(after), known))).toEqual(['C3 PrematureRecreation Deny']);
    expect(judge(create(after, pod('a')), known).violations).toEqual([]);
  });

  it('C3: rejected by a pod that used another identity, whoever deleted the lock', () => {
    for (const attribution of ['other', 'unknown'] as const) {
      const known = facts({
        tombstone: { ...tombstoneAged(3000, attribution), holderPod },
        holderPods: { holderProcess: 'unknown', requesterAsserted: 'b' },
      });
      expect(reasonsOf(judge(create(after), known))).toEqual(['C3 PrematureRecreation Deny']);
    }
  });

  it('C3: allowed in doubt, without a warning: nobody else takes it', () => {
    const observation = { ageMs: { min: 0, max: 20_000 }, stampedAt: null };
    const tombstone: LeaseTombstone = { state: untracked, observation, attribution: 'other', holderPod };
    expect(judge(create(after), facts({ tombstone, holderPods: runs }))).toMatchObject({
      expiry: { verdict: 'doubt' },
      violations: [],
    });
  });
});

describe('C5: a deleted live lock is put back as it was', () => {
  const known = facts({
    tombstone: { ...tombstoneAged(3000), holderPod },
    holderPods: { holderProcess: 'running' },
  });
  const copy = (change: RecordOptions = {}, manager: string | null = 'kubectl') =>
    stored(record({ holder: 'a', ...change }), t0 + 3000, manager);

  it.each([t0, t0 - 3_600_000])(
    'C5: it passes with the renew time %i, and the holder keeps its pod',
    (renewed) => {
      for (const requester of [pod('b'), user()])
        expect(judge(create(copy({ renewed }), requester), known)).toMatchObject({
          violations: [],
          effect: { kind: 'asserted', holder: 'a', pod: holderPod },
        });
    },
  );

  it('C5: its writer does not stand in for an unknown pod', () =>
    expect(judge(create(copy()), facts({ tombstone: tombstoneAged(3000) })).effect).toMatchObject({
      pod: null,
    }));

  it('C5: its writer need not be a candidate', () => {
    const settings = { ...builtInDefaults, candidates: { ...builtInDefaults.candidates, usernames: [] } };
    expect(decide(create(copy()), known, settings).violations).toEqual([]);
    expect(reasonsOf(decide(create(copy()), facts(), settings))).toEqual(['P2 CandidateNotAllowed Deny']);
  });

  it.each([
    ['another holder', copy({ holder: 'b' })],
    ['a shorter lease', copy({ durationS: 14 })],
    ['a longer lease', copy({ durationS: 16 })],
    ['a later renew time', copy({ renewed: t0 + 1 })],
    ['no renew time', copy({ renewed: null, acquired: t0 })],
    ['no stamps', copy({}, null)],
  ])('C5: a record with %s is no copy', (_, after) =>
    expect(reasonsOf(judge(create(after), known))).toEqual(['C3 PrematureRecreation Deny']),
  );

  it('C5: nor is an update, which may be of a lock without stamps', () => {
    const empty = { ...stored(record({ holder: null, renewed: null }), t0, null), uid: 'uid-2' };
    expect(reasonsOf(judge(update(empty, copy()), known))).toContain('U3 PrematureRecreation Deny');
  });
});

describe('U19 on creation', () =>
  it('U19: a lock is created with the entries that it had in a backup', () => {
    const after = withEntries(stored(record({ holder: 'b' }), t0), [
      entry('client', t0, { renewTime: true, holder: true }),
      entry('somebody', t0 - 60_000),
    ]);
    expect(reasonsOf(judge(create(after, user())))).toEqual([]);
  }));
