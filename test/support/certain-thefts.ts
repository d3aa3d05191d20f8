/** Evaluates the condition for provable thefts without an API server. */
import type { JsonObject } from '../../src/general/json.ts';
import { provableTheftsOf } from '../../src/features/stand-in/provable-thefts.ts';
import { standInScopeOf } from '../../src/features/stand-in/scope-of-policies.ts';
import { PolicyStore } from '../../src/policy/store.ts';
import type { ProvableThefts } from '../../src/webhook/registration/webhook-configuration.ts';
import { forCel, meetsConditions } from '../simulation/api-server/cel.ts';

export const ownNamespace = 'lockwarden-system';

export function certainTheftsUnder(store: PolicyStore, clockSkewMs = 0): ProvableThefts | null {
  const username = `system:serviceaccount:${ownNamespace}:lockwarden`;
  return provableTheftsOf(standInScopeOf(store, ownNamespace), store, {
    ownNamespace,
    username,
    clockSkewMs,
  });
}

const byDefault = certainTheftsUnder(new PolicyStore(ownNamespace))!;
const request = { operation: 'UPDATE', namespace: 'team', name: 'lock', userInfo: { username: 'rival' } };

export function isCertainTheft(
  before: JsonObject,
  after: JsonObject,
  { condition, unlessSuspended } = byDefault,
  more: object = {},
): boolean {
  const scope = {
    request: { ...request, ...more },
    oldObject: forCel(before),
    object: forCel(after),
    roleBindings: [],
  };
  return meetsConditions(
    { matchConditions: [{ expression: condition }, { expression: unlessSuspended }] },
    scope,
  );
}
