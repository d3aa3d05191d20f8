/**
 * Saves what this replica has seen in the summary: soon after something notable, otherwise every few minutes, and at shutdown. Each write
 * is conditional on the resourceVersion, so replicas need no leader for this, and never overwrite each other's rows.
 */
import { isWriteRace } from '../../../kube-client/errors.ts';
import type { ConfigMap } from '../../../kube-client/objects.ts';
import { sendObjectRequest, get } from '../../../kube-client/requests.ts';
import { Loop } from '../../../runtime/loop.ts';
import { TimeSlicer } from '../../../runtime/pacer.ts';
import { abortAfter, repeatUntilAborted, untilAborted } from '../../../runtime/ports.ts';
import { retryOnConflict } from '../../../kube-client/retry-on-conflict.ts';
import type { MonotonicMs } from '../../../core/time/time.ts';
import { messageOf } from '../../../runtime/errors.ts';
import type { RejectionRecord } from '../../../webhook/log/record-schema.ts';
import type { LeaseRecord } from '../../../election/record.ts';
import { isHeartbeatLive } from '../../../webhook/heartbeat/heartbeat-record.ts';
import { TokenBucket, type RateLimit } from '../../../runtime/token-bucket.ts';
import type { ReplicaReport } from '../../../webhook/replica/presence.ts';
import { summaryConfigMapName } from '../../../webhook/replica/names.ts';
import {
  emptySummary,
  parseSummary,
  checksSaveGapMs,
  idleSaveIntervalMs,
  summaryDataKey,
  summaryConfigMapRef,
} from '../summary.ts';
import type { CommonDependencyKeys, PickDependencies } from '../../../webhook/replica/context.ts';
import { stalledLogMessage } from '../../../webhook/log/record.ts';
import { requestLimits } from '../../../webhook/https/limits.ts';
import type { Guard } from '../../../webhook/feature.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { policiesHashOf } from '../../../enforcing/enforced.ts';
import { gapBeforeBypass, recordsOfFeature, type DatedBypass, type TimePeriod } from '../coverage.ts';
import { ChecksTracker } from './checks-tracker.ts';
import { mergeBatch, type SummaryBatch } from './batch.ts';
import { SummaryBuffer, type ObservedLoss } from './unsaved.ts';
import { unknownWorth, rowPriorityBy, type Worth } from '../row-priority.ts';

interface Options extends PickDependencies<
  CommonDependencyKeys | 'controls' | 'nowMs' | 'readiness' | 'sync' | 'failures',
  'logLevel' | 'namespace' | 'replicaName'
> {
  readonly canary: { readonly isProven: boolean | null };
  readonly heartbeat?: { readonly record: LeaseRecord | null } | null;
  readonly roster: {
    saved?: ReplicaReport['saved'];
    living(): readonly Pick<ReplicaReport, 'name' | 'saidAtMs' | 'saved'>[];
  };
  readonly store: PolicyStore;
  readonly guard?: Guard;
}

/** LIMIT: both the precision of the watched periods, and the longest delay before a first violation or lost leader is saved. */
const tickMs = 1_000;
/** LIMIT: a timer this late means that the process was stalled and has missed calls, so the interval does not count as watched. */
const stalledMs = 10_000;
/**
 * The rate limit for saves before the regular one is due.
 * LIMIT: a single theft is saved at once, and a flood causes one write a minute.
 */
const earlySaves: RateLimit = { burst: 5, perSecond: 1 / 60 };
/**
 * The rate limit for saves after a change of the checks.
 * LIMIT: `review --may-enforce` waits for such a save, and a tenant can change its policies without end.
 */
const savesOfChecks: RateLimit = { burst: 10, perSecond: 1_000 / checksSaveGapMs };
/**
 * The pause after a failed save.
 * LIMIT: it spares a struggling API server another large write.
 */
const retryMs = 15_000;
/**
 * The timeout of the last save.
 * LIMIT: the save at shutdown takes two requests, and the pod has ten seconds left after draining its connections.
 */
const lastSaveMs = 3_000;

const labels = { 'app.kubernetes.io/managed-by': 'lockwarden', 'lockwarden.dev/component': 'summary' };

export class SummaryWriter {
  readonly #options: Options;
  readonly #loop: Loop;
  #earlySaves = new TokenBucket(earlySaves);
  readonly #savesOfChecks = new TokenBucket(savesOfChecks);
  readonly #stopping = new AbortController();
  readonly #checks: ChecksTracker;
  /** The id of this run. Empty until `start` is called. */
  #id = '';
  #startedMs = 0;
  #unsaved: SummaryBuffer;
  /** The batch whose write is not confirmed. It is sent again unchanged, so that a duplicate can be recognized by its number. */
  #sent: SummaryBatch | null = null;
  #batches = 0;
  /** The last tick, if this replica was ready and called then. Otherwise null. */
  #watching: { readonly at: MonotonicMs; readonly serverMs: number } | null = null;
  #wasWatchingAtSave = false;
  #peers: readonly string[] = [];

