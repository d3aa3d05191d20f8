import type { JsonObject } from '../../general/json.ts';
import type { RejectionRecord } from './record-schema.ts';

const keys: readonly (keyof RejectionRecord)[] = [
  'lockKind',
  'namespace',
  'name',
  'requester',
  'pod',
  'enforcement',
  'reason',
  'alsoViolated',
  'neverRefusedFor',
  'exemptFrom',
];

/**
 * A key that two records share if the same writer broke the same rules on the same lock, with the same outcome. INVARIANT: neither a log
 * line nor a row of the summary counts writes with different keys, or `review` could not tell which writes are in both.
 */
export function writerKeyOf(record: JsonObject): string {
  return JSON.stringify(keys.map((key) => record[key] ?? null));
}
