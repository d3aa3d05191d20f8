/** Records when the API server was seen to work and when it was not, as periods. */
import type { DiagnosisFactOfKind } from './evidence.ts';

interface Period {
  fromMs: number;
  toMs: number;
}

/** LIMIT: client-go renews every two seconds, and no usual election is lost in a shorter outage. */
const joinMs = 2_500;
/** LIMIT: the timestamp of a write may lie up to this long before or after the time at which a failed request was noticed. */
const edgeMs = 2_000;
/** LIMIT: a slow control plane cannot store two writes of one lock this soon after each other. lockwarden's own are three seconds apart. */
const promptMs = 3_500;

export class ApiServerAvailability {
  readonly #served: Period[] = [];
  readonly #outages: Period[] = [];
  readonly #isAudited: boolean;
  readonly #periodsMax: number;
  #isAway = false;
  /** The last supposed outage during which writes were stored after all, and whether they came in quick succession. */
  #refuted: (Period & { wasPrompt: boolean }) | null = null;

  constructor({ isAudited, periodsMax }: { readonly isAudited: boolean; readonly periodsMax: number }) {
    this.#isAudited = isAudited;
    this.#periodsMax = periodsMax;
  }

  /** The last time at which the API server is known to have worked. */
  get servedMs(): number | null {
    return this.#served.at(-1)?.toMs ?? null;
  }

  /** Whether the last request has failed, and nothing was served since. */
  get isAway(): boolean {
    return this.#isAway;
  }

  /** Whether the API server served others promptly at that time, while it did not answer this observer. */
  wasCutOffAt(atMs: number): boolean {
    return this.#refuted?.wasPrompt === true && atMs >= this.#refuted.fromMs && atMs <= this.#refuted.toMs;
  }

  /** Notes that the API server worked at `atMs`. For a write to a known lock, `previousMs` is the time of the write before it. */
  served(atMs: number, previousMs = 0): void {
    const outage = this.#outages.at(-1);
    if (outage !== undefined && atMs > outage.fromMs) {
      // One write that waited for etcd may have a timestamp inside the outage. Two in a row show that only this observer was cut off.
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

  /** Notes that the API server served nothing between the last success and `atMs`. */
  failed(atMs: number): void {
    const outage = this.#outages.at(-1);
    const fromMs = this.servedMs ?? atMs;
    if (this.#isAway && outage !== undefined && outage.fromMs >= fromMs) outage.toMs = atMs;
    else this.#add(this.#outages, { fromMs, toMs: atMs });
    this.#isAway = true;
  }

  /** The outages and the working periods of the API server that overlap the given period. Working periods are cut to it. */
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
