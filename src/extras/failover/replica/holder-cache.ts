/**
 * Reads the pods and fences of healthy holders, so that a policy's status can say in advance which locks would not be released early if
 * their holder died.
 */
import { isKubeError, KubeError } from '../../../kube-client/errors.ts';
import { podProcessesOf, readSamePod } from '../../../kube-client/pod-reports.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import type { DeadHolderSettings } from '../../../policy/policy.ts';
import type { HolderFenceQuery, HolderFenceChecker } from '../fences.ts';
import type { ReleaseBlockersOptions } from '../blockers.ts';
import type { DeadHolderEvidence } from '../plan.ts';

/** What was read about a holder's pod and its fences. Each field is null while unknown. */
type HolderSurvey = Pick<DeadHolderEvidence, 'report' | 'fencing'>;

interface CachedSurvey {
  readonly question: HolderFenceQuery;
  survey: HolderSurvey;
  /** When to read again, on the monotonic clock. */
  dueAt: number;
}

export interface HolderCacheOptions extends Pick<ReleaseBlockersOptions, 'client' | 'clock' | 'logger'> {
  readonly fences: HolderFenceChecker;
}

/** LIMIT: how soon a changed fence shows in a policy's status. The pod is read only once, as its containers never change. */
const refreshMs = 60_000;
/**
 * LIMIT: how soon fences are read again if none would reject. That is long enough for a fence that was applied together with the policy to
 * come into force.
 */
const unfencedMs = 10_000;

export class HolderCache {
  readonly #options: HolderCacheOptions;
  readonly #entries = new Map<string, CachedSurvey>();
  /** The pending reads. They run one lock at a time, so that a new leader does not ask for thousands of pods at once. */
  #queue: Promise<void> = Promise.resolve();

  constructor(options: HolderCacheOptions) {
    this.#options = options;
  }

  /** Returns what is known about a holder. Missing or outdated results are read in the background. */
  cached(question: HolderFenceQuery, { action }: DeadHolderSettings): HolderSurvey {
    const key = describeLock(question.lock);
    const known = this.#entries.get(key);
    const isSame = known?.question.pod.uid === question.pod.uid && known.question.holder === question.holder;
    const entry = isSame ? known : { question, survey: { report: null, fencing: null }, dueAt: -Infinity };
    this.#entries.set(key, entry);
    const needsFence = action === 'ReleaseSilent';
    if ((needsFence || !hasContainers(entry.survey)) && entry.dueAt <= this.#options.clock.monotonicMs()) {
      entry.dueAt = Infinity;
      this.#queue = this.#queue.then(() => this.#read(entry, needsFence));
    }
    return entry.survey;
  }

  forget(lock: LockRef): void {
    this.#entries.delete(describeLock(lock));
  }

  /** Forgets all holders, and so skips the reads that are still queued. */
  clear(): void {
    this.#entries.clear();
  }

  /** Reads the holder's pod and, if needed, its fences into the entry. Never throws. */
  async #read(entry: CachedSurvey, needsFence: boolean): Promise<void> {
    const { client, clock, logger, fences } = this.#options;
    const { question } = entry;
    if (this.#entries.get(describeLock(question.lock)) !== entry) return;
    try {
      if (!hasContainers(entry.survey))
        entry.survey = {
          ...entry.survey,
          report: podProcessesOf(await readSamePod(client, question.pod)),
        };
      if (needsFence)
        entry.survey = { ...entry.survey, fencing: await fences.of(question, new AbortController().signal) };
    } catch (error) {
      if (isKubeError(error, 'forbidden'))
        entry.survey = { ...entry.survey, fencing: { rejects: false, why: error.message } };
      else if (!(error instanceof KubeError)) logger.error({ err: error }, 'search for dead holders failed');
    }
    entry.dueAt = clock.monotonicMs() + (entry.survey.fencing?.rejects === false ? unfencedMs : refreshMs);
  }
}

function hasContainers({ report }: HolderSurvey): boolean {
  return report !== null && report.containers.length > 0;
}
