/** Each claim of protection, made false in turn. test/conformance/suspend.test.ts compares the claims with real thefts. */
import { describe, expect, it } from 'vitest';
import { verdictOf } from '../../src/inspect/cluster/verdict.ts';
import type { LockRecord, LockRef } from '../../src/core/lock.ts';
import { LockStore } from '../../src/history/lock-store.ts';
import {
  clusterProtection,
  protectionStateOf,
  type Guard,
  type ProtectionState,
} from '../../src/judge/protection.ts';
import type { LockPolicySpec } from '../../src/policy/api.ts';
import { enforcementLabel } from '../../src/policy/built-in.ts';
import type { PolicyStore } from '../../src/policy/store.ts';
import { guardOf, type GuardFacts } from '../../src/stand-in/guard.ts';
import { neverRenewed } from '../../src/stand-in/heartbeat-record.ts';
import { standInScope } from '../../src/stand-in/terms.ts';
import { lease } from '../history/support/leases.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../policy/policies.ts';
import { monotonicMs } from '../../src/core/time.ts';
import { record, t0, heldByA, stored, untracked } from '../support/locks.ts';

const called: Guard = { webhook: 'called', isSuspended: false, standsInFor: () => false };
const down: Guard = { ...called, webhook: 'silent', standsInFor: () => true };
const held = record({ holder: 'a' });

describe('a theft meets', () => {
  it.each<[ProtectionState, string, Guard, LockPolicySpec, Partial<LockRecord>?]>([
    ['Enforcing', 'by default', called, {}],
    ['WarningOnly', 'under Warn', called, { enforcement: 'Warn' }],
    ['AuditOnly', 'under Audit', called, { enforcement: 'Audit' }],
    [
      'AuditOnly',
      'if only that rule is relaxed',
      called,
      { rules: [{ reason: 'PrematureTakeover', enforcement: 'Audit' }] },
    ],
    ['WarningOnly', 'if everybody is exempt', called, { exempt: { groups: ['system:authenticated'] } }],
    [
      'WarningOnly',
      'if all pods of the namespace are exempt',
      called,
      { exempt: { groups: ['system:serviceaccounts:team'] } },
    ],
    ['Enforcing', 'if one team is exempt', called, { exempt: { groups: ['sre'] } }],
    [
      'Nothing',
      'if the tolerance covers the lease',
      called,
      { tolerance: '10s' },
      { leaseDurationMs: 10_000 },
    ],
    ['Nothing', 'if the record has no duration', called, {}, { leaseDurationMs: null }],
    [
      'Enforcing',
      'after a release, which leaves a lease of one second',
      called,
      {},
      { holder: null, leaseDurationMs: 1_000 },
    ],
    ['Suspended', 'during a suspension', { ...down, isSuspended: true }, { failurePolicy: 'Fail' }],
    ['StandInOnly', 'while lockwarden is down', down, {}],
    ['Nothing', 'while it is down and the stand-in is not awake', { ...called, webhook: 'silent' }, {}],
    ['FailingClosed', 'while it is down and the policy fails closed', down, { failurePolicy: 'Fail' }],
    [
      'Nothing',
      'without a webhook that could fail',
      { ...called, webhook: 'absent' },
      { failurePolicy: 'Fail' },
    ],
  ])('%s %s', (state, _, guard, spec, changes = {}) =>
    expect(
      protectionStateOf(
        guard,
        lock,
        storeWith(team(spec)).effectiveFor(lock),
        stored({ ...held, ...changes }, t0, 'a'),
      ),
    ).toBe(state),
  );
});

it('a theft may meet only a warning if the lock has no stamps', () =>
  expect(protectionStateOf(called, lock, storeWith().effectiveFor(lock), untracked)).toBe('WarningOnly'));

describe('the guard', () => {
  const beat = (agoMs: number) => ({
    ...neverRenewed,
    holder: 'a',
    renewTime: new Date(t0 - agoMs).toISOString(),
  });
  const healthy: GuardFacts = {
    configuration: { webhooks: [{}] },
    heartbeat: beat(2_000),
    isProven: null,
    isSuspended: false,
    standIn: standInScope(storeWith(), ownNamespace),
    nowMs: t0,
  };
  const created = { webhooks: [{}], metadata: { creationTimestamp: new Date(t0 - 1_000).toISOString() } };

  it.each<[string, Partial<GuardFacts>, Guard['webhook'], boolean]>([
    ['a recent heartbeat', {}, 'called', false],
    ['an old heartbeat', { heartbeat: beat(11_000) }, 'silent', true],
    ['an old heartbeat and no stand-in', { heartbeat: beat(11_000), standIn: null }, 'silent', false],
    ['a failed canary before the stand-in wakes', { isProven: false }, 'silent', false],
    ['a canary without any heartbeat', { isProven: true, heartbeat: null, standIn: null }, 'called', false],
    ['a deleted configuration', { configuration: null }, 'absent', false],
    ['a heartbeat from before the configuration was created', { configuration: created }, 'silent', false],
  ])('with %s', (_, changes, webhook, standsIn) => {
    const guard = guardOf({ ...healthy, ...changes });
    expect([guard.webhook, guard.standsInFor(lock)]).toEqual([webhook, standsIn]);
  });
});

describe('a cluster', () => {
  const other: LockRef = { ...lock, namespace: 'other' };
  const builtInExceptions: readonly LockRef[] = [
    { kind: 'Lease', namespace: 'kube-system', name: 'kube-scheduler' },
    { kind: 'Lease', namespace: 'istio-system', name: 'istio-leader' },
  ];

  function answer(store: PolicyStore, refs: readonly LockRef[], policyDoubt: string | null = null): string {
    const locks = new LockStore();
    for (const ref of refs) locks.found(ref, lease(ref), monotonicMs(0));
    const reading = {
      nowMs: t0,
      guard: called,
      obstacle: null,
      lastProof: null,
      suspension: null,
      standIn: 'Ready',
      doubt: null,
    } as const;
    const verdict = verdictOf(reading, { store, locks, ownNamespace, policyDoubt });
    return `${verdict.answer}: ${verdict.sentence}`;
  }

  it('is protected in spite of the built-in exceptions, which are counted', () => {
    expect(answer(storeWith(), [lock, ...builtInExceptions])).toMatch(/^yes: /);
    const locks = [lock, ...builtInExceptions].map((ref) => [ref, heldByA] as const);
    expect(clusterProtection(called, storeWith(), ownNamespace, locks).locks).toMatchObject({
      Enforcing: 1,
      WarningOnly: 1,
      Nothing: 1,
    });
  });

  it('is only partly protected if a policy lets one theft pass, and not at all if that is every lock', () => {
    const store = storeWith(team({ enforcement: 'Audit' }));
    expect(answer(store, [lock, other])).toMatch(/^partly: .* 1 lock pass; .*lease\/team\/orders/);
    expect(answer(store, [lock])).toMatch(/^no: /);
  });

  it('is not protected by an installation that audits, even without any lock', () => {
    const labelled = storeWith();
    labelled.putNamespace(ownNamespace, { [enforcementLabel]: 'audit' });
    expect(answer(labelled, [])).toMatch(
      /^no: audit only.*kubectl label namespace lockwarden-system lockwarden.dev\/enforcement-$/,
    );
    expect(answer(storeWith(cluster('all', { enforcement: 'Warn' })), [])).toMatch(
      /^no: warning only.*ClusterLockPolicy/,
    );
  });

  it('is not called protected by somebody who cannot read the policies', () =>
    expect(answer(storeWith(), [lock], 'policies are hidden')).toMatch(/^not known: .*policies are hidden/));
});
