/** test/integration/certain-thefts.test.ts evaluates the condition on a real API server. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { emptyDecisionFacts } from '../../../../src/core/facts.ts';
import { isExempt } from '../../../../src/core/holder/identity.ts';
import { formatMetaV1Time, formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { isEarlyTakeover } from '../../../../src/core/rules/premature-takeover.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { provableTheftsOf, theftSettingsFor } from '../../../../src/features/stand-in/provable-thefts.ts';
import { readTheftTable } from '../../../../src/features/stand-in/theft-table.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import type { PolicyStore } from '../../../../src/policy/store.ts';
import { certainTheftsUnder, isCertainTheft } from '../../../support/certain-thefts.ts';
import { t0, update } from '../../../support/locks.ts';
import { cluster, local, storeWith, team } from '../../../support/policy/policies.ts';
import { cases } from '../../../support/effort.ts';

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
  { tolerance: '1s' },
  { rules: [{ reason: 'ForeignRelease', enforcement: 'Warn' }] },
])('a team with %j changes nothing', (spec) =>
  expect(certainTheftsUnder(storeWith(team(spec)))).toEqual(certainTheftsUnder(storeWith())),
);

test('kube-system is left out even if its policies do not fit into the stand-in, because the limits demand that', () => {
  const coverage = { ...builtInDefaults, names: null, excludeNames: [], shortening: true, stamps: true };
  const scope = {
    unguarded: ['own'],
    others: null,
    classes: [{ coverage, namespaces: ['team'] }],
    leftOut: ['kube-system'],
  };
  const thefts = provableTheftsOf(scope, storeWith(), {
    ownNamespace: 'own',
    username: null,
    clockSkewMs: 0,
  });
  expect(thefts?.leftOut).toContain('kube-system');
});

test.each<[LockPolicySpec, string]>([
  [{ tolerance: '5s' }, ''],
  [{ exempt: { users: ['jane'] } }, 'one jane,two jane'],
  [{ match: { names: ['one'] }, exempt: { groups: ['of-jane'] } }, 'one jane'],
  [{ match: { names: ['one'] }, enforcement: 'Warn' }, 'one jane,one thief'],
  [{ enforcement: 'Audit' }, 'one jane,one thief,two jane,two thief'],
  [{ exempt: { users: ['jane\fother\f'] } }, ''],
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

test.each(['\n', '\r', '\t', '\b', '\f', '\0'])(
  'a cluster-wide exempt name with %j costs no other setting',
  (slip) => {
    const exempt = { users: ['jane', `thief${slip}`], groups: [`${slip}of-thief`] };
    const store = storeWith(cluster('all', { exempt }));
    expect(['jane', 'thief'].map((user) => selects(store, 'one', user))).toEqual([false, true]);
  },
);

test('stricter namespaces crowd out no milder one, and keep the defaults if they do not fit', () => {
  const store = storeWith(
    cluster('all', { exempt: { users: ['jane'] } }),
    cluster('prod', { match: { namespaces: ['prod-*'] }, exempt: {} }),
    team({ tolerance: '5s' }),
  );
  const strict = Array.from({ length: 400 }, (_, index) => `prod-${100 + index}`.padEnd(63, 'x'));
  for (const name of strict) store.putNamespace(name, {});
  const rejectedIn = (namespace?: string) =>
    ['jane', 'thief'].filter((user) => selects(store, 'one', user, { namespace }));
  expect([strict[0], strict.at(-1), 'team'].map(rejectedIn)).toEqual([
    ['jane', 'thief'],
    ['thief'],
    ['thief'],
  ]);
});

test('the table is read back with odd names, and with the difference between the clocks', () => {
  const users = ["'.split('\\n') + duration('9ms')", 'CORP\\nina\\', "['", 'a"\u2028😀'];
  const { condition } = certainTheftsUnder(storeWith(team({ exempt: { users } })), 2_500)!;
  const lock = { kind: 'Lease', namespace: 'team', name: 'one' } as const;
  const skipped = [{ kind: 'ConfigMap' }, { namespace: 'openshift-new' }, { name: 'istio-leader' }] as const;
  expect(
    [{}, ...skipped].map((each) => theftSettingsFor(readTheftTable(condition)!, { ...lock, ...each })),
  ).toEqual([{ toleranceMs: 3_500, exempt: { usernames: users, groups: [] } }, null, null, null]);
  expect(readTheftTable("request.operation == 'UPDATE'")).toBeNull();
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

test('whatever the holder’s clock, a lease that is live by both times is protected, and an expired one is not', async () => {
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
  await fc.assert(property, { numRuns: cases(2_000) });
});

/** Some names contain others. Patterns do not overlap, because they could then get milder settings (overlaps.test.ts). */
const namespaces = ['shop', 'shop-2', 'my-shop', 'bank'];
const specs: fc.Arbitrary<LockPolicySpec> = fc.record(
  {
    match: fc.constantFrom({}, {}, { names: ['db-*'] }, { names: ['web.lock'] }),
    enforcement: fc.constantFrom('Deny', 'Deny', 'Deny', 'Warn'),
    tolerance: fc.constantFrom('0s', '1s', '5s'),
    exempt: fc.record({ users: fc.subarray(['jane', 'thief\n']), groups: fc.subarray(['of-sam']) }),
  },
  { requiredKeys: [] },
);
/** Namespaces choose from two settings, so that many are alike. */
const worlds = fc.record({
  defaults: specs,
  choices: fc.tuple(specs, specs),
  places: fc.tuple(
    ...namespaces.map(() => fc.tuple(fc.nat(1), fc.constantFrom('team', 'cluster', 'floor', 'nobody'))),
  ),
});

