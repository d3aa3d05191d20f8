/** Wires the webhook's components together. Each is created once, gets the earlier ones that it needs, and joins a group of `components.ts`. */
import type { ReloadableTlsServer } from '../certificates/serving-certificate.ts';
import type { LockWrite } from '../core/lock.ts';
import type { Clock } from '../runtime/clock.ts';
import { periodicTask, untilAborted } from '../runtime/ports.ts';
import { ApiServerProber } from './canary/prober.ts';
import { createPodAccessCheck } from './facts/access-checks.ts';
import { HolderPodResolver } from './facts/holders.ts';
import { SharedFactsSyncer } from './facts/shared-facts.ts';
import type { Replica } from './feature.ts';
import { HeartbeatRenewer } from './heartbeat/heartbeat.ts';
import type { Readiness } from './https/readiness.ts';
import type { DecisionListener, PolicyWarnings } from './judge/handler.ts';
import { pauseCheckMs } from './judge/pauses.ts';
import { DecisionReporter, type RecordListener } from './log/decision-reporter.ts';
import type { Log } from './log/logger.ts';
import { RecentRejectionsStore } from './log/recent-rejections.ts';
import { processStartLogMessage } from './log/record.ts';
import { Metrics } from './metrics/metrics.ts';
import { PolicyWatch } from './policies/policies.ts';
import { PolicyStatusWriter } from './policies/policy-status.ts';
import { TestedLocks } from './policies/tested-locks.ts';
import { ReplicaComponents } from './replica/components.ts';
import type { ServeConfig } from './replica/config.ts';
import { connectAtStartup } from './replica/connect.ts';
import { createReplicaDependencies, type ReplicaDependencies } from './replica/context.ts';
import { DesiredWebhook, type CertainTheftSource } from './replica/desired-webhook.ts';
import { createEventRecorder } from './replica/events.ts';
import { Leadership } from './replica/leadership.ts';
import { LockWatches } from './replica/lock-watch.ts';
import { createNodeJsPlatform, type Platform, type WebhookListener } from './replica/platform.ts';
import { ReplicaCertificates } from './replica/replica-certificates.ts';
import { ReplicaRoster } from './replica/roster.ts';
import { WebhookWatch } from './replica/webhook-watch.ts';
import { WebhookWriter } from './replica/webhook-writer.ts';
import { shutdownDeadline, leaveService } from './shutdown.ts';
import { SuspensionWatch } from './suspension-watch.ts';
import { TurnOffWatch } from './turn-off-watch.ts';
import { createWebhookServer } from './webhook-server.ts';

interface ServerOptions<Features> {
  readonly log: Log;
  readonly clock: Clock;
  readonly addFeatures: (replica: Replica) => Features;
  readonly metrics?: Metrics;
  /** The default uses this machine, and the cluster in the kubeconfig. */
  readonly platform?: Platform;
}

/** LIMIT: Prometheus scrapes the gauges only every fifteen seconds or so. */
const tickMs = 5_000;

function addState(context: ReplicaDependencies, { add }: ReplicaComponents) {
  const { memories, serverTime, metrics, clock, sleep } = context;
  const sweep = periodicTask(tickMs, sleep, () => {
    memories.sweep(clock.monotonicMs());
    const { bounds } = serverTime;
    if (bounds !== null) metrics.serverClockWidthSeconds.set((bounds.max - bounds.min) / 1000);
  });
  const pulse = periodicTask(pauseCheckMs, sleep, () => memories.pauses.runs(clock.monotonicMs()));
  for (const each of [context.sync, sweep, pulse]) add('background', each);
  const events = add('background', createEventRecorder(context));
  const lockEvents = add('background', createEventRecorder(context));
  const locks = add('background', new LockWatches(context));
  const policies = add('background', new PolicyWatch({ ...context, locks }));
  const { store } = policies;
  const facts = add('background', new SharedFactsSyncer(context));
  memories.onFacts((lock, ownFacts) => facts.publish(lock, ownFacts));
  const holders = add('background', new HolderPodResolver(context));
  add('background', createPodAccessCheck(context));
  const tested = new TestedLocks({ ...context, store });
  return { events, lockEvents, locks, policies, store, holders, tested };
}

