/** A test on its stage has the results that it has offline, whatever policies the cluster has, and changes nothing for a real lock. */
import { randomBytes } from 'node:crypto';
import { afterEach, describe, expect, it } from 'vitest';
import { stagedSuite, whyStageDiffers } from '../../../../src/commands/test/live/rehearsal.ts';
import { stageOf, type Stage } from '../../../../src/commands/test/live/stage.ts';
import { OfflineCluster } from '../../../../src/commands/test/offline/cluster.ts';
import { punctual, runSuiteOffline } from '../../../../src/commands/test/offline/run.ts';
import { TestStepRunner } from '../../../../src/commands/test/play.ts';
import { offlineOwnNamespace, type Suite } from '../../../../src/commands/test/suite.ts';
import type { Test } from '../../../../src/commands/test/test-case.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import type { PolicyStore } from '../../../../src/policy/store.ts';
import { files, read, root } from '../../../project/style/tree.ts';
import {
  clock,
  policy,
  removeSuiteFiles,
  suiteOf,
  timeline,
  readSuite,
} from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const staged = (suite: Suite, test: Test = suite.tests[0]!): Stage =>
  stageOf(test, suite, () => randomBytes(5).toString('hex'));

async function expectSameOnStage(suite: Suite): Promise<void> {
  expect((await runSuiteOffline(suite, clock)).tests.filter(({ passed }) => !passed)).toEqual([]);
  for (const test of suite.tests)
    expect(await whyStageDiffers(test, suite, staged(suite, test)), test.name).toBeNull();
}

it.each([...files('policies/*/tests/*.locktest.yaml'), 'test/kind/dead-holders.locktest.yaml'])(
  '%s passes on its stages',
  (path) => expectSameOnStage(readSuite(`${root}/${path}`, read(path)).suite!),
);

it.each([
  'lock.namespace == "prod-shop" && lock.name == "prod-shop"',
  'lock.namespace.startsWith("prod-") && lock.namespace.endsWith("-shop")',
  'requester.serviceAccount == lock.namespace + "/candidate"',
  'requester.username == "system:serviceaccount:prod-shop:candidate"',
  '"system:serviceaccounts:prod-shop" in requester.groups',
  'requester.groups.exists(group, group.endsWith(":prod-shop"))',
  'size("lock.namespace") == 14',
  '["oidc:", "system:"].exists(p, requester.groups.exists(g, g.startsWith(p)))',
  'lock["namespace"] == "prod-shop" && has(requester.groups)',
])('shows the suite’s names to the condition %s', (expression) => {
  const spec = `{ conditions: [{ name: c, expression: '${expression}' }], candidates: { holderExpression: '${expression}' } }`;
  return expectSameOnStage(
    suiteOf(timeline(['20s b takeOver allow'], { spec, lock: 'namespace: prod-shop, name: prod-shop' })),
  );
});

it.each([
  ['{}', 'lease/shop/lock: '],
  ['{ tolerance: 0s }', 'clusterlockpolicy/p]'],
])('with the policy %s, the message still has `%s`', (spec, text) =>
  expectSameOnStage(
    suiteOf(timeline([`5s b takeOver { deny: any, message: '${text}' }`], { spec, lock: 'namespace: shop' })),
  ),
);

it('copies expressions as they are', () => {
  const expression = 'lock.namespace in requester.groups';
  const spec = `{ conditions: [{ name: c, expression: '${expression}' }], candidates: { holderExpression: '${expression}' } }`;
  expect(staged(suiteOf(timeline(['1s b takeOver deny'], { spec }))).policies).toMatchObject([
    { spec: { conditions: [{ expression }], candidates: { holderExpression: expression } } },
  ]);
});

