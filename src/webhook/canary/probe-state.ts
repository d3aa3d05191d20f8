/**
 * What a replica has learned from its probes (`prober.ts`), and the pure function that updates it. Times are on the monotonic clock.
 *
 * Servers are tracked by connection, because some providers give all their API servers the same name. Two connections count as one server
 * unless their names, clocks or results differ.
 */
import type { ResourceVersion } from '../../core/memory/resource-version.ts';
import { enclosingInterval, intersect, type Interval } from '../../core/time/time.ts';
import type { CanaryCheckFailure } from './canary-outcome.ts';
import {
  failuresToBlame,
  isFailedWebhookCall,
  proofsToBlameOther,
  clockSkewOf,
  type CanaryProbeResult,
} from './probe-connection.ts';
import { trackedApiServersMax } from './listed-servers.ts';

/** The response to a probe, or to a request for the server's name and time. */
export interface ProbeResponse extends Pick<CanaryProbeResult, 'address' | 'name' | 'offsetMs' | 'outcome'> {
  readonly kind: 'answer';
  readonly connection: number;
  readonly sentAt: number;
  readonly at: number;
}

/**
 * An input of `nextProbeState`: a response, a tick of the probe loop, or a direct read. `shown` and `stored` are the resourceVersion of a
 * Lease that lockwarden renews: in the watch, and in etcd.
 */
export type ProbeStateEvent =
  | ProbeResponse
  | {
      readonly kind: 'tick';
      readonly at: number;
      readonly listed: readonly string[];
      readonly shown: ResourceVersion;
    }
  | { readonly kind: 'read'; readonly at: number; readonly stored: ResourceVersion };

/** What the probes have shown about one API server. */
export interface ProbedApiServer extends Pick<ProbeResponse, 'address' | 'name' | 'outcome'> {
  /** The number of the connection to this server. Null if it now leads to a different one. */
  readonly connection: number | null;
  readonly offsetMs: Interval;
  /** The offset has stayed within `offsetMs` from `offsetSince` until `answeredAt`. */
  readonly offsetSince: number;
  readonly answeredAt: number;
  readonly provenAt: number;
  /**
   * `proofs` counts this server's successes in a row since any server began to fail. `workingSince` is its first success after its own last
   * failure.
   */
  readonly proofs: number;
  readonly workingSince: number;
  /** Failed calls of the webhook since the last successful one. */
  readonly failures: number;
  /** Why this server does not call the webhook. Null until probes have confirmed that the fault lies with it. */
  readonly blamed: CanaryCheckFailure['cause'] | null;
}

export interface ProbeState {
  readonly at: number;
  readonly listed: readonly string[];
  readonly servers: readonly ProbedApiServer[];
  /** The latest response that shows whether the webhook works at all. Failures of only one API server are skipped. */
  readonly latest: ProbeResponse | null;
  readonly provenAt: number;
  /** The range of all clock offsets, and bounds on the largest difference. Null while that is within the tolerance. */
  readonly spread: { readonly offsetMs: Interval; readonly skewMs: Interval } | null;
  /** The resource version of lockwarden's own Lease in the watch, and since when the watch has shown it. */
  readonly shown: { readonly version: ResourceVersion; readonly since: number };
  /** A version that a direct read has returned but the watch has not delivered. Null if the watch is current. */
  readonly awaited: ProbeState['shown'] | null;
}

/**
 * LIMIT: a round is shorter than the three seconds in which a suspension must take effect. The odd value puts probes at changing fractions
 * of a second, which narrows the clock estimate from `Date` headers that have only whole seconds.
 */
export const probeLoopIntervalMs = 937;
export const probeRoundIntervalMs = 3 * probeLoopIntervalMs;
/**
 * LIMIT: by then 48 new connections have looked for a silent server. With a random load balancer and five servers, all miss it only once in
 * 45,000 times.
 */
const forgetMs = 12 * probeRoundIntervalMs;
/** LIMIT: NTP slews a clock by 500 ppm at most. */
const driftMax = 0.0005;
/** LIMIT: the allowance for drift lowers the bound on a skew by this in a minute. That alone must not end the report of a skew. */
const skewSlackMs = 60;

export const initialProbeState: ProbeState = {
  at: 0,
  listed: [],
  servers: [],
  latest: null,
  provenAt: -Infinity,
  spread: null,
  shown: { version: -1, since: 0 },
  awaited: null,
};

