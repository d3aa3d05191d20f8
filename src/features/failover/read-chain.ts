/**
 * Measures for how long a lock whose renewal is late has certainly not been renewed. Pure.
 *
 * A missing watch event alone means nothing: the replica may have been paused, the watch may lag, or etcd may have stalled, so that the
 * renewal hangs. So the lock is read from etcd again and again, and time counts only within an unbroken series of prompt answers that show
 * no renewal. Reads can succeed while writes hang, so time counts only from when another Lease was written.
 */

/** An unbroken series of reads of a lock that showed no renewal. Times are on the monotonic clock. */
export interface ConsecutiveReadsWithoutRenewal {
  /** When the first read of the series was answered. */
  readonly from: number;
  /**
   * When the watch showed a write to another Lease after the first read, which proves that etcd accepts writes. The time without a renewal
   * counts from here; null until then.
   */
  readonly countsFrom: number | null;
  /** When the latest read of the lock was sent. The lock had not been renewed by then. */
  readonly until: number;
}

/** One read of a lock from etcd that showed no new renewal. Times are on the monotonic clock. */
interface LockReadWithoutRenewal {
  readonly sentAt: number;
  readonly answeredAt: number;
  /** When the watch last showed a write to any Lease, which proves that etcd accepted writes at that time. */
  readonly otherWriteAt: number;
}

/**
 * LIMIT: the pause between two reads of a lock whose renewal is late. This costs the API server a few requests a second: only a few locks
 * are read at a time, because more late ones count as an outage (`lateLocksToSuspectOutageMin`).
 */
export const lateLockReadIntervalMs = 400;
/**
 * LIMIT: if two reads of a lock are further apart than this, the proven time without a renewal starts again at zero. A shorter pause or
 * stall cannot hide a whole missed renewal.
 */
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

/** For how long, at `now`, repeated reads have proven that the lock was not renewed; 0 if the reads were interrupted. */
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
