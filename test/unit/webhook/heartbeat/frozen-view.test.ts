/** The stand-in's expressions are evaluated here. test/integration/second-installation.test.ts freezes a real API server. */
import { expect, test } from 'vitest';
import type { AdmissionPolicy } from '../../../../src/kube-client/objects.ts';
import { canaryLeaseName } from '../../../../src/core/names/canary.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import {
  answersHeartbeatQuestion,
  readFrozenViews,
  skipsFrozenViews,
  quotedHeartbeatOf,
  withFrozenViews,
  withHeartbeatQuestion,
  type SeenHeartbeat,
} from '../../../../src/webhook/heartbeat/frozen-view.ts';
import { noOpStandInObjects, standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import { forCel, rejectionBy } from '../../../simulation/api-server/cel.ts';
import { ownNamespace, storeWith } from '../../../support/policy/policies.ts';

const frozen = '2026-01-01T09:00:00.000000Z';
const later = '2026-01-01T09:30:00.000000Z';

function policyFor(frozenViews: readonly SeenHeartbeat[]): AdmissionPolicy {
  const scope = standInScopeOf(storeWith(), ownNamespace);
  return standInObjects({ scope, ownNamespace, username: 'lockwarden', frozenViews })[0] as AdmissionPolicy;
}

function lease(holder: string, second: string): JsonObject {
  const time = `2026-01-01T10:00:${second}`;
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
  return {
    metadata: { managedFields: [{ manager: holder, operation: 'Update', time: `${time}Z`, fieldsV1 }] },
    spec: { holderIdentity: holder, leaseDurationSeconds: 60, renewTime: `${time}.000000Z` },
  };
}

/** The stand-in's rejection of a takeover after two seconds. `seen` is the renew time of its heartbeat. */
function answerTo({
  views = [] as readonly SeenHeartbeat[],
  seen = frozen,
  namespace = 'team',
  name = canaryLeaseName,
  dryRun = true,
  isMarked = true,
  isSuspended = false,
}): string | null {
  const object = isMarked ? withHeartbeatQuestion(lease('bob', '02')) : lease('bob', '02');
  const heartbeat = {
    holderIdentity: 'replica',
    leaseDurationSeconds: 10,
    ...(seen !== '' && { renewTime: seen }),
  };
  return rejectionBy(policyFor(views), {
    request: { operation: 'UPDATE', namespace, name, dryRun, userInfo: { username: 'bob', groups: [] } },
    object: forCel(object),
    oldObject: forCel(lease('alice', '00')),
    params: forCel({ metadata: {}, spec: heartbeat }),
    roleBindings: isSuspended ? ['lockwarden-suspended'] : [],
  });
}

test.each([frozen, ''])('the stand-in ignores the frozen heartbeat "%s", and no other', (seen) => {
  expect(answerTo({ seen })).toContain('lockwarden is down');
  expect(answerTo({ seen, views: [seen, null] })).toBeNull();
  expect(answerTo({ seen: later, views: [seen, null] })).toContain('lockwarden is down');
});

test.each([frozen, ''])('it quotes the heartbeat "%s" even if it ignores it, or is suspended', (seen) => {
  const answer = answerTo({ namespace: ownNamespace, seen, views: [seen], isSuspended: true });
  expect(quotedHeartbeatOf(answer ?? '')).toBe(seen);
});

test.each([{ dryRun: false }, { isMarked: false }, { name: 'lockwarden' }])(
  'it rejects no other write in lockwarden’s namespace: %o',
  (write) => expect(answerTo({ namespace: ownNamespace, ...write })).toBeNull(),
);

test('a stored policy shows whether it answers, and which views it ignores', () => {
  expect([policyFor([]), noOpStandInObjects[0] as AdmissionPolicy].map(answersHeartbeatQuestion)).toEqual([
    true,
    false,
  ]);
  expect(skipsFrozenViews(policyFor([frozen]), [frozen, null])).toBe(true);
  expect(skipsFrozenViews(policyFor([]), [null])).toBe(true);
  expect(skipsFrozenViews(policyFor([]), [frozen])).toBe(false);
  expect(skipsFrozenViews(policyFor([later]), [frozen])).toBe(false);
});

test('the note leaves other annotations alone, and goes when no view is frozen', () => {
  const heartbeat = { metadata: { annotations: { team: 'platform' } } };
  const noted = withFrozenViews(heartbeat, [frozen, null]);
  expect(readFrozenViews(noted)).toEqual([frozen, null]);
  expect(withFrozenViews(noted, [])).toEqual(heartbeat);
});
