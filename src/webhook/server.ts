/**
 * Wires together the components of `lockwarden serve`. Each component is created once, receives the earlier components that it needs, and
 * joins one of the start-order groups in `components.ts`.
 */
import { periodicTask, untilAborted } from '../runtime/ports.ts';
import type { Clock } from '../runtime/clock.ts';
import type { ServeConfig } from './replica/config.ts';
import type { LockRef } from '../core/lock.ts';
import type { DecisionListener } from './judge/handler.ts';
import type { ObservedLock } from './judge/lock-table.ts';
import { processPauseCheckEveryMs } from './judge/pauses.ts';
import type { Protection } from '../features/protection/protection.ts';
import { Metrics } from './metrics/metrics.ts';
import type { Log } from './log/logger.ts';
import { RecentRejectionsStore } from './log/recent-rejections.ts';
import { processStartLogMessage } from './log/record.ts';
import { HeartbeatLeaseRenewer } from './heartbeat/heartbeat.ts';
import { StandInReconciler } from '../features/stand-in/reconciler.ts';
import type { Readiness } from './https/readiness.ts';
import * as adapters from './adapters.ts';
import { WebhookBypassMonitor } from '../features/bypasses/bypass-check.ts';
import { createWebhookBypassReporter } from '../features/bypasses/reporter.ts';
import { FrozenLeaseViewDetector } from '../features/stand-in/frozen-view-check.ts';
import { ApiServerProber } from './canary/prober.ts';
import { LockProtectionReporter } from '../features/protection/protection-report.ts';
import { ReplicaCertificates } from './replica/replica-certificates.ts';
import { ReplicaRoster } from './replica/roster.ts';
import { ComponentLifecycleManager } from './replica/components.ts';
import { connectToApiServerAtStartup } from './replica/connect.ts';
import { createReplicaDependencies, type ReplicaDependencies } from './replica/context.ts';
import { createPodAccessCheckLoop } from './facts/access-checks.ts';
import { HolderPodResolver } from './facts/holders.ts';
import { LockFactsConfigMapSyncer } from './facts/shared-facts.ts';
import { FlappingLockReporter } from '../features/diagnosis/warnings/flapping-locks.ts';
import { LockLossInvestigator } from '../features/diagnosis/incidents/recorder.ts';
import { LockLossReporter } from '../features/diagnosis/incidents/reporter.ts';
import { Leadership } from './replica/leadership.ts';
import { LockStatistics } from '../features/diagnosis/warnings/lock-statistics.ts';
import { LockWatches } from './replica/lock-watch.ts';
import { CandidateLockoutReporter } from '../features/lockouts/reporter.ts';
import { NearlyExpiredLeaseReporter } from '../features/diagnosis/warnings/near-misses.ts';
import { createNodeJsPlatform, type Platform } from './replica/platform.ts';
import { PolicyWatch } from './policies/policies.ts';
import { PolicyMistakeChecker } from '../features/lint/policy-checks.ts';
import { PolicyStatusWriter } from './policies/policy-status.ts';
import { ServiceAccountNameWatch } from '../features/lint/service-accounts.ts';
import { LocksUnderPolicyTest } from './policies/tested-locks.ts';
import { SharedHolderIdentityReporter } from '../features/diagnosis/warnings/shared-identities.ts';
import { shutdownDeadline, takeReplicaOutOfService } from './shutdown.ts';
import { ActivitySummaryConfigMapWriter } from '../features/summary/writer.ts';
import { SuspensionWatch } from './suspension-watch.ts';
import { WebhookConfigDeletionDetector } from './turn-off-watch.ts';
import { RivalWorkloadReporter } from '../features/diagnosis/warnings/two-workloads.ts';
import { createWebhookServer } from './webhook-server.ts';
import { WebhookConfigurationWriter } from './replica/webhook-writer.ts';

export interface ServerOptions {
  readonly log: Log;
  readonly clock: Clock;
  readonly metrics?: Metrics;
  /** The source of API clients, listeners and timers. The default uses this machine, and the cluster in the kubeconfig. */
  readonly platform?: Platform;
}

