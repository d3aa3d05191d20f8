/** A stored ClusterLockPolicy without a scope means the same as one with `namespaces: ['*']`. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { lockKinds } from '../../../src/core/lock.ts';
import {
  clusterPolicyDefinition,
  lockPolicyDefinition,
  type ClusterLockPolicySpec,
} from '../../../src/policy/api.ts';
import { describePolicy } from '../../../src/policy/policy-ref.ts';
import type { PolicyStore } from '../../../src/policy/store.ts';
import { cases } from '../../support/effort.ts';
import { ownNamespace, storeWith } from '../../support/policy/policies.ts';
import { generated } from './generated.ts';

const ofNamespaces = ['namespaces', 'excludeNamespaces', 'namespaceSelector'];
const patterns = fc.subarray(['*', 't*', 'team', 'kube-system'], { minLength: 1, maxLength: 2 });
const scopes = fc.oneof(
  fc.constant({}),
  fc.record(
    {
      namespaces: patterns,
      excludeNamespaces: patterns,
      namespaceSelector: fc.constantFrom({}, { matchLabels: { stage: 'lab' } }),
    },
    { requiredKeys: [] },
  ),
);
const clusterSpecs = fc
  .tuple(generated(clusterPolicyDefinition.spec, ofNamespaces), scopes)
  .map(([spec, scope]) =>
    spec.match || Object.keys(scope).length > 0 ? { ...spec, match: { ...spec.match, ...scope } } : spec,
  );

const locks = [
  'team',
  'tools',
  'shop',
  'kube-system',
  'openshift-etcd',
  'istio-system',
  ownNamespace,
].flatMap((namespace) =>
  ['orders', 'legacy-a', 'istio-leader', 'kyverno-health'].flatMap((name) =>
    lockKinds.map((kind) => ({ kind, namespace, name })),
  ),
);

function storeOf(ofCluster: readonly ClusterLockPolicySpec[], ofTeam: readonly object[]): PolicyStore {
  const policiesOf = (
    kind: 'LockPolicy' | 'ClusterLockPolicy',
    namespace: string,
    specs: readonly object[],
  ) => specs.map((spec, index) => ({ ref: { kind, namespace, name: `p${index}` }, generation: 1, spec }));
  const store = storeWith(
    ...policiesOf('ClusterLockPolicy', '', ofCluster),
    ...policiesOf('LockPolicy', 'team', ofTeam),
  );
  for (const namespace of ['team', 'kube-system']) store.putNamespace(namespace, { stage: 'lab' });
  return store;
}

/** All that a verdict depends on, for each lock: its settings, and its policies in the order of their ranks. */
function settingsIn(store: PolicyStore): readonly string[] {
  return locks.map((lock) => {
    const effective = store.effectiveFor(lock);
    if (effective === null) return 'excluded';
    const { settings, renewals, failurePolicy, deadHolder, policies } = effective;
    return JSON.stringify([settings, renewals, failurePolicy, deadHolder, policies.map(describePolicy)]);
  });
}

it("adding `namespaces: ['*']` to any of the policies changes no lock’s settings", async () => {
  const edits = fc.array(fc.record({ spec: clusterSpecs, isEdited: fc.boolean() }), {
    minLength: 2,
    maxLength: 5,
  });
  const teamSpecs = fc.array(generated(lockPolicyDefinition.spec), { maxLength: 2 });
  await fc.assert(
    fc.property(edits, teamSpecs, (policies, ofTeam) => {
      const before = policies.map(({ spec }) => spec);
      const after = policies.map(({ spec, isEdited }) =>
        isEdited ? { ...spec, match: { ...spec.match, namespaces: spec.match?.namespaces ?? ['*'] } } : spec,
      );
      expect(settingsIn(storeOf(after, ofTeam))).toEqual(settingsIn(storeOf(before, ofTeam)));
    }),
    { numRuns: cases(300) },
  );
});
