import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import { releasersGroup } from '../../../../src/core/holder/identity.ts';
import type { LockState } from '../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { judge, reasonsOf } from '../../../support/decisions.ts';
import {
  at,
  facts,
  heldByA,
  holderPod,
  observedFor,
  pod,
  record,
  stored,
  t0,
  tombstone,
  untracked,
  update,
  user,
  type RecordOptions,
} from '../../../support/locks.ts';

const freed = stored(record({ holder: null, durationS: 1 }), t0, 'a');

/** The state that `manager` writes over `before` at `t0 + ms`. */
function then(before: LockState, ms: number, options: RecordOptions, manager = 'b'): LockState {
  const next = record({ renewed: t0 + ms, acquired: t0 + ms, transitions: 1, ...options });
  return stored(next, t0 + ms, manager, before);
}

const unreadable: LockState = {
  ...heldByA,
  reading: { kind: 'unreadable', why: 'the key `holderIdentity` stands twice' },
};
const gone: LockState = { ...heldByA, reading: { kind: 'none' }, stamps: { entries: [], count: 0 } };

describe('U0: a write that does not change the lease', () => {
  it('U0: labels, data or references change', () => {
    const decision = judge(update(heldByA, { ...heldByA }), facts({ observation: observedFor(1000) }));
    expect(decision).toMatchObject({
      outcome: 'Allow',
      transition: 'unchanged',
      violations: [],
      effect: null,
    });
  });

  it('U0: only the transition count changes, as kube-lease-manager does in a second request', () => {
    const after = stored(record({ holder: 'a', transitions: 1 }), t0 + 20, 'a', heldByA);
    expect(judge(update(heldByA, after))).toMatchObject({
      outcome: 'Allow',
      transition: 'unchanged',
      violations: [],
    });
  });
});

describe('U1 and U2: a free lock', () => {
  it('U1: stays free', () =>
    expect(judge(update(freed, { ...freed }))).toMatchObject({
      outcome: 'Allow',
      transition: 'unheld',
      violations: [],
    }));

  it('U2: is taken without waiting, 0.1 s after its release', () => {
    const decision = judge(
      update(freed, then(freed, 100, { holder: 'b' })),
      facts({ observation: observedFor(100) }),
    );
    expect(decision).toMatchObject({ outcome: 'Allow', transition: 'acquire', violations: [] });
    expect(decision.effect).toMatchObject({ kind: 'asserted', holder: 'b' });
  });

  it('U2: an annotation that appears is an acquisition', () =>
    expect(judge(update(gone, then(gone, 0, { holder: 'b' }))).transition).toBe('acquire'));
});

describe('U3: a tombstone also protects a lock that was re-created without a holder', () => {
  const recreated = stored(
    record({ holder: null, renewed: null, durationS: null, transitions: null }),
    t0 + 2000,
    'operator',
  );

  it('U3: another identity is rejected', () => {
    const decision = judge(update(recreated, then(recreated, 3000, { holder: 'b' })), facts({ tombstone }));
    expect(decision.outcome).toBe('Deny');
    expect(reasonsOf(decision)).toEqual(['U3 PrematureRecreation Deny']);
  });

  it('U3: the former holder takes it', () =>
    expect(
      judge(update(recreated, then(recreated, 3000, { holder: 'a' }), pod('a')), facts({ tombstone }))
        .violations,
    ).toEqual([]));
});

