/**
 * Probes each API server, by trying to steal the canary Lease in a dry run (docs/development/decisions/0008-canary.md). That shows whether
 * the server calls the webhook, and what its clock says. The same loop checks whether this replica's Lease watch is behind. Each response
 * is processed as it arrives, so a slow server cannot delay the heartbeat, the Lease that says that the webhook works.
 */
import { credentialsRejected, KubeError } from '../../kube-client/errors.ts';
import type { Endpoints } from '../../kube-client/objects.ts';
import { Loop } from '../../runtime/loop.ts';
import type { SingleObjectWatch } from '../../kube-client/single-object-watch.ts';
import { reconnectReason } from '../../kube-client/watch.ts';
import type { HeartbeatRenewer } from '../heartbeat/heartbeat.ts';
import { heartbeatLeaseName } from '../heartbeat/heartbeat-record.ts';
import { worseServerReport, type ApiServerReport } from '../heartbeat/server-report.ts';
import { isWebhookFault, reachByOutcome } from './canary-outcome.ts';
import {
  ProbeConnection,
  isFailedWebhookCall,
  proofsToBlameOther,
  type CanaryProbeResult,
} from './probe-connection.ts';
import { CachedCanaryLease } from './cached-canary.ts';
import { ownElectionLeaseName } from '../replica/names.ts';
import type { CommonDependencyKeys, PickDependencies } from '../replica/context.ts';
import type { WebhookWriter } from '../replica/webhook-writer.ts';
import { ProbeResultReporter } from './result-reporter.ts';
import {
  sharedServerName,
  isLeaseWatchBehind,
  hasUnconfirmedFailure,
  hasUnconfirmedSkew,
  addressOrNameOf,
  proofValidMs,
  summarizeProbes,
} from './findings.ts';
import { apiServerAddressesOf, watchApiServerEndpoints } from './listed-servers.ts';
import {
  initialProbeState,
  nextProbeState,
  probeRoundIntervalMs,
  probeLoopIntervalMs,
  provenServers,
  type ProbeResponse,
  type ProbeStateEvent,
} from './probe-state.ts';

interface Options extends PickDependencies<
  | CommonDependencyKeys
  | 'controls'
  | 'failures'
  | 'memories'
  | 'metrics'
  | 'reachability'
  | 'readiness'
  | 'serverTime'
  | 'sync',
  'canaryFailsOpen' | 'election' | 'namespace' | 'standIn'
> {
  /** The secret by which this replica recognises its own probes. */
  readonly probeMark?: string;
  readonly webhookWriter: Pick<WebhookWriter, 'recheck' | 'registered' | 'isWithdrawn'>;
  readonly heartbeat: Pick<
    HeartbeatRenewer,
    'proven' | 'failed' | 'setOwnReport' | 'isInDoubt' | 'report'
  > | null;
}

/**
 * LIMIT: new connections that look for API servers behind a load balancer, in each of the first rounds and while a known server is missing.
 */
const fullSearch = { connections: 4, firstRounds: 3 };
/**
 * LIMIT: a search opens two connections, because with one, a round-robin load balancer could send each replica to the same server every
 * time.
 */
const regularSearch = { connections: 2, everyRounds: 5, everyRoundsWithOneName: 10 };
/**
 * LIMIT: if the watch shows no renewal of lockwarden's own Lease for this long, one is two seconds overdue, and the Lease is read directly.
 */
const quietMs = probeRoundIntervalMs + 2 * probeLoopIntervalMs;
/**
 * LIMIT: reconnecting costs two requests for each watch. The gap doubles if it does not help, because all API servers may be in trouble.
 */
const moveGapMs = { first: 10_000, max: 80_000 };
/**
 * LIMIT: while the Lease watch is behind, the first reconnections come in every round, because the load balancer may lead straight back to
 * the server that lags.
 */
const quickMoves = 6;

/** Runs the probes of a replica, and passes their results on to the heartbeat, the clock estimate and the watches. */
export class ApiServerProber {
  readonly #options: Options;
  readonly #canary: CachedCanaryLease;
  readonly #reporter: ProbeResultReporter;
  readonly #endpoints: SingleObjectWatch<Endpoints>;
  readonly #loop: Loop;
  readonly #stopping = new AbortController();
  readonly #connections = new Map<number, ProbeConnection>();
  readonly #busy = new Map<ProbeConnection, Promise<void>>();
  #view = initialProbeState;
  #opened = 0;
  #ticks = 0;
  #isRegistered = false;
  #isSynced = false;
  #readAt = -Infinity;
  /** Since when probes have succeeded, on the monotonic clock. Infinity after a failed probe. */
  #provenSince = Infinity;
  #lastMove = { at: -Infinity, gapMs: 0, count: 0 };