function addReports(context: ReplicaDependencies, { add }: ReplicaComponents, state: State) {
  const { policies, store, lockEvents: events, holders, tested } = state;
  const { config, metrics, logger: log } = context;
  const recent = new RecentRejectionsStore();
  const listeners: RecordListener[] = [];
  const [instance, dropped] = [config.replicaName, metrics.reviewsDropped];
  const reporter = add(
    'reporting',
    new DecisionReporter({
      ...context,
      instance,
      log,
      events,
      recent,
      store,
      policies,
      listeners,
      dropped,
    }),
  );
  const hearers: { listener: DecisionListener; withTests: boolean }[] = [];
  const onDecision: Replica['onDecision'] = (listener, { withTests } = { withTests: false }) =>
    void hearers.push({ listener, withTests });
  onDecision((write, decision) => holders.decided(write, decision), { withTests: true });
  onDecision((...review) => reporter.report(...review));
  const report: DecisionListener = (write, decision, reviewUid) => {
    const isTested = tested.has(write.lock);
    for (const { listener, withTests } of hearers)
      if (withTests || !isTested) listener(write, decision, reviewUid);
  };
  return {
    recent,
    reporter: { report, reportLate: (write: LockWrite) => reporter.reportLate(write) },
    onDecision,
    onRecord: (listener: RecordListener) => void listeners.push(listener),
  };
}

function addPorts(
  context: ReplicaDependencies,
  { add }: ReplicaComponents,
  platform: Platform,
  { store, tested }: State,
  reporter: Pick<DecisionReporter, 'report' | 'reportLate'>,
) {
  const { config, client, logger } = context;
  const warners: PolicyWarnings[] = [];
  const warn: PolicyWarnings = (request) => warners.flatMap((each) => each(request));
  const health = platform.createHealthServer(context.readiness, context.metrics.registry);
  const webhook = createWebhookServer(context, store, reporter, platform.createWebhookListener, warn, tested);
  const listen = async (): Promise<void> => {
    logger.info(
      { healthPort: await health.listen(config.healthPort, config.bindAddress) },
      processStartLogMessage,
    );
    context.identity.port = await webhook.listen(config.port, config.bindAddress);
    logger.info({ port: context.identity.port, server: client.server }, 'webhook listening');
  };
  add('ports', { start: listen, stop: () => health.close() });
  add('client', {
    start: (stopping) => connectAtStartup(context, stopping),
    stop: () => client.close(),
  });
  return { webhook, warnOnPolicies: (each: PolicyWarnings) => void warners.push(each) };
}

