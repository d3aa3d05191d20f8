/**
 * The format of the ConfigMap in which replicas compare the writes that they have allowed. Each replica writes a key of its own. The
 * field names are stored in clusters, so they must not be renamed.
 */
import { hash } from 'node:crypto';
import * as z from 'zod';
import type { ConfigMap } from '../../kube-client/objects.ts';
import { describeLock, type LockRef, type LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { parseJson } from '../../general/json.ts';
import { bypassSchema, type Bypass } from './bypass.ts';

/** LIMIT: a bypass is shown for as long as Kubernetes keeps Events. */
export const bypassRetentionMs = 3_600_000;

const entrySchema = z.object({
  /** When the entry was written, in Unix milliseconds on the API server's clock. */
  atMs: z.number(),
  /** The ids of recent stored writes that ended a live lease, and about which this replica was not asked. Usually another one was. */
  notAllowed: z.array(z.string()),
  /** The latest bypasses that this replica has reported. */
  found: z.array(bypassSchema),
  /** The hashes of the latest allowed writes. A stored entry may lack this field and those below it. */
  allowed: z.array(z.string()).default([]),
  /** The hashes of allowed writes that released another pod's lock. In a watch event, they look like the holder's own release. */
  foreign: z.array(z.string()).optional(),
  /** When the newest write that has dropped out of `allowed` was allowed. 0 if none has. */
  droppedAtMs: z.number().default(0),
  /** The ids of the bypasses that this replica volunteers to report. Only the first replica to list one reports it. */
  claimed: z.array(z.string()).default([]),
});

/** One replica's entry in the ConfigMap. */
export type BypassReport = z.infer<typeof entrySchema>;

/**
 * A hash that identifies a write, and is the same for its admission request and its watch event. It includes the replaced resource version,
 * because many releases of a lock have identical results.
 */
export function lockWriteHashOf(lock: LockRef, before: LockState | null, after: LockState | null): string {
  const replaced = lockRecordOf(before) && String(before?.version);
  const { holder, renewTime, leaseDurationMs } = lockRecordOf(after) ?? {};
  const fields = [describeLock(lock), replaced, holder, renewTime?.raw, leaseDurationMs];
  return hash('sha256', JSON.stringify(fields), 'base64').slice(0, 16);
}

/** Reads the replicas' entries, by replica name. A damaged entry is omitted. */
export function readBypassReports(configMap: ConfigMap): ReadonlyMap<string, BypassReport> {
  const entries = Object.entries(configMap.data ?? {}).flatMap(([replica, text = '']) => {
    const { data } = entrySchema.safeParse(parseJson(text));
    return data === undefined ? [] : [[replica, data] as const];
  });
  return new Map(entries);
}

export function recentBypasses(configMap: ConfigMap, nowMs: number): readonly Bypass[] {
  return [...readBypassReports(configMap).values()]
    .flatMap(({ found }) => found)
    .filter(({ atMs }) => nowMs - atMs < bypassRetentionMs)
    .sort((a, b) => b.atMs - a.atMs);
}

export function outdatedBypassKeys(configMap: ConfigMap, nowMs: number): readonly string[] {
  return [...readBypassReports(configMap)].flatMap(([key, { atMs }]) =>
    nowMs - atMs > bypassRetentionMs ? key : [],
  );
}
