/**
 * The format of the summary: the ConfigMap `lockwarden-summary`, which keeps the violations and leader changes that replicas have seen
 * beyond the life of their pods and logs. All replicas add to it, and commands read it for periods that the logs do not cover. Times are
 * Unix milliseconds on the API server's clock.
 *
 * The field names are stored in clusters, so they must not be renamed. Unknown fields are kept, because different releases run side by
 * side.
 */
import * as z from 'zod';
import type { ConfigMap } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { configMaps } from '../../kube-client/resources.ts';
import { parseJson, type JsonObject } from '../../general/json.ts';
import type { TimePeriod } from './coverage.ts';
import { identityKeys } from '../../webhook/log/identities.ts';
import { writerKeyOf } from '../../webhook/log/writer-key.ts';
import { summaryConfigMapName } from '../../webhook/replica/names.ts';

export const summaryDataKey = 'summary.json';

export function summaryConfigMapRef(namespace: string): ObjectLocation<ConfigMap> {
  return { ...configMaps, namespace, name: summaryConfigMapName };
}

/** LIMIT: a replica saves this often even if it has nothing new, which extends the period that is known to have been watched. */
export const idleSaveIntervalMs = 300_000;
/** LIMIT: the longest that a replica waits before it saves a change of the checks. */
export const checksSaveGapMs = 10_000;

/**
 * A time in Unix milliseconds.
 * LIMIT: up to the year 9999, so that each time can be printed as a date.
 */
const ms = z.number().min(0).max(253_402_300_799_000);
const period = { fromMs: ms, toMs: ms };

/** Buckets of `[first time, last time, number of writes]`, oldest first. */
const tally = z.array(z.tuple([ms, ms, z.int().min(1)])).min(1);

/** One process of a replica, from its start to its exit. */
const run = z.looseObject({
  /** Empty if only other replicas have noted the run, because it could not write the summary. */
  id: z.string(),
  replica: z.string(),
  /** The summary has the results of all requests that the run handled between `fromMs` and `savedMs`. */
  fromMs: ms,
  savedMs: ms,
  /** Until then it had nothing more to save, as another replica has read in the roster. */
  quietMs: ms.optional(),
  /** The number of its last batch, so that a retried write does not add that twice. */
  batch: z.int(),
  /** When it was last known to be running. */
  aliveMs: ms,
  /** It has shut down cleanly, and saved all its records. */
  hasEnded: z.boolean(),
  /** At its last save it was ready, the API server called it, and lockwarden was not suspended. */
  isWatching: z.boolean(),
  /** It logs all violations, so its log covers the time since its last save. */
  isLogging: z.boolean(),
  /** It ran with `--leases-only`, so it has no records of ConfigMap and Endpoints locks. */
  isLeasesOnly: z.literal(true).optional(),
});

/** The fields that identify a violation. Only violations that agree in all of these fields share a row. */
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

/** A note on something that the summary lacks in a period. Without its optional fields, a note claims a longer or a graver gap. */
const note = z.looseObject({
  of: z.string(),
  namespace: z.string(),
  ...period,
  /** The note stands for several gaps. These are the lengths of the first gap, of the time until the second, of the second, and so on. */
  partsMs: z.array(ms).optional(),
  /** For bypasses: each may have been a holder's own write. */
  mayBeHolder: z.literal(true).optional(),
  /** For missed records: they had been saved, but the summary went back to an earlier state. */
  wasSaved: z.literal(true).optional(),
  /** The writes may break these rules, but the policies with this hash would not have rejected them. */
  allowed: z.object({ rules: z.array(z.string()), policies: z.string() }).optional(),
});

/** A time at which a namespace's checks gained something. `policy` is empty if the cause is not known. */
const gain = z.object({ atMs: ms, policy: z.string(), adds: z.string() });

/** The checks of each namespace, as replicas have followed them during the period (`noted-checks.ts`). */
const checks = z.object({
  ...period,
  inspectsAll: z.boolean(),
  entries: z.array(z.object({ hash: z.string(), gain: gain.optional(), namespaces: z.array(z.string()) })),
});

const summarySchema = z.looseObject({
  /** When at least one replica was ready, and the API server called it. */
  watched: z.array(z.object(period)),
  /** When lockwarden was suspended. These periods only explain why no writes were checked then. */
  suspended: z.array(z.object(period)).optional(),
  runs: z.array(run),
  /** Absent if no replica has noted the checks, or they are too many. */
  checks: checks.optional().catch(undefined),
  /** The violations, each row with a tally of its writes. `record` describes the first of them. */
  violations: z.array(z.looseObject({ record: violationIdentity, tally })),
  /** The changes of holder that the webhook checked and allowed. */
  changes: z.array(z.looseObject({ namespace: z.string(), tally })),
  /** When a lock lost or changed its leader. `observed` is the evidence for the cause, as in the log line. */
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
   * When the summary is incomplete, because rows were dropped for lack of room, writes bypassed the webhook, answers came late, a replica
   * did not recognise the API server's calls, a feature failed, or a backup was restored. It also notes takeovers that only a longer
   * tolerance allowed. An empty namespace stands for any.
   */
  dropped: z.array(note),
});

export type ActivitySummary = z.infer<typeof summarySchema>;
export type ReplicaRun = ActivitySummary['runs'][number];
export type NotedChecks = z.infer<typeof checks>;
export type NotedGain = z.infer<typeof gain>;
export type SummaryNote = z.infer<typeof note>;
export type WriteTally = z.infer<typeof tally>;
export type TallyBucket = WriteTally[number];

export function tallyPeriodOf(parts: WriteTally): TimePeriod {
  return { fromMs: parts[0]?.[0] ?? 0, toMs: parts.at(-1)?.[1] ?? 0 };
}

/** When some replica checked only Leases. One that has not ended may have run until its next save was due. */
export function leasesOnlyPeriodsIn({ runs }: ActivitySummary): readonly TimePeriod[] {
  return runs
    .filter(({ isLeasesOnly }) => isLeasesOnly)
    .map(({ fromMs, savedMs, hasEnded }) => ({
      fromMs,
      toMs: savedMs + (hasEnded ? 0 : idleSaveIntervalMs),
    }));
}

/** Whether the newest replica that has not ended checks only Leases. */
export function runsLeasesOnly({ runs }: ActivitySummary): boolean {
  const oldestFirst = runs.toSorted((a, b) => a.fromMs - b.fromMs);
  return oldestFirst.findLast(({ hasEnded }) => !hasEnded)?.isLeasesOnly === true;
}

export function emptySummary(): ActivitySummary {
  return { watched: [], runs: [], violations: [], changes: [], incidents: [], dropped: [] };
}

/**
 * Reads the summary from its ConfigMap. Null if any part is damaged, because a summary that has lost its violations must not suggest that
 * there were none.
 */
export function parseSummary(configMap: ConfigMap): ActivitySummary | null {
  return summarySchema.safeParse(parseJson(configMap.data?.[summaryDataKey] ?? '')).data ?? null;
}

/**
 * The key that the violations of one row share. It names the replica, so that a row can be compared with the log that has the same
 * writes.
 */
export function violationRowKeyOf(record: JsonObject): string {
  return (
    writerKeyOf(record) +
    JSON.stringify([...identityKeys, 'freedBy', 'instance'].map((key) => record[key] ?? null))
  );
}
