/** The latencies of well-behaved clients during a stress test. */
import { median, quantile } from './statistics.ts';

export interface ClientLatencies {
  readonly takeoverP50Ms: number;
  readonly takeoverP99Ms: number;
  readonly renewalP50Ms: number;
  readonly renewalP99Ms: number;
}

export function clientLatencies(
  phases: readonly { readonly takeovers: readonly number[]; readonly renewals: readonly number[] }[],
): ClientLatencies {
  const takeovers = phases.flatMap((phase) => phase.takeovers);
  const renewals = phases.flatMap((phase) => phase.renewals);
  return {
    takeoverP50Ms: median(takeovers),
    takeoverP99Ms: quantile(takeovers, 0.99),
    renewalP50Ms: median(renewals),
    renewalP99Ms: quantile(renewals, 0.99),
  };
}

/** Also shows each p99 as a multiple of the p99 without background load. */
export function describeLatencies(others: ClientLatencies, baseline: ClientLatencies): string {
  const of = (what: 'takeover' | 'renewal'): string => {
    const [p50, p99] = [others[`${what}P50Ms`], others[`${what}P99Ms`]];
    const ratio = p99 / baseline[`${what}P99Ms`];
    return `${what}s p50 ${p50.toFixed(2)}, p99 ${p99.toFixed(2)} ms (${ratio.toFixed(2)})`;
  };
  return `${of('takeover')}; ${of('renewal')}`;
}
