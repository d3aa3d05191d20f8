import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Attribution } from '../../../../src/core/decision.ts';
import type { LockState } from '../../../../src/core/lock.ts';
import {
  deletedStateOf,
  deletionFactOf,
  mergeSharedFacts,
  lastIdentityOfPod,
  lessSuspicious,
  noSharedLockFacts,
  podFactsOfTerm,
  type HolderPodFact,
  type LockDeletionFact,
  type SharedLockFacts,
  type TermVersionRange,
} from '../../../../src/core/memory/shared-facts.ts';
import { lockRecordOf, renewTimeStampOf } from '../../../../src/core/time/stamps.ts';
import { serverMs } from '../../../../src/core/time/time.ts';
import { record, stored, t0 } from '../../../support/locks.ts';

const podRef = (uid: string) => ({ namespace: 'team', name: uid, uid });
const assertionOf = (
  version: number,
  holder: string,
  podUid: string | null,
  more: Partial<HolderPodFact> = {},
): HolderPodFact => ({
  uid: 'uid-1',
  version,
  holder,
  acquireTime: null,
  transitions: null,
  pod: podUid === null ? null : podRef(podUid),
  ...more,
});
const heldByA: LockState = { ...stored(record({ holder: 'a' }), t0, 'a'), version: 7 };
const now = { min: t0 + 1000, max: t0 + 2000 };
const deleted = (attribution: Attribution, more: Partial<LockDeletionFact> = {}): LockDeletionFact => ({
  ...deletionFactOf(heldByA, attribution, null, now)!,
  ...more,
});

const assertion: fc.Arbitrary<HolderPodFact> = fc.record({
  uid: fc.constantFrom('uid-1', 'uid-2'),
  version: fc.integer({ min: 1, max: 40 }),
  holder: fc.constantFrom('a', 'b'),
  pod: fc.option(fc.constantFrom(podRef('a'), podRef('b'))),
  acquireTime: fc.constantFrom(null, 'then', 'now'),
  transitions: fc.constantFrom(null, 1, 2),
});
const deletion: fc.Arbitrary<LockDeletionFact> = fc
  .record({
    version: fc.integer({ min: 1, max: 4 }),
    attribution: fc.constantFrom('holder', 'system', 'other', 'unknown', 'suspected'),
    holderPod: fc.option(fc.constantFrom(podRef('a'), podRef('b'))),
    endedBy: fc.constantFrom('alex', 'jane'),
    expiredBy: fc.integer({ min: 0, max: 3 }).map(serverMs),
  })
  .map((each) => ({ ...deleted('other'), ...each, uid: `uid-${each.version}` }));
const oneFact: fc.Arbitrary<SharedLockFacts> = fc.oneof(
  assertion.map((each) => ({ holderPodFacts: [each], deleted: null })),
  deletion.map((each) => ({ holderPodFacts: [], deleted: each })),
);
const someFacts = fc
  .array(oneFact, { maxLength: 30 })
  .map((facts) => facts.reduce((a, b) => mergeSharedFacts(a, b), noSharedLockFacts));

