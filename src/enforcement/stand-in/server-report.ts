/**
 * A replica's findings about the API servers, in annotations of the heartbeat Lease. Pure.
 *
 * Replicas may reach different API servers, and the Lease holds one report. A recent report therefore gives way only to its author, or to
 * one that is at least as bad. Earlier releases keep the annotations and ignore them.
 */
import { z } from 'zod';
import { withAnnotations } from '../../api-server/annotations.ts';
import type { Lease } from '../../api-server/objects.ts';
import { parseJson } from '../../core/locks/json.ts';

const reportKey = 'lockwarden.dev/api-servers';
/** An upper bound on the difference between the clocks, such as `21s`, for the stand-in. It stays while lockwarden is down. */
export const clockSkewAnnotationKey = 'lockwarden.dev/clock-skew';
export const clockSkewAnnotationPattern = '^[0-9]{1,9}s$';

/** A replica's report about the API servers. The keys are stored, so they must keep their names. */
const reportSchema = z.object({
  /** How many API servers a replica has reached or found listed, and how many of them have just called the webhook. */
  count: z.number(),
  proven: z.number(),
  /** The API servers that do not call the webhook, while another does. `cause` is that of the canary's failure. */
  uncalled: z.array(z.object({ name: z.string(), cause: z.string() })),
  /** Bounds on the largest difference between the API servers' clocks; null unless it exceeds the default tolerance. */
  clockSkewMs: z.object({ min: z.number(), max: z.number() }).nullable(),
  /** The replica's watch of Leases is behind, although it was moved to a new connection. */
  isViewStale: z.boolean(),
});
/** A report with its author and time. `atMs` is by the clock of the slowest API server. */
const notedSchema = reportSchema.extend({ by: z.string(), atMs: z.number() });

export type ApiServerHealthReport = z.infer<typeof reportSchema>;
export type StoredApiServerHealthReport = z.infer<typeof notedSchema>;

/** LIMIT: how often an unchanged report is written if no renewal of the heartbeat carries it along. Renewals come about twice as often. */
const refreshMs = 5_000;
/** LIMIT: how long a report stays valid. Two writes in a row may fail, and a new replica has made its own findings by then. */
const validMs = 20_000;

/** The report in a heartbeat Lease; null if it has none that is recent at `nowMs`, the time of any API server. */
export function readApiServerReportAnnotation(
  lease: Lease | null,
  nowMs: number,
): StoredApiServerHealthReport | null {
  const { data } = notedSchema.safeParse(parseJson(lease?.metadata?.annotations?.[reportKey] ?? ''));
  if (data === undefined) return null;
  return Math.abs(nowMs - data.atMs) <= validMs + (data.clockSkewMs?.max ?? 0) ? data : null;
}

/** The clock skew between API servers that the heartbeat notes. The stand-in adds it to its tolerance, however old the report is. */
export function annotatedClockSkewMs(lease: Lease | null): number {
  const noted = lease?.metadata?.annotations?.[clockSkewAnnotationKey] ?? '';
  return new RegExp(clockSkewAnnotationPattern, 'u').test(noted) ? Number.parseInt(noted, 10) * 1000 : 0;
}

export function withApiServerReport(lease: Lease, report: StoredApiServerHealthReport): Lease {
  const skew = report.clockSkewMs ? `${Math.ceil(report.clockSkewMs.max / 1000)}s` : null;
  return withAnnotations(lease, { [reportKey]: JSON.stringify(report), [clockSkewAnnotationKey]: skew });
}

/** The report that the Lease should hold, and whether that alone is a reason to write it. */
export function apiServerReportToStore(
  stored: StoredApiServerHealthReport | null,
  own: StoredApiServerHealthReport | null,
): { readonly report: StoredApiServerHealthReport | null; readonly isDue: boolean } {
  if (own === null || stored === null) return { report: own ?? stored, isDue: own !== null };
  const order = compare(own, stored);
  if (order < 0 && stored.by !== own.by) return { report: stored, isDue: false };
  return { report: own, isDue: order !== 0 || own.atMs - stored.atMs >= refreshMs };
}

/** The worse of two reports about API servers; `a` if they are equal. */
export function worseApiServerReportOf(
  a: ApiServerHealthReport | null,
  b: ApiServerHealthReport | null,
): ApiServerHealthReport | null {
  return a === null || (b !== null && compare(b, a) > 0) ? b : a;
}

/** Positive if `a` is worse. Between two good reports, the one that knows more API servers counts. */
function compare(a: ApiServerHealthReport, b: ApiServerHealthReport): number {
  const measures: readonly ((report: ApiServerHealthReport) => number)[] = [
    ({ uncalled }) => uncalled.length,
    ({ clockSkewMs }) => Number(clockSkewMs !== null),
    ({ isViewStale }) => Number(isViewStale),
    ({ count, proven }) => count - proven,
    ({ count }) => count,
  ];
  return measures.map((measure) => measure(a) - measure(b)).find((difference) => difference !== 0) ?? 0;
}
