/**
 * Collects the evidence for releasing a late holder's lock early: the state of the holder's pod, whether a fence would stop that pod, and
 * whether the lock has really not been renewed.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { isKubeErrorOfKind, KubeError } from '../../kube-client/errors.ts';
import { lockApiLocation } from '../../kube-client/lock-resources.ts';
import { retryAfterOf } from '../../runtime/loop.ts';
import { watchHolderPodStates } from '../../kube-client/pod-reports.ts';
import { getOrThrow } from '../../kube-client/requests.ts';
import type { Logger, MonotonicClock, Sleep } from '../../runtime/ports.ts';
import { TokenBucket, type RateLimit } from '../../runtime/token-bucket.ts';
import type { PodRef } from '../../core/facts.ts';
import { describeLock } from '../../core/lock.ts';
import { isHolderPod } from '../../core/process.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import { holderAndRenewTimeOf, isSameRenewal } from '../../core/stored.ts';
import { readLock } from '../../core/locks/registry.ts';
import type { HolderFenceChecker } from './fences.ts';
import { addReadWithoutRenewal, lateLockReadIntervalMs } from './read-chain.ts';
import type { LateHolderInvestigation } from './holding.ts';
import type { DeadHolderEvidence, DeadHolderEvidenceKind } from './plan.ts';
import { renewsRarely } from './rhythm.ts';

interface DeadHolderEvidenceCollectorOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly sleep: Sleep;
  readonly logger: Logger;
  readonly fences: HolderFenceChecker;
  /** When the watch last showed a write to any Lease, on the monotonic clock. */
  readonly lastWriteAt: () => number;
  readonly onEvidence: (holding: LateHolderInvestigation, evidence: Partial<DeadHolderEvidence>) => void;
  /** Called if collecting evidence about a late holder fails with Forbidden, or because of a bug in lockwarden. */
  readonly onError: (holding: LateHolderInvestigation, error: unknown) => void;
}

/**
 * LIMIT: the most holder pods that are watched at once. After an API server outage all renewals are late together, and each watch takes a
 * connection and about 7 KB of data. The permanent watches of holders that renew rarely get at most half.
 */
const podWatchesMax = 500;
/**
 * LIMIT: the most locks whose fences are checked at once. Each check takes a few small requests, and three fenced locks are enough to
 * notice that many holders stopped renewing together.
 */
const fenceChecksMax = 8;
/**
 * LIMIT: the rate at which watches of holder pods are started. The burst covers all leaders on a few lost nodes, and the low rate spares an
 * API server that is making all renewals late.
 */
const podWatchStarts: RateLimit = { burst: podWatchesMax / 2, perSecond: 20 };
/** LIMIT: if the rate limit does not yet allow another watch of a holder's pod, the watch waits this long before it tries again. */
const turnMs = 250;
/** LIMIT: the pause before a failed request about a late holder is repeated. Several attempts fit into a usual lease. */
const retryMs = 2_000;

export class DeadHolderEvidenceCollector {
  readonly #options: DeadHolderEvidenceCollectorOptions;
  readonly #running: Record<DeadHolderEvidenceKind, number> = { pod: 0, fence: 0, lock: 0 };
  readonly #podWatchStarts = new TokenBucket(podWatchStarts);

  constructor(options: DeadHolderEvidenceCollectorOptions) {
    this.#options = options;
  }

