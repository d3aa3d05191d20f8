/** Reads the logs of pods into the evidence, within a number of pods and a time, and says which it did not read. */
import { setMaxListeners } from 'node:events';
import type { KubeClient } from '../../../api-server/client.ts';
import { KubeError } from '../../../api-server/errors.ts';
import { emptyDiagnosisEvidence, type DiagnosisEvidence } from '../../../reports/diagnosis/evidence.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { resultOrKubeError } from '../cluster/read.ts';
import {
  readLogIntoEvidence,
  type LogLineCountsAndPeriods,
  type LineCountsOfLogSource,
} from '../logs/log-evidence.ts';
import { podLogApiPath } from '../logs/log-periods.ts';
import { forEachConcurrently } from './for-each.ts';
import type { ContainerRun, LikelyCandidatePod, PodSummaryForLogSearch } from './likely-pods.ts';

/** LIMIT: reading a log takes a kubelet up to a second. With the lists before it, the command stays under a minute. */
const usualBudget = { pods: 200, ms: 35_000 };
/** LIMIT: a few mebibytes for each container. A leader that gives up says so in its last lines. */
const candidateLinesMax = 20_000;
/** LIMIT: a candidate that cannot get its lock says so every few seconds. */
const searchedLinesMax = 2_000;
/** LIMIT: a program joins its election within the first thousand lines of its log. */
const beginningBytes = 128 * 1_024;
/** LIMIT: a kubelet finds the beginning of a long log slowly, and one that is gone never answers. */
const logTimeoutMs = 15_000;

export interface PodLogSearchOptions {
  readonly client: KubeClient;
  /** Null: all namespaces. */
  readonly namespace: string | null;
  readonly sinceAgoMs: number;
}

interface LogRequest {
  readonly pod: PodSummaryForLogSearch;
  readonly run: ContainerRun;
  readonly nowMs: number;
  readonly signal?: AbortSignal;
}

export class PodLogSearch {
  readonly sources: LineCountsOfLogSource[] = [];
  /** The namespaces in which a log speaks of an election. */
  readonly electingNamespaces = new Set<string>();
  readonly #question: PodLogSearchOptions;
  readonly #evidence: DiagnosisEvidence;
  readonly #replicas = new Set<string>();
  readonly #unread: string[] = [];
  /** The answer of each namespace in which the user may not read logs. */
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
    const [[denial], [first]] = [[...this.#denied.values()], this.#unread];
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

  /** Reads lockwarden's own logs of the whole period. @throws KubeError if that is forbidden */
  async readReplicas(replicas: readonly PodSummaryForLogSearch[], nowMs: number): Promise<void> {
    for (const { key } of replicas) this.#replicas.add(key);
    await forEachConcurrently(replicas, (pod) =>
      this.#eachRun(pod, (run) => this.#readEnd({ pod, run, nowMs }, {})),
    );
  }

  /** Searches the logs of pods for elections, within a budget. `pods` has the most likely first. */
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
  }

  /** @throws KubeError if the logs are forbidden, or the time is up */
  async #eachRun(pod: PodSummaryForLogSearch, read: (run: ContainerRun) => Promise<unknown>): Promise<void> {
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
    // A holder may have won in the part of its log that is not read.
    if (election > 0 || mayHold || runsSinceMs === null) return;
    if (lines >= linesMax || runsSinceMs < request.nowMs - sinceAgoMs) await this.#readBeginning(request);
  }

  /** Reads the end of a log. It sets no `limitBytes`, because the kubelet would cut off the newest lines. */
  async #readEnd(
    request: LogRequest,
    flags: Readonly<Record<string, string>>,
  ): Promise<LogLineCountsAndPeriods> {
    const sinceSeconds = String(Math.ceil(this.#question.sinceAgoMs / 1_000));
    const counts = await this.#read(this.#evidence, request, { ...flags, sinceSeconds });
    if (counts.election + counts.own > 0) this.#noteSource(request, counts);
    return counts;
  }

  /** Reads the beginning of a log, because a standby names its lock only when it starts. The other lines there are too old to count. */
  async #readBeginning(request: LogRequest): Promise<void> {
    const old = emptyDiagnosisEvidence();
    const counts = await this.#read(old, request, { limitBytes: String(beginningBytes) });
    const standing = old.facts.filter(({ kind }) => kind === 'stands');
    this.#evidence.facts.push(...standing);
    if (standing.length > 0) this.#noteSource(request, counts);
  }

  async #read(
    evidence: DiagnosisEvidence,
    { pod, run: { container, isPrevious, runsSinceMs }, nowMs, signal }: LogRequest,
    flags: Readonly<Record<string, string>>,
  ): Promise<LogLineCountsAndPeriods> {
    const { chunks } = await this.#question.client.stream({
      method: 'GET',
      path: podLogApiPath(pod.namespace, pod.key.slice(pod.namespace.length + 1)),
      query: { ...flags, timestamps: 'true', container, previous: String(isPrevious) },
      accept: 'application/json, */*',
      timeoutMs: logTimeoutMs,
      signal,
    });
    const origin = { file: null, pod: pod.key, container, nowMs, isLive: runsSinceMs !== null };
    return readLogIntoEvidence(evidence, chunks, origin);
  }

  #noteSource({ pod, run }: LogRequest, { lines, election, own, signs }: LogLineCountsAndPeriods): void {
    const name = `${pod.key} (${run.container}${run.isPrevious ? ', previous' : ''})`;
    this.sources.push({ name, lines, electionLines: election, otherLines: own + signs });
    this.electingNamespaces.add(pod.namespace);
  }
}
