/**
 * Renews the heartbeat Lease, which keeps the stand-in asleep. A replica renews it only after its own canary proofs, so any fault
 * between the API server and lockwarden makes it expire. The exception is an administrator who has turned lockwarden off.
 *
 * Several replicas write the Lease, so each write is a compare-and-swap on the resource version. A patch would save a request, but
 * concurrent patches could move the renew time back, and a paused replica could write long after the last one released the Lease. The watch
 * saves a read when another replica has already renewed.
 */
import type { KubeClient } from '../api-server/client.ts';
import type { Sleep } from '../api-server/ports.ts';
import type { Clock } from '../clock.ts';
import type { ServeConfig } from '../config.ts';
import { Loop } from '../api-server/loop.ts';
import { ObservedObject } from '../api-server/observed-object.ts';
import { retryOnConflict } from '../api-server/retry-on-conflict.ts';
import { heartbeatLeaseName } from './policies.ts';
import type { Interval, MonotonicMs } from '../core/time.ts';
import { LeaseConflict, leaseLock, type ElectionLock } from '../election/lease-lock.ts';
import { recordOf, type LeaseRecord } from '../election/record.ts';
import { messageOf } from '../errors.ts';
import type { LockMemories } from '../judge/lock-memories.ts';
import type { Metrics } from '../metrics/metrics.ts';
import type { Log } from '../records/logger.ts';
import { outageBefore, recreatedRecord, released, renewed, type Renewal } from './heartbeat-record.ts';
import { outageFields } from './outage-report.ts';

/**
 * Proof that the API server called lockwarden and enforced its refusal after `serverAt`. Both times are taken before the attempt is sent,
 * so they are lower bounds. `serverAt` is the API server's time, rounded down to whole seconds.
 */
export interface CanaryProof {
  readonly serverAt: number;
  readonly sentAt: MonotonicMs;
}

export interface HeartbeatOptions {
  readonly config: Pick<ServeConfig, 'namespace' | 'replicaName'>;
  readonly memories: LockMemories;
  readonly serverTime: { readonly bounds: Interval | null };
  readonly metrics: Pick<Metrics, 'heartbeat'>;
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly sleep: Sleep;
  readonly logger: Log;
}

/** LIMIT: even if one request hangs, the Lease is renewed well before the stand-in wakes. */
const timeoutMs = 2_000;
/** LIMIT: the interval between proofs, so a failed write is retried just as soon when no proof follows. */
const retryMs = 3_000;
/** LIMIT: a conflict means that another replica has renewed, or that somebody edits labels; the next proof is seconds away. */
const conflictsMax = 2;

const isConflict = (error: unknown): boolean => error instanceof LeaseConflict;

/** Call `proven` for each proof between `start` and `stop`. The last replica then calls `release`. */
export class Heartbeat {
  readonly #options: HeartbeatOptions;
  readonly #lock: ElectionLock;
  readonly #observed: ObservedObject;
  readonly #loop: Loop;
  #proof: Renewal | null = null;
  /** The last known record. It is kept after a deletion, so that the Lease can be recreated from it. */
  #last: LeaseRecord | null = null;
  /** Whether the current failure was already logged. */
  #isFailing = false;

  constructor(options: HeartbeatOptions) {
    const { config, client, metrics, logger, sleep } = options;
    const { namespace, replicaName: identity } = config;
    const labels = { 'app.kubernetes.io/managed-by': 'lockwarden' };
    this.#options = options;
    this.#lock = leaseLock({ api: client, namespace, name: heartbeatLeaseName, identity, labels });
    this.#observed = new ObservedObject(
      { collection: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, name: heartbeatLeaseName },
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

  /** The last known record of the Lease. */
  get record(): LeaseRecord | null {
    return this.#last;
  }

  start(): void {
    this.#observed.start();
    this.#loop.start();
  }

  /** Records a canary proof, and renews the Lease if that is due. */
  proven({ serverAt, sentAt }: CanaryProof): void {
    const { config, memories } = this.#options;
    // Rounding down to whole seconds would lose up to one of the ten. The finer estimate is trusted only if it lies in the same second.
    const finer = memories.serverTimeAt(sentAt)?.min ?? serverAt;
    const atMs = finer > serverAt && finer < serverAt + 1_000 ? finer : serverAt;
    this.#proof = { by: config.replicaName, atMs };
    this.#loop.wake();
  }

  /** Stops writing. The Lease expires unless another replica renews it. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#observed.stop()]);
  }

  /** Releases the Lease, which wakes the stand-in. Never rejects. */
  async release(signal: AbortSignal): Promise<void> {
    const { serverTime, logger } = this.#options;
    const neverExisted = this.#last === null && this.#observed.known;
    if (neverExisted || this.#last?.holder === '') return;
    const atMs = serverTime.bounds?.min ?? 0;
    const attempt = () => this.#update((stored) => released(stored ?? this.#last, atMs), signal);
    try {
      const { written } = await retryOnConflict(attempt, isConflict, conflictsMax);
      if (written !== null) logger.info({}, 'switch awake');
    } catch (error) {
      logger.warn({ lease: heartbeatLeaseName, reason: messageOf(error) }, 'guard lease not emptied');
    }
  }

  #changed(): void {
    const { known, object } = this.#observed;
    if (object !== null) this.#last = recordOf(object['spec']);
    else if (known) this.#loop.wake();
  }

  /** Creates the Lease if it is missing, and renews it if the latest proof makes a renewal due. */
  async #renew(signal: AbortSignal): Promise<void> {
    const proof = this.#proof;
    const renewalOf = (stored: LeaseRecord | null): LeaseRecord | null =>
      proof && renewed(stored, proof, this.#options.serverTime.bounds?.max ?? Infinity);
    const isMissing = this.#observed.known && this.#observed.object === null;
    if (!isMissing && renewalOf(this.#last) === null) return;
    const { before, written } = await this.#update(
      (stored) => (stored === null ? recreatedRecord(this.#last, proof) : renewalOf(stored)),
      signal,
    );
    if (proof !== null && written?.holder === proof.by && written.renewTime !== before?.renewTime)
      this.#reportRenewal(before, proof);
  }

  /** Reads the Lease, and writes the result of `change` unless it is null. */
  async #update(change: (stored: LeaseRecord | null) => LeaseRecord | null, signal: AbortSignal) {
    const limits = { timeoutMs, signal };
    const stored = await this.#lock.read(limits);
    const before = stored?.record ?? this.#last;
    const written = change(stored?.record ?? null);
    if (written === null) this.#last = before;
    else if (stored !== null) this.#last = (await this.#lock.replace(stored, written, limits)).record;
    else {
      this.#last = (await this.#lock.create(written, limits)).record;
      if (before !== null) this.#options.logger.info({ lease: heartbeatLeaseName }, 'guard lease made anew');
    }
    return { before, written };
  }

  #reportRenewal(before: LeaseRecord | null, proof: Renewal): void {
    const { config, metrics, logger, memories } = this.#options;
    metrics.heartbeat.renewals.inc();
    if (before === null || before.renewTime === '') logger.info({}, 'switch asleep');
    const outage = outageBefore(before, proof);
    if (outage === null) return;
    // An operator who stopped the last replica knows about the outage. A crash may have gone unnoticed, so it is a warning.
    const level = outage.wasGraceful ? 'info' : 'warn';
    logger[level](outageFields(outage, memories, config.namespace), 'switch stood watch');
  }
}
