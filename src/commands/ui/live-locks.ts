/** Supplies `lockwarden ui` with the current locks and the last day's log records. It writes nothing. */
import { Backoff } from '../../runtime/backoff.ts';
import { createKubeClient } from '../../kube-client/client.ts';
import { isTransientError, KubeError } from '../../kube-client/errors.ts';
import type { LockRef } from '../../core/lock.ts';
import { testNamespacePrefix } from '../../policy/test-namespaces.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import type { LossWithFacts } from '../../diagnosis/incidents/incident-record.ts';
import { loggedLockName } from '../../diagnosis/evidence/checked-writes.ts';
import { clipPeriods, mergePeriods, type TimePeriod } from '../../features/summary/coverage.ts';
import { recordTextLengthMax } from '../../webhook/log/record-schema.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { timerSleep } from '../../runtime/ports.ts';
import { shortenHolder } from '../../text/print/cells.ts';
import { printable } from '../../text/print/text.ts';
import type { LockHistoryStore } from '../../inspect/locks/lock-store.ts';
import type { ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import {
  assessCluster,
  protectedCountCaveat,
  worstOtherProblem,
  type ClusterAssessment,
  type ProtectionVerdict,
} from '../../inspect/cluster/checks/assessment.ts';
import { readDeniedMessage } from '../../inspect/cluster/checks/doubt-words.ts';
import { kubeconfigOf } from '../../inspect/cluster/reading/connect.ts';
import { unreadDataLines, type UnreadData } from '../../inspect/cluster/snapshot/limits.ts';
import type { LockedOutLock } from '../../inspect/cluster/checks/lockouts.ts';
import { readClusterSnapshot, type LoadedSnapshot } from '../../inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import { unreadDataOf, type ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import {
  loggedLockKey,
  parseLoggedHolderChange,
  type LoggedHolderChange,
  type LockLogEntry,
  type LoggedLockName,
} from '../../inspect/logs/entry.ts';
import { NewestLogEntries } from '../../inspect/logs/newest.ts';
import { isChangeLogged, withoutFailedCreations } from '../../inspect/logs/sightings.ts';
import { periodBefore } from '../../inspect/logs/asked-period.ts';
import { LogCollector } from '../../inspect/logs/collector.ts';
import type { LogSourceOptions, LogReaderIo } from '../../inspect/logs/source.ts';
import { followLogs } from '../../inspect/logs/read.ts';
import type { CurrentHolder } from '../../inspect/logs/timeline.ts';
import { holderCell, protectionCell } from '../locks/locks-columns.ts';
import { isExcludedByDesign } from '../locks/locks-summary.ts';
import type { Contact } from './contact.ts';
import { CurrentCluster } from './current-cluster.ts';
import { heldSinceMs } from './held-since.ts';

/** A lock that exists in the cluster, or appears in lockwarden's logs. */
export interface ShownLock extends LoggedLockName {
  /** The lock's row in `lockwarden locks`. Null if the lock does not exist: it was deleted, or its creation was rejected. */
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
  /** The time of the cluster's last answer, by the same clock. */
  readonly answeredMs: number;
  /** For how long the content is current, counted from when it was asked for. Not above 0 if it has expired. */
  readonly currentForMs: number;
  /** Set while the connection to the cluster is lost. The page then shows the locks as they were last seen. */
  readonly isOutdated?: boolean;
  readonly locks: readonly ShownLock[];
  readonly protection: ShownProtection;
  /** The periods that lockwarden's logs cover, in which all rejections are known. */
  readonly seen: readonly TimePeriod[];
  /** Where the rejections come from; by default lockwarden's pods. */
  readonly logSource?: 'pods' | 'files';
  /** The periods in which the page itself has watched the locks, and so knows their holders. */
  readonly watched?: readonly TimePeriod[];
  readonly caveats: readonly string[];
}

/** Content that was built, and the contact with the cluster on which it depends. */
interface BuiltContent {
  readonly content: Omit<UiPageContent, 'answeredMs' | 'currentForMs'>;
  readonly contact: Contact;
  readonly cachedUntil: number;
}

/**
 * LIMIT: the content is cached for a second, which feels immediate, or for longer if building it would take more than a tenth of the time;
 * 10,000 locks take half a second. After `maxMs`, a suspension would show too late.
 */
const cache = { minMs: 1_000, maxMs: 4_000, share: 0.1 };
/**
 * LIMIT: how long a request waits for the cluster. A current page must be answered well before it expires. An expired one has nothing to
 * lose, and is more useful with fresh content.
 */
