/** Finds the evidence that a plan asks for: reports about the holder's pod, its fences, and whether it is really silent. */
import type { KubeClient } from '../../api-server/client.ts';
import { isKubeErrorOfKind, KubeError } from '../../api-server/errors.ts';
import { lockApiLocation } from '../../api-server/lock-resources.ts';
import { retryAfterOf } from '../../runtime/loop.ts';
import { watchHolderPodStates } from '../../api-server/pod-reports.ts';
import { getOrThrow } from '../../api-server/requests.ts';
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

export interface DeadHolderEvidenceCollectorOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly sleep: Sleep;
  readonly logger: Logger;
  readonly fences: HolderFenceChecker;
  /** When the watch last showed a write to any Lease. */
  readonly lastWriteAt: () => number;
  readonly onEvidence: (holding: LateHolderInvestigation, evidence: Partial<DeadHolderEvidence>) => void;
  /** Called with a rejection of the API server, or with a defect. */
  readonly onError: (holding: LateHolderInvestigation, error: unknown) => void;
}

/**
 * LIMIT: after an API server outage, all renewals are late at once. Each pod watch takes a connection and about 7 KB of data. Half of the
 * watches are reserved for late renewals, however many pods are watched permanently.
 */
const podWatchesMax = 500;
/**
 * LIMIT: a check of a lock's fences takes a few small requests, and three fenced locks are enough to notice that many fell silent together.
 */
const fenceChecksMax = 8;
/**
 * LIMIT: the pods of the leaders on a few lost nodes can all be watched at once. An API server that makes all renewals late gets few more
 * requests.
 */
const podWatchStarts: RateLimit = { burst: podWatchesMax / 2, perSecond: 20 };
/** LIMIT: how often a pod watch that waits for its turn asks again. */
const turnMs = 250;
/** LIMIT: a failed inquiry is repeated several times within a usual lease. */
const retryMs = 2_000;

export class DeadHolderEvidenceCollector {
  readonly #options: DeadHolderEvidenceCollectorOptions;
  readonly #running: Record<DeadHolderEvidenceKind, number> = { pod: 0, fence: 0, lock: 0 };
  readonly #podWatchStarts = new TokenBucket(podWatchStarts);

  constructor(options: DeadHolderEvidenceCollectorOptions) {
    this.#options = options;
  }

  /** Starts the inquiries that are wanted, as far as the limits allow, and stops the others. */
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

  /** Runs one inquiry. It reports errors, and never throws them. */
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
      // After an API server outage, an inquiry fails for every lock. Other components report the outage.
      if (isKubeErrorOfKind(error, 'forbidden') || !(error instanceof KubeError)) onError(holding, error);
    }
    // The next plan starts the inquiry again if it is still wanted.
    await sleep(waitMs, signal);
    this.#running[inquiry] -= 1;
  }

  /** Watches the holder's pod from the version of the last renewal, so that the end of a pod that is gone by now is seen too. */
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
      // The watch history lasts a minute or more. If the version is older, the pod's current state may still be proof.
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
        // Without a resource version, the answer comes from etcd and not from a cache.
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
