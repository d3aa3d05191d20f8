/** The data of `lockwarden ui`: the current locks, and the log entries of the last day. Read-only. */
import { createKubeClient } from '../../../api-server/client.ts';
import { Backoff } from '../../../api-server/backoff.ts';
import { isTransient, KubeError } from '../../../api-server/errors.ts';
import type { LockRef } from '../../../core/lock.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import type { LockRow } from '../cluster/rows/lock-rows.ts';
import type { SeenWrite } from '../../history/seen-write.ts';
import { printable } from '../../../text/print/text.ts';
import type { Period } from '../../../reports/records/coverage.ts';
import { emptySummary } from '../../../stored/summary.ts';
import { textMaxLength } from '../../../reports/records/record-schema.ts';
import { kubeconfigOf } from '../cluster/connect.ts';
import type { GuardReading } from '../cluster/guard.ts';
import { readProtection } from '../cluster/protection.ts';
import type { ObjectReadResult } from '../cluster/installation.ts';
import { lockedOut, readLockoutReports, type LockedOut } from '../cluster/lockouts.ts';
import { verdictOf, type Verdict } from '../cluster/verdict.ts';
import type { Observed } from '../../../reports/diagnosis/incident-record.ts';
import { lockOfRecord } from '../../../reports/diagnosis/judged-writes.ts';
import { LiveClusterView } from '../cluster/live-cluster-view.ts';
import { ClusterView } from '../cluster/cluster-view.ts';
import { Collector } from '../logs/sources/collector.ts';
import type { LogSources, SourceIo } from '../logs/sources/options.ts';
import { lockKey, parseChange, type Change, type LockLogEntry, type LockName } from '../logs/entry.ts';
import { NewestEntries } from '../logs/newest.ts';
import type { CurrentHolder } from '../logs/timeline.ts';
import { followEntries } from '../logs/sources/read-entries.ts';

/** A lock that exists, or that appears in the logs. */
export interface ShownLock extends LockName {
  /** Null: it does not exist any more. */
  readonly row: LockRow | null;
  readonly now: CurrentHolder;
  /** When its object was created, if that is known. */
  readonly createdMs?: number | null;
  readonly entries: readonly LockLogEntry[];
  /** The replicas' log entries about its lost leaders. */
  readonly observed?: readonly Observed[] | undefined;
}

export interface ShownProtection {
  readonly verdict: Pick<Verdict, 'answer' | 'sentence'> & Partial<Pick<Verdict, 'locks' | 'isCertain'>>;
  readonly lockedOut: readonly LockedOut[];
}

export interface Snapshot {
  /** The context of the kubeconfig, by which people know the cluster. */
  readonly context: string;
  /** By the API server's clock, in Unix milliseconds. */
  readonly nowMs: number;
  readonly locks: readonly ShownLock[];
  readonly protection: ShownProtection;
  /** The times for which refusals are known. */
  readonly seen: readonly Period[];
  /** Sentences about facts that cannot be read. */
  readonly caveats: readonly string[];
}

/** LIMIT: a second feels immediate. Snapshots may use a tenth of the CPU time, since 10,000 locks take half a second. */
const snapshotMs = 1_000;
const snapshotPart = 0.1;
/** LIMIT: the longest time window of the page. */
export const pastMs = 86_400_000;
/** LIMIT: a day of changes in a busy cluster. Older ones are in the log. */
const changesMax = 10_000;
/** LIMIT: the retry interval for logs. lockwarden may be installed, or a permission granted, while the page is open. */
const logRetryMs = 15_000;
/** LIMIT: each attempt asks for a day of logs, so an API server in trouble gets few. */
const logRetries = { baseMs: 2 * logRetryMs, capMs: 300_000 };

/** LIMIT: the state of protection takes ten small requests. A suspension takes effect within the same time. */
const guardMs = 3_000;

