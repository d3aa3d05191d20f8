/**
 * Renews the heartbeat Lease, which keeps the stand-in inactive. A replica renews it only after its own dry-run theft has proven that the
 * API server calls the webhook, so any fault between the two makes the Lease expire. The exception is when an administrator has turned
 * lockwarden off.
 *
 * While one API server does not call the webhook and another does, the Lease is released. An annotation says why, so that a replica that
 * has not met the faulty server does not renew the Lease. The same holds while calls fail on and off (failed-calls.ts).
 *
 * Several replicas write the Lease, so each write is a compare-and-swap on the resource version. A patch would save a request, but
 * concurrent patches could move the renew time back, and a paused replica could write long after the last one released the Lease. The Lease
 * is read only if a write is due, and the last write was not this replica's own.
 */
import { isDeepStrictEqual } from 'node:util';
import type { KubeClient } from '../../kube-client/client.ts';
import type { Logger, Sleep } from '../../runtime/ports.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Loop } from '../../runtime/loop.ts';
import { SingleObjectWatch } from '../../kube-client/single-object-watch.ts';
import { isOlderResourceVersion } from '../../kube-client/resource.ts';
import { retryOnConflict } from '../../kube-client/retry-on-conflict.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { leases } from '../../kube-client/resources.ts';
import type { ApiServerTimeBounds } from '../../core/server-clock.ts';
import { serverTimestampResolutionMs, type MonotonicMs } from '../../core/time.ts';
import { LeaseConflict, leaseLock, type ElectionLock } from '../../election/lease-lock.ts';
import { leaseRecordFromSpec, type LeaseRecord, type StoredLease } from '../../election/record.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { LockMemories } from '../judge/lock-memories.ts';
import {
  recordFailedWebhookCall,
  recordSuccessfulWebhookCall,
  readStandInActiveUntilMs,
  callFailuresCountAsOverAt,
  hasIntermittentCallFailures,
  nextStandInActiveUntilMs,
  heartbeatRenewalsResumeAt,
  withStandInActiveUntil,
  type WebhookCallFailureSeries,
} from './failed-calls.ts';
import {
  readFrozenLeaseViewsAnnotation,
  withFrozenLeaseViewsAnnotation,
  type CachedHeartbeatRenewTime,
} from './frozen-view.ts';
import {
  heartbeatLeaseName,
  outageBeforeHeartbeatRenewal,
  recreatedHeartbeatRecord,
  releasedHeartbeatRecord,
  renewedHeartbeatRecord,
  type HeartbeatRenewal,
} from './heartbeat-record.ts';
import {
  apiServerReportToStore,
  readApiServerReportAnnotation,
  withApiServerReport,
  type StoredApiServerHealthReport,
  type ApiServerHealthReport,
} from './server-report.ts';
import { outageLogFields } from './outage-report.ts';

/**
 * The proof, from a dry-run theft, that the API server has called the webhook. Both times are lower bounds on the moment of that call.
 * `serverAt` is by the API server's clock, and may be a second too early.
 */
interface ProofThatWebhookWasCalled {
  readonly serverAt: number;
  readonly sentAt: MonotonicMs;
}

interface HeartbeatLeaseRenewerOptions {
  readonly config: { readonly namespace: string; readonly replicaName: string };
  readonly controls?: { readonly isTurnedOff: boolean };
  readonly memories: LockMemories;
  readonly serverTime: { readonly bounds: ApiServerTimeBounds | null };
  readonly metrics: { readonly heartbeat: Readonly<Record<'renewals' | 'failures', { inc(): void }>> };
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly sleep: Sleep;
  readonly logger: Logger;
}

/** LIMIT: the timeout of each request for the heartbeat Lease. Even if one hangs, the Lease is renewed well before it expires. */
const timeoutMs = 2_000;
/**
 * LIMIT: the delay before a failed write of the heartbeat Lease is retried. It equals the interval between tests of the webhook, so the
 * retry comes just as soon if no successful test triggers it.
 */
const retryMs = 3_000;
/**
 * LIMIT: how often a write of the heartbeat Lease is retried after a conflict. A conflict means that another replica has renewed the Lease,
 * or that somebody edits its labels, and the next renewal is seconds away anyway.
 */
const conflictsMax = 2;
/**
 * LIMIT: failed calls of the webhook are ignored for this long after a replica starts. They fail after each installation, until a readiness
 * probe has passed and the Service has an endpoint.
 */
const startsMs = 20_000;
/**
 * LIMIT: a failed dry-run test of the webhook does not count as another failure if it was sent within this time of the previous failure.
 * This time is shorter than the pause between two rounds of tests.
 */
const overlapMs = 500;

