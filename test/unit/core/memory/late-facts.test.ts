/** Shared facts, watch events and reviews reach a replica in any order. */
import { describe, expect, it } from 'vitest';
import type { PodRef, DecisionFacts } from '../../../../src/core/facts.ts';
import type { LockState, LockWrite } from '../../../../src/core/lock.ts';
import type { Attribution } from '../../../../src/core/decision.ts';
import { nextLockMemory } from '../../../../src/core/memory/lock-memory.ts';
import { recallFacts } from '../../../../src/core/memory/recall.ts';
import { renewalPairOf, type LockStateSource } from '../../../../src/core/memory/stored.ts';
import { tracesOf } from '../../../../src/core/memory/admitted.ts';
import {
  now,
  version,
  held,
  gone,
  renewed,
  watched,
  listed,
  disappeared,
  admitted,
  admittedDeletion,
  sharedDeletion,
  sharedAuthor,
  after,
  type Step,
} from './steps.ts';
import {
  t0,
  holderPod,
  pod,
  create,
  update,
  at,
  wholeSecond,
  type RecordOptions,
} from '../../../support/locks.ts';
import { anyBasis, afterAdmission, afterDeleted } from '../events.ts';

const otherPod = { ...holderPod, name: 'b', uid: 'b' };
const empty = { holder: null, renewed: null };
const recreation = create(version(30, { holder: 'b' }));
const namespaceDeleted: Step = (memory) => nextLockMemory(memory, { kind: 'namespace deleted' });

const factsAfter = (steps: readonly Step[], write: LockWrite, serverMs = t0): DecisionFacts =>
  recallFacts(after(steps), write, now, at(serverMs), null);

const theft = sharedDeletion('other');
const acquired = [admitted(held, holderPod), watched(held)];

