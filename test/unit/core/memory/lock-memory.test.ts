import { describe, expect, it } from 'vitest';
import type { WriteEffect } from '../../../../src/core/decision.ts';
import { emptyDecisionFacts } from '../../../../src/core/facts.ts';
import { emptyLockMemory, type LockMemory } from '../../../../src/core/memory/lock-memory.ts';
import type { LockState, LockWrite } from '../../../../src/core/lock.ts';
import { recallFacts } from '../../../../src/core/memory/recall.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import {
  create,
  heldByA,
  holderPod,
  pod,
  record,
  remove,
  stored,
  t0,
  update,
  user,
} from '../../../support/locks.ts';
import { afterAdmission, afterDeleted, afterStored, anyBasis } from '../events.ts';

const ms = monotonicMs;
const renewedByA = stored(record({ holder: 'a', renewed: t0 + 2000, acquired: t0 }), t0 + 2000, 'a', heldByA);
const heldByB = stored(record({ holder: 'b', renewed: t0 + 20_000 }), t0 + 20_000, 'b', heldByA);

const holderPodFacts = (state: LockState, podUid: string | null = null): WriteEffect => {
  if (state.reading.kind !== 'record' || state.reading.record.holder === null)
    throw new Error('nothing asserted');
  const { holder, renewTime } = state.reading.record;
  const pod = podUid === null ? null : { namespace: 'team', name: podUid, uid: podUid };
  return { kind: 'asserted', ...anyBasis, holder, renewTime: renewTime?.raw ?? null, pod };
};
const deleted = (state: LockState, attribution: 'holder' | 'system' | 'other' | 'unknown'): WriteEffect => ({
  kind: 'ended',
  state,
  attribution,
});
const known = (memory: LockMemory, write: LockWrite, at: number, voidBefore: number | null = null) =>
  recallFacts(memory, write, ms(at), null, voidBefore === null ? null : ms(voidBefore));
const takeover = (before: LockState) => update(before, heldByB);

/** Admits a write by `podUid`, and then stores it as the watch would. */
function afterWrite(
  memory: LockMemory,
  state: LockState,
  podUid: string | null,
  admittedAt: number,
  storedAt = admittedAt + 1,
): LockMemory {
  return afterStored(
    afterAdmission(memory, holderPodFacts(state, podUid), ms(admittedAt)),
    state,
    ms(storedAt),
    true,
  );
}

describe('a lock that was never seen', () => {
  it('has an empty memory', () => {
    const nothing = { holderPodFacts: [], deleted: null };
    expect(emptyLockMemory).toEqual({
      stored: null,
      tombstone: null,
      deleter: null,
      admitted: [],
      renewTimes: [],
      heldAt: 0,
      own: nothing,
      known: nothing,
      learntAt: null,
    });
  });

  it('has no facts', () => {
    expect(known(emptyLockMemory, takeover(heldByA), 1000)).toEqual(emptyDecisionFacts);
    expect(emptyDecisionFacts.storedRenewTimes).toEqual([]);
  });

  it('leaves nothing behind when it is deleted', () => {
    expect(afterDeleted(emptyLockMemory, null, ms(0))).toEqual(emptyLockMemory);
    expect(afterDeleted(emptyLockMemory, { ...heldByA, reading: { kind: 'none' } }, ms(0))).toEqual(
      emptyLockMemory,
    );
  });
});

