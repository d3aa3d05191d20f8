/** Creates and connects the parts of `lockwarden serve`: watches, clock, judge, listeners and registration. It makes no decisions. */
import { LockMemories } from '../webhook/lock-memories.ts';
import type { Clock } from '../clock.ts';
import type { ServeConfig } from '../config.ts';
import { lockKinds, type LockRef, type LockWrite } from '../core/lock.ts';
import { LockwardenError } from '../errors.ts';
import { createKubeClient } from '../api-server/client.ts';
import { clusterIdentity } from '../api-server/cluster-identity.ts';
import { isKind } from '../api-server/errors.ts';
import { EventRecorder } from '../api-server/event-recorder.ts';
import type { JsonObject } from '../api-server/json.ts';
import { loadKubeconfig } from '../api-server/kubeconfig.ts';
import { ownName } from '../api-server/own-user.ts';
import { untilAborted } from '../api-server/ports.ts';
import { isNodeLease } from '../policy/built-in.ts';
import { waiting, type DeadHolder } from '../policy/policy.ts';
import type { ReadApi } from '../read-api/read-api.ts';
import type { Log } from '../records/logger.ts';
import { DecisionReporter } from '../records/decision-reporter.ts';
import { RecentRejections } from '../records/recent-rejections.ts';
import { createHealthServer, type HealthServer } from '../webhook/health.ts';
import type { HttpsListener } from '../webhook/https.ts';
import { createMetrics, type Metrics } from '../metrics/metrics.ts';
import { Readiness } from '../webhook/readiness.ts';
import { inertObjects, switchObjects } from '../cel/switch-policies.ts';
import { Failover } from '../failover/failover.ts';
import { InitialSync, optionalSyncTimeoutMs } from './initial-sync.ts';
import { Canary } from './canary.ts';
import { createWebhookServer } from './webhook-server.ts';
import { Shutdown } from './shutdown.ts';
import { otherInstallation } from './other-installation.ts';
import { Policies } from './policies.ts';
import { Heartbeat } from './heartbeat.ts';
import { createReadApi } from './create-read-api.ts';
import { LockTally } from './lock-tally.ts';
import { LockWatches } from './lock-watches.ts';
import { watchedKinds } from './policy-watch.ts';
import { Replica } from './replica.ts';
import { retryUntilReachable } from './retry-until-reachable.ts';
import { ServerTime } from './server-time.ts';
import { SharedFacts } from './shared-facts.ts';
import { SwitchKeeper } from './switch-keeper.ts';

export interface ServerPorts {
  readonly log: Log;
  readonly clock: Clock;
  readonly version?: string;
  /** Adds the process metrics. Allowed only once per process. */
  readonly processMetrics?: boolean;
}

const sharedFactsKind = 'SharedFacts';
/** LIMIT: gauges are scraped every fifteen seconds or so. */
const tickMs = 5_000;

/** Guards one cluster. `start` and `stop` may be called in any order, `stop` more than once. */
export class Server {
  readonly readiness: Readiness;
  readonly #config: ServeConfig;
  readonly #ports: ServerPorts;
  readonly #common;
  readonly #memories = new LockMemories({ isApart: isNodeLease });
  readonly #tally: LockTally;
  readonly #failover: Failover;
  readonly #caches = new InitialSync({ needed: watchedKinds, useful: [...lockKinds, sharedFactsKind] });
  readonly #metrics: Metrics;
  readonly #health: HealthServer;
  readonly #edge: HttpsListener;
  /** Null: the read API is off. */
  readonly #readApi: ReadApi | null;
  readonly #watches: LockWatches;
  readonly #policies: Policies;
  /** Null: the admission policies of the switch are managed externally. */
  readonly #switch: SwitchKeeper | null;
  readonly #replica: Replica;
  readonly #events: EventRecorder;
  /** A separate recorder, so that a flood of refusals cannot displace lockwarden's own Events, such as elections. */
  readonly #lockEvents: EventRecorder;
  readonly #reporter: DecisionReporter;
  readonly #canary: Canary;
  /** Null: the switch is left off. */
  readonly #guardLease: Heartbeat | null;
  readonly #sharedFacts: SharedFacts;
  readonly #serverNow: ServerTime;
  readonly #ending: Shutdown;
  #isRegistered = false;
  #hasBegun = false;
  readonly #registered = Promise.withResolvers<undefined>();
  readonly #stopping = new AbortController();
  /** The port that is really listened on. */
  #port = 0;
  /** Which cluster this is; null: not known. */
  #cluster: string | null = null;
  /** This process's user name at the API server; null: not known. */
  #username: string | null = null;
  #ticking: NodeJS.Timeout | null = null;
  /** Ends the wait for the optional lists of `InitialSync`. */
  #waiting: NodeJS.Timeout | null = null;
  #stopped: Promise<void> | null = null;

