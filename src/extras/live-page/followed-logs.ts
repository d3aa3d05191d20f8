/** Follows lockwarden's logs or the given files for the live page, and keeps their newest records. */
import type { TimePeriod } from '../../features/summary/coverage.ts';
import type { UnreadData } from '../../inspect/cluster/snapshot/limits.ts';
import { periodBefore } from '../../inspect/logs/asked-period.ts';
import { LogCollector, type LogListeners } from '../../inspect/logs/collector.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { followLogs } from '../../inspect/logs/read.ts';
import type { LogReaderIo, LogSourceOptions } from '../../inspect/logs/source.ts';
import { defaultRequestTimeoutMs } from '../../kube-client/client.ts';
import { isTransientError, KubeError } from '../../kube-client/errors.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import type { LossWithFacts } from '../../symptoms/loss-record.ts';

/** LIMIT: the pods' logs are read one day back. */
export const uiHistoryMs = 86_400_000;
/** LIMIT: this many lost leaders are a busy cluster's day. */
const lossesMax = 10_000;
/** LIMIT: when to retry reading logs after a permanent error: lockwarden may be installed, or a permission granted, later. */
const logRetryMs = 15_000;
/** LIMIT: the back-off after a transient error. Each attempt asks for a day of logs, so a busy API server should get few. */
const logRetries = { baseMs: 2 * logRetryMs, capMs: 300_000 };

interface FollowerIo extends LogReaderIo {
  /** The time by the API server's clock, if that is known. */
  readonly nowMs: () => number;
  readonly signal: AbortSignal;
}

export class FollowedLogs {
  readonly records = new NewestLogEntries();
  readonly thefts = new NewestLogEntries();
  readonly losses: LossWithFacts[] = [];
  readonly source: 'pods' | 'files';
  readonly #namespace: string | undefined;
  readonly #io: FollowerIo;
  /** The last error of each source. It is shown until a retry has lasted for longer than a failure would take. */
  readonly #errors = new Map<LogSourceOptions, { readonly limit: UnreadData; readonly until: number }>();
  readonly #collectors = new Map<LogSourceOptions, LogCollector>();

  constructor(options: LogSourceOptions, io: FollowerIo) {
    this.source = options.files.length === 0 ? 'pods' : 'files';
    this.#namespace = options.namespace;
    this.#io = io;
    // Follow each file separately, so that retrying one does not open the others again.
    for (const file of new Set(options.files)) void this.#follow({ ...options, files: [file] });
    if (this.source === 'pods') void this.#follow(options);
  }

  get limits(): readonly UnreadData[] {
    const now = this.#io.clock.monotonicMs();
    return [...this.#errors.values()].filter(({ until }) => now < until).map(({ limit }) => limit);
  }

  /** The periods up to `untilMs` of which all violations are known, and with `needsChanges` also all changes of holder. */
  seen(untilMs: number, { needsChanges }: { readonly needsChanges: boolean }): readonly TimePeriod[] {
    const namespace = this.#namespace;
    const wanted = { filters: namespace === undefined ? {} : { namespace }, needsChanges };
    const fromMs = this.source === 'files' ? null : this.#io.nowMs() - uiHistoryMs;
    const question = { fromMs, nowMs: untilMs, namespace: null, wanted };
    return [...this.#collectors.values()].flatMap((each) => each.coverage(question).seen);
  }

  #listeners(): LogListeners {
    return {
      onEntry: (entry) => {
        if (this.#namespace === undefined || entry.record.namespace === this.#namespace)
          this.records.add(entry);
      },
      onLoss: (loss) => {
        this.losses.push(loss);
        if (this.losses.length > lossesMax) this.losses.shift();
      },
      onTheft: (theft) => this.thefts.add(theft),
    };
  }

  async #follow(options: LogSourceOptions): Promise<void> {
    const { signal } = this.#io;
    const backoff = new Backoff(logRetries);
    while (!signal.aborted) {
      try {
        const collector = new LogCollector(this.#listeners());
        this.#collectors.set(options, collector);
        const period = periodBefore(this.#io.nowMs(), uiHistoryMs);
        await followLogs({ ...options, period }, this.#io, collector, signal);
        return;
      } catch (error) {
        if (!(error instanceof LockwardenError || error instanceof KubeError)) throw error;
        this.#collectors.delete(options);
        const limit = unreadLogs(error);
        this.#errors.set(options, { limit, until: Infinity });
        await this.#io.sleep(isTransientError(error) ? backoff.nextMs() : logRetryMs, signal);
        this.#errors.set(options, { limit, until: this.#io.clock.monotonicMs() + defaultRequestTimeoutMs });
      }
    }
  }
}

function unreadLogs(error: LockwardenError | KubeError): UnreadData {
  const consequence = 'rejections are not known';
  if (error instanceof KubeError) return { consequence, error };
  return { consequence: `${consequence}: ${error.message}`, error: null };
}