describe('facts of one lock', () => {
  it('merge commutatively, associatively and idempotently', () =>
    fc.assert(
      fc.property(someFacts, someFacts, someFacts, (a, b, c) => {
        expect(mergeSharedFacts(a, b)).toEqual(mergeSharedFacts(b, a));
        expect(mergeSharedFacts(mergeSharedFacts(a, b), c)).toEqual(
          mergeSharedFacts(a, mergeSharedFacts(b, c)),
        );
        expect(mergeSharedFacts(a, a)).toBe(a);
        expect(mergeSharedFacts(mergeSharedFacts(a, b), b)).toEqual(mergeSharedFacts(a, b));
      }),
    ));

  it('are limited to the most recent assertions', () => {
    const many = {
      holderPodFacts: Array.from({ length: 20 }, (_, i) => assertionOf(i + 1, 'a', `p${i}`)),
      deleted: null,
    };
    expect(mergeSharedFacts(noSharedLockFacts, many).holderPodFacts.map(({ version }) => version)).toEqual(
      Array.from({ length: 16 }, (_, i) => i + 5),
    );
    expect(mergeSharedFacts(noSharedLockFacts, many, 2).holderPodFacts.map(({ version }) => version)).toEqual(
      [19, 20],
    );
    const full = mergeSharedFacts(noSharedLockFacts, many);
    expect(mergeSharedFacts(full, { holderPodFacts: [assertionOf(1, 'b', 'z')], deleted: null })).toBe(full);
  });

  it('keep the later of two deletions, and the less suspicious of two attempts', () => {
    const at = (each: LockDeletionFact): SharedLockFacts => ({ holderPodFacts: [], deleted: each });
    const later = deleted('other', { version: 9, uid: 'uid-2' });
    expect(mergeSharedFacts(at(deleted('holder')), at(later)).deleted).toBe(later);
    expect(mergeSharedFacts(at(later), at(deleted('holder'))).deleted).toBe(later);
    expect(mergeSharedFacts(at(deleted('other')), at(deleted('unknown'))).deleted?.attribution).toBe(
      'unknown',
    );
    const spent = mergeSharedFacts(
      at(deleted('other', { expiredBy: serverMs(2) })),
      at(deleted('other', { expiredBy: serverMs(1) })),
    );
    expect(spent.deleted?.expiredBy).toBe(2);
  });

  it.each([
    ['other', 'unknown', 'unknown'],
    ['unknown', 'system', 'system'],
    ['system', 'holder', 'holder'],
    ['other', 'other', 'other'],
  ] as const)('rank %s and %s, with %s as the less suspicious', (a, b, most) => {
    expect(lessSuspicious(a, b)).toBe(most);
    expect(lessSuspicious(b, a)).toBe(most);
  });

  it('give a pod’s last assertion', () => {
    const holderPodFacts = [
      assertionOf(1, 'a', 'p'),
      assertionOf(2, 'b', 'q'),
      assertionOf(3, 'c', 'p'),
      assertionOf(4, 'd', null),
    ];
    expect(lastIdentityOfPod(holderPodFacts, 'p')).toBe('c');
    expect(lastIdentityOfPod(holderPodFacts, 'z')).toBeNull();
    expect(lastIdentityOfPod(holderPodFacts, null)).toBeNull();
  });
});

