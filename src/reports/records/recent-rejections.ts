/**
 * The newest violations that this replica has reported, for the read API. Each entry is one group of the Deduplicator. Entries are evicted
 * from the namespace that has the most, so a noisy namespace cannot displace a quiet one.
 */
import type { GroupedViolationReport } from './deduplicator.ts';
import { setInLruMap } from './lru.ts';
import { mergeRecordCountsAndTimes } from './record.ts';
import type { RejectionRecord } from './record-schema.ts';

export interface RecentRejection {
  /** Number of the group. INVARIANT: it never changes, so pages do not move while they are read. */
  readonly sequence: number;
  /** The first write of the group, with the count of all that were reported. */
  readonly record: RejectionRecord;
}

/** A null field does not filter. */
export interface RecentRejectionsFilter {
  readonly namespace: string | null;
  /** Unix milliseconds; groups that were last seen before are left out. */
  readonly sinceMs: number | null;
  /** Only groups older than this sequence number. */
  readonly before: number | null;
  readonly limit: number;
}

/** One page of violations, the newest first. */
export interface RecentRejectionsPage {
  readonly rejections: readonly RecentRejection[];
  /** `before` of the next page; null: this is the last. */
  readonly next: number | null;
}

/** Called for each group that is new or has grown. Must be quick, and must not throw: it runs between two reviews. */
type RecentListener = (rejection: RecentRejection, kind: 'added' | 'modified') => void;

/** LIMIT: some 2 KiB each, so 2 MiB; as many as a person could look through, and ten times a bad night. */
const groupsMaxDefault = 1_000;

export class RecentRejectionsStore {
  readonly #groupsMax: number;
  /** By number of the group; the one that was reported longest ago comes first. */
  readonly #groups = new Map<number, RecentRejection>();
  readonly #listeners = new Set<RecentListener>();

  constructor(groupsMax = groupsMaxDefault) {
    this.#groupsMax = groupsMax;
  }

  add({ group, record }: GroupedViolationReport): void {
    const known = this.#groups.get(group);
    const rejection = {
      sequence: group,
      record: known === undefined ? record : mergeRecordCountsAndTimes(known.record, record),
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

  /** Returns a function that unsubscribes. */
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
