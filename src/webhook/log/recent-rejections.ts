/**
 * Stores the newest violations that this replica has reported, so that lockwarden's HTTP read API can list them. Each element is one group
 * of identical violations. Groups are evicted from the namespace that has the most, so a noisy namespace cannot displace a quiet namespace.
 */
import type { GroupedViolationReport } from './deduplicator.ts';
import { setInLruMap } from '../../runtime/lru.ts';
import { mergeRecordCountsAndTimes } from './record.ts';
import type { RejectionRecord } from './record-schema.ts';

export interface RecentRejection {
  /** The group's sequence number. INVARIANT: it never changes, so the pages of a listing do not shift while a client reads them. */
  readonly sequence: number;
  /** The first violation in this group of identical violations, with the total count of those that were reported. */
  readonly record: RejectionRecord;
}

/** The filter and the page size for listing recent violations. A field that is null does not filter. */
export interface RecentRejectionsFilter {
  readonly namespace: string | null;
  /** Leaves out the groups of violations that last occurred before this time, in Unix milliseconds. */
  readonly sinceMs: number | null;
  /** The cursor for paging: only groups of violations with a lower sequence number are listed. */
  readonly before: number | null;
  readonly limit: number;
}

/** One page of the recent violations that lockwarden's HTTP read API lists, newest first. */
interface RecentRejectionsPage {
  readonly rejections: readonly RecentRejection[];
  /** The value to pass as the filter's `before` to get the next page of violations; null on the last page. */
  readonly next: number | null;
}

/** Called for each group of violations that is new or has grown. Must be quick and not throw: it runs between admission requests. */
type RecentListener = (rejection: RecentRejection, kind: 'added' | 'modified') => void;

/**
 * LIMIT: at most this many groups of identical violations are stored, at about 2 KiB each. That is as many as a person could look through,
 * and ten times what a bad night produces.
 */
const groupsMaxDefault = 1_000;

export class RecentRejectionsStore {
  readonly #groupsMax: number;
  /** The groups of violations by sequence number. The group that was reported longest ago comes first. */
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

  /** Calls `listener` for each group of violations that is new or has grown. Returns a function that unsubscribes it. */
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
