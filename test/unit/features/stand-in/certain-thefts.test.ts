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
import { certainTheftsUnder, isCertainTheft } from '../../../support/certain-thefts.ts';
import { t0, update } from '../../../support/locks.ts';
import { cluster, storeWith, team } from '../../policy/policies.ts';

test.each<[LockPolicySpec, boolean]>([
  [{ inspectRenewals: true }, false],
  [{ tolerance: '0s' }, false],
  [{ rules: [{ reason: 'ForeignRelease', enforcement: 'Warn' }] }, false],
  [{ tolerance: '5s' }, true],
  [{ exempt: { users: ['jane'] } }, true],
  [{ match: { names: ['one'] }, exempt: { groups: ['on-call'] } }, true],
  [{ match: { names: ['one'] }, enforcement: 'Warn' }, true],
  [{ enforcement: 'Audit' }, true],
])('a team with %j is left out: %s', (spec, isLeftOut) => {
  const { leftOut, condition } = certainTheftsUnder(storeWith(team(spec)))!;
  expect(leftOut.includes('team')).toBe(isLeftOut);
  expect(condition).toBe(certainTheftsUnder(storeWith())!.condition);
});

test('a system namespace is left out, even if a policy protects it', () => {
  const store = storeWith(cluster('add-ons', { match: { namespaces: ['kube-system'] } }));
  expect(certainTheftsUnder(store)!.leftOut).toContain('kube-system');
});

test('nothing fails closed if the cluster only audits, even where a team enforces', () => {
  const store = storeWith(cluster('all', { enforcement: 'Audit' }), team({ enforcement: 'Deny' }));
  expect(certainTheftsUnder(store)).toBeNull();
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
