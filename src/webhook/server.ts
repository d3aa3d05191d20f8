/** Wires the webhook's components together. Each is created once, is given by name what it needs, and joins a group of `components.ts`. */
import type { ReloadableTlsServer } from '../certificates/serving-certificate.ts';
import type { LockWrite } from '../core/lock.ts';
import type { Clock } from '../runtime/clock.ts';
import { periodicTask, untilAborted } from '../runtime/ports.ts';
import { ApiServerProber } from './canary/prober.ts';
import { createPodAccessCheck } from './facts/access-checks.ts';
import { HolderPodResolver } from './facts/holders.ts';
import { SharedFactsSyncer } from './facts/shared-facts.ts';
import { guardReplica } from './feature-guard.ts';
import type { Replica } from './feature.ts';
import { HeartbeatRenewer } from './heartbeat/heartbeat.ts';
import type { Readiness } from './https/readiness.ts';
import { noObjections, type DecisionListener, type DeclarationReviewer } from './judge/handler.ts';
import { pauseCheckMs } from './judge/pauses.ts';
import { DecisionReporter, type RecordListener } from './log/decision-reporter.ts';
import type { Log } from './log/logger.ts';
import { RecentRejectionsStore } from './log/recent-rejections.ts';
import { processStartLogMessage } from './log/record.ts';
import { Metrics } from './metrics/metrics.ts';
import { PolicyWatch } from './policies/policies.ts';
import { PolicyStatusWriter } from './policies/policy-status.ts';
import { TestedLocks } from './policies/tested-locks.ts';
import { webhookCopyOf } from './registration/webhook-copy.ts';
import { storedCallKeyOf } from './registration/call-key.ts';
import { CallerAddresses } from './replica/caller-addresses.ts';
import { CallKey } from './replica/call-key.ts';
import { ReplicaComponents } from './replica/components.ts';
import type { ServeConfig } from './replica/config.ts';
import { connectAtStartup } from './replica/connect.ts';
import { createReplicaDependencies, type ReplicaDependencies } from './replica/context.ts';
import { DesiredWebhook, type CertainTheftSource } from './replica/desired-webhook.ts';
import { createEventRecorder } from './replica/events.ts';
import { LeaderConfigMap } from './replica/leader-config-map.ts';
import { Leadership } from './replica/leadership.ts';
import { LockWatches } from './replica/lock-watch.ts';
import { MissedKeyCheck } from './replica/missed-key.ts';
import { webhookCopyConfigMapName } from './replica/names.ts';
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
  /** The replica's access to the outside world. The default uses this machine, and the cluster in the kubeconfig. */
  readonly platform?: Platform;
}

/** LIMIT: Prometheus scrapes the gauges only every fifteen seconds or so. */
const tickMs = 5_000;
const webhookListName = 'WebhookConfiguration';
const missingKeyReason =
  'the webhook configuration has no key, because a tool or a leader older than 0.10.0 has written it';

/** Adds what the replica knows of the cluster: locks, policies, shared facts and the holders' pods. */
function addWatches(context: ReplicaDependencies, { add }: ReplicaComponents) {
  const { client, clock, logger, sleep, config, metrics, failures, memories } = context;
  const { readiness, sync, serverTime, nowMs, ownNamespace } = context;
  const common = { client, clock, logger, sleep };
  const sweep = periodicTask(tickMs, sleep, () => {
    memories.sweep(clock.monotonicMs());
    const { bounds } = serverTime;
    if (bounds !== null) metrics.serverClockWidthSeconds.set((bounds.max - bounds.min) / 1000);
  });
  const pauses = periodicTask(pauseCheckMs, sleep, () => memories.pauses.runs(clock.monotonicMs()));
  // LIMIT: a thousand namespaces can be suspended and resumed at once, and each of those changes has two Events.
  const events = createEventRecorder({ ...common, config, metrics, nowMs }, { seriesMax: 4_096 });
  const lockEvents = createEventRecorder({ ...common, config, metrics, nowMs });
  const locks = new LockWatches({ ...common, config, metrics, failures, memories, sync, readiness });
  const policies = new PolicyWatch({ ...common, config, metrics, failures, memories, sync, nowMs, locks });
  const facts = new SharedFactsSyncer({ ...common, config, metrics, failures, memories, sync });
  memories.onFacts((lock, ownFacts) => facts.publish(lock, ownFacts));
  const holders = new HolderPodResolver({ ...common, memories, sync, ownNamespace });
  const podAccess = createPodAccessCheck({ client, logger, sleep, failures });
  const tested = new TestedLocks({ config, nowMs, store: policies.store });
  for (const each of [sync, sweep, pauses, events, lockEvents, locks, policies, facts, holders, podAccess])
    add('background', each);
  return { events, lockEvents, locks, policies, store: policies.store, holders, tested };
}

