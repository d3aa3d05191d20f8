/** Reports each violation in the log, an Event on the lock and the read API, and each change of holder in the log. */
import { stampOfWrite } from '../../core/time/stamps.ts';
import type { Counter } from '@prometheus-io/client';
import type { EventRecorder } from '../../kube-client/event-recorder.ts';
import { repeatUntilAborted, type Logger, type MonotonicClock, type Sleep } from '../../runtime/ports.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { Decision } from '../../core/decision.ts';
import type { LockRef, LockWrite } from '../../core/lock.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import { ViolationDeduplicator, type ViolationReport } from './deduplicator.ts';
import type { RecentRejectionsStore } from './recent-rejections.ts';
import {
  holderChangedLogMessage,
  keyMissedLogMessage,
  lateLogMessage,
  buildHolderChangeRecord,
  violationLogMessages,
  buildRejectionRecord,
  mergeRecords,
} from './record.ts';
import type { RejectionRecord } from './record-schema.ts';
import { violationEvent } from './rejection-event.ts';
import { KeyedBuckets, type RateLimit } from '../../runtime/token-bucket.ts';

/** Hears of every record before the log's rate limits apply, because under those a noisy tenant can crowd out the others. */
export interface RecordListener {
  violated(record: RejectionRecord): void;
  changed(namespace: string, atMs: number): void;
  /** Hears of a period in which writes may have been rejected or stored without a record. */
  answeredLate?(period: { fromMs: number; toMs: number }): void;
  /** Hears of a period in which calls of API servers may not have been recognised (`replica/missed-key.ts`), and so have no record. */
  missedKey?(period: { fromMs: number; toMs: number }): void;
}

interface DecisionReporterOptions {
  readonly instance: string;
  readonly clock: MonotonicClock;
  readonly sleep: Sleep;
  /** The time in Unix milliseconds, by the API server's clock if that is known. */
  readonly nowMs: () => number;
  readonly log: Pick<Logger, 'info' | 'warn'>;
  readonly events: Pick<EventRecorder, 'record'>;
  readonly recent: Pick<RecentRejectionsStore, 'add'>;
  readonly listeners: readonly RecordListener[];
  readonly memories: {
    shown(lock: LockRef, at: MonotonicMs): { readonly state: { readonly uid: string } } | null;
    exists(lock: LockRef, at: MonotonicMs): boolean;
  };
  readonly store: Pick<PolicyStore, 'effectiveFor'>;
  readonly policies: { countRejection(policy: string): void };
  /** Counts the records that exceed the rate limits. */
  readonly dropped: Pick<Counter<'record'>, 'inc'>;
}

/** LIMIT: how often waiting reports are written. Repeated violations wait at least ten seconds anyway. */
const tickMs = 1_000;
/**
 * LIMIT: an election takes seconds, so a lock that changes holders more often than every ten seconds is unhealthy, and twenty lines show
 * that. The total is high, because the loss of a zone may change the holders of ten thousand locks in a minute, and all must be logged.
 */
const changesPerLock: RateLimit = { burst: 20, perSecond: 0.1 };
const changesInTotal: RateLimit = { burst: 20_000, perSecond: 50 };
/**
 * LIMIT: for how long, and how many, rejected creations are kept until their lock exists. A lock that is still needed exists again within
 * minutes, and at 6 KiB each the records take 6 MiB at most.
 */
const creationsKeptMs = 600_000;
const creationsMax = 1_000;
/** LIMIT: a write with a late rejection was sent at least this long ago, because an API server waits for two seconds. */
const lateMinMs = 2_000;
/** LIMIT: it was sent at most this long ago. The kubelet restarts a replica that hangs for a minute, so an older stamp is forged. */
const lateMaxMs = 120_000;

export class DecisionReporter {
  readonly #options: DecisionReporterOptions;
  readonly #violations = new ViolationDeduplicator();
  readonly #changes = new KeyedBuckets(changesPerLock, changesInTotal);
  /** Rejected creations of locks that do not exist yet, by their group of repeated violations. */
  readonly #creations = new Map<number, RejectionRecord>();
  readonly #stopping = new AbortController();
  /** The rejections since the last tick that may not have reached their API server. */
  #late: { readonly fromMs: number; readonly count: number } | null = null;

  constructor(options: DecisionReporterOptions) {
    this.#options = options;
  }

