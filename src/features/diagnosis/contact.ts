/** Records the periods in which the API server was seen to work, and the periods of its outages. */
import type { DiagnosisFactOfKind } from './evidence.ts';

interface Period {
  fromMs: number;
  toMs: number;
}

/**
 * LIMIT: successful requests that are at most 2.5 s apart count as one period in which the API server worked. client-go renews every two
 * seconds, and no typical leader loses its lock in a shorter outage.
 */
const joinMs = 2_500;
/**
 * LIMIT: a write within two seconds of the start or end of an outage does not disprove the outage, because the write's timestamp and the
 * time at which a failed request is noticed can differ by that much.
 */
const edgeMs = 2_000;
/**
 * LIMIT: two stored writes to one lock within 3.5 s show a responsive control plane, because a slow control plane cannot store them that
 * fast. lockwarden renews its own Lease every three seconds.
 */
const promptMs = 3_500;

export class ApiServerAvailability {
  readonly #served: Period[] = [];
  readonly #outages: Period[] = [];
  readonly #isAudited: boolean;
  readonly #periodsMax: number;
  #isAway = false;
  /**
   * The last suspected API server outage that was disproved, because writes were stored during it. `wasPrompt` tells whether those writes
   * came in quick succession.
   */
  #refuted: (Period & { wasPrompt: boolean }) | null = null;

  constructor({ isAudited, periodsMax }: { readonly isAudited: boolean; readonly periodsMax: number }) {
    this.#isAudited = isAudited;
    this.#periodsMax = periodsMax;
  }

  /** The last time at which the API server is known to have worked; null if it was never seen to work. */
  get servedMs(): number | null {
    return this.#served.at(-1)?.toMs ?? null;
  }

  /** Whether the API server seems to be down: the last request to it failed, and it has served none since. */
  get isAway(): boolean {
    return this.#isAway;
  }

  /**
   * Whether this process was cut off from the API server at `atMs`: its own requests got no answer, while the API server promptly stored
   * the writes of other clients.
   */
  wasCutOffAt(atMs: number): boolean {
    return this.#refuted?.wasPrompt === true && atMs >= this.#refuted.fromMs && atMs <= this.#refuted.toMs;
  }

  /** Records that the API server worked at `atMs`. For a write to a known lock, `previousMs` dates the lock's previous write. */
  served(atMs: number, previousMs = 0): void {
    const outage = this.#outages.at(-1);
    if (outage !== undefined && atMs > outage.fromMs) {
      // A single write with a timestamp inside an outage may just have waited for etcd. Two such writes in a row disprove the outage, and
      // show that only this process was cut off from the API server.
      if (atMs >= outage.toMs - edgeMs)
        outage.toMs = this.#isAway ? Math.max(atMs, outage.toMs) : outage.toMs;
      else if (previousMs > outage.fromMs + edgeMs) {
        this.#outages.pop();
        this.#refuted = { ...outage, wasPrompt: false };
      } else return;
      this.#isAway = false;
    }
    const refuted = this.#refuted;
    if (refuted !== null && previousMs > refuted.fromMs + edgeMs && atMs < refuted.toMs - edgeMs)
      refuted.wasPrompt ||= atMs - previousMs <= promptMs;
    const last = this.#served.at(-1);
    if (last !== undefined && atMs <= last.toMs + joinMs) last.toMs = Math.max(last.toMs, atMs);
    else this.#add(this.#served, { fromMs: atMs, toMs: atMs });
  }

  /** Records an outage of the API server from the last successful request until `atMs`. */
  failed(atMs: number): void {
    const outage = this.#outages.at(-1);
    const fromMs = this.servedMs ?? atMs;
    if (this.#isAway && outage !== undefined && outage.fromMs >= fromMs) outage.toMs = atMs;
    else this.#add(this.#outages, { fromMs, toMs: atMs });
    this.#isAway = true;
  }

  /**
   * Returns the API server's outages and working periods that overlap the period from `fromMs` to `toMs`. Working periods are clipped to
   * that period.
   */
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
