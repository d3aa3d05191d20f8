/** Keeps a record that counts the writes of several identities from charging the first with all of them. */
import type { JsonObject } from '../../core/locks/json.ts';

export const severalIdentities = '(several)';

export const identityKeys = ['holder', 'wouldBeHolder'] as const;

/** Returns `record`, without the identities in which `other` differs. */
export function withCommonIdentities<R extends JsonObject>(record: R, other: JsonObject): R {
  const differing = identityKeys.filter((key) => record[key] !== other[key]);
  if (differing.length === 0) return record;
  return { ...record, ...Object.fromEntries(differing.map((key) => [key, severalIdentities])) };
}
