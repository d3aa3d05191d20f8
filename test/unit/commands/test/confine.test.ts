import { expect, it } from 'vitest';
import type { LockRef } from '../../../../src/core/lock.ts';
import { policyAffectsLock, narrowPoliciesToTestLocks } from '../../../../src/commands/test/live/confine.ts';
import { parsePolicy, type Policy } from '../../../../src/policy/policy.ts';
import { namespaceNameLabel } from '../../../../src/policy/selector.ts';

function policyOf(name: string, spec: object, namespace = ''): Policy {
  const kind = namespace === '' ? 'ClusterLockPolicy' : 'LockPolicy';
  const parsed = parsePolicy({ ref: { kind, namespace, name }, generation: 1, spec });
  if (!parsed.ok) throw new Error(JSON.stringify(parsed.faults));
  return parsed.policy;
}

function lockOf(text: string): LockRef {
  const [namespace = '', name = ''] = text.split('/');
  return { kind: 'Lease', namespace, name };
}

const crowd = Array.from({ length: 3_000 }, (_, index) => `team-${index}`);
const locks = ['shop/tested', 'shop/real', 'sho/tested', 'shop-2/tested', 'team-7/tested', 'later/tested'];

/** The locks that the policies still affect, if a suite tests the first one. The namespace `later` does not exist yet. */
function affectedBy(policies: readonly Policy[], installed: readonly Policy[] = []): readonly string[] {
  const surroundings = {
    locks: [lockOf('shop/tested')],
    existing: ['shop', 'sho', 'shop-2', ...crowd],
    labelsOf: (name: string) => ({ [namespaceNameLabel]: name, tier: 'prod' }),
    installed,
  };
  const narrow = narrowPoliciesToTestLocks(policies, surroundings);
  return locks.filter((lock) =>
    narrow.some((policy) => policyAffectsLock(policy, lockOf(lock), surroundings)),
  );
}

const all = policyOf('all', {});
const byLabel = policyOf('prod', { match: { namespaceSelector: { matchLabels: { tier: 'prod' } } } });
const team = policyOf('team', {}, 'shop');
const byName = policyOf('named', { match: { names: ['tested'] } }, 'shop');

it.each([[[all]], [[byLabel]], [[team]], [[all, team]]])(
  'limits policies to the tested lock (%#)',
  (policies) => {
    expect(affectedBy(policies)).toEqual(['shop/tested']);
  },
);

it('widens no policy', () => {
  const byOtherLabel = policyOf('dev', { match: { namespaceSelector: { matchLabels: { tier: 'dev' } } } });
  expect(affectedBy([byOtherLabel, policyOf('real', { match: { names: ['real'] } }, 'shop')])).toEqual([]);
});

it('excludes the other namespaces if a selector would change which policy wins', () => {
  expect(affectedBy([all, byLabel])).toEqual(['shop/tested', 'later/tested']);
});

it('keeps the names if narrower ones would change which policy wins, also against an installed one', () => {
  expect(affectedBy([team, byName])).toEqual(['shop/tested', 'shop/real']);
  expect(affectedBy([team], [byName])).toEqual(['shop/tested', 'shop/real']);
});

it.each([{ failurePolicy: 'Fail' }, { inspectRenewals: true }])(
  'knows that %j acts on a whole namespace',
  (spec) => {
    expect(affectedBy([policyOf('p', spec)])).toEqual(['shop/tested', 'shop/real']);
  },
);

it.each([{ failurePolicy: 'Ignore' }, { inspectRenewals: false }])(
  'knows that a floor can cancel a team’s %j',
  (spec) => {
    const floor = policyOf('floor', { floor: { enforcement: 'Deny' } });
    expect(affectedBy([floor], [team])).toEqual(['shop/tested']);
    expect(affectedBy([floor], [policyOf('team', spec, 'shop')])).toEqual(['shop/tested', 'shop/real']);
  },
);