describe('U4: the holder renews', () => {
  it('U4: on time', () => {
    const decision = judge(
      update(heldByA, then(heldByA, 2000, { holder: 'a', transitions: 0, acquired: t0 }, 'a'), pod('a')),
    );
    expect(decision).toMatchObject({ outcome: 'Allow', transition: 'renew', violations: [] });
    expect(decision.effect).toMatchObject({ kind: 'asserted', holder: 'a', pod: { uid: 'a' } });
  });

  it('U4: long after expiry, when nobody took the lock', () => {
    const after = then(heldByA, 60_000, { holder: 'a', transitions: 0, acquired: t0 }, 'a');
    expect(
      judge(update(heldByA, after, pod('a')), facts({ observation: observedFor(60_000) })).violations,
    ).toEqual([]);
  });

  it('U4: from a new pod under the same identity, without a question', () => {
    const known = facts({
      observation: observedFor(2000),
      holderPods: { holderPod: { namespace: 'team', name: 'a', uid: 'old' } },
    });
    const after = then(heldByA, 2000, { holder: 'a', transitions: 0, acquired: t0 }, 'a');
    expect(judge(update(heldByA, after, pod('a', 'new')), known)).toMatchObject({
      violations: [],
      question: null,
    });
  });

  it('U4: with an acquire time and nothing else, as pekko does; the binding stays as it was', () => {
    const before = stored(record({ holder: 'a', renewed: null, durationS: null, acquired: t0 }), t0, 'a');
    const after = stored(
      record({ holder: 'a', renewed: null, durationS: null, acquired: t0 + 2000 }),
      t0 + 2000,
      'a',
      before,
    );
    const decision = judge(update(before, after, pod('a')));
    expect(decision).toMatchObject({ outcome: 'Allow', transition: 'renew', effect: null });
  });
});

describe('U5 and U6: the lease is cut short while its holder stays', () => {
  const shortened = then(heldByA, 2000, { holder: 'a', durationS: 1 }, 'a');
  const holderPods = { holderPod };
  const observation = observedFor(2000);

  it('U5: by the holder’s own pod: that is how fabric8 leaves', () => {
    const decision = judge(update(heldByA, shortened, pod('a')), facts({ observation, holderPods }));
    expect(decision).toMatchObject({
      outcome: 'Allow',
      transition: 'shorten',
      violations: [],
      effect: { attribution: 'holder' },
    });
  });

  it('U5: if nothing is known of the requester', () =>
    expect(judge(update(heldByA, shortened, user()), facts({ observation })).violations).toEqual([]));

  it('U6: asks whether the holder’s pod still runs when another pod does it', () =>
    expect(judge(update(heldByA, shortened), facts({ observation, holderPods })).question?.pod).toEqual(
      holderPods.holderPod,
    ));

  it('U6: rejected if the holder’s pod still runs', () => {
    const known = facts({ observation, holderPods: { ...holderPods, holderProcess: 'running' } });
    expect(reasonsOf(judge(update(heldByA, shortened), known))).toEqual(['U6 ForeignRelease Deny']);
  });

  it('U6: allowed when the lease had expired', () => {
    const known = facts({
      observation: observedFor(15_000),
      holderPods: { ...holderPods, holderProcess: 'running' },
    });
    expect(judge(update(heldByA, shortened), known).violations).toEqual([]);
  });
});

describe('U7: timing is not stripped from a live lock', () => {
  for (const [what, options] of [
    ['renew time', { renewed: null, acquired: t0 }],
    ['duration', { durationS: null, renewed: t0 }],
  ] as const) {
    it(`U7: ${what} removed while live is rejected`, () => {
      const after = stored(record({ holder: 'a', ...options }), t0 + 1000, 'b', heldByA);
      const decision = judge(update(heldByA, after), facts({ observation: observedFor(1000) }));
      expect(decision.transition).toBe('strip-timing');
      expect(reasonsOf(decision)).toContain('U7 StrippedTiming Deny');
    });

    it(`U7: ${what} removed by the holder’s own pod is allowed`, () => {
      const after = stored(record({ holder: 'a', ...options }), t0 + 1000, 'a', heldByA);
      const known = facts({ observation: observedFor(1000), holderPods: { holderPod } });
      expect(reasonsOf(judge(update(heldByA, after, pod('a')), known))).toEqual([]);
      expect(judge(update(heldByA, after, pod('b')), known).outcome).toBe('Deny');
    });

    it(`U7: ${what} removed after expiry is allowed`, () => {
      const after = stored(record({ holder: 'a', ...options }), t0 + 16_000, 'b', heldByA);
      expect(judge(update(heldByA, after), facts({ observation: observedFor(16_000) })).outcome).toBe(
        'Allow',
      );
    });
  }

  it('U7: in doubt it is allowed with a warning', () => {
    const before = stored(record({ holder: 'a' }), t0, null);
    const after = stored(record({ holder: 'a', renewed: null }), t0 + 1000, null, before);
    expect(reasonsOf(judge(update(before, after)))).toEqual(['U7 UncertainExpiry Warn']);
  });
});

