/** One log record can count several writes. If their holders differ, it says `(several)`, so that it does not blame all on the first. */
import type { JsonObject } from '../../general/json.ts';

export const severalIdentities = '(several)';

export const identityKeys = ['holder', 'wouldBeHolder'] as const;

const placeholders = [
  ...identityKeys.map((key) => [key, severalIdentities] as const),
  ['freedBy', severalIdentities] as const,
  ['wouldBeDurationMs', null] as const,
];

/** Returns `record`, with a placeholder for each identity, culprit and duration in which `other` differs. */
export function withCommonIdentities<R extends JsonObject>(record: R, other: JsonObject): R {
  const differing = placeholders.filter(([key]) => record[key] !== other[key]);
  return differing.length === 0 ? record : { ...record, ...Object.fromEntries(differing) };
}
