/** Supplies `lockwarden ui` with the current locks and the last day's log records. It writes nothing. */
import type { MonotonicMs } from '../../core/time/time.ts';
import type { TimePeriod } from '../../features/summary/coverage.ts';
import {
  assessCluster,
  protectedCountCaveat,
  worstOtherProblem,
  type ClusterAssessment,
  type ProtectionVerdict,
} from '../../inspect/cluster/checks/assessment.ts';
import { readDeniedMessage } from '../../inspect/cluster/checks/doubt-words.ts';
import type { LockedOutLock } from '../../inspect/cluster/checks/lockouts.ts';
import { describeSuspensionAt, namespaceSuspensionsIn } from '../../inspect/cluster/checks/suspended.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import { unreadDataLines } from '../../inspect/cluster/snapshot/limits.ts';
import { unreadDataOf, type ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { loggedLockKey, type LockLogEntry, type LoggedLockName } from '../../inspect/logs/entry.ts';
import { isChangeLogged, withoutFailedCreations } from '../../inspect/logs/sightings.ts';
import type { LogSourceOptions, LogReaderIo } from '../../inspect/logs/source.ts';
import type { CurrentHolder } from '../../inspect/logs/timeline.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { testNamespacePrefix } from '../../policy/test-namespaces.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { timerSleep } from '../../runtime/ports.ts';
import { shortenHolder } from '../../text/print/cells.ts';
import { holderCell, protectionCell } from '../../commands/locks/locks-columns.ts';
import { countedStateOf, isExcludedByDesign } from '../../commands/locks/locks-summary.ts';
import { FollowedLogs } from './followed-logs.ts';
import { WatchedLocks } from './watched-locks.ts';
import type { LossWithFacts } from '../../symptoms/loss-record.ts';
import { loggedLockName } from '../../webhook/log/record.ts';

/** A lock that exists in the cluster, or appears in lockwarden's logs. */
export interface ShownLock extends LoggedLockName {
  /** The lock's row in `lockwarden locks`. Null if the lock does not exist: it was deleted, or its creation was rejected. */
  readonly row: LockRow | null;
  /** Set if the cluster has not been read. Only the lock's records are known then, and not whether it exists. */
  readonly isUnread?: boolean;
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
  /** The suspended namespaces, each with who has suspended it, why and until when. */
  readonly suspensions?: readonly { readonly namespace: string; readonly details: string }[];
}

/** All the data from which the pages are rendered. */
export interface UiPageContent {
  /** The name of the kubeconfig's context. */
  readonly context: string;
  /** The current time by the API server's clock. */
  readonly nowMs: number;
  /** When the cluster was last asked and has answered, by the same clock. Null if it never has. */
  readonly answeredMs: number | null;
  /** For how long the content is current, counted from when it was asked for. Not above 0 if it has expired. */
  readonly currentForMs: number;
  /** Set while the connection to the cluster is lost. The page then shows the locks as they were last seen. */
  readonly isOutdated?: boolean;
  readonly locks: readonly ShownLock[];
  readonly protection: ShownProtection;
  /** The periods that lockwarden's logs cover, in which all rejections are known. */
  readonly seen: readonly TimePeriod[];
  /** The periods in which the logs also have all changes of holder, which a saved list lacks. By default `seen`. */
  readonly seenChanges?: readonly TimePeriod[];
  /** Where the rejections come from; by default lockwarden's pods. */
  readonly logSource?: 'pods' | 'files';
  /** The periods in which the page itself has watched the locks, and so knows their holders. */
  readonly watched?: readonly TimePeriod[];
  readonly caveats: readonly string[];
}

/** Content that was built, and until when its data is current. */
interface BuiltContent {
  readonly content: Omit<UiPageContent, 'currentForMs'>;
  readonly expiresAt: number;
}

/**
 * LIMIT: the content is cached, so that building it takes a tenth of the time; 10,000 locks take half a second. If it were cached for longer
 * than `maxMs`, it would expire before the browser has the next one.
 */
const cache = { maxMs: 1_500, share: 0.1 };
/**
 * LIMIT: how long a request waits for the cluster. A current page must be answered well before it expires. An expired one can wait longer,
 * but what is read first must still be current at the end.
 */
const patienceMs = { current: 500, expired: 2_000 };
/** LIMIT: how often a page of files tries again to read the cluster. */
const connectEveryMs = 5_000;

/** Watches a cluster's locks and follows lockwarden's logs, to keep the page's content current. */
export class LiveLocks {
  readonly #io: LogReaderIo;
  readonly #stopping = new AbortController();
  readonly #logs: FollowedLogs;
  readonly #connected: Promise<WatchedLocks | null>;
  /** The error for as long as the cluster could not be read. */
  #watch: WatchedLocks | Error;
  #cached: { readonly built: BuiltContent; readonly until: number } | null = null;

  /**
   * Reads the cluster once, and begins to watch it. Files are shown even if that fails.
   * @throws KubeError if no kind of lock can be listed; LockwardenError if there is no usable kubeconfig
   */
  static async start(options: LogSourceOptions, io: LogReaderIo): Promise<LiveLocks> {
    const watch = await connectOrError(options, io);
    if (watch instanceof Error) io.onCaveat(withoutCluster(watch));
    return new LiveLocks(watch, options, io);
  }

  private constructor(watch: WatchedLocks | Error, options: LogSourceOptions, io: LogReaderIo) {
    this.#io = io;
    this.#watch = watch;
    const lockwardenNamespace =
      watch instanceof Error ? options.lockwardenNamespace : watch.scope.ownNamespace;
    const { signal } = this.#stopping;
    this.#logs = new FollowedLogs(
      { ...options, lockwardenNamespace },
      { ...io, signal, nowMs: () => this.#nowMs() },
    );
    this.#connected = this.#keepConnecting(options);
    this.#connected.catch(() => undefined); // `watching` reports it.
  }

  /** Stays pending, and rejects when the watches of all kinds of lock have failed for good. */
  async watching(): Promise<void> {
    await (
      await this.#connected
    )?.cluster.watched.failed;
  }

  /** Reads what is due, and returns the page's content. A read that outlasts `waitMs` goes on, and a later call gets its result. */
  async content(waitMs?: number): Promise<UiPageContent> {
    const askedAt = this.#io.clock.monotonicMs();
    if (this.#watch instanceof WatchedLocks) {
      const { cluster } = this.#watch;
      waitMs ??= askedAt < cluster.expiresAt ? patienceMs.current : patienceMs.expired;
      await Promise.race([cluster.refresh(), timerSleep(waitMs, new AbortController().signal)]);
    }
    const { content, expiresAt } = this.#cachedOrBuilt(this.#io.clock.monotonicMs());
    return { ...content, currentForMs: this.#io.clock.monotonicMs() < expiresAt ? expiresAt - askedAt : 0 };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    if (this.#watch instanceof WatchedLocks) await this.#watch.stop();
  }

  /** Resolves to the connection as soon as there is one, or to null if the page is stopped before. */
  async #keepConnecting(options: LogSourceOptions): Promise<WatchedLocks | null> {
    const { signal } = this.#stopping;
    while (this.#watch instanceof Error) {
      await timerSleep(connectEveryMs, signal);
      if (signal.aborted) return null;
      this.#watch = await connectOrError(options, this.#io);
      if (this.#stopping.signal.aborted) await this.stop();
    }
    return this.#watch;
  }

  #cachedOrBuilt(at: MonotonicMs): BuiltContent {
    if (this.#cached !== null && at < this.#cached.until) return this.#cached.built;
    const built = this.#watch instanceof Error ? this.#buildOfFiles(this.#watch) : this.#build(this.#watch);
    const cachedMs = Math.min((this.#io.clock.monotonicMs() - at) / cache.share, cache.maxMs);
    this.#cached = { built, until: at + cachedMs };
    return built;
  }

  #build(watch: WatchedLocks): BuiltContent {
    const { cluster } = watch;
    const snapshot = cluster.snapshot();
    const assessment = assessCluster(snapshot);
    const nowMs = watch.serverMs();
    const { periods, lastLiveMs } = watch.noteWatch(nowMs);
    const content = {
      ...this.#coverage(lastLiveMs),
      context: watch.context,
      nowMs,
      answeredMs: watch.serverMs(cluster.readAt),
      isOutdated: !cluster.watched.isLive,
      watched: periods,
      locks: this.#withThefts(this.#locks(watch, snapshot, assessment.rows)),
      protection: shownProtectionOf(snapshot, assessment),
      caveats: unreadDataLines([...unreadDataOf(snapshot), ...this.#logs.limits]),
    };
    return { content, expiresAt: cluster.expiresAt };
  }

  #buildOfFiles(error: Error): BuiltContent {
    const nowMs = this.#nowMs();
    const byLock = groupByLock(this.#logs.records.entries());
    const content = {
      ...this.#coverage(nowMs),
      context: '',
      nowMs,
      answeredMs: null,
      isOutdated: true,
      locks: this.#withThefts(locksWithoutRow(byLock).map((lock) => ({ ...lock, isUnread: true }))),
      protection: {
        verdict: { answer: 'not known', sentence: withoutCluster(error) },
        lockedOut: [],
      } as const,
      caveats: unreadDataLines(this.#logs.limits),
    };
    return { content, expiresAt: -Infinity };
  }

  #coverage(untilMs: number): Required<Pick<UiPageContent, 'logSource' | 'seen' | 'seenChanges'>> {
    return {
      logSource: this.#logs.source,
      seen: this.#logs.seen(untilMs, { needsChanges: false }),
      seenChanges: this.#logs.seen(untilMs, { needsChanges: true }),
    };
  }

  #locks(watch: WatchedLocks, snapshot: ClusterSnapshot, rows: readonly LockRow[]): readonly ShownLock[] {
    const byLock = groupByLock([...this.#logs.records.entries(), ...watch.changes]);
    const observed = Map.groupBy(this.#logs.losses, ({ loss }) => loss.lock);
    const existing = rows.map((row): ShownLock => {
      const lock = { lockKind: row.kind, namespace: row.namespace, name: row.name };
      const entries = withoutDuplicateChanges(byLock.get(loggedLockKey(lock)) ?? []);
      byLock.delete(loggedLockKey(lock));
      const state = watch.stateOf(row, entries, snapshot);
      return { ...lock, ...state, row, entries, observed: observed.get(loggedLockName(lock)) };
    });
    return [...existing, ...locksWithoutRow(byLock)];
  }

  #withThefts(locks: readonly ShownLock[]): readonly ShownLock[] {
    const thefts = new Map(this.#logs.thefts.entries().map((theft) => [loggedLockKey(theft.record), theft]));
    return locks.map((lock) => ({ ...lock, theft: thefts.get(loggedLockKey(lock)) }));
  }

  #nowMs(): number {
    return this.#watch instanceof Error ? this.#io.clock.wallMs() : this.#watch.serverMs();
  }
}

/** Connects to the cluster. With files, a failure is returned and not thrown, unless the user has named an unusable kubeconfig or context. */
async function connectOrError(options: LogSourceOptions, io: LogReaderIo): Promise<WatchedLocks | Error> {
  try {
    return await WatchedLocks.connect(options, io.clock);
  } catch (error) {
    const isNamed = (options.kubeconfig ?? options.context) !== undefined;
    const isTolerable = error instanceof KubeError || (error instanceof LockwardenError && !isNamed);
    if (options.files.length > 0 && isTolerable) return error;
    throw error;
  }
}

function withoutCluster({ message }: Error): string {
  return `only the files are shown, because the cluster cannot be read: ${message}`;
}

function groupByLock(entries: readonly LockLogEntry[]): Map<string, LockLogEntry[]> {
  return Map.groupBy(entries, ({ record }) => loggedLockKey(record));
}

/** The locks of which there are only records. */
function locksWithoutRow(byLock: ReadonlyMap<string, readonly LockLogEntry[]>): readonly ShownLock[] {
  const now = { holder: null, sinceMs: null, expiredMs: null };
  const locks = [...byLock.values()].map((entries): ShownLock => {
    const [{ record }] = entries as [LockLogEntry];
    const { lockKind, namespace, name } = record;
    return { lockKind, namespace, name, row: null, now, entries: withoutDuplicateChanges(entries) };
  });
  // The locks of policy tests have no row, although they may still exist.
  return locks.filter(
    ({ namespace, entries }) =>
      !namespace.startsWith(testNamespacePrefix) || entries.some(({ kind }) => kind === 'rejection'),
  );
}

export const rowLabels = { excluded: 'excluded', absent: 'absent' };

/**
 * Names a lock's protection in the words of `lockwarden locks`, or says that it is excluded or does not exist. An abandoned lock is named as
 * that command counts it, so that the counts agree with the number of locks that can be stolen.
 */
export function protectionLabel({ row, isUnread }: Pick<ShownLock, 'row' | 'isUnread'>): string {
  if (row === null) return isUnread === true ? 'not known' : rowLabels.absent;
  if (isExcludedByDesign(row)) return rowLabels.excluded;
  return countedStateOf(row) === 'abandoned' ? 'abandoned' : protectionCell(row);
}

/** Names a lock's holder as `lockwarden locks` does. If its pod is not known, the host in its identity stands for that. */
export function holderLabel(row: LockRow): string {
  return shortenHolder(holderCell(row));
}

export function shownProtectionOf(
  snapshot: ClusterSnapshot,
  { verdict, lockedOut, causes, rows }: ClusterAssessment,
): ShownProtection {
  // A short sentence is enough, because the page's warnings list all missing permissions.
  const isDenied = verdict.answer === 'not known' && snapshot.own.doubt?.kind === 'Denied';
  const notable = worstOtherProblem(causes);
  const counts = [...Map.groupBy(rows, (row) => protectionLabel({ row }))]
    .toSorted(([a], [b]) => Number(a === rowLabels.excluded) - Number(b === rowLabels.excluded))
    .map(([label, { length }]) => `${length} ${label}`);
  return {
    verdict: isDenied ? { ...verdict, sentence: readDeniedMessage } : verdict,
    counts: counts.join(', ') + protectedCountCaveat(causes, verdict.locks),
    lockedOut,
    notice: notable?.kind === 'LockedOut' ? null : (notable?.headline ?? null),
    suspensions: namespaceSuspensionsIn(snapshot).map((each) => ({
      namespace: each.namespace ?? '',
      details: describeSuspensionAt(each, snapshot.objects.nowMs),
    })),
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
