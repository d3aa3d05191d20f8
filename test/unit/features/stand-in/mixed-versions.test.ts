/** An API server loads each policy and each binding by itself, so it may pair any of their versions, or lack some. */
import { expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import { canaryLeaseName } from '../../../../src/core/names/canary.ts';
import { noOpStandInPolicies, standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { withHeartbeatQuestion } from '../../../../src/webhook/heartbeat/frozen-view.ts';
import { heartbeatLeaseName } from '../../../../src/webhook/heartbeat/heartbeat-record.ts';
import { isBinding } from '../../../../src/webhook/registration/admission-paths.ts';
import { ownNamespace, storeWith } from '../../../support/policy/policies.ts';
import { rejectingPairs, type Versions } from '../support/mixes.ts';

const scope = standInScopeOf(storeWith(), ownNamespace);
const filled = standInObjects({ scope, ownNamespace, username: 'lockwarden' });
/** Bindings that select everything, and name no parameter. */
const bare = filled.filter(isBinding).map((each) => ({
  ...each,
  spec: { policyName: each.spec?.policyName ?? '', validationActions: ['Deny'] },
}));
const versions: Versions = { empty: [...noOpStandInPolicies, ...bare], filled };

function lease(holder: string, second: string, leaseDurationSeconds = 60): JsonObject {
  const time = `2026-01-01T10:00:${second}`;
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {}, 'f:leaseDurationSeconds': {} } };
  return {
    metadata: { managedFields: [{ manager: second, operation: 'Update', time: `${time}Z`, fieldsV1 }] },
    spec: { holderIdentity: holder, leaseDurationSeconds, renewTime: `${time}.000000Z` },
  };
}

const live = lease('replica', '19', 10);
const expired = lease('replica', '00', 10);
const write = { kind: 'Lease', namespace: 'shop', name: 'orders', oldObject: lease('alice', '18') };
const writes = [
  ['a takeover', { ...write, object: lease('bob', '20') }],
  ['a shortening', { ...write, object: lease('alice', '20', 1) }],
] as const;

test.each(writes)('no mix rejects %s while the heartbeat is live or missing', (_, attempt) => {
  expect(rejectingPairs(versions, attempt, live)).toEqual([]);
  expect(rejectingPairs(versions, attempt, null)).toEqual([]);
});

test.each(writes)('only the filled-in objects reject %s once the heartbeat has expired', (_, attempt) =>
  expect(rejectingPairs(versions, attempt, expired)).toEqual(['filled policy, filled binding']),
);

test('no mix rejects tampering while the heartbeat is live', () => {
  const removal = { ...write, object: lease('alice', '20', 0) };
  expect(rejectingPairs(versions, removal, live)).toEqual([]);
  expect(rejectingPairs(versions, removal, expired)).toEqual(['filled policy, filled binding']);
});

test('a policy without its parameter quotes no heartbeat, which would look like a frozen view', () => {
  const object = withHeartbeatQuestion(lease('bob', '20'));
  const question = { ...write, namespace: ownNamespace, name: canaryLeaseName, object, dryRun: true };
  expect(rejectingPairs(versions, question, live)).toEqual(['filled policy, filled binding']);
});

test('no mix protects a Lease with the name of the heartbeat in another namespace', () => {
  const renewal = { ...write, name: heartbeatLeaseName, object: lease('alice', '20') };
  expect(rejectingPairs(versions, renewal, live)).toEqual([]);
  expect(rejectingPairs(versions, { ...renewal, namespace: ownNamespace }, live)).toEqual([
    'filled policy, empty binding',
    'filled policy, filled binding',
  ]);
});
