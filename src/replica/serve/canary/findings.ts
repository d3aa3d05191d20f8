/**
 * Derives findings from a replica's view of its API servers: which call the webhook, whether their clocks differ, and whether the watch
 * lags. Pure.
 */
import type { ApiServerHealthReport } from '../../../enforcement/stand-in/server-report.ts';
import { clockSkewOf } from '../../probe/canary-path.ts';
import {
  isApiServerSuspectedOfFailing,
  probeRoundIntervalMs,
  probeLoopIntervalMs,
  apiServersReachingWebhook,
  type ProbedApiServer,
  type ApiServerProbeState,
} from './view.ts';

/** LIMIT: how long a successful canary attempt counts. As for the heartbeat, one late and one lost probe must not end that. */
export const successfulProbeValidityMs = 4 * probeRoundIntervalMs;
/** LIMIT: a read may show a write before its watch event arrives. The watch counts as behind from the second tick after the read. */
const graceMs = 1.9 * probeLoopIntervalMs;
/** LIMIT: this is enough time to move a watch that is behind to another API server. */
const staleMs = 6_000;

export const apiServerAddressOrName = ({
  address,
  name,
}: Pick<ProbedApiServer, 'address' | 'name'>): string => address ?? name ?? '';

export function summarizeApiServerProbes(view: ApiServerProbeState): ApiServerHealthReport {
  const { servers, listed, spread, at } = view;
  // Servers with one name can be counted only if they have addresses of their own.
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

/** Whether the watch of Leases is behind what is stored. */
export function isLeaseWatchBehindEtcd({ awaited, at }: ApiServerProbeState, forMs = graceMs): boolean {
  return awaited !== null && at - awaited.since >= forMs;
}

/** Whether `Date` headers disagree, and further probes must show if all clocks have stepped, or only one. */
export function hasUnconfirmedClockSkew({ servers, spread, at }: ApiServerProbeState): boolean {
  const recent = servers.filter(({ answeredAt }) => at - answeredAt < 2 * probeRoundIntervalMs);
  return spread === null && clockSkewOf(recent.map(({ offsetMs }) => offsetMs)) !== null;
}

/** Whether some calls fail and others work, and further probes must show if an API server is to blame. */
export const hasUnconfirmedApiServerFailure = (view: ApiServerProbeState): boolean =>
  view.servers.some(isApiServerSuspectedOfFailing) && apiServersReachingWebhook(view).length > 0;

/** The name that all servers share, if none has an address of its own. Any new connection may then lead to a different server. */
export function nameSharedByAllApiServers({ servers }: ApiServerProbeState): string | null {
  const name = servers[0]?.name ?? null;
  return servers.every((each) => each.name === name && each.address === null) ? name : null;
}
