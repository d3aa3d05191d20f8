/**
 * Checks whether a holder's process still runs, by reading its pod. An admission request waits for the check, so it gets an answer within a
 * deadline, `unread` at worst.
 */
import type { LookupResult, ProcessLookup } from '../core/facts.ts';
import {
  isHeldOnPurpose,
  isHolderPod,
  holderProcessStateOf,
  type PodProcessStatus,
} from '../core/holder/process.ts';
import type { KubeClient } from './client.ts';
import { isObjectNotFound, isPermanentRejection } from './errors.ts';
import { podProcessesOf, watchHolderPod } from './pod-reports.ts';
import { getOrThrow } from './requests.ts';
import { pods } from './resources.ts';
import { abortAfter, timerSleep, type Sleep } from '../runtime/ports.ts';

/**
 * LIMIT: how long an admission request waits for a read. The API server gives the webhook two seconds, of which a decision may take one
 * (`requestLimits`). Ordinary renewals need no read.
 */
export const lookupDeadlineMs = 800;
/** LIMIT: a read outlasts its admission request, so that the client's next attempt can share its answer. */
const readTimeoutMs = 5_000;
/** LIMIT: the API server replays a pod's past deletion at once, so watching longer gains nothing. */
const replayMs = 1_000;
/** LIMIT: ordinary renewals cause no reads, so it takes many restarting controllers and a slow API server to reach this. */
const inFlightMax = 64;

/** The result of reading a pod: `unread` if the read failed or was skipped, and null if the pod is not found or may not be read. */
type Found = PodProcessStatus | 'unread' | null;

export class HolderProcessChecker {
  readonly #client: KubeClient;
  readonly #deadlineMs: number;
  readonly #sleep: Sleep;
  /** The running reads, by pod uid. Concurrent checks of one pod share a request, even for different locks. */
  readonly #inFlight = new Map<string, Promise<Found>>();
  /** The uids of pods that are gone, and whose DELETED event a watch is still looking for. */
  readonly #replaying = new Set<string>();

  constructor(client: KubeClient, deadlineMs = lookupDeadlineMs, sleep = timerSleep) {
    this.#sleep = sleep;
    this.#client = client;
    this.#deadlineMs = deadlineMs;
  }

  /** Finds out within `deadlineMs` whether the holder's process still runs. Never rejects. */
  lookUp(question: ProcessLookup, deadlineMs = this.#deadlineMs): Promise<LookupResult> {
    const read = this.#read(question).then((found) =>
      found === 'unread' ? found : processStateFrom(question, found),
    );
    const answered = new AbortController();
    const overdue = this.#sleep(deadlineMs, answered.signal).then(() => this.#stateWhenOverdue(question));
    return Promise.race([read, overdue]).finally(() => answered.abort());
  }

  /** Reads the pod's state, or its last one if it was deleted. Null if it is unknown. Never rejects. */
  async report(question: ProcessLookup): Promise<PodProcessStatus | null> {
    const found = await this.#read(question);
    return found === 'unread' ? null : found;
  }

  #read(question: ProcessLookup): Promise<Found> {
    const { namespace, name, uid } = question.pod;
    // With an empty pod name, the GET would list all pods of the namespace.
    if (namespace === '' || name === '' || uid === '') return Promise.resolve(null);
    const shared = this.#inFlight.get(uid);
    if (shared !== undefined) return shared;
    if (this.#inFlight.size >= inFlightMax) return Promise.resolve('unread');
    const lookup = this.#find(question)
      // Without the permission, no holder could ever be proven dead. `status` reports that gap.
      .catch((error: unknown) => (isPermanentRejection(error) ? null : ('unread' as const)))
      .finally(() => this.#inFlight.delete(uid));
    this.#inFlight.set(uid, lookup);
    return lookup;
  }

  /**
   * The answer for a read that has missed its deadline. A watch that starts at the last renewal would show a later deletion at once. So if
   * the pod is gone and that watch has no event, it was gone before the renewal. If several pods may share the identity, another one has
   * then renewed the lock: "outlived".
   */
  #stateWhenOverdue({ pod, anyPodMayRenew }: ProcessLookup): LookupResult {
    if (!this.#replaying.has(pod.uid)) return 'unread';
    return anyPodMayRenew === true ? 'outlived' : 'unknown';
  }

  async #find(question: ProcessLookup): Promise<PodProcessStatus | null> {
    const { namespace, name } = question.pod;
    try {
      const pod = await getOrThrow(this.#client, { ...pods, namespace, name }, { timeoutMs: readTimeoutMs });
      const found = podProcessesOf(pod);
      if (found === null || isHolderPod(found, question.pod, question.holderTerm)) return found;
    } catch (error) {
      // A 404 from a proxy, or for a path that is not served, does not mean that the pod is gone.
      if (!isObjectNotFound(error)) throw error;
    }
    const { uid } = question.pod;
    this.#replaying.add(uid);
    return this.#findDeleted(question)
      .catch(() => null)
      .finally(() => this.#replaying.delete(uid));
  }

  /**
   * Finds the last state of a deleted pod, by watching from the version of the last renewal. That finds any deletion since, while the API
   * server keeps its watch history: for a minute or more.
   */
  async #findDeleted(question: ProcessLookup): Promise<PodProcessStatus | null> {
    if (question.version === null) return null;
    for await (const report of watchHolderPod(this.#client, question, abortAfter(replayMs, this.#sleep)))
      if (report.isDeleted) return report;
    return null;
  }
}

function processStateFrom(
  { holderTerm, ignoresCompletedPod }: ProcessLookup,
  report: PodProcessStatus | null,
): LookupResult {
  const isLeftHeld = ignoresCompletedPod === true && report !== null && isHeldOnPurpose(report, holderTerm);
  const state = holderProcessStateOf(report, holderTerm);
  if (state === 'running' && report?.isLast === true) return 'terminating';
  return isLeftHeld && state === 'ended' ? 'unknown' : state;
}
