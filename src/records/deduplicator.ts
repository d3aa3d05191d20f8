/**
 * Groups repeated violations before they are reported anywhere. The first write of a group is reported at once; those that follow are
 * counted, and reported less and less often. So a client in a loop fills neither a log nor etcd. Time is passed in.
 */
import type { MonotonicMs } from '../core/time.ts';
import { mergeRecords } from './record.ts';
import type { RejectionRecord } from './record-schema.ts';
import { TokenBucket, type RateLimit } from './token-bucket.ts';

export interface DeduplicatorLimits {
  readonly groupsMax: number;
  /** The most groups per writer and lock. Further writes are counted together in one overflow group. */
  readonly perWriterMax: number;
  readonly reports: RateLimit;
}

/**
 * LIMIT: a record has at most 6 KiB, so 1,000 of them take 6 MiB; a writer uses few identities; ten lines a second are 36 MB an hour at the
 * very worst, and half of the Events that an API server handles easily.
 */
export const deduplicatorLimits: DeduplicatorLimits = {
  groupsMax: 1_000,
  perWriterMax: 16,
  reports: { burst: 500, perSecond: 10 },
};

/** LIMIT: the second report comes after ten seconds, so that a loop is noticed while it lasts; each further one after twice as long. */
const firstIntervalMs = 10_000;
/** LIMIT: below the six minutes within which a repetition is counted in the existing Event. */
const intervalMaxMs = 300_000;
/** LIMIT: a client that comes back after this time starts a new group. */
const forgetMs = 2 * intervalMaxMs;

/** One entry for the log, Events and the read API. */
export interface Report {
  /** Number of the group; a later group has a higher one. */
  readonly group: number;
  /** The first write of the group, with the count and the times of those writes that were not reported yet. */
  readonly record: RejectionRecord;
}

interface Group {
  readonly key: string;
  readonly writer: string;
  /** Whether this is the overflow group for `perWriterMax`. Its writes differ, so each report uses a new first record. */
  readonly isMixed: boolean;
  number: number;
  first: RejectionRecord | null;
  unreported: RejectionRecord | null;
  seenAt: MonotonicMs;
  dueAt: number;
  intervalMs: number;
}

export class Deduplicator {
  readonly #limits: DeduplicatorLimits;
  readonly #reports: TokenBucket;
  /** The least recently seen group comes first. */
  readonly #groups = new Map<string, Group>();
  readonly #groupsOfWriter = new Map<string, number>();
  #lastNumber = 0;

  constructor(limits: DeduplicatorLimits = deduplicatorLimits) {
    this.#limits = limits;
    this.#reports = new TokenBucket(limits.reports);
  }

  get size(): number {
    return this.#groups.size;
  }

  /** Counts a write that was judged `now`. False: there is no room for one more group, so it will not be reported. */
  add(record: RejectionRecord, now: MonotonicMs): boolean {
    const group = this.#groupOf(record, now);
    if (group === null) return false;
    if (group.first === null) {
      group.first = record;
      group.number = this.#lastNumber += 1;
    }
    const { count, firstSeen, lastSeen } = record;
    group.unreported =
      group.unreported === null
        ? { ...group.first, count, firstSeen, lastSeen }
        : mergeRecords(group.unreported, record);
    group.seenAt = now;
    this.#groups.delete(group.key);
    this.#groups.set(group.key, group);
    return true;
  }

  /** Takes the reports that are due at `now`. */
  due(now: MonotonicMs): readonly Report[] {
    const reports: Report[] = [];
    for (const group of this.#groups.values()) {
      if (group.unreported === null) {
        if (now - group.seenAt >= forgetMs) this.#forget(group);
      } else if (now >= group.dueAt) {
        if (!this.#reports.take(now)) break;
        reports.push({ group: group.number, record: group.unreported });
        group.unreported = null;
        if (group.isMixed) group.first = null;
        group.dueAt = now + group.intervalMs;
        group.intervalMs = Math.min(intervalMaxMs, group.intervalMs * 2);
      }
    }
    return reports;
  }

  /** Everything that was not reported yet, for the end of the process. */
  flush(): readonly Report[] {
    const reports: Report[] = [];
    for (const group of this.#groups.values()) {
      if (group.unreported !== null) reports.push({ group: group.number, record: group.unreported });
      group.unreported = null;
    }
    return reports;
  }

  /** The group that a write belongs to; null if there is no room for a new one. */
  #groupOf(record: RejectionRecord, now: MonotonicMs): Group | null {
    const ownKey = keyOf(record);
    const { lockKind, namespace, name, requester, podUid } = record;
    const writer = JSON.stringify([lockKind, namespace, name, requester, podUid]);
    const ofWriter = this.#groupsOfWriter.get(writer) ?? 0;
    const isMixed = !this.#groups.has(ownKey) && ofWriter >= this.#limits.perWriterMax;
    const key = isMixed ? writer : ownKey;
    const known = this.#groups.get(key);
    if (known !== undefined) return known;
    if (!this.#makeRoom()) return null;
    // Read again, because the evicted group may have belonged to this writer.
    this.#groupsOfWriter.set(writer, (this.#groupsOfWriter.get(writer) ?? 0) + 1);
    return {
      ...{ key, writer, isMixed, number: 0, first: null, unreported: null },
      ...{ seenAt: now, dueAt: now, intervalMs: firstIntervalMs },
    };
  }

  /** If full, evicts the least recently seen group that has no pending report. */
  #makeRoom(): boolean {
    if (this.#groups.size < this.#limits.groupsMax) return true;
    for (const group of this.#groups.values()) {
      if (group.unreported !== null) continue;
      this.#forget(group);
      return true;
    }
    return false;
  }

  #forget({ key, writer }: Group): void {
    this.#groups.delete(key);
    const left = (this.#groupsOfWriter.get(writer) ?? 1) - 1;
    if (left === 0) this.#groupsOfWriter.delete(writer);
    else this.#groupsOfWriter.set(writer, left);
  }
}

/** Who did what to which lock. The time, the review and what was left of the lease differ with every attempt. */
function keyOf(record: RejectionRecord): string {
  const { lockKind, namespace, name, lockUid, operation, transition, enforcement, rule, reason } = record;
  const { policy, holder, wouldBeHolder, requester, podUid, dryRun } = record;
  return JSON.stringify([
    ...[lockKind, namespace, name, lockUid, operation, transition, enforcement, rule, reason],
    ...[policy, holder, wouldBeHolder, requester, podUid, dryRun],
  ]);
}
