/** Collects from an audit log what the candidates of a lock have written, and whether they stood for election at the time. */
import type { PodWrite } from '../../../enforcement/fence/suggest.ts';
import type { PodRequest } from '../../../reports/diagnosis/work/terms.ts';

export interface LeadingPod {
  readonly namespace: string;
  readonly lock: string;
  /** The holder's pod. */
  readonly pod: string;
  /** When it took the lock, in Unix milliseconds; NaN if the Lease does not say. */
  readonly sinceMs: number;
}

/** Takes the requests of the candidates' ServiceAccount from a `PodAudit`. */
export class PodWrites {
  readonly #term: LeadingPod;
  /** The first and the last time of each kind of write. */
  readonly #writes = new Map<string, { readonly write: PodWrite; firstMs: number; lastMs: number }>();
  /** By pod, its first request for the lock. */
  readonly #entries = new Map<string, { readonly atMs: number; readonly verb: string }>();
  #earliestMs = Infinity;
  events = 0;
  eventsOfPods = 0;

  constructor(term: LeadingPod) {
    this.#term = term;
  }

  add({ pod, verb, target, isWrite, result, arrivedMs: atMs }: PodRequest): void {
    this.events += 1;
    if (pod === null) return;
    this.eventsOfPods += 1;
    this.#earliestMs = Math.min(this.#earliestMs, atMs);
    const { apiGroup, resource, namespace, name } = target;
    const isForLock = resource === 'leases' && namespace === this.#term.namespace && name === this.#term.lock;
    if (isForLock && atMs < (this.#entries.get(pod.name)?.atMs ?? Infinity))
      this.#entries.set(pod.name, { atMs, verb });
    if (!isWrite || result !== 'succeeded') return;
    const write = { pod: pod.name, apiGroup, resource, namespace };
    const key = JSON.stringify(write);
    const { firstMs = atMs, lastMs = atMs } = this.#writes.get(key) ?? {};
    this.#writes.set(key, { write, firstMs: Math.min(firstMs, atMs), lastMs: Math.max(lastMs, atMs) });
  }

  /** Whether the log begins so late that it cannot show what the holder wrote when it started. */
  get missesStart(): boolean {
    return this.#earliestMs >= this.#term.sinceMs;
  }

  /** Leaves out what other pods wrote before the holder's term while they stood for election: they may have led then. */
  get writes(): readonly PodWrite[] {
    const { pod: holder, sinceMs } = this.#term;
    return [...this.#writes.values()].flatMap(({ write, firstMs, lastMs }): readonly PodWrite[] => {
      const entry = this.#entries.get(write.pod);
      // A candidate begins by reading or creating the lock. If its first request is a renewal, it began before the log did.
      const isBeforeEntry =
        entry !== undefined && ['get', 'create'].includes(entry.verb) && firstMs < entry.atMs;
      const isEarly = write.pod === holder && !Number.isNaN(sinceMs) ? firstMs < sinceMs : isBeforeEntry;
      if (isEarly) return [{ ...write, isEarly }];
      return lastMs < sinceMs ? [] : [write];
    });
  }
}
