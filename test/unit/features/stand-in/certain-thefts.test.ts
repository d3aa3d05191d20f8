/** test/integration/certain-thefts.test.ts evaluates the condition on a real API server. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { emptyDecisionFacts } from '../../../../src/core/facts.ts';
import { formatMetaV1Time, formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { isEarlyTakeover } from '../../../../src/core/rules/premature-takeover.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import type { PolicyStore } from '../../../../src/policy/store.ts';
import { certainTheftsUnder, isCertainTheft } from '../../../support/certain-thefts.ts';
import { t0, update } from '../../../support/locks.ts';
import { cluster, local, storeWith, team } from '../../policy/policies.ts';

function selects(
  store: PolicyStore,
  name: string,
  user: string,
  { namespace = 'team', ageMs = 0 } = {},
): boolean {
  const thefts = certainTheftsUnder(store);
  if (thefts === null || thefts.leftOut.includes(namespace)) return false;
  const request = { namespace, name, userInfo: { username: user, groups: [`of-${user}`, ''] } };
  return isCertainTheft(leaseOf('a', 15, t0), leaseOf('b', 15, t0 + ageMs), thefts, request);
}

test.each<LockPolicySpec>([
  { inspectRenewals: true },
  { tolerance: '0s' },
  { rules: [{ reason: 'ForeignRelease', enforcement: 'Warn' }] },
])('a team with %j changes nothing', (spec) =>
  expect(certainTheftsUnder(storeWith(team(spec)))).toEqual(certainTheftsUnder(storeWith())),
);

test.each<[LockPolicySpec, string]>([
  [{ tolerance: '5s' }, ''],
  [{ exempt: { users: ['jane'] } }, 'one jane,two jane'],
  [{ match: { names: ['one'] }, exempt: { groups: ['of-jane'] } }, 'one jane'],
  [{ match: { names: ['one'] }, enforcement: 'Warn' }, 'one jane,one thief'],
  [{ enforcement: 'Audit' }, 'one jane,one thief,two jane,two thief'],
  [{ exempt: { users: ['jane\fother\f'] } }, 'one jane,one thief,two jane,two thief'],
])('a team with %j lets pass: %s', (spec, expected) => {
  const store = storeWith(team(spec));
  const writes = ['one', 'two'].flatMap((name) => ['jane', 'thief'].map((user) => [name, user] as const));
  expect(
    writes
      .filter((write) => !selects(store, ...write))
      .map((write) => write.join(' '))
      .join(),
  ).toBe(expected);
  expect(writes.every((write) => selects(store, ...write, { namespace: 'other' }))).toBe(true);
});

test('a longer tolerance holds for its own lock', () => {
  const store = storeWith(team({ match: { names: ['one'] }, tolerance: '5s' }));
  expect(['one', 'two'].map((name) => selects(store, name, 'thief', { ageMs: 11_000 }))).toEqual([
    false,
    true,
  ]);
});

test('in a full table, the namespaces of an administrator’s policy come first', () => {
  const teams = Array.from({ length: 900 }, (_, index) =>
    local(`a-${index}`, 'p', { exempt: { users: [`u${index}`] } }),
  );
  const production = cluster('prod', {
    match: { namespaces: ['prod-*'] },
    exempt: { groups: ['g'.repeat(200)] },
  });
  const store = storeWith(production, local('prod-b', 'p', { tolerance: '2s' }), ...teams);
  store.putNamespace('prod-a', {});
  expect(
    ['prod-a', 'prod-b', 'a-1', 'a-899'].map((namespace) => selects(store, 'one', 'thief', { namespace })),
  ).toEqual([true, true, true, false]);
});

test('a Lease that was created before the clock was set back expires', () => {
  const { metadata, spec } = leaseOf('a', 8, t0);
  const before = { metadata: { ...metadata, creationTimestamp: formatMetaV1Time(t0 + 10_800_000) }, spec };
  expect([1_000, 9_000].map((ms) => isCertainTheft(before, leaseOf('b', 8, t0 + ms)))).toEqual([true, false]);
});

test('a system namespace is left out, even if a policy protects it', () => {
  const store = storeWith(cluster('add-ons', { match: { namespaces: ['kube-system'] } }));
  expect(certainTheftsUnder(store)!.leftOut).toContain('kube-system');
});

test('nothing fails closed if the cluster only audits, except where a team enforces', () => {
  const store = storeWith(cluster('all', { enforcement: 'Audit' }), team({ enforcement: 'Deny' }));
  expect(['team', 'other'].map((namespace) => selects(store, 'one', 'thief', { namespace }))).toEqual([
    true,
    false,
  ]);
  expect(certainTheftsUnder(storeWith(cluster('all', { enforcement: 'Audit' })))).toBeNull();
});

test('nothing fails closed if the cluster’s settings are too large', () => {
  const policies = Array.from({ length: 25 }, (_, index) =>
    cluster(`p${index}`, { match: { names: [`n${index}`] }, tolerance: `${1_100 + index}ms` }),
  );
  expect(certainTheftsUnder(storeWith(...policies.slice(1)))).not.toBeNull();
  expect(certainTheftsUnder(storeWith(...policies))).toBeNull();
});

function leaseOf(holder: string, seconds: number, atMs: number, clockMs = 0, ownsLabels = false) {
  const fieldsV1 = {
    'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} },
    ...(ownsLabels && { 'f:metadata': {} }),
  };
  return {
    metadata: {
      managedFields: [{ manager: holder, operation: 'Update', time: formatMetaV1Time(atMs), fieldsV1 }],
    },
    spec: {
      holderIdentity: holder,
      leaseDurationSeconds: seconds,
      renewTime: formatMicroTime(atMs + clockMs),
    },
  };
}

test('whatever the holder’s clock, a lease that is live by both times is protected, and an expired one is not', () => {
  const clocks = fc.oneof(fc.integer({ min: -20_000, max: 20_000 }), fc.constantFrom(-3_600_000, 3_600_000));
  const property = fc.property(
    fc.integer({ min: 1, max: 60 }),
    fc.nat(999),
    fc.nat(60_000),
    clocks,
    fc.boolean(),
    (seconds, phaseMs, ageMs, clockMs, ownsLabels) => {
      const before = leaseOf('a', seconds, t0 + phaseMs, clockMs, ownsLabels);
      const after = leaseOf('b', seconds, t0 + phaseMs + ageMs);
      const write = update(readLock('Lease', before), readLock('Lease', after));
      const byWebhook = isEarlyTakeover(decide(write, emptyDecisionFacts, builtInDefaults));
      const byApiServer = isCertainTheft(before, after);
      const leftMs = seconds * 1_000 - builtInDefaults.toleranceMs - ageMs;
      // Each of the two stamps is cut to whole seconds.
      const isLive = leftMs + Math.min(0, clockMs) >= 2_000;
      if (isLive || leftMs <= 0) expect([byWebhook, byApiServer]).toEqual([isLive, isLive]);
      if (clockMs >= 0 || ownsLabels) expect(byWebhook).toBe(byApiServer);
    },
  );
  fc.assert(property, { numRuns: 2_000 });
});