/** LIMIT: housekeeping need not refresh the gauges more often, because Prometheus scrapes them every fifteen seconds or so. */
const tickMs = 5_000;

function addState(context: ReplicaDependencies, { add }: ComponentLifecycleManager) {
  const { memories, serverTime, metrics, clock, sleep } = context;
  const sweep = periodicTask(tickMs, sleep, () => {
    memories.sweep(clock.monotonicMs());
    const { bounds } = serverTime;
    if (bounds !== null) metrics.serverClockWidthSeconds.set((bounds.max - bounds.min) / 1000);
  });
  const pulse = periodicTask(processPauseCheckEveryMs, sleep, () =>
    memories.pauses.runs(clock.monotonicMs()),
  );
  for (const each of [context.sync, sweep, pulse]) add('background', each);
  // Two Event recorders have separate queues, so that a flood of rejections cannot displace the Events about lockwarden itself.
  const events = add('background', adapters.createEventRecorder(context));
  const lockEvents = add('background', adapters.createEventRecorder(context));
  const locks = add('background', new LockWatches(context));
  const policies = add('background', new PolicyWatch({ ...context, locks }));
  const facts = add('background', new LockFactsConfigMapSyncer(context));
  memories.onFacts((lock, ownFacts) => facts.publish(lock, ownFacts));
  const holders = add('background', new HolderPodResolver(context));
  const onDecision: { readonly decided: DecisionListener }[] = [holders];
  add('background', createPodAccessCheckLoop(context));
  const accounts = add('background', new ServiceAccountNameWatch(context));
  const checks = new PolicyMistakeChecker({ ...context, store: policies.store, holders, accounts });
  const recent = new RecentRejectionsStore();
  const tested = new LocksUnderPolicyTest({ ...context, store: policies.store });
  return {
    events,
    lockEvents,
    locks,
    policies,
    store: policies.store,
    holders,
    checks,
    recent,
    tested,
    onDecision,
  };
}

function addPorts(
  context: ReplicaDependencies,
  { add }: ComponentLifecycleManager,
  platform: Platform,
  state: State,
) {
  const { config, client, logger } = context;
  const { store, checks, recent, tested, onDecision } = state;
  const report: DecisionListener = (...review) => onDecision.forEach((each) => each.decided(...review));
  const health = platform.createHealthServer(context.readiness, context.metrics.registry);
  const webhook = createWebhookServer(
    context,
    store,
    { report },
    platform.createWebhookListener,
    checks,
    tested,
  );
  const readApi = config.readPort === null ? null : adapters.createReadApi(context, store, recent);
  const listen = async (): Promise<void> => {
    logger.info(
      { healthPort: await health.listen(config.healthPort, config.bindAddress) },
      processStartLogMessage,
    );
    context.identity.port = await webhook.listen(config.port, config.bindAddress);
    logger.info({ port: context.identity.port, server: client.server }, 'webhook listening');
    const readPort = await readApi?.listen(config.readPort ?? 0, config.bindAddress);
    if (readPort !== undefined) logger.info({ readPort }, 'read API listening');
  };
  add('process', { start: listen, stop: () => health.close() });
  add('process', {
    start: (stopping) => connectToApiServerAtStartup(context, stopping),
    stop: () => client.close(),
  });
  add('service', { stop: () => readApi?.close() });
  return { webhook, servers: readApi === null ? [webhook] : [webhook, readApi] };
}

