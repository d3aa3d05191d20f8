/** Creates the components of `lockwarden serve`, and starts them. Each component depends only on those created before it. */
import { EventRecorder } from '../api-server/event-recorder.ts';
import { repeat, untilAborted } from '../api-server/ports.ts';
import type { Clock } from '../clock.ts';
import type { ServeConfig } from '../config.ts';
import type { Decision } from '../core/decision.ts';
import type { LockRef, LockWrite } from '../core/lock.ts';
import { olderKindOf } from '../failover/dual-lock.ts';
import { Failover } from '../failover/failover.ts';
import { FenceKeeper, type FenceStop } from '../fence/keeper.ts';
import type { Report } from '../judge/handler.ts';
import { unlimitedLabel } from '../fence/limits.ts';
import type { Shown } from '../judge/lock-table.ts';
import { lockViewOf } from '../judge/lock-view.ts';
import { pulseMs } from '../judge/pauses.ts';
import type { Protection } from '../judge/protection.ts';
import { Metrics } from '../metrics/metrics.ts';
import { waiting, type DeadHolder } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
import { ReadApi } from '../read-api/read-api.ts';
import { DecisionReporter } from '../records/decision-reporter.ts';
import type { Log } from '../records/logger.ts';
import { RecentRejections } from '../records/recent-rejections.ts';
import { startMessage } from '../records/record.ts';
import type { Readiness } from '../webhook/readiness.ts';
import type { BypassCheck } from './bypasses/bypass-check.ts';
import { createBypassCheck } from './bypasses/create.ts';
import { Proofs } from './canary/proofs.ts';
import { connect } from './connect.ts';
import { createContext, type Context } from './context.ts';
import { Heartbeat } from '../stand-in/heartbeat.ts';
import { TurnOffWatch } from './turn-off-watch.ts';
import { podAccessCheck } from './facts/access-checks.ts';
import { HolderSearch } from './facts/holder-search.ts';
import { IncidentRecorder } from './incidents/recorder.ts';
import { IncidentReporter } from './incidents/reporter.ts';
import { Leadership } from './leadership.ts';
import { LockStatistics } from './lock-statistics.ts';
import { LockWatches } from './lock-watch.ts';
import { Lockouts } from './lockouts.ts';
import { NearMisses } from './near-misses.ts';
import { nodePlatform, type Platform } from './platform.ts';
import { Policies } from './policies/policies.ts';
import { PolicyChecks } from './policies/policy-checks.ts';
import { PolicyStatusWriter } from './policies/policy-status.ts';
import { ProtectionReport } from './canary/protection-report.ts';
import { ReplicaCertificates } from './certificates/replica-certificates.ts';
import { Roster } from './certificates/roster.ts';
import { SharedFacts } from './facts/shared-facts.ts';
import { RenewalTracker } from './renewal-tracker.ts';
import { shutDown } from './shutdown.ts';
import { StandInKeeper } from '../stand-in/keeper.ts';
import { SummaryWriter } from './summary/writer.ts';
import { SuspensionWatch } from './suspension-watch.ts';
import { createWebhookServer } from './webhook-server.ts';
import { WebhookWriter } from './webhook-writer.ts';

export interface ServerOptions {
  readonly log: Log;
  readonly clock: Clock;
  readonly metrics?: Metrics;
  /** Default: this machine, and the cluster of the kubeconfig. */
  readonly platform?: Platform;
}

/** LIMIT: gauges are scraped every fifteen seconds or so. */
const tickMs = 5_000;

