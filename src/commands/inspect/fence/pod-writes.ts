/** Collects from an audit log what the candidates of a lock have written, and whether they stood for election at the time. */
import type { PodWrite } from '../../../enforcement/fence/suggest.ts';
import { at, listAt, textAt, type JsonObject } from '../../../core/locks/json.ts';

export interface LeadingPod {
  readonly namespace: string;
  readonly lock: string;
  /** The holder's pod. */
  readonly pod: string;
  /** When it took the lock, in Unix milliseconds; NaN if the Lease does not say. */
  readonly sinceMs: number;
}

const writeVerbs = ['create', 'update', 'patch', 'delete', 'deletecollection'];

/** Takes the events of the candidates' ServiceAccount in any order. */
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

  add(event: JsonObject): void {
    const [pod] = listAt(event, 'user', 'extra', 'authentication.kubernetes.io/pod-name');
    const atMs = Date.parse(textAt(event, 'requestReceivedTimestamp'));
    this.events += 1;
    if (typeof pod !== 'string' || Number.isNaN(atMs)) return;
    this.eventsOfPods += 1;
    this.#earliestMs = Math.min(this.#earliestMs, atMs);
    const verb = textAt(event, 'verb');
    const textOf = (field: string): string => textAt(event, 'objectRef', field);
    const write = {
      pod,
      apiGroup: textOf('apiGroup'),
      resource: textOf('resource'),
      namespace: textOf('namespace'),
    };
    const isForLock =
      write.resource === 'leases' &&
      write.namespace === this.#term.namespace &&
      textOf('name') === this.#term.lock;
    if (isForLock && atMs < (this.#entries.get(pod)?.atMs ?? Infinity))
      this.#entries.set(pod, { atMs, verb });
    const isStored = Number(at(event, 'responseStatus', 'code') ?? NaN) < 300;
    if (!writeVerbs.includes(verb) || !isStored) return;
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
