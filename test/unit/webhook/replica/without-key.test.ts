/** What the leader writes while a replica of 0.9.0 may answer. */
import { expect, test } from 'vitest';
import { matchingWebhooks, webhookOptionsFor } from '../../../../src/inspect/admission/webhooks.ts';
import { desiredWebhookConfiguration } from '../../../../src/webhook/registration/webhook-configuration.ts';
import type { ReplicaReport } from '../../../../src/webhook/replica/presence.ts';
import { mayWriteKey, sendingEachWriteOnce } from '../../../../src/webhook/replica/without-key.ts';
import { cluster, ownNamespace, storeWith } from '../../../support/policy/policies.ts';

const store = storeWith(
  cluster('closed', { match: { namespaces: ['closed'] }, failurePolicy: 'Fail' }),
  cluster('both', { match: { namespaces: ['both'] }, failurePolicy: 'Fail', inspectRenewals: true }),
  cluster('inspected', { match: { namespaces: ['inspected'] }, inspectRenewals: true }),
);
for (const name of ['closed', 'both', 'inspected']) store.putNamespace(name, {});
const certainThefts = { condition: "request.name == 'provable'", leftOut: ['lax'] };
const options = { ...webhookOptionsFor(store, ownNamespace), certainThefts };
const keyless = sendingEachWriteOnce(desiredWebhookConfiguration(options), certainThefts);

function lease(holderIdentity: string) {
  const managedFields = [{ manager: 'm', time: '2026-01-01T00:00:00Z' }];
  return { metadata: { name: 'x', managedFields }, spec: { holderIdentity, leaseDurationSeconds: 15 } };
}

test.each([
  ['team', 'provable', 'jane', 'not-expired.leases'],
  ['team', 'other', 'jane', 'leases'],
  ['lax', 'provable', 'jane', 'leases'],
  ['inspected', 'provable', 'jane', 'not-expired.leases'],
  ['inspected', 'other', 'jane', 'inspect.leases'],
  ['closed', 'provable', 'jane', 'fail.leases'],
  ['closed', 'provable', 'system:kube-controller-manager', 'fail-untracked.leases'],
  ['both', 'other', 'jane', 'fail-inspect.leases'],
  ['both', 'other', 'system:kube-controller-manager', 'fail-renewals.leases'],
])('in %s, a takeover of %s by %s goes only to %s', (namespace, name, username, entry) => {
  const resource = { group: 'coordination.k8s.io', resource: 'leases' };
  const write = { operation: 'UPDATE', resource, oldObject: lease('a'), object: lease('b') };
  const review = { ...write, namespace, name, userInfo: { username } };
  const labels = { 'kubernetes.io/metadata.name': namespace };
  const names = matchingWebhooks(keyless.webhooks ?? [], review, labels).map((each) => each.name);
  expect(names).toEqual([`${entry}.lockwarden.dev`]);
});

const keyed = desiredWebhookConfiguration({ ...options, callKey: 'a'.repeat(32) });
const present = { takesKey: true } as ReplicaReport;
const older = { version: '99.0.0' } as ReplicaReport;

test.each([
  ['all replicas take one', [present, present], keyless, true],
  ['one replica does not say so, whatever its version', [present, older], keyed, false],
  ['the roster is not known, and the entries have none', [], keyless, false],
  ['the roster is not known, and the entries have one', [], keyed, true],
  ['the installation is new', [], null, true],
])('whether a key is written if %s', (_, listed, stored, expected) =>
  expect(mayWriteKey(listed, stored)).toBe(expected),
);