function createComponents(config: ServeConfig, options: ServerOptions) {
  const { log: logger, clock, metrics = new Metrics(clock), platform = nodePlatform(config) } = options;
  const context = createContext(
    config,
    { client: platform.createClient(), clock, logger, metrics },
    platform.sleep,
  );
  const state = createState(context);
  const incidents = createIncidentRecorder(context, state, () => bypasses);
  const listeners = createListeners(context, platform, state, (write, decision) => {
    incidents.judged(write, decision);
    bypasses.decided(write, decision);
  });
  const tasks = createTasks(context, platform, state, listeners.servers);
  const { events, lockEvents, locks, facts, policies, checks, statistics, lockouts, failover, summary } =
    state;
  const { leadership, roster, certificates, webhookWriter, heartbeat, protection, statuses } = tasks;
  const bypasses: BypassCheck = createBypassCheck(context, { ...state, ...tasks });
  locks.onEvent((lock, before, stored, isDeleted) => bypasses.event(lock, before, stored, isDeleted));

  // The two ways to stop lockwarden.
  const onChange = (): void => {
    leadership.wakeTasks();
    void statuses.refresh();
  };
  const turnOffWatch = new TurnOffWatch(context, { webhookWriter, heartbeat, onChange });
  const stops = [new SuspensionWatch(context, events, onChange), turnOffWatch];

  context.memories.onFacts((lock, ownFacts) => facts.publish(lock, ownFacts));
  context.memories.onShown((lock, before, after) => {
    state.renewals.shown(lock, before, after);
    statistics.measureLag(lock, before, after);
    state.holderSearch.shown(lock, before, after);
    lockouts.shown(lock, before, after);
  });
  state.renewals.onChange((change) => {
    const { lock, before, after, tracked } = change;
    statistics.record(lock, before, after);
    state.nearMisses.changed(change);
    checks.holders.shown(lock, before, after);
    failover.changed(tracked, before);
    incidents.changed(change);
    protection.shown(before, after);
  });
  policies.on('change', () => leadership.wakeTasks());
  policies.on('update', () => void statuses.refresh());
  void context.sync.done.then(() => leadership.wakeTasks());

  const watchers = [
    context.serverTime,
    ...stops,
    locks,
    policies,
    checks,
    facts,
    state.holderSearch,
    podAccessCheck(context),
    certificates,
    roster,
    lockouts,
    incidents,
    bypasses,
  ];
  const background = [...watchers, webhookWriter, statuses, events, lockEvents, summary];
  return { ...listeners, ...tasks, context, summary, turnOffWatch, watchers, background };
}

type State = ReturnType<typeof createState>;

/** The state of locks and policies. */
function createState(context: Context) {
  // Two recorders, so that a flood of refusals cannot displace lockwarden's own Events, such as elections.
  const events = createEventRecorder(context);
  const lockEvents = createEventRecorder(context);
  const locks = new LockWatches(context);
  const policies = new Policies(context, locks);
  const renewals = createRenewalTracker(context, policies.store);
  return {
    renewals,
    events,
    lockEvents,
    locks,
    policies,
    recent: new RecentRejections(),
    facts: new SharedFacts(context),
    holderSearch: new HolderSearch(context),
    checks: new PolicyChecks(context, policies.store),
    statistics: new LockStatistics(context),
    nearMisses: new NearMisses(context, lockEvents),
    lockouts: new Lockouts(context),
    summary: new SummaryWriter(context),
    failover: createFailover(context, policies.store, renewals, lockEvents),
  };
}

function createListeners(
  context: Context,
  platform: Platform,
  { policies, checks, lockouts, lockEvents, summary, recent }: State,
  onDecision: (write: LockWrite, decision: Decision) => void,
) {
  const { config, readiness, metrics } = context;
  const reporter = createReporter(context, policies, recent, lockEvents, summary);
  const report: Report = (write, decision, reviewUid) => {
    reporter.report(write, decision, reviewUid);
    lockouts.decided(write, decision);
    onDecision(write, decision);
  };
  const webhook = createWebhookServer(
    context,
    policies.store,
    { report },
    platform.createWebhookListener,
    checks,
  );
  const readApi = config.readPort === null ? null : createReadApi(context, policies.store, recent);
  const health = platform.createHealthServer(readiness, metrics.registry);
  return {
    reporter,
    webhook,
    readApi,
    health,
    servers: readApi === null ? [webhook] : [webhook, readApi],
  };
}

/** The election, the leader's tasks, and the proof that the API server calls lockwarden. */
function createTasks(
  context: Context,
  { createClient, issuer }: Platform,
  { events, policies, checks, failover }: State,
  servers: ReturnType<typeof createListeners>['servers'],
) {
  const { config } = context;
  const { store } = policies;
  const leadership = new Leadership(context, createClient(), events);
  const roster = new Roster(context, leadership);
  const certificates = new ReplicaCertificates(context, { servers, leadership, roster, events, issuer });
  const webhookWriter = new WebhookWriter(context, store, certificates);
  const standInKeeper = new StandInKeeper(context, store);
  const fences = config.fences ? [createFenceKeeper(context, store, checks)] : [];

  const heartbeat = config.standIn ? new Heartbeat(context) : null;
  const canary = new Proofs(context, webhookWriter, heartbeat);
  const guards = { webhookWriter, standInKeeper, heartbeat, canary };
  const protection = new ProtectionReport(context, { store, holders: checks.holders, roster, ...guards });
  const sources = { policies, checks, leadership, failover, standInKeeper, protection };
  const statuses = new PolicyStatusWriter(context, sources);

  const leaderTasks = [webhookWriter, certificates, ...fences, failover, standInKeeper, protection];
  return { ...guards, leadership, roster, certificates, protection, statuses, leaderTasks };
}