describe('the assertions of a term', () => {
  const span = (more: Partial<TermVersionRange> = {}): TermVersionRange => ({
    uid: 'uid-1',
    holder: 'a',
    after: 0,
    upTo: 100,
    seenFrom: 0,
    acquireTime: null,
    transitions: null,
    ...more,
  });
  const early = assertionOf(5, 'a', 'p', { acquireTime: 'then', transitions: 1 });
  const list = { seenFrom: 50 };

  it.each<[string, readonly HolderPodFact[], Partial<TermVersionRange>, readonly number[]]>([
    ['are empty if nothing is known', [], {}, []],
    ['include an assertion of the holder', [assertionOf(5, 'a', 'p')], {}, [5]],
    ['are in order', [assertionOf(5, 'a', 'p'), assertionOf(6, 'a', 'q')], {}, [5, 6]],
    ['exclude those before the span', [assertionOf(5, 'a', 'p')], { after: 5 }, []],
    ['include one at the start of the span', [assertionOf(5, 'a', 'p')], { after: 4 }, [5]],
    ['exclude those after the span', [assertionOf(5, 'a', 'p'), assertionOf(9, 'a', 'q')], { upTo: 8 }, [5]],
    ['include one at the end of the span', [assertionOf(9, 'a', 'q')], { upTo: 9 }, [9]],
    ['exclude those of another object', [assertionOf(5, 'a', 'p', { uid: 'uid-2' })], {}, []],
    [
      'ignore the holder of another object',
      [assertionOf(5, 'a', 'p'), assertionOf(6, 'b', 'q', { uid: 'uid-2' })],
      {},
      [5],
    ],
    [
      'exclude those before another holder',
      [assertionOf(5, 'a', 'p'), assertionOf(6, 'b', 'q'), assertionOf(7, 'a', 'r')],
      {},
      [7],
    ],
    ['are empty if another holder came last', [assertionOf(5, 'a', 'p'), assertionOf(6, 'b', 'q')], {}, []],
    [
      'include one from before the list if acquire time and count match',
      [early],
      { ...list, acquireTime: 'then', transitions: 1 },
      [5],
    ],
    ['exclude one with another count', [early], { ...list, acquireTime: 'then', transitions: 3 }, []],
    ['exclude one with another acquire time', [early], { ...list, acquireTime: 'now', transitions: 1 }, []],
    [
      'include one whose acquire time has since been cut to whole seconds',
      [assertionOf(5, 'a', 'p', { acquireTime: '2026-01-01T00:00:23.324000Z' })],
      { ...list, acquireTime: '2026-01-01T00:00:23.000000Z' },
      [5],
    ],
    [
      'exclude one with another acquire time in the same second',
      [assertionOf(5, 'a', 'p', { acquireTime: '2026-01-01T00:00:23.324000Z' })],
      { ...list, acquireTime: '2026-01-01T00:00:23.900000Z' },
      [],
    ],
    [
      'include an observed one without comparing these fields',
      [early],
      { seenFrom: 5, acquireTime: 'now', transitions: 3 },
      [5],
    ],
    ['ignore fields that the record lacks', [early], { ...list }, [5]],
    [
      'ignore fields that the assertion lacks',
      [assertionOf(5, 'a', 'p')],
      { ...list, acquireTime: 'then', transitions: 1 },
      [5],
    ],
    [
      'are empty if two pods claim the same write',
      [assertionOf(5, 'a', 'p'), assertionOf(5, 'a', 'q')],
      {},
      [],
    ],
  ])('%s', (_, holderPodFacts, more, versions) =>
    expect(podFactsOfTerm(holderPodFacts, span(more)).map(({ version }) => version)).toEqual(versions),
  );
});

describe('the fact of a deletion', () => {
  it('contains the lease and the time at which it expires', () => {
    const fact = deletionFactOf(heldByA, 'other', podRef('a'), now);
    expect(fact).toMatchObject({ uid: 'uid-1', version: 7, holderPod: podRef('a'), expiredBy: t0 + 17_000 });
    const state = deletedStateOf(fact!);
    expect(lockRecordOf(state)).toMatchObject({
      holder: 'a',
      leaseDurationMs: 15_000,
      renewTime: { at: t0 },
    });
    expect(renewTimeStampOf(state.stamps)).toBe(renewTimeStampOf(heldByA.stamps));
    const untracked = deletionFactOf({ ...heldByA, stamps: { entries: [], count: 0 } }, 'other', null, now);
    expect(renewTimeStampOf(deletedStateOf(untracked!).stamps)).toBeNull();
  });

  it('rounds that time up to whole milliseconds', () => {
    const between = { min: t0 + 0.1, max: t0 + 0.2 };
    expect(deletionFactOf(heldByA, 'other', null, between)?.expiredBy).toBe(t0 + 15_001);
  });

  it.each<[string, LockState]>([
    ['nobody held it', { ...stored(record({ holder: null }), t0), version: 7 }],
    ['it has no duration', { ...stored(record({ durationS: null }), t0), version: 7 }],
    ['it has no renew time', { ...stored(record({ renewed: null }), t0), version: 7 }],
    ['it has no resource version', { ...heldByA, version: null }],
    ['there is no record', { ...heldByA, reading: { kind: 'none' } }],
  ])('is null if %s', (_, state) => expect(deletionFactOf(state, 'other', null, now)).toBeNull());

  it('is null while the API server’s time is unknown', () =>
    expect(deletionFactOf(heldByA, 'other', null, null)).toBeNull());
});
