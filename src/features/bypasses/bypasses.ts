/**
 * The format of the ConfigMap in which webhook replicas compare which writes they have allowed, to detect writes that bypassed the webhook.
 * Each replica writes only its own data key. The JSON field names are stored in clusters, so they must not be renamed.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { ConfigMap } from '../../kube-client/objects.ts';
import { describeLock, type LockRef, type LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { parseJson } from '../../core/locks/json.ts';
import { webhookBypassSchema, type WriteThatBypassedWebhook } from './bypass.ts';

/** LIMIT: a write that bypassed the webhook is shown to users for as long as Kubernetes keeps Events. */
export const webhookBypassRetentionMs = 3_600_000;

const entrySchema = z.object({
  /** When the replica wrote this ConfigMap entry, in Unix milliseconds on the API server's clock. */
  atMs: z.number(),
  /**
   * The ids of recent stored writes that ended a live lease, and for which this replica got no admission request. Usually another replica
   * got it.
   */
  notAllowed: z.array(z.string()),
  /** The latest writes that this replica has reported because they were stored although no replica had allowed them. */
  found: z.array(webhookBypassSchema),
  /**
   * The hashes of the latest writes that this replica has allowed. Older lockwarden releases write neither this field nor those below it.
   */
  allowed: z.array(z.string()).default([]),
  /**
   * The hashes of the writes that this replica allowed although they released another pod's lock. Other replicas need the list, because in
   * a watch event such a write looks like the holder's own release.
   */
  foreign: z.array(z.string()).optional(),
  /** When this replica allowed the newest write that has dropped out of its list of allowed writes. 0 if none has dropped out. */
  droppedAtMs: z.number().default(0),
  /**
   * The ids of the writes that bypassed the webhook and that this replica volunteers to report. Only the first replica to list a write
   * reports it, which avoids duplicates.
   */
  claimed: z.array(z.string()).default([]),
});

export type ReplicaWebhookBypassReport = z.infer<typeof entrySchema>;

/**
 * A hash that identifies a write to a lock, and is the same whether computed from the admission request or from the watch event. The hash
 * includes the replaced resource version, because many releases of a lock have identical results.
 */
export function lockWriteHashOf(lock: LockRef, before: LockState | null, after: LockState | null): string {
  const replaced = lockRecordOf(before) && String(before?.version);
  const { holder, renewTime, leaseDurationMs } = lockRecordOf(after) ?? {};
  const fields = [describeLock(lock), replaced, holder, renewTime?.raw, leaseDurationMs];
  return hash('sha256', JSON.stringify(fields), 'base64').slice(0, 16);
}

/** Parses the ConfigMap in which replicas list the writes that they allowed, by replica name. A damaged entry is omitted. */
export function readWebhookBypassReports(
  configMap: ConfigMap,
): ReadonlyMap<string, ReplicaWebhookBypassReport> {
  const entries = Object.entries(configMap.data ?? {}).flatMap(([replica, text = '']) => {
    const { data } = entrySchema.safeParse(parseJson(text));
    return data === undefined ? [] : [[replica, data] as const];
  });
  return new Map(entries);
}

/** The writes of the last hour that were stored without any webhook replica allowing them, newest first. */
export function recentWebhookBypasses(
  configMap: ConfigMap,
  nowMs: number,
): readonly WriteThatBypassedWebhook[] {
  return [...readWebhookBypassReports(configMap).values()]
    .flatMap(({ found }) => found)
    .filter(({ atMs }) => nowMs - atMs < webhookBypassRetentionMs)
    .sort((a, b) => b.atMs - a.atMs);
}

/** The replicas whose entry in the ConfigMap `lockwarden-bypasses` is so old that it can be removed. */
export function replicasWithStaleBypassReports(configMap: ConfigMap, nowMs: number): readonly string[] {
  return [...readWebhookBypassReports(configMap)].flatMap(([key, { atMs }]) =>
    nowMs - atMs > webhookBypassRetentionMs ? key : [],
  );
}