describe('U8: a promise is not renewed by somebody else', () => {
  const renewed = then(heldByA, 2000, { holder: 'a', acquired: t0, transitions: 0 }, 'b');
  const observation = observedFor(2000);

  it('U8: a pod that used another identity is rejected', () => {
    const decision = judge(
      update(heldByA, renewed),
      facts({ observation, holderPods: { holderPod, holderProcess: 'running', requesterAsserted: 'b' } }),
    );
    expect(reasonsOf(decision)).toEqual(['U8 ForeignRenewal Deny']);
  });

  it('U8: a superseded pod is rejected while its successor with the same name runs', () => {
    const holderPods = {
      holderPod: { namespace: 'team', name: 'a', uid: 'next' },
      requesterSuperseded: true,
    } as const;
    const write = update(heldByA, renewed, pod('a', 'leftover'));
    expect(judge(write, facts({ observation, holderPods })).question?.pod).toEqual(holderPods.holderPod);
    const asked = facts({ observation, holderPods: { ...holderPods, holderProcess: 'running' } });
    expect(reasonsOf(judge(write, asked))).toEqual(['U8 DuplicateIdentity Deny']);
    const answered = facts({ observation, holderPods: { ...holderPods, holderProcess: 'ended' } });
    expect(judge(write, answered).violations).toEqual([]);
  });

  it('U8: two pods that share an identity that names neither only cause a warning', () => {
    const holderPods = { holderPod: { namespace: 'team', name: 'x-1', uid: '1' }, requesterSuperseded: true };
    const decision = judge(update(heldByA, renewed, pod('x-0', '0')), facts({ observation, holderPods }));
    expect(decision.question).toBeNull();
    expect(reasonsOf(decision)).toEqual(['U8 DuplicateIdentity Warn']);
  });

  it('U8: another pod does not lengthen the lease while the holder’s pod runs', () => {
    const lengthened = then(
      heldByA,
      2000,
      { holder: 'a', acquired: t0, transitions: 0, durationS: 9000 },
      'b',
    );
    const holderPods = { holderPod };
    expect(judge(update(heldByA, lengthened), facts({ observation, holderPods })).question?.pod).toEqual(
      holderPods.holderPod,
    );
    const asked = facts({ observation, holderPods: { ...holderPods, holderProcess: 'running' } });
    expect(reasonsOf(judge(update(heldByA, lengthened), asked))).toEqual(['U8 ForeignRenewal Deny']);
  });
});

