/**
 * The newest groups of identical violations, for the read API. The namespace that has the most loses one first, so a noisy namespace cannot
 * displace a quiet one.
 */
import type { ViolationReport } from './deduplicator.ts';
import { setInLruMap } from '../../general/lru.ts';
import { mergeRecords } from './record.ts';
import type { RejectionRecord } from './record-schema.ts';

export interface RecentRejection {
  /**
   * The group's number.
   * INVARIANT: it never changes, so the pages of a listing do not shift while a client reads them.
   */
  readonly sequence: number;
  /** The group's first violation, with the total count of those that were reported. */
  readonly record: RejectionRecord;
}

/** Selects the groups to list. A field that is null does not filter. */
export interface RecentRejectionsFilter {
  readonly namespace: string | null;
  /** Leaves out the groups that last occurred earlier, in Unix milliseconds. */
  readonly sinceMs: number | null;
  /** For paging: only lower sequence numbers are listed. */
  readonly before: number | null;
  readonly limit: number;
}

/** One page of groups, the newest first. */
interface RecentRejectionsPage {
  readonly rejections: readonly RecentRejection[];
  /** The `before` of the next page; null on the last. */
  readonly next: number | null;
}

/** Hears of a new or updated group. It must be quick and not throw, because it runs between admission requests. */
type RecentListener = (rejection: RecentRejection, kind: 'added' | 'modified') => void;

/** LIMIT: at about 2 KiB each, as many as a person could look through, and ten times what a bad night produces. */
const groupsMaxDefault = 1_000;

export class RecentRejectionsStore {
  readonly #groupsMax: number;
  /** The groups by sequence number. The one that was reported longest ago comes first. */
  readonly #groups = new Map<number, RecentRejection>();
  readonly #listeners = new Set<RecentListener>();

  constructor(groupsMax = groupsMaxDefault) {
    this.#groupsMax = groupsMax;
  }

  add({ group, record }: ViolationReport): void {
    const known = this.#groups.get(group);
    const rejection = {
      sequence: group,
      record: known === undefined ? record : mergeRecords(known.record, record),
    };
    setInLruMap(this.#groups, group, rejection);
    if (this.#groups.size > this.#groupsMax) this.#evict();
    for (const listener of this.#listeners) listener(rejection, known === undefined ? 'added' : 'modified');
  }

  list({ namespace, sinceMs, before, limit }: RecentRejectionsFilter): RecentRejectionsPage {
    const found = [...this.#groups.values()]
      .filter(({ record }) => namespace === null || record.namespace === namespace)
      .filter(({ sequence }) => before === null || sequence < before)
      .filter(({ record }) => sinceMs === null || Date.parse(record.lastSeen) >= sinceMs)
      .sort((a, b) => b.sequence - a.sequence);
    const rejections = found.slice(0, limit);
    const last = rejections.at(-1);
    return { rejections, next: found.length > limit && last !== undefined ? last.sequence : null };
  }

  /** Adds a listener, and returns a function that removes it. */
  subscribe(listener: RecentListener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  #evict(): void {
    const byNamespace = Map.groupBy(this.#groups.values(), ({ record }) => record.namespace);
    const [fullest] = [...byNamespace.values()].sort((a, b) => b.length - a.length);
    if (fullest?.[0] !== undefined) this.#groups.delete(fullest[0].sequence);
  }
}