describe('a deletion that another replica reports', () => {
  it.each<[string, Step[]]>([
    ['before the watch shows it', [watched(held), theft]],
    ['before the watch shows the last renewal', [watched(renewed), theft]],
    ['after the watch showed it', [watched(held), disappeared, theft]],
    ['after an older deletion', [sharedDeletion('holder', version(5, {}, 'older')), theft]],
    ['before a list shows a new empty lock', [theft, listed(version(25, empty, 'new'))]],
    [
      'after a list showed an object without a record',
      [listed({ ...version(25, {}, 'new'), reading: { kind: 'none' } }), theft],
    ],
    ['before the watch shows a new free lock', [theft, watched(version(25, { holder: null }, 'new'))]],
  ])('protects the name if it arrives %s', (_, steps) =>
    expect(factsAfter(steps, recreation).tombstone).toMatchObject({
      attribution: 'other',
      holderPod,
      state: { uid: 'old', reading: { record: { renewTime: { at: t0 } } } },
    }),
  );

  it.each<[string, RecordOptions]>([
    ['a renew time', { renewed: t0, acquired: null }],
    ['an acquire time', { acquired: t0 }],
    ['a transition', { transitions: 1 }],
  ])('protects a listed free lock, although a thief has given it %s', (_, trace) => {
    const list = listed(version(25, { ...empty, ...trace }, 'new'));
    for (const steps of [
      [theft, list],
      [list, theft],
      [watched(held), disappeared, theft, list],
    ])
      expect(factsAfter(steps, recreation).tombstone).toMatchObject({ attribution: 'other' });
  });

  it.each<[string, Step[]]>([
    [
      'a third replica reports a later holder',
      [theft, sharedAuthor(version(25, { holder: 'b' }, 'new'), otherPod)],
    ],
    ['the watch still shows an older object', [watched(version(5, empty, 'older')), theft]],
    ['this replica saw the holder delete it', [watched(held), admittedDeletion('holder'), theft]],
  ])('protects nothing if %s', (_, steps) => expect(factsAfter(steps, recreation).tombstone).toBeNull());

  it('protects the name until the lease has certainly expired', () => {
    expect(factsAfter([theft], recreation, t0 + 14_999).tombstone).not.toBeNull();
    expect(factsAfter([theft], recreation, t0 + 15_000).tombstone).toBeNull();
    expect(recallFacts(after([theft]), recreation, now, null, null).tombstone).toMatchObject({
      observation: { ageMs: { min: 0, max: Infinity } },
    });
  });

  it('does not explain the disappearance of a lock with another renew time', () => {
    const steps = [watched(held), disappeared, sharedDeletion('other', renewed)];
    expect(factsAfter(steps, recreation).tombstone?.attribution).toBe('unknown');
  });

  it('is published as harmless when its namespace is deleted', () => {
    expect(after([theft, namespaceDeleted]).own.deleted?.attribution).toBe('system');
    expect(after([namespaceDeleted]).own.deleted).toBeNull();
  });

  it('counts again once the facts of another cluster, which have higher versions, are dropped', () => {
    const elsewhere = version(9_000, {}, 'elsewhere');
    const foreign = [sharedAuthor(elsewhere, otherPod), sharedDeletion('holder', elsewhere)];
    const steps = [watched(held), admittedDeletion('other'), disappeared, ...foreign];
    const undone: Step = (memory) => nextLockMemory(memory, { kind: 'undone', versions: [9_000] });
    expect(factsAfter(steps, recreation).tombstone).toBeNull();
    expect(factsAfter([...steps, undone], recreation).tombstone?.attribution).toBe('other');
    expect(after([...steps, undone]).known).toMatchObject({ holderPodFacts: [], deleted: { version: 20 } });
  });

  it('survives the restore of a backup that contains it', () => {
    expect(nextLockMemory(after([theft]), { kind: 'restored', version: 20 }).known.deleted?.version).toBe(20);
    expect(nextLockMemory(after([theft]), { kind: 'restored', version: 19 }).known.deleted).toBeNull();
  });

  it('lets the earlier identity of a requester count only if the holder’s pod is known', () => {
    const steps = [sharedAuthor(version(5, { holder: 'b' }), otherPod), watched(held), disappeared];
    const identityAfter = (...more: Step[]) =>
      factsAfter([...steps, ...more], recreation).holderPods.requesterAsserted;
    expect(identityAfter()).toBeNull();
    expect(identityAfter(theft)).toBe('b');
    expect(identityAfter(sharedAuthor(held, holderPod))).toBe('b');
  });
});

describe('a foreign release that another replica reports', () =>
  it.each([
    ['protects the released lock', version(11, { holder: null }), true],
    ['protects a shortened lease', version(11, { durationS: 1 }), true],
    ['does not apply to an earlier release', version(9, { holder: null }), false],
    ['does not apply after a renewal', renewed, false],
    [
      'does not apply to the shorter lease of a new holder',
      version(11, { holder: 'c', durationS: 1 }),
      false,
    ],
  ])('%s', (_, before, isProtected) => {
    const { tombstone } = factsAfter([watched(held), sharedDeletion('other', held)], update(before, gone));
    expect(tombstone !== null).toBe(isProtected);
  }));

describe('a suspected deletion', () => {
  const suspected = [...acquired, admittedDeletion('suspected'), disappeared];

  it('is published', () => expect(after(suspected).own.deleted?.attribution).toBe('suspected'));

  it('is decided by the verdict of another replica', () =>
    expect(factsAfter([...suspected, theft], recreation).tombstone?.attribution).toBe('other'));
});