describe('the observed age of a lease', () => {
  it('nothing is known of a lock that was never seen', () =>
    expect(known(emptyLockMemory, takeover(heldByA), 0)).toMatchObject({
      observation: null,
      tombstone: null,
      storedRenewTimes: [],
    }));

  it('a state found in a list bounds the age from below only', () => {
    const memory = afterStored(emptyLockMemory, heldByA, ms(100), false);
    expect(known(memory, takeover(heldByA), 1100).observation).toEqual({
      ageMs: { min: 1000, max: Infinity },
      stampedAt: null,
    });
  });

  it('a watch event also provides the stamp', () => {
    const memory = afterStored(emptyLockMemory, heldByA, ms(100), true);
    expect(known(memory, takeover(heldByA), 1100).observation).toEqual({
      ageMs: { min: 1000, max: Infinity },
      stampedAt: t0,
    });
  });

  it('admission and watch together bound it on both sides', () => {
    const memory = afterWrite(emptyLockMemory, heldByA, null, 100, 130);
    expect(known(memory, takeover(heldByA), 1100).observation?.ageMs).toEqual({ min: 970, max: 1000 });
  });

  it('an admitted write that appears as an old object was stored after its admission', () => {
    const memory = afterAdmission(emptyLockMemory, holderPodFacts(heldByA), ms(100));
    expect(known(memory, takeover(heldByA), 1100).observation).toEqual({
      ageMs: { min: 0, max: 1000 },
      stampedAt: null,
    });
  });

  it('the first attempt of a retried write counts', () => {
    let memory = afterAdmission(emptyLockMemory, holderPodFacts(heldByA), ms(100));
    memory = afterAdmission(memory, holderPodFacts(heldByA), ms(500));
    expect(known(memory, takeover(heldByA), 1100).observation?.ageMs).toEqual({ min: 0, max: 1000 });
  });

  it('says nothing about another pair: a stale old object is checked by its own stamps', () => {
    const memory = afterStored(
      afterStored(emptyLockMemory, heldByA, ms(0), true),
      renewedByA,
      ms(2000),
      true,
    );
    expect(known(memory, takeover(heldByA), 3000).observation).toBeNull();
    expect(known(memory, takeover(renewedByA), 3000).observation).toMatchObject({ stampedAt: t0 + 2000 });
  });

  it('a later write that leaves the pair alone does not make the promise younger', () => {
    const labelled = { ...heldByA, stamps: { entries: [], count: 0 } };
    const memory = afterStored(afterStored(emptyLockMemory, heldByA, ms(0), true), labelled, ms(5000), true);
    expect(known(memory, takeover(labelled), 6000).observation).toEqual({
      ageMs: { min: 6000, max: Infinity },
      stampedAt: t0,
    });
  });

  it('what was measured before the clock stood still bounds the age from below only', () => {
    const memory = afterWrite(emptyLockMemory, heldByA, null, 100, 130);
    expect(known(memory, takeover(heldByA), 1100, 500).observation?.ageMs).toEqual({
      min: 970,
      max: Infinity,
    });
    expect(known(memory, takeover(heldByA), 1100, 100).observation?.ageMs).toEqual({ min: 970, max: 1000 });
    const pending = afterAdmission(emptyLockMemory, holderPodFacts(heldByA), ms(100));
    expect(known(pending, takeover(heldByA), 1100, 500).observation?.ageMs.max).toBe(Infinity);
  });

  it('does not depend on the origin of the monotonic clock', () => {
    const memory = afterWrite(emptyLockMemory, heldByA, null, -900, -870);
    expect(known(memory, takeover(heldByA), 100).observation?.ageMs).toEqual({ min: 970, max: 1000 });
  });

  it('starts again if another holder writes the same renew time', () => {
    const sameTime = stored(record({ holder: 'b' }), t0, 'b', heldByA);
    const memory = afterStored(emptyLockMemory, heldByA, ms(0), true);
    expect(known(memory, update(sameTime, heldByA), 5000).observation).toBeNull();
    expect(
      known(afterStored(memory, sameTime, ms(4000), true), update(sameTime, heldByA), 5000).observation,
    ).toMatchObject({ ageMs: { min: 1000 } });
  });

  it('is reset by a missing or unreadable record', () => {
    for (const reading of [{ kind: 'none' }, { kind: 'unreadable', why: 'odd' }] as const) {
      const memory = afterStored(
        afterStored(emptyLockMemory, heldByA, ms(0), true),
        { ...heldByA, reading },
        ms(10),
        true,
      );
      expect(known(memory, takeover(heldByA), 1000).observation).toBeNull();
      expect(
        known(afterStored(memory, heldByA, ms(20), true), takeover(heldByA), 1000).observation,
      ).toMatchObject({ ageMs: { min: 980 } });
    }
  });

  it('keeps no more than eight pending writes', () => {
    let memory = emptyLockMemory;
    for (let i = 0; i < 20; i++)
      memory = afterAdmission(memory, holderPodFacts(stored(record({ renewed: t0 + i }), t0)), ms(i));
    expect(memory.admitted).toHaveLength(8);
    expect(memory.admitted[0]?.at).toBe(12);
  });
});

