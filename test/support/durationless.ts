/** Locks without lease semantics in the namespace `team`, as their programs store them. */
import type { JsonObject } from '../../src/general/json.ts';

export function objectIn(name: string, metadata: JsonObject, rest: JsonObject = {}): JsonObject {
  return {
    metadata: { name, namespace: 'team', uid: `uid-${name}`, resourceVersion: '1', ...metadata },
    ...rest,
  };
}

export function pod(name: string, status: JsonObject = { phase: 'Running' }): JsonObject {
  return objectIn(name, {}, { spec: { serviceAccountName: 'app' }, status });
}

export const durationless = {
  camel: objectIn(
    'leaders',
    { labels: { provider: 'camel', kind: 'locks' } },
    { data: { 'leader.pod.orders': 'a-0', 'leader.local.timestamp.orders': '', 'leader.pod.mail': 'b-0' } },
  ),
  spring: objectIn(
    'spring',
    { labels: { provider: 'spring-cloud-kubernetes', kind: 'leaders' } },
    { data: { 'leader.id.orders': 'b-0' } },
  ),
  operator: objectIn('operator-lock', { ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'a-0' }] }),
  pekko: objectIn(
    'singleton',
    { managedFields: [{ manager: 'pekko-http', operation: 'Update', time: '2026-03-01T11:59:00Z' }] },
    { spec: { holderIdentity: 'shop@10.0.0.7:17355', acquireTime: '2026-03-01T11:59:00.000000Z' } },
  ),
  /** It is free. */
  terraform: objectIn('state', { labels: { tfstate: 'true' } }, { spec: {} }),
} as const;