function storeOf({
  defaults,
  choices,
  places,
}: typeof worlds extends fc.Arbitrary<infer World> ? World : never): PolicyStore {
  const store = storeWith(cluster('defaults', defaults));
  for (const [index, [choice, setBy]] of places.entries()) {
    const name = namespaces[index]!;
    const spec = choices[choice]!;
    const selecting = { ...spec, match: { ...spec.match, namespaces: [name] } };
    store.putNamespace(name, {});
    if (setBy === 'team') store.put(local(name, 'own', spec));
    if (setBy === 'cluster') store.put(cluster(name, selecting));
    if (setBy === 'floor')
      store.put(cluster(name, { ...selecting, enforcement: 'Deny', floor: { enforcement: 'Deny' } }));
  }
  return store;
}

const locks = [...namespaces, 'unseen'].flatMap((namespace) =>
  ['db-1', 'web.lock', 'web-lock'].map((name) => ({ kind: 'Lease', namespace, name }) as const),
);
/** Who takes the lock, and how much is left of its lease. */
const attempts = [
  ['jane', 15_000],
  ['sam', 15_000],
  ['thief', 15_000],
  ['thief', 3_000],
  ['thief', 1_000],
] as const;

test('in milder, stricter and alike namespaces, the table and the reports say what the webhook says', async () => {
  const outcomes = new Set<boolean>();
  const before = leaseOf('a', 15, t0);
  const property = fc.property(worlds, (world) => {
    const store = storeOf(world);
    const thefts = certainTheftsUnder(store);
    for (const lock of locks) {
      const isSelected = thefts?.leftOut.includes(lock.namespace) === false;
      const read = isSelected ? theftSettingsFor(readTheftTable(thefts.condition)!, lock) : null;
      for (const [username, leftMs] of attempts) {
        const userInfo = { username, groups: [`of-${username}`], pod: null };
        const after = leaseOf('b', 15, t0 + 15_000 - leftMs);
        const write = { ...update(readLock('Lease', before), readLock('Lease', after), userInfo), lock };
        const byWebhook =
          decide(write, emptyDecisionFacts, store.effectiveFor(lock)!.settings).outcome === 'Deny';
        const byTable = isSelected && isCertainTheft(before, after, thefts, { ...lock, userInfo });
        const byReports = read !== null && read.toleranceMs < leftMs && !isExempt(userInfo, read.exempt);
        expect([byTable, byReports], `${lock.namespace}/${lock.name}, ${username}, ${leftMs} ms`).toEqual([
          byWebhook,
          byWebhook,
        ]);
        outcomes.add(byWebhook);
      }
    }
  });
  await fc.assert(property, { numRuns: cases(40) });
  expect(outcomes.size).toBe(2);
});
