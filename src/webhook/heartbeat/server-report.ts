/**
 * Stores a replica's findings about the API servers (which of them call the webhook, and how far their clocks differ) in annotations of
 * lockwarden's heartbeat Lease. Pure.
 *
 * Replicas may reach different API servers, and the Lease holds one report. A recent report is therefore replaced only by its author, or by
 * a report that is at least as bad. Earlier lockwarden versions keep the annotations and ignore them.
 */
import { z } from 'zod';
import { withAnnotations } from '../../kube-client/annotations.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { parseJson } from '../../core/locks/json.ts';

const reportKey = 'lockwarden.dev/api-servers';
/**
 * The annotation that tells the stand-in how far the clocks of the API servers differ at most, such as `21s`. It stays on the heartbeat
 * Lease while lockwarden is down.
 */
export const clockSkewAnnotationKey = 'lockwarden.dev/clock-skew';
export const clockSkewAnnotationPattern = '^[0-9]{1,9}s$';

/**
 * A replica's report on whether each API server calls the webhook, and whether their clocks agree. It is stored as JSON in an annotation,
 * so the keys must keep their names.
 */
const reportSchema = z.object({
  /** How many API servers the replica has reached or found listed, and how many of them have just called the webhook. */
  count: z.number(),
  proven: z.number(),
  /** The API servers that do not call the webhook, while another does. `cause` says why the dry-run test failed there. */
  uncalled: z.array(z.object({ name: z.string(), cause: z.string() })),
  /** Bounds on the largest difference between the API servers' clocks; null unless it exceeds the default tolerance. */
  clockSkewMs: z.object({ min: z.number(), max: z.number() }).nullable(),
  /** Whether the replica's watch of Leases lags behind what is stored, even after it was restarted on a new connection. */
  isViewStale: z.boolean(),
});
/** A stored report about the API servers, with the replica that made it. `atMs` is by the slowest API server's clock. */
const notedSchema = reportSchema.extend({ by: z.string(), atMs: z.number() });

export type ApiServerHealthReport = z.infer<typeof reportSchema>;
export type StoredApiServerHealthReport = z.infer<typeof notedSchema>;

/**
 * LIMIT: how often an unchanged report about the API servers is written again, if no renewal of the heartbeat Lease carries it along.
 * Renewals come about twice as often.
 */
const refreshMs = 5_000;
/**
 * LIMIT: how long a stored report about the API servers stays valid. That allows for two failed writes in a row, and a new replica has made
 * its own findings by then.
 */
const validMs = 20_000;

/**
 * Reads the report about the API servers from the heartbeat Lease's annotation; null if there is none that is recent at `nowMs`, the time
 * of any API server.
 */
export function readApiServerReportAnnotation(
  lease: Lease | null,
  nowMs: number,
): StoredApiServerHealthReport | null {
  const { data } = notedSchema.safeParse(parseJson(lease?.metadata?.annotations?.[reportKey] ?? ''));
  if (data === undefined) return null;
  return Math.abs(nowMs - data.atMs) <= validMs + (data.clockSkewMs?.max ?? 0) ? data : null;
}

/**
 * Reads the clock skew between API servers from the heartbeat Lease's annotation; 0 if there is none. The stand-in allows takeovers that
 * much earlier, however old the annotation is.
 */
export function annotatedClockSkewMs(lease: Lease | null): number {
  const noted = lease?.metadata?.annotations?.[clockSkewAnnotationKey] ?? '';
  return new RegExp(clockSkewAnnotationPattern, 'u').test(noted) ? Number.parseInt(noted, 10) * 1000 : 0;
}

export function withApiServerReport(lease: Lease, report: StoredApiServerHealthReport): Lease {
  const skew = report.clockSkewMs ? `${Math.ceil(report.clockSkewMs.max / 1000)}s` : null;
  return withAnnotations(lease, { [reportKey]: JSON.stringify(report), [clockSkewAnnotationKey]: skew });
}

/**
 * Chooses between the stored report about the API servers and this replica's own, and says whether the heartbeat Lease must be written just
 * to store the choice.
 */
export function apiServerReportToStore(
  stored: StoredApiServerHealthReport | null,
  own: StoredApiServerHealthReport | null,
): { readonly report: StoredApiServerHealthReport | null; readonly isDue: boolean } {
  if (own === null || stored === null) return { report: own ?? stored, isDue: own !== null };
  const order = compare(own, stored);
  if (order < 0 && stored.by !== own.by) return { report: stored, isDue: false };
  return { report: own, isDue: order !== 0 || own.atMs - stored.atMs >= refreshMs };
}

/** The report about the API servers that shows the worse problems; `a` if both are equally bad. */
export function worseApiServerReportOf(
  a: ApiServerHealthReport | null,
  b: ApiServerHealthReport | null,
): ApiServerHealthReport | null {
  return a === null || (b !== null && compare(b, a) > 0) ? b : a;
}

/** Positive if `a` shows worse problems than `b`. Between equally good reports, the one with more API servers ranks higher. */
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
