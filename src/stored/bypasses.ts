/**
 * The ConfigMap in which replicas compare the stored writes that they have not allowed. Each replica writes only its own key. The keys of
 * an entry are stored, so they must keep their names.
 */
import { z } from 'zod';
import { objectAt, parseJson, textAt, type JsonObject } from '../locks/json.ts';
import { bypassSchema, type Bypass } from '../records/bypass.ts';

export const bypassesName = 'lockwarden-bypasses';

/** LIMIT: as long as Events are kept. */
export const bypassShownMs = 3_600_000;

const entrySchema = z.object({
  /** When the entry was written, in the API server's time. */
  atMs: z.number(),
  /** The recent writes that ended a live lease, and that this replica was not asked about. Usually another one was. */
  notAllowed: z.array(z.string()),
  /** The last writes that no replica had allowed. */
  found: z.array(bypassSchema),
});

export type BypassEntry = z.infer<typeof entrySchema>;

/** By replica. A damaged entry is left out. */
export function readBypassEntries(configMap: JsonObject): ReadonlyMap<string, BypassEntry> {
  const entries = Object.keys(objectAt(configMap, 'data')).flatMap((replica) => {
    const { data } = entrySchema.safeParse(parseJson(textAt(configMap, 'data', replica)));
    return data === undefined ? [] : [[replica, data] as const];
  });
  return new Map(entries);
}

/** Newest first. */
export function recentBypasses(configMap: JsonObject, nowMs: number): readonly Bypass[] {
  return [...readBypassEntries(configMap).values()]
    .flatMap(({ found }) => found)
    .filter(({ atMs }) => nowMs - atMs < bypassShownMs)
    .sort((a, b) => b.atMs - a.atMs);
}