/** Adds the listeners that hear of a decision after it has been answered. */
function addReports(
  { clock, logger, sleep, config, metrics, memories, nowMs }: ReplicaDependencies,
  { add }: ReplicaComponents,
  { policies, store, lockEvents, holders, tested }: Watches,
) {
  const recent = new RecentRejectionsStore();
  const recordListeners: RecordListener[] = [];
  const reporter = new DecisionReporter({
    clock,
    sleep,
    nowMs,
    memories,
    recent,
    store,
    policies,
    instance: config.replicaName,
    log: logger,
    events: lockEvents,
    listeners: recordListeners,
    dropped: metrics.reviewsDropped,
  });
  add('reporting', reporter);
  const decisionListeners: { listener: DecisionListener; withTests: boolean }[] = [];
  const onDecision: Replica['onDecision'] = (listener, { withTests } = { withTests: false }) =>
    void decisionListeners.push({ listener, withTests });
  onDecision((write, decision) => holders.decided(write, decision), { withTests: true });
  onDecision((...review) => reporter.report(...review));
  const report: DecisionListener = (write, decision, reviewUid) => {
    const isTested = tested.has(write.lock);
    for (const { listener, withTests } of decisionListeners)
      if (withTests || !isTested) listener(write, decision, reviewUid);
  };
  return {
    recent,
    reporter: {
      report,
      reportLate: (write: LockWrite) => reporter.reportLate(write),
      reportMissedKey: reporter.reportMissedKey.bind(reporter),
    },
    onDecision,
    onRecord: (listener: RecordListener) => void recordListeners.push(listener),
  };
}

/** Adds the watch of the webhook configuration, and the key and the addresses by which the replica recognises the calls of API servers. */
function addCallKey(
  { client, clock, logger, sleep, config, failures, nowMs, sync }: ReplicaDependencies,
  { add }: ReplicaComponents,
  reporter: Pick<DecisionReporter, 'reportMissedKey'>,
) {
  const callKey = new CallKey();
  const webhookWatch = add('background', new WebhookWatch({ client, clock, logger, sleep }));
  sync.addOptional(webhookListName);
  webhookWatch.events.on('change', () => {
    callKey.see(webhookWatch.configuration);
    const lacksKey = webhookWatch.hasEntries && storedCallKeyOf(webhookWatch.configuration) === null;
    if (lacksKey)
      failures.failedForCertain('CallKey', { reason: missingKeyReason, cause: 'Other' }, '', Infinity);
    else failures.worked('CallKey');
    sync.listed(webhookListName);
  });
  const onGap = reporter.reportMissedKey;
  const missedKey = new MissedKeyCheck({ nowMs, sleep, callKey, webhookWatch, onGap });
  add('background', missedKey);
  const addresses = add(
    'background',
    new CallerAddresses({ client, clock, sleep, config, failures, nowMs, onGap }),
  );
  return { webhookWatch, callKey, addresses, catchUp: missedKey.catchUp.bind(missedKey) };
}

/** Adds the webhook's port, the health port, and the first contact with the API server. */
function addPorts(
  context: ReplicaDependencies,
  { add }: ReplicaComponents,
  platform: Platform,
  { store, tested, addresses, callKey, catchUp }: Watches & Keys,
  reporter: Pick<DecisionReporter, 'report' | 'reportLate'>,
) {
  const { client, clock, logger, sleep, config, metrics, failures, memories } = context;
  const { controls, identity, isStandalone, load, readiness, serverTime } = context;
  const common = { client, clock, logger, sleep };
  let featureReviewer: DeclarationReviewer | undefined;
  const health = platform.createHealthServer(readiness, metrics.registry);
  const webhook = createWebhookServer(
    { ...common, config, metrics, failures, memories, controls, identity, load, readiness },
    {
      store,
      reporter,
      tested,
      addresses,
      callKey,
      catchUp,
      createListener: platform.createWebhookListener,
      review: (request) => featureReviewer?.(request) ?? noObjections,
    },
  );
  const listen = async (): Promise<void> => {
    const healthPort = await health.listen(config.healthPort, config.bindAddress);
    logger.info({ healthPort, leasesOnly: config.leasesOnly }, processStartLogMessage);
    // That line marks the start of a process. If another came first, commands would think that the log was rotated.
    for (const { variable, nearest } of config.unknownVariables)
      logger.warn({ variable, nearest }, 'unknown variable ignored');
    identity.port = await webhook.listen(config.port, config.bindAddress);
    logger.info({ port: identity.port, server: client.server }, 'webhook listening');
  };
  const connect = (stopping: AbortSignal) =>
    connectAtStartup({ ...common, config, identity, isStandalone, readiness, serverTime }, stopping);
  add('ports', { start: listen, stop: () => health.close() });
  add('client', { start: connect, stop: () => client.close() });
  return { webhook, reviewDeclarations: (review: DeclarationReviewer) => void (featureReviewer ??= review) };
}