  constructor(options: Options) {
    this.#options = options;
    this.#canary = new CachedCanaryLease(options);
    this.#reporter = new ProbeResultReporter(options);
    this.#endpoints = watchApiServerEndpoints(options);
    const check = () => Promise.resolve(this.#tick());
    const onError = (error: unknown) => options.logger.error({ err: error }, 'API servers not surveyed');
    this.#loop = new Loop({ check, onError, sleep: options.sleep });
  }

  /** The report on the API servers: this replica's own or another replica's, whichever is worse. */
  get servers(): ApiServerReport | null {
    return worseServerReport(this.#ownReport, this.#options.heartbeat?.report ?? null);
  }

  get addresses(): readonly string[] {
    return this.#view.servers.flatMap(({ address }) => address ?? []);
  }

  /**
   * Whether the API servers call the webhook. True if a recent probe succeeded and no server is known to fail. Null if no recent probe was
   * conclusive.
   */
  get isProven(): boolean | null {
    const outcome = this.#view.latest?.outcome;
    const hasUncalledServer = (this.servers?.uncalled.length ?? 0) > 0;
    const hasLatestFailed = typeof outcome === 'object' && isWebhookFault(outcome);
    if (hasUncalledServer || hasLatestFailed) return false;
    // If this process was paused, its last probe may be very old.
    const isRecent = this.#options.clock.monotonicMs() - this.#view.provenAt < proofValidMs;
    return outcome === 'proven' && isRecent ? true : null;
  }

  /** Starts the probe loop. Until the webhook is registered, the loop only asks the API servers for their time. */
  start(): void {
    void this.#options.sync.done.then(() => (this.#isSynced = true));
    void this.#options.webhookWriter.registered.then(() => {
      if (this.#stopping.signal.aborted) return;
      this.#isRegistered = true;
      this.#ticks = 0;
      this.#endpoints.start();
      this.#loop.wake();
    });
    this.#loop.start();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([this.#loop.stop(), this.#endpoints.stop(), ...this.#busy.values()]);
    for (const connection of this.#connections.values()) connection.close();
  }

  /** This replica's own report. Null while no server is proven to call the webhook; the heartbeat then expires by itself. */
  get #ownReport(): ApiServerReport | null {
    const { at, provenAt, servers } = this.#view;
    return at - provenAt < proofValidMs && servers.length > 0 ? summarizeProbes(this.#view) : null;
  }

  #tick(): number {
    const { config, memories, clock, heartbeat } = this.#options;
    const at = clock.monotonicMs();
    const ownLease = config.standIn ? heartbeatLeaseName : ownElectionLeaseName;
    const shown =
      memories.shown({ kind: 'Lease', namespace: config.namespace, name: ownLease }, at)?.state.version ?? 0;
    const listedBefore = this.#view.listed;
    this.#apply({ kind: 'tick', at, listed: apiServerAddressesOf(this.#endpoints.object), shown });
    this.#closeUnused();
    const { outcome, at: answeredAt = 0 } = this.#view.latest ?? {};
    const failure = typeof outcome === 'object' ? outcome : null;
    if (at < answeredAt + (failure?.retryAfterMs ?? 0)) return probeLoopIntervalMs;
    const round = (this.#ticks * probeLoopIntervalMs) / probeRoundIntervalMs;
    const beginsRound = Number.isInteger(round);
    this.#ticks += 1;
    // No extra probes follow throttling, a server error or a timeout, so that a struggling API server gets no more than a healthy one.
    const wantsExtraProbe = failure === null ? heartbeat?.isInDoubt : failure.retryAfterMs === undefined;
    if (beginsRound || hasUnconfirmedFailure(this.#view) || hasUnconfirmedSkew(this.#view)) this.#probeAll();
    else if (wantsExtraProbe === true && summarizeProbes(this.#view).uncalled.length === 0)
      this.#probe(this.#open());
    if (!this.#isRegistered) return probeLoopIntervalMs;
    this.#lookForServers(round, listedBefore);
    const renewsOwnLease = config.standIn || config.election !== null;
    if (this.#isSynced && renewsOwnLease) this.#checkWatch(ownLease);
    return probeLoopIntervalMs;
  }

  #closeUnused(): void {
    for (const [id, connection] of this.#connections) {
      if (this.#busy.has(connection) || this.#leadsToKnownServer(id)) continue;
      this.#connections.delete(id);
      connection.close();
    }
  }

  /** Probes every known API server. A connection stays open after a failed probe, so that the next one reaches the same server. */
  #probeAll(): void {
    const { servers } = this.#view;
    const hasOneName = sharedServerName(this.#view) !== null;
    if (hasOneName || provenServers(this.#view).length === 0) this.#probe(this.#open());
    if (hasOneName && servers.length === 1) return;
    for (const { connection } of servers) if (connection !== null) this.#probe(connection);
  }

  /** Opens connections to find API servers that are not known yet. `round` is a whole number only at the first tick of a round. */
  #lookForServers(round: number, listedBefore: readonly string[]): void {
    const view = this.#view;
    const { everyRounds, everyRoundsWithOneName } = regularSearch;
    const isDue = round % (sharedServerName(view) === null ? everyRounds : everyRoundsWithOneName) === 0;
    for (const address of view.listed.filter((each) => isDue || !listedBefore.includes(each)))
      if (!view.servers.some((each) => each.address === address)) this.#identifyAndProbe(this.#open(address));
    // While no known server passes its probe, more connections would only add to their load.
    if (!Number.isInteger(round) || (round > 0 && provenServers(view).length === 0)) return;
    const { count = 0, clockSkewMs = null } = this.#options.heartbeat?.report ?? {};
    const isMissing =
      view.servers.some(({ connection }) => connection === null) ||
      count > summarizeProbes(view).count ||
      (clockSkewMs !== null && view.spread === null);
    const needsFullSearch = isMissing || round < fullSearch.firstRounds;
    if (!needsFullSearch && !isDue) return;
    const { connections } = needsFullSearch ? fullSearch : regularSearch;
    for (let opened = 0; opened < connections; opened += 1) this.#identifyAndProbe(this.#open());
  }

  /**
   * Checks that the Lease watch keeps up, and reconnects the watches if it does not. The watch must deliver the renewals of lockwarden's
   * own Lease. Bookmarks prove nothing, because an API server that has lost etcd still sends them.
   */
  #checkWatch(name: string): void {
    const { at, shown } = this.#view;
    if (isLeaseWatchBehind(this.#view)) this.#moveWatches('the watch of Leases is behind what is stored');
    const quietSince = Math.max(shown.since, this.#readAt - probeLoopIntervalMs / 2);
    if (at - quietSince < quietMs - 1) return;
    this.#readAt = at;
    this.#runIfIdle(this.#open(), async (connection) => {
      const stored = await connection.versionOf(name).catch((error: unknown) => {
        this.#options.logger.error({ err: error }, 'watches not checked');
        return null;
      });
      if (stored !== null) this.#apply({ kind: 'read', at: this.#options.clock.monotonicMs(), stored });
    });
  }

  #identifyAndProbe(id: number): void {
    this.#runIfIdle(id, async (connection) => {
      this.#handleResult(id, await connection.meet());
      if (this.#isRegistered && this.#leadsToKnownServer(id)) await this.#probeOn(id, connection);
    });
  }

  #probe(id: number): void {
    if (this.#isRegistered) this.#runIfIdle(id, (connection) => this.#probeOn(id, connection));
    else this.#identifyAndProbe(id);
  }

  /**
   * Probes over one connection. While another server is failing, the first working one is probed without a pause, to show that the webhook
   * is not at fault.
   */
  async #probeOn(id: number, connection: ProbeConnection): Promise<void> {
    for (let probes = 0; probes < proofsToBlameOther; probes += 1) {
      const attempt = this.#canary.attempt({
        asksSuspension: this.#options.controls.suspension === null,
        mayRenew: this.#view.spread === null || this.isProven !== true,
      });
      this.#handleResult(id, await connection.probe(attempt, sharedServerName(this.#view)));
      const [first] = provenServers(this.#view);
      const needsMoreProofs = first?.connection === id && first.proofs < proofsToBlameOther;
      if (!hasUnconfirmedFailure(this.#view) || !needsMoreProofs) return;
    }
  }

  /** Passes a probe's result to everything that depends on it. */
  #handleResult(connection: number, probed: CanaryProbeResult): void {
    this.#stopping.signal.throwIfAborted();
    const { serverTime, controls, failures, heartbeat, webhookWriter } = this.#options;
    const { outcome, offsetMs, date, sentAt, at } = probed;
    const before = this.#view.servers.find((each) => each.connection === connection)?.outcome;
    const answer: ProbeResponse = { ...probed, kind: 'answer', connection };
    this.#apply(answer);
    const isTimeKnown = !hasUnconfirmedSkew(this.#view);
    if (date !== null && isTimeKnown) serverTime.sampled(date);
    if (outcome === 'met') return;
    this.#recordReachability(outcome, at - sentAt);
    // A watch on a hanging connection looks healthy for minutes, so probes reveal an outage sooner.
    if (date !== null) failures.worked('PolicyWatch');
    else if (at - this.#view.provenAt > proofValidMs) failures.failed('PolicyWatch', whyUnanswered(outcome));
    failures.overhear(probed.failures ?? []);
    heartbeat?.setOwnReport(this.#ownReport);
    if (outcome === 'proven') {
      this.#provenSince = Math.min(this.#provenSince, at);
      if (probed.isUnsuspended === true) controls.seenNotSuspendedAt = at;
      if (offsetMs !== null && isTimeKnown) heartbeat?.proven({ sentAt, serverAt: sentAt + offsetMs.min });
      return;
    }
    const isGeneralFailure = this.#view.latest === answer;
    if (isGeneralFailure) this.#provenSince = Infinity;
    if (isFailedWebhookCall(outcome)) heartbeat?.failed(sentAt);
    if (isGeneralFailure && ['allowed', 'untrusted', 'withdrawn'].includes(outcome.cause))
      webhookWriter.recheck();
    // Each watch has its own connection, so any of them may lead to the hanging server.
    const othersWork = this.#provenSince < sentAt && this.#view.provenAt > sentAt;
    const wasStalled = typeof before === 'object' && before.isStalled === true;
    if (outcome.isStalled === true && othersWork && !wasStalled)
      this.#moveWatches(`the API server ${addressOrNameOf(answer)} does not answer`);
  }

  #recordReachability(outcome: Exclude<CanaryProbeResult['outcome'], 'met'>, tookMs: number): void {
    const reach = reachByOutcome[outcome === 'proven' ? outcome : outcome.cause];
    if (reach !== null) this.#options.reachability[reach](tookMs);
  }

  #apply(sample: ProbeStateEvent): void {
    this.#view = nextProbeState(this.#view, sample);
    this.#options.memories.setClockSpread(this.#view.spread?.offsetMs ?? null);
    this.#reporter.show(this.#view, sample.kind === 'answer' ? sample : undefined);
  }

  /** Reconnects all watches, so that they may reach another API server. Does nothing if the last move was too recent. */
  #moveWatches(reason: string): void {
    const { client, metrics, logger } = this.#options;
    const { at, servers } = this.#view;
    const last = this.#lastMove;
    if (at - last.at < last.gapMs) return;
    const continuesSeries = at - last.at < 2 * last.gapMs + moveGapMs.first;
    const count = continuesSeries ? last.count + 1 : 1;
    const isQuick = isLeaseWatchBehind(this.#view) && servers.length > 1 && count <= quickMoves;
    const gapMs = Math.min(Math.max(count > 1 ? 2 * last.gapMs : 0, moveGapMs.first), moveGapMs.max);
    this.#lastMove = { at, gapMs: isQuick ? probeRoundIntervalMs - 1 : gapMs, count };
    metrics.watch.moves.inc();
    logger.warn({ reason }, 'watches moved to new connections');
    // The error is a `timeout` only if the watch is behind, because the replica then distrusts its watched locks until the watch is back.
    client.reconnect?.(
      new KubeError(isLeaseWatchBehind(this.#view) ? 'timeout' : 'unreachable', reason, {
        reason: reconnectReason,
      }),
    );
  }

  #open(address: string | null = null): number {
    const { client, clock, config } = this.#options;
    const options = { clock, namespace: config.namespace, address, signal: this.#stopping.signal };
    const id = this.#opened;
    this.#connections.set(id, new ProbeConnection(client, options));
    this.#opened += 1;
    return id;
  }

  #leadsToKnownServer(id: number): boolean {
    return this.#view.servers.some(({ connection }) => connection === id);
  }

  /**
   * Runs `work` on a connection. Does nothing if it is busy, because a concurrent request would open a second one, perhaps to another API
   * server.
   */
  #runIfIdle(id: number, work: (connection: ProbeConnection) => Promise<void>): void {
    const connection = this.#connections.get(id);
    if (connection === undefined || this.#busy.has(connection)) return;
    const done = work(connection).catch((error: unknown) => this.#logDefect(error));
    this.#busy.set(connection, done);
    void done.then(() => this.#busy.delete(connection));
  }

  #logDefect(error: unknown): void {
    if (!this.#stopping.signal.aborted) this.#options.logger.error({ err: error }, 'canary failed');
  }
}

/** The error to report if probes get no dated response. A rejected token has its own, because it needs a different repair. */
function whyUnanswered(outcome: Exclude<CanaryProbeResult['outcome'], 'met'>): KubeError {
  return outcome !== 'proven' && outcome.isTokenRejected
    ? new KubeError('unauthorized', credentialsRejected, { status: 401 })
    : new KubeError('unreachable', 'no API server answers it');
}