describe('U8: renewals that are not provably foreign', () => {
  const renewed = then(heldByA, 2000, { holder: 'a', acquired: t0, transitions: 0 }, 'b');

  it('U8: anybody may renew an expired lease', () => {
    const late = then(untracked, 15_000, { holder: 'a', acquired: t0, transitions: 0 });
    for (const holderPods of [
      { requesterAsserted: 'b' },
      { holderPod, holderProcess: 'running', requesterSuperseded: true },
    ] as const) {
      const known = facts({ observation: observedFor(15_000), holderPods });
      expect(judge(update(untracked, late), known)).toMatchObject({ transition: 'renew', violations: [] });
    }
  });

  it('U8: a pod that used the holder’s identity may renew', () => {
    const holderPods = { holderPod, holderProcess: 'ended', requesterAsserted: 'a' } as const;
    const known = facts({ observation: observedFor(2000), holderPods });
    expect(judge(update(heldByA, renewed), known).violations).toEqual([]);
  });

  it('U8: another pod may renew if it does not lengthen the lease', () => {
    const holderPods = { holderPod, holderProcess: 'running' } as const;
    const known = facts({ observation: observedFor(2000), holderPods });
    expect(judge(update(heldByA, renewed), known).violations).toEqual([]);
  });

  it('U8: another pod may lengthen the lease once the holder’s pod is gone', () => {
    const holderPods = { holderPod, holderProcess: 'ended' } as const;
    const known = facts({ observation: observedFor(2000), holderPods });
    const lengthened = then(heldByA, 2000, {
      holder: 'a',
      renewed: t0,
      transitions: 0,
      acquired: t0,
      durationS: 60,
    });
    expect(judge(update(heldByA, lengthened), known).violations).toEqual([]);
    const runs = { ...known, holderPods: { ...known.holderPods, holderProcess: 'running' } } as const;
    expect(reasonsOf(judge(update(heldByA, lengthened), runs))).toEqual(['U8 ForeignRenewal Deny']);
  });
});

describe('U9 to U11: release', () => {
  const released = then(heldByA, 2000, { holder: null, durationS: 1, transitions: 0 }, 'a');
  const holderPods = { holderPod };
  const liveWhile = (holderProcess: KnownHolderPods['holderProcess']) =>
    facts({ observation: observedFor(2000), holderPods: { holderPod, holderProcess } });

  it('U9: an expired lease is released by anybody', () => {
    const known = facts({
      observation: observedFor(15_000),
      holderPods: { ...holderPods, holderProcess: 'running' },
    });
    expect(judge(update(heldByA, released), known)).toMatchObject({
      outcome: 'Allow',
      transition: 'release',
      violations: [],
    });
  });

  for (const [shape, options] of Object.entries({
    'client-go: duration 1': { durationS: 1, renewed: t0 + 2000 },
    'Java: no times, duration kept': { renewed: null, acquired: null },
    'kubert: all null': { durationS: null, renewed: null, acquired: null },
    'Patroni: the holder alone': {},
  })) {
    it(`U10: the holder’s own pod releases (${shape})`, () => {
      const after = stored(record({ holder: null, ...options }), t0 + 2000, 'a', heldByA);
      const decision = judge(
        update(heldByA, after, pod('a')),
        facts({ observation: observedFor(2000), holderPods }),
      );
      expect(decision).toMatchObject({
        outcome: 'Allow',
        violations: [],
        question: null,
        effect: { attribution: 'holder' },
      });
    });
  }

  it('U10: a release is allowed if no binding is known', () =>
    expect(
      judge(update(heldByA, released, user()), facts({ observation: observedFor(2000) })).violations,
    ).toEqual([]));

  it('U11: a pod that used another identity is rejected: the stale release of client-go 0.34', () => {
    const known = facts({
      observation: observedFor(2000),
      holderPods: { ...holderPods, requesterAsserted: 'b', holderProcess: 'unknown' },
    });
    expect(reasonsOf(judge(update(heldByA, released), known))).toEqual(['U11 ForeignRelease Deny']);
  });

  it('U11: allowed when the holder is no pod but a component, a node or a job', () => {
    const shared = {
      ...holderPods,
      holderPod: { ...holderPods.holderPod, name: 'operator-0' },
      requesterAsserted: 'b',
    };
    const decision = judge(
      update(heldByA, stored(record({ holder: null }), t0 + 2000, 'b', heldByA)),
      facts({ observation: observedFor(2000), holderPods: shared }),
    );
    expect(decision).toMatchObject({ outcome: 'Allow', violations: [], question: null });
  });

  it.each(['abandoned', 'unknown'] as const)(
    'U11: a pod that is %s may still run, so pods and people are rejected',
    (process) => {
      for (const by of [pod('b'), user()])
        expect(reasonsOf(judge(update(heldByA, released, by), liveWhile(process)))).toEqual([
          'U11 ForeignRelease Deny',
        ]);
    },
  );

  it('U11: a person without a pod is rejected while the holder’s pod runs', () => {
    const known = liveWhile('running');
    expect(reasonsOf(judge(update(heldByA, released, user()), known))).toEqual(['U11 ForeignRelease Deny']);
  });

  it('U11: members of the releasers group may release with a warning, but not take over', () => {
    const known = liveWhile('running');
    const releaser = user('jane', [releasersGroup]);
    expect(reasonsOf(judge(update(heldByA, released, releaser), known))).toEqual(['U11 ForeignRelease Warn']);
    const taken = then(heldByA, 2000, { holder: 'b' });
    expect(reasonsOf(judge(update(heldByA, taken, releaser), known))).toEqual(['U15 PrematureTakeover Deny']);
  });

  it('U11: a release by an exempt user causes a warning', () => {
    const exempt = { ...builtInDefaults, exempt: { usernames: ['jane'], groups: [] } };
    const known = facts({ observation: observedFor(2000), holderPods });
    const byJane = decide(update(heldByA, released, user('jane')), known, exempt);
    expect(reasonsOf(byJane)).toEqual(['U11 ForeignRelease Warn']);
    expect(byJane.question).toBeNull();
    const ended = liveWhile('ended');
    expect(decide(update(heldByA, released, user('jane')), ended, exempt).violations).toEqual([]);
  });

  it('U10: an exempt component of the control plane releases its own lock without a warning', () => {
    const scheduler = 'system:kube-scheduler';
    const exempt = { ...builtInDefaults, exempt: { usernames: [scheduler], groups: [] } };
    const known = facts({ observation: observedFor(2000) });
    expect(decide(update(heldByA, released, user(scheduler)), known, exempt).violations).toEqual([]);
  });

  it('U11: a restarted StatefulSet pod releases after the bound pod is gone', () => {
    const known = liveWhile('ended');
    expect(judge(update(heldByA, released, pod('a', 'new')), known).violations).toEqual([]);
  });

  it('U11: allowed with a warning if the pod that took a mutex for a task is gone without a trace', () => {
    const mutex = stored(record({ holder: 'a', durationS: 600 }), t0, 'a');
    expect(reasonsOf(judge(update(mutex, released), liveWhile('unknown')))).toEqual([
      'U11 ForeignRelease Warn',
    ]);
  });
});