/** Adds the parts by which the replicas work together: their election, their list and their certificates. */
function addPeers(
  context: ReplicaDependencies,
  { add, lead }: ReplicaComponents,
  platform: Platform,
  { events, policies }: Watches,
  webhook: WebhookListener,
) {
  const { client, clock, logger, sleep, config, metrics, failures } = context;
  const { identity, isStandalone, readiness, serverTime, sync } = context;
  const common = { client, clock, logger, sleep, config, isStandalone };
  const electionClient = failures.observe(platform.createClient());
  const leadership = new Leadership({ ...common, metrics, readiness, electionClient, events });
  policies.on('change', () => leadership.wakeTasks());
  void sync.done.then(() => leadership.wakeTasks());
  const roster = add('background', new ReplicaRoster({ ...common, failures, serverTime, leadership }));
  const servers: ReloadableTlsServer[] = [webhook];
  const certificates = new ReplicaCertificates({
    ...common,
    metrics,
    failures,
    identity,
    readiness,
    serverTime,
    servers,
    events,
    leadership,
    roster,
    issuer: platform.issuer,
  });
  lead(add('background', certificates));
  const serveTls: Replica['serveTls'] = (listener) => void servers.push(listener);
  return { leadership, roster, certificates, serveTls };
}

/** Adds the webhook configuration, which makes API servers call the webhook, and the heartbeat, which tells them that calls work. */
function addRegistration(
  context: ReplicaDependencies,
  { lead }: ReplicaComponents,
  { policies, store, webhookWatch, callKey }: Watches & Keys,
  { certificates }: Peers,
) {
  const { client, clock, logger, sleep, config, metrics, memories, controls, identity } = context;
  const { failures, isStandalone, nowMs, reachability, readiness, serverTime, sync } = context;
  const common = { client, clock, logger, sleep };
  const heartbeat = config.standIn
    ? new HeartbeatRenewer({ ...common, config, metrics, memories, controls, serverTime })
    : null;
  webhookWatch.events.on('change', () => certificates.observe(webhookWatch.configuration));
  let theftSource: CertainTheftSource | undefined;
  const certainThefts = () => theftSource?.() ?? null;
  const webhookWriter = new WebhookWriter({
    ...common,
    metrics,
    isStandalone,
    nowMs,
    reachability,
    readiness,
    sync,
    failures,
    policies,
    webhookWatch,
    callKey,
    certificates,
    heartbeat,
    desired: new DesiredWebhook({ clock, config, identity, store, certainThefts }),
  });
  const failClosedFor: Replica['failClosedFor'] = (source) => void (theftSource ??= source);
  return { heartbeat, webhookWatch, webhookWriter: lead(webhookWriter), failClosedFor };
}

/** Publishes the webhook configuration for users who may not read it: the leader writes a copy, and each replica reports its version. */
function addWebhookCopy(
  context: ReplicaDependencies,
  { lead }: ReplicaComponents,
  { webhookWatch }: Keys,
  { roster }: Peers,
): void {
  if (context.isStandalone) return;
  let data: ReturnType<typeof webhookCopyOf> | null = null;
  const copy = lead(new LeaderConfigMap(context, { name: webhookCopyConfigMapName, data: () => data }));
  webhookWatch.events.on('change', () => {
    const { configuration } = webhookWatch;
    data = configuration && webhookCopyOf(configuration);
    copy.wake();
    roster.reportWebhook(configuration?.metadata?.resourceVersion ?? null);
  });
}

/** Joins the election and starts the heartbeat, and leaves in good order. */
function addService(
  { logger, sleep, config, isStandalone }: ReplicaDependencies,
  { add, leaderTasks }: ReplicaComponents,
  { leadership, roster }: Peers,
  { heartbeat, webhookWriter }: Registration,
  webhook: WebhookListener,
): Pick<Replica, 'onUnregister'> {
  const common = { logger, sleep, config, isStandalone };
  const removals: ((hurry: AbortSignal) => Promise<void>)[] = [];
  let startedHeartbeat: HeartbeatRenewer | null = null;
  const stop = (hurry: AbortSignal) =>
    leaveService(
      { ...common, leadership, roster, webhookWriter, removals, webhook, heartbeat: startedHeartbeat },
      hurry,
    );
  const startHeartbeat = (): void => {
    startedHeartbeat = heartbeat;
    heartbeat?.start();
  };
  add('service', { start: startHeartbeat });
  add('service', { start: () => leadership.start(leaderTasks), stop });
  return { onUnregister: (remove) => void removals.push(remove) };
}

