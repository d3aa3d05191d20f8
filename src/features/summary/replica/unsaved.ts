/** Buffers, in bounded memory, what a replica has seen since it last wrote the summary. Callers pass in all times. */
import { mergePeriods, type TimePeriod } from '../coverage.ts';
import type { RejectionRecord } from '../../../webhook/log/record-schema.ts';
import { emptySummary, violationRowKeyOf, type SummaryNote } from '../summary.ts';
import type { QuietReport, SummaryBatch } from './batch.ts';
import { mergeViolationRows, mergeSummaryRows, type SummaryRows } from '../rows.ts';
import { mergeTallies } from '../tally.ts';
import { unknownWorth, type Worth } from '../row-priority.ts';

/** LIMIT: the buffer is compacted after this many new rows. Sorting them takes a few milliseconds, and they take 3 MiB at most. */
const freshMax = 500;
/** LIMIT: no more periods than the summary can store. */
const periodsMax = 500;
/** LIMIT: no more peers than the summary can store. */
const peersMax = 200;

type Incident = SummaryRows['incidents'][number];

/** The fields of a lost lock that the summary reads. It stores all others too. */
export interface ObservedLoss {
  readonly loss: Pick<Incident, 'lock' | 'holder' | 'atMs'> & { ending: string; next: object | null };
  readonly facts: readonly unknown[];
}

export class SummaryBuffer {
  /** Whether there is a violation, a lost leader, a gap or a lost replica, which should be saved soon. */
  hasNews = false;
  /** The period that the records cover, in Unix milliseconds. */
  #fromMs: number;
  #toMs: number;
  #rows: SummaryRows = emptySummary();
  readonly #violations = new Map<string, SummaryRows['violations'][number]>();
  readonly #changes = new Map<string, SummaryRows['changes'][number]>();
  readonly #incidents: Incident[] = [];
  readonly #watched: { fromMs: number; toMs: number }[] = [];
  #suspended: readonly TimePeriod[] = [];
  readonly #peers = new Map<string, TimePeriod>();
  readonly #quiet = new Map<string, QuietReport>();
  readonly #notes: SummaryNote[] = [];
  readonly #worth: () => Worth;

  constructor(nowMs: number, worth = () => unknownWorth) {
    this.#worth = worth;
    this.#fromMs = this.#toMs = nowMs;
  }

  /** Counts a violation. `record` must describe a single write, and not a group of repeated rejections. */
  addViolation(record: RejectionRecord): void {
    const atMs = Date.parse(record.firstSeen);
    this.#fromMs = Math.min(this.#fromMs, atMs);
    this.#toMs = Math.max(this.#toMs, atMs);
    const key = violationRowKeyOf(record);
    const row = this.#violations.get(key) ?? { record, tally: [] };
    this.#violations.set(key, mergeViolationRows(row, { record, tally: [[atMs, atMs, 1]] }));
    this.hasNews = true;
    this.#limit();
  }

  addChange(namespace: string, atMs: number): void {
    this.#toMs = Math.max(this.#toMs, atMs);
    const tally = mergeTallies(this.#changes.get(namespace)?.tally ?? [], [[atMs, atMs, 1]]);
    this.#changes.set(namespace, { namespace, tally });
    this.#limit();
  }

  addIncident({ loss, facts }: ObservedLoss): void {
    const { lock, holder, atMs, ending, next } = loss;
    const isOrderly = ending === 'released';
    const observed = { loss, facts: [...facts] };
    this.#incidents.push({ lock, holder, atMs, isOrderly, isOver: next !== null, observed });
    this.hasNews ||= !isOrderly;
    this.#limit();
  }

  addNote(note: SummaryNote): void {
    this.#notes.push(note);
    this.hasNews = true;
    this.#limit();
  }

  addWatched(period: TimePeriod): void {
    const last = this.#watched.at(-1);
    if (last?.toMs === period.fromMs) last.toMs = period.toMs;
    else this.#watched.push({ ...period });
    if (this.#watched.length > periodsMax) this.#watched.shift();
  }

  addSuspended(period: TimePeriod): void {
    this.#suspended = mergePeriods([...this.#suspended, period]).slice(-periodsMax);
  }

  addPeer(replica: string, atMs: number): void {
    const known = this.#peers.get(replica);
    if (known !== undefined || this.#peers.size < peersMax)
      this.#peers.set(replica, { fromMs: known?.fromMs ?? atMs, toMs: atMs });
  }

  addQuiet(run: string, report: QuietReport): void {
    if (this.#quiet.has(run) || this.#quiet.size < peersMax) this.#quiet.set(run, report);
  }

  /**
   * Returns a batch that ends at `nowMs`. INVARIANT: each write in it lies within `period`, so that readers can tell which log lines the
   * summary already includes.
   */
  close(nowMs: number): Omit<SummaryBatch, 'run'> & { readonly period: TimePeriod } {
    this.#compact();
    const period = { fromMs: this.#fromMs, toMs: Math.max(this.#toMs, nowMs) };
    return {
      ...this.#rows,
      watched: this.#watched,
      suspended: this.#suspended,
      peers: this.#peers,
      quiet: this.#quiet,
      period,
    };
  }

  #limit(): void {
    if (this.#violations.size + this.#changes.size + this.#incidents.length + this.#notes.length >= freshMax)
      this.#compact();
  }

  #compact(): void {
    const fresh = {
      violations: [...this.#violations.values()],
      changes: [...this.#changes.values()],
      incidents: this.#incidents.splice(0),
      dropped: this.#notes.splice(0),
    };
    this.#rows = mergeSummaryRows([this.#rows, fresh], this.#worth());
    this.#violations.clear();
    this.#changes.clear();
  }
}