/**
 * One write of lockwarden's heartbeat Lease: its new spec, and the annotation that reports which API servers call the webhook and how far
 * their clocks differ (null keeps the stored report).
 */
interface Change {
  readonly record: LeaseRecord;
  readonly report: StoredApiServerHealthReport | null;
  /** Until when the stand-in must stay active, so that no replica may renew the heartbeat Lease. Default: the stored time stays. */
  readonly awakeUntilMs?: number;
}

const isConflict = (error: unknown): boolean => error instanceof LeaseConflict;

/**
 * Maintains the heartbeat Lease, whose expiry activates the stand-in. Between `start` and `stop`, call `proven` or `failed` with the result
 * of each dry-run test of the webhook. The last replica to shut down then calls `release`.
 */
export class HeartbeatLeaseRenewer {
  readonly #options: HeartbeatLeaseRenewerOptions;
  readonly #lock: ElectionLock;
  readonly #observed: SingleObjectWatch<Lease>;
  readonly #loop: Loop;
  #proof: HeartbeatRenewal | null = null;
  /** The last known spec of the heartbeat Lease. It is kept after a deletion, so that the Lease can be recreated. */
  #last: LeaseRecord | null = null;
  /** The last known heartbeat Lease. Its annotations say which API servers call the webhook, and how far their clocks differ. */
  #lastObject: Lease | null = null;
  /** The heartbeat Lease as this replica last wrote it. The next write starts from this copy, which saves a read. */
  #written: StoredLease | null = null;
  #surveyed: ApiServerHealthReport | null = null;
  #frozen: readonly CachedHeartbeatRenewTime[] | null = null;
  #failedCalls: WebhookCallFailureSeries | null = null;
  /** Failed webhook calls are expected after a start, and are ignored until this time or the first successful call. */
  #startsUntil = Infinity;
  /** Whether writes of the heartbeat Lease are failing, and that was already logged. */
  #isFailing = false;

  constructor(options: HeartbeatLeaseRenewerOptions) {
    const { config, client, metrics, logger, sleep } = options;
    const { namespace, replicaName: identity } = config;
    const labels = { 'app.kubernetes.io/managed-by': 'lockwarden' };
    this.#options = options;
    this.#lock = leaseLock({ api: client, namespace, name: heartbeatLeaseName, identity, labels });
    this.#observed = new SingleObjectWatch(
      { ...leases, namespace, name: heartbeatLeaseName },
      { ...options, what: `lease/${heartbeatLeaseName}`, onChange: () => this.#changed() },
    );
    this.#loop = new Loop({
      check: async (signal) => {
        await retryOnConflict(() => this.#renew(signal), isConflict, conflictsMax);
        this.#isFailing = false;
        return retryMs;
      },
      onError: (error) => {
        metrics.heartbeat.failures.inc();
        if (!this.#isFailing)
          logger.warn({ lease: heartbeatLeaseName, reason: messageOf(error) }, 'guard lease not kept');
        this.#isFailing = true;
      },
      retryMs,
      sleep,
    });
  }

  /** The last known spec of the heartbeat Lease; null if this replica has not seen the Lease yet. */
  get record(): LeaseRecord | null {
    return this.#last;
  }

