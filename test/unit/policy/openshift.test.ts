/** The namespaces of OpenShift are spared like kube-system: by the store, the webhook configuration, the stand-in and `lint` alike. */
import { describe, expect, it } from 'vitest';
import { lint } from '../../../src/inspect/policy-files/lint.ts';
import { whyExcluded } from '../../../src/policy/built-in.ts';
import { classifyNamespaces } from '../../../src/policy/classes.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { standInScopeOf } from '../../../src/features/stand-in/scope-of-policies.ts';
import { standInSettingsFor } from '../../../src/features/stand-in/scope.ts';
import { cluster, local, ownNamespace, storeWith } from '../../support/policy/policies.ts';

const scheduler = 'openshift-kube-scheduler';
const strict = { enforcement: 'Deny', failurePolicy: 'Fail' } as const;

function treatmentOf(namespace: string, ...policies: readonly Policy[]): object {
  const store = storeWith(...policies);
  store.putNamespace(namespace, {});
  const lock = { kind: 'Lease', namespace, name: 'leader' } as const;
  const { unguarded, special } = classifyNamespaces(store, ['Lease'], ownNamespace);
  return {
    isJudged: store.effectiveFor(lock) !== null,
    isSent: !unguarded.includes(namespace),
    hasStandIn: standInSettingsFor(standInScopeOf(store, ownNamespace), lock) !== null,
    failsClosed: special.some(({ namespaces }) => namespaces.includes(namespace)),
  };
}

const spared = { isJudged: false, isSent: false, hasStandIn: false, failsClosed: false };
const guarded = { isJudged: true, isSent: true, hasStandIn: true, failsClosed: false };

describe('a namespace of OpenShift', () => {
  it.each<[string, Policy[]]>([
    ['no policy', []],
    ['a policy for all namespaces', [cluster('all', strict)]],
    ['a policy with a pattern', [cluster('some', { ...strict, match: { namespaces: ['openshift-*'] } })]],
    ['a policy of its own', [local(scheduler, 'own', strict)]],
  ])('is spared with %s', (_, policies) => expect(treatmentOf(scheduler, ...policies)).toEqual(spared));

  it('is protected once a ClusterLockPolicy names it, and never waits for lockwarden', () =>
    expect(
      treatmentOf(scheduler, cluster('named', { ...strict, match: { namespaces: [scheduler] } })),
    ).toEqual(guarded));

  it('is spared by a stand-in that has never seen it', () => {
    const lock = { kind: 'Lease', namespace: scheduler, name: 'leader' } as const;
    expect(standInSettingsFor(standInScopeOf(storeWith(), ownNamespace), lock)).toBeNull();
    expect(whyExcluded(lock, ownNamespace)).toContain('ClusterLockPolicy');
  });

  it.each(['openshift', 'openshifty', 'my-openshift-app'])('is not %s', (namespace) =>
    expect(treatmentOf(namespace)).toEqual(guarded),
  );

  it.each([
    ['ClusterLockPolicy', {}, { match: { namespaces: ['openshift-*'] } }, true],
    ['LockPolicy', { namespace: 'openshift-operators' }, {}, true],
    ['ClusterLockPolicy', {}, { match: { namespaces: ['openshift-operators'] } }, false],
  ])('is explained by lint for a %s %j %j: %s', (kind, metadata, spec, isUncovered) => {
    const apiVersion = 'lockwarden.dev/v1alpha1';
    const text = JSON.stringify({ apiVersion, kind, metadata: { name: 'p', ...metadata }, spec });
    const { findings } = lint([{ name: 'policy.yaml', text }], ownNamespace);
    expect(findings.some(({ rule }) => rule === 'NeverCovered')).toBe(isUncovered);
  });
});
