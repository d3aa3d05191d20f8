/**
 * Groups repeated violations before they are reported anywhere. The first write of a group is reported at once; those that follow are
 * counted, and reported less and less often. So a client in a loop fills neither a log nor etcd. Time is passed in.
 */
import type { MonotonicMs } from '../../core/time.ts';
import { setInLruMap } from './lru.ts';
import { mergeRecordCountsAndTimes } from './record.ts';
import type { RejectionRecord } from './record-schema.ts';
import { TokenBucket } from '../../runtime/token-bucket.ts';

/** LIMIT: a record has at most 6 KiB, so these take 6 MiB. */
const groupsMaxDefault = 1_000;
/** LIMIT: a writer uses few identities for one lock. Its further writes are counted together in one overflow group. */
const groupsPerWriterMax = 16;
/** LIMIT: ten lines a second are 36 MB an hour at the very worst, and half of the Events that an API server handles easily. */
const reportRate = { burst: 500, perSecond: 10 };
/** LIMIT: the second report comes after ten seconds, so that a loop is noticed while it lasts; each further one after twice as long. */
const firstIntervalMs = 10_000;
/** LIMIT: below the six minutes within which a repetition is counted in the existing Event. */
const intervalMaxMs = 300_000;
/** LIMIT: after ten minutes without a repeat, a client starts a new group, and the count starts again. */
const forgetMs = 2 * intervalMaxMs;

/** One entry for the log, Events and the read API. */
export interface GroupedViolationReport {
  /** Number of the group; a later group has a higher one. */
  readonly group: number;
  /** The first write of the group, with the count and the times of those writes that were not reported yet. */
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
  /** The least recently seen group comes first. The key of an overflow group is its writer. */
  readonly #groups = new Map<string, Group>();
  readonly #groupsOfWriter = new Map<string, number>();
  #lastNumber = 0;
  #latest: Group | null = null;

  constructor(groupsMax = groupsMaxDefault) {
    this.#groupsMax = groupsMax;
  }

  /** Counts a write that was judged `now`. False: there is no room for one more group, so it will not be reported. */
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

  /** Whether the write that was added last is due. `due` looks at all groups, which is too slow for each write of a client in a loop. */
  isLatestDue(now: MonotonicMs): boolean {
    return this.#latest !== null && now >= this.#latest.dueAt;
  }

  /** Takes the reports that are due at `now`. */
  due(now: MonotonicMs): readonly GroupedViolationReport[] {
    const reports: GroupedViolationReport[] = [];
    for (const [key, group] of this.#groups) {
      if (group.unreported === null) {
        if (now - group.seenAt >= forgetMs) this.#forget(key, group);
      } else if (now >= group.dueAt) {
        if (!this.#reports.take(now)) break;
        reports.push({ group: group.number, record: group.unreported });
        group.unreported = null;
        // The writes of an overflow group differ, so each report uses a new first record.
        if (key === group.writer) group.first = null;
        group.dueAt = now + group.intervalMs;
        group.intervalMs = Math.min(intervalMaxMs, group.intervalMs * 2);
      }
    }
    return reports;
  }

  /** Everything that was not reported yet, for the end of the process. */
  flush(): readonly GroupedViolationReport[] {
    const reports: GroupedViolationReport[] = [];
    for (const group of this.#groups.values()) {
      if (group.unreported !== null) reports.push({ group: group.number, record: group.unreported });
      group.unreported = null;
    }
    return reports;
  }

  /** If there is no room, evicts the least recently seen group that has no pending report. Dry runs also give way to real writes. */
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

/** Who wrote to which lock, and what they tried. The time, the review and what was left of the lease differ with every attempt. */
function keysOf(record: RejectionRecord): Record<'writer' | 'attempt', string> {
  const { lockKind, namespace, name, requester, podUid } = record;
  // An overflow group has one outcome, or a write that passed would be reported as rejected, and a real write as a dry run.
  const outcome = [record.enforcement, record.dryRun];
  const writer = JSON.stringify([lockKind, namespace, name, requester, podUid, outcome]);
  const write = [record.lockUid, record.operation, record.holder, record.wouldBeHolder];
  const verdict = [record.transition, record.rule, record.reason, record.policy];
  return { writer, attempt: writer + JSON.stringify([write, verdict]) };
}
