/**
 * Looks up whether a lock holder's process still runs. This is the only request to the API server that a decision can cause. It is on the
 * admission path, so the caller gets an answer within a deadline, "unknown" at worst. A later answer is still useful, because a theft takes
 * more than one write.
 */
import type { ProcessQuestion } from '../core/facts.ts';
import { processState, type PodReport, type ProcessState } from '../core/process.ts';
import type { KubeClient } from './client.ts';
import { KubeError } from './errors.ts';
import { podReportOf, podReports } from './pod-reports.ts';

/** `soon` is the state known by the review's deadline, and `late` the final state. Neither rejects. */
export interface ProcessAnswer {
  readonly soon: Promise<ProcessState>;
  readonly late: Promise<ProcessState>;
}

/** LIMIT: the API server waits two seconds, of which a decision may take one (`requestLimits`). Only handovers wait for this. */
const deadlineMsDefault = 800;
/** LIMIT: an answer after five seconds is too late to stop the next step of a theft. */
const lateMs = 5_000;
/** LIMIT: the API server replays past watch events immediately, so waiting longer gains nothing. */
const replayMs = 1_000;
/** LIMIT: only handovers cause lookups. It takes many restarting electors and a slow API server to reach 64 at once. */
const inFlightMax = 64;

export class HolderProcesses {
  readonly #client: KubeClient;
  readonly #deadlineMs: number;
  /** Keyed by pod uid. Concurrent lookups of one pod share a request, even for different locks. */
  readonly #inFlight = new Map<string, Promise<PodReport | null>>();

  constructor(client: KubeClient, deadlineMs = deadlineMsDefault) {
    this.#client = client;
    this.#deadlineMs = deadlineMs;
  }

  lookUp(question: ProcessQuestion): ProcessAnswer {
    const late = this.#report(question).then((report) => processState(report, question.tenancy));
    const { promise: overdue, resolve } = Promise.withResolvers<ProcessState>();
    const timer = setTimeout(resolve, this.#deadlineMs, 'unknown');
    const soon = Promise.race([late, overdue]).finally(() => clearTimeout(timer));
    return { soon, late };
  }

  #report(question: ProcessQuestion): Promise<PodReport | null> {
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

  async #find(question: ProcessQuestion): Promise<PodReport | null> {
    const { namespace, name, uid } = question.pod;
    const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}`;
    try {
      const { body } = await this.#client.request({ method: 'GET', path, timeoutMs: lateMs });
      const found = podReportOf(body, false);
      if (found === null || found.uid === uid) return found;
    } catch (error) {
      // A 404 without a reason comes from a proxy, and does not mean that the pod is gone.
      if (!(error instanceof KubeError) || error.reason !== 'NotFound') throw error;
    }
    return this.#findDeleted(question);
  }

  /**
   * Finds the last state of a deleted pod by watching from the version of the lock's last renewal, which is early enough. The API server
   * keeps its watch history for a minute or more.
   */
  async #findDeleted({ pod, version }: ProcessQuestion): Promise<PodReport | null> {
    if (version === null) return null;
    for await (const report of podReports(this.#client, { pod, version }, AbortSignal.timeout(replayMs)))
      if (report.isDeleted) return report;
    return null;
  }
}
