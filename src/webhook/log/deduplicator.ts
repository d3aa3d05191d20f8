/**
 * Groups repeated rule violations before they are logged or recorded as Events. The first write of a group is reported at once; later
 * writes are counted, and reported at growing intervals. So a client that retries in a loop fills neither the log nor etcd. The caller
 * passes in the current time.
 */
import type { MonotonicMs } from '../../core/time.ts';
import { setInLruMap } from '../../runtime/lru.ts';
import { mergeRecordCountsAndTimes } from './record.ts';
import type { RejectionRecord } from './record-schema.ts';
import { TokenBucket } from '../../runtime/token-bucket.ts';

/** LIMIT: at most this many groups of identical violations are tracked. A group's record has at most 6 KiB, so they take 6 MiB. */
const groupsMaxDefault = 1_000;
/** LIMIT: a normal client uses few identities for a lock. Its violations beyond this many groups share one overflow group. */
const groupsPerWriterMax = 16;
/**
 * LIMIT: the highest rate at which violations are reported. It gives 36 MB of log an hour at the very worst, and half the Events that an
 * API server handles easily.
 */
const reportRate = { burst: 500, perSecond: 10 };
/** LIMIT: a violation's second report comes this soon, so that a retry loop is noticed while it lasts. The interval then doubles. */
const firstIntervalMs = 10_000;
/**
 * LIMIT: the longest interval between two reports of a repeated violation. It must stay below six minutes, because only within that time is
 * a repetition added to the count of the existing Event.
 */
const intervalMaxMs = 300_000;
/** LIMIT: a group of violations is forgotten after this long without a repetition. The next violation starts a new count. */
const forgetMs = 2 * intervalMaxMs;

/** One report about a group of identical violations, for the log, an Event and lockwarden's HTTP read API. */
export interface GroupedViolationReport {
  /** The group's sequence number. A group that began later has a higher number. */
  readonly group: number;
  /** The group's first violation, with the count and the first and last time of the violations that are not reported yet. */
  readonly record: RejectionRecord;
}

class Group {
  number = 0;
  first: RejectionRecord | null = null;
  unreported: RejectionRecord | null = null;
  seenAt = -Infinity;
  dueAt = -Infinity;
  intervalMs = firstIntervalMs;
  readonly writer: string;

  constructor(writer: string) {
    this.writer = writer;
  }
}

export class ViolationDeduplicator {
  readonly #groupsMax: number;
  readonly #reports = new TokenBucket(reportRate);
  /**
   * The groups of identical violations, with the least recently seen group first. An overflow group, which collects a client's violations
   * beyond its quota of groups, is keyed by the client and lock alone.
   */
  readonly #groups = new Map<string, Group>();
  readonly #groupsOfWriter = new Map<string, number>();
  #lastNumber = 0;
  #latest: Group | null = null;

  constructor(groupsMax = groupsMaxDefault) {
    this.#groupsMax = groupsMax;
  }

  /** Counts a violation. Returns false if it needs a new group and there is no room for one; it is then never reported. */
  add(record: RejectionRecord, now: MonotonicMs): boolean {
    const { writer, attempt } = keysOf(record);
    const isOverflow = !this.#groups.has(attempt) && this.#countOf(writer) >= groupsPerWriterMax;
    const key = isOverflow ? writer : attempt;
    const group = this.#groups.get(key) ?? this.#createGroup(writer, record);
    if (group === null) return false;
    if (group.first === null) {
      group.first = record;
      group.number = this.#lastNumber += 1;
    }
    const { count, firstSeen, lastSeen } = record;
    group.unreported =
      group.unreported === null
        ? { ...group.first, count, firstSeen, lastSeen }
        : mergeRecordCountsAndTimes(group.unreported, record);
    group.seenAt = now;
    if (group !== this.#latest) setInLruMap(this.#groups, key, group);
    this.#latest = group;
    return true;
  }

  /**
   * Whether the group of the most recently added violation is due to be reported. This cheap check spares the scan of all groups in `due`,
   * which would be too slow for every write of a client that retries in a loop.
   */
  isLatestDue(now: MonotonicMs): boolean {
    return this.#latest !== null && now >= this.#latest.dueAt;
  }

  /** Returns the reports of the violation groups that are due at `now`, and marks their violations as reported. */
  due(now: MonotonicMs): readonly GroupedViolationReport[] {
    const reports: GroupedViolationReport[] = [];
    for (const [key, group] of this.#groups) {
      if (group.unreported === null) {
        if (now - group.seenAt >= forgetMs) this.#forget(key, group);
      } else if (now >= group.dueAt) {
        if (!this.#reports.take(now)) break;
        reports.push({ group: group.number, record: group.unreported });
        group.unreported = null;
        // Once a client has too many groups, its further violations share one group although they differ. So each report of that group
        // describes a recent violation, and not the group's first.
        if (key === group.writer) group.first = null;
        group.dueAt = now + group.intervalMs;
        group.intervalMs = Math.min(intervalMaxMs, group.intervalMs * 2);
      }
    }
    return reports;
  }

  /** Returns all violations that have not been reported yet, whether due or not, for the shutdown of the process. */
  flush(): readonly GroupedViolationReport[] {
    const reports: GroupedViolationReport[] = [];
    for (const group of this.#groups.values()) {
      if (group.unreported !== null) reports.push({ group: group.number, record: group.unreported });
      group.unreported = null;
    }
    return reports;
  }

  /**
   * Creates a group for a new kind of violation; null if there is no room. To make room, it evicts the least recently seen group that has
   * no pending report. A real write may also evict a pending group of dry runs.
   */
  #createGroup(writer: string, { dryRun }: RejectionRecord): Group | null {
    for (const [key, group] of this.#groups) {
      if (this.#groups.size < this.#groupsMax) break;
      if (group.unreported === null || (group.unreported.dryRun && !dryRun)) this.#forget(key, group);
    }
    if (this.#groups.size >= this.#groupsMax) return null;
    this.#groupsOfWriter.set(writer, this.#countOf(writer) + 1);
    return new Group(writer);
  }

  #forget(key: string, { writer }: Group): void {
    this.#groups.delete(key);
    if (this.#countOf(writer) === 1) this.#groupsOfWriter.delete(writer);
    else this.#groupsOfWriter.set(writer, this.#countOf(writer) - 1);
  }

  #countOf(writer: string): number {
    return this.#groupsOfWriter.get(writer) ?? 0;
  }
}

/**
 * Returns the keys by which violations are grouped: `writer` identifies the client and the lock, and `attempt` adds what the client tried.
 * The time, the admission request's uid and the remaining lease are left out, because they differ with every attempt.
 */
function keysOf(record: RejectionRecord): Record<'writer' | 'attempt', string> {
  const { lockKind, namespace, name, requester, podUid } = record;
  // The enforcement and the dry-run flag are part of even the coarsest grouping key. Otherwise an allowed write could be reported as
  // rejected, or a real write as a dry run.
  const outcome = [record.enforcement, record.dryRun];
  const writer = JSON.stringify([lockKind, namespace, name, requester, podUid, outcome]);
  const write = [record.lockUid, record.operation, record.holder, record.wouldBeHolder];
  const verdict = [record.transition, record.rule, record.reason, record.policy];
  return { writer, attempt: writer + JSON.stringify([write, verdict]) };
}
