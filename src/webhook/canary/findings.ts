/**
 * Pure functions that draw conclusions from a replica's probes of the API servers: which servers call the webhook, whether their clocks
 * differ, and whether the replica's Lease watch lags.
 */
import type { ApiServerHealthReport } from '../heartbeat/server-report.ts';
import { clockSkewOf } from './canary-path.ts';
import {
  isApiServerSuspectedOfFailing,
  probeRoundIntervalMs,
  probeLoopIntervalMs,
  apiServersReachingWebhook,
  type ProbedApiServer,
  type ApiServerProbeState,
} from './probe-state.ts';

/**
 * LIMIT: a successful probe counts for this long as proof that an API server calls the webhook. Four probe rounds are enough to survive one
 * late and one lost probe, as lockwarden's heartbeat Lease does.
 */
export const successfulProbeValidityMs = 4 * probeRoundIntervalMs;
/**
 * LIMIT: a direct read may show a write shortly before its watch event arrives. So the Lease watch counts as behind only if it still lacks
 * the write two iterations of the probe loop after the read.
 */
const graceMs = 1.9 * probeLoopIntervalMs;
/** LIMIT: a lagging Lease watch is reported only after this time, which is enough to reconnect it to another API server. */
const staleMs = 6_000;

export const apiServerAddressOrName = ({
  address,
  name,
}: Pick<ProbedApiServer, 'address' | 'name'>): string => address ?? name ?? '';

export function summarizeApiServerProbes(view: ApiServerProbeState): ApiServerHealthReport {
  const { servers, listed, spread, at } = view;
  // API servers that report the same name count as one server, unless they were reached at different addresses.
  const groups = [...Map.groupBy(servers, ({ name }) => name).values()].flatMap((group) => {
    const direct = group.filter(({ address }) => address !== null);
    return direct.length > 1 ? direct.map((each) => [each]) : [group];
  });
  const isProven = (group: readonly ProbedApiServer[]): boolean =>
    group.some((each) => at - each.provenAt < successfulProbeValidityMs) &&
    group.every((each) => each.blamed === null);
  return {
    count: Math.max(listed.length, groups.length),
    proven: groups.filter(isProven).length,
    uncalled: servers.flatMap((each) =>
      each.blamed === null ? [] : { name: apiServerAddressOrName(each), cause: each.blamed },
    ),
    clockSkewMs: spread?.skewMs ?? null,
    isViewStale: isLeaseWatchBehindEtcd(view, staleMs),
  };
}

/** Whether a direct read has shown a Lease version that the watch has still not delivered after `forMs`. */
export function isLeaseWatchBehindEtcd({ awaited, at }: ApiServerProbeState, forMs = graceMs): boolean {
  return awaited !== null && at - awaited.since >= forMs;
}

/** Whether the `Date` headers of API servers disagree, and further probes must show if all clocks have jumped, or only one. */
export function hasUnconfirmedClockSkew({ servers, spread, at }: ApiServerProbeState): boolean {
  const recent = servers.filter(({ answeredAt }) => at - answeredAt < 2 * probeRoundIntervalMs);
  return spread === null && clockSkewOf(recent.map(({ offsetMs }) => offsetMs)) !== null;
}

/** Whether webhook calls fail through one API server and work through another, and further probes must confirm the cause. */
export const hasUnconfirmedApiServerFailure = (view: ApiServerProbeState): boolean =>
  view.servers.some(isApiServerSuspectedOfFailing) && apiServersReachingWebhook(view).length > 0;

/**
 * Returns the name that all known API servers share, in which case the name does not tell which server a new connection has reached. Null
 * if their names differ, or if any server was reached at its own address.
 */
export function nameSharedByAllApiServers({ servers }: ApiServerProbeState): string | null {
  const name = servers[0]?.name ?? null;
  return servers.every((each) => each.name === name && each.address === null) ? name : null;
}