describe('the pods of holders', () => {
  const boundToA = afterWrite(emptyLockMemory, heldByA, 'a', 0);

  it('a stored write binds its holder to its pod', () => {
    expect(known(boundToA, takeover(heldByA), 10).holderPods).toMatchObject({
      holderPod,
      requesterAsserted: null,
    });
    expect(known(boundToA, update(heldByA, heldByB, pod('a')), 10).holderPods.requesterAsserted).toBe('a');
  });

  it('a pending write binds as soon as it appears as an old object', () => {
    const memory = afterAdmission(emptyLockMemory, holderPodFacts(heldByA, 'a'), ms(0));
    expect(known(memory, takeover(heldByA), 10).holderPods.holderPod).toEqual(holderPod);
  });

  it('a pair that is stored already is not attributed again', () => {
    const memory = afterAdmission(boundToA, holderPodFacts(heldByA, 'stranger'), ms(500));
    expect(known(memory, takeover(heldByA), 1000).holderPods.holderPod).toEqual(holderPod);
  });

  it('a renewal that bypassed the webhook keeps the binding', () => {
    const memory = afterStored(boundToA, renewedByA, ms(2000), true);
    expect(known(memory, takeover(renewedByA), 3000).holderPods.holderPod).toEqual(holderPod);
  });

  it('a new pod under the same identity supersedes the old', () => {
    const memory = afterWrite(boundToA, renewedByA, 'a2', 2000);
    const facts = known(memory, update(renewedByA, heldByB, pod('a')), 3000).holderPods;
    expect(facts).toMatchObject({ holderPod: { uid: 'a2' }, requesterSuperseded: true });
    expect(known(memory, update(renewedByA, heldByB, pod('a2')), 3000).holderPods.requesterSuperseded).toBe(
      false,
    );
  });

  /** Each pod in turn renews as `holder`. Every renewal is admitted and stored. */
  const renewedBy = (holder: string, uids: readonly string[], from = boundToA): LockMemory =>
    uids.reduce((memory, uid, i) => {
      const next = stored(record({ holder, renewed: t0 + (i + 1) * 2000 }), t0 + (i + 1) * 2000, 'a');
      return afterWrite(memory, next, uid, (i + 1) * 2000);
    }, from);
  const isSuperseded = (memory: LockMemory, uid: string, holder = 'a'): boolean =>
    known(memory, update(stored(record({ holder }), t0), heldByB, pod(uid)), 100_000).holderPods
      .requesterSuperseded;

  it('a pod that renews repeatedly does not supersede itself', () =>
    expect(isSuperseded(renewedBy('a', ['a', 'a']), 'a')).toBe(false));

  it('the first pod that is seen supersedes nobody', () => {
    const listed = afterStored(emptyLockMemory, heldByA, ms(0), false);
    const memory = renewedBy('a', ['a2'], listed);
    expect(known(memory, takeover(heldByA), 3000).holderPods.holderPod).toMatchObject({ uid: 'a2' });
    expect(isSuperseded(memory, 'a')).toBe(false);
  });

  it('each new pod under one identity supersedes all before it', () => {
    const memory = renewedBy('a', ['a2', 'a3']);
    expect(['a', 'a2', 'a3'].map((uid) => isSuperseded(memory, uid))).toEqual([true, true, false]);
  });

  it('a pod that comes back supersedes the one that had superseded it', () => {
    const once = renewedBy('a', ['a2']);
    const memory = renewedBy('a', ['a2', 'a']);
    expect(['a', 'a2'].map((uid) => isSuperseded(memory, uid))).toEqual([false, true]);
    expect(['a', 'a2'].map((uid) => isSuperseded(once, uid))).toEqual([true, false]);
  });

  it('a pod is superseded under one identity only, that of the stored holder', () => {
    const memory = renewedBy('a', ['a2']);
    expect(isSuperseded(memory, 'a', 'b')).toBe(false);
    expect(known(memory, update(heldByB, heldByA, pod('a')), 100_000).holderPods.holderPod).toBeNull();
    expect(known(memory, update(heldByB, heldByA, user()), 100_000).holderPods.requesterSuperseded).toBe(
      false,
    );
  });

  it('a change of holder, seen or not, forgets who was superseded', () => {
    const handedOver = afterStored(renewedBy('a', ['a2']), heldByB, ms(20_000), true);
    expect(isSuperseded(afterStored(handedOver, heldByA, ms(40_000), true), 'a')).toBe(false);
  });

  it('only the last fifteen superseded pods are remembered', () => {
    const uids = Array.from({ length: 20 }, (_, i) => `p${i}`);
    const memory = renewedBy('a', uids);
    expect(uids.filter((uid) => isSuperseded(memory, uid))).toEqual(uids.slice(4, 19));
  });

  it('only the assertions of the last sixteen pods are remembered', () => {
    const uids = Array.from({ length: 20 }, (_, i) => `p${i}`);
    const memory = renewedBy('a', uids);
    const remembered = uids.filter(
      (uid) => known(memory, update(heldByA, heldByB, pod(uid)), 0).holderPods.requesterAsserted === 'a',
    );
    expect(remembered).toEqual(uids.slice(4));
  });

  it('the holder’s pods are unknown after a change of holder that this replica did not check', () => {
    const memory = afterStored(boundToA, heldByB, ms(20_000), true);
    const facts = known(memory, update(heldByB, heldByA, pod('a')), 21_000).holderPods;
    expect(facts).toMatchObject({ holderPod: null, requesterAsserted: null, requesterSuperseded: false });
  });

  it('a pod’s earlier assertion counts once the author of the current holder is known', () => {
    for (const author of ['b', null]) {
      const memory = afterWrite(boundToA, heldByB, author, 5);
      const facts = known(memory, update(heldByB, heldByA, pod('a')), 10).holderPods;
      expect(facts).toMatchObject({
        holderPod: author === null ? null : { uid: 'b' },
        requesterAsserted: 'a',
      });
    }
  });

  it('only a pod’s last assertion counts', () => {
    let memory = afterWrite(boundToA, heldByB, 'a', 5);
    memory = afterWrite(memory, heldByA, null, 6);
    expect(known(memory, update(heldByA, heldByB, pod('a')), 10).holderPods.requesterAsserted).toBe('b');
  });

  it('a lost write asserts nothing', () => {
    const memory = afterStored(
      afterAdmission(emptyLockMemory, holderPodFacts(heldByB, 'b'), ms(0)),
      heldByA,
      ms(1),
      true,
    );
    expect(known(memory, update(heldByA, heldByB, pod('b')), 10).holderPods.requesterAsserted).toBeNull();
  });

  it('renew times are remembered for each identity', () => {
    const memory = afterStored(boundToA, renewedByA, ms(2000), true);
    const back = update(heldByB, stored(record({ holder: 'a' }), t0, 'a'), pod('a'));
    expect(known(memory, back, 3000).storedRenewTimes).toEqual([t0, t0 + 2000]);
    expect(known(memory, takeover(heldByA), 3000).storedRenewTimes).toEqual([]);
  });
});