export function nextProbeState(before: ProbeState, sample: ProbeStateEvent): ProbeState {
  const { at } = sample;
  const view = { ...before, at };
  if (sample.kind === 'answer') return withSpread(afterAnswer(view, sample));
  const { shown, awaited } = view;
  if (sample.kind === 'read') {
    // If a later read returns an older version, the Lease was deleted or etcd was restored, and the awaited version will never arrive.
    const mayStillArrive = awaited !== null && sample.stored >= awaited.version;
    const kept = mayStillArrive ? awaited : { version: sample.stored, since: at };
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

/** Whether calls of the webhook fail through a server that is still connected and not yet blamed. */
export const isSuspectedServer = ({ failures, blamed, connection }: ProbedApiServer): boolean =>
  failures > 0 && blamed === null && connection !== null;

/** The servers whose latest probe succeeded, within about the last round. */
export function provenServers({ servers, at }: ProbeState): readonly ProbedApiServer[] {
  return servers.filter(
    ({ outcome, provenAt }) =>
      outcome === 'proven' && at - provenAt < probeRoundIntervalMs + probeLoopIntervalMs,
  );
}

function afterAnswer(view: ProbeState, answer: ProbeResponse): ProbeState {
  const { connection, address, name, outcome, sentAt } = answer;
  const others = provenServers(view).filter((each) => each.connection !== connection);
  // A connection through a load balancer may now lead to another server, which shows in a different name.
  const mustMatchName = name !== null && address === null;
  const known = view.servers.find(
    (each) => each.connection === connection && (!mustMatchName || each.name === name),
  );
  const server = afterOutcome(afterClock(known, answer), answer, others);
  const raisesSuspicion = server?.failures === 1 && !view.servers.some(isSuspectedServer);
  const updated = (each: ProbedApiServer): ProbedApiServer => {
    if (each.connection !== connection) return each;
    const hasAnswered = each === known && server !== undefined;
    return hasAnswered ? server : { ...each, connection: null };
  };
  const added = known === undefined && server !== undefined ? [server] : [];
  const servers = [...view.servers.map(updated), ...added].map((each) =>
    raisesSuspicion ? { ...each, proofs: 0 } : each,
  );
  const isAnyFailing = view.servers.some(({ failures }) => failures > 0);
  const concernsOneServer = others.some(
    (each) => each.name !== name || each.address !== address || isAnyFailing,
  );
  const isGeneralFailure = typeof outcome === 'object' && sentAt > view.provenAt && !concernsOneServer;
  const isLatest = outcome === 'proven' || isGeneralFailure;
  return {
    ...view,
    servers: withoutDuplicates(servers).slice(0, trackedApiServersMax),
    latest: isLatest ? answer : view.latest,
    provenAt: outcome === 'proven' ? Math.max(view.provenAt, sentAt) : view.provenAt,
  };
}

/** Updates the estimate of a server's clock from a response, and creates the server if it is new. */
function afterClock(known: ProbedApiServer | undefined, answer: ProbeResponse): ProbedApiServer | undefined {
  const { connection, address, name, offsetMs, outcome, at } = answer;
  if (offsetMs === null || name === null) return known;
  const untried = { provenAt: -Infinity, proofs: 0, workingSince: Infinity, failures: 0, blamed: null };
  const server = known ?? { connection, address, name, outcome, ...untried };
  // If a `Date` header contradicts the earlier ones, a clock has jumped, so the estimate starts afresh.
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

/** Counts a success or failure for a server, and blames it if it keeps failing while another works. */
function afterOutcome(
  server: ProbedApiServer | undefined,
  { outcome, sentAt, at }: ProbeResponse,
  others: readonly ProbedApiServer[],
): ProbedApiServer | undefined {
  if (server === undefined || outcome === 'met') return server;
  if (outcome === 'proven') {
    const run = { proofs: server.proofs + 1, workingSince: Math.min(server.workingSince, at) };
    return { ...server, ...run, outcome, provenAt: sentAt, failures: 0, blamed: null };
  }
  if (!isFailedWebhookCall(outcome)) return { ...server, outcome };
  const failures = server.failures + 1;
  // The other server's successes must have begun before this probe was sent. Later ones may only show that a general outage has ended.
  const othersWork = others.some((each) => each.proofs >= proofsToBlameOther && each.workingSince < sentAt);
  const isAtFault = server.blamed !== null || (failures >= failuresToBlame && othersWork);
  const blamed = isAtFault ? outcome.cause : null;
  return { ...server, outcome, proofs: 0, workingSince: Infinity, failures, blamed };
}

/**
 * Of several connections to one server, keeps that to its own address, or else the oldest. A failing connection is never replaced by a
 * working one.
 */
function withoutDuplicates(servers: readonly ProbedApiServer[]): readonly ProbedApiServer[] {
  const rank = ({ address, connection }: ProbedApiServer): number =>
    Number(address === null) + Number(connection === null);
  const kept: ProbedApiServer[] = [];
  for (const server of servers.toSorted((a, b) => rank(a) - rank(b))) {
    const same = kept.find((each) => server.address === null && isSameServer(each, server));
    if (same === undefined) kept.push(server);
    else {
      const { outcome, provenAt } = server.provenAt > same.provenAt ? server : same;
      kept[kept.indexOf(same)] = {
        ...(narrowed(same, server.offsetMs, server.answeredAt) ?? same),
        outcome,
        provenAt,
      };
    }
  }
  return kept;
}

function isSameServer(kept: ProbedApiServer, other: ProbedApiServer): boolean {
  if (kept.name !== other.name) return false;
  // A blamed server stays after its connection is lost, until a new connection to that name has a result of its own.
  if (other.connection === null)
    return other.blamed === null || kept.blamed !== null || kept.outcome === 'proven';
  const clocksAgree = clockSkewOf([kept.offsetMs, other.offsetMs]) === null;
  const isKeptFailing = kept.failures > 0;
  const isOtherFailing = other.failures > 0;
  return clocksAgree && isKeptFailing === isOtherFailing;
}

/** Works out whether the clocks of the API servers differ, and by how much. */
function withSpread(view: ProbeState): ProbeState {
  // Responses from before the latest clock jump can confirm a skew, but not establish one: all clocks may have jumped together.
  const lastStepAt = Math.max(...view.servers.map(({ offsetSince }) => offsetSince));
  const validFrom = view.spread === null ? lastStepAt + probeLoopIntervalMs / 2 : -Infinity;
  const offsets = view.servers.filter((each) => each.answeredAt > validFrom).map((each) => each.offsetMs);
  const skewMs = clockSkewOf(offsets, view.spread === null ? 0 : skewSlackMs);
  return { ...view, spread: skewMs && { offsetMs: offsets.reduce(enclosingInterval), skewMs } };
}
