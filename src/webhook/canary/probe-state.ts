/**
 * The state that a replica builds from probing the API servers, and the one pure function that updates it.
 *
 * Servers are tracked by connection and not by name, because some providers give all their API servers the same name. Two connections count
 * as one server unless their server names, clocks or probe results differ.
 */
import type { ResourceVersion } from '../../core/resource-version.ts';
import { enclosingInterval, intersect, type Interval } from '../../core/time.ts';
import type { CanaryCheckFailure } from './canary-outcome.ts';
import {
  failedProbesToBlameApiServer,
  isFailedWebhookCall,
  passedProbesToRuleOutHangingReplica,
  clockSkewOf,
  type CanaryProbeResult,
} from './canary-path.ts';
import { trackedApiServersMax } from './listed-servers.ts';

/** An API server's response to a webhook probe, or to a request for its name and time. Times are on the monotonic clock. */
export interface ApiServerProbeResponse extends Pick<
  CanaryProbeResult,
  'address' | 'name' | 'offsetMs' | 'outcome'
> {
  readonly kind: 'answer';
  readonly connection: number;
  readonly sentAt: number;
  readonly at: number;
}

/**
 * An event that updates the probe state: a probe response, a tick of the loop, or a direct read of a Lease that lockwarden renews. `shown`
 * is that Lease's resourceVersion in the watch, and `stored` is its resourceVersion in etcd.
 */
export type ProbeStateEvent =
  | ApiServerProbeResponse
  | {
      readonly kind: 'tick';
      readonly at: number;
      readonly listed: readonly string[];
      readonly shown: ResourceVersion;
    }
  | { readonly kind: 'read'; readonly at: number; readonly stored: ResourceVersion };

export interface ProbedApiServer extends Pick<ApiServerProbeResponse, 'address' | 'name' | 'outcome'> {
  /** The id of the probe connection to this API server. Null if that connection now leads to a different server. */
  readonly connection: number | null;
  readonly offsetMs: Interval;
  /** The API server's clock offset has stayed within `offsetMs` from `offsetSince` until its last response, at `answeredAt`. */
  readonly offsetSince: number;
  readonly answeredAt: number;
  readonly provenAt: number;
  /**
   * `proofs` counts the consecutive successful probes through this API server since any server began to fail. `workingSince` is the time of
   * this server's first successful probe after its own last failure.
   */
  readonly proofs: number;
  readonly workingSince: number;
  /** How many times this API server has failed to call the webhook since its last successful call. */
  readonly failures: number;
  /** Why this API server fails to call the webhook. Null until probes have confirmed that the fault lies with this server. */
  readonly blamed: CanaryCheckFailure['cause'] | null;
}

export interface ApiServerProbeState {
  readonly at: number;
  readonly listed: readonly string[];
  readonly servers: readonly ProbedApiServer[];
  /** The latest probe response that shows whether the webhook works at all. Failures that affect only one API server are skipped. */
  readonly latest: ApiServerProbeResponse | null;
  readonly provenAt: number;
  /**
   * The clock skew between API servers: the range that covers all their clock offsets, and bounds on the largest difference. Null while the
   * skew is within the tolerance for early takeovers.
   */
  readonly spread: { readonly offsetMs: Interval; readonly skewMs: Interval } | null;
  readonly shown: { readonly version: ResourceVersion; readonly since: number };
  /**
   * A resourceVersion of lockwarden's own Lease that a direct read has returned but the watch has not delivered yet, and since when. Null
   * if the watch is current.
   */
  readonly awaited: ApiServerProbeState['shown'] | null;
}

/**
 * LIMIT: the probe loop ticks at this interval, and three ticks make one probe round. A round is shorter than the three seconds in which a
 * suspension of lockwarden must take effect. The odd value puts probes at changing fractions of a second, which narrows the clock estimate
 * from `Date` headers that have only whole seconds.
 */
