/** Supplies `lockwarden ui` with the current locks and the last day's log records. It writes nothing. */
import { Backoff } from '../../runtime/backoff.ts';
import { createKubeClient } from '../../kube-client/client.ts';
import { isTransientError, KubeError } from '../../kube-client/errors.ts';
import type { LockRef } from '../../core/lock.ts';
import { testNamespacePrefix } from '../../policy/test-namespaces.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import type { LossWithFacts } from '../../features/diagnosis/incident-record.ts';
import { loggedLockName } from '../../features/diagnosis/checked-writes.ts';
import { clipPeriods, mergePeriods, type TimePeriod } from '../../features/summary/coverage.ts';
import { recordTextLengthMax } from '../../webhook/log/record-schema.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { printable } from '../../text/print/text.ts';
import type { LockHistoryStore } from '../../inspect/locks/lock-store.ts';
import type { ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import {
  assessCluster,
  protectedCountCaveat,
  worstOtherProblem,
  type ClusterAssessment,
  type ProtectionVerdict,
} from '../../inspect/cluster/assessment.ts';
import { readDeniedMessage } from '../../inspect/cluster/doubt-words.ts';
import { kubeconfigOf } from '../../inspect/cluster/connect.ts';
import { unreadDataLines, type UnreadData } from '../../inspect/cluster/limits.ts';
import type { LockedOutLock } from '../../inspect/cluster/lockouts.ts';
import { readClusterSnapshot, type LoadedSnapshot } from '../../inspect/cluster/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/read.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import { unreadDataOf, type ClusterSnapshot } from '../../inspect/cluster/snapshot.ts';
import { WatchedCluster } from '../../inspect/cluster/watched-cluster.ts';
import {
  loggedLockKey,
  parseLoggedHolderChange,
  type LoggedHolderChange,
  type LockLogEntry,
  type LoggedLockName,
} from '../../inspect/logs/entry.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { isChangeLogged, withoutFailedCreations } from '../../inspect/logs/sightings.ts';
import { LogCollector } from '../../inspect/logs/collector.ts';
import type { LogSourceOptions, LogReaderIo } from '../../inspect/logs/source.ts';
import { followLogs } from '../../inspect/logs/read.ts';
import type { CurrentHolder } from '../../inspect/logs/timeline.ts';
import { protectionCell } from '../locks/locks-columns.ts';
import { isExcludedByDesign } from '../locks/locks-summary.ts';

/** A lock that exists in the cluster, or appears in lockwarden's logs. */
export interface ShownLock extends LoggedLockName {
  /** The lock's row in `lockwarden locks`. Null if the lock does not exist any more. */
  readonly row: LockRow | null;
  readonly now: CurrentHolder;
  readonly createdMs?: number | null;
  readonly entries: readonly LockLogEntry[];
  /** The losses of its leader that the replicas have logged. */
  readonly observed?: readonly LossWithFacts[] | undefined;
  /** The last theft that a policy let pass. */
  readonly theft?: LockLogEntry | undefined;
}

/** What the banner says about the cluster's protection. */
export interface ShownProtection {
  readonly verdict: Pick<ProtectionVerdict, 'answer' | 'sentence' | 'olderLocks'>;
  /** The rows counted by their protection, with a caveat if that is in doubt. */
  readonly counts?: string;
  readonly lockedOut: readonly LockedOutLock[];
  /** The headline of the cluster's worst problem that is not about theft. */
  readonly notice?: string | null;
}

/** All the data from which the pages are rendered. */
export interface UiPageContent {
  /** The name of the kubeconfig's context. */
  readonly context: string;
  /** The current time by the API server's clock. */
  readonly nowMs: number;
  /** Set while the connection to the cluster is lost. The page then shows the locks as they were last seen. */
  readonly isOutdated?: boolean;
  readonly locks: readonly ShownLock[];
  readonly protection: ShownProtection;
  /** The periods that lockwarden's logs cover, in which all rejections are known. */
  readonly seen: readonly TimePeriod[];
  /** The periods in which the page itself has watched the locks, and so knows their holders. */
  readonly watched?: readonly TimePeriod[];
  readonly caveats: readonly string[];
}

/**
 * LIMIT: the content is cached for a second, which feels immediate, or for longer if building it would take more than a tenth of the time;
 * 10,000 locks take half a second.
 */
const contentMs = 1_000;
const contentPart = 0.1;
/** LIMIT: the longest time window is one day, so logs are read only that far back. */
export const uiHistoryMs = 86_400_000;
/** LIMIT: this many watched changes of holder are a busy cluster's day. Older ones are in the log. */
const changesMax = 10_000;
/** LIMIT: when to retry reading logs after a permanent error: lockwarden may be installed, or a permission granted, later. */
const logRetryMs = 15_000;
/** LIMIT: the back-off after a transient error. Each attempt asks for a day of logs, so a busy API server should get few. */
const logRetries = { baseMs: 2 * logRetryMs, capMs: 300_000 };

/** LIMIT: how often lockwarden's health is read, which takes a dozen small requests. A suspension takes effect within the same time. */
const objectsEveryMs = 3_000;

/** Watches a cluster's locks and follows lockwarden's logs, to keep the page's content current. */
export class LiveLocks {
  readonly #context: string;
  readonly #scope: ReadScope;
  readonly #store: LockHistoryStore;
  readonly #cluster: WatchedCluster;
  readonly #io: LogReaderIo;
  readonly #stopping = new AbortController();
  readonly #logs = new NewestLogEntries();
  readonly #thefts = new NewestLogEntries();
  readonly #observed: LossWithFacts[] = [];
  /** The periods in which the locks were watched. The last one ends at infinity while the watch is live. */
  #watched: readonly TimePeriod[];
  #liveMs: number;
  #watchedChanges: readonly LoggedHolderChange[] = [];
  readonly #logErrors = new Map<LogSourceOptions, UnreadData>();
  readonly #collectors = new Map<LogSourceOptions, LogCollector>();
  #content: Promise<UiPageContent> | null = null;
  #contentUntil = Infinity;

  /**
   * Reads the cluster once, and begins to watch it.
   * @throws KubeError if no kind of lock can be listed
   */
  static async start(options: LogSourceOptions, io: LogReaderIo): Promise<LiveLocks> {
    const { namespace = null, lockwardenNamespace: ownNamespace } = options;
    const config = kubeconfigOf(options);
    const client = createKubeClient(config);
    const scope = { client, clock: io.clock, namespace, ownNamespace };
    try {
      return new LiveLocks(config.currentContext, scope, await readClusterSnapshot(scope), options, io);
    } catch (error) {
      client.close();
      throw error;
    }
  }

  private constructor(
    context: string,
    scope: ReadScope,
    read: LoadedSnapshot,
    options: LogSourceOptions,
    io: LogReaderIo,
  ) {
    this.#context = context;
    this.#scope = scope;
    this.#store = read.loader.locks;
    this.#io = io;
    this.#liveMs = this.#serverMs();
    this.#watched = [{ fromMs: this.#liveMs, toMs: Infinity }];
    this.#cluster = new WatchedCluster(scope, read, { objectsEveryMs, wrote: (seen) => this.#onWrite(seen) });
    // Follow each file separately, so that retrying one does not open the others again.
    for (const file of new Set(options.files)) void this.#followLogs({ ...options, files: [file] });
    if (options.files.length === 0) void this.#followLogs(options);
  }

  /** Rejects when the watches of all kinds of lock have failed for good. */
  get watching(): Promise<unknown> {
    return this.#cluster.failed;
  }

  /**
   * Returns the page's content, which is cached briefly. Concurrent callers share one read, so that requests do not pile up if the API
   * server hangs.
   */
  content(): Promise<UiPageContent> {
    if (this.#content === null || this.#io.clock.monotonicMs() >= this.#contentUntil) {
      this.#contentUntil = Infinity;
      this.#content = this.#readContent();
      this.#content.catch(() => (this.#content = null));
    }
    return this.#content;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#cluster.stop();
    this.#scope.client.close();
  }

  async #readContent(): Promise<UiPageContent> {
    const { clock } = this.#io;
    const snapshot = await this.#cluster.next();
    const atMs = clock.monotonicMs();
    const assessment = assessCluster(snapshot);
    const nowMs = this.#serverMs();
    if (this.#cluster.isLive) this.#liveMs = nowMs;
    this.#watched = this.#cluster.isLive
      ? mergePeriods([...this.#watched, { fromMs: nowMs, toMs: Infinity }])
      : clipPeriods({ fromMs: 0, toMs: this.#liveMs }, this.#watched);
    const question = { fromMs: nowMs - uiHistoryMs, nowMs: this.#liveMs, namespace: null };
    const content = {
      context: this.#context,
      nowMs,
      isOutdated: !this.#cluster.isLive,
      seen: [...this.#collectors.values()].flatMap((each) => each.coverage(question).seen),
      watched: this.#watched,
      locks: this.#locks(snapshot, assessment.rows),
      protection: shownProtectionOf(snapshot, assessment),
      caveats: unreadDataLines([...unreadDataOf(snapshot), ...this.#logErrors.values()]),
    };
    this.#contentUntil = atMs + Math.max(contentMs, (clock.monotonicMs() - atMs) / contentPart);
    return content;
  }

  #locks({ seenAt }: ClusterSnapshot, rows: readonly LockRow[]): readonly ShownLock[] {
    const byLock = Map.groupBy([...this.#logs.entries(), ...this.#watchedChanges], ({ record }) =>
      loggedLockKey(record),
    );
    const observed = Map.groupBy(this.#observed, ({ loss }) => loss.lock);
    const existing = rows.map((row): ShownLock => {
      const lock = { lockKind: row.kind, namespace: row.namespace, name: row.name };
      const entries = withoutDuplicateChanges(byLock.get(loggedLockKey(lock)) ?? []);
      byLock.delete(loggedLockKey(lock));
      const createdMs = this.#store.get(row)?.last?.state.createdAt ?? null;
      return {
        ...lock,
        row,
        createdMs,
        now: { ...this.#currentHolder(row), expiredMs: this.#expiredMs(row, seenAt[row.kind]) },
        entries,
        observed: observed.get(loggedLockName(lock)),
      };
    });
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const deleted = [...byLock.values()].map((entries): ShownLock => {
      const [{ record }] = entries as [LockLogEntry];
      const { lockKind, namespace, name } = record;
      return { lockKind, namespace, name, row: null, now, entries: withoutDuplicateChanges(entries) };
    });
    // The locks of policy tests have no row, although they may still exist.
    const isReal = ({ namespace, entries }: ShownLock): boolean =>
      !namespace.startsWith(testNamespacePrefix) || entries.some(({ kind }) => kind === 'rejection');
    const thefts = new Map(this.#thefts.entries().map((theft) => [loggedLockKey(theft.record), theft]));
    return [...existing, ...deleted.filter(isReal)].map((lock) => ({
      ...lock,
      theft: thefts.get(loggedLockKey(lock)),
    }));
  }

  #currentHolder(lock: LockRef): Omit<CurrentHolder, 'expiredMs'> {
    const record = this.#store.get(lock)?.record ?? null;
    const holder = record?.holder ?? null;
    return {
      holder: holder === null ? null : printable(holder, recordTextLengthMax),
      sinceMs: holder === null ? null : (record?.acquireTime?.at ?? null),
    };
  }

  #expiredMs({ lease, leaseDurationMs, renewedAgoMs }: LockRow, seenAt: MonotonicMs): number | null {
    if (lease !== 'expired' || leaseDurationMs === null || renewedAgoMs === null) return null;
    return this.#serverMs(seenAt) - renewedAgoMs.min + leaseDurationMs;
  }

  /**
   * Stores a watched write, and records a change of holder. lockwarden's logs have those too, with the writer, but they omit excluded
   * locks, and not every user may read them.
   */
  #onWrite(seen: ObservedLockWrite): void {
    const { kind, namespace, name } = seen.lock;
    const { holder } = this.#currentHolder(seen.lock);
    this.#store.wrote(seen);
    const { holder: newHolder } = this.#currentHolder(seen.lock);
    if (holder === newHolder) return;
    const change = parseLoggedHolderChange(
      { lockKind: kind, namespace, name, holder, newHolder },
      this.#serverMs(),
    );
    if (change !== null) this.#watchedChanges = [...this.#watchedChanges.slice(1 - changesMax), change];
  }

  async #followLogs(options: LogSourceOptions): Promise<void> {
    const { signal } = this.#stopping;
    const { namespace } = this.#scope;
    const onEntry = (entry: LockLogEntry): void => {
      if (namespace === null || entry.record.namespace === namespace) this.#logs.add(entry);
    };
    const onLoss = (loss: LossWithFacts): void => {
      if (this.#observed.push(loss) > changesMax) this.#observed.shift();
    };
    const backoff = new Backoff(logRetries);
    while (!signal.aborted) {
      try {
        this.#logErrors.delete(options);
        const collector = new LogCollector({ onEntry, onLoss, onTheft: (theft) => this.#thefts.add(theft) });
        this.#collectors.set(options, collector);
        await followLogs({ ...options, sinceMs: uiHistoryMs }, this.#io, collector, signal);
        return;
      } catch (error) {
        if (!(error instanceof LockwardenError || error instanceof KubeError)) throw error;
        this.#collectors.delete(options);
        const consequence = 'rejections are not known';
        this.#logErrors.set(
          options,
          error instanceof KubeError
            ? { consequence, error }
            : { consequence: `${consequence}: ${error.message}`, error: null },
        );
        await this.#io.sleep(isTransientError(error) ? backoff.nextMs() : logRetryMs, signal);
      }
    }
  }

  #serverMs(at = this.#io.clock.monotonicMs()): number {
    const now = this.#store.serverTimeAt(at);
    return now === null ? this.#io.clock.wallMs() : Math.round((now.min + now.max) / 2);
  }
}

/** Names a lock's protection in the words of `lockwarden locks`, or says that it is excluded or deleted. */
export function protectionLabel(row: LockRow | null): string {
  if (row === null) return 'deleted';
  return isExcludedByDesign(row) ? 'excluded' : protectionCell(row);
}

export function shownProtectionOf(
  { own }: ClusterSnapshot,
  { verdict, lockedOut, causes, rows }: ClusterAssessment,
): ShownProtection {
  // A short sentence is enough, because the page's warnings list all missing permissions.
  const isDenied = verdict.answer === 'not known' && own.doubt?.kind === 'Denied';
  const notable = worstOtherProblem(causes);
  const counts = [...Map.groupBy(rows, protectionLabel)]
    .toSorted(([a], [b]) => Number(a === 'excluded') - Number(b === 'excluded'))
    .map(([label, { length }]) => `${length} ${label}`);
  return {
    verdict: isDenied ? { ...verdict, sentence: readDeniedMessage } : verdict,
    counts: counts.join(', ') + protectedCountCaveat(causes, verdict.locks),
    lockedOut,
    notice: notable?.kind === 'LockedOut' ? null : (notable?.headline ?? null),
  };
}

/** Drops a watched change of holder if the log has it too, because the log also names the writer. */
function withoutDuplicateChanges(entries: readonly LockLogEntry[]): readonly LockLogEntry[] {
  const logged = withoutFailedCreations(entries).filter(({ record }) => record.reviewUid !== '');
  return entries.filter(
    (entry) => entry.kind === 'rejection' || entry.record.reviewUid !== '' || !isChangeLogged(logged, entry),
  );
}
