/**
 * A replica's view of its API servers, and the one function that changes it. Pure.
 *
 * The view lists connections and not names, because some providers give all their API servers one name. Two connections count as one
 * server unless their names, their clocks or their outcomes differ.
 */
import type { ResourceVersion } from '../../../core/resource-version.ts';
import { enclosingInterval, intersect, type Interval } from '../../../core/time.ts';
import type { CanaryCheckFailure } from '../../../stored/canary-outcome.ts';
import {
  failedProbesToBlameApiServer,
  isFailedWebhookCall,
  passedProbesToRuleOutReplica,
  clockSkewOf,
  type CanaryProbeResult,
} from '../../probe/canary-path.ts';
import { trackedApiServersMax } from './listed-servers.ts';

/** An API server's answer to a canary attempt, or to a request for its name and time. All times are on the monotonic clock. */
export interface ApiServerProbeResponse extends Pick<
  CanaryProbeResult,
  'address' | 'name' | 'offsetMs' | 'outcome'
> {
  readonly kind: 'answer';
  readonly connection: number;
  readonly sentAt: number;
  readonly at: number;
}

/** An input that changes the view. `shown` and `stored` are versions of a Lease that lockwarden renews: in the watch, and in etcd. */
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
  /** The connection to this API server. Null if that now leads to another server. */
  readonly connection: number | null;
  readonly offsetMs: Interval;
  /** The server's clock has had `offsetMs` from `offsetSince` until its last answer, at `answeredAt`. */
  readonly offsetSince: number;
  readonly answeredAt: number;
  readonly provenAt: number;
  /**
   * `proofs` counts the server's successful probes in a row since any server began to fail. `workingSince` is the first one after its last
   * failure.
   */
  readonly proofs: number;
  readonly workingSince: number;
  /** How often the server has failed to call the webhook since it last succeeded. */
  readonly failures: number;
  /** Why the server does not call the webhook, once that is confirmed. */
  readonly blamed: CanaryCheckFailure['cause'] | null;
}

export interface ApiServerProbeState {
  readonly at: number;
  readonly listed: readonly string[];
  readonly servers: readonly ProbedApiServer[];
  /** The latest probe, apart from failures that concern only one API server. */
  readonly latest: ApiServerProbeResponse | null;
  readonly provenAt: number;
  /** The offsets of all clocks and their difference, while that exceeds the tolerance. */
  readonly spread: { readonly offsetMs: Interval; readonly skewMs: Interval } | null;
  readonly shown: { readonly version: ResourceVersion; readonly since: number };
  /** A stored version that the watch has not shown yet. */
  readonly awaited: ApiServerProbeState['shown'] | null;
}

/**
 * LIMIT: a suspension must take effect within three seconds, so a round of three ticks is shorter. `Date` headers have whole seconds, so
 * probes at changing fractions of a second narrow the estimate of a server's clock.
 */
export const probeLoopIntervalMs = 937;
export const probeRoundIntervalMs = 3 * probeLoopIntervalMs;
/** LIMIT: 48 new connections look for a lost server. A load balancer that chooses at random among five misses it once in 45,000 times. */
const forgetMs = 12 * probeRoundIntervalMs;
/** LIMIT: NTP slews a clock by 500 ppm at most. */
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
    // Stop waiting for a version if a read shows an older one: the Lease was deleted, or etcd was restored, so the watch will never show
    // it.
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

/** The servers that have called the webhook in the last round. */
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
  // A date that contradicts the earlier ones means that a clock has stepped.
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
  // Successful probes that began after this one was sent may show only that an outage has ended.
  const othersWork = others.some(
    (each) => each.proofs >= passedProbesToRuleOutReplica && each.workingSince < sentAt,
  );
  const blamed =
    server.blamed !== null || (failures >= failedProbesToBlameApiServer && othersWork) ? outcome.cause : null;
  return { ...server, outcome, proofs: 0, workingSince: Infinity, failures, blamed };
}

/** Keeps one connection to each server: the one to its own address, or else the oldest. A failing one is never replaced by a working one. */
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
  // A server whose connection was lost counts as failing until the new connection has its own result.
  if (other.connection === null)
    return other.blamed === null || kept.blamed !== null || kept.outcome === 'proven';
  return clockSkewOf([kept.offsetMs, other.offsetMs]) === null && kept.failures > 0 === other.failures > 0;
}

function withSpread(view: ApiServerProbeState): ApiServerProbeState {
  // All clocks may have stepped since an older answer. So such an answer can confirm a known difference, but cannot show a new one.
  const lastStepAt = Math.max(...view.servers.map(({ offsetSince }) => offsetSince));
  const validFrom = view.spread === null ? lastStepAt + probeLoopIntervalMs / 2 : -Infinity;
  const offsets = view.servers.filter((each) => each.answeredAt > validFrom).map((each) => each.offsetMs);
  const skewMs = clockSkewOf(offsets);
  return { ...view, spread: skewMs && { offsetMs: offsets.reduce(enclosingInterval), skewMs } };
}