function addTasks(
  context: ReplicaDependencies,
  components: ComponentLifecycleManager,
  platform: Platform,
  state: State,
  ports: Ports,
) {
  const { add, lead, leaderTasks } = components;
  const { config, sync, logger } = context;
  const { events, lockEvents, policies, store, holders, checks } = state;
  const { webhook, servers } = ports;
  const electionClient = context.failures.observe(platform.createClient());
  const leadership = new Leadership({ ...context, electionClient, events });
  policies.on('change', () => leadership.wakeTasks());
  void sync.done.then(() => leadership.wakeTasks());
  const roster = add('background', new ReplicaRoster({ ...context, leadership }));
  const forCertificates = { ...context, servers, events, leadership, roster, issuer: platform.issuer };
  const certificates = lead(add('background', new ReplicaCertificates(forCertificates)));
  const webhookWriter = lead(
    add('background', new WebhookConfigurationWriter({ ...context, store, certificates })),
  );
  const heartbeat = config.standIn ? new HeartbeatLeaseRenewer(context) : null;
  const standInKeeper = lead(new StandInReconciler({ ...context, heartbeat }, store));
  if (config.fences) lead(adapters.createFenceReconciler(context, store, checks));
  const { renewals, failover } = adapters.createFailoverAndRenewalTracker(
    context,
    store,
    lockEvents,
    state.tested,
  );
  lead(failover);

  let started: HeartbeatLeaseRenewer | null = null;
  add('service', { start: () => (started = heartbeat)?.start() });
  add('service', { start: () => leadership.start(leaderTasks) });
  const stop = (hurry: AbortSignal) =>
    takeReplicaOutOfService(
      { ...context, leadership, roster, webhookWriter, standInKeeper, webhook, heartbeat: started },
      hurry,
    );
  add('service', { stop });

  const canary = add('checks', new ApiServerProber({ ...context, webhookWriter, heartbeat }));
  if (heartbeat !== null) lead(new FrozenLeaseViewDetector({ ...context, heartbeat, standInKeeper, canary }));
  const forReport = { ...context, store, holders, roster, webhookWriter, standInKeeper, heartbeat, canary };
  const protection = lead(new LockProtectionReporter(forReport));
  renewals.onChange(({ before, after }) => protection.shown(before, after));
  const forStatuses = { ...context, policies, checks, leadership, failover, standInKeeper, protection };
  const statuses = add('background', new PolicyStatusWriter(forStatuses));
  const refreshStatuses = (): void => void statuses.refresh();
  add('background', periodicTask(tickMs, context.sleep, refreshStatuses));
  policies.on('update', refreshStatuses);

  // An administrator can disable lockwarden in two ways: by suspending it, or by deleting its webhook configuration.
  const onChange = (): void => {
    leadership.wakeTasks();
    refreshStatuses();
  };
  add('background', new SuspensionWatch({ ...context, events, onChange }));
  add('checks', new WebhookConfigDeletionDetector({ ...context, webhookWriter, heartbeat, onChange }));

  add('checks', { start: (stopping) => Promise.race([webhookWriter.registered, untilAborted(stopping)]) });
  add('checks', { start: () => logger.info({}, 'lockwarden registered') });
  add('checks', { start: () => void sync.done.then(() => standInKeeper.enable()) });
  return { roster, webhookWriter, renewals, canary, protection };
}

