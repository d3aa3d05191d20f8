/** Searches the logs of pods for leader elections, within limits on pods and time, and reports which logs it did not read. */
import { setMaxListeners } from 'node:events';
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import { emptyEvidence, type DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import {
  addStoredChanges,
  readLogAsEvidence,
  type LogStatistics,
  type LogLineCounts,
} from './log-evidence.ts';
import { openPodLog } from '../../../inspect/logs/pod-logs.ts';
import { forEachConcurrently } from './for-each.ts';
import type { ContainerRun, LikelyCandidatePod, PodSketch } from './likely-pods.ts';

/**
 * LIMIT: the search reads the logs of at most this many pods, for at most this long. A kubelet takes up to a second per log, and the whole
 * command should stay under a minute.
 */
const usualBudget = { pods: 200, ms: 35_000 };
/**
 * LIMIT: this many lines are read from the end of a likely candidate's log, which is a few mebibytes per container. A leader that gives up
 * says so in its last lines.
 */
const candidateLinesMax = 20_000;
/**
 * LIMIT: in a search of all namespaces, only this many lines are read from the end of an unrelated pod's log. A candidate that cannot get
 * its lock says so every few seconds.
 */
const searchedLinesMax = 2_000;
/** LIMIT: this many bytes are read from the start of a log, because a program joins its election in its first 1,000 lines. */
const beginningBytes = 128 * 1_024;
/** LIMIT: the timeout for a pod's log. A kubelet is slow to seek in a long log, and one that is down never answers. */
const logTimeoutMs = 15_000;

interface PodLogSearchOptions {
  readonly client: KubeClient;
  /** The namespace that is diagnosed. Null means all. */
  readonly namespace: string | null;
  readonly sinceAgoMs: number;
}

interface LogRequest {
  readonly pod: PodSketch;
  readonly run: ContainerRun;
  readonly nowMs: number;
  readonly signal?: AbortSignal;
}

export class PodLogSearch {
  readonly sources: LogLineCounts[] = [];
  /** The namespaces in which some pod's log mentions an election, or has lines of lockwarden. */
  readonly electingNamespaces = new Set<string>();
  readonly #question: PodLogSearchOptions;
  readonly #evidence: DiagnosisEvidence;
  readonly #replicas = new Set<string>();
  readonly #changes: LogStatistics['changes'][] = [];
  readonly #unread: string[] = [];
  /** The error message for each namespace in which the user may not read logs. */
  readonly #denied = new Map<string, string>();
  readonly #pods = { all: 0, chosen: 0, tried: 0 };
  #isOutOfTime = false;

  constructor(question: PodLogSearchOptions, evidence: DiagnosisEvidence) {
    this.#question = question;
    this.#evidence = evidence;
  }

  get progress(): string {
    const { chosen, tried } = this.#pods;
    return chosen === 0
      ? 'locks, pods and Events'
      : `the logs of ${tried} of ${countWithNoun(chosen, 'pod')}`;
  }

  get caveats(): readonly string[] {
    const { all, tried } = this.#pods;
    const [denial] = [...this.#denied.values()];
    const [first] = this.#unread;
    const where = this.#denied.size > 1 ? ` in ${this.#denied.size} namespaces` : '';
    const until = this.#isOutOfTime ? ' until the time was up' : '';
    const cure = this.#question.namespace === null ? 'name a namespace' : 'give a pod’s log with --log';
    return [
      denial !== undefined && `the logs of candidates were not read${where}: ${denial}`,
      tried < all &&
        `the logs of ${all - tried} of ${countWithNoun(all, 'pod')} were not read, as the likely candidates came first${until}: ${cure}`,
      first !== undefined &&
        `${countWithNoun(this.#unread.length, 'log')} could not be read, such as that of ${first}`,
    ].filter((each) => each !== false);
  }

  /** Reads the logs of lockwarden's replicas, which `search` then skips. @throws KubeError if RBAC denies reading logs */
  async readReplicas(replicas: readonly PodSketch[], nowMs: number): Promise<void> {
    for (const { key } of replicas) this.#replicas.add(key);
    await forEachConcurrently(replicas, (pod) =>
      this.#eachRun(pod, (run) => this.#readEnd({ pod, run, nowMs }, {})),
    );
    this.#addChanges();
  }

  /** Searches `pods` in their order, until the budget is used up. */
  async search(pods: readonly LikelyCandidatePod[], nowMs: number, budget = usualBudget): Promise<void> {
    const others = pods.filter(({ key }) => !this.#replicas.has(key));
    const chosen = others.slice(0, budget.pods);
    Object.assign(this.#pods, { all: others.length, chosen: chosen.length });
    const signal = AbortSignal.timeout(budget.ms);
    setMaxListeners(0, signal);
    await forEachConcurrently(chosen, async (pod) => {
      const read = (run: ContainerRun): Promise<void> => this.#searchRun(pod, { pod, run, nowMs, signal });
      const error = this.#denied.has(pod.namespace)
        ? null
        : await resultOrKubeError(this.#eachRun(pod, read));
      if (error?.kind === 'forbidden') this.#denied.set(pod.namespace, error.message);
      if (error?.kind === 'aborted') this.#isOutOfTime = true;
      else this.#pods.tried += 1;
    });
    this.#addChanges();
  }

  #addChanges(): void {
    addStoredChanges(this.#evidence, this.#changes.splice(0).flat());
  }

  /**
   * Calls `read` for each container run of the pod, and notes the logs that cannot be read.
   *
   * @throws KubeError if RBAC denies reading logs, or the search's time is up
   */
  async #eachRun(pod: PodSketch, read: (run: ContainerRun) => Promise<unknown>): Promise<void> {
    for (const run of pod.runs) {
      const error = await resultOrKubeError(read(run));
      if (!(error instanceof KubeError)) continue;
      if (error.kind === 'forbidden' || error.kind === 'aborted') throw error;
      this.#unread.push(`${pod.key}: ${error.message}`);
      if (error.kind === 'timeout') return;
    }
  }

  async #searchRun({ mayHold, isOfElection }: LikelyCandidatePod, request: LogRequest): Promise<void> {
    const { namespace, sinceAgoMs } = this.#question;
    const linesMax = isOfElection || namespace !== null ? candidateLinesMax : searchedLinesMax;
    const { lines, election } = await this.#readEnd(request, { tailLines: String(linesMax) });
    const { runsSinceMs } = request.run;
    // The beginning of a possible holder's log would show it as waiting, although it may have acquired the lock in the unread middle.
    if (election > 0 || mayHold || runsSinceMs === null) return;
    if (lines >= linesMax || runsSinceMs < request.nowMs - sinceAgoMs) await this.#readBeginning(request);
  }

  /** Reads the end of a log into the evidence. Sets no `limitBytes`, because the kubelet would cut off the newest lines. */
  async #readEnd(request: LogRequest, flags: Readonly<Record<string, string>>): Promise<LogStatistics> {
    const sinceSeconds = String(Math.ceil(this.#question.sinceAgoMs / 1_000));
    const counts = await this.#read(this.#evidence, request, { ...flags, sinceSeconds });
    this.#changes.push(counts.changes);
    if (counts.election + counts.own > 0) this.#noteSource(request, counts);
    return counts;
  }

  /**
   * Reads from the start of a log which lock the pod waits for, because a standby logs that only when it starts. All other lines from there
   * are too old.
   */
  async #readBeginning(request: LogRequest): Promise<void> {
    const old = emptyEvidence();
    const counts = await this.#read(old, request, { limitBytes: String(beginningBytes) });
    const candidacies = old.facts.filter(({ kind }) => kind === 'stands');
    this.#evidence.facts.push(...candidacies);
    if (candidacies.length > 0) this.#noteSource(request, counts);
  }

  async #read(
    evidence: DiagnosisEvidence,
    { pod, run: { container, isPrevious, runsSinceMs }, nowMs, signal }: LogRequest,
    flags: Readonly<Record<string, string>>,
  ): Promise<LogStatistics> {
    const place = { namespace: pod.namespace, name: pod.key.slice(pod.namespace.length + 1) };
    const query = { ...flags, timestamps: 'true', container, previous: String(isPrevious) };
    const chunks = await openPodLog(this.#question.client, place, { query, timeoutMs: logTimeoutMs, signal });
    const origin = { file: null, pod: pod.key, container, nowMs, isLive: runsSinceMs !== null };
    // A cluster has one installation, so the records of any other lockwarden are about the locks of a virtual cluster.
    const isForeign = this.#replicas.size > 0 && !this.#replicas.has(pod.key);
    return readLogAsEvidence(evidence, chunks, origin, isForeign ? () => undefined : undefined);
  }

  #noteSource({ pod, run }: LogRequest, { lines, election, own, signs }: LogStatistics): void {
    const name = `${pod.key} (${run.container}${run.isPrevious ? ', previous' : ''})`;
    this.sources.push({ name, lines, electionLines: election, otherLines: own + signs });
    this.electingNamespaces.add(pod.namespace);
  }
}
