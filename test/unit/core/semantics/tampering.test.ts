import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { expiryOf } from '../../../../src/core/time/expiry.ts';
import type { DecisionFacts } from '../../../../src/core/facts.ts';
import type { LockState, Requester } from '../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { serverMs } from '../../../../src/core/time/time.ts';
import { clausesOf, reasonsOf } from '../../../support/decisions.ts';
import {
  at,
  create,
  entry,
  facts,
  holderPod,
  observedFor,
  pod,
  record,
  stored,
  t0,
  update,
  user,
  withEntries,
  type RecordOptions,
} from '../../../support/locks.ts';

const owner = entry('a', t0, { renewTime: true, holder: true });
const heldByA = withEntries(stored(record({ holder: 'a' }), t0, 'a'), [owner]);
const live = facts({ observation: observedFor(5000) });

const judge = (before: LockState, after: LockState, known = live) =>
  reasonsOf(decide(update(before, after, user()), known, builtInDefaults));

describe('U18: the stamps of a live lock stay as the API server wrote them', () => {
  it('U18: a reset is rejected', () =>
    expect(judge(heldByA, withEntries(heldByA, []))).toEqual(['U18 EvidenceTampered Deny']));

  it('U18: a reset beside a renewal is rejected too', () => {
    const after = withEntries(
      stored(record({ holder: 'a', renewed: t0 + 5000, acquired: t0 }), t0 + 5000),
      [],
    );
    expect(judge(heldByA, after)).toEqual(['U18 EvidenceTampered Deny']);
  });

  it('U18: moving the stamp back is rejected', () =>
    expect(judge(heldByA, withEntries(heldByA, [entry('a', t0 - 60_000, { renewTime: true })]))).toEqual([
      'U18 EvidenceTampered Deny',
    ]));

  it('U18: moving it back by less than the clock skew of API servers is allowed', () =>
    expect(judge(heldByA, withEntries(heldByA, [entry('a', t0 - 2000, { renewTime: true })]))).toEqual([]));

  describe('an API server whose clock is 20 s behind stamps the write', () => {
    const restamped = (change: RecordOptions) =>
      withEntries(stored(record({ holder: 'a', ...change }), t0), [
        entry('a', t0 - 20_000, { renewTime: true, holder: true }),
      ]);
    const judgeBy = (by: Requester, change: RecordOptions, known: Parameters<typeof facts>[0]) =>
      reasonsOf(
        decide(
          update(heldByA, restamped(change), by),
          facts({ observation: observedFor(1000), ...known }),
          builtInDefaults,
        ),
      );
    const unnoticed = { serverNow: at(t0 + 1000) };
    const holderPods = { holderPod, holderProcess: 'running' } as const;

    it.each([{ holder: null }, { durationS: 1 }, { durationS: 16 }])(
      'U18: the holder may write %j before a replica has noticed that, whether its pod is known or not',
      (change) => {
        expect(judgeBy(pod('a'), change, { ...unnoticed, holderPods })).toEqual([]);
        expect(judgeBy(user(), change, unnoticed)).toEqual([]);
      },
    );

    it('U18: the holder’s pod may set a label', () =>
      expect(judgeBy(pod('a'), {}, { ...unnoticed, holderPods })).toEqual([]));

    it('U18: another pod may set a label once that is a time of an API server', () => {
      const spread = { min: t0 - 20_000, max: t0 + 1000, isSpread: true } as const;
      expect(judgeBy(pod('b'), {}, { serverNow: spread, holderPods })).toEqual([]);
      expect(judgeBy(pod('b'), {}, { serverNow: at(t0 - 20_000), holderPods })).toEqual([]);
      expect(judgeBy(pod('b'), {}, { ...unnoticed, holderPods })).toEqual(['U18 EvidenceTampered Deny']);
    });

    it('U18: another pod cannot hide an older stamp behind a new acquire time', () =>
      expect(
        judgeBy(pod('b'), { acquired: t0 + 1000 }, { ...unnoticed, holderPods: { holderPod } }),
      ).toContain('U18 EvidenceTampered Deny'));
  });

  it('U18: renaming the entry that owns the renew time is rejected', () =>
    expect(judge(heldByA, withEntries(heldByA, [entry('x', t0, { renewTime: true })]))).toEqual([
      'U18 EvidenceTampered Deny',
    ]));

  it('U18: back-dating under cover of a label under another name is rejected', () => {
    const labelled = [entry('a', t0 - 60_000, { renewTime: true }), entry('kubectl', t0 + 5000)];
    expect(judge(heldByA, withEntries(heldByA, labelled))).toContain('U18 EvidenceTampered Deny');
  });

  it('U18: a reset is allowed once the lease has expired', () =>
    expect(judge(heldByA, withEntries(heldByA, []), facts({ observation: observedFor(15_000) }))).toEqual(
      [],
    ));

  it('U18: rejected in doubt as well, since no honest client does it', () =>
    expect(judge(heldByA, withEntries(heldByA, []), facts())).toEqual(['U18 EvidenceTampered Deny']));

  for (const [what, entries] of [
    ['a label by another manager', [owner, entry('kubectl', t0 + 5000)]],
    ['the holder’s manager writes another field', [entry('a', t0 + 5000, { renewTime: true, holder: true })]],
    ['an identical forced apply adds an owner', [owner, entry('ssa', t0 + 5000, { renewTime: true })]],
    ['that owner carries no time', [owner, entry('ssa', null, { renewTime: true })]],
    [
      'old entries are merged',
      [entry('ancient-changes', t0, { renewTime: true, holder: true }), entry('kubectl', t0 + 5000)],
    ],
    [
      'the first apply adopts what was there',
      [owner, entry('before-first-apply', t0 + 5000), entry('ssa', t0 + 5000)],
    ],
  ] as const) {
    it(`U18: ${what}: allowed`, () => expect(judge(heldByA, withEntries(heldByA, entries))).toEqual([]));
  }

  it('U18: merged entries do not cover a stamp that moved back', () =>
    expect(
      judge(
        heldByA,
        withEntries(heldByA, [owner, entry('ancient-changes', t0 - 60_000, { renewTime: true })]),
      ),
    ).toEqual(['U18 EvidenceTampered Deny']));

  it('U18: a release that nulls every field it owned empties the list: allowed', () => {
    const after = withEntries(
      stored(record({ holder: null, durationS: null, renewed: null }), t0 + 5000),
      [],
    );
    expect(judge(heldByA, after)).toEqual([]);
  });

  it('U18: an entry forged beside a renewal is rejected, though no stamp moves back', () => {
    const label = entry('kubectl', t0 - 60_000);
    const before = withEntries(heldByA, [owner, label]);
    const renewed = stored(record({ holder: 'a', renewed: t0 + 5000, acquired: t0 }), t0 + 5000);
    const mine = entry('a', t0 + 5000, { renewTime: true, holder: true });
    expect(judge(before, withEntries(renewed, [mine, label]))).toEqual([]);
    expect(judge(before, withEntries(renewed, [mine, entry('kubectl', t0 + 60_000)]))).toEqual([
      'U18 EvidenceTampered Deny',
    ]);
  });

  it('U18: moving the stamp to an entry that has long been there is rejected', () => {
    const before = withEntries(heldByA, [owner, entry('kubectl', t0)]);
    const after = withEntries(heldByA, [
      entry('a', t0, { holder: true }),
      entry('kubectl', t0, { renewTime: true }),
    ]);
    expect(judge(before, after)).toEqual(['U18 EvidenceTampered Deny']);
  });

  it('U18: an untracked lock has no stamps to lose', () => {
    const untracked = withEntries(heldByA, []);
    expect(judge(untracked, untracked)).toEqual([]);
  });
});

