/** Records the periods in which the API server was seen to work, and the periods of its outages. */
import type { DiagnosisFactOfKind } from './evidence.ts';

interface Period {
  fromMs: number;
  toMs: number;
}

/**
 * LIMIT: successful requests this close form one period. client-go renews every two seconds, and no typical leader loses its lock in a
 * shorter outage.
 */
const joinMs = 2_500;
/**
 * LIMIT: a write this close to the start or end of an outage does not disprove it. The write's timestamp and the time at which a failure is
 * noticed can differ by that much.
 */
const edgeMs = 2_000;
/** LIMIT: a slow control plane cannot store two writes to one lock this fast. By default, lockwarden renews its Lease every 2 s. */
const promptMs = 3_500;

/** Joins single successful and failed requests into working periods and outages. It keeps the latest `periodsMax` of each. */
export class ApiServerAvailability {
  readonly #served: Period[] = [];
  readonly #outages: Period[] = [];
  readonly #isAudited: boolean;
  readonly #periodsMax: number;
  #isAway = false;
  /** The last suspected outage that stored writes have disproved. `wasPrompt`: they came in quick succession. */
  #refuted: (Period & { wasPrompt: boolean }) | null = null;

  constructor({ isAudited, periodsMax }: { readonly isAudited: boolean; readonly periodsMax: number }) {
    this.#isAudited = isAudited;
    this.#periodsMax = periodsMax;
  }

  /** When the API server was last seen to work; null if never. */
  get servedMs(): number | null {
    return this.#served.at(-1)?.toMs ?? null;
  }

  /** Whether the last request failed, and none has been served since. */
  get isAway(): boolean {
    return this.#isAway;
  }

  /** Whether this process got no answers at `atMs`, while the API server promptly stored the writes of others. */
  wasCutOffAt(atMs: number): boolean {
    return this.#refuted?.wasPrompt === true && atMs >= this.#refuted.fromMs && atMs <= this.#refuted.toMs;
  }

  /**
   * Records that the API server worked at `atMs`, which may end or disprove the last outage. For a write to a known lock, `previousMs`
   * dates the lock's previous write.
   */
  served(atMs: number, previousMs = 0): void {
    const outage = this.#outages.at(-1);
    if (outage !== undefined && atMs > outage.fromMs) {
      if (atMs < outage.toMs - edgeMs) {
        // A single write inside an outage may just have waited for etcd. Two in a row show that only this process was cut off.
        const isSecondInside = previousMs > outage.fromMs + edgeMs;
        if (!isSecondInside) return;
        this.#outages.pop();
        this.#refuted = { ...outage, wasPrompt: false };
      } else if (this.#isAway) outage.toMs = Math.max(atMs, outage.toMs);
      this.#isAway = false;
    }
    const refuted = this.#refuted;
    if (refuted !== null && previousMs > refuted.fromMs + edgeMs && atMs < refuted.toMs - edgeMs)
      refuted.wasPrompt ||= atMs - previousMs <= promptMs;
    const last = this.#served.at(-1);
    if (last !== undefined && atMs <= last.toMs + joinMs) last.toMs = Math.max(last.toMs, atMs);
    else this.#add(this.#served, { fromMs: atMs, toMs: atMs });
  }

  /** Records an outage from the last successful request until `atMs`. */
  failed(atMs: number): void {
    const outage = this.#outages.at(-1);
    const fromMs = this.servedMs ?? atMs;
    if (this.#isAway && outage !== undefined && outage.fromMs >= fromMs) outage.toMs = atMs;
    else this.#add(this.#outages, { fromMs, toMs: atMs });
    this.#isAway = true;
  }

  /** The outages and working periods that overlap the given period. Working periods are clipped to it. */
  facts(fromMs = 0, toMs = Infinity): readonly DiagnosisFactOfKind<'served' | 'outage'>[] {
    const overlaps = (each: Period): boolean => each.toMs >= fromMs && each.fromMs <= toMs;
    const isAudited = this.#isAudited;
    const served = this.#served.filter(overlaps).map((each) => ({
      kind: 'served' as const,
      isAudited,
      fromMs: Math.max(fromMs, each.fromMs),
      toMs: Math.min(toMs, each.toMs),
    }));
    const outages = this.#outages.filter(overlaps);
    return [...served, ...outages.map((each) => ({ kind: 'outage' as const, isAudited, ...each }))];
  }

  #add(periods: Period[], period: Period): void {
    if (periods.push(period) > this.#periodsMax) periods.shift();
  }
}