export class LiveLocks {
  readonly #context: string;
  readonly #view: ClusterView;
  readonly #live: LiveClusterView;
  readonly #io: SourceIo;
  readonly #stopping = new AbortController();
  readonly #logs = new NewestEntries();
  readonly #observed: Observed[] = [];
  #watchedChanges: readonly Change[] = [];
  readonly #logErrors = new Map<LogSources, string>();
  readonly #collectors = new Map<LogSources, Collector>();
  #guard: { readonly read: Promise<[GuardReading, ObjectReadResult]>; until: number } | null = null;
  #snapshot: (Snapshot & { readonly untilMs: number }) | null = null;

  /** @throws KubeError if no kind of lock can be listed */
  static async start(options: LogSources, io: SourceIo): Promise<LiveLocks> {
    const { namespace = null, lockwardenNamespace: ownNamespace } = options;
    const config = kubeconfigOf(options);
    const client = createKubeClient(config);
    const view = new ClusterView({ client, clock: io.clock, namespace, ownNamespace });
    try {
      await view.load();
      await view.diagnose();
    } catch (error) {
      client.close();
      throw error;
    }
    return new LiveLocks(config.currentContext, view, options, io);
  }

  private constructor(context: string, view: ClusterView, options: LogSources, io: SourceIo) {
    this.#context = context;
    this.#view = view;
    this.#io = io;
    this.#live = new LiveClusterView(view, (seen) => this.#onWrite(seen));
    // Each file is retried by itself, so that one that fails does not open the others again.
    for (const file of new Set(options.files)) void this.#followLogs({ ...options, files: [file] });
    if (options.files.length === 0) void this.#followLogs(options);
  }

  /** Rejects when no locks can be watched any more. */
  get watching(): Promise<unknown> {
    return this.#live.watching;
  }

