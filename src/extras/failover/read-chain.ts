/**
 * Measures for how long a late holder has certainly not renewed. Times are on the monotonic clock. Pure.
 *
 * A missing watch event alone means nothing: the replica may have been paused, the watch may lag, or etcd may have stalled, so that the
 * renewal hangs. So the lock is read consistently again and again, and time counts only within a *chain*: an unbroken series of prompt answers
 * that show no renewal. Reads can succeed while writes hang, so time counts only from when another Lease was written.
 */

export interface ReadChain {
  /** When the first read was answered. */
  readonly from: number;
  /** When the watch showed a write to another Lease after the first read; null until then. */
  readonly countsFrom: number | null;
  /** When the latest read was sent. The lock had not been renewed by then. */
  readonly until: number;
}

interface ChainRead {
  readonly sentAt: number;
  readonly answeredAt: number;
  /** When the watch last showed a write to any Lease. */
  readonly otherWriteAt: number;
}

/**
 * The pause between two reads.
 * LIMIT: costs the API server a few requests a second. Only a few locks are read at a time, because more late ones count as an outage
 * (`outageLocksMin`).
 */
export const chainIntervalMs = 400;
/** LIMIT: reads that are further apart break the chain. A shorter pause or stall cannot hide a whole missed renewal. */
const breakMs = 1_500;

/** Adds a read that showed no renewal to the chain, or begins a new chain if that is broken. */
export function extendReadChain(
  before: ReadChain | null,
  { sentAt, answeredAt, otherWriteAt }: ChainRead,
): ReadChain {
  if (before === null || isBroken(before, answeredAt))
    return { from: answeredAt, countsFrom: null, until: sentAt };
  const countsFrom = before.countsFrom ?? (otherWriteAt >= before.from ? otherWriteAt : null);
  return { from: before.from, countsFrom, until: sentAt };
}

/** For how long the holder has certainly not renewed. 0 if the chain is broken. */
export function provenSilenceMs(reads: ReadChain | null, now: number): number {
  if (reads?.countsFrom == null || isBroken(reads, now)) return 0;
  return Math.max(0, reads.until - reads.countsFrom);
}

function isBroken({ until }: ReadChain, now: number): boolean {
  return now - until > breakMs;
}
