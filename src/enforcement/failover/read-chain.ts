/**
 * Measures for how long a late lock has certainly not been renewed. Pure.
 *
 * A missing watch event alone means nothing: the replica may have been paused, the watch may lag, or etcd may have stalled, so that the
 * renewal hangs. So the lock is read from etcd again and again, and time counts only within an unbroken chain of prompt answers that show
 * no renewal. Reads can succeed while writes hang, so it counts only from when another Lease was written.
 */

/** An unbroken series of reads of a lock that showed no renewal. Times are on the monotonic clock. */
export interface ConsecutiveReadsWithoutRenewal {
  /** When the first read was answered. */
  readonly from: number;
  /** When the watch showed a write to another Lease after the first read. Null: not yet. */
  readonly countsFrom: number | null;
  /** When the latest read was sent. The lock had not been renewed by then. */
  readonly until: number;
}

/** A read that showed no renewal. */
export interface LockReadWithoutRenewal {
  readonly sentAt: number;
  readonly answeredAt: number;
  /** When the watch last showed a write to any Lease. */
  readonly otherWriteAt: number;
}

/** LIMIT: only a few locks are read at a time (`silentTogetherMin`), so this costs the API server a few requests a second. */
export const lateLockReadIntervalMs = 400;
/** LIMIT: a pause or stall of more than about a second breaks the chain. A shorter one cannot hide a whole missed renewal. */
const breakMs = 1_500;

export function addReadWithoutRenewal(
  before: ConsecutiveReadsWithoutRenewal | null,
  { sentAt, answeredAt, otherWriteAt }: LockReadWithoutRenewal,
): ConsecutiveReadsWithoutRenewal {
  if (before === null || isBroken(before, answeredAt))
    return { from: answeredAt, countsFrom: null, until: sentAt };
  const countsFrom = before.countsFrom ?? (otherWriteAt >= before.from ? otherWriteAt : null);
  return { from: before.from, countsFrom, until: sentAt };
}

/** For how long the lock has certainly not been renewed at `now`. */
export function provenTimeWithoutRenewalMs(
  reads: ConsecutiveReadsWithoutRenewal | null,
  now: number,
): number {
  if (reads?.countsFrom == null || isBroken(reads, now)) return 0;
  return Math.max(0, reads.until - reads.countsFrom);
}

function isBroken({ until }: ConsecutiveReadsWithoutRenewal, now: number): boolean {
  return now - until > breakMs;
}