describe('U12 to U15: takeover', () => {
  it('U12: a holder that promised no time is replaced with a warning', () => {
    const before = stored(record({ holder: 'a', durationS: null }), t0, 'a');
    const decision = judge(
      update(before, then(before, 1000, { holder: 'b' })),
      facts({ observation: observedFor(1000) }),
    );
    expect(decision.outcome).toBe('Allow');
    expect(reasonsOf(decision)).toEqual(['U12 UntimedRecord Warn']);
  });

  it('U12: without a warning if the record has neither time nor duration: it is no election', () => {
    const bare = { durationS: null, renewed: null, transitions: null };
    const before = stored(record({ holder: 'a', ...bare }), t0, 'a');
    const after = stored(record({ holder: 'b', ...bare }), t0 + 1000, 'b', before);
    expect(judge(update(before, after)).violations).toEqual([]);
  });

  it('U13: an expired lease is taken', () => {
    const decision = judge(
      update(heldByA, then(heldByA, 15_010, { holder: 'b' })),
      facts({ observation: observedFor(15_010), serverNow: at(t0 + 15_010) }),
    );
    expect(decision).toMatchObject({ outcome: 'Allow', transition: 'takeover', violations: [] });
    expect(decision.effect).toMatchObject({ kind: 'asserted', holder: 'b' });
  });

  it('U13: though the dead holder’s clock was 40 s fast and the new renew time is earlier', () => {
    const before = stored(record({ holder: 'a', renewed: t0 + 40_000 }), t0, 'a');
    const decision = judge(
      update(before, then(before, 15_010, { holder: 'b' })),
      facts({ observation: observedFor(15_010) }),
    );
    expect(decision.outcome).toBe('Allow');
  });

  it('U14: the API server itself is only warned', () => {
    const decision = judge(
      update(heldByA, then(heldByA, 1000, { holder: 'b' }), user('system:apiserver')),
      facts({ observation: observedFor(1000) }),
    );
    expect(decision.outcome).toBe('Allow');
    expect(reasonsOf(decision)).toEqual(['U14 PrematureTakeover Warn']);
  });

  it('U14: exempt users and groups are allowed', () => {
    const write = update(heldByA, then(heldByA, 1000, { holder: 'b' }), user('jane', ['oncall']));
    const known = facts({ observation: observedFor(1000) });
    const byGroup = { ...builtInDefaults, exempt: { usernames: [], groups: ['oncall'] } };
    const byName = { ...builtInDefaults, exempt: { usernames: ['jane'], groups: [] } };
    expect(decide(write, known, byGroup).outcome).toBe('Allow');
    expect(decide(write, known, byName).outcome).toBe('Allow');
    expect(decide(write, known, builtInDefaults).outcome).toBe('Deny');
  });

  it('U15: a live lease is not taken (age 3 s, duration 15 s)', () => {
    const decision = judge(
      update(heldByA, then(heldByA, 3000, { holder: 'b' })),
      facts({ observation: observedFor(3000) }),
    );
    expect(decision.outcome).toBe('Deny');
    expect(reasonsOf(decision)).toEqual(['U15 PrematureTakeover Deny']);
    expect(decision.effect).toBeNull();
    expect(decision).toMatchObject({
      policy: 'built-in defaults',
      expiry: { holder: 'a', leaseDurationMs: 15_000, ageMs: { min: 3000, max: 3000 }, source: 'observed' },
    });
  });

  it('U15: the second of two racing candidates is rejected, milliseconds after the first', () => {
    const first = then(heldByA, 15_010, { holder: 'b' }, 'b');
    const second = then(first, 15_020, { holder: 'c', transitions: 2 }, 'c');
    expect(reasonsOf(judge(update(first, second, pod('c'))))).toEqual(['U15 PrematureTakeover Deny']);
  });

  it('U15: terminating objects are checked too', () => {
    const before = { ...heldByA, terminating: true };
    const after = { ...then(before, 3000, { holder: 'b' }), terminating: true };
    expect(judge(update(before, after), facts({ observation: observedFor(3000) })).outcome).toBe('Deny');
  });
});

describe('U16 and U17: the record disappears or becomes unreadable', () => {
  it('U16: rejected while live', () => {
    for (const after of [gone, unreadable]) {
      const decision = judge(update(heldByA, after), facts({ observation: observedFor(1000) }));
      expect(decision.transition).toBe('strip-record');
      expect(decision.violations[0]).toMatchObject({
        clause: 'U16',
        reason: 'StrippedRecord',
        enforcement: 'Deny',
      });
    }
  });

  it('U16: in doubt allowed with a warning', () => {
    const before = stored(record({ holder: 'a' }), t0, null);
    expect(reasonsOf(judge(update(before, gone)))).toEqual(['U16 UncertainExpiry Warn']);
  });

  it('U17: allowed once the lease has expired', () =>
    expect(judge(update(heldByA, gone), facts({ observation: observedFor(15_000) })).violations).toEqual([]));

  it('U17: a record that cannot be read is warned about', () =>
    expect(reasonsOf(judge(update(freed, unreadable)))).toEqual(['U17 UnreadableRecord Warn']));
});