describe('the holder’s pod', () => {
  const taken = version(12, { holder: 'b' });
  const takenAndRenewed = version(13, { holder: 'b', renewed: t0 + 1000 });
  const retaken = (options: RecordOptions) => version(15, { renewed: t0 + 1000, ...options });

  it.each<[string, Step[], LockState, PodRef | null]>([
    [
      'is known from a shared fact before the watch shows the takeover',
      [sharedAuthor(taken, otherPod)],
      taken,
      otherPod,
    ],
    [
      'is known from an admitted takeover that was renewed since',
      [admitted(taken, otherPod)],
      takenAndRenewed,
      otherPod,
    ],
    ['changes with an admitted renewal by another pod', [admitted(renewed, otherPod)], renewed, otherPod],
    ['stays after a renewal by a person', [admitted(renewed, null)], renewed, holderPod],
    ['stays after a list of the same term', [listed(held), listed(renewed)], renewed, holderPod],
    ['is not that of a candidate that lost', [admitted(version(12, { holder: 'c' }), otherPod)], taken, null],
    ['is not that of an earlier term', [sharedAuthor(version(10, { holder: 'b' }), otherPod)], taken, null],
    ['is unknown for a new object', [], { ...renewed, uid: 'new' }, null],
    [
      'is unknown for a new object that has the old version after a restore',
      [],
      { ...held, uid: 'new' },
      null,
    ],
    ['is unknown after a list with more transitions', [listed(retaken({ transitions: 2 }))], renewed, null],
    [
      'is unknown after a list with another acquire time',
      [listed(retaken({ acquired: t0 + 1 }))],
      renewed,
      null,
    ],
  ])('%s', (_, steps, before, expected) =>
    expect(factsAfter([...acquired, ...steps], update(before, gone, pod('c'))).holderPods.holderPod).toEqual(
      expected,
    ),
  );
});

it('a release that was admitted after the next renewal does not hide a later one', () => {
  const overtaken: Step = (memory) =>
    afterAdmission(memory, { kind: 'ended', state: held, attribution: 'suspected', keepsObject: true }, now);
  const released = version(20, { holder: null });
  const steps = [
    watched(held),
    watched(renewed),
    overtaken,
    watched(released),
    sharedDeletion('other', renewed),
  ];
  const { tombstone } = factsAfter(steps, update(released, version(30, { holder: 'b' })));
  expect(tombstone).toMatchObject({ attribution: 'other', state: { version: renewed.version } });
});

describe('a tombstone', () => {
  const stolen = [watched(held), disappeared, theft];

  it('is replaced by a later holder that another replica reports', () => {
    const tombstoneAfter = (step: Step) => factsAfter([...stolen, step], recreation).tombstone;
    const found = { ...otherPod, isFound: true } as const;
    expect(tombstoneAfter(sharedAuthor(version(25), otherPod))).toBeNull();
    expect(tombstoneAfter(sharedAuthor(version(25, {}, 'new'), found))).toBeNull();
    expect(tombstoneAfter(sharedAuthor(version(25), found))).toMatchObject({ attribution: 'other' });
  });

  it('is assumed for a creation while the object is terminating', () => {
    expect(factsAfter([watched({ ...held, terminating: true })], recreation).tombstone).not.toBeNull();
    expect(factsAfter([watched(held)], recreation).tombstone).toBeNull();
  });

  it('is not assumed for a creation because of a release before the last renewal', () =>
    expect(factsAfter([sharedDeletion('other', held), watched(renewed)], recreation).tombstone).toBeNull());

  it('has the renewal that only the admitted deletion has shown', () =>
    expect(
      factsAfter([watched(held), admittedDeletion('other', renewed)], recreation).tombstone,
    ).toMatchObject({
      state: { version: renewed.version },
    }));

  it('is not excused by a revoked report from before the same lease was put back', () => {
    const putBack = [watched(version(11, empty)), watched(version(12))];
    const steps = [watched(held), sharedDeletion('other', held), ...putBack, disappeared];
    expect(factsAfter(steps, recreation).tombstone?.attribution).toBe('unknown');
  });

  it('is not made up because the watch is behind', () => {
    const unseen = { ...version(25, empty), createdAt: wholeSecond(t0 - 60_000) };
    expect(factsAfter([], update(unseen, gone)).tombstone).toBeNull();
  });

  it('tells that the holder’s pod is known, although the lock is free', () => {
    const free = version(11, { holder: null });
    const steps = [...acquired, watched(free), sharedDeletion('other', held)];
    expect(factsAfter(steps, update(free, gone, pod('a'))).holderPods.requesterAsserted).toBe('a');
  });

  it('has no known deleter if the lease was renewed after the admitted deletion', () => {
    const deletedAs = (state: LockState) =>
      afterDeleted(after([watched(held), admittedDeletion('holder')]), state, now).tombstone?.by;
    expect([deletedAs(gone), deletedAs(renewed)]).toEqual(['holder', null]);
  });

  it('keeps the admitted deletion of the next object', () => {
    const next = version(30, {}, 'new');
    expect(after([watched(held), admittedDeletion('other', next), disappeared]).admitted).toMatchObject([
      { state: next },
    ]);
  });
});

