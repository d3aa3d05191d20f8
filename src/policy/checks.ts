/** Tells the edits of a policy that may change what it checks from those that cannot. */
import { createHash } from 'node:crypto';
import { fieldsOf, parseJson, type JsonObject } from '../core/locks/json.ts';
import type { LockPolicyObject } from './api.ts';
import type { Policy } from './policy.ts';

/** Without the words for people. */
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

/** Since when only the policy's messages have changed. Undefined if its status does not show that. */
export function checksSinceOf({ spec, generation }: Policy, object: LockPolicyObject): string | undefined {
  const [saved, hash] = [object.status?.lastValid, checksHashOf(spec)];
  if (saved === undefined || generation > saved.generation + 1) return undefined;
  // Version 0.4.0 leaves `checks` as it is when it saves another spec, so the hash must fit.
  if (saved.checks?.hash === hash) return saved.checks.since;
  const isAsCreated = saved.generation === 1 && checksHashOf(parseJson(saved.spec)) === hash;
  return isAsCreated ? (object.metadata?.creationTimestamp ?? undefined) : undefined;
}
