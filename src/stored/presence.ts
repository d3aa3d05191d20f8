/**
 * The replicas' reports to each other, in one ConfigMap with a line for each.
 *
 * The leader removes an old authority only when no living replica needs it. This needs no connection from pod to
 * pod, and no permissions on pods.
 */
import { z } from 'zod';
import type { ConfigMap } from '../api-server/objects.ts';
import type { RotationPlan } from '../certificates/plan.ts';
import { parseJson } from '../core/locks/json.ts';
import { replicaTaskFailureSchema } from './failures.ts';

/** Name of the ConfigMap in lockwarden's namespace. */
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

/** One replica's report. The keys are stored, so they must keep their names. An invalid value counts as absent. */
const lineSchema = z.object({
  /** The time of the report, in Unix milliseconds of the API server. */
  saidAtMs: z.number(),
  /** SHA-256 of the certificate that the replica serves, in hexadecimal; null: none. */
  servesLeaf: text.nullable().catch(null),
  /** The earliest expiry in that certificate's chain. Earlier releases report the expiry of the leaf itself. */
  leafNotAfterMs: time,
  /** The certificate that expires first: `the certificate`, or `the authority` with its name. */
  endsWith: z.object({ what: text, notBeforeMs: z.number() }).optional().catch(undefined),
  /** SHA-256 of each CA that the replica needs in the bundle; absent if that is not known. */
  needs: z.array(text).optional().catch(undefined),
  /** The problem with the replica's certificate, or why it serves none, as a clause; null: no problem. */
  hesitates: text.nullable().catch(null),
  version: z.string().catch(''),
  /** The source of an external certificate, such as `secret/NAME`; absent if lockwarden issues its own. */
  brought: text.optional().catch(undefined),
  /** The rotation plan. Only the leader reports it, because the lifetimes come from the leader's flags. */
  plan: planSchema.optional().catch(undefined),
  /** The replica's failing tasks, and those of replicas that cannot write their lines; absent if there are none. */
  failures: z.array(replicaTaskFailureSchema).optional().catch(undefined),
  /** The replica is shutting down, and answers only the remaining calls. */
  leaves: z.literal(true).optional().catch(undefined),
});

export type ReportedCertRotationPlan = z.infer<typeof planSchema>;
export type ReplicaReport = z.infer<typeof lineSchema> & { readonly name: string };
export type ReplicaState = Omit<ReplicaReport, 'name' | 'saidAtMs'>;

/** LIMIT: more than three reports, so a late replica does not count as dead. About as long as the leader's lease. */
const livesMs = 16_000;
/** LIMIT: far more lines than thirty replicas need. More than this cannot come from lockwarden. */
const replicasMax = 1_000;

/** The replicas in a ConfigMap's object; lines that cannot be read are left out. */
export function readReplicaReports(configMap: ConfigMap | null): readonly ReplicaReport[] {
  return Object.entries(configMap?.data ?? {})
    .slice(0, replicasMax)
    .flatMap(([name, line = '']) => {
      const { data } = lineSchema.safeParse(parseJson(line));
      return data === undefined ? [] : { name, ...data };
    });
}

/** The replicas that have reported recently, and so may be serving. `nowMs`: the API server's time. */
export function recentlyReportingReplicas(
  replicas: readonly ReplicaReport[],
  nowMs: number,
): readonly ReplicaReport[] {
  return replicas.filter(({ saidAtMs }) => nowMs - saidAtMs < livesMs);
}

/** This replica's own reports, by the API server's clock. */
export interface OwnReportTimes {
  readonly lastMs: number;
  /** The latest period in which this replica could not report. */
  readonly gap: { readonly fromMs: number; readonly toMs: number } | null;
}

/** LIMIT: after this time, two reports in a row are missing. */
const gapMs = 11_000;

export function nextOwnReportTimes(before: OwnReportTimes | null, nowMs: number): OwnReportTimes {
  if (before === null || nowMs - before.lastMs < gapMs) return { lastMs: nowMs, gap: before?.gap ?? null };
  return {
    lastMs: nowMs,
    gap: { fromMs: replicaLivenessReferenceTimeMs(before, before.lastMs), toMs: nowMs },
  };
}

/**
 * The time against which the age of other replicas' reports is measured. While this replica could not report, the others probably could not
 * either, as in an outage of the API server. So those that were alive before it count as alive until they have had the time to report
 * again.
 */
export function replicaLivenessReferenceTimeMs(own: OwnReportTimes | null, nowMs: number): number {
  if (own === null) return nowMs;
  const { gap } = nextOwnReportTimes(own, nowMs);
  return gap !== null && nowMs - gap.toMs < livesMs ? gap.fromMs : nowMs;
}

/**
 * LIMIT: due times count as equal within two report intervals. They are based on an estimate of the API server's time, so they drift by
 * milliseconds each second.
 */
const sameMs = 10_000;

/** The plan to report after `before`. An overdue step keeps its first due time, so that operators see how late it is. */
export function certRotationPlanToReport(
  before: ReportedCertRotationPlan | null,
  { phase, next }: RotationPlan,
  nowMs: number,
): ReportedCertRotationPlan {
  const plan = { phase, next };
  if (before?.phase !== phase || before.next.what !== next.what || before.next.why !== next.why) return plan;
  const [wasMs, isMs] = [before.next.atMs, next.atMs];
  if (wasMs === null || isMs === null) return wasMs === isMs ? before : plan;
  const bothDue = wasMs <= nowMs && isMs <= nowMs;
  return bothDue || Math.abs(wasMs - isMs) < sameMs ? before : plan;
}
