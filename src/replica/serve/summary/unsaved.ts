/** Collects what a replica has seen since its last save, in bounded memory. Time is passed in. */
import type { LockLossWithFacts } from '../../../reports/diagnosis/incident-record.ts';
import { unverifiedPeriodBeforeBypass } from '../../../reports/records/bypass.ts';
import { mergeOverlappingPeriods, type TimePeriod } from '../../../reports/records/coverage.ts';
import type { RejectionRecord } from '../../../reports/records/record-schema.ts';
import { emptySummary, violationKey } from '../../../stored/summary.ts';
import type { UnsavedSummaryBatch } from './batch.ts';
import { mergeSummaryRows, type ActivitySummaryRows } from './rows.ts';
import { mergeTimeBucketedCounts } from './tally.ts';

/** LIMIT: sorting this many rows takes a few milliseconds, and they take 3 MiB at most. */
const freshMax = 500;
/** LIMIT: as many periods and replicas as the summary keeps. */
const [periodsMax, peersMax] = [500, 200];

export class UnsavedSummaryBuffer {
  /** Whether there is an unsaved violation or incident, which should be saved soon. */
  hasNews = false;
  /** The earliest and the latest time of anything unsaved. */
  #fromMs: number;
  #toMs: number;
  #rows: ActivitySummaryRows = emptySummary();
  readonly #violations = new Map<string, ActivitySummaryRows['violations'][number]>();
  readonly #changes = new Map<string, ActivitySummaryRows['changes'][number]>();
  readonly #incidents: ActivitySummaryRows['incidents'] = [];
  readonly #watched: { fromMs: number; toMs: number }[] = [];
  #suspended: readonly TimePeriod[] = [];
  readonly #peers = new Map<string, TimePeriod>();

  constructor(nowMs: number) {
    this.#fromMs = this.#toMs = nowMs;
  }

  /** Adds a violation. `record` is that of a single write. */
  addViolation(record: RejectionRecord): void {
    const atMs = Date.parse(record.firstSeen);
    this.#fromMs = Math.min(this.#fromMs, atMs);
    this.#toMs = Math.max(this.#toMs, atMs);
    const key = violationKey(record);
    const row = this.#violations.get(key) ?? { record, tally: [] };
    this.#violations.set(key, { ...row, tally: mergeTimeBucketedCounts(row.tally, [[atMs, atMs, 1]]) });
    this.hasNews = true;
    this.#limit();
  }

  addChange(namespace: string, atMs: number): void {
    this.#toMs = Math.max(this.#toMs, atMs);
    const tally = mergeTimeBucketedCounts(this.#changes.get(namespace)?.tally ?? [], [[atMs, atMs, 1]]);
    this.#changes.set(namespace, { namespace, tally });
    this.#limit();
  }

  addIncident({ loss, facts }: LockLossWithFacts): void {
    const { lock, holder, atMs, ending, next } = loss;
    const isOrderly = ending === 'released';
    const observed = { loss, facts: [...facts] };
    this.#incidents.push({ lock, holder, atMs, isOrderly, isOver: next !== null, observed });
    this.hasNews ||= !isOrderly;
    this.#limit();
  }

  addBypass(atMs: number): void {
    const dropped = [{ of: 'bypasses', namespace: '', ...unverifiedPeriodBeforeBypass(atMs) }];
    this.#rows = mergeSummaryRows([this.#rows, { ...emptySummary(), dropped }]);
    this.hasNews = true;
  }

  addWatched(period: TimePeriod): void {
    const last = this.#watched.at(-1);
    if (last?.toMs === period.fromMs) last.toMs = period.toMs;
    else if (this.#watched.push({ ...period }) > periodsMax) this.#watched.shift();
  }

  addSuspended(period: TimePeriod): void {
    this.#suspended = mergeOverlappingPeriods([...this.#suspended, period]).slice(-periodsMax);
  }

  addPeer(replica: string, atMs: number): void {
    const known = this.#peers.get(replica);
    if (known !== undefined || this.#peers.size < peersMax)
      this.#peers.set(replica, { fromMs: known?.fromMs ?? atMs, toMs: atMs });
  }

  /** Ends the batch at `nowMs`. INVARIANT: each write in it is within `period`, so that readers can tell which log lines it has. */
  close(nowMs: number): Omit<UnsavedSummaryBatch, 'run'> & { readonly period: TimePeriod } {
    this.#compact();
    const period = { fromMs: this.#fromMs, toMs: Math.max(this.#toMs, nowMs) };
    return { ...this.#rows, watched: this.#watched, suspended: this.#suspended, peers: this.#peers, period };
  }

  #limit(): void {
    if (this.#violations.size + this.#changes.size + this.#incidents.length >= freshMax) this.#compact();
  }

  #compact(): void {
    const fresh = {
      violations: [...this.#violations.values()],
      changes: [...this.#changes.values()],
      incidents: this.#incidents.splice(0),
      dropped: [],
    };
    this.#rows = mergeSummaryRows([this.#rows, fresh]);
    this.#violations.clear();
    this.#changes.clear();
  }
}
