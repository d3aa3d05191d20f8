import { beforeEach, expect, test } from 'vitest';
import { PolicyStore } from '../../../../src/policy/store.ts';
import {
  theftWebhookName,
  type ProvableThefts,
} from '../../../../src/webhook/registration/webhook-configuration.ts';
import { DesiredWebhook } from '../../../../src/webhook/replica/desired-webhook.ts';
import { standsForLabel, testMarkPrefix } from '../../../../src/policy/test-namespaces.ts';
import { local } from '../../../support/policy/policies.ts';
import { configure, renewFixture, standalone, time } from '../fixture.ts';

let thefts: ProvableThefts | null;
let store: PolicyStore;
let desired: DesiredWebhook;

beforeEach(renewFixture);
beforeEach(() => {
  thefts = { unlessSuspended: 'true', condition: 'true', defaults: 'd', leftOut: [] };
  store = new PolicyStore('own');
  desired = new DesiredWebhook({
    ...configure(standalone),
    store,
    certainThefts: () => thefts,
  });
  desired.build('ca', false);
});

function relax(namespace: string): string {
  thefts = {
    unlessSuspended: 'true',
    condition: `'${namespace}' != ''`,
    defaults: 'd',
    leftOut: [namespace],
  };
  return JSON.stringify(desired.build('ca', false));
}

test('a tenant changes the configuration at once, and then once in five seconds', () => {
  const shown = new Set<string | undefined>();
  for (let second = 0; second <= 10; second += 1) {
    shown.add(/team-\d+/u.exec(relax(`team-${second}`))?.[0]);
    time.advance(1_000);
  }
  expect([...shown]).toEqual(['team-0', 'team-5', 'team-10']);
});

test('a new CA and the switch to audit-only do not wait for that', () => {
  expect(relax('team')).toContain(theftWebhookName);
  expect(desired.build('next', false).webhooks?.[0]?.clientConfig?.caBundle).toBe(btoa('next'));
  thefts = null;
  expect(JSON.stringify(desired.build('ca', false))).not.toContain(theftWebhookName);
});

test('under audit-only, a tenant cannot add and remove the webhook any faster', () => {
  const has = (next: ProvableThefts | null): boolean => {
    thefts = next;
    time.advance(3_000);
    return JSON.stringify(desired.build('ca', false)).includes(theftWebhookName);
  };
  const ofTenant = { unlessSuspended: 'true', condition: 'true', leftOut: [] };
  expect([null, ofTenant, ofTenant, null, null].map(has)).toEqual([false, false, true, true, false]);
});

test('a namespace of a policy test does not wait, once an administrator has marked it', () => {
  relax('team');
  store.putNamespace('locktest-1', { [standsForLabel]: 'team' });
  store.put(local('locktest-1', 'p', { inspectRenewals: true }));
  expect(relax('team')).not.toContain('inspect.leases');
  store.putNamespace('own', { [`${testMarkPrefix}locktest-1`]: '' });
  expect(relax('team')).toContain('inspect.leases');
});

test('a withdrawal keeps the webhook for provable thefts', () =>
  expect(desired.build('ca', true).webhooks?.find(({ name }) => name === theftWebhookName)).toMatchObject({
    failurePolicy: 'Fail',
    matchConditions: [{ expression: 'true' }, { expression: 'true' }],
  }));
