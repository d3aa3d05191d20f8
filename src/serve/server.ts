/** Creates the components of `lockwarden serve`, and starts them. Each component depends only on those created before it. */
import { createKubeClient } from '../api-server/client.ts';
import { EventRecorder } from '../api-server/event-recorder.ts';
import { loadKubeconfig } from '../api-server/kubeconfig.ts';
import { untilAborted } from '../api-server/ports.ts';
import type { Clock } from '../clock.ts';
import type { ServeConfig } from '../config.ts';
import { Failover } from '../failover/failover.ts';
import { FenceKeeper } from '../fence/keeper.ts';
import { lockViewOf } from '../history/lock-view.ts';
import { Metrics } from '../metrics/metrics.ts';
import { waiting } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
import { ReadApi } from '../read-api/read-api.ts';
import { DecisionReporter } from '../records/decision-reporter.ts';
import type { Log } from '../records/logger.ts';
import { RecentRejections } from '../records/recent-rejections.ts';
import { createHealthServer } from '../webhook/health.ts';
import type { Readiness } from '../webhook/readiness.ts';
import { Canary } from './canary.ts';
import { connect } from './connect.ts';
import { createContext, type Context } from './context.ts';
import { Heartbeat } from './heartbeat.ts';
import { Leadership } from './leadership.ts';
import { LockStatistics } from './lock-statistics.ts';
import { LockWatches } from './lock-watch.ts';
import { Policies } from './policies.ts';
import { PolicyStatusWriter } from './policy-status.ts';
import { ReplicaCertificates } from './replica-certificates.ts';
import { Roster } from './roster.ts';
import { SharedFacts } from './shared-facts.ts';
import { shutDown } from './shutdown.ts';
import { SwitchKeeper } from './switch-keeper.ts';
import { createWebhookServer } from './webhook-server.ts';
import { WebhookWriter } from './webhook-writer.ts';

export interface ServerOptions {
  readonly log: Log;
  readonly clock: Clock;
  readonly metrics?: Metrics;
}

/** LIMIT: gauges are scraped every fifteen seconds or so. */
const tickMs = 5_000;

function createComponents(config: ServeConfig, { log, clock, metrics = new Metrics(clock) }: ServerOptions) {
  const kubeconfig = loadKubeconfig({
    file: config.kubeconfig ?? undefined,
    context: config.context ?? undefined,
  });
  const context = createContext(config, {
    client: createKubeClient(kubeconfig),
    clock,
    logger: log,
    metrics,
  });
  // Two recorders, so that a flood of refusals cannot displace lockwarden's own Events, such as elections.
  const events = createEventRecorder(context);
  const lockEvents = createEventRecorder(context);

  // The state of locks and policies.
  const locks = new LockWatches(context);
  const facts = new SharedFacts(context);
  const policies = new Policies(context, locks);
  const statistics = new LockStatistics(context);
  const failover = createFailover(context, policies.store, lockEvents);
  context.memories.onFacts((lock, ownFacts) => facts.publish(lock, ownFacts));
  context.memories.onShown((lock, before, after) => {
    statistics.record(lock, before, after);
    failover.shown(lock, before, after);
  });

  // The listeners.
  const recent = new RecentRejections();
  const reporter = createReporter(context, policies, recent, lockEvents);
  const webhook = createWebhookServer(context, policies.store, reporter);
  const readApi = config.readPort === null ? null : createReadApi(context, policies.store, recent);
  const health = createHealthServer(context.readiness, metrics.registry);
  const servers = readApi === null ? [webhook] : [webhook, readApi];

  // The election, and the leader's tasks.
  const leadership = new Leadership(context, kubeconfig, events);
  const roster = new Roster(context, leadership);
  const certificates = new ReplicaCertificates(context, { servers, leadership, roster, events });
  const webhookWriter = new WebhookWriter(context, policies.store, certificates);
  const switchKeeper = new SwitchKeeper(context, policies.store);
  const fences = config.fences
    ? [new FenceKeeper({ ...context, nowMs: () => context.serverTime.atLeastMs })]
    : [];
  const statuses = new PolicyStatusWriter(context, { policies, leadership, failover, switchKeeper });
  policies.on('change', () => leadership.wakeTasks());
  policies.on('update', () => void statuses.refresh());
  void context.sync.done.then(() => leadership.wakeTasks());

  // The proof that the API server calls lockwarden.
  const heartbeat = config.standIn ? new Heartbeat(context) : null;
  const canary = new Canary(context, webhookWriter, heartbeat);

  const watchers = [context.serverTime, locks, policies, facts, certificates, roster];
  return {
    context,
    health,
    webhook,
    readApi,
    reporter,
    leadership,
    roster,
    webhookWriter,
    switchKeeper,
    statuses,
    heartbeat,
    canary,
    watchers,
    leaderTasks: [webhookWriter, certificates, ...fences, failover, switchKeeper],
    background: [...watchers, webhookWriter, statuses, events, lockEvents],
  };
}

/** Guards one cluster. `start` and `stop` may be called in any order, `stop` more than once. */
export class Server {
  readonly readiness: Readiness;
  readonly #components: ReturnType<typeof createComponents>;
  readonly #stopping = new AbortController();
  readonly #hurrying = new AbortController();
  /** Set once the components are started. */
  #ticker: NodeJS.Timeout | undefined;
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
    const { webhookWriter, switchKeeper, heartbeat, canary } = this.#components;
    const { signal } = this.#stopping;
    const port = await this.#listen();
    await connect(context, signal);
    if (signal.aborted) return;

    for (const component of [context.sync, ...watchers, reporter, heartbeat]) component?.start();
    webhookWriter.start(port);
    leadership.start(leaderTasks);
    this.#ticker = setInterval(() => this.#tick(), tickMs).unref();

    await Promise.race([webhookWriter.registered, untilAborted(signal)]);
    if (this.#stopping.signal.aborted) return;
    context.logger.info({}, 'lockwarden registered');
    canary.start();
    void context.sync.done.then(() => switchKeeper.enable());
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
    logger.info({ healthPort }, 'health port listening');
    const port = await webhook.listen(config.port, config.bindAddress);
    logger.info({ port, server: client.server }, 'webhook listening');
    const readPort = await readApi?.listen(config.readPort ?? 0, config.bindAddress);
    if (readPort !== undefined) logger.info({ readPort }, 'read API listening');
    return port;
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
    const hasStarted = this.#ticker !== undefined;
    this.#stopping.abort();
    await shutDown({ ...this.#components, heartbeat: hasStarted ? heartbeat : null }, this.#hurrying.signal);
    clearInterval(this.#ticker);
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

function createFailover(context: Context, store: PolicyStore, events: EventRecorder): Failover {
  return new Failover({
    ...context,
    namespace: context.config.namespace,
    deadHolderFor: (lock) => store.effectiveFor(lock)?.deadHolder ?? waiting,
    holderPodOf: (lock) => context.memories.holderPod(lock),
    nowMs: () => context.serverTime.estimateMs,
    recordEvent: (event) => events.record(event),
    count: (outcome) => context.metrics.deadHolders.inc({ outcome }),
  });
}

function createReporter(
  context: Context,
  policies: Policies,
  recent: RecentRejections,
  events: EventRecorder,
): DecisionReporter {
  const { config, memories, metrics, serverTime, clock, logger: log } = context;
  return new DecisionReporter({
    instance: config.replicaName,
    memories,
    policies,
    recent,
    events,
    dropped: metrics.reviewsDropped,
    nowMs: () => serverTime.estimateMs,
    clock,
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