/** Adds the probes that test whether the webhook is called, the statuses of policies, and the two ways to disable lockwarden. */
function addChecks(
  context: ReplicaDependencies,
  { add }: ReplicaComponents,
  { events, policies, addresses }: Watches & Keys,
  { leadership, roster }: Peers,
  { heartbeat, webhookWatch, webhookWriter }: Registration,
): Pick<Replica, 'canary' | 'describePolicies'> {
  const { client, clock, logger, sleep, config, metrics, failures, memories } = context;
  const { controls, nowMs, reachability, readiness, serverTime, sync } = context;
  const common = { client, clock, logger, sleep };
  const canary = new ApiServerProber({
    ...common,
    config,
    metrics,
    failures,
    memories,
    controls,
    reachability,
    readiness,
    serverTime,
    sync,
    webhookWriter,
    heartbeat,
    probeMark: addresses.probeMark,
  });
  const statuses = new PolicyStatusWriter({ ...common, failures, nowMs, policies, leadership });
  const refreshStatuses = (): void => void statuses.refresh();
  policies.on('update', refreshStatuses);

  // Called when lockwarden is suspended or turned off, and when that ends.
  const onChange = (): void => {
    leadership.wakeTasks();
    refreshStatuses();
  };
  const suspension = new SuspensionWatch({
    ...common,
    config,
    metrics,
    controls,
    nowMs,
    readiness,
    sync,
    events,
    roster,
    onChange,
  });
  const turnOff = new TurnOffWatch({ ...common, controls, serverTime, webhookWatch, heartbeat, onChange });
  for (const each of [statuses, periodicTask(tickMs, sleep, refreshStatuses), suspension])
    add('background', each);
  for (const each of [canary, turnOff]) add('checks', each);
  add('checks', { start: (stopping) => Promise.race([webhookWriter.registered, untilAborted(stopping)]) });
  add('checks', { start: () => logger.info({}, 'lockwarden registered') });
  return { canary, describePolicies: (conditions) => statuses.describeWith(conditions) };
}

type Watches = ReturnType<typeof addWatches>;
type Keys = ReturnType<typeof addCallKey>;
type Peers = ReturnType<typeof addPeers>;
type Registration = ReturnType<typeof addRegistration>;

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
    const load = platform.createLoad?.(clock);
    const base = createReplicaDependencies(config, { client, clock, logger, metrics }, platform.sleep, load);
    const context = { ...base, client: base.failures.observe(client) };
    const components = this.#components;
    const watches = addWatches(context, components);
    const { reporter, ...reports } = addReports(context, components, watches);
    const watchesAndKey = { ...watches, ...addCallKey(context, components, reporter) };
    const { webhook, reviewDeclarations } = addPorts(context, components, platform, watchesAndKey, reporter);
    const peers = addPeers(context, components, platform, watches, webhook);
    const registration = addRegistration(context, components, watchesAndKey, peers);
    addWebhookCopy(context, components, watchesAndKey, peers);
    const service = addService(context, components, peers, registration, webhook);
    const checks = addChecks(context, components, watchesAndKey, peers, registration);
    const { add, lead } = components;
    const parts = { ...watches, ...reports, ...peers, ...registration, ...service, ...checks };
    const onShown: Replica['onShown'] = (listener) => context.memories.onShown(listener);
    this.features = options.addFeatures(
      guardReplica({ ...parts, context, add, lead, onShown, reviewDeclarations }),
    );
    this.#context = context;
    this.readiness = context.readiness;
  }

  /**
   * Starts the replica. Resolves once the webhook is registered or the replica is stopped. Failed requests are retried without limit.
   *
   * @throws LockwardenError when a port cannot be listened on, or another installation already runs in the cluster
   */
  start(): Promise<void> {
    return this.#components.start(this.#stopping.signal);
  }

  /** Shuts the replica down. A second call cuts the shutdown short. */
  stop(): Promise<void> {
    if (this.#stopped !== null) this.#hurrying.abort();
    this.#stopping.abort();
    const context = this.#context;
    const hurry = this.#hurrying.signal;
    this.#stopped ??= this.#components.stop(hurry, shutdownDeadline(context, hurry), context.logger);
    return this.#stopped;
  }
}