const patienceMs = { current: 1_000, expired: 5_000 };
/** LIMIT: the pods' logs are read one day back. */
export const uiHistoryMs = 86_400_000;
/** LIMIT: this many watched changes of holder are a busy cluster's day. Older ones are in the log. */
const changesMax = 10_000;
/** LIMIT: when to retry reading logs after a permanent error: lockwarden may be installed, or a permission granted, later. */
const logRetryMs = 15_000;
/** LIMIT: the back-off after a transient error. Each attempt asks for a day of logs, so a busy API server should get few. */
const logRetries = { baseMs: 2 * logRetryMs, capMs: 300_000 };

/** Watches a cluster's locks and follows lockwarden's logs, to keep the page's content current. */
export class LiveLocks {
  readonly #context: string;
  readonly #scope: ReadScope;
  readonly #store: LockHistoryStore;
  readonly #cluster: CurrentCluster;
  readonly #logSource: 'pods' | 'files';
  readonly #io: LogReaderIo;
  readonly #stopping = new AbortController();
  readonly #logs = new NewestLogEntries();
  readonly #thefts = new NewestLogEntries();
  readonly #losses: LossWithFacts[] = [];
  /** The periods in which the locks were watched. The last one ends at infinity while the watch is live. */
  #watched: readonly TimePeriod[];
  #lastLiveMs: number;
  #watchedChanges: readonly LoggedHolderChange[] = [];
  readonly #logErrors = new Map<LogSourceOptions, UnreadData>();
  readonly #collectors = new Map<LogSourceOptions, LogCollector>();
  #built: BuiltContent | null = null;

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
    this.#lastLiveMs = this.#serverMs();
    this.#watched = [{ fromMs: this.#lastLiveMs, toMs: Infinity }];
    this.#cluster = new CurrentCluster(scope, read, (seen) => this.#onWrite(seen));
    this.#logSource = options.files.length === 0 ? 'pods' : 'files';
    // Follow each file separately, so that retrying one does not open the others again.
    for (const file of new Set(options.files)) void this.#followLogs({ ...options, files: [file] });
    if (options.files.length === 0) void this.#followLogs(options);
  }

  /** Rejects when the watches of all kinds of lock have failed for good. */
  get watching(): Promise<unknown> {
    return this.#cluster.watched.failed;
  }

  /** Reads what is due, and returns the page's content. A read that outlasts `waitMs` goes on, and a later call gets its result. */
  async content(
    waitMs = patienceMs[this.#cluster.contact.hasExpired ? 'expired' : 'current'],
  ): Promise<UiPageContent> {
    const askedAt = this.#io.clock.monotonicMs();
    await Promise.race([this.#cluster.refresh(), timerSleep(waitMs, new AbortController().signal)]);
    return this.#latest(askedAt);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#cluster.watched.stop();
    this.#scope.client.close();
  }

  #latest(askedAt: MonotonicMs): UiPageContent {
    const hasSameContact = this.#built?.contact === this.#cluster.contact;
    if (this.#built === null || !hasSameContact || this.#io.clock.monotonicMs() >= this.#built.cachedUntil)
      this.#built = this.#build();
    const { content, contact } = this.#built;
    return {
      ...content,
      answeredMs: this.#serverMs(contact.renewedAt),
      currentForMs: contact.hasExpired ? 0 : contact.expiresAt - askedAt,
    };
  }

  #build(): BuiltContent {
    const { clock } = this.#io;
    const { contact, watched } = this.#cluster;
    const snapshot = this.#cluster.snapshot();
    const atMs = clock.monotonicMs();
    const assessment = assessCluster(snapshot);
    const nowMs = this.#serverMs();
    if (watched.isLive) this.#lastLiveMs = nowMs;
    this.#watched = watched.isLive
      ? mergePeriods([...this.#watched, { fromMs: nowMs, toMs: Infinity }])
      : clipPeriods({ fromMs: 0, toMs: this.#lastLiveMs }, this.#watched);
    const question = { fromMs: nowMs - uiHistoryMs, nowMs: this.#lastLiveMs, namespace: null };
    const content = {
      context: this.#context,
      nowMs,
      isOutdated: !watched.isLive,
      logSource: this.#logSource,
      seen: [...this.#collectors.values()].flatMap((each) => each.coverage(question).seen),
      watched: this.#watched,
      locks: this.#locks(snapshot, assessment.rows),
      protection: shownProtectionOf(snapshot, assessment),
      caveats: unreadDataLines([...unreadDataOf(snapshot), ...this.#logErrors.values()]),
    };
    const cachedMs = Math.max(cache.minMs, (clock.monotonicMs() - atMs) / cache.share);
    return { content, contact, cachedUntil: atMs + Math.min(cachedMs, cache.maxMs) };
  }

  #locks({ seenAt }: ClusterSnapshot, rows: readonly LockRow[]): readonly ShownLock[] {
    const byLock = Map.groupBy([...this.#logs.entries(), ...this.#watchedChanges], ({ record }) =>
      loggedLockKey(record),
    );
    const observed = Map.groupBy(this.#losses, ({ loss }) => loss.lock);
    const existing = rows.map((row): ShownLock => {
      const lock = { lockKind: row.kind, namespace: row.namespace, name: row.name };
      const entries = withoutDuplicateChanges(byLock.get(loggedLockKey(lock)) ?? []);
      byLock.delete(loggedLockKey(lock));
      const history = this.#store.get(row);
      const createdMs = history?.last?.state.createdAt ?? null;
      const holder = this.#holderOf(row);
      const sinceMs = holder === null || history === null ? null : heldSinceMs(holder, history, entries);
      return {
        ...lock,
        row,
        createdMs,
        now: { holder, sinceMs, expiredMs: this.#expiredMs(row, seenAt[row.kind]) },
        entries,
        observed: observed.get(loggedLockName(lock)),
      };
    });
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const absent = [...byLock.values()].map((entries): ShownLock => {
      const [{ record }] = entries as [LockLogEntry];
      const { lockKind, namespace, name } = record;
      return { lockKind, namespace, name, row: null, now, entries: withoutDuplicateChanges(entries) };
    });
    // The locks of policy tests have no row, although they may still exist.
    const isReal = ({ namespace, entries }: ShownLock): boolean =>
      !namespace.startsWith(testNamespacePrefix) || entries.some(({ kind }) => kind === 'rejection');
    const thefts = new Map(this.#thefts.entries().map((theft) => [loggedLockKey(theft.record), theft]));
    return [...existing, ...absent.filter(isReal)].map((lock) => ({
      ...lock,
      theft: thefts.get(loggedLockKey(lock)),
    }));
  }

  #holderOf(lock: LockRef): string | null {
    const holder = this.#store.get(lock)?.record?.holder ?? null;
    return holder === null ? null : printable(holder, recordTextLengthMax);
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
    const holder = this.#holderOf(seen.lock);
    this.#store.wrote(seen);
    const newHolder = this.#holderOf(seen.lock);
    if (holder === newHolder) return;
    const record = { lockKind: kind, namespace, name, holder, newHolder };
    const change = parseLoggedHolderChange(record, this.#serverMs());
    if (change !== null) this.#watchedChanges = [...this.#watchedChanges.slice(1 - changesMax), change];
  }

  async #followLogs(options: LogSourceOptions): Promise<void> {
    const { signal } = this.#stopping;
    const { namespace } = this.#scope;
    const onEntry = (entry: LockLogEntry): void => {
      if (namespace === null || entry.record.namespace === namespace) this.#logs.add(entry);
    };
    const onLoss = (loss: LossWithFacts): void => {
      this.#losses.push(loss);
      if (this.#losses.length > changesMax) this.#losses.shift();
    };
    const backoff = new Backoff(logRetries);
    while (!signal.aborted) {
      try {
        this.#logErrors.delete(options);
        const collector = new LogCollector({ onEntry, onLoss, onTheft: (theft) => this.#thefts.add(theft) });
        this.#collectors.set(options, collector);
        const period = periodBefore(this.#serverMs(), uiHistoryMs);
        await followLogs({ ...options, period }, this.#io, collector, signal);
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

export const rowLabels = { excluded: 'excluded', absent: 'absent' };

/** Names a lock's protection in the words of `lockwarden locks`, or says that it is excluded or does not exist. */
export function protectionLabel(row: LockRow | null): string {
  if (row === null) return rowLabels.absent;
  return isExcludedByDesign(row) ? rowLabels.excluded : protectionCell(row);
}

/** Names a lock's holder as `lockwarden locks` does. If its pod is not known, the host in its identity stands for that. */
export function holderLabel(row: LockRow): string {
  return shortenHolder(holderCell(row));
}

export function shownProtectionOf(
  { own }: ClusterSnapshot,
  { verdict, lockedOut, causes, rows }: ClusterAssessment,
): ShownProtection {
  // A short sentence is enough, because the page's warnings list all missing permissions.
  const isDenied = verdict.answer === 'not known' && own.doubt?.kind === 'Denied';
  const notable = worstOtherProblem(causes);
  const counts = [...Map.groupBy(rows, protectionLabel)]
    .toSorted(([a], [b]) => Number(a === rowLabels.excluded) - Number(b === rowLabels.excluded))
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
  // A watched change has no `reviewUid`.
  const logged = withoutFailedCreations(entries).filter(({ record }) => record.reviewUid !== '');
  return entries.filter(
    (entry) => entry.kind === 'rejection' || entry.record.reviewUid !== '' || !isChangeLogged(logged, entry),
  );
}