  /**
   * Starts collecting the `wanted` kinds of evidence that a late holder is dead, within the concurrency limits, and stops collecting other
   * kinds.
   */
  keep(
    holding: LateHolderInvestigation,
    pod: PodRef | null,
    wanted: readonly DeadHolderEvidenceKind[],
  ): void {
    const limits = {
      pod: podWatchesMax / (renewsRarely(holding.rhythm, holding.leaseMs) ? 2 : 1),
      fence: fenceChecksMax,
      lock: Infinity,
    };
    for (const inquiry of ['pod', 'fence', 'lock'] as const) {
      if (pod === null || !wanted.includes(inquiry)) holding.stop(inquiry);
      else if (this.#running[inquiry] < limits[inquiry])
        void holding.run(inquiry, (signal) => this.#run(inquiry, holding, pod, signal));
    }
  }

  /** Collects one kind of evidence about a late holder. Reports errors, and never throws them. */
  async #run(
    inquiry: DeadHolderEvidenceKind,
    holding: LateHolderInvestigation,
    pod: PodRef,
    signal: AbortSignal,
  ): Promise<void> {
    const { sleep, logger, onError } = this.#options;
    this.#running[inquiry] += 1;
    let waitMs = retryMs;
    try {
      if (inquiry === 'pod') await this.#watchPod(holding, pod, signal);
      else if (inquiry === 'fence') await this.#findFence(holding, pod, signal);
      else await this.#listen(holding, signal);
    } catch (error) {
      waitMs = Math.max(waitMs, retryAfterOf(error));
      if (inquiry === 'fence' && !signal.aborted && !holding.hasFenceFailed) {
        holding.hasFenceFailed = true;
        logger.warn({ err: error, lock: describeLock(holding.lock) }, 'fences of a silent holder not known');
      }
      // Ordinary API errors are not reported: in an outage they occur for every lock, and other components report the outage.
      if (isKubeErrorOfKind(error, 'forbidden') || !(error instanceof KubeError)) onError(holding, error);
    }
    // During this pause before a retry, the task still counts against the concurrency limit. Afterwards it is started again if its evidence
    // is still wanted.
    await sleep(waitMs, signal);
    this.#running[inquiry] -= 1;
  }

  /** Watches the holder's pod from the resource version of the last renewal, so that it also sees the end of a pod deleted since. */
  async #watchPod(holding: LateHolderInvestigation, pod: PodRef, signal: AbortSignal): Promise<void> {
    const { client, clock, sleep, onEvidence } = this.#options;
    const { tenancy } = holding;
    const { report: known } = holding.evidence;
    if (known?.isDeleted === true && isHolderPod(known, pod, tenancy)) return;
    while (!signal.aborted && !this.#podWatchStarts.take(clock.monotonicMs())) await sleep(turnMs, signal);
    const watchFrom = async (version: ResourceVersion | null): Promise<void> => {
      for await (const report of watchHolderPodStates(client, { pod, tenancy, version }, signal))
        onEvidence(holding, { report });
    };
    await watchFrom(holding.renewed.state.version).catch((error: unknown) => {
      // The API server keeps watch history for a minute or more. If the resource version is older (410 Gone), the pod's current state may
      // still prove that the holder is dead.
      if (!isKubeErrorOfKind(error, 'gone')) throw error;
      return watchFrom(null);
    });
  }

  async #findFence(holding: LateHolderInvestigation, pod: PodRef, signal: AbortSignal): Promise<void> {
    const { fences, onEvidence } = this.#options;
    const fencing = await fences.of({ lock: holding.lock, holder: holding.tenancy.holder, pod }, signal);
    onEvidence(holding, { fencing });
  }

  async #listen(holding: LateHolderInvestigation, signal: AbortSignal): Promise<void> {
    const { client, clock, sleep, lastWriteAt, onEvidence } = this.#options;
    try {
      while (!signal.aborted) {
        const sentAt = clock.monotonicMs();
        // The GET names no resource version, so the answer comes from etcd and not from the API server's cache.
        const lease = await getOrThrow(client, lockApiLocation(holding.lock), { signal });
        const isRenewed = !isSameRenewal(holderAndRenewTimeOf(readLock('Lease', lease)), holding.renewed);
        if (isRenewed) return;
        const read = { sentAt, answeredAt: clock.monotonicMs(), otherWriteAt: lastWriteAt() };
        onEvidence(holding, { reads: addReadWithoutRenewal(holding.evidence.reads, read) });
        await sleep(lateLockReadIntervalMs, signal);
      }
    } finally {
      onEvidence(holding, { reads: null });
    }
  }
}