describe('U19: a write adds only the entry that the API server writes', () => {
  it('U19: planting beside one’s own entry is rejected', () => {
    const planted = [owner, entry('kubectl', t0 + 5000), entry('x1', t0 + 5000)];
    expect(judge(heldByA, withEntries(heldByA, planted))).toContain('U19 EvidenceTampered Deny');
  });

  it('U19: a list that passes 64 entries is rejected; one that was longer before is left alone', () => {
    const long = (count: number): LockState => ({ ...heldByA, stamps: { entries: [owner], count } });
    expect(judge(long(64), long(65))).toEqual(['U19 EvidenceTampered Deny']);
    expect(judge(long(65), long(66))).toEqual(['U19 EvidenceTampered Deny']);
    expect(judge(long(65), long(65))).toEqual([]);
    expect(judge(long(1), long(64))).toEqual([]);
  });

  it('U19: planting one entry beside a renewal in the second of the one before is rejected', () => {
    const renewed = stored(record({ holder: 'a', renewed: t0 + 500, acquired: t0 }), t0 + 500);
    expect(judge(heldByA, withEntries(renewed, [owner]))).toEqual([]);
    expect(judge(heldByA, withEntries(renewed, [owner, entry('x', t0)]))).toContain(
      'U19 EvidenceTampered Deny',
    );
  });

  it('U19: entries that were there are not planted, whatever their times', () => {
    const free = withEntries(stored(record({ holder: null }), t0), [entry('x', t0), entry('y', t0)]);
    expect(judge(free, withEntries(free, [entry('x', t0 + 5000), entry('y', t0 + 5000)]))).toEqual([]);
  });

  it('U19: a lock is not created with more than 64 entries', () => {
    const created = (count: number) => create({ ...heldByA, stamps: { entries: [owner], count } }, user());
    expect(decide(created(64), facts(), builtInDefaults).violations).toEqual([]);
    expect(decide(created(65), facts(), builtInDefaults).violations).toMatchObject([{ clause: 'U19' }]);
  });

  it('U19: adding more than 32 entries is rejected, even on a free lock', () => {
    const free = withEntries(stored(record({ holder: null }), t0), [owner]);
    const entries = Array.from({ length: 33 }, (_, index) => entry(`x${index}`, t0 - 60_000));
    for (const before of [null, free]) {
      const judged = (count: number) => {
        const after = withEntries(free, entries.slice(0, count));
        const write = before === null ? create(after) : update(before, after);
        return decide(write, facts(), builtInDefaults).outcome;
      };
      expect([judged(32), judged(33)]).toEqual(['Allow', 'Deny']);
    }
  });

  it('U19: a future stamp in a takeover does not make a live lock look expired', () => {
    const taken = stored(
      record({ holder: 'b', renewed: t0 + 2000, transitions: 1 }),
      t0 + 2000,
      'b',
      heldByA,
    );
    const forged = withEntries(taken, [...taken.stamps.entries, entry('x', t0 + 3_600_000)]);
    const violations = judge(heldByA, forged, facts());
    expect(violations).toContain('U15 PrematureTakeover Deny');
    expect(violations).toContain('U19 EvidenceTampered Deny');
  });
});