export const probeLoopIntervalMs = 937;
export const probeRoundIntervalMs = 3 * probeLoopIntervalMs;
/**
 * LIMIT: an API server that has not answered for twelve probe rounds is forgotten. By then 48 new connections have looked for it. With a
 * random load balancer and five servers, all 48 miss it only once in 45,000 times.
 */
const forgetMs = 12 * probeRoundIntervalMs;
/** LIMIT: the assumed drift between an API server's clock and the local one. NTP slews a clock by 500 ppm at most. */
const driftMax = 0.0005;

export const initialApiServerProbeState: ApiServerProbeState = {
  at: 0,
  listed: [],
  servers: [],
  latest: null,
  provenAt: -Infinity,
  spread: null,
  shown: { version: -1, since: 0 },
  awaited: null,
};

export function nextApiServerProbeState(
  before: ApiServerProbeState,
  sample: ProbeStateEvent,
): ApiServerProbeState {
  const { at } = sample;
  const view = { ...before, at };
  if (sample.kind === 'answer') return withSpread(afterAnswer(view, sample));
  const { shown, awaited } = view;
  if (sample.kind === 'read') {
    // Stop waiting for the watch to deliver a resourceVersion if a later read returns an older one. The Lease was deleted or etcd was
    // restored, so the awaited version will never arrive.
    const kept =
      awaited !== null && sample.stored >= awaited.version ? awaited : { version: sample.stored, since: at };
    return { ...view, awaited: sample.stored > shown.version ? kept : null };
  }
  const isKept = ({ address, answeredAt }: ProbedApiServer): boolean =>
    at - answeredAt < forgetMs && (address === null || sample.listed.includes(address));
  return withSpread({
    ...view,
    listed: sample.listed,
    servers: view.servers.filter(isKept),
    shown: sample.shown === shown.version ? shown : { version: sample.shown, since: at },
    awaited: sample.shown >= (awaited?.version ?? 0) ? null : awaited,
  });
}

export const isApiServerSuspectedOfFailing = ({ failures, blamed, connection }: ProbedApiServer): boolean =>
  failures > 0 && blamed === null && connection !== null;

export function apiServersReachingWebhook({ servers, at }: ApiServerProbeState): readonly ProbedApiServer[] {
  return servers.filter(
    ({ outcome, provenAt }) =>
      outcome === 'proven' && at - provenAt < probeRoundIntervalMs + probeLoopIntervalMs,
  );
}

function afterAnswer(view: ApiServerProbeState, answer: ApiServerProbeResponse): ApiServerProbeState {
  const { connection, address, name, outcome, sentAt } = answer;
  const others = apiServersReachingWebhook(view).filter((each) => each.connection !== connection);
  const known = view.servers.find(
    (each) => each.connection === connection && (name === null || address !== null || each.name === name),
  );
  const server = afterOutcome(afterClock(known, answer), answer, others);
  const raisesSuspicion = server?.failures === 1 && !view.servers.some(isApiServerSuspectedOfFailing);
  const servers = view.servers
    .map((each) =>
      each.connection === connection
        ? ((each === known ? server : null) ?? { ...each, connection: null })
        : each,
    )
    .concat(known === undefined ? (server ?? []) : [])
    .map((each) => (raisesSuspicion ? { ...each, proofs: 0 } : each));
  const concernsOneServer = others.some(
    (each) => each.name !== name || each.address !== address || view.servers.some((it) => it.failures > 0),
  );
  const isLatest =
    outcome === 'proven' || (outcome !== 'met' && sentAt > view.provenAt && !concernsOneServer);
  return {
    ...view,
    servers: merged(servers).slice(0, trackedApiServersMax),
    latest: isLatest ? answer : view.latest,
    provenAt: outcome === 'proven' ? Math.max(view.provenAt, sentAt) : view.provenAt,
  };
}

