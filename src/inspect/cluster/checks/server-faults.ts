/** Finds the faults of API servers that affect protection. Pure. */
import { formatTimeSpan } from '../../../core/time/span.ts';
import type { ApiServerReport } from '../../../webhook/heartbeat/server-report.ts';
import { describeFailedCall } from '../snapshot/health/failed-call.ts';

/**
 * A fault of the API servers that affects protection. Thefts pass if an API server does not call the webhook (`Uncalled`), or the clocks
 * differ. Whether they pass is unknown if a replica's watch lags (`StaleView`), or not every server was seen to call (`Unproven`).
 */
export interface ApiServerFault {
  readonly kind: 'Uncalled' | 'ClocksDiffer' | 'StaleView' | 'Unproven';
  readonly why: string;
}

/** The worst fault that a report on the API servers shows. Null if it shows none, or there is no report. */
export function worstServerFault(report: ApiServerReport | null): ApiServerFault | null {
  if (report === null) return null;
  const { count, proven, uncalled, unanswered = [], clockSkewMs, isViewStale } = report;
  const [first] = uncalled;
  if (first !== undefined) {
    const names = uncalled.map(({ name }) => name).join(', ');
    return {
      kind: 'Uncalled',
      why: `calls from the API server ${names} fail: ${describeFailedCall(first)}`,
    };
  }
  if (clockSkewMs !== null) {
    const why = `the clocks of the API servers differ by at least ${formatTimeSpan(clockSkewMs.min)}, so the age of a lease is in doubt, and thefts and fenced writes may pass`;
    return { kind: 'ClocksDiffer', why };
  }
  if (isViewStale)
    return {
      kind: 'StaleView',
      why: 'a replica’s watch of Leases is behind, so a theft in two steps may pass',
    };
  if (proven >= count) return null;
  const cause =
    unanswered.length === 0
      ? ''
      : `: a replica gets no answer at ${unanswered.join(', ')}, which the Service \`kubernetes\` lists`;
  return {
    kind: 'Unproven',
    why: `only ${proven} of ${count} API servers are proven to call lockwarden${cause}`,
  };
}

export function letsTheftsPass(gap: ApiServerFault | null): boolean {
  return gap?.kind === 'Uncalled' || gap?.kind === 'ClocksDiffer';
}
