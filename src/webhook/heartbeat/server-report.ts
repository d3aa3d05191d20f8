/**
 * The report that replicas share in annotations of the heartbeat Lease: which API servers call the webhook, and their clock skew. Pure.
 *
 * Replicas may reach different API servers, and the Lease holds one report. A recent report is therefore replaced only by its author, or by
 * one that is at least as bad.
 */
import * as z from 'zod';
import { withAnnotations } from '../../kube-client/annotations.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { parseJson } from '../../general/json.ts';

const reportKey = 'lockwarden.dev/api-servers';
/** The annotation that tells the stand-in how far the clocks differ at most, such as `21s`. It stays while lockwarden is down. */
export const clockSkewAnnotationKey = 'lockwarden.dev/clock-skew';
export const clockSkewAnnotationPattern = '^[0-9]{1,9}s$';

/** A replica's report on the API servers. It is stored as JSON, so the keys must keep their names. */
const reportSchema = z.object({
  /** How many servers were reached or listed, and how many of them have just called the webhook. */
  count: z.number(),
  proven: z.number(),
  /** The servers that do not call the webhook, while another does. */
  uncalled: z.array(z.object({ name: z.string(), cause: z.string() })),
  /** The addresses in the Service `kubernetes` at which the replica gets no answer. Absent if every server is proven all the same. */
  unanswered: z.array(z.string()).optional(),
  /** Bounds on the largest difference between their clocks; null unless it exceeds the default tolerance. */
  clockSkewMs: z.object({ min: z.number(), max: z.number() }).nullable(),
  /** Whether the replica's watch of Leases lags, even on a new connection. */
  isViewStale: z.boolean(),
});
/** A report with its author and time. `atMs` is by the slowest API server's clock. */
const notedSchema = reportSchema.extend({ by: z.string(), atMs: z.number() });

export type ApiServerReport = z.infer<typeof reportSchema>;
export type StoredServerReport = z.infer<typeof notedSchema>;

/** LIMIT: how often an unchanged report is written again, if no renewal carries it along. Renewals come about twice as often. */
const refreshMs = 5_000;
/** LIMIT: this allows for two failed writes in a row, and a new replica has made its own findings by then. */
const validMs = 20_000;

/** Reads the report from the heartbeat. Null if there is none that is recent at `nowMs`, the time of any API server. */
export function readServerReport(lease: Lease | null, nowMs: number): StoredServerReport | null {
  const { data } = notedSchema.safeParse(parseJson(lease?.metadata?.annotations?.[reportKey] ?? ''));
  if (data === undefined) return null;
  return Math.abs(nowMs - data.atMs) <= validMs + (data.clockSkewMs?.max ?? 0) ? data : null;
}

/** The clock skew that is noted on the heartbeat, or 0. The stand-in allows takeovers that much earlier, however old the annotation is. */
export function annotatedClockSkewMs(lease: Lease | null): number {
  const noted = lease?.metadata?.annotations?.[clockSkewAnnotationKey] ?? '';
  return new RegExp(clockSkewAnnotationPattern, 'u').test(noted) ? Number.parseInt(noted, 10) * 1000 : 0;
}

export function withServerReport(lease: Lease, report: StoredServerReport): Lease {
  const skew = report.clockSkewMs ? `${Math.ceil(report.clockSkewMs.max / 1000)}s` : null;
  return withAnnotations(lease, { [reportKey]: JSON.stringify(report), [clockSkewAnnotationKey]: skew });
}

/** Chooses between the stored report and the replica's own. `isDue` says that the heartbeat must be written just to store it. */
export function serverReportToStore(
  stored: StoredServerReport | null,
  own: StoredServerReport | null,
): { readonly report: StoredServerReport | null; readonly isDue: boolean } {
  if (own === null || stored === null) return { report: own ?? stored, isDue: own !== null };
  const order = compare(own, stored);
  if (order < 0 && stored.by !== own.by) return { report: stored, isDue: false };
  return { report: own, isDue: order !== 0 || own.atMs - stored.atMs >= refreshMs };
}

/** The report that shows worse problems, or `a` if both are equally bad. */
export function worseServerReport(
  a: ApiServerReport | null,
  b: ApiServerReport | null,
): ApiServerReport | null {
  return a === null || (b !== null && compare(b, a) > 0) ? b : a;
}

/** Positive if `a` shows worse problems than `b`. Between equally good reports, the one with more API servers ranks higher. */
function compare(a: ApiServerReport, b: ApiServerReport): number {
  const measures: readonly ((report: ApiServerReport) => number)[] = [
    ({ uncalled }) => uncalled.length,
    ({ clockSkewMs }) => Number(clockSkewMs !== null),
    ({ isViewStale }) => Number(isViewStale),
    ({ count, proven }) => count - proven,
    ({ count }) => count,
  ];
  return measures.map((measure) => measure(a) - measure(b)).find((difference) => difference !== 0) ?? 0;
}
