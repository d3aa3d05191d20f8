/**
 * Looks up whether a lock holder's process still runs. This request to the API server is on the
 * admission path, so the caller gets an answer within a deadline, "unknown" at worst. A later answer is still useful, because a theft takes
 * more than one write.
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

/** `soon` is the state known by the review's deadline, and `late` the final state. Neither rejects. */
export interface HolderProcessLookupResult {
  readonly soon: Promise<HolderProcessState>;
  readonly late: Promise<HolderProcessState>;
}

/** LIMIT: the API server waits two seconds, of which a decision may take one (`requestLimits`). Only handovers wait for this. */
export const admissionLookupDeadlineMs = 800;
/** LIMIT: an answer after five seconds is too late to stop the next step of a theft. */
const lateMs = 5_000;
/** LIMIT: the API server replays past watch events immediately, so waiting longer gains nothing. */
const replayMs = 1_000;
/** LIMIT: only handovers cause lookups. It takes many restarting electors and a slow API server to reach 64 at once. */
const inFlightMax = 64;

export class HolderProcessChecker {
  readonly #client: KubeClient;
  readonly #deadlineMs: number;
  readonly #sleep: Sleep;
  /** Keyed by pod uid. Concurrent lookups of one pod share a request, even for different locks. */
  readonly #inFlight = new Map<string, Promise<PodProcessStatus | null>>();
  /** The uids of pods that are gone, and whose deletion the replay has not shown so far. */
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

  /** The state of the holder's pod, or its last one. Null if it is not known. Never rejects. */
  report(question: HolderProcessLookup): Promise<PodProcessStatus | null> {
    const { namespace, name, uid } = question.pod;
    // An empty name would address the list of pods.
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
   * The answer if the lookup takes too long. A watch from the last renewal shows a later deletion at once, so if it stays empty, the pod
   * was gone before that renewal.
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
   * Finds the last state of a deleted pod by watching from the version of the lock's last renewal, which is early enough. The API server
   * keeps its watch history for a minute or more.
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