describe('the holder’s own release', () => {
  const releasing = (state: LockState): Step[] => [
    watched(state),
    (memory) =>
      afterAdmission(memory, { kind: 'ended', state, attribution: 'holder', keepsObject: true }, now),
    (memory) => {
      const free = { ...version(11, empty), terminating: state.terminating };
      return nextLockMemory(memory, {
        kind: 'shown',
        state: free,
        source: 'watch',
        at: now,
        serverNow: at(t0),
      });
    },
  ];

  it('is shared only if the lock is terminating', () => {
    expect(after(releasing(held)).own.deleted).toBeNull();
    expect(after(releasing({ ...held, terminating: true })).own.deleted?.attribution).toBe('holder');
  });

  it.each([
    ['the same lease', gone, 'system'],
    ['the same version', version(10, { renewed: t0 - 1000 }), 'system'],
    ['a later renewal', renewed, 'other'],
  ])('is weighed against a reported theft of %s', (_, state, attribution) =>
    expect(after([...releasing(held), sharedDeletion('other', state)]).known.deleted?.attribution).toBe(
      attribution,
    ),
  );
});

describe('the deleter of a terminating lock', () => {
  const ending = (state: LockState): Step => watched({ ...state, terminating: true });
  const begun = ending(version(11));

  it.each<[string, Step[], Attribution | null]>([
    ['stays a stranger after a renewal', [admittedDeletion('other'), begun, ending(renewed)], 'other'],
    [
      'is a stranger if the renewal comes with the deletion',
      [admittedDeletion('other'), ending(renewed)],
      'other',
    ],
    [
      'is suspected after a takeover',
      [admittedDeletion('other'), begun, ending(version(15, { holder: 'b' }))],
      'suspected',
    ],
    [
      'is suspected if the holder renews after its own deletion',
      [admittedDeletion('holder'), begun, ending(renewed)],
      'suspected',
    ],
    ['is suspected after a renewal if nobody saw the deletion', [begun, ending(renewed)], 'suspected'],
  ])('%s', (_, steps, deleter) => expect(after([watched(held), ...steps]).deleter?.by).toBe(deleter));
});

describe('a state from a list or a request', () => {
  it('is no sign of a restore, unless a list goes back', () => {
    const memory = after([watched(held), watched(renewed)]);
    const timesAfter = (state: LockState, source: LockStateSource) =>
      nextLockMemory(memory, { kind: 'shown', state, source, at: now, serverNow: null }).renewTimes[0]?.times
        .length;
    expect(timesAfter(renewed, 'list')).toBe(2);
    expect(timesAfter(held, 'request')).toBe(2);
    expect(timesAfter(held, 'list')).toBe(1);
  });
});

it('a renewal that was seen stored gets no second author', () => {
  const memory = after([
    admitted(held, holderPod),
    watched(held),
    admitted(held, otherPod),
    watched(version(11)),
  ]);
  expect(memory.known.holderPodFacts.map((each) => each.pod)).toEqual([holderPod]);
});