  async snapshot(): Promise<Snapshot> {
    const { clock } = this.#io;
    if (this.#snapshot !== null && clock.monotonicMs() < this.#snapshot.untilMs) return this.#snapshot;
    await this.#live.refresh();
    const protectionOf = await this.#readProtection();
    const atMs = clock.monotonicMs();
    const rows = this.#view.rows();
    const caveats = [...this.#live.caveats, ...this.#logErrors.values()];
    const nowMs = this.#nowMs();
    const question = { fromMs: nowMs - pastMs, nowMs, namespace: null };
    const snapshot = {
      context: this.#context,
      nowMs,
      seen: [...this.#collectors.values()].flatMap((each) => each.coverage(emptySummary(), question).seen),
      locks: this.#locks(rows),
      protection: protectionOf(rows),
      caveats,
    };
    const tookMs = clock.monotonicMs() - atMs;
    this.#snapshot = { ...snapshot, untilMs: atMs + Math.max(snapshotMs, tookMs / snapshotPart) };
    return this.#snapshot;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#live.stop();
    this.#view.scope.client.close();
  }

  /** A read that fails is shown as such, never as the last state that was known. */
  async #readProtection(): Promise<(rows: readonly LockRow[]) => ShownProtection> {
    const view = this.#view;
    const { clock } = this.#io;
    if (this.#guard === null || clock.monotonicMs() >= this.#guard.until) {
      // A read that hangs is shared, so that requests do not pile up.
      const guard = { read: Promise.all([readProtection(view), readLockoutReports(view)]), until: Infinity };
      const keep = (): void => void (guard.until = clock.monotonicMs() + guardMs);
      guard.read.then(keep, keep);
      this.#guard = guard;
    }
    try {
      const [reading, reports] = await this.#guard.read;
      return (rows) => ({
        verdict: verdictOf(reading, view),
        lockedOut: lockedOut(reports, reading, view, rows),
      });
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return () => ({ verdict: { answer: 'not known', sentence: error.message }, lockedOut: [] });
    }
  }

  #locks(rows: readonly LockRow[]): readonly ShownLock[] {
    const byLock = Map.groupBy([...this.#logs.entries(), ...this.#watchedChanges], ({ record }) =>
      lockKey(record),
    );
    const observed = Map.groupBy(this.#observed, ({ loss }) => loss.lock);
    const existing = rows.map((row): ShownLock => {
      const lock = { lockKind: row.kind, namespace: row.namespace, name: row.name };
      const entries = withoutDuplicateChanges(byLock.get(lockKey(lock)) ?? []);
      byLock.delete(lockKey(lock));
      const createdMs = this.#view.locks.get(row)?.last?.state.createdAt ?? null;
      return {
        ...lock,
        row,
        createdMs,
        now: { ...this.#holderOf(row), expiredMs: this.#expiredMs(row) },
        entries,
        observed: observed.get(lockOfRecord(lock)),
      };
    });
    const now = { holder: null, sinceMs: null, expiredMs: null };
    const deleted = [...byLock.values()].map((entries): ShownLock => {
      const [{ record }] = entries as [LockLogEntry];
      const { lockKind, namespace, name } = record;
      return { lockKind, namespace, name, row: null, now, entries: withoutDuplicateChanges(entries) };
    });
    return [...existing, ...deleted];
  }

  #holderOf(lock: LockRef): Omit<CurrentHolder, 'expiredMs'> {
    const record = this.#view.locks.get(lock)?.record ?? null;
    const holder = record?.holder ?? null;
    return {
      holder: holder === null ? null : printable(holder, textMaxLength),
      sinceMs: holder === null ? null : (record?.acquireTime?.at ?? null),
    };
  }

  #expiredMs({ lease, leaseDurationMs, renewedAgoMs }: LockRow): number | null {
    if (lease !== 'expired' || leaseDurationMs === null || renewedAgoMs === null) return null;
    return this.#nowMs() - renewedAgoMs.min + leaseDurationMs;
  }

  /** Records changes of holder from the watch. Logs also name the writer, but omit unguarded locks and not every user may read them. */
  #onWrite(seen: SeenWrite): void {
    const { kind, namespace, name } = seen.lock;
    const { holder } = this.#holderOf(seen.lock);
    this.#view.locks.wrote(seen);
    const { holder: newHolder } = this.#holderOf(seen.lock);
    if (holder === newHolder) return;
    const change = parseChange({ lockKind: kind, namespace, name, holder, newHolder }, this.#nowMs());
    if (change !== null) this.#watchedChanges = [...this.#watchedChanges.slice(1 - changesMax), change];
  }

  async #followLogs(options: LogSources): Promise<void> {
    const { signal } = this.#stopping;
    const { namespace } = this.#view.scope;
    const onEntry = (entry: LockLogEntry): void => {
      if (namespace === null || entry.record.namespace === namespace) this.#logs.add(entry);
    };
    const backoff = new Backoff(logRetries);
    while (!signal.aborted) {
      try {
        this.#logErrors.delete(options);
        const collector = new Collector(onEntry, ({ observed }) => {
          if (this.#observed.push(observed) > changesMax) this.#observed.shift();
        });
        this.#collectors.set(options, collector);
        await followEntries({ ...options, sinceMs: pastMs }, this.#io, collector, signal);
        return;
      } catch (error) {
        if (!(error instanceof LockwardenError || error instanceof KubeError)) throw error;
        this.#collectors.delete(options);
        this.#logErrors.set(options, `refusals are not known: ${error.message}`);
        await this.#io.sleep(isTransient(error) ? backoff.nextMs() : logRetryMs, signal);
      }
    }
  }

  #nowMs(): number {
    const now = this.#view.locks.serverTimeAt(this.#io.clock.monotonicMs());
    return now === null ? this.#io.clock.wallMs() : Math.round((now.min + now.max) / 2);
  }
}

/** LIMIT: clock skew in a cluster is smaller, and watch events arrive within a second. */
const duplicateWindowMs = 5_000;

/** If both the watch and a log have the same change of holder, keeps only the logged one. */
function withoutDuplicateChanges(entries: readonly LockLogEntry[]): readonly LockLogEntry[] {
  const logged = entries
    .filter((each) => each.kind === 'change')
    .filter(({ record }) => record.reviewUid !== '');
  return entries.filter(({ kind, record, atMs }) => {
    if (kind === 'rejection' || record.reviewUid !== '') return true;
    return !logged.some(
      (each) =>
        Math.abs(each.atMs - atMs) < duplicateWindowMs &&
        each.record.holder === record.holder &&
        each.record.newHolder === record.newHolder,
    );
  });
}