describe.each([
  ['ClusterLockPolicy', '{ tolerance: 0s }', '5s b takeOver deny'],
  ['LockPolicy', '{ tolerance: 0s }', '5s b release deny'],
  ['LockPolicy', '{ candidates: { serviceAccounts: [candidate] } }', '20s c takeOver deny'],
])('the message under the %s %s', (kind, spec, step) => {
  // One of these lengths is the last at which a detail fits.
  it.each([1, 9, 17, 25, 33, 41, 49])('is that of production for a name of %d letters', async (length) => {
    const text = timeline([step], { lock: `name: ${'n'.repeat(length)}` });
    const suite = suiteOf(
      `actors: { a: {}, b: {}, c: { serviceAccount: c } }\n${text.replace('policies: []', `policies: [${policy(spec, 'p', kind)}]`)}`,
    );
    const stage = staged(suite);
    const outcomeOf = async (test: Test, of: Suite) =>
      (await new TestStepRunner(test, new OfflineCluster(test.lock, of, punctual, null), 1).play()).steps[0]
        ?.outcome;
    const real = await outcomeOf(suite.tests[0]!, suite);
    expect(real?.kind).toBe('deny');
    expect(await outcomeOf(stage.test, stagedSuite(suite, stage))).toEqual(real);
  });
});

it('acts as a controller of Kubernetes', () => {
  const actors = 'actors: { a: {}, b: { namespace: kube-system, serviceAccount: namespace-controller } }';
  const text = timeline(['1s b delete allow'], { spec: '{ deletion: Deny }' });
  return expectSameOnStage(suiteOf(`${actors}\n${text}`));
});

it('quotes a condition as the suite has it', () => {
  const expression = 'after.holder != "b" || lock.namespace == "x"';
  const spec = `{ conditions: [{ name: c, expression: '${expression}' }] }`;
  return expectSameOnStage(
    suiteOf(timeline([`20s b takeOver { deny: any, message: '${expression}' }`], { spec })),
  );
});

it('keeps the precedence of ClusterLockPolicies, in which the namespace counts before the name', () => {
  const policies = [
    policy('{ match: { names: [lock] }, enforcement: Deny }', 'a'),
    policy('{ match: { namespaces: [sh*] }, enforcement: Deny }', 'b'),
    policy(
      '{ match: { namespaces: [sh*], namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: shop } } }, enforcement: Warn }',
      'c',
    ),
    policy('{ match: { namespaces: [shop], excludeNamespaces: [s*] }, enforcement: Deny }', 'd'),
  ];
  const text = timeline(['1s b takeOver warn'], { lock: 'namespace: shop' });
  return expectSameOnStage(suiteOf(text.replace('policies: []', `policies: [${policies.join()}]`)));
});

describe('in a cluster with a policy of its own', () => {
  const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'installed' } as const;

  function cluster(namespace: string, installed: object = { floor: { enforcement: 'Deny' } }) {
    const suite = suiteOf(
      timeline(['1s b takeOver audit'], { spec: '{ enforcement: Audit }', lock: `namespace: ${namespace}` }),
    );
    const stage = staged(suite);
    const { store } = stagedSuite(suite, stage);
    store.put({ ref, generation: 1, spec: installed });
    return { store, lock: stage.test.lock };
  }

  const policiesIn = (store: PolicyStore, namespace: string): readonly string[] =>
    store.policiesFor(namespace).map((each) => each.ref.name);

  it('the test has only its policies, and no other namespace has them', () => {
    const { store, lock } = cluster('shop');
    expect(policiesIn(store, lock.namespace)).toEqual([`${lock.namespace}-p`]);
    for (const other of ['shop', `${lock.namespace}0`])
      expect(policiesIn(store, other)).toEqual(['installed']);
  });

  it('a tenant gains nothing by the name and the labels of a test’s namespace', () => {
    const { store, lock } = cluster('kube-system');
    expect(store.effectiveFor(lock)).toBeNull();
    const marks = store.labelsOf(offlineOwnNamespace);
    store.putNamespace(lock.namespace, { ...store.labelsOf(lock.namespace), ...marks });
    store.putNamespace(offlineOwnNamespace, {});
    expect(store.effectiveFor(lock)?.policies).toEqual([ref]);
  });

  it('a test of kube-system does not take the stand-in from real namespaces', () => {
    const { store, lock } = cluster('kube-system', { match: { namespaces: ['other'] } });
    standInScopeOf(store, offlineOwnNamespace);
    store.putNamespace(lock.namespace, { ...store.labelsOf(lock.namespace), changed: 'yes' });
    store.putNamespace('shop', {});
    const { unguarded } = standInScopeOf(store, offlineOwnNamespace);
    expect([unguarded.includes(lock.namespace), unguarded.includes('shop')]).toEqual([true, false]);
  });
});