/** Guards one cluster. `start` and `stop` may be called in any order, `stop` more than once. */
export class Server {
  readonly readiness: Readiness;
  readonly #components: ReturnType<typeof createComponents>;
  readonly #stopping = new AbortController();
  readonly #hurrying = new AbortController();
  readonly #ended = new AbortController();
  #hasStarted = false;
  #stopped: Promise<void> | null = null;

  /** @throws LockwardenError when the kubeconfig cannot be used */
  constructor(config: ServeConfig, options: ServerOptions) {
    this.#components = createComponents(config, options);
    this.readiness = this.#components.context.readiness;
  }

  /**
   * Resolves once the webhook is registered, or the server is stopped. Failed requests to the API server are retried without limit.
   *
   * @throws LockwardenError when a port cannot be listened on, or another lockwarden guards the cluster
   */
  async start(): Promise<void> {
    const { context, watchers, reporter, leadership, leaderTasks } = this.#components;
    const { webhookWriter, standInKeeper, heartbeat, canary, roster, summary } = this.#components;
    const { signal } = this.#stopping;
    const port = await this.#listen();
    await connect(context, signal);
    if (signal.aborted) return;

    summary.start({ canary, roster });
    for (const component of [context.sync, ...watchers, reporter, heartbeat]) component?.start();
    webhookWriter.start(port);
    leadership.start(leaderTasks);
    this.#hasStarted = true;
    void repeat(() => this.#tick(), tickMs, context.sleep, this.#ended.signal);
    this.#followPauses();

    await Promise.race([webhookWriter.registered, untilAborted(signal)]);
    if (this.#stopping.signal.aborted) return;
    context.logger.info({}, 'lockwarden registered');
    canary.start();
    void context.sync.done.then(() => standInKeeper.enable());
  }

  /** What a theft of a lock would meet now, as this replica sees it. */
  protectionOf(lock: LockRef): Protection {
    return this.#components.protection.of(lock).now;
  }

  /** The state of a lock that this replica's watch has shown last; null if it knows no such lock. */
  shown(lock: LockRef): Shown | null {
    const { memories, clock } = this.#components.context;
    return memories.shown(lock, clock.monotonicMs());
  }

  /** Resigns, unregisters a standalone process, and drains the connections. A second call cuts the shutdown short. */
  stop(): Promise<void> {
    if (this.#stopped !== null) this.#hurrying.abort();
    this.#stopped ??= this.#shutDown();
    return this.#stopped;
  }

  /** Resolves to the port of the webhook. */
  async #listen(): Promise<number> {
    const { context, health, webhook, readApi } = this.#components;
    const { config, client, logger } = context;
    const healthPort = await health.listen(config.healthPort, config.bindAddress);
    logger.info({ healthPort }, startMessage);
    const port = await webhook.listen(config.port, config.bindAddress);
    logger.info({ port, server: client.server }, 'webhook listening');
    const readPort = await readApi?.listen(config.readPort ?? 0, config.bindAddress);
    if (readPort !== undefined) logger.info({ readPort }, 'read API listening');
    return port;
  }

  #followPauses(): void {
    const { memories, clock, sleep } = this.#components.context;
    void repeat(() => memories.pauses.runs(clock.monotonicMs()), pulseMs, sleep, this.#ended.signal);
  }

  #tick(): void {
    const { memories, serverTime, metrics, clock } = this.#components.context;
    memories.sweep(clock.monotonicMs());
    void this.#components.statuses.refresh();
    const { bounds } = serverTime;
    if (bounds !== null) metrics.serverClockWidthSeconds.set((bounds.max - bounds.min) / 1000);
  }

  async #shutDown(): Promise<void> {
    const { context, health, heartbeat } = this.#components;
    const hasStarted = this.#hasStarted;
    this.#stopping.abort();
    await shutDown({ ...this.#components, heartbeat: hasStarted ? heartbeat : null }, this.#hurrying.signal);
    this.#ended.abort();
    await health.close();
    context.client.close();
  }
}

function createEventRecorder(context: Context): EventRecorder {
  return new EventRecorder(context.client, {
    ...context,
    instance: context.config.replicaName,
    nowMs: () => context.serverTime.estimateMs,
    onDrop: (cause) => context.metrics.eventsDropped.inc({ cause }),
  });
}

function stopOf({ controls }: Context): FenceStop | null {
  if (controls.isTurnedOff) return 'TurnedOff';
  return controls.suspension === null ? null : 'Suspended';
}

function deadHolderFor(context: Context, store: PolicyStore, lock: LockRef): DeadHolder {
  return (stopOf(context) === null ? store.effectiveFor(lock)?.deadHolder : null) ?? waiting;
}

function createRenewalTracker(context: Context, store: PolicyStore): RenewalTracker {
  return new RenewalTracker({
    memories: context.memories,
    ownNamespace: context.config.namespace,
    nowMs: () => context.serverTime.estimateMs,
    isCovered: (lock) => deadHolderFor(context, store, lock).action !== 'Wait',
  });
}

function createFailover(
  context: Context,
  store: PolicyStore,
  renewals: RenewalTracker,
  events: EventRecorder,
): Failover {
  return new Failover({
    ...context,
    renewals,
    namespace: context.config.namespace,
    deadHolderFor: (lock) => deadHolderFor(context, store, lock),
    holderPodOf: (lock) => context.memories.holderPod(lock),
    olderKindOf: (lock) =>
      olderKindOf(lock, (each) => context.memories.shown(each, context.clock.monotonicMs())?.state ?? null),
    nowMs: () => context.serverTime.estimateMs,
    recordEvent: (event) => events.record(event),
    count: (outcome) => context.metrics.deadHolders.inc({ outcome }),
  });
}

function createFenceKeeper(context: Context, store: PolicyStore, checks: PolicyChecks): FenceKeeper {
  return new FenceKeeper({
    ...context,
    nowMs: () => context.serverTime.atLeastMs,
    holderOf: (fence) => checks.holderOf(fence),
    isUnlimited: (namespace) =>
      store.labelsOf(context.config.namespace)[unlimitedLabel(namespace)] === 'unlimited',
    stops: { namespace: context.config.namespace, current: () => stopOf(context) },
    synced: context.sync.done,
  });
}

function createIncidentRecorder(
  context: Context,
  { recent, lockEvents, summary, renewals }: State,
  bypasses: () => BypassCheck,
): IncidentRecorder {
  const recorder = new IncidentRecorder({
    ...context,
    ownNamespace: context.config.namespace,
    renewals,
    nowMs: () => context.serverTime.estimateMs,
    bypassesOf: (lock) => bypasses().recentOf(lock),
    wasReleasedByStranger: (...release) => bypasses().wasReleasedByStranger(...release),
    reporter: new IncidentReporter(context, lockEvents, (observed) => summary.observed(observed)),
  });
  recent.subscribe(({ record }) => recorder.refused(record));
  context.metrics.incidents.leaderless.follow(() => recorder.leaderless);
  return recorder;
}

function createReporter(
  context: Context,
  policies: Policies,
  recent: RecentRejections,
  events: EventRecorder,
  summary: SummaryWriter,
): DecisionReporter {
  const { config, memories, metrics, serverTime, clock, sleep, logger: log } = context;
  return new DecisionReporter({
    instance: config.replicaName,
    memories,
    policies,
    recent,
    events,
    summary,
    dropped: metrics.reviewsDropped,
    nowMs: () => serverTime.estimateMs,
    clock,
    sleep,
    log,
  });
}

function createReadApi(context: Context, store: PolicyStore, recent: RecentRejections): ReadApi {
  const { config, memories, metrics, serverTime, clock, logger } = context;
  return new ReadApi({
    client: context.client,
    clock,
    recent,
    sources: {
      replica: config.replicaName,
      locks: () => memories.locks(),
      viewOf: (lock) => {
        const at = clock.monotonicMs();
        const stored = memories.shown(lock, at);
        if (stored === null) return null;
        return lockViewOf(
          { lock, ...stored, effective: store.effectiveFor(lock) },
          memories.serverTimeAt(at),
        );
      },
    },
    nowMs: () => serverTime.estimateMs,
    metrics,
    log: logger,
  });
}
