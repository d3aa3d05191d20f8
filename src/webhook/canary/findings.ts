/**
 * Sums up the probes of `prober.ts`: which API servers call the webhook, whether their clocks differ, and if the Lease watch lags. Pure.
 */
import type { ApiServerReport } from '../heartbeat/server-report.ts';
import { clockSkewOf } from './probe-connection.ts';
import {
  isSuspectedServer,
  probeRoundIntervalMs,
  probeLoopIntervalMs,
  provenServers,
  type ProbedApiServer,
  type ProbeState,
} from './probe-state.ts';

/** LIMIT: a proof that lasts four rounds survives one late and one lost probe, as the heartbeat does. */
export const proofValidMs = 4 * probeRoundIntervalMs;
/** LIMIT: a direct read may show a write shortly before the watch does, so the watch gets two ticks of the probe loop. */
const graceMs = 1.9 * probeLoopIntervalMs;
/** LIMIT: time enough to reconnect a lagging watch to another API server before it is reported. */
const staleMs = 6_000;

export const addressOrNameOf = ({ address, name }: Pick<ProbedApiServer, 'address' | 'name'>): string =>
  address ?? name ?? '';

/** Sums up the probes in the report that replicas share through the heartbeat. */
export function summarizeProbes(view: ProbeState): ApiServerReport {
  const { servers, listed, spread, at } = view;
  // Servers of the same name count as one, unless they were reached at different addresses.
  const groups = [...Map.groupBy(servers, ({ name }) => name).values()].flatMap((group) => {
    const direct = group.filter(({ address }) => address !== null);
    return direct.length > 1 ? direct.map((each) => [each]) : [group];
  });
  const isProven = (group: readonly ProbedApiServer[]): boolean =>
    group.some((each) => at - each.provenAt < proofValidMs) && group.every((each) => each.blamed === null);
  const count = Math.max(listed.length, groups.length);
  const proven = groups.filter(isProven).length;
  const isSilent = (address: string): boolean =>
    !servers.some((each) => each.address === address && at - each.answeredAt < proofValidMs);
  return {
    count,
    proven,
    ...(proven < count && { unanswered: listed.filter(isSilent) }),
    uncalled: servers.flatMap((each) =>
      each.blamed === null ? [] : { name: addressOrNameOf(each), cause: each.blamed },
    ),
    clockSkewMs: spread?.skewMs ?? null,
    isViewStale: isLeaseWatchBehind(view, staleMs),
  };
}

/** Whether a direct read has shown a version that the watch has still not delivered after `forMs`. */
export function isLeaseWatchBehind({ awaited, at }: ProbeState, forMs = graceMs): boolean {
  return awaited !== null && at - awaited.since >= forMs;
}

/** Whether the `Date` headers disagree, so that further probes must show whether all clocks have jumped, or only one. */
export function hasUnconfirmedSkew({ servers, spread, at }: ProbeState): boolean {
  const recent = servers.filter(({ answeredAt }) => at - answeredAt < 2 * probeRoundIntervalMs);
  return spread === null && clockSkewOf(recent.map(({ offsetMs }) => offsetMs)) !== null;
}

/** Whether calls fail through one API server and work through another, so that further probes must confirm the cause. */
export const hasUnconfirmedFailure = (view: ProbeState): boolean =>
  view.servers.some(isSuspectedServer) && provenServers(view).length > 0;

/**
 * The name that all known API servers share, which then does not tell which one a connection has reached. Null if the names differ, or if
 * any server was reached at its own address.
 */
export function sharedServerName({ servers }: ProbeState): string | null {
  const name = servers[0]?.name ?? null;
  return servers.every((each) => each.name === name && each.address === null) ? name : null;
}
