/**
 * Supports a rollout from version 0.9.0, or back to it, which knows no call key (`call-key.ts`). Such a replica answers a path with a key
 * with 404, and records every call. While one is listed, the leader therefore writes webhooks without a key, which send each write only
 * once, and replicas take every caller for an API server.
 *
 * Once no rollout begins at 0.9.0, delete this file, and `takesKey` in the roster.
 */
import type { Webhook, WebhookConfiguration } from '../../kube-client/objects.ts';
import { all, celList, not } from '../registration/cel.ts';
import { storedCallKeyOf, type ProvableThefts } from '../registration/webhook-configuration.ts';
import type { ReplicaReport } from './presence.ts';

export function isWrittenWithoutKey(configuration: WebhookConfiguration | null): boolean {
  return (configuration?.webhooks ?? []).length > 0 && storedCallKeyOf(configuration) === null;
}

/**
 * Whether every replica that may still answer says that it takes a key. While the roster shows none, not even the leader, the entries stay
 * as they are.
 */
export function mayWriteKey(listed: readonly ReplicaReport[], stored: WebhookConfiguration | null): boolean {
  if (listed.length === 0) return !isWrittenWithoutKey(stored);
  return listed.every(({ takesKey }) => takesKey === true);
}

/** Changes a configuration that has no key, so that no entry that fails open gets a write that goes to one that fails closed. */
export function sendingEachWriteOnce(
  configuration: WebhookConfiguration,
  thefts: ProvableThefts | null,
): WebhookConfiguration {
  const webhooks = (configuration.webhooks ?? []).map((entry) => {
    const closed = entry.failurePolicy === 'Ignore' ? sentToClosedEntry(entry, configuration, thefts) : null;
    return closed === null ? entry : withoutWrites(entry, closed);
  });
  return { ...configuration, webhooks };
}

/** The condition for those writes of an entry that also go to one that fails closed. Null if there are none. */
function sentToClosedEntry(
  entry: Webhook,
  configuration: WebhookConfiguration,
  thefts: ProvableThefts | null,
): string | null {
  if (entry.rules?.[0]?.operations?.includes('DELETE') !== true) return null;
  const twin = configuration.webhooks?.find(
    (each) => each.failurePolicy === 'Fail' && scopeOf(each) === scopeOf(entry),
  );
  if (twin !== undefined) return conditionOf(twin);
  const isForLeases = entry.rules[0].resources?.includes('leases') === true;
  if (!isForLeases || thefts === null) return null;
  return all(not(`request.namespace in ${celList(thefts.leftOut)}`), thefts.condition);
}

function scopeOf({ rules, namespaceSelector }: Webhook): string {
  return JSON.stringify([rules, namespaceSelector]);
}

/** An entry for locks has at most one condition. */
function conditionOf({ matchConditions }: Webhook): string {
  return matchConditions?.[0]?.expression ?? 'true';
}

function withoutWrites(entry: Webhook, condition: string): Webhook {
  const name = entry.matchConditions?.[0]?.name ?? 'a-lock';
  return { ...entry, matchConditions: [{ name, expression: all(conditionOf(entry), not(condition)) }] };
}
