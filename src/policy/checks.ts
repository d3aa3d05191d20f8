/**
 * Tracks since when a policy's *checks*, which are its spec without the messages, have been the same. So `review --may-enforce` need not
 * wait for new evidence after an edit that only rewords a message.
 */
import { createHash } from 'node:crypto';
import { fieldsOf, parseJson, type JsonObject } from '../general/json.ts';
import type { LockPolicyObject } from './api.ts';
import type { Policy } from './policy.ts';
import { lastValidGenerationOf } from './stored-object.ts';

/** Returns a policy's spec without its messages, which change no verdict. */
export function checksOf(spec: unknown): JsonObject {
  const plain = (part: unknown): JsonObject => ({ ...fieldsOf(part), message: undefined });
  const { conditions } = fieldsOf(spec);
  return { ...plain(spec), ...(Array.isArray(conditions) && { conditions: conditions.map(plain) }) };
}

export function checksHashOf(spec: unknown): string {
  return shortHashOf(JSON.stringify(checksOf(spec)));
}

export function shortHashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12);
}

/**
 * The hash of the last valid version's checks, and since when they apply, from the policy's status. The first version needs no entry,
 * because it is as old as the policy.
 */
export function savedChecksOf({
  status,
  metadata,
}: LockPolicyObject): Record<'hash' | 'since', string> | undefined {
  const saved = status?.lastValid;
  const since = metadata?.creationTimestamp;
  return saved?.generation === 1 && since
    ? { hash: checksHashOf(parseJson(saved.spec)), since }
    : saved?.checks;
}

/** Since when only the policy's messages have changed. Undefined if its status does not show that. */
export function checksSinceOf({ spec, generation }: Policy, object: LockPolicyObject): string | undefined {
  const followsSaved = generation <= lastValidGenerationOf(object) + 1;
  const saved = followsSaved ? savedChecksOf(object) : undefined;
  // A stored status may have the `checks` of another spec, so the hash must fit.
  return saved?.hash === checksHashOf(spec) ? saved.since : undefined;
}
