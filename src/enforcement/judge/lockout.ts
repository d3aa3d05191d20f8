/** A lockout: nobody leads, and lockwarden refuses a candidate that would. Pure. */
import { z } from 'zod';
import type { Decision } from '../../core/decision.ts';
import { describeLock, type LockWrite } from '../../core/lock.ts';
import { recordOf } from '../../core/stamps.ts';
import { objectAt, parseJson } from '../../core/locks/json.ts';
import { printable } from '../../text/print/text.ts';

/** The ConfigMap in lockwarden's namespace. Each replica has a key with a list of lockouts. */
export const lockoutsName = 'lockwarden-lockouts';

/** LIMIT: candidates try again every few seconds, some only twice a minute. After a longer pause, nobody is waiting any more. */
export const lockoutMs = 90_000;
/** LIMIT: the longest name of a lock with its namespace and kind. */
const textMax = 330;

const lockoutSchema = z.object({
  lock: z.string(),
  /** The remaining fields describe the last refusal. */
  requester: z.string(),
  reason: z.string(),
  policy: z.string(),
  /** In Unix milliseconds of the API server. */
  refusedAtMs: z.number(),
});

export type Lockout = z.infer<typeof lockoutSchema>;

/** Null unless the write would have given the lock a leader, while it has none. */
export function lockoutOf(write: LockWrite, decision: Decision, atMs: number): Lockout | null {
  const { outcome, expiry, violations, policy } = decision;
  const isLeaderless = expiry.verdict === 'free' || expiry.verdict === 'expired';
  if (outcome !== 'Deny' || write.dryRun || !isLeaderless || recordOf(write.after)?.holder == null)
    return null;
  return {
    lock: printable(describeLock(write.lock), textMax),
    requester: printable(write.requester.username, textMax),
    reason: violations[0]?.reason ?? '',
    policy,
    refusedAtMs: Math.round(atMs),
  };
}

/** The lockouts that replicas have reported lately, one for each lock. */
export function readLockouts(configMap: unknown, nowMs: number): readonly Lockout[] {
  const recent = Object.values(objectAt(configMap, 'data'))
    .flatMap((text) => z.array(lockoutSchema).safeParse(parseJson(String(text))).data ?? [])
    .filter(({ refusedAtMs }) => nowMs - refusedAtMs <= lockoutMs)
    .sort((a, b) => a.refusedAtMs - b.refusedAtMs);
  return [...new Map(recent.map((each) => [each.lock, each])).values()];
}

/** The keys without a recent report. Replicas that ended during a lockout leave them behind. */
export function outdatedLockoutKeys(configMap: unknown, nowMs: number): readonly string[] {
  return Object.entries(objectAt(configMap, 'data'))
    .filter(([key, text]) => readLockouts({ data: { [key]: text } }, nowMs - lockoutMs).length === 0)
    .map(([key]) => key);
}