function addTasks(
  context: ReplicaDependencies,
  { add, lead, leaderTasks }: ReplicaComponents,
  platform: Platform,
  { events, policies, store }: State,
  webhook: WebhookListener,
) {
  const { config, sync, logger } = context;
  const electionClient = context.failures.observe(platform.createClient());
  const leadership = new Leadership({ ...context, electionClient, events });
  policies.on('change', () => leadership.wakeTasks());
  void sync.done.then(() => leadership.wakeTasks());
  const roster = add('background', new ReplicaRoster({ ...context, leadership }));
  const servers: ReloadableTlsServer[] = [webhook];
  const forCertificates = { ...context, servers, events, leadership, roster, issuer: platform.issuer };
  const certificates = lead(add('background', new ReplicaCertificates(forCertificates)));
  const heartbeat = config.standIn ? new HeartbeatRenewer(context) : null;
  const webhookWatch = add('background', new WebhookWatch(context));
  webhookWatch.on('change', () => certificates.observe(webhookWatch.configuration));
  const theftSources: CertainTheftSource[] = [];
  const desired = new DesiredWebhook({ ...context, store, certainThefts: () => theftSources[0]?.() ?? null });
  const webhookWriter = lead(
    new WebhookWriter({ ...context, desired, webhookWatch, certificates, heartbeat }),
  );

  let started: HeartbeatRenewer | null = null;
  const removals: ((hurry: AbortSignal) => Promise<void>)[] = [];
  add('service', { start: () => (started = heartbeat)?.start() });
  add('service', { start: () => leadership.start(leaderTasks) });
  const stop = (hurry: AbortSignal) =>
    leaveService(
      { ...context, leadership, roster, webhookWriter, removals, webhook, heartbeat: started },
      hurry,
    );
  add('service', { stop });

  const canary = add('checks', new ApiServerProber({ ...context, webhookWatch, webhookWriter, heartbeat }));
  const statuses = add('background', new PolicyStatusWriter({ ...context, policies, leadership }));
  const refreshStatuses = (): void => void statuses.refresh();
  add('background', periodicTask(tickMs, context.sleep, refreshStatuses));
  policies.on('update', refreshStatuses);

  // Called when lockwarden is suspended or turned off, and when that ends.
  const onChange = (): void => {
    leadership.wakeTasks();
    refreshStatuses();
  };
  add('background', new SuspensionWatch({ ...context, events, onChange }));
  add('checks', new TurnOffWatch({ ...context, webhookWatch, heartbeat, onChange }));

  add('checks', { start: (stopping) => Promise.race([webhookWriter.registered, untilAborted(stopping)]) });
  add('checks', { start: () => logger.info({}, 'lockwarden registered') });
  const hooks: Pick<Replica, 'serveTls' | 'onUnregister' | 'describePolicies' | 'failClosedFor'> = {
    failClosedFor: (source) => void theftSources.push(source),
    serveTls: (listener) => void servers.push(listener),
    onUnregister: (remove) => void removals.push(remove),
    describePolicies: (conditions) => statuses.describeWith(conditions),
  };
  return { roster, webhookWatch, heartbeat, canary, ...hooks };
}

type State = ReturnType<typeof addState>;

/** One replica of lockwarden. `start` and `stop` may be called in any order, and `stop` more than once. */
export class Server<Features = unknown> {
  readonly features: Features;
  readonly readiness: Readiness;
  readonly #context: ReplicaDependencies;
  readonly #components = new ReplicaComponents();
  readonly #stopping = new AbortController();
  readonly #hurrying = new AbortController();
  #stopped: Promise<void> | null = null;

  /** @throws LockwardenError when the kubeconfig cannot be used */
  constructor(config: ServeConfig, options: ServerOptions<Features>) {
    const {
      log: logger,
      clock,
      metrics = new Metrics(clock),
      platform = createNodeJsPlatform(config),
    } = options;
    const client = platform.createClient();
    const plain = createReplicaDependencies(
      config,
      { client, clock, logger, metrics },
      platform.sleep,
      platform.createLoad?.(clock),
    );
    const context = { ...plain, client: plain.failures.observe(client) };
    const components = this.#components;
    const state = addState(context, components);
    const { reporter, ...reports } = addReports(context, components, state);
    const { webhook, warnOnPolicies } = addPorts(context, components, platform, state, reporter);
    const tasks = addTasks(context, components, platform, state, webhook);
    const { add, lead } = components;
    this.features = options.addFeatures({
      context,
      add,
      lead,
      warnOnPolicies,
      ...state,
      ...reports,
      ...tasks,
    });
    [this.#context, this.readiness] = [context, context.readiness];
  }

  /**
   * Resolves once the webhook is registered or the replica is stopped. Failed requests are retried without limit.
   *
   * @throws LockwardenError when a port cannot be listened on, or another installation already runs in the cluster
   */
  start(): Promise<void> {
    return this.#components.start(this.#stopping.signal);
  }

  /** A second call cuts the shutdown short. */
  stop(): Promise<void> {
    if (this.#stopped !== null) this.#hurrying.abort();
    this.#stopping.abort();
    const [context, hurry] = [this.#context, this.#hurrying.signal];
    return (this.#stopped ??= this.#components.stop(hurry, shutdownDeadline(context, hurry), context.logger));
  }
}