  /** @throws LockwardenError when the kubeconfig cannot be used */
  constructor(config: ServeConfig, ports: ServerPorts) {
    const { clock, log, processMetrics = false } = ports;
    const { kubeconfig: file, context, namespace, replicaName, election } = config;
    const kubeconfig = loadKubeconfig({ file: file ?? undefined, context: context ?? undefined });
    const client = createKubeClient(kubeconfig);
    const common = { client, namespace, memories: this.#memories, clock, log, logger: log };
    const metrics = createMetrics(clock, { processMetrics });
    const readiness = new Readiness(
      // With several replicas, readiness does not wait for the registration: a replica must be reachable before API servers call it.
      election === null
        ? ['certificate', 'caches', 'webhook', 'serving']
        : ['certificate', 'caches', 'serving'],
    );
    this.#config = config;
    this.#ports = ports;
    this.#common = common;
    this.#metrics = metrics;
    this.readiness = readiness;
    this.#serverNow = new ServerTime(client, this.#memories, clock);
    this.#tally = this.#createTally();
    this.#policies = this.#createPolicies();
    this.#watches = this.#createWatches();
    this.#sharedFacts = new SharedFacts({ ...common, metrics: metrics.sharedFacts });
    this.#events = this.#createEvents();
    this.#lockEvents = this.#createEvents();

    const recent = new RecentRejections();
    const nowMs = (): number => this.#serverNow.estimateMs;
    const judging = { ...common, policies: this.#policies, recent, nowMs, replicaName };
    const reports = { instance: replicaName, events: this.#lockEvents, dropped: metrics.reviewsDropped };
    this.#reporter = new DecisionReporter({ ...judging, ...reports });
    this.#edge = createWebhookServer({
      ...{ ...judging, reporter: this.#reporter, metrics, readiness },
      isReleaser: (write) => this.#isReleaser(write),
    });
    this.#readApi = config.readPort === null ? null : createReadApi({ ...judging, metrics });
    this.#health = createHealthServer(readiness, metrics.registry);

    this.#switch = config.generatePolicies ? this.#createSwitch() : null;
    this.#failover = this.#createFailover();
    this.#replica = this.#createReplica(kubeconfig);
    this.#guardLease = config.standIn
      ? new Heartbeat({ ...common, name: replicaName, metrics: metrics.guardLease })
      : null;
    this.#canary = new Canary({
      ...{ ...common, metrics: metrics.canary, readiness },
      mend: () => this.#replica.repairConfiguration(),
      onProof: (proof) => this.#guardLease?.proven(proof),
    });
    this.#ending = this.#createEnding();
    metrics.followReadiness(() => readiness.ready);
    metrics.locks.follow(this.#tally);
    this.#memories.onFacts((lock, facts) => this.#sharedFacts.publish(lock, facts));
    this.#memories.onShown((lock, before, after) => {
      this.#tally.shown(lock, before, after);
      this.#failover.shown(lock, before, after);
    });
    void this.#sharedFacts.synced.then(() => this.#synced(sharedFactsKind));
  }

  /**
   * Starts serving and registers the webhook. Resolves once it is registered or stopped. Requests that the API server refuses or does not
   * answer are retried without limit.
   *
   * @throws LockwardenError when a port cannot be listened on, or another lockwarden guards the cluster
   */
  async start(): Promise<void> {
    const { log } = this.#ports;
    const { healthPort: wanted, port, bindAddress } = this.#config;
    const healthPort = await this.#health.listen(wanted, bindAddress);
    log.info({ healthPort }, 'health port listening');
    this.#port = await this.#edge.listen(port, bindAddress);
    log.info({ port: this.#port, server: this.#common.client.server }, 'webhook listening');
    if (this.#readApi !== null) {
      const readPort = await this.#readApi.listen(this.#config.readPort ?? 0, bindAddress);
      log.info({ readPort }, 'read API listening');
    }
    const heard = await this.#retry('API server not reached', () => this.#meetServer());
    if (heard === null || this.#stopping.signal.aborted) return;
    this.#hasBegun = true;
    this.#waiting = setTimeout(() => {
      this.#caches.waited();
      this.#lookAtCaches();
    }, optionalSyncTimeoutMs).unref();
    this.#serverNow.start();
    this.#watches.start();
    this.#policies.start();
    this.#replica.start({ port: this.#port, cluster: this.#cluster });
    this.#sharedFacts.start();
    this.#guardLease?.start();
    this.#reporter.start();
    this.#ticking = setInterval(() => this.#tick(), tickMs).unref();
    await Promise.race([this.#registered.promise, untilAborted(this.#stopping.signal)]);
  }

  /** Counts a dropped log line in a metric, since it cannot be logged. */
  lineDropped(): void {
    this.#metrics.logLinesDropped.inc();
  }

  /** Resigns, unregisters a standalone process, and drains the connections. A second call cuts the shutdown short. */
  stop(): Promise<void> {
    if (this.#stopped !== null) this.#ending.hurry();
    this.#stopped ??= this.#stopOnce();
    return this.#stopped;
  }

  async #stopOnce(): Promise<void> {
    this.#stopping.abort();
    await this.#ending.run();
    if (this.#ticking !== null) clearInterval(this.#ticking);
    if (this.#waiting !== null) clearTimeout(this.#waiting);
    await this.#health.close();
    this.#common.client.close();
  }

  #createEnding(): Shutdown {
    const others = [this.#events, this.#lockEvents, this.#serverNow, this.#policies];
    return new Shutdown(this.#config, {
      canary: this.#canary,
      guardLease: this.#guardLease,
      hasBegun: () => this.#hasBegun,
      replica: this.#replica,
      switchKeeper: this.#switch,
      edge: this.#edge,
      readApi: this.#readApi,
      reporter: this.#reporter,
      others: [...others, this.#sharedFacts, this.#watches],
      log: this.#ports.log,
    });
  }

  #createEvents(): EventRecorder {
    const { client, clock, logger } = this.#common;
    return new EventRecorder(client, {
      ...{ instance: this.#config.replicaName, clock, logger },
      nowMs: () => this.#serverNow.estimateMs,
      onDrop: (cause) => this.#metrics.eventsDropped.inc({ cause }),
    });
  }

  #createReplica(kubeconfig: ReturnType<typeof loadKubeconfig>): Replica {
    return new Replica({
      ...this.#common,
      config: this.#config,
      kubeconfig,
      version: this.#ports.version ?? '',
      servers: [this.#edge, this.#readApi].filter((each) => each !== null),
      policies: this.#policies,
      caches: this.#caches,
      tasks: [this.#failover, this.#switch].filter((each) => each !== null),
      metrics: this.#metrics.replica,
      readiness: this.readiness,
      nowMs: () => this.#serverNow.atLeastMs,
      onRegistered: () => this.#onRegistered(),
      record: (happening) => this.#events.record(happening),
    });
  }

  /** A person who runs lockwarden outside the cluster may share its user name. So the name counts only for locks with early release. */
  #isReleaser({ lock, requester }: LockWrite): boolean {
    return requester.username === this.#username && this.#deadHolderFor(lock).action.startsWith('Release');
  }

  #deadHolderFor(lock: LockRef): DeadHolder {
    return this.#policies.effectiveFor(lock)?.deadHolder ?? waiting;
  }

  #createFailover(): Failover {
    return new Failover({
      ...this.#common,
      deadHolderFor: (lock) => this.#deadHolderFor(lock),
      holderPodOf: (lock) => this.#memories.holderPod(lock),
      nowMs: () => this.#serverNow.estimateMs,
      recordEvent: (happening) => this.#lockEvents.record(happening),
      count: (outcome) => this.#metrics.deadHolders.inc({ outcome }),
    });
  }

  #createSwitch(): SwitchKeeper {
    return new SwitchKeeper({
      ...this.#common,
      isAlone: this.#config.election === null,
      desired: () => this.#desiredSwitch(),
    });
  }

  /** The desired objects of the switch; null until the webhook is registered and the initial sync is done. */
  #desiredSwitch(): ((username: string) => readonly JsonObject[]) | null {
    const { namespace: ownNamespace, standIn } = this.#config;
    if (!standIn) return () => inertObjects;
    if (!this.#isRegistered || !this.#caches.state.ready) return null;
    const scope = this.#policies.switchScope();
    return (username) => switchObjects({ scope, ownNamespace, username });
  }

  #createWatches(): LockWatches {
    return new LockWatches({
      ...this.#common,
      metrics: this.#metrics.watch,
      onConnection: (connected, why) => this.readiness.tell('watch', connected, why),
      onSynced: (kind) => this.#synced(kind),
    });
  }

  #createTally(): LockTally {
    return new LockTally({
      monotonicNow: () => this.#ports.clock.monotonicMs(),
      serverNow: () => this.#serverNow.bounds,
      onLag: (kind, seconds) => this.#metrics.locks.watchLagSeconds.observe({ kind }, seconds),
    });
  }

  #createPolicies(): Policies {
    return new Policies({
      ...this.#common,
      ownNamespace: this.#config.namespace,
      locks: (): Iterable<LockRef> => this.#memories.locks(),
      nowMs: () => this.#serverNow.estimateMs,
      leads: () => this.#replica.leads,
      // Externally managed admission policies are assumed to exist.
      standsIn: () => this.#config.standIn && (this.#switch?.standsIn ?? true),
      outlookOf: (lock) => this.#failover.outlook(lock),
      onSynced: (kind) => {
        // This comes first, so that the initial sync also waits for the Leases of nodes if a policy names them.
        this.#includeNodes();
        this.#synced(kind);
      },
      onNamespaceDeleted: (name) => this.#memories.namespaceDeleted(name),
      onChange: () => {
        this.#includeNodes();
        this.#replica.policiesChanged();
      },
    });
  }

  /** The Leases of nodes are watched once a policy names them. */
  #includeNodes(): void {
    if (!this.#policies.namesNodes || !this.#watches.includeNodes()) return;
    this.#caches.alsoUseful('NodeLease');
    this.#lookAtCaches();
  }

  #synced(kind: string): void {
    this.#caches.filled(kind);
    this.#lookAtCaches();
  }

  #lookAtCaches(): void {
    const { ready, why } = this.#caches.state;
    this.readiness.set('caches', ready, why);
    if (ready) this.#replica.policiesChanged();
  }

  #onRegistered(): void {
    if (this.#stopping.signal.aborted || this.#isRegistered) return;
    this.#isRegistered = true;
    this.#ports.log.info({}, 'lockwarden registered');
    this.#registered.resolve(undefined);
    this.#switch?.wake();
    this.#canary.start();
  }

  /**
   * Startup checks: looks for another lockwarden, and gets the cluster's identity, the time and this process's user name.
   *
   * @throws LockwardenError `AlreadyGuarded`
   */
  async #meetServer(): Promise<true> {
    const { signal } = this.#stopping;
    const other = await otherInstallation(this.#common.client, this.#config, signal);
    if (other !== null) {
      throw new LockwardenError(
        'AlreadyGuarded',
        `another lockwarden guards this cluster already, through ${other}, so this one ends and has changed nothing; if the other is gone, run \`kubectl delete validatingwebhookconfiguration lockwarden\``,
      );
    }
    if (this.#config.election === null) await this.#createNamespace(signal);
    this.#cluster = await clusterIdentity(this.#common.client, signal);
    await this.#serverNow.learn(signal);
    // An old API server cannot report the user name. The webhook then judges lockwarden's early releases like anybody else's.
    this.#username = await ownName(this.#common.client, signal).catch(() => null);
    return true;
  }

  /** A standalone process is not installed from manifests, so it creates its namespace itself. */
  async #createNamespace(signal: AbortSignal): Promise<void> {
    const { namespace } = this.#config;
    try {
      const body = { metadata: { name: namespace } };
      await this.#common.client.request({ method: 'POST', path: '/api/v1/namespaces', body, signal });
      this.#ports.log.info({ namespace }, 'namespace created');
    } catch (error) {
      // Without the right to create it, it may still be there. If it is not, the canary says so.
      if (!isKind(error, 'already-exists') && !isKind(error, 'forbidden')) throw error;
    }
  }

  #retry<T>(message: string, attempt: () => Promise<T>): Promise<T | null> {
    return retryUntilReachable(attempt, {
      logger: this.#ports.log,
      signal: this.#stopping.signal,
      message,
      onFailure: (reason) => this.readiness.set('certificate', false, reason),
    });
  }

  #tick(): void {
    this.#memories.sweep(this.#ports.clock.monotonicMs());
    void this.#policies.refreshStatuses();
    const serverNow = this.#serverNow.bounds;
    if (serverNow === null) return;
    this.#metrics.serverClockWidthSeconds.set((serverNow.max - serverNow.min) / 1000);
    for (const kind of lockKinds) this.#metrics.locks.tracked.set({ kind }, this.#watches.tracked(kind));
  }
}
