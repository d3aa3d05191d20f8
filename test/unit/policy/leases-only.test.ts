/** A store of an installation with the component leases-only. */
import { expect, it } from 'vitest';
import { lintExcludedKinds } from '../../../src/features/lint/replica/policy-review.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { team } from '../../support/policy/policies.ts';

const narrow = new PolicyStore('own', 'Deny', { isLeasesOnly: true });
const wide = new PolicyStore('own');
const policy = team({ enforcement: 'Deny' });
const place = { namespace: policy.ref.namespace, name: 'orders' };

it.each(['ConfigMap', 'Endpoints'] as const)(
  'excludes a lock of the kind %s, whatever the policies say',
  (kind) => {
    const lock = { ...place, kind };
    const results = (store: PolicyStore) =>
      [store.effectiveFor(lock), store.resolveEnforcing(lock), store.resolverWith(policy)(lock)].map(Boolean);
    expect(results(narrow)).toEqual([false, false, false]);
    expect(results(wide)).toEqual([true, true, true]);
    expect(narrow.covers(lock)).toBe(true);
    expect(narrow.covers({ ...lock, namespace: 'kube-system' })).toBe(false);
  },
);

it('gives a Lease the same settings', () => {
  const lock = { ...place, kind: 'Lease' } as const;
  expect(narrow.effectiveFor(lock)).toEqual(wide.effectiveFor(lock));
});

it('warns only of a policy that names an excluded kind', () => {
  const naming = team({ match: { kinds: ['Lease', 'Endpoints'] } });
  expect(lintExcludedKinds(naming, narrow).join()).toContain('no effect on Endpoints locks');
  expect([...lintExcludedKinds(policy, narrow), ...lintExcludedKinds(naming, wide)]).toEqual([]);
});