describe('the list of stored renew times', () => {
  const at = (seconds: number, holder = 'a'): LockState =>
    stored(record({ holder, renewed: t0 + seconds * 1000 }), t0 + seconds * 1000, holder);
  const time = (seconds: number): number => t0 + seconds * 1000;
  const after = (...states: LockState[]): LockMemory =>
    states.reduce((memory, state, i) => afterStored(memory, state, ms(i), true), emptyLockMemory);
  const storedBy = (memory: LockMemory, holder: string | null): readonly number[] =>
    known(memory, update(heldByA, stored(record({ holder }), t0)), 0).storedRenewTimes;

  it('is separate for each identity, even for equal times', () => {
    const memory = after(at(0), at(0, 'b'));
    expect(storedBy(memory, 'a')).toEqual([time(0)]);
    expect(storedBy(memory, 'b')).toEqual([time(0)]);
    expect(storedBy(memory, 'c')).toEqual([]);
  });

  it('counts a repeated one once, as the latest', () =>
    expect(storedBy(after(at(0), at(2), at(0)), 'a')).toEqual([time(2), time(0)]));

  it('keeps only the last sixteen', () => {
    const states = Array.from({ length: 20 }, (_, i) => at(i));
    expect(storedBy(after(...states), 'a')).toEqual(Array.from({ length: 16 }, (_, i) => time(i + 4)));
    expect(storedBy(after(at(0), ...states.slice(5), at(0)), 'a')).toHaveLength(16);
  });

  it('ignores records without a holder or renew time', () => {
    const free = stored(record({ holder: null }), t0);
    const untimed = stored(record({ holder: 'a', renewed: null }), t0);
    const memory = after(free, untimed, { ...heldByA, reading: { kind: 'none' } });
    expect(storedBy(memory, null)).toEqual([]);
    expect(storedBy(memory, 'a')).toEqual([]);
    expect(known(memory, remove(heldByA), 0).storedRenewTimes).toEqual([]);
  });
});