  /**
   * The heartbeat Lease's annotation that reports which API servers call the webhook, and how far their clocks differ; null if there is no
   * recent one.
   */
  get report(): StoredApiServerHealthReport | null {
    const { bounds } = this.#options.serverTime;
    return bounds && readApiServerReportAnnotation(this.#lastObject, bounds.min);
  }

  /**
   * For each API server whose cache of Leases has stopped updating, the heartbeat Lease's renew time in that cache. The list is read from
   * an annotation on that Lease.
   */
  get frozenViews(): readonly CachedHeartbeatRenewTime[] {
    return readFrozenLeaseViewsAnnotation(this.#lastObject);
  }

  /** Whether any replica has found that calls of the webhook fail on and off. */
  get isIntermittent(): boolean {
    return hasIntermittentCallFailures(this.#lastObject, this.#options.serverTime.bounds?.min ?? Infinity);
  }

  /** Whether a call of the webhook has failed so recently that the replica should test the webhook more often. */
  get isInDoubt(): boolean {
    return this.#options.clock.monotonicMs() < callFailuresCountAsOverAt(this.#failedCalls);
  }

  start(): void {
    this.#startsUntil = this.#options.clock.monotonicMs() + startsMs;
    this.#observed.start();
    this.#loop.start();
  }

  /** Records that a dry-run theft has proven that the API server calls the webhook. Renews the heartbeat Lease if due. */
  proven({ serverAt, sentAt }: ProofThatWebhookWasCalled): void {
    const { config, controls, memories } = this.#options;
    this.#startsUntil = -Infinity;
    if (controls?.isTurnedOff === true) this.#failedCalls = null;
    // While one API server fails to call the webhook, a successful call by another does not count as a recovery.
    else if (!this.#surveyed?.uncalled.length)
      this.#failedCalls = recordSuccessfulWebhookCall(this.#failedCalls);
    if (sentAt < heartbeatRenewalsResumeAt(this.#failedCalls)) return;
    // The API server's time of the successful dry-run test is cut to whole seconds. As the heartbeat Lease's renew time, it would cost up
    // to one of that Lease's ten seconds. So the replica's finer estimate of that clock is used, but only if it lies in the same second.
    const estimate = memories.serverTimeAt(sentAt);
    const finer = estimate?.min ?? serverAt;
    // If the clocks of the API servers differ, all replicas write the time of the slowest clock, so that the heartbeat Lease's renew time
    // does not jump back and forth.
    const isTrusted = estimate?.isSpread === true || (finer > serverAt && finer < serverAt + 1_000);
    const atMs = isTrusted ? finer : serverAt;
    this.#proof = { by: config.replicaName, atMs };
    this.#loop.wake();
  }

  /** Records that the API server failed to call the webhook for a dry-run test. Overlapping tests count as one failure. */
  failed(sentAt: MonotonicMs): void {
    const { clock, controls } = this.#options;
    const at = clock.monotonicMs();
    if (at < this.#startsUntil || controls?.isTurnedOff === true) return;
    if (sentAt < (this.#failedCalls?.lastAt ?? -Infinity) + overlapMs) return;
    this.#failedCalls = recordFailedWebhookCall(this.#failedCalls, at);
    this.#loop.wake();
  }

  /**
   * Records this replica's report on which API servers call the webhook and how far their clocks differ, to be annotated on the heartbeat
   * Lease. Null means that it has no report.
   */
  surveyed(report: ApiServerHealthReport | null): void {
    this.#surveyed = report;
    this.#loop.wake();
  }

  /**
   * Records which API servers' caches of Leases this replica, as leader, has found to have stopped updating. Each is given as the heartbeat
   * Lease's renew time in that cache. Null leaves the list that is annotated on that Lease as it is.
   */
  foundFrozen(views: readonly CachedHeartbeatRenewTime[] | null): void {
    this.#frozen = views;
    if (this.#isNoteDue) this.#loop.wake();
  }

  get #isNoteDue(): boolean {
    return this.#frozen !== null && !isDeepStrictEqual(this.#frozen, this.frozenViews);
  }

  /** Stops renewing the heartbeat Lease. Unless another replica renews it, it expires and the stand-in becomes active. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#observed.stop()]);
  }

  /** Releases the heartbeat Lease, which activates the stand-in at once. Never throws. */
  async release(signal: AbortSignal): Promise<void> {
    const { serverTime, logger } = this.#options;
    const neverExisted = this.#last === null && this.#observed.known;
    if (neverExisted || this.#last?.holder === '') return;
    const atMs = serverTime.bounds?.min ?? 0;
    const change = (stored: LeaseRecord | null): Change | null => {
      const record = releasedHeartbeatRecord(stored ?? this.#last, atMs);
      return record && { record, report: null };
    };
    const attempt = () => this.#update(change, signal);
    try {
      const { written } = await retryOnConflict(attempt, isConflict, conflictsMax);
      if (written !== null) logger.info({}, 'switch awake');
    } catch (error) {
      logger.warn({ lease: heartbeatLeaseName, reason: messageOf(error) }, 'guard lease not emptied');
    }
  }

  #changed(): void {
    const { known, object } = this.#observed;
    if (object !== null) this.#know(object);
    else if (known) this.#loop.wake();
  }

  #know(object: Lease): void {
    this.#lastObject = object;
    this.#last = leaseRecordFromSpec(object.spec);
  }

  /**
   * Decides how to write the heartbeat Lease: renew it after a successful dry-run test of the webhook, release it if only some calls of the
   * webhook work, or only update its annotations. Null if no write is due.
   */
  #changeOf(stored: LeaseRecord | null, proof: HeartbeatRenewal | null): Change | null {
    const { config, controls, serverTime } = this.#options;
    const { bounds } = serverTime;
    const own = bounds &&
      this.#surveyed && { ...this.#surveyed, by: config.replicaName, atMs: Math.floor(bounds.min) };
    const { report, isDue } = apiServerReportToStore(this.report, own);
    const nowMs =
      bounds?.isSpread === true ? bounds.min + serverTimestampResolutionMs : (bounds?.max ?? Infinity);
    const { awakeUntilMs, isLater } = this.#awakeUntil();
    const isTooEarly = awakeUntilMs > (proof?.atMs ?? bounds?.min ?? 0);
    const mustWake = ((report?.uncalled.length ?? 0) > 0 || isTooEarly) && controls?.isTurnedOff !== true;
    const renewal = () =>
      stored === null
        ? recreatedHeartbeatRecord(this.#last, proof)
        : proof && renewedHeartbeatRecord(stored, proof, nowMs);
    const record =
      (mustWake ? releasedHeartbeatRecord(stored, bounds?.min ?? 0) : renewal()) ??
      (isDue || isLater || this.#isNoteDue ? stored : null);
    return (
      record && {
        record,
        report: report === own ? own : null,
        awakeUntilMs: record.holder === '' ? awakeUntilMs : 0,
      }
    );
  }

  #awakeUntil(): { readonly awakeUntilMs: number; readonly isLater: boolean } {
    const { serverTime, clock, controls } = this.#options;
    const serverMs = serverTime.bounds?.min;
    if (serverMs === undefined || controls?.isTurnedOff === true) return { awakeUntilMs: 0, isLater: false };
    // The annotation that keeps the stand-in active counts only while the heartbeat Lease is released, because an earlier lockwarden
    // version may renew the Lease and leave the annotation on it.
    const isReleased = leaseRecordFromSpec(this.#lastObject?.spec).holder === '';
    const notedMs = readStandInActiveUntilMs(this.#lastObject, serverMs);
    const untilMs = nextStandInActiveUntilMs(notedMs, this.#failedCalls, {
      at: clock.monotonicMs(),
      serverMs,
    });
    const isLater = untilMs > notedMs;
    return { awakeUntilMs: isReleased || isLater ? untilMs : 0, isLater };
  }

  /** Creates the heartbeat Lease if it is missing, and updates it if a write is due. */
  async #renew(signal: AbortSignal): Promise<void> {
    const proof = this.#proof;
    const isMissing = this.#observed.known && this.#observed.object === null;
    const isDue = this.#last === null ? proof !== null : this.#changeOf(this.#last, proof) !== null;
    if (!isMissing && !isDue) return;
    const { before, written } = await this.#update((stored) => this.#changeOf(stored, proof), signal);
    if (proof !== null && written?.holder === proof.by && written.renewTime !== before?.renewTime)
      this.#reportRenewal(before, proof);
  }

  /**
   * Reads the heartbeat Lease, unless this replica's last write is still current, and writes the result of `change` unless that is null.
   */
  async #update(change: (stored: LeaseRecord | null) => Change | null, signal: AbortSignal) {
    const limits = { timeoutMs, signal };
    const own = this.#written;
    this.#written = null;
    const isOutdated =
      this.#observed.object === null ||
      isOlderResourceVersion(own?.object.metadata?.resourceVersion ?? '', this.#observed.resourceVersion);
    const stored = own === null || isOutdated ? await this.#lock.read(limits) : own;
    const before = stored?.record ?? this.#last;
    this.#lastObject = stored?.object ?? this.#lastObject;
    const { record: written = null, report = null, awakeUntilMs } = change(stored?.record ?? null) ?? {};
    if (written === null) this.#last = before;
    else if (stored !== null) {
      const noted = this.#isNoteDue
        ? withFrozenLeaseViewsAnnotation(stored.object, this.#frozen ?? [])
        : stored.object;
      const reported = report === null ? noted : withApiServerReport(noted, report);
      const object = awakeUntilMs === undefined ? reported : withStandInActiveUntil(reported, awakeUntilMs);
      this.#written = await this.#lock.replace({ ...stored, object }, written, limits);
      this.#know(this.#written.object);
    } else {
      this.#know((await this.#lock.create(written, limits)).object);
      if (before !== null) this.#options.logger.info({ lease: heartbeatLeaseName }, 'guard lease made anew');
    }
    return { before, written };
  }

  #reportRenewal(before: LeaseRecord | null, proof: HeartbeatRenewal): void {
    const { config, metrics, logger, memories } = this.#options;
    metrics.heartbeat.renewals.inc();
    if (before === null || before.renewTime === '') logger.info({}, 'switch asleep');
    const outage = outageBeforeHeartbeatRenewal(before, proof);
    if (outage === null) return;
    // An outage after a clean shutdown is logged as `info`, because whoever stopped the last replica knows of it. A crash may have gone
    // unnoticed, so that is a warning.
    const level = outage.wasGraceful ? 'info' : 'warn';
    logger[level](outageLogFields(outage, memories, config.namespace), 'switch stood watch');
  }
}