it('a forced release of a free lock frees nothing once the lock is held or another holder has released it', () => {
  const verdictAfter = (first: LockState, next: LockState) => {
    const forced: Step = (memory) =>
      afterAdmission(memory, { kind: 'free', ...anyBasis, traces: tracesOf(next) }, now);
    return after([watched(first), theft, forced, watched(next)]).known.deleted?.attribution;
  };
  const free = (number: number) => version(number, { holder: null });
  expect(verdictAfter(free(10), free(11))).toBe('system');
  expect(verdictAfter(held, free(11))).toBe('other');
  expect(verdictAfter(free(10), version(11))).toBe('other');
});

it.each([
  ['shares that', at(t0), { attribution: 'system', uid: 'old', holder: 'a' }],
  ['shares nothing while the API server’s time is unknown', null, null],
])('a forced release ends the protection of a stolen lease, and %s', (_, serverNow, deleted) => {
  const emptied = version(11, { holder: null });
  const freed = version(12, empty);
  const memory = after([
    watched(held),
    (each) =>
      afterAdmission(each, { kind: 'ended', state: held, attribution: 'other', keepsObject: true }, now),
    watched(emptied),
    (each) => afterAdmission(each, { kind: 'free', ...anyBasis, traces: tracesOf(freed) }, now),
    (each) => nextLockMemory(each, { kind: 'shown', state: freed, source: 'watch', at: now, serverNow }),
  ]);
  expect(memory).toMatchObject({ tombstone: { by: 'system' }, own: { deleted } });
});

describe('the lease that was replaced in a term', () => {
  const shortened = version(11, { durationS: 5 });
  const steps = [...acquired, watched(shortened)];

  it('is recalled for an update that keeps the holder', () =>
    expect(factsAfter(steps, update(shortened, renewed)).earlierLeasesMs).toEqual({
      min: 15_000,
      max: 15_000,
    }));

  it('is absent if the lease has stayed the same', () =>
    expect(factsAfter(acquired, update(held, renewed))).not.toHaveProperty('earlierLeasesMs'));

  it('is not recalled for a creation, and neither is the holder’s pod', () => {
    const { earlierLeasesMs, holderPods } = factsAfter(steps, create(renewed));
    expect([earlierLeasesMs, holderPods.holderPod]).toEqual([undefined, null]);
  });
});

describe('a renewal', () => {
  const renewal =
    (state: LockState, by: PodRef, more: { refreshes?: true } = {}): Step =>
    (memory) => {
      const { renewTime } = renewalPairOf(state);
      return afterAdmission(
        memory,
        { kind: 'asserted', ...anyBasis, holder: 'a', renewTime, pod: by, renews: true, ...more },
        now,
      );
    };
  const taken = [admitted(held, holderPod), watched(held)];

  it('by the holder’s pod is shared after a change of the transition count only under the rule of one pod per identity', () => {
    const counted = version(15, { renewed: t0 + 1000, transitions: 1 });
    const versionsAfter = (more: { refreshes?: true }) =>
      after([...taken, renewal(counted, holderPod, more), watched(counted)]).own.holderPodFacts.map(
        (each) => each.version,
      );
    expect([versionsAfter({}), versionsAfter({ refreshes: true })]).toEqual([[10], [10, 15]]);
  });

  it('names the holder’s pod, but not the taker, if the takeover was missed', () => {
    const steps = [watched(version(5, { holder: 'b' })), renewal(renewed, holderPod), listed(renewed)];
    expect(factsAfter(steps, update(renewed, gone)).holderPods).toMatchObject({ holderPod, takenBy: null });
  });

  it('does not move the beginning of the term if another pod sends it', () =>
    expect(after([...taken, renewal(renewed, otherPod), watched(renewed)]).stored?.term.heldFrom).toBe(10));
});
