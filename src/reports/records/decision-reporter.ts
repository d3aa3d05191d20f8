/**
 * Reports the decisions of a replica: each violation as a line in the log, as an Event on the lock and in the read API, and each change of
 * holder as a line in the log.
 */
import type { Counter } from 'prom-client';
import type { EventRecorder } from '../../api-server/event-recorder.ts';
import { repeatUntilAborted, type Logger, type MonotonicClock, type Sleep } from '../../runtime/ports.ts';
import type { Decision } from '../../core/decision.ts';
import type { LockRef, LockWrite } from '../../core/lock.ts';
import type { MonotonicMs } from '../../core/time.ts';
import { ViolationDeduplicator, type GroupedViolationReport } from './deduplicator.ts';
import { setInLruMap } from './lru.ts';
import type { RecentRejectionsStore } from './recent-rejections.ts';
import {
  holderChangedLogMessage,
  buildHolderChangeRecord,
  violationLogMessageByEnforcement,
  buildRejectionRecord,
  mergeRecordCountsAndTimes,
} from './record.ts';
import type { RejectionRecord } from './record-schema.ts';
import { kubernetesEventForViolation } from './rejection-event.ts';
import { TokenBucket, type RateLimit } from '../../runtime/token-bucket.ts';

export interface DecisionReporterOptions {
  readonly instance: string;
  readonly clock: MonotonicClock;
  readonly sleep: Sleep;
  /** Unix milliseconds; the API server's time if it is known. */
  readonly nowMs: () => number;
  readonly log: Pick<Logger, 'info' | 'warn'>;
  readonly events: Pick<EventRecorder, 'record'>;
  readonly recent: Pick<RecentRejectionsStore, 'add'>;
  /** Gets every record before any limit of the log applies, because those limits are not fair between tenants. */
  readonly summary?: {
    violated(record: RejectionRecord): void;
    changed(namespace: string, atMs: number): void;
  };
  readonly memories: {
    shown(lock: LockRef, at: MonotonicMs): { readonly state: { readonly uid: string } } | null;
    exists(lock: LockRef, at: MonotonicMs): boolean;
  };
  /** Counts the rejections in the status of each policy. */
  readonly policies: { countRejection(policy: string): void };
  /** Counts the violations and changes of holder that are not reported, since there are too many. */
  readonly dropped: Pick<Counter<'record'>, 'inc'>;
}

/** LIMIT: repeated violations are reported ten seconds late or more anyway. */
const tickMs = 1_000;
/**
 * LIMIT: an election takes seconds, so a lock that changes holders more often than every ten seconds is unhealthy, and twenty lines are
 * enough to show that. The loss of a zone may change the holders of ten thousand locks in a minute, and all of these must be logged.
 */
const changesPerLock: RateLimit = { burst: 20, perSecond: 0.1 };
const changesInTotal: RateLimit = { burst: 20_000, perSecond: 50 };
const changingLocksMax = 10_000;
/** LIMIT: a lock that is still needed exists again within minutes; at 6 KiB each, these records take 6 MiB at most. */
const creationsKeptMs = 600_000;
const creationsMax = 1_000;

export class DecisionReporter {
  readonly #options: DecisionReporterOptions;
  readonly #violations = new ViolationDeduplicator();
  readonly #changes = new TokenBucket(changesInTotal);
  readonly #changesByLock = new Map<string, TokenBucket>();
  /** Rejected creations of locks that do not exist, by the number of their group. */
  readonly #creations = new Map<number, RejectionRecord>();
  readonly #stopping = new AbortController();

  constructor(options: DecisionReporterOptions) {
    this.#options = options;
  }

  start(): void {
    void repeatUntilAborted(() => this.tick(), tickMs, this.#options.sleep, this.#stopping.signal);
  }

  /** Stops, and reports all pending violations. */
  stop(): void {
    this.#stopping.abort();
    this.#write(this.#violations.flush());
  }

  /** Reports repeated violations that are due. */
  tick(): void {
    this.#write(this.#violations.due(this.#options.clock.monotonicMs()));
    this.#repeatEvents();
  }

  /** Reports the decision about one review. */
  report(write: LockWrite, decision: Decision, reviewUid: string): void {
    const { instance, nowMs, clock, log, policies, dropped, summary, memories } = this.#options;
    const now = clock.monotonicMs();
    const judged = { reviewUid, instance, atMs: nowMs() };
    if (decision.outcome === 'Deny') policies.countRejection(decision.policy);
    const violation = buildRejectionRecord(write, decision, judged);
    if (violation !== null) {
      summary?.violated(violation);
      if (!this.#violations.add(violation, now)) dropped.inc({ record: 'violation' });
      if (this.#violations.isLatestDue(now)) this.#write(this.#violations.due(now));
    }
    const change = buildHolderChangeRecord(write, decision, judged);
    // A creation is reviewed before the API server finds that the name is taken, so it is no change of holder while the watch shows the
    // lock.
    if (change === null || (write.operation === 'CREATE' && memories.exists(write.lock, now))) return;
    summary?.changed(change.namespace, judged.atMs);
    // The key uses the record's truncated names, because a review may hold names of any length.
    const lock = JSON.stringify([change.lockKind, change.namespace, change.name]);
    const bucket = this.#changesByLock.get(lock) ?? new TokenBucket(changesPerLock);
    setInLruMap(this.#changesByLock, lock, bucket, changingLocksMax);
    if (bucket.take(now) && this.#changes.take(now)) log.info(change, holderChangedLogMessage);
    else dropped.inc({ record: 'change' });
  }

  #write(reports: readonly GroupedViolationReport[]): void {
    const { log, recent } = this.#options;
    for (const report of reports) {
      const { record } = report;
      log[record.enforcement === 'Deny' ? 'warn' : 'info'](
        record,
        violationLogMessageByEnforcement[record.enforcement],
      );
      // A dry run must leave nothing behind in the cluster.
      if (!record.dryRun) this.#recordEvent(report);
      recent.add(report);
    }
  }

  #recordEvent({ group, record }: GroupedViolationReport): void {
    const lockUid = record.lockUid === '' ? this.#uidOf(record) : record.lockUid;
    this.#options.events.record(kubernetesEventForViolation({ ...record, lockUid }), record.count);
    if (lockUid !== '') return;
    const known = this.#creations.get(group);
    if (known !== undefined) this.#creations.set(group, mergeRecordCountsAndTimes(known, record));
    else if (this.#creations.size < creationsMax) this.#creations.set(group, record);
  }

  /** `kubectl describe` shows only Events with the uid of the lock, so they are recorded again once there is one. */
  #repeatEvents(): void {
    for (const [group, record] of this.#creations) {
      const lockUid = this.#uidOf(record);
      if (lockUid !== '')
        this.#options.events.record(kubernetesEventForViolation({ ...record, lockUid }), record.count);
      const isOld = this.#options.nowMs() - Date.parse(record.lastSeen) > creationsKeptMs;
      if (lockUid !== '' || isOld) this.#creations.delete(group);
    }
  }

  /** The uid of a lock; empty if it does not exist. */
  #uidOf({ lockKind: kind, namespace, name }: RejectionRecord): string {
    const { memories, clock } = this.#options;
    return memories.shown({ kind, namespace, name }, clock.monotonicMs())?.state.uid ?? '';
  }
}
