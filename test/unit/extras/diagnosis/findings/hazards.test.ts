/** The findings that come from other webhooks, each beside the nearest healthy case. */
import { describe, expect, it } from 'vitest';
import {
  describeWebhookRisk,
  type RenewedLock,
} from '../../../../../src/extras/diagnosis/findings/other-webhooks.ts';
import type { JsonObject } from '../../../../../src/general/json.ts';
import { lease, orders } from '../../../../support/inspect/leases.ts';

describe('a webhook', () => {
  const rule = { operations: ['*'], apiGroups: ['*'], apiVersions: ['*'], resources: ['*'] };
  const rules = (change: JsonObject): JsonObject => ({ rules: [{ ...rule, ...change }] });
  const condition = (expression: string): JsonObject => ({ matchConditions: [{ name: 'c', expression }] });
  const byName = { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['team'] };
  const unlabelled = { namespaceLabels: null };

  function hazardOf(change: JsonObject, lock: Partial<RenewedLock> = {}): string | null {
    const entry = {
      name: 'w.example.com',
      failurePolicy: 'Fail',
      timeoutSeconds: 1,
      rules: [rule],
      ...change,
    };
    const renewed = { lock: orders, object: lease(orders), leaseMs: 15_000, namespaceLabels: { a: 'b' } };
    return describeWebhookRisk([{ configuration: 'c', entry }], { ...renewed, ...lock });
  }

  it.each<[JsonObject, string, Partial<RenewedLock>?]>([
    [{}, 'w.example.com (c; fails closed)'],
    [{ failurePolicy: 'Ignore', timeoutSeconds: 5 }, '(c; waits 5 s, with a lease of 15 s)'],
    [rules({ resources: ['leases/*'], scope: 'Namespaced' }), 'fails closed'],
    [
      rules({ apiGroups: [''], resources: ['configmaps'] }),
      'fails',
      { lock: { ...orders, kind: 'ConfigMap' } },
    ],
    [{ namespaceSelector: { matchLabels: { a: 'b' } } }, 'fails closed)'],
    [{ namespaceSelector: { matchLabels: { a: 'b' } } }, 'namespaceSelector was not checked', unlabelled],
    [condition('request.namespace == "team"'), 'fails closed)'],
    [condition('!("system:nodes" in request.userInfo.groups)'), 'matchConditions were not checked'],
    [condition('object.spec != oldObject.spec'), 'matchConditions were not checked'],
  ])('with %j is a hazard: %s', (change, text, lock = {}) => expect(hazardOf(change, lock)).toContain(text));

  it.each([
    [['mutating', 'mutating'], 'add up to 6 s'],
    [['mutating', 'validating', 'validating'], 'add up to 6 s'],
    [['validating', 'validating'], undefined],
  ])('adds the timeouts of %j, as far as they are called in series', (types, text) => {
    const entry = { name: 'w.example.com', failurePolicy: 'Ignore', timeoutSeconds: 3, rules: [rule] };
    const webhooks = types.map((type) => ({ configuration: `${type}webhookconfiguration/c`, entry }));
    const renewed = { lock: orders, object: lease(orders), leaseMs: 15_000, namespaceLabels: {} };
    expect(describeWebhookRisk(webhooks, renewed)?.match(/add up to \d+ s/)?.[0]).toBe(text);
  });

  it.each<[JsonObject, Partial<RenewedLock>?]>([
    [{ failurePolicy: 'Ignore', timeoutSeconds: 3 }],
    [{ failurePolicy: 'Ignore', timeoutSeconds: 10 }, { leaseMs: 137_000 }],
    [rules({ operations: ['CREATE', 'DELETE'] })],
    [rules({ apiGroups: [''] })],
    [rules({ apiVersions: ['v1beta1'] })],
    [rules({ resources: ['pods', '*/status'] })],
    [rules({ scope: 'Cluster' })],
    [{ objectSelector: { matchLabels: { a: 'b' } } }],
    [{ namespaceSelector: { matchLabels: { a: 'c' } } }],
    [{ namespaceSelector: { matchLabels: { a: 'b' }, matchExpressions: [byName] } }, unlabelled],
    [
      condition(
        '!(request.resource.group == "coordination.k8s.io" && request.resource.resource == "leases")',
      ),
    ],
  ])('with %j is none', (change, lock = {}) => expect(hazardOf(change, lock)).toBeNull());
});