  constructor(options: Options) {
    this.#options = options;
    this.#unsaved = new SummaryBuffer(this.#nowMs);
    this.#checks = new ChecksTracker(options.store);
    this.#loop = new Loop({
      check: (signal) => this.#save({ hasEnded: false }, signal).then(() => idleSaveIntervalMs),
      onError: (error) => this.#failed(error),
      retryMs,
      sleep: options.sleep,
    });
  }

  /** Starts observing and saving. Call this once the API server's time is known, and before any admission request is answered. */
  start(): void {
    this.#startedMs = this.#nowMs;
    this.#unsaved = new SummaryBuffer(this.#startedMs, this.#worth);
    this.#id = `${this.#options.config.replicaName}@${this.#startedMs}`;
    this.#loop.start();
    const { guard, sleep } = this.#options;
    const tick = () => this.#tick();
    void repeatUntilAborted(guard?.(tick) ?? tick, tickMs, sleep, this.#stopping.signal);
    const follow = () => this.#followChecks();
    void (guard?.(follow) ?? follow)();
  }

  /** Looks at the checks each second, and has a change saved. */
  async #followChecks(): Promise<void> {
    const { clock, sleep, sync } = this.#options;
    const { signal } = this.#stopping;
    await Promise.race([sync.done, untilAborted(signal)]);
    while (!signal.aborted) {
      const pass = this.#checks.pass(() => this.#nowMs);
      await new TimeSlicer(this.#options, signal).forEach(pass, () => undefined);
      const isDue = this.#checks.isUnsaved && this.#sent === null;
      if (isDue && this.#savesOfChecks.take(clock.monotonicMs())) this.#loop.wake();
      await sleep(tickMs, signal);
    }
  }

  lockAppeared(namespace: string): void {
    this.#checks.lockAppeared(namespace, this.#nowMs);
  }

  /**
   * Resets the rate limit for early saves. Call this at SIGTERM: an eviction may kill the process before it has drained its connections, so
   * no save may wait.
   */
  leave(): void {
    this.#earlySaves = new TokenBucket(earlySaves);
  }

  /** Saves for the last time. Call this after the last admission request has been answered. Never throws. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#loop.stop();
    if (this.#id === '') return;
    const signal = abortAfter(lastSaveMs, this.#options.sleep);
    await this.#save({ hasEnded: true }, signal).catch((error: unknown) => this.#failed(error));
  }

  violated(record: RejectionRecord): void {
    // A dry run must leave nothing behind in the cluster.
    if (!record.dryRun) this.#unsaved.addViolation(record);
  }

  changed(namespace: string, atMs: number): void {
    this.#unsaved.addChange(namespace, Math.floor(atMs));
  }

  /** Notes a write that broke no rule only because a policy has lengthened the tolerance. */
  tolerated(namespace: string): void {
    const allowed = {
      rules: ['PrematureTakeover'],
      policies: policiesHashOf(this.#options.store, namespace),
    };
    this.#unsaved.addNote({
      of: 'early takeovers',
      namespace,
      fromMs: this.#nowMs,
      toMs: this.#nowMs + 1,
      allowed,
    });
  }

  bypassed(bypass: DatedBypass): void {
    const { fromMs, toMs } = gapBeforeBypass(bypass);
    this.#unsaved.addNote({ of: 'bypasses', namespace: '', fromMs, toMs, mayBeHolder: bypass.mayBeHolder });
  }

  answeredLate(period: TimePeriod): void {
    this.#unsaved.addNote({ of: 'late answers', namespace: '', ...period });
  }

  missedKey(period: TimePeriod): void {
    this.#unsaved.addNote({ of: 'unrecognised calls', namespace: '', ...period });
  }

  featureFailed(feature: string, period: TimePeriod): void {
    for (const kind of recordsOfFeature.get(feature) ?? [])
      this.#unsaved.addNote({ of: `missed ${kind}`, namespace: '', ...period });
  }

  observed(incident: ObservedLoss): void {
    this.#unsaved.addIncident(incident);
  }

  get #nowMs(): number {
    return Math.floor(this.#options.nowMs());
  }

  readonly #worth = (): Worth =>
    this.#options.sync.isDone ? rowPriorityBy(this.#options.store) : unknownWorth;

  #tick(): void {
    this.#observe();
    // Tell the other replicas up to when nothing is unsaved. Calls of the last seconds are left out: they are recorded after their answers.
    if (!this.#unsaved.hasNews && this.#sent === null)
      this.#options.roster.saved = { run: this.#id, toMs: this.#nowMs - requestLimits.callerTimeoutMs };
    const isWatching = this.#watching !== null;
    const isDue = this.#unsaved.hasNews || isWatching !== this.#wasWatchingAtSave;
    if (!isDue || this.#sent !== null) return;
    if (this.#earlySaves.take(this.#options.clock.monotonicMs())) this.#loop.wake();
  }

  #observe(): void {
    const { clock, controls, readiness, canary, heartbeat } = this.#options;
    const before = this.#watching;
    const now = { at: clock.monotonicMs(), serverMs: this.#nowMs };
    // What the stand-in rejects never reaches the webhook.
    const isStandInAsleep = !heartbeat || isHeartbeatLive(heartbeat.record, now.serverMs);
    // During a suspension, API servers skip the webhooks that fail closed, so some writes are never seen.
    const isWatching =
      isStandInAsleep && canary.isProven === true && readiness.ready && controls.suspension === null;
    this.#watching = isWatching ? now : null;
    if (isWatching && before !== null && now.at - before.at < stalledMs) {
      // If the API server's clock has jumped, the skipped interval does not count as watched.
      const isSteady = Math.abs(now.serverMs - before.serverMs) < 2 * stalledMs;
      if (isSteady) this.#unsaved.addWatched({ fromMs: before.serverMs, toMs: now.serverMs });
    }
    // A replica that stalls never reads the calls that were still connecting.
    if (before !== null && now.at - before.at >= tickMs + requestLimits.callerTimeoutMs)
      this.#stalled(Math.floor(now.serverMs - (now.at - before.at)), now.serverMs);
    // Two intervals, so that a late timer leaves no gap.
    if (controls.suspension !== null)
      this.#unsaved.addSuspended({ fromMs: now.serverMs - 2 * tickMs, toMs: now.serverMs });
    this.#observePeers(now.serverMs);
  }

  /** Notes which other replicas run, and up to when they have saved. If one is killed, that tells how little it can have taken with it. */
  #observePeers(nowMs: number): void {
    const { config, roster, failures } = this.#options;
    const living = roster.living().filter(({ name }) => name !== config.replicaName);
    for (const { name, saidAtMs, saved } of living) {
      const aliveMs = Math.floor(saidAtMs);
      this.#unsaved.addPeer(name, aliveMs);
      if (saved) this.#unsaved.addQuiet(saved.run, { aliveMs, quietMs: Math.min(saved.toMs, aliveMs) });
    }
    const names = living.map(({ name }) => name);
    // A replica that cannot write the roster may still answer calls.
    for (const name of failures.overheardReplicas)
      if (name !== config.replicaName && !names.includes(name)) this.#unsaved.addPeer(name, nowMs);
    this.#unsaved.hasNews ||= this.#peers.some((name) => !names.includes(name));
    this.#peers = names;
  }

  #stalled(fromMs: number, toMs: number): void {
    this.#options.logger.info({ since: new Date(fromMs).toISOString() }, stalledLogMessage);
    this.answeredLate({ fromMs, toMs });
  }

  /**
   * Saves the next batch. It first repeats the previous write, if that is unconfirmed.
   * @throws KubeError
   */
  async #save({ hasEnded }: { readonly hasEnded: boolean }, signal: AbortSignal): Promise<void> {
    const store = (batch: SummaryBatch): Promise<void> =>
      retryOnConflict(() => this.#store(batch, signal), isWriteRace);
    if (this.#sent !== null) await store(this.#sent);
    this.#sent = this.#nextBatch(hasEnded);
    await store(this.#sent);
    this.#sent = null;
  }

  #nextBatch(hasEnded: boolean): SummaryBatch {
    const { replicaName: replica, logLevel } = this.#options.config;
    this.#observe();
    const { period, ...seen } = this.#unsaved.close(this.#watching?.serverMs ?? this.#nowMs);
    this.#unsaved = new SummaryBuffer(period.toMs, this.#worth);
    this.#wasWatchingAtSave = this.#watching !== null;
    this.#batches += 1;
    const isLogging = logLevel === 'info' || logLevel === 'debug';
    const state = { hasEnded, isWatching: this.#wasWatchingAtSave, isLogging };
    const times = { fromMs: period.fromMs, savedMs: period.toMs, aliveMs: period.toMs };
    const mode = this.#options.store.isLeasesOnly && { isLeasesOnly: true as const };
    const run = { id: this.#id, replica, batch: this.#batches, ...times, ...state, ...mode };
    return { ...seen, run, startedMs: this.#startedMs, checks: this.#checks.takeForSaving() };
  }

  async #store(batch: SummaryBatch, signal: AbortSignal): Promise<void> {
    const { client, config } = this.#options;
    const place = summaryConfigMapRef(config.namespace);
    const stored = await get(client, place, { signal });
    const object: ConfigMap = stored ?? { metadata: { name: summaryConfigMapName, labels } };
    const summary = mergeBatch(parseSummary(object) ?? emptySummary(), batch, this.#worth());
    if (summary === null) return;
    const body = { ...object, data: { ...object.data, [summaryDataKey]: JSON.stringify(summary) } };
    await sendObjectRequest(client, place, { method: stored === null ? 'POST' : 'PUT', body, signal });
  }

  #failed(error: unknown): void {
    if (!this.#loop.hasFailed) this.#options.logger.warn({ reason: messageOf(error) }, 'summary not saved');
  }
}
