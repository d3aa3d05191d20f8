/** The model's choice of webhooks. test/integration tests the same expressions on a real API server. */
import { afterEach, describe, expect, it } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import { evaluateCelCondition } from '../../../../src/inspect/admission/expressions.ts';
import { matchingWebhooks, webhookOptionsFor } from '../../../../src/inspect/admission/webhooks.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import { cluster, ownNamespace, storeWith } from '../../../support/policy/policies.ts';
import { policy, suiteOf, removeSuiteFiles } from '../../../support/commands/suites.ts';

afterEach(removeSuiteFiles);

const { webhooks, store } = suiteOf(`policies:
  - ${policy('{ match: { namespaces: [inspected] }, inspectRenewals: true }', 'inspecting')}
  - ${policy('{ match: { namespaces: [closed] }, failurePolicy: Fail }', 'closed')}
namespaces: [{ name: inspected }, { name: closed }]
tests:
  - { name: a, lock: { namespace: inspected }, steps: [{ actor: a, action: acquire, expect: allow }] }
  - { name: b, lock: { namespace: closed }, steps: [{ actor: a, action: acquire, expect: allow }] }
`);

function lease(second: number, changes: JsonObject = {}): JsonObject {
  const at = `2026-01-01T00:00:0${second}`;
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
  const writer = { manager: 'm', operation: 'Update', apiVersion: 'coordination.k8s.io/v1' };
  return {
    metadata: { name: 'x', managedFields: [{ ...writer, time: `${at}Z`, fieldsV1 }] },
    spec: { holderIdentity: 'a', leaseDurationSeconds: 15, renewTime: `${at}.000000Z`, ...changes },
  };
}

const resource = { group: 'coordination.k8s.io', version: 'v1', resource: 'leases' };
const renewal = { operation: 'UPDATE', resource, name: 'x', oldObject: lease(1), object: lease(2) };
const takeover = { object: lease(2, { holderIdentity: 'b' }) };
const metadata = { name: 'x', annotations: { a: 'b' } };
const untracked = { oldObject: { ...lease(1), metadata }, object: { ...lease(2), metadata } };
const configMap = { resource: { group: '', resource: 'configmaps' }, oldObject: null, object: { metadata } };
const userInfo = { username: 'system:serviceaccount:kube-system:namespace-controller' };

it.each([
  ['a renewal', 'team', [], {}],
  ['a takeover', 'team', ['leases'], takeover],
  ['another duration', 'team', ['leases'], { object: lease(2, { leaseDurationSeconds: 16 }) }],
  ['an earlier renew time', 'team', ['leases'], { object: lease(0) }],
  ['a renewal without stamps', 'team', ['leases'], untracked],
  ['a deletion', 'team', ['leases'], { operation: 'DELETE' }],
  ['a creation', 'team', ['leases'], { operation: 'CREATE' }],
  ['a ConfigMap that is not a lock', 'team', [], { ...configMap, operation: 'CREATE' }],
  ['a renewal', 'inspected', ['inspect.leases'], {}],
  ['a renewal', 'closed', [], {}],
  ['an earlier renew time', 'closed', ['fail-untracked.leases'], { object: lease(0) }],
  ['a takeover', 'closed', ['fail.leases', 'fail-untracked.leases'], takeover],
  ['a deletion', 'closed', ['fail.leases', 'fail-untracked.leases'], { operation: 'DELETE' }],
  ['a deletion by the system', 'closed', ['fail-untracked.leases'], { operation: 'DELETE', userInfo }],
  ['a takeover', 'kube-system', [], takeover],
  ['a takeover', 'lockwarden-system', [], takeover],
])('%s in %s goes to %j', (_, namespace, expected, changes) => {
  const review = { ...renewal, namespace, userInfo: { username: 'jane' }, ...changes };
  const names = matchingWebhooks(webhooks, review, store.labelsOf(namespace)).map(({ name }) => name);
  expect(names).toEqual(expected.map((name) => `${name}.lockwarden.dev`));
});

it.each([
  ['a renewal', 'team', 1, {}],
  ['a renewal', 'kube-system', 0, {}],
  ['a renewal', 'longhorn-system', 0, {}],
  ['a renewal', 'openshift-kube-scheduler', 0, {}],
  ['a takeover', 'kube-system', 1, takeover],
])(
  'with --inspect-renewals, %s in %s, which a policy names, causes %i calls',
  (_, namespace, calls, changes) => {
    const naming = storeWith(cluster('p', { match: { namespaces: [namespace] }, inspectRenewals: true }));
    naming.putNamespace(namespace, {});
    const options = webhookOptionsFor(naming, ownNamespace);
    const all = desiredWebhookConfiguration({
      ...options,
      leases: { ...options.leases, renewals: 'inspect' },
    });
    const review = { ...renewal, namespace, userInfo: { username: 'jane' }, ...changes };
    expect(matchingWebhooks(all.webhooks, review, naming.labelsOf(namespace))).toHaveLength(calls);
  },
);

describe('an expression', () => {
  const variables = { request: {}, object: { metadata: { a: 'b' } }, oldObject: null };

  it.each([
    ["object.metadata.a.find('[a-z]') == 'b'", true],
    ["'a1b2'.findAll('[0-9]') == ['1', '2']", true],
    ["'a b c'.replace(' ', 'T') == 'aTbTc'", true],
    ["string(timestamp('2026-01-01T00:00:00Z') + duration('60s')) == '2026-01-01T00:01:00Z'", true],
    ['object.?metadata.?x == object.?metadata.?y', true],
    ['object.?metadata.?a == object.?metadata.?y', false],
    ['oldObject == null', true],
  ])('%s is %s', (expression, value) => expect(evaluateCelCondition(expression, variables)).toBe(value));

  it('that is of another type is a defect', () =>
    expect(() => evaluateCelCondition("'a'", variables)).toThrow('not of type bool'));
});
