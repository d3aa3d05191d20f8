import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import { compatibleProfile } from '../../../../src/core/reasons.ts';
import { builtInDefaults, type Settings } from '../../../../src/core/settings.ts';
import { judge } from '../../../support/decisions.ts';
import {
  facts,
  heldByA,
  holderPod,
  observedFor,
  pod,
  record,
  remove,
  stored,
  t0,
  user,
} from '../../../support/locks.ts';

const live = observedFor(2000);
const holderPods = { holderPod };

describe('D1: a lock without a live lease may be deleted', () => {
  it('D1: a lock that nobody holds leaves no trace', () => {
    const free = stored(record({ holder: null }), t0);
    expect(judge(remove(free))).toMatchObject({ outcome: 'Allow', violations: [], effect: null });
  });

  it('D1: an expired lock is deleted', () =>
    expect(judge(remove(heldByA), facts({ observation: observedFor(16_000) })).violations).toEqual([]));

  it('D1: a lock without a duration is deleted', () =>
    expect(judge(remove(stored(record({ holder: 'a', durationS: null }), t0))).violations).toEqual([]));
});

describe('D2: cleanup by the control plane', () => {
  const collectors = [
    'system:serviceaccount:kube-system:generic-garbage-collector',
    'system:kube-controller-manager',
  ];
  const others = ['system:serviceaccount:kube-system:namespace-controller', 'system:apiserver'];
  const system = [...collectors, ...others];

  describe.each(collectors)('%s', (username) => {
    const collected = (known: Partial<KnownHolderPods>) =>
      judge(remove(heldByA, user(username)), facts({ observation: live, holderPods: known }));

    it.each([
      ['running', 'other'],
      ['unknown', 'other'],
      ['ended', 'system'],
      ['abandoned', 'other'],
    ] as const)(
      'D2: deletes a live lock whose holder’s process is %s, which counts as %s',
      (holderProcess, attribution) =>
        expect(collected({ holderPod, holderProcess })).toMatchObject({
          outcome: 'Allow',
          violations: [],
          effect: { attribution },
        }),
    );

    it('D2: the holder’s pod is looked up, also one that was only found', () => {
      expect(collected({ holderPod }).question?.pod).toEqual(holderPod);
      expect(collected({ holderPod: { ...holderPod, isFound: true } }).question?.pod.uid).toBe('a');
    });

    it('D2: no tombstone stays if the holder’s pod is not known', () =>
      expect(collected({})).toMatchObject({ question: null, effect: { attribution: 'system' } }));
  });

  for (const username of others) {
    it(`D2: ${username} deletes a live lock, and no tombstone stays`, () => {
      const decision = judge(remove(heldByA, user(username)), facts({ observation: live, holderPods }));
      expect(decision.effect).toMatchObject({ kind: 'ended', attribution: 'system' });
      expect(decision).toMatchObject({ outcome: 'Allow', violations: [], question: null });
    });
  }

  it('D2: no policy field can reject it', () => {
    const never = { name: 'never', message: 'nothing is allowed', holds: () => false };
    const failing = { ...never, holds: () => null };
    const everyRule = Object.keys(compatibleProfile).map((reason) => [reason, 'Deny'] as const);
    const strictest: Settings = {
      policy: 'strictest',
      toleranceMs: 0,
      enforcement: Object.fromEntries(everyRule) as Settings['enforcement'],
      deletion: 'Deny',
      staleRenewTime: 'Deny',
      exempt: { usernames: [], groups: [] },
      leaseDurationMs: { min: 1, max: 1 },
      candidates: { usernames: [], holder: 'PodName', holderCondition: never },
      conditions: [failing, never],
      note: '',
    };
    const outcomeFor = (username: string) =>
      decide(remove(heldByA, user(username)), facts({ observation: live, holderPods }), strictest).outcome;
    expect(system.map(outcomeFor)).toEqual(system.map(() => 'Allow'));
    expect(outcomeFor('jane')).toBe('Deny');
  });

  it('D2: the holder’s pod is not looked up if the result does not matter', () => {
    const known = facts({ observation: live, holderPods });
    expect(judge(remove(heldByA, pod('b')), known).question).not.toBeNull();
    expect(judge(remove({ ...heldByA, terminating: true }, pod('b')), known).question).toBeNull();
    expect(judge({ ...remove(heldByA, pod('b')), dryRun: true }, known).question).toBeNull();
  });

  it('D2: a deletion that has begun is not checked again', () => {
    const decision = judge(remove({ ...heldByA, terminating: true }), facts({ observation: live }));
    expect(decision).toMatchObject({ outcome: 'Allow', violations: [], effect: null });
  });
});

describe('D3: the holder deletes its own lock', () =>
  it('D3: that is how medik8s releases', () => {
    const decision = judge(remove(heldByA, pod('a')), facts({ observation: live, holderPods }));
    expect(decision).toMatchObject({ outcome: 'Allow', violations: [], question: null });
    expect(decision.effect).toEqual({
      kind: 'ended',
      state: heldByA,
      attribution: 'holder',
    });
  }));

describe('D4: another deletes a live lock', () => {
  it('D4: allowed and recorded; the name is protected by a tombstone', () => {
    const known = facts({ observation: live, holderPods: { ...holderPods, holderProcess: 'running' } });
    const decision = judge(remove(heldByA), known);
    expect(decision.outcome).toBe('Allow');
    expect(decision.violations).toMatchObject([
      { clause: 'D4', reason: 'LiveLockDeleted', enforcement: 'Audit' },
    ]);
    expect(decision.effect).toEqual({
      kind: 'ended',
      state: heldByA,
      attribution: 'other',
      endedBy: pod('b').username,
    });
  });

  it('D4: asks whether the holder’s pod still runs, when in doubt too', () => {
    expect(judge(remove(heldByA), facts({ observation: live, holderPods })).question?.pod).toEqual(
      holderPods.holderPod,
    );
    const doubt = facts({ observation: { ageMs: { min: 0, max: 20_000 }, stampedAt: null }, holderPods });
    expect(judge(remove(heldByA), doubt).question?.pod).toEqual(holderPods.holderPod);
    expect(
      judge(remove(heldByA), facts({ observation: observedFor(16_000), holderPods })).question,
    ).toBeNull();
  });

  it('D4: housekeeping when the holder’s process has ended; unknown when nothing is known', () => {
    const gone = facts({ observation: live, holderPods: { ...holderPods, holderProcess: 'ended' } });
    expect(judge(remove(heldByA), gone).effect).toMatchObject({ attribution: 'system' });
    expect(judge(remove(heldByA, user()), facts({ observation: live })).effect).toMatchObject({
      attribution: 'unknown',
    });
  });

  it('D4: rejected if the policy says so', () => {
    const strict = { ...builtInDefaults, deletion: 'Deny' } as const;
    const decision = decide(remove(heldByA), facts({ observation: live }), strict);
    expect(decision.outcome).toBe('Deny');
    expect(decision.effect).toBeNull();
    expect(decide(remove(heldByA, pod('a')), facts({ observation: live, holderPods }), strict).outcome).toBe(
      'Allow',
    );
  });

  it('D4: a dry run leaves no trace', () => {
    const write = { ...remove(heldByA, pod('a')), dryRun: true };
    expect(judge(write, facts({ observation: live, holderPods })).effect).toBeNull();
  });
});
