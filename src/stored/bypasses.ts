/**
 * The ConfigMap in which replicas compare which writes they have allowed. Each replica writes only its own key. The keys of
 * an entry are stored, so they must keep their names.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { ConfigMap } from '../api-server/objects.ts';
import { describeLock, type LockRef, type LockState } from '../core/lock.ts';
import { lockRecordOf } from '../core/stamps.ts';
import { parseJson } from '../core/locks/json.ts';
import { webhookBypassSchema, type WriteThatBypassedWebhook } from '../reports/records/bypass.ts';

export const webhookBypassesConfigMapName = 'lockwarden-bypasses';

/** LIMIT: a bypass is shown for as long as Events are kept. */
export const webhookBypassRetentionMs = 3_600_000;

const entrySchema = z.object({
  /** When the entry was written, in the API server's time. */
  atMs: z.number(),
  /** The recent writes that ended a live lease, and that this replica was not asked about. Usually another one was. */
  notAllowed: z.array(z.string()),
  /** The last writes that no replica had allowed. */
  found: z.array(webhookBypassSchema),
  /** The keys of the last writes that this replica has allowed. Older releases lack this field and the following ones. */
  allowed: z.array(z.string()).default([]),
  /** The allowed writes that released the lock of another pod. A watch cannot tell that from a handover. */
  foreign: z.array(z.string()).optional(),
  /** When the replica allowed the last write that no longer fits into `allowed`. */
  droppedAtMs: z.number().default(0),
  /** The bypasses that the replica will report, unless another replica had claimed them before. */
  claimed: z.array(z.string()).default([]),
});

export type ReplicaWebhookBypassReport = z.infer<typeof entrySchema>;

/**
 * A key that is the same for a write in a review and for its watch event. Many releases of a lock have the same result, so the key includes
 * the replaced version.
 */
export function lockWriteHashOf(lock: LockRef, before: LockState | null, after: LockState | null): string {
  const replaced = lockRecordOf(before) && String(before?.version);
  const { holder, renewTime, leaseDurationMs } = lockRecordOf(after) ?? {};
  const fields = [describeLock(lock), replaced, holder, renewTime?.raw, leaseDurationMs];
  return hash('sha256', JSON.stringify(fields), 'base64').slice(0, 16);
}

/** The entries in the ConfigMap of bypasses, by replica. A damaged entry is omitted. */
export function readWebhookBypassReports(
  configMap: ConfigMap,
): ReadonlyMap<string, ReplicaWebhookBypassReport> {
  const entries = Object.entries(configMap.data ?? {}).flatMap(([replica, text = '']) => {
    const { data } = entrySchema.safeParse(parseJson(text));
    return data === undefined ? [] : [[replica, data] as const];
  });
  return new Map(entries);
}

/** The bypasses of the last hour, newest first. */
export function recentWebhookBypasses(
  configMap: ConfigMap,
  nowMs: number,
): readonly WriteThatBypassedWebhook[] {
  return [...readWebhookBypassReports(configMap).values()]
    .flatMap(({ found }) => found)
    .filter(({ atMs }) => nowMs - atMs < webhookBypassRetentionMs)
    .sort((a, b) => b.atMs - a.atMs);
}

/** The keys in the ConfigMap of bypasses that replicas have not written for an hour. */
export function replicasWithStaleBypassReports(configMap: ConfigMap, nowMs: number): readonly string[] {
  return [...readWebhookBypassReports(configMap)].flatMap(([key, { atMs }]) =>
    nowMs - atMs > webhookBypassRetentionMs ? key : [],
  );
}
