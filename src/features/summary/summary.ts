/**
 * The format of the ConfigMap `lockwarden-summary`, which keeps the violations and leader changes that replicas have seen beyond the life
 * of their pods and logs. All replicas add to it, and CLI commands read it for periods that the logs do not cover. Times are Unix
 * milliseconds on the API server's clock.
 *
 * The field names are stored in clusters, so they must not be renamed. Unknown fields are kept, because different lockwarden releases run
 * side by side.
 */
import { z } from 'zod';
import type { ConfigMap } from '../../kube-client/objects.ts';
import type { ObjectApiLocation } from '../../kube-client/paths.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { parseJson, type JsonObject } from '../../core/locks/json.ts';
import type { TimePeriod } from './coverage.ts';
import { summaryConfigMapName } from '../../webhook/replica/names.ts';

export const summaryConfigMapDataKey = 'summary.json';

export function summaryConfigMapRef(namespace: string): ObjectApiLocation<ConfigMap> {
  return { ...configMaps, namespace, name: summaryConfigMapName };
}

/**
 * LIMIT: a replica updates the summary ConfigMap this often even if it has nothing new. Each update extends the period for which lockwarden
 * is known to have checked writes.
 */
export const idleSummarySaveIntervalMs = 300_000;

/** LIMIT: times in the summary ConfigMap are valid only up to the year 9999, so that each can be printed as a date. */
const ms = z.number().min(0).max(253_402_300_799_000);
const period = { fromMs: ms, toMs: ms };

/** A count of writes over time: a list of `[first time, last time, number of writes]` buckets, oldest first. */
const tally = z.array(z.tuple([ms, ms, z.int().min(1)])).min(1);

/** One process of a webhook replica, from its start to its exit, and the period for which the summary ConfigMap has its data. */
const run = z.looseObject({
  /**
   * The id of the replica process. Empty if only other replicas have recorded the process, because it runs an older lockwarden release or
   * could not write the ConfigMap `lockwarden-summary`.
   */
  id: z.string(),
  replica: z.string(),
  /**
   * The ConfigMap `lockwarden-summary` has the results of all admission requests that this replica process handled between `fromMs` and
   * `savedMs`.
   */
  fromMs: ms,
  savedMs: ms,
  /**
   * The sequence number of the last batch of records that this replica process added to the ConfigMap `lockwarden-summary`, so that a
   * retried write does not add the batch twice.
   */
  batch: z.int(),
  /** The last time at which this replica process is known to have been running. */
  aliveMs: ms,
  /** Whether this replica process has shut down cleanly, and saved all its records to the summary ConfigMap. */
  hasEnded: z.boolean(),
  /**
   * Whether this replica process was checking writes when it last updated the ConfigMap `lockwarden-summary`: it was ready, the API server
   * called it, and lockwarden was not suspended.
   */
  isWatching: z.boolean(),
  /**
   * Whether this replica process logs all violations, so that its log covers the time since it last updated the ConfigMap
   * `lockwarden-summary`.
   */
  isLogging: z.boolean(),
});

/** Violations that agree in all of these fields are counted in one row of the summary ConfigMap. */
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
  /** The periods in which lockwarden was checking writes: at least one replica was ready, and the API server called it. */
  watched: z.array(z.object(period)),
  /** The periods in which a replica saw that lockwarden was suspended. They only serve to explain why no writes were checked then. */
  suspended: z.array(z.object(period)).optional(),
  runs: z.array(run),
  /** The rule violations, grouped into rows with a count over time. `record` describes the first violating write of each row. */
  violations: z.array(z.looseObject({ record: violationIdentity, tally })),
  /** The number of changes of holder that the webhook checked and allowed, per namespace and over time. */
  changes: z.array(z.looseObject({ namespace: z.string(), tally })),
  /** The occasions on which a lock lost or changed its leader. `observed` is the evidence for the cause, as in the log line. */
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
  /**
   * The periods for which the summary ConfigMap is incomplete, because rows were dropped for lack of room, or writes bypassed the webhook.
   * An empty namespace stands for any namespace.
   */
  dropped: z.array(z.looseObject({ of: z.string(), namespace: z.string(), ...period })),
});

export type ReplicaActivitySummary = z.infer<typeof summarySchema>;
export type ReplicaProcessRun = ReplicaActivitySummary['runs'][number];
export type WriteCountsOverTime = z.infer<typeof tally>;
export type WriteCountInPeriod = WriteCountsOverTime[number];

export function periodOfWriteCounts(parts: WriteCountsOverTime): TimePeriod {
  return { fromMs: parts[0]?.[0] ?? 0, toMs: parts.at(-1)?.[1] ?? 0 };
}

export function emptyReplicaActivitySummary(): ReplicaActivitySummary {
  return { watched: [], runs: [], violations: [], changes: [], incidents: [], dropped: [] };
}

/**
 * Parses the ConfigMap `lockwarden-summary`. Null if any part is damaged, because a summary that has lost its violations must not suggest
 * that there were none.
 */
export function parseReplicaActivitySummary(configMap: ConfigMap): ReplicaActivitySummary | null {
  return summarySchema.safeParse(parseJson(configMap.data?.[summaryConfigMapDataKey] ?? '')).data ?? null;
}

/**
 * The key of a violation's row in the ConfigMap `lockwarden-summary`. Violations share a row if the same writer broke the same rules on the
 * same lock, with the same outcome.
 */
export function violationRowKeyOf(record: JsonObject): string {
  const keys = [...Object.keys(violationIdentity.shape), 'neverRefusedFor'];
  return JSON.stringify(keys.map((key) => record[key] ?? null));
}
