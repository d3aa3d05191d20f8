/** The data of `lockwarden ui`: the current locks, and the log entries of the last day. Read-only. */
import { Backoff } from '../../../runtime/backoff.ts';
import { createKubeClient } from '../../../api-server/client.ts';
import { isTransientError, KubeError } from '../../../api-server/errors.ts';
import type { LockRef } from '../../../core/lock.ts';
import type { MonotonicMs } from '../../../core/time.ts';
import type { LockLossWithFacts } from '../../../reports/diagnosis/incident-record.ts';
import { lockNameInLogRecord } from '../../../reports/diagnosis/judged-writes.ts';
import type { TimePeriod } from '../../../reports/records/coverage.ts';
import { recordTextFieldMaxLength } from '../../../reports/records/record-schema.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import { emptySummary } from '../../../stored/summary.ts';
import { printable } from '../../../text/print/text.ts';
import type { LockHistoryStore } from '../../history/lock-store.ts';
import type { ObservedLockWrite } from '../../history/seen-write.ts';
import {
  assessCluster,
  protectedLockCountCaveat,
  worstNonTheftProblem,
  type ClusterAssessment,
  type ProtectionVerdict,
} from '../cluster/assessment.ts';
import { readPermissionDeniedMessage } from '../cluster/causes.ts';
import { kubeconfigOf } from '../cluster/connect.ts';
import { unreadDataWarningLines, type UnreadData } from '../cluster/limits.ts';
import type { LockWithRejectedCandidates } from '../cluster/lockouts.ts';
import { readClusterSnapshot, type SnapshotWithLockLoader } from '../cluster/read-cluster.ts';
import type { ClientAndNamespaces } from '../cluster/read.ts';
import type { LockRow } from '../cluster/rows/lock-rows.ts';
import { unreadDataOfSnapshot, type ClusterSnapshot } from '../cluster/snapshot.ts';
import { WatchedCluster } from '../cluster/watched-cluster.ts';
import {
  loggedLockKey,
  parseLoggedHolderChange,
  type LoggedHolderChange,
  type LockLogEntry,
  type LoggedLockName,
} from '../logs/entry.ts';
import { NewestLogEntries } from '../logs/newest.ts';
import { isHolderChangeLogged, withoutFailedLockCreations } from '../logs/sightings.ts';
import { LogEntryCollector } from '../logs/sources/collector.ts';
import type { LogSourceOptions, LogReaderIo } from '../logs/sources/options.ts';
import { followLogEntries } from '../logs/sources/read-entries.ts';
import type { CurrentHolder } from '../logs/timeline.ts';

/** A lock that exists, or that appears in the logs. */
export interface LockShownInUi extends LoggedLockName {
  /** The lock's row, as in `locks`. Null if the lock does not exist any more. */
  readonly row: LockRow | null;
  readonly now: CurrentHolder;
  /** When its object was created, if that is known. */
  readonly createdMs?: number | null;
  readonly entries: readonly LockLogEntry[];
  /** The replicas' log entries about its lost leaders. */
  readonly observed?: readonly LockLossWithFacts[] | undefined;
}

export interface ProtectionStatusShownInUi {
  readonly verdict: Pick<ProtectionVerdict, 'answer' | 'sentence'> &
    Partial<Pick<ProtectionVerdict, 'locks' | 'leftOut' | 'isCertain'>>;
  /** A caveat that is shown after the counts of the locks. */
  readonly countsCaveat?: string;
  readonly lockedOut: readonly LockWithRejectedCandidates[];
  /** What else `status` has in its first line. */
  readonly notice?: string | null;
}

export interface UiPageContent {
  /** The context of the kubeconfig, by which people know the cluster. */
  readonly context: string;
  /** By the API server's clock, in Unix milliseconds. */
  readonly nowMs: number;
  /** Set while the connection to the cluster is lost. The locks are then shown as they were last seen. */
  readonly isOutdated?: boolean;
  readonly locks: readonly LockShownInUi[];
  readonly protection: ProtectionStatusShownInUi;
  /** The times for which rejections are known. */
  readonly seen: readonly TimePeriod[];
  /** Sentences about facts that cannot be read. */
  readonly caveats: readonly string[];
}

/**
 * LIMIT: the page is at most a second old, which feels immediate. Building it may use a tenth of the CPU time, since 10,000 locks take half
 * a second.
 */
const contentMs = 1_000;
const contentPart = 0.1;
/** LIMIT: the longest time window of the page. */
export const historyWindowMs = 86_400_000;
/** LIMIT: a day of changes in a busy cluster. Older ones are in the log. */
const changesMax = 10_000;
/** LIMIT: the retry interval for logs. lockwarden may be installed, or a permission granted, while the page is open. */
const logRetryMs = 15_000;
/** LIMIT: each attempt asks for a day of logs, so an API server in trouble gets few. */
const logRetries = { baseMs: 2 * logRetryMs, capMs: 300_000 };

/** LIMIT: the state of protection takes a dozen small requests. A suspension takes effect within the same time. */
const objectsEveryMs = 3_000;

export class LiveUiDataSource {
  readonly #context: string;
  readonly #scope: ClientAndNamespaces;
  readonly #store: LockHistoryStore;
  readonly #cluster: WatchedCluster;
  readonly #io: LogReaderIo;
  readonly #stopping = new AbortController();
  readonly #logs = new NewestLogEntries();
  readonly #observed: LockLossWithFacts[] = [];
  #watchedChanges: readonly LoggedHolderChange[] = [];
  readonly #logErrors = new Map<LogSourceOptions, UnreadData>();
  readonly #collectors = new Map<LogSourceOptions, LogEntryCollector>();
  #content: Promise<UiPageContent> | null = null;
  #contentUntil = Infinity;

