import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { PodRef } from '../../../../src/core/facts.ts';
import { nextLockMemory } from '../../../../src/core/memory/lock-memory.ts';
import { lockKinds } from '../../../../src/core/lock.ts';
import { builtInDefaults, type Settings } from '../../../../src/core/settings.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { monotonicMs, oneSecondIntervalFrom } from '../../../../src/core/time/time.ts';
import { withLastHolder } from '../../../../src/features/protection/last-holder.ts';
import { likenessOf } from '../../../../src/features/protection/likeness.ts';
import { likeliestThiefOf, protectionWhileCalled } from '../../../../src/features/protection/protection.ts';
import type { TheftTarget } from '../../../../src/features/protection/thefts.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import { record, stored, t0, wholeSecond } from '../../../support/locks.ts';
import { lock, storeWith, team } from '../../../support/policy/policies.ts';
import { memoryOf } from '../../webhook/judge/guards.ts';

const uuid = '3f2b8c1e-7a4d-4e6f-9b0a-5c1d2e3f4a5b';
const now = oneSecondIntervalFrom(t0);
const podNamed = (name: string, isFound = false): PodRef => ({
  namespace: lock.namespace,
  name,
  uid: `uid-${name}`,
  ...(isFound && { isFound }),
});

const specs: readonly LockPolicySpec[] = [
  {},
  { profile: 'Strict' },
  { enforcement: 'Audit' },
  { tolerance: '0s', deletion: 'Deny' },
  { rules: [{ reason: 'ForeignRelease', enforcement: 'Warn' }] },
  { rules: [{ reason: 'DuplicateIdentity', enforcement: 'Deny' }] },
  { exempt: { users: ['system:serviceaccount:team:operator'] } },
  { candidates: { serviceAccounts: ['operator'] } },
  { candidates: { serviceAccounts: ['longhorn-system/longhorn-service-account'] } },
  { candidates: { serviceAccounts: ['kube-system/generic-garbage-collector'] } },
];
const someSettings: readonly Settings[] = [
  ...specs.flatMap((spec) => storeWith(team(spec)).effectiveFor(lock)?.settings ?? []),
  { ...builtInDefaults, exempt: { usernames: [], groups: ['system:serviceaccounts:team'] } },
];

const names = fc.constantFrom('web-0', 'web-2', 'db', 'thief', 'api-7d4b9c8f6d-bbbbb', 'another-node');
const identities = fc.constantFrom<(name: string) => string>(
  (name) => name,
  (name) => `${name}_${uuid}`,
  (name) => `${name}.team.svc`,
  (name) => `${name}-web-4`,
  (name) => `${name}_${'x'.repeat(300)}`,
  () => uuid,
  () => 'node-1',
  () => 'next_00000000-0000-4000-8000-000000000000',
);
const mostly = <T>(usual: T, ...others: readonly T[]) =>
  fc.constantFrom(usual, usual, usual, usual, ...others);

const targets: fc.Arbitrary<TheftTarget> = fc
  .record({
    kind: fc.constantFrom(...lockKinds),
    namespace: fc.constantFrom('team', 'longhorn-system'),
    name: names,
    identity: identities,
    pod: fc.constantFrom('unknown', 'seen', 'found'),
    durationS: mostly(15, 1, 2, 3, 137, 600, null),
    transitions: mostly(3, 0, null),
    ageMs: mostly(0, 2_000, 14_000, 60_000),
    clockMs: mostly(0, -600_000, 600_000),
    manager: mostly('client', 'other', 'kubectl-replace', null),
    heldMs: mostly(60_000, 0),
    terminating: mostly(false, true),
    isReleased: mostly(false, true),
    holderProcess: mostly('running', 'ended', 'abandoned', 'outlived', 'unknown') as fc.Arbitrary<'running'>,
  })
  .map(({ kind, namespace, name, identity, pod, ageMs, clockMs, manager, terminating, ...rest }) => {
    const { holderProcess, isReleased, heldMs, ...fields } = rest;
    const renewed = t0 - ageMs + clockMs;
    const written = record({ ...fields, holder: identity(name), renewed, acquired: renewed - heldMs });
    const state = {
      ...stored(written, t0 - ageMs, manager),
      terminating,
      createdAt: wholeSecond(t0 - ageMs - heldMs),
    };
    const held = memoryOf(state, pod === 'unknown' ? null : podNamed(name, pod === 'found'));
    const released = { ...stored({ ...written, holder: null }, t0, 'other', state), version: 9 };
    const shown = { kind: 'shown', source: 'watch', at: monotonicMs(1), serverNow: now } as const;
    const memory = isReleased ? nextLockMemory(held, { ...shown, state: released }) : held;
    return { lock: { kind, namespace, name }, memory, now, holderProcess };
  });

const likeness = (target: TheftTarget, settings: Settings) =>
  likenessOf(withLastHolder(target), settings, likeliestThiefOf(target, settings));

describe('like locks', () => {
  it('have the protection that a trial of their own finds', async () => {
    const likenesses = new Set<string | null>();
    await fc.assert(
      fc.property(targets, fc.constantFrom(...someSettings), (target, settings) => {
        likenesses.add(likeness(target, settings));
        // Nothing has been tried with a copy of the settings.
        expect(protectionWhileCalled(target, settings)).toEqual(
          protectionWhileCalled(target, { ...settings }),
        );
      }),
      { numRuns: 3_000 },
    );
    for (const each of [
      '15000 false unknown',
      '15000 false seen',
      '15000 false found',
      '15000 false found running',
    ])
      expect(likenesses).toContain(`Lease ${each}`);
  });

  it('are as well protected after their lease has expired', () =>
    fc.assert(
      fc.property(targets, fc.constantFrom(...someSettings), (given, settings) => {
        const target = { ...given, holderProcess: 'running' as const };
        const { leaseDurationMs, renewTime } = lockRecordOf(target.memory.stored?.state ?? null) ?? {};
        // A lease of one second that has expired counts as released. A simulated renewal would set back a clock that is ahead.
        fc.pre(leaseDurationMs !== 1_000 && (renewTime?.at ?? 0) <= t0);
        const later = { ...target, now: oneSecondIntervalFrom(t0 + 3_600_000) };
        expect(protectionWhileCalled(later, { ...settings })).toEqual(
          protectionWhileCalled(target, { ...settings }),
        );
      }),
      { numRuns: 300 },
    ));

  it('may be under a policy that names their candidates', () => {
    const settings = {
      ...builtInDefaults,
      candidates: { ...builtInDefaults.candidates, usernames: ['system:serviceaccount:team:web'] },
    };
    const [one, other] = ['web-0', 'web-1'].map((name) => {
      const memory = memoryOf(stored(record({ holder: name }), t0), podNamed(name));
      return likeness({ lock: { ...lock, name }, memory, now }, settings);
    });
    expect(one).not.toBeNull();
    expect(other).toBe(one);
  });

  it('may be in different namespaces, with different holders and times', () => {
    const [one, other] = ['web-0', 'api-7d4b9c8f6d-bbbbb'].map((name, index) => {
      const state = stored(
        record({ holder: `${name}_${uuid}`, renewed: t0 - 2_000 * index }),
        t0 - 2_000 * index,
      );
      const memory = memoryOf(state, podNamed(name));
      return likeness({ lock: { ...lock, namespace: name, name }, memory, now }, builtInDefaults);
    });
    expect(one).not.toBeNull();
    expect(other).toBe(one);
  });
});
