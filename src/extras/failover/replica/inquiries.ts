/**
 * Collects the evidence for releasing a late holder's lock: the state of its pod, whether a fence would stop that pod, and whether the lock
 * has really not been renewed.
 */
import { isKubeError, KubeError } from '../../../kube-client/errors.ts';
import { lockLocation } from '../../../kube-client/lock-resources.ts';
import { retryAfterOf } from '../../../runtime/loop.ts';
import { watchHolderPod } from '../../../kube-client/pod-reports.ts';
import { getOrThrow } from '../../../kube-client/requests.ts';
import type { Sleep } from '../../../runtime/ports.ts';
import { TokenBucket, type RateLimit } from '../../../runtime/token-bucket.ts';
import type { PodRef } from '../../../core/facts.ts';
import { describeLock } from '../../../core/lock.ts';
import { isHolderPod } from '../../../core/holder/process.ts';
import type { ResourceVersion } from '../../../core/memory/resource-version.ts';
import { renewalPairOf, isSameRenewal } from '../../../core/memory/stored.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { extendReadChain, chainIntervalMs } from '../read-chain.ts';
import type { Investigation } from './investigation.ts';
import type { DeadHolderEvidence, Inquiry } from '../plan.ts';
import { renewsRarely } from '../rhythm.ts';
import type { HolderCacheOptions } from './holder-cache.ts';

interface EvidenceCollectorOptions extends HolderCacheOptions {
  readonly sleep: Sleep;
  /** When the watch last showed a write to any Lease, on the monotonic clock. */
  readonly lastWriteAt: () => number;
  readonly onEvidence: (investigation: Investigation, evidence: Partial<DeadHolderEvidence>) => void;
  /** Gets the error of an inquiry, but only if it is Forbidden, or a bug in lockwarden. */
  readonly onError: (investigation: Investigation, error: unknown) => void;
}

/**
 * LIMIT: after an outage all renewals are late together, and each watch takes a connection and about 7 KB. The permanent watches of holders
 * that renew rarely get at most half.
 */
const podWatchesMax = 500;
/**
 * LIMIT: each check takes a few small requests, and three fenced locks are enough to notice that many holders stopped renewing together.
 */
const fenceChecksMax = 8;
/**
 * The rate limit for new watches of pods.
 * LIMIT: the burst covers all leaders on a few lost nodes, and the low rate spares an API server that is making all renewals late.
 */
const podWatchStarts: RateLimit = { burst: podWatchesMax / 2, perSecond: 20 };
/** LIMIT: how long a watch waits for the rate limit before it tries again. */
const turnMs = 250;
/**
 * The pause before an inquiry is started again.
 * LIMIT: several attempts fit into a usual lease.
 */
const retryMs = 2_000;

export class EvidenceCollector {
  readonly #options: EvidenceCollectorOptions;
  readonly #running: Record<Inquiry, number> = { pod: 0, fence: 0, lock: 0 };
  readonly #podWatchStarts = new TokenBucket(podWatchStarts);

  constructor(options: EvidenceCollectorOptions) {
    this.#options = options;
  }

  /** Starts the `wanted` inquiries, within the concurrency limits, and stops the others. */
  keep(investigation: Investigation, pod: PodRef | null, wanted: readonly Inquiry[]): void {
    const limits = {
      pod: podWatchesMax / (renewsRarely(investigation.rhythm, investigation.leaseMs) ? 2 : 1),
      fence: fenceChecksMax,
      lock: Infinity,
    };
    for (const inquiry of ['pod', 'fence', 'lock'] as const) {
      if (pod === null || !wanted.includes(inquiry)) investigation.stop(inquiry);
      else if (this.#running[inquiry] < limits[inquiry])
        void investigation.run(inquiry, (signal) => this.#run(inquiry, investigation, pod, signal));
    }
  }

  /** Runs one inquiry, and then pauses. Never throws. */
  async #run(
    inquiry: Inquiry,
    investigation: Investigation,
    pod: PodRef,
    signal: AbortSignal,
  ): Promise<void> {
    const { sleep, logger, onError } = this.#options;
    this.#running[inquiry] += 1;
    let waitMs = retryMs;
    try {
      if (inquiry === 'pod') await this.#watchPod(investigation, pod, signal);
      else if (inquiry === 'fence') await this.#findFence(investigation, pod, signal);
      else await this.#rereadLock(investigation, signal);
    } catch (error) {
      waitMs = Math.max(waitMs, retryAfterOf(error));
      if (inquiry === 'fence' && !signal.aborted && !investigation.hasFenceFailed) {
        investigation.hasFenceFailed = true;
        logger.warn(
          { err: error, lock: describeLock(investigation.lock) },
          'fences of a silent holder not known',
        );
      }
      // In an outage, other API errors occur for every lock, and other components report them.
      if (isKubeError(error, 'forbidden') || !(error instanceof KubeError)) onError(investigation, error);
    }
    // During this pause, the task still counts against the limit. Afterwards it is started again if it is still wanted.
    await sleep(waitMs, signal);
    this.#running[inquiry] -= 1;
  }

  /** Watches the holder's pod. It starts at the version of the last renewal, so that it also sees the end of a pod deleted since. */
  async #watchPod(investigation: Investigation, pod: PodRef, signal: AbortSignal): Promise<void> {
    const { client, clock, sleep, onEvidence } = this.#options;
    const { holderTerm } = investigation;
    const { report: known } = investigation.evidence;
    if (known?.isDeleted === true && isHolderPod(known, pod, holderTerm)) return;
    while (!signal.aborted && !this.#podWatchStarts.take(clock.monotonicMs())) await sleep(turnMs, signal);
    const watchFrom = async (version: ResourceVersion | null): Promise<void> => {
      for await (const report of watchHolderPod(client, { pod, holderTerm, version }, signal))
        onEvidence(investigation, { report });
    };
    await watchFrom(investigation.renewed.state.version).catch((error: unknown) => {
      // The API server keeps watch history for a minute or more. If the version is older, the pod's current state may still prove the
      // holder's death.
      if (!isKubeError(error, 'gone')) throw error;
      return watchFrom(null);
    });
  }

  async #findFence(investigation: Investigation, pod: PodRef, signal: AbortSignal): Promise<void> {
    const { fences, onEvidence } = this.#options;
    const { lock, holderTerm } = investigation;
    const fencing = await fences.of({ lock, holder: holderTerm.holder, pod }, signal);
    onEvidence(investigation, { fencing });
  }

  /** Reads the lock again and again, to prove that it is not renewed. */
  async #rereadLock(investigation: Investigation, signal: AbortSignal): Promise<void> {
    const { client, clock, sleep, lastWriteAt, onEvidence } = this.#options;
    try {
      while (!signal.aborted) {
        const sentAt = clock.monotonicMs();
        // The GET names no resource version, so the answer is consistent: it shows every earlier write.
        const lease = await getOrThrow(client, lockLocation(investigation.lock), { signal });
        const isRenewed = !isSameRenewal(renewalPairOf(readLock('Lease', lease)), investigation.renewed);
        if (isRenewed) return;
        const read = { sentAt, answeredAt: clock.monotonicMs(), otherWriteAt: lastWriteAt() };
        onEvidence(investigation, { reads: extendReadChain(investigation.evidence.reads, read) });
        await sleep(chainIntervalMs, signal);
      }
    } finally {
      onEvidence(investigation, { reads: null });
    }
  }
}
