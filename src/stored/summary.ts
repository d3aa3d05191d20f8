/**
 * The summary: what replicas have seen, in one ConfigMap that outlives their pods and logs. All replicas add to it, and commands read it
 * where logs end. Times are Unix milliseconds of the API server.
 *
 * The keys are stored, so they must keep their names. Unknown keys are kept, because releases run side by side.
 */
import { z } from 'zod';
import type { ConfigMap } from '../api-server/objects.ts';
import type { ObjectApiLocation } from '../api-server/paths.ts';
import { configMaps } from '../api-server/resources.ts';
import { parseJson, type JsonObject } from '../core/locks/json.ts';
import type { TimePeriod } from '../reports/records/coverage.ts';

export const summaryConfigMapName = 'lockwarden-summary';
export const summaryConfigMapDataKey = 'summary.json';

export function summaryConfigMapRef(namespace: string): ObjectApiLocation<ConfigMap> {
  return { ...configMaps, namespace, name: summaryConfigMapName };
}

/** LIMIT: a replica with nothing new writes this often. Each write moves the end of the time that is known to be watched. */
export const idleSummarySaveIntervalMs = 300_000;

/** LIMIT: up to the year 9999, so that every time can be printed. */
const ms = z.number().min(0).max(253_402_300_799_000);
const period = { fromMs: ms, toMs: ms };

/** Counts over time, oldest first: the first time, the last time and the number of writes between them. */
const tally = z.array(z.tuple([ms, ms, z.int().min(1)])).min(1);

/** One process of a replica. */
const run = z.looseObject({
  /** Empty for a process that only other replicas have seen: it is of an older release, or could not save. */
  id: z.string(),
  replica: z.string(),
  /** The summary has everything that this process reviewed between these two times. */
  fromMs: ms,
  savedMs: ms,
  /** The number of the process's last saved batch, so that a repeated write adds nothing. */
  batch: z.int(),
  /** The last time at which the process is known to have run. */
  aliveMs: ms,
  /** Whether the process saved everything when it stopped. */
  hasEnded: z.boolean(),
  /** Whether the API server called the process at `savedMs`. */
  isWatching: z.boolean(),
  /** Whether the process logs all violations, so that its log can tell what happened after `savedMs`. */
  isLogging: z.boolean(),
});

/** The fields of a violation record that tell rows apart. */
const violationIdentity = z.looseObject({
  lockKind: z.string(),
  namespace: z.string(),
  name: z.string(),
  requester: z.string(),
  pod: z.string().nullable(),
  enforcement: z.string(),
  reason: z.string(),
  alsoViolated: z.array(z.string()),
});

const summarySchema = z.looseObject({
  /** When at least one replica was ready, and the API server called it. */
  watched: z.array(z.object(period)),
  /** When a replica saw a suspension. It only explains gaps in `watched`. */
  suspended: z.array(z.object(period)).optional(),
  runs: z.array(run),
  /** The violations with their counts. `record` is the first write of each. */
  violations: z.array(z.looseObject({ record: violationIdentity, tally })),
  /** Changes of holder that were judged and allowed. */
  changes: z.array(z.looseObject({ namespace: z.string(), tally })),
  /** The incidents. `observed` has the same form as in an incident's log line. */
  incidents: z.array(
    z.looseObject({
      lock: z.string(),
      holder: z.string().nullable(),
      atMs: ms,
      isOrderly: z.boolean(),
      isOver: z.boolean(),
      observed: z.looseObject({ facts: z.array(z.unknown()) }),
    }),
  ),
  /** The times of rows that had no room, and of writes that bypassed the replicas. An empty namespace stands for any. */
  dropped: z.array(z.looseObject({ of: z.string(), namespace: z.string(), ...period })),
});

export type ReplicaActivitySummary = z.infer<typeof summarySchema>;
export type ReplicaProcessRun = ReplicaActivitySummary['runs'][number];
export type WriteCountsOverTime = z.infer<typeof tally>;
export type WriteCountInPeriod = WriteCountsOverTime[number];

export function periodOfWriteCounts(parts: WriteCountsOverTime): TimePeriod {
  return { fromMs: parts[0]?.[0] ?? 0, toMs: parts.at(-1)?.[1] ?? 0 };
}

export function emptySummary(): ReplicaActivitySummary {
  return { watched: [], runs: [], violations: [], changes: [], incidents: [], dropped: [] };
}

/** Parses the summary. Null if any part is damaged, because a summary that has lost its violations must not claim that there were none. */
export function parseSummary(configMap: ConfigMap): ReplicaActivitySummary | null {
  return summarySchema.safeParse(parseJson(configMap.data?.[summaryConfigMapDataKey] ?? '')).data ?? null;
}

/**
 * The key of a violation's row in the summary. Writes share a row if the same writer broke the same rules on the same lock, with the same
 * outcome.
 */
export function violationKey(record: JsonObject): string {
  const keys = [...Object.keys(violationIdentity.shape), 'neverRefusedFor'];
  return JSON.stringify(keys.map((key) => record[key] ?? null));
}
