/**
 * The format of the ConfigMap in which each webhook replica regularly reports that it is alive, which certificate it serves, and which of
 * its tasks fail.
 *
 * The leader removes an old CA from the bundle only when no living replica needs it. Reporting through a ConfigMap needs no connection from
 * pod to pod, and no permissions on pods.
 */
import { z } from 'zod';
import type { ConfigMap } from '../../kube-client/objects.ts';
import type { RotationPlan } from '../../certificates/plan.ts';
import { parseJson } from '../../core/locks/json.ts';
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

/**
 * The schema of the status that one replica reports in the ConfigMap `lockwarden-replicas`. The field names are stored in clusters, so they
 * must not be renamed. An invalid value counts as absent.
 */
const lineSchema = z.object({
  /** When the replica wrote this status report, in Unix milliseconds on the API server's clock. */
  saidAtMs: z.number(),
  /** SHA-256 of the certificate that the replica serves, in hexadecimal; null: none. */
  servesLeaf: text.nullable().catch(null),
  /** The earliest expiry in the chain of the certificate that the replica serves. Earlier releases report the leaf's own expiry. */
  leafNotAfterMs: time,
  /**
   * Says which certificate in the replica's serving chain expires first, and when its validity began. `what` is the text `the certificate`
   * for the leaf, or `the authority` with the CA's name.
   */
  endsWith: z.object({ what: text, notBeforeMs: z.number() }).optional().catch(undefined),
  /** The SHA-256 of each CA that must stay in the webhook's `caBundle` for this replica to be trusted. Absent if that is not known. */
  needs: z.array(text).optional().catch(undefined),
  /** A phrase that says what is wrong with the replica's serving certificate, or why it serves none. Null if there is no problem. */
  hesitates: text.nullable().catch(null),
  version: z.string().catch(''),
  /** Where the replica's external certificate comes from, such as `secret/NAME`. Absent if lockwarden issues its own certificates. */
  brought: text.optional().catch(undefined),
  /** The certificate rotation's phase and next step. Only the leader reports them, because the lifetimes come from its flags. */
  plan: planSchema.optional().catch(undefined),
  /** The replica's failing background tasks, plus those of replicas that cannot write this ConfigMap. Absent if there are none. */
  failures: z.array(replicaTaskFailureSchema).optional().catch(undefined),
  /** Set if the replica is shutting down, and only answers the admission requests that still reach it. */
  leaves: z.literal(true).optional().catch(undefined),
});

export type ReportedCertRotationPlan = z.infer<typeof planSchema>;
export type ReplicaReport = z.infer<typeof lineSchema> & { readonly name: string };
export type ReplicaState = Omit<ReplicaReport, 'name' | 'saidAtMs'>;

/**
 * LIMIT: a replica counts as alive for this long after its last status report. That is more than three report intervals, so that a late
 * replica does not count as dead, and about as long as the lease of lockwarden's leader.
 */
const livesMs = 16_000;
/**
 * LIMIT: at most this many replica reports are read from the ConfigMap. That is far more than thirty replicas need, so further entries
 * cannot come from lockwarden.
 */
const replicasMax = 1_000;

/** Parses the replicas' status reports from the ConfigMap `lockwarden-replicas`. Reports that cannot be parsed are left out. */
export function readReplicaReports(configMap: ConfigMap | null): readonly ReplicaReport[] {
  return Object.entries(configMap?.data ?? {})
    .slice(0, replicasMax)
    .flatMap(([name, line = '']) => {
      const { data } = lineSchema.safeParse(parseJson(line));
      return data === undefined ? [] : { name, ...data };
    });
}

/** The replicas that have written a status report recently, and so may still be serving. `nowMs` is the API server's time. */
export function recentlyReportingReplicas(
  replicas: readonly ReplicaReport[],
  nowMs: number,
): readonly ReplicaReport[] {
  return replicas.filter(({ saidAtMs }) => nowMs - saidAtMs < livesMs);
}

/** When this replica last stored its status report, and when it last could not for a while, on the API server's clock. */
export interface LastReplicaReportAndOutage {
  readonly lastMs: number;
  /** The latest period in which this replica could not store its status report, as during an outage of the API server. */
  readonly gap: { readonly fromMs: number; readonly toMs: number } | null;
}

/**
 * LIMIT: if this much time passes between two of a replica's status reports, the replica counts as having been unable to report, as in an
 * outage. Two reports in a row are then missing.
 */
const gapMs = 11_000;

export function nextLastReplicaReportAndOutage(
  before: LastReplicaReportAndOutage | null,
  nowMs: number,
): LastReplicaReportAndOutage {
  if (before === null || nowMs - before.lastMs < gapMs) return { lastMs: nowMs, gap: before?.gap ?? null };
  return {
    lastMs: nowMs,
    gap: { fromMs: replicaLivenessReferenceTimeMs(before, before.lastMs), toMs: nowMs },
  };
}

/**
 * The time against which the age of other replicas' status reports is measured, to decide whether those replicas are alive. If this replica
 * could not report for a while, as in an outage of the API server, the others probably could not either. So the start of the outage is used
 * until they have had time to report again.
 */
export function replicaLivenessReferenceTimeMs(
  own: LastReplicaReportAndOutage | null,
  nowMs: number,
): number {
  if (own === null) return nowMs;
  const { gap } = nextLastReplicaReportAndOutage(own, nowMs);
  return gap !== null && nowMs - gap.toMs < livesMs ? gap.fromMs : nowMs;
}

/**
 * LIMIT: the due time of a certificate rotation step counts as unchanged if it moves by less than this, which is two report intervals. Due
 * times are based on an estimate of the API server's clock, so they drift by milliseconds each second.
 */
const sameMs = 10_000;

/**
 * The certificate rotation plan that the leader reports next, given the plan that it reported last. An overdue step keeps its first due
 * time, so that operators see how late the step is.
 */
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