  /** @throws KubeError if no kind of lock can be listed */
  static async start(options: LogSourceOptions, io: LogReaderIo): Promise<LiveUiDataSource> {
    const { namespace = null, lockwardenNamespace: ownNamespace } = options;
    const config = kubeconfigOf(options);
    const client = createKubeClient(config);
    const scope = { client, clock: io.clock, namespace, ownNamespace };
    try {
      return new LiveUiDataSource(
        config.currentContext,
        scope,
        await readClusterSnapshot(scope),
        options,
        io,
      );
    } catch (error) {
      client.close();
      throw error;
    }
  }

  private constructor(
    context: string,
    scope: ClientAndNamespaces,
    read: SnapshotWithLockLoader,
    options: LogSourceOptions,
    io: LogReaderIo,
  ) {
    this.#context = context;
    this.#scope = scope;
    this.#store = read.loader.locks;
    this.#io = io;
    this.#cluster = new WatchedCluster(scope, read, { objectsEveryMs, wrote: (seen) => this.#onWrite(seen) });
    // Each file is retried by itself, so that one that fails does not open the others again.
    for (const file of new Set(options.files)) void this.#followLogs({ ...options, files: [file] });
    if (options.files.length === 0) void this.#followLogs(options);
  }

  /** Rejects when no locks can be watched any more. */
  get watching(): Promise<unknown> {
    return this.#cluster.failed;
  }

  /** The present content of the page. Callers share a read that hangs, so that requests do not pile up. */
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
    const question = { fromMs: nowMs - historyWindowMs, nowMs, namespace: null };
    const content = {
      context: this.#context,
      nowMs,
      isOutdated: !this.#cluster.isLive,
      seen: [...this.#collectors.values()].flatMap((each) => each.coverage(emptySummary(), question).seen),
      locks: this.#locks(snapshot, assessment.rows),
      protection: protectionStatusForUi(snapshot, assessment),
      caveats: unreadDataWarningLines([...unreadDataOfSnapshot(snapshot), ...this.#logErrors.values()]),
    };
    this.#contentUntil = atMs + Math.max(contentMs, (clock.monotonicMs() - atMs) / contentPart);
    return content;
  }

  #locks({ seenAt }: ClusterSnapshot, rows: readonly LockRow[]): readonly LockShownInUi[] {
    const byLock = Map.groupBy([...this.#logs.entries(), ...this.#watchedChanges], ({ record }) =>
      loggedLockKey(record),
    );
    const observed = Map.groupBy(this.#observed, ({ loss }) => loss.lock);
    const existing = rows.map((row): LockShownInUi => {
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
        observed: observed.get(lockNameInLogRecord(lock)),
      };
    });
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const deleted = [...byLock.values()].map((entries): LockShownInUi => {
      const [{ record }] = entries as [LockLogEntry];
      const { lockKind, namespace, name } = record;
      return { lockKind, namespace, name, row: null, now, entries: withoutDuplicateChanges(entries) };
    });
    return [...existing, ...deleted];
  }

  #currentHolder(lock: LockRef): Omit<CurrentHolder, 'expiredMs'> {
    const record = this.#store.get(lock)?.record ?? null;
    const holder = record?.holder ?? null;
    return {
      holder: holder === null ? null : printable(holder, recordTextFieldMaxLength),
      sinceMs: holder === null ? null : (record?.acquireTime?.at ?? null),
    };
  }

  #expiredMs({ lease, leaseDurationMs, renewedAgoMs }: LockRow, seenAt: MonotonicMs): number | null {
    if (lease !== 'expired' || leaseDurationMs === null || renewedAgoMs === null) return null;
    return this.#serverMs(seenAt) - renewedAgoMs.min + leaseDurationMs;
  }

  /** Records changes of holder from the watch. Logs also name the writer, but omit excluded locks and not every user may read them. */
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
    const backoff = new Backoff(logRetries);
    while (!signal.aborted) {
      try {
        this.#logErrors.delete(options);
        const collector = new LogEntryCollector(onEntry, ({ observed }) => {
          if (this.#observed.push(observed) > changesMax) this.#observed.shift();
        });
        this.#collectors.set(options, collector);
        await followLogEntries({ ...options, sinceMs: historyWindowMs }, this.#io, collector, signal);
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

export function protectionStatusForUi(
  { own }: ClusterSnapshot,
  { verdict, lockedOut, causes }: ClusterAssessment,
): ProtectionStatusShownInUi {
  // The notes of the page name all missing permissions.
  const isDenied = verdict.answer === 'not known' && own.doubt?.kind === 'Denied';
  const notable = worstNonTheftProblem(causes);
  return {
    verdict: isDenied ? { ...verdict, sentence: readPermissionDeniedMessage } : verdict,
    countsCaveat: protectedLockCountCaveat(causes, verdict.locks),
    lockedOut,
    notice: notable?.kind === 'LockedOut' ? null : (notable?.headline ?? null),
  };
}

/** If both the watch and a log have the same change of holder, keeps only the logged one. */
function withoutDuplicateChanges(entries: readonly LockLogEntry[]): readonly LockLogEntry[] {
  const logged = withoutFailedLockCreations(entries).filter(({ record }) => record.reviewUid !== '');
  return entries.filter(
    (entry) =>
      entry.kind === 'rejection' || entry.record.reviewUid !== '' || !isHolderChangeLogged(logged, entry),
  );
}
