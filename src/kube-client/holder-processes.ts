/**
 * Checks whether a lock holder's process still runs, by reading its pod from the API server. An admission request waits for the check, so
 * the caller gets an answer within a deadline, "unknown" at worst. A later answer is still useful: if another process has released or
 * deleted the lock to take it early, its next write, which acquires the lock, can still be rejected.
 */
import type { HolderProcessLookup } from '../core/facts.ts';
import {
  podCompletedLeavingLockHeld,
  isHolderPod,
  holderProcessStateOf,
  type PodProcessStatus,
  type HolderProcessState,
} from '../core/process.ts';
import type { KubeClient } from './client.ts';
import { isObjectNotFoundError } from './errors.ts';
import { summarizePodProcesses, watchHolderPodStates } from './pod-reports.ts';
import { getOrThrow } from './requests.ts';
import { pods } from './resources.ts';
import { abortAfter, timerSleep, type Sleep } from '../runtime/ports.ts';

/**
 * The result of checking whether a lock holder's process still runs. `soon` resolves in time to answer the admission request, if need be
 * with "unknown"; `late` resolves when the check has finished. Neither promise rejects.
 */
export interface HolderProcessLookupResult {
  readonly soon: Promise<HolderProcessState>;
  readonly late: Promise<HolderProcessState>;
}

/**
 * LIMIT: an admission request waits this long for a read from the API server, such as that of the holder's pod. The API server gives the
 * webhook two seconds, of which a decision may take one (`requestLimits`). Ordinary renewals need no such read.
 */
export const admissionLookupDeadlineMs = 800;
/**
 * LIMIT: the read of the holder's pod times out after this long. If another process has released or deleted the lock, a later answer would
 * be too late to reject its takeover.
 */
const lateMs = 5_000;
/**
 * LIMIT: a watch looks this long for the past deletion of the holder's pod. The API server replays past events immediately, so waiting
 * longer gains nothing.
 */
const replayMs = 1_000;
/**
 * LIMIT: only this many reads of holders' pods run at once. Ordinary renewals cause none, so it takes many restarting controllers and a
 * slow API server to reach the limit.
 */
const inFlightMax = 64;

export class HolderProcessChecker {
  readonly #client: KubeClient;
  readonly #deadlineMs: number;
  readonly #sleep: Sleep;
  /** The pod reads in flight, by pod uid. Concurrent checks of one pod share a request, even for different locks. */
  readonly #inFlight = new Map<string, Promise<PodProcessStatus | null>>();
  /**
   * The uids of holders' pods that no longer exist, and whose DELETED event a watch from an earlier resource version is still looking for.
   */
  readonly #replaying = new Set<string>();

  constructor(client: KubeClient, deadlineMs = admissionLookupDeadlineMs, sleep = timerSleep) {
    this.#sleep = sleep;
    this.#client = client;
    this.#deadlineMs = deadlineMs;
  }

  lookUp(question: HolderProcessLookup, deadlineMs = this.#deadlineMs): HolderProcessLookupResult {
    const late = this.report(question).then((report) => answerTo(question, report));
    const answered = new AbortController();
    const overdue = this.#sleep(deadlineMs, answered.signal).then(() => this.#stateWhenOverdue(question));
    const soon = Promise.race([late, overdue]).finally(() => answered.abort());
    return { soon, late };
  }

  /** Reads the state of the holder's pod, or its last state if it was deleted. Null if the state is unknown. Never rejects. */
  report(question: HolderProcessLookup): Promise<PodProcessStatus | null> {
    const { namespace, name, uid } = question.pod;
    // With an empty pod name, the GET would list all pods of the namespace.
    if (namespace === '' || name === '' || uid === '') return Promise.resolve(null);
    const shared = this.#inFlight.get(uid);
    if (shared !== undefined) return shared;
    if (this.#inFlight.size >= inFlightMax) return Promise.resolve(null);
    const lookup = this.#find(question)
      .catch(() => null)
      .finally(() => this.#inFlight.delete(uid));
    this.#inFlight.set(uid, lookup);
    return lookup;
  }

  /**
   * The state to assume for the holder's process when the read of its pod misses the deadline, usually "unknown". A watch that starts at
   * the lock's last renewal would show a later deletion of the pod at once. So if the pod is gone and that watch has no event, the pod was
   * gone before the renewal. If the holder identity may be shared by several pods, the state is then "outlived": another pod has renewed
   * the lock.
   */
  #stateWhenOverdue({ pod, mayBeCarriedOn }: HolderProcessLookup): HolderProcessState {
    return mayBeCarriedOn === true && this.#replaying.has(pod.uid) ? 'outlived' : 'unknown';
  }

  async #find(question: HolderProcessLookup): Promise<PodProcessStatus | null> {
    const { namespace, name } = question.pod;
    try {
      const pod = await getOrThrow(this.#client, { ...pods, namespace, name }, { timeoutMs: lateMs });
      const found = summarizePodProcesses(pod, false);
      if (found === null || isHolderPod(found, question.pod, question.tenancy)) return found;
    } catch (error) {
      // A 404 from a proxy, or for a path that is not served, does not mean that the pod is gone.
      if (!isObjectNotFoundError(error)) throw error;
    }
    const { uid } = question.pod;
    this.#replaying.add(uid);
    return this.#findDeleted(question).finally(() => this.#replaying.delete(uid));
  }

  /**
   * Finds the last state of the holder's deleted pod, by watching from the resource version of the lock's last renewal. That finds any
   * deletion since the renewal, while the API server keeps its watch history: for a minute or more.
   */
  async #findDeleted(question: HolderProcessLookup): Promise<PodProcessStatus | null> {
    if (question.version === null) return null;
    for await (const report of watchHolderPodStates(
      this.#client,
      question,
      abortAfter(replayMs, this.#sleep),
    ))
      if (report.isDeleted) return report;
    return null;
  }
}

function answerTo(
  { tenancy, asksForDeath }: HolderProcessLookup,
  report: PodProcessStatus | null,
): HolderProcessState {
  const isLeftHeld = asksForDeath === true && report !== null && podCompletedLeavingLockHeld(report, tenancy);
  const state = holderProcessStateOf(report, tenancy);
  return isLeftHeld && state === 'ended' ? 'unknown' : state;
}
