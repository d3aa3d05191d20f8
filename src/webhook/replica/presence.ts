/**
 * The format of the roster: the ConfigMap in which each replica regularly reports that it is alive, which certificate it serves, and which
 * of its tasks fail.
 *
 * The leader removes an old CA from the bundle only when no living replica needs it. A ConfigMap needs no connection from pod to pod, and
 * no permissions on pods.
 */
import * as z from 'zod';
import type { ConfigMap } from '../../kube-client/objects.ts';
import type { RotationPlan } from '../../certificates/plan.ts';
import { parseJson } from '../../general/json.ts';
import { replicaTaskFailureSchema } from './stored-failures.ts';

export const replicasConfigMapName = 'lockwarden-replicas';
export const replicasConfigMapLabels = {
  'app.kubernetes.io/managed-by': 'lockwarden',
  'lockwarden.dev/component': 'replicas',
};

const text = z.string().min(1);
const time = z.number().nullable().catch(null);
const planSchema = z.object({
  phase: text,
  next: z.object({ what: text, atMs: time, why: z.string().catch('') }),
});

const flagsSchema = z.object({ enforcement: text, leasesOnly: z.boolean() });

const suspensionSchema = z.object({
  namespace: text.optional(),
  by: text,
  reason: text,
  since: z.string(),
  until: text.nullable(),
  unreadableUntil: z.string().optional(),
});

/** One replica's report. The field names are stored in clusters, so they must not be renamed. An invalid value counts as absent. */
const lineSchema = z.object({
  /** When the report was written, in Unix milliseconds by the API server's clock. */
  saidAtMs: z.number(),
  /** SHA-256 of the served certificate, in hexadecimal; null if there is none. */
  servesLeaf: text.nullable().catch(null),
  /** The earliest expiry in the served chain. */
  leafNotAfterMs: time,
  /** The certificate of the chain that expires first. `what` is `the certificate` for the leaf, or `the authority` with the CA's name. */
  endsWith: z.object({ what: text, notBeforeMs: z.number() }).optional().catch(undefined),
  /** SHA-256 of each CA that must stay in the `caBundle` for this replica. Absent if that is not known. */
  needs: z.array(text).optional().catch(undefined),
  /** What is wrong with the certificate, or why none is served. Null if there is no problem. */
  hesitates: text.nullable().catch(null),
  version: z.string().catch(''),
  /** The flags that decide which thefts it rejects. */
  flags: flagsSchema.optional().catch(undefined),
  /** The source of an external certificate, such as `secret/NAME`. Absent if lockwarden issues its own. */
  brought: text.optional().catch(undefined),
  /** Only the leader reports the rotation's plan, because the lifetimes come from its flags. */
  plan: planSchema.optional().catch(undefined),
  /** The failing tasks, including those of replicas that cannot write the roster. Absent if there are none. */
  failures: z.array(replicaTaskFailureSchema).optional().catch(undefined),
  /** How far the summary of rejections, a ConfigMap, is complete: it has all that this process (`run`) had recorded until `toMs`. */
  saved: z
    .object({ run: text, toMs: z.int().min(0) })
    .optional()
    .catch(undefined),
  /** The resource version of the webhook configuration that the replica sees, or null if there is none. Absent if that is not known. */
  webhookVersion: text.nullable().optional().catch(undefined),
  /** The suspensions, for users who may not list RoleBindings. Absent if there are none, and null if too many. */
  suspensions: z.array(suspensionSchema).nullable().optional().catch(null),
  /** Set if the replica is shutting down, and only answers the requests that still reach it. */
  leaves: z.literal(true).optional().catch(undefined),
});

export type ReplicaFlags = z.infer<typeof flagsSchema>;
export type ReportedPlan = z.infer<typeof planSchema>;
export type ReplicaReport = z.infer<typeof lineSchema> & { readonly name: string };
export type ReplicaState = Omit<ReplicaReport, 'name' | 'saidAtMs'>;

/** LIMIT: more than three report intervals, so that a late replica does not count as dead, and about as long as the leader's lease. */
const livesMs = 16_000;
/** LIMIT: far more than thirty replicas need, so further entries cannot come from lockwarden. */
const replicasMax = 1_000;

/** Reads the replicas' reports from the roster. Those that cannot be parsed are left out. */
export function readReplicaReports(configMap: ConfigMap | null): readonly ReplicaReport[] {
  return Object.entries(configMap?.data ?? {})
    .slice(0, replicasMax)
    .flatMap(([name, line = '']) => {
      const { data } = lineSchema.safeParse(parseJson(line));
      return data === undefined ? [] : { name, ...data };
    });
}

/** The replicas whose report is so recent that they may still be serving. `nowMs` is the API server's time. */
export function livingReplicas(replicas: readonly ReplicaReport[], nowMs: number): readonly ReplicaReport[] {
  return replicas.filter(({ saidAtMs }) => nowMs - saidAtMs < livesMs);
}

/** The different versions of the webhook configuration that these replicas report. */
export function webhookVersionsIn(replicas: readonly ReplicaReport[]): readonly (string | null)[] {
  const versions = replicas.map(({ webhookVersion }) => webhookVersion);
  return [...new Set(versions)].filter((each) => each !== undefined);
}

/** When this replica last stored its report, by the API server's clock. */
export interface ReportTimes {
  readonly lastMs: number;
  /** The latest period in which it could not, as during an outage of the API server. */
  readonly gap: { readonly fromMs: number; readonly toMs: number } | null;
}

/** LIMIT: after this time two reports in a row are missing. */
const gapMs = 11_000;

export function nextReportTimes(before: ReportTimes | null, nowMs: number): ReportTimes {
  if (before === null || nowMs - before.lastMs < gapMs) return { lastMs: nowMs, gap: before?.gap ?? null };
  return {
    lastMs: nowMs,
    gap: { fromMs: livenessTimeMs(before, before.lastMs), toMs: nowMs },
  };
}

/**
 * The time against which the age of other replicas' reports is measured. If this replica could not report for a while, they probably could
 * not either. So the start of the gap is used until they have had time to report again.
 */
export function livenessTimeMs(own: ReportTimes | null, nowMs: number): number {
  if (own === null) return nowMs;
  const { gap } = nextReportTimes(own, nowMs);
  return gap !== null && nowMs - gap.toMs < livesMs ? gap.fromMs : nowMs;
}

/**
 * LIMIT: a due time counts as unchanged within two report intervals. It rests on an estimate of the API server's clock, so it drifts by
 * milliseconds each second.
 */
const sameMs = 10_000;

/**
 * The rotation's plan as the roster shows it. A due time that has barely moved stays as it was, and an overdue step keeps its first due
 * time, so that operators see how late it is.
 */
export function planToReport(
  before: ReportedPlan | null,
  { phase, next }: RotationPlan,
  nowMs: number,
): ReportedPlan {
  const plan = { phase, next };
  const isSameStep =
    before?.phase === phase && before.next.what === next.what && before.next.why === next.why;
  if (!isSameStep) return plan;
  const reportedDueMs = before.next.atMs;
  const dueMs = next.atMs;
  if (reportedDueMs === null || dueMs === null) return reportedDueMs === dueMs ? before : plan;
  const bothDue = reportedDueMs <= nowMs && dueMs <= nowMs;
  return bothDue || Math.abs(reportedDueMs - dueMs) < sameMs ? before : plan;
}