  start(): void {
    void repeatUntilAborted(() => this.tick(), tickMs, this.#options.sleep, this.#stopping.signal);
  }

  stop(): void {
    this.#stopping.abort();
    this.#write(this.#violations.flush());
    this.#writeLate();
  }

  /** Writes the reports that are due. */
  tick(): void {
    this.#write(this.#violations.due(this.#options.clock.monotonicMs()));
    this.#repeatEvents();
    this.#writeLate();
  }

  /** Notes a rejection that may not have reached its API server. The next tick logs all of those in one line. */
  reportLate({ before, after, dryRun }: LockWrite): void {
    if (dryRun) return;
    const nowMs = this.#options.nowMs();
    const stampMs = (after && stampOfWrite(before, after)?.at) ?? nowMs;
    const sentMs = Math.max(nowMs - lateMaxMs, Math.min(stampMs, nowMs - lateMinMs));
    const { fromMs = sentMs, count = 0 } = this.#late ?? {};
    this.#late = { fromMs: Math.floor(Math.min(fromMs, sentMs)), count: count + 1 };
  }

  /** Reports that calls have left no record. With `pod`, they had the key, but came from that team's pod. */
  reportMissedKey(period: { readonly fromMs: number; readonly toMs: number }, pod?: string): void {
    const { log, listeners } = this.#options;
    const since = new Date(period.fromMs).toISOString();
    const until = new Date(period.toMs).toISOString();
    const detail = `pod ${pod} has called the webhook with its secret key, and is not believed`;
    log.warn({ since, until, ...(pod !== undefined && { detail, pod }) }, keyMissedLogMessage);
    for (const each of listeners) each.missedKey?.(period);
  }

  report(write: LockWrite, decision: Decision, reviewUid: string): void {
    const { instance, nowMs, clock, log, policies, dropped, listeners, memories, store } = this.#options;
    const now = clock.monotonicMs();
    const judged = { reviewUid, instance, atMs: nowMs() };
    if (decision.outcome === 'Deny' && !write.dryRun) policies.countRejection(decision.policy);
    const violation = buildRejectionRecord(write, decision, judged, store.effectiveFor(write.lock));
    if (violation !== null) {
      for (const each of listeners) each.violated(violation);
      const isCounted = this.#violations.add(violation, now);
      if (!isCounted) dropped.inc({ record: 'violation' });
      if (this.#violations.isLatestDue(now)) this.#write(this.#violations.due(now));
    }
    const change = buildHolderChangeRecord(write, decision, judged);
    if (change === null) return;
    // Admission runs before the API server finds that the name is taken, so a CREATE of an existing lock changes nothing.
    if (write.operation === 'CREATE' && memories.exists(write.lock, now)) return;
    for (const each of listeners) each.changed(change.namespace, judged.atMs);
    // The record's names are truncated, while a review may contain names of any length.
    const lock = JSON.stringify([change.lockKind, change.namespace, change.name]);
    if (this.#changes.take(lock, now)) log.info(change, holderChangedLogMessage);
    else dropped.inc({ record: 'change' });
  }

  #writeLate(): void {
    if (this.#late === null) return;
    const { log, listeners, nowMs } = this.#options;
    const { fromMs, count } = this.#late;
    this.#late = null;
    log.warn({ since: new Date(fromMs).toISOString(), count }, lateLogMessage);
    for (const each of listeners) each.answeredLate?.({ fromMs, toMs: Math.ceil(nowMs()) });
  }

  #write(reports: readonly ViolationReport[]): void {
    const { log, recent } = this.#options;
    for (const report of reports) {
      const { record } = report;
      log[record.enforcement === 'Deny' ? 'warn' : 'info'](record, violationLogMessages[record.enforcement]);
      // A dry run must have no side effects in the cluster.
      if (!record.dryRun) this.#recordEvent(report);
      recent.add(report);
    }
  }

  #recordEvent({ group, record }: ViolationReport): void {
    const lockUid = record.lockUid === '' ? this.#uidOf(record) : record.lockUid;
    this.#options.events.record(violationEvent({ ...record, lockUid }), record.count);
    if (lockUid !== '') return;
    const known = this.#creations.get(group);
    if (known !== undefined) this.#creations.set(group, mergeRecords(known, record));
    else if (this.#creations.size < creationsMax) this.#creations.set(group, record);
  }

  /**
   * Records the Events about rejected creations again once the lock exists, because `kubectl describe` shows only the Events that carry the
   * lock's uid.
   */
  #repeatEvents(): void {
    for (const [group, record] of this.#creations) {
      const lockUid = this.#uidOf(record);
      if (lockUid !== '') this.#options.events.record(violationEvent({ ...record, lockUid }), record.count);
      const isOld = this.#options.nowMs() - Date.parse(record.lastSeen) > creationsKeptMs;
      if (lockUid !== '' || isOld) this.#creations.delete(group);
    }
  }

  /** The uid of a record's lock. Empty if the watch shows no such lock. */
  #uidOf({ lockKind: kind, namespace, name }: RejectionRecord): string {
    const { memories, clock } = this.#options;
    return memories.shown({ kind, namespace, name }, clock.monotonicMs())?.state.uid ?? '';
  }
}