describe('the tombstone of a deleted lock', () => {
  const live = afterWrite(emptyLockMemory, heldByA, 'a', 0);
  const again = create(heldByB);

  it('keeps the observed age if another pod deleted the lock', () => {
    const memory = afterDeleted(afterAdmission(live, deleted(heldByA, 'other'), ms(1000)), heldByA, ms(1010));
    expect(known(memory, again, 2000).tombstone).toMatchObject({
      attribution: 'other',
      holderPod,
      observation: { ageMs: { min: 1999, max: 2000 }, stampedAt: t0 },
    });
  });

  it('exists before the watch reports the deletion', () => {
    const deletedLock = known(
      afterAdmission(live, deleted(heldByA, 'other'), ms(1000)),
      again,
      2000,
    ).tombstone;
    expect(deletedLock).toMatchObject({ attribution: 'other', state: heldByA, holderPod });
  });

  it('does not exist for an object that the watch never showed, because the review could be forged', () => {
    const invented = { ...heldByA, uid: 'invented' };
    for (const memory of [emptyLockMemory, live]) {
      const admitted = afterAdmission(memory, deleted(invented, 'other'), ms(1000));
      expect({ ...admitted, admitted: [] }).toEqual(memory);
      expect(known(admitted, again, 2000).tombstone).toBeNull();
    }
  });

  it('does not exist if the holder or the system deleted the lock', () => {
    for (const attribution of ['holder', 'system'] as const) {
      const admitted = afterAdmission(live, deleted(heldByA, attribution), ms(1000));
      expect(known(admitted, again, 2000).tombstone).toBeNull();
      expect(known(afterDeleted(admitted, heldByA, ms(1010)), again, 2000).tombstone).toBeNull();
    }
  });

  it('has an unknown attribution if the deletion was not checked', () => {
    expect(known(afterDeleted(live, heldByA, ms(1010)), again, 2000).tombstone?.attribution).toBe('unknown');
    expect(known(afterDeleted(live, null, ms(1010)), again, 2000).tombstone?.attribution).toBe('unknown');
  });

  it('does not exist while the lock still exists', () =>
    expect(known(live, again, 2000).tombstone).toBeNull());

  it('uses the least suspicious of several concurrent deletions', () => {
    let memory = afterAdmission(live, deleted(heldByA, 'other'), ms(1000));
    memory = afterAdmission(memory, deleted(heldByA, 'holder'), ms(1001));
    memory = afterAdmission(memory, deleted(heldByA, 'unknown'), ms(1002));
    expect(known(memory, again, 2000).tombstone).toBeNull();
  });

  it('is not attributed to an earlier deletion that failed', () => {
    let memory = afterAdmission(live, deleted(heldByA, 'other'), ms(1000));
    memory = afterStored(memory, renewedByA, ms(2000), true);
    expect(known(afterDeleted(memory, renewedByA, ms(3000)), again, 3500).tombstone?.attribution).toBe(
      'unknown',
    );
  });

  it('is not attributed to the deletion of another object', () => {
    const other = { ...heldByA, uid: 'uid-2' };
    let memory = afterAdmission(live, deleted(heldByA, 'other'), ms(1000));
    memory = afterStored(afterDeleted(memory, heldByA, ms(1010)), other, ms(1020), true);
    expect(known(afterDeleted(memory, other, ms(1030)), again, 1040).tombstone?.attribution).toBe('unknown');
  });

  it('is not attributed to the deletion of another object with the same record', () => {
    const other = { ...heldByA, uid: 'uid-2' };
    const memory = afterStored(
      afterAdmission(live, deleted(heldByA, 'other'), ms(1000)),
      other,
      ms(1020),
      false,
    );
    expect(known(afterDeleted(memory, other, ms(1030)), again, 1040).tombstone?.attribution).toBe('unknown');
  });

  it.each([
    ['other', 'other', 'other'],
    ['other', 'unknown', 'unknown'],
    ['other', 'system', undefined],
    ['other', 'holder', undefined],
    ['unknown', 'unknown', 'unknown'],
    ['unknown', 'system', undefined],
    ['unknown', 'holder', undefined],
    ['system', 'holder', undefined],
  ] as const)(
    'after deletions by %s and %s, in either order, is attributed to %s',
    (one, two, attribution) => {
      for (const [first, second] of [
        [one, two],
        [two, one],
      ] as const) {
        const memory = [first, second].reduce(
          (known, each) => afterAdmission(known, deleted(heldByA, each), ms(1000)),
          live,
        );
        expect(known(memory, again, 2000).tombstone?.attribution).toBe(attribution);
        expect(known(afterDeleted(memory, heldByA, ms(1010)), again, 2000).tombstone?.attribution).toBe(
          attribution,
        );
      }
    },
  );

  it('has the final state, even if the last renewal was not observed', () => {
    const { tombstone } = known(afterDeleted(live, renewedByA, ms(3000)), again, 3500);
    expect(tombstone).toMatchObject({
      state: renewedByA,
      holderPod,
      observation: { ageMs: { min: 500, max: Infinity } },
    });
  });

  it('survives the creation and deletion of a free lock', () => {
    const free = stored(record({ holder: null, renewed: null, durationS: null }), t0 + 3000, 'operator');
    let memory = afterDeleted(afterAdmission(live, deleted(heldByA, 'other'), ms(1000)), heldByA, ms(1010));
    memory = afterDeleted(afterStored(memory, free, ms(3000), true), free, ms(3010));
    expect(known(memory, again, 3500).tombstone).toMatchObject({ attribution: 'other', state: heldByA });
  });

  it('applies to an update without an old object', () => {
    const memory = afterAdmission(live, deleted(heldByA, 'other'), ms(1000));
    const blind = { ...update(heldByA, heldByB), before: null };
    expect(known(memory, blind, 2000).tombstone).toMatchObject({ attribution: 'other' });
  });

  it('is removed when the lock is held again', () => {
    let memory = afterDeleted(afterAdmission(live, deleted(heldByA, 'other'), ms(1000)), heldByA, ms(1010));
    const free = stored(record({ holder: null, renewed: null, durationS: null }), t0 + 3000, 'operator');
    memory = afterStored(memory, free, ms(3000), true);
    expect(known(memory, update(free, heldByB), 3100).tombstone).not.toBeNull();
    memory = afterStored(memory, heldByB, ms(3200), true);
    expect(known(memory, update(heldByB, heldByA), 3300).tombstone).toBeNull();
  });

  it('does not exist for a free lock, and does not apply to writes to the existing object', () => {
    const free = stored(record({ holder: null }), t0);
    expect(
      known(afterDeleted(afterStored(emptyLockMemory, free, ms(0), true), free, ms(1)), again, 2).tombstone,
    ).toBeNull();
    expect(
      known(afterAdmission(live, deleted(heldByA, 'other'), ms(5)), takeover(heldByA), 6).tombstone,
    ).toBeNull();
    expect(known(live, remove(heldByA), 6).tombstone).toBeNull();
  });
});