describe('U18 and U19: a backup tool creates an object and then restores its managedFields', () => {
  const createdAt = serverMs(t0);
  const longAgo = t0 - 3 * 86_400_000;
  /** The lock just after the tool created it. */
  const restored = (options: RecordOptions, restorer: string): LockState => ({
    ...withEntries(stored(record(options), t0), [entry(restorer, t0, { renewTime: true, holder: true })]),
    createdAt,
  });
  const backup = [entry('a', longAgo, { renewTime: true, holder: true }), entry('kubectl', longAgo - 60_000)];
  const restore = (before: LockState, by: Requester, known: DecisionFacts, entries = backup) =>
    clausesOf(decide(update(before, withEntries(before, entries), by), known, builtInDefaults));
  const justStored = { observation: observedFor(50) };
  const byTheRestorer = { holderPod: { namespace: 'team', name: 'velero', uid: 'velero' } };
  const old = restored({ holder: 'a', renewed: longAgo }, 'velero');
  const recent = restored({ holder: 'a', renewed: t0 - 60_000, durationS: 3600 }, 'velero');

  it.each([
    ['that nobody holds', restored({ holder: null, renewed: longAgo }, 'velero')],
    ['that is held without times', restored({ holder: 'a', renewed: null, durationS: null }, 'velero')],
    ['whose lease had expired when it was created', old],
  ])('U19: allowed for a lock %s', (_, before) =>
    expect(restore(before, user('restorer'), facts(justStored))).toEqual([]),
  );

  it('U18: allowed for a live lease only to the pod that created it', () => {
    const known = facts({ ...justStored, holderPods: byTheRestorer });
    expect(restore(recent, pod('velero'), known)).toEqual([]);
    expect(restore(recent, pod('b'), known)).toContain('U18 Deny');
    expect(restore(recent, user(), facts(justStored))).toContain('U18 Deny');
  });

  it('U18: rejected for another pod if the new lock only looks old because its holder’s clock is behind', () => {
    const holderPods = { holderPod };
    expect(restore(old, pod('b'), facts({ ...justStored, holderPods }))).toContain('U18 Deny');
  });

  it('U18: rejected for everybody once the lock was renewed', () => {
    const renewed = withEntries(old, [entry('a', t0 + 2000, { renewTime: true, holder: true })]);
    for (const [by, holderPods] of [
      [user(), {}],
      [pod('velero'), byTheRestorer],
    ] as const)
      expect(restore(renewed, by, facts({ ...justStored, holderPods }))).toContain('U18 Deny');
  });

  it('U18: rejected if the entries are not older than the lock, or remove the stamp', () => {
    const forged = [entry('a', t0 + 60_000, { renewTime: true, holder: true }), entry('x', longAgo)];
    for (const entries of [forged, [], [entry('a', longAgo), entry('x', longAgo)]])
      expect(restore(old, user(), facts(justStored), entries)).toContain('U18 Deny');
  });

  it('E2: a lock with the stamps of a backup is as old as its object, so its lease is protected as before', () => {
    const at15s = (state: LockState, ms: number) =>
      expiryOf(state, null, { min: t0 + ms, max: t0 + ms }, 1000).verdict;
    const fresh = restored({ holder: 'a' }, 'a');
    for (const ms of [5000, 13_000, 15_000])
      expect(at15s(withEntries(fresh, backup), ms)).toBe(at15s(fresh, ms));
    expect(at15s(withEntries(fresh, backup), 13_000)).toBe('live');
  });
});