/** Adds the components that report on locks. None of them can change an admission decision. */
function addReports(
  context: ReplicaDependencies,
  { add }: ComponentLifecycleManager,
  state: State,
  tasks: Tasks,
): void {
  const { lockEvents: events, locks, policies, store, recent, tested, onDecision } = state;
  const { roster, webhookWriter, renewals, canary, protection } = tasks;
  const summary = add('background', new ActivitySummaryConfigMapWriter({ ...context, canary, roster }));
  const decisions = add(
    'reporting',
    adapters.createDecisionReporter(context, { policies, recent, events, summary }),
  );
  // `lockwarden test` stages thefts on purpose, so admission decisions about a lock that it is testing are not reported.
  const onRealDecision = (report: DecisionListener): void => {
    onDecision.push({
      decided: (write, decision, reviewUid) => {
        if (!tested.has(write.lock)) report(write, decision, reviewUid);
      },
    });
  };
  onRealDecision((...review) => decisions.report(...review));

  const statistics = new LockStatistics({ ...context, isTested: (lock) => tested.has(lock) });
  context.memories.onShown((lock, before, after) => statistics.measureLag(lock, before, after));
  renewals.onChange(({ lock, before, after }) => statistics.record(lock, before, after));
  const nearMisses = new NearlyExpiredLeaseReporter({ ...context, events });
  // Events about flapping locks, competing workloads and shared identities get a recorder of their own. The CLI relies on these Events, so
  // a flood of rejections must not displace them.
  const findingEvents = add('background', adapters.createEventRecorder(context));
  const flapping = new FlappingLockReporter({ ...context, events: findingEvents });
  const moves = add('background', new RivalWorkloadReporter({ ...context, renewals, events: findingEvents }));
  renewals.onChange((change) => {
    if (!tested.has(change.lock)) for (const each of [nearMisses, flapping, moves]) each.changed(change);
  });
  const sharing = new SharedHolderIdentityReporter({ ...context, events: findingEvents });
  renewals.onWrite((tracked, before, after) => sharing.stored(tracked, before, after));
  const lockouts = add('background', new CandidateLockoutReporter(context));

  const report = createWebhookBypassReporter(context, events, summary);
  const bypasses = new WebhookBypassMonitor({ ...context, store, protection, webhookWriter, roster, report });
  add('background', bypasses);
  locks.onEvent((lock, before, stored, isDeleted) => {
    if (!tested.has(lock)) bypasses.event(lock, before, stored, isDeleted);
  });
  // The detection of writes that bypassed the webhook also receives the decisions about locks that `lockwarden test` is using. Another
  // replica may not know of the test yet, and would otherwise report an allowed write as a bypass.
  onDecision.push(bypasses);

  const reporter = new LockLossReporter({ ...context, events, summary });
  const incidents = add('background', new LockLossInvestigator({ ...context, renewals, bypasses, reporter }));
  renewals.onChange((change) => incidents.changed(change));
  recent.subscribe(({ record }) => incidents.refused(record));
  for (const each of [sharing, lockouts, incidents])
    onRealDecision((write, decision) => each.decided(write, decision));
  context.metrics.incidents.leaderless.follow(() => incidents.leaderless);
}

type State = ReturnType<typeof addState>;
type Ports = ReturnType<typeof addPorts>;
type Tasks = ReturnType<typeof addTasks>;

/** One replica of lockwarden. `start` and `stop` may be called in any order, and `stop` more than once. */
export class Server {
  readonly readiness: Readiness;
  readonly #context: ReplicaDependencies;
  readonly #protection: LockProtectionReporter;
  readonly #components = new ComponentLifecycleManager();
  readonly #stopping = new AbortController();
  readonly #hurrying = new AbortController();
  #stopped: Promise<void> | null = null;

  /** @throws LockwardenError when the kubeconfig cannot be used */
  constructor(config: ServeConfig, options: ServerOptions) {
    const {
      log: logger,
      clock,
      metrics = new Metrics(clock),
      platform = createNodeJsPlatform(config),
    } = options;
    const client = platform.createClient();
    const plain = createReplicaDependencies(config, { client, clock, logger, metrics }, platform.sleep);
    const context = { ...plain, client: plain.failures.observe(client) };
    const state = addState(context, this.#components);
    const ports = addPorts(context, this.#components, platform, state);
    const tasks = addTasks(context, this.#components, platform, state, ports);
    addReports(context, this.#components, state, tasks);
    [this.#context, this.#protection, this.readiness] = [context, tasks.protection, context.readiness];
  }

  /**
   * Starts the replica, and resolves once the webhook is registered or the replica is stopped. Failed requests to the API server are
   * retried without limit.
   *
   * @throws LockwardenError when a port cannot be listened on, or another lockwarden installation already runs in the cluster
   */
  start(): Promise<void> {
    return this.#components.start(this.#stopping.signal);
  }

  protectionOf(lock: LockRef): Protection {
    return this.#protection.of(lock).now;
  }

  shown(lock: LockRef): ObservedLock | null {
    const { memories, clock } = this.#context;
    return memories.shown(lock, clock.monotonicMs());
  }

  /**
   * Shuts the replica down: gives up the leadership, unregisters the webhook if the process runs alone, and drains the connections. A
   * second call cuts the shutdown short.
   */
  stop(): Promise<void> {
    if (this.#stopped !== null) this.#hurrying.abort();
    this.#stopping.abort();
    const [context, hurry] = [this.#context, this.#hurrying.signal];
    return (this.#stopped ??= this.#components.stop(hurry, shutdownDeadline(context, hurry), context.logger));
  }
}