function afterClock(
  known: ProbedApiServer | undefined,
  answer: ApiServerProbeResponse,
): ProbedApiServer | undefined {
  const { connection, address, name, offsetMs, outcome, at } = answer;
  if (offsetMs === null || name === null) return known;
  const untried = { provenAt: -Infinity, proofs: 0, workingSince: Infinity, failures: 0, blamed: null };
  const server = known ?? { connection, address, name, outcome, ...untried };
  // If a `Date` header contradicts this API server's earlier ones, a clock has jumped, so the estimate of its clock offset starts afresh.
  return (known && narrowed(known, offsetMs, at)) ?? { ...server, offsetMs, offsetSince: at, answeredAt: at };
}

function narrowed(server: ProbedApiServer, sample: Interval, at: number): ProbedApiServer | null {
  const driftMs = driftMax * Math.abs(at - server.answeredAt);
  const offsetMs = intersect(
    { min: server.offsetMs.min - driftMs, max: server.offsetMs.max + driftMs },
    sample,
  );
  return offsetMs && { ...server, offsetMs, answeredAt: Math.max(at, server.answeredAt) };
}

function afterOutcome(
  server: ProbedApiServer | undefined,
  { outcome, sentAt, at }: ApiServerProbeResponse,
  others: readonly ProbedApiServer[],
): ProbedApiServer | undefined {
  if (server === undefined || outcome === 'met') return server;
  if (outcome === 'proven') {
    const run = { proofs: server.proofs + 1, workingSince: Math.min(server.workingSince, at) };
    return { ...server, ...run, outcome, provenAt: sentAt, failures: 0, blamed: null };
  }
  if (!isFailedWebhookCall(outcome)) return { ...server, outcome };
  const failures = server.failures + 1;
  // Another API server counts as working only if its successes began before this failed probe was sent. Later successes may only show that
  // a general outage has ended.
  const othersWork = others.some(
    (each) => each.proofs >= passedProbesToRuleOutHangingReplica && each.workingSince < sentAt,
  );
  const blamed =
    server.blamed !== null || (failures >= failedProbesToBlameApiServer && othersWork) ? outcome.cause : null;
  return { ...server, outcome, proofs: 0, workingSince: Infinity, failures, blamed };
}

/**
 * Merges the connections that lead to the same API server. It keeps the connection to the server's own address, or else the oldest. A
 * failing connection is never replaced by a working one.
 */
function merged(servers: readonly ProbedApiServer[]): readonly ProbedApiServer[] {
  const rank = ({ address, connection }: ProbedApiServer): number =>
    Number(address === null) + Number(connection === null);
  const kept: ProbedApiServer[] = [];
  for (const server of servers.toSorted((a, b) => rank(a) - rank(b))) {
    const twin = kept.find((each) => server.address === null && isTwin(each, server));
    if (twin === undefined) kept.push(server);
    else {
      const { outcome, provenAt } = server.provenAt > twin.provenAt ? server : twin;
      kept[kept.indexOf(twin)] = {
        ...(narrowed(twin, server.offsetMs, server.answeredAt) ?? twin),
        outcome,
        provenAt,
      };
    }
  }
  return kept;
}

function isTwin(kept: ProbedApiServer, other: ProbedApiServer): boolean {
  if (kept.name !== other.name) return false;
  // An API server that fails to call the webhook stays in the probe state after its connection is lost, until a new connection to a server
  // of that name has a probe result of its own.
  if (other.connection === null)
    return other.blamed === null || kept.blamed !== null || kept.outcome === 'proven';
  return clockSkewOf([kept.offsetMs, other.offsetMs]) === null && kept.failures > 0 === other.failures > 0;
}

function withSpread(view: ApiServerProbeState): ApiServerProbeState {
  // Responses from before the latest clock jump can confirm a known skew, but cannot establish a new one. The clocks of all API servers may
  // have jumped together since then.
  const lastStepAt = Math.max(...view.servers.map(({ offsetSince }) => offsetSince));
  const validFrom = view.spread === null ? lastStepAt + probeLoopIntervalMs / 2 : -Infinity;
  const offsets = view.servers.filter((each) => each.answeredAt > validFrom).map((each) => each.offsetMs);
  const skewMs = clockSkewOf(offsets);
  return { ...view, spread: skewMs && { offsetMs: offsets.reduce(enclosingInterval), skewMs } };
}
