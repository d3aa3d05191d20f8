/**
 * Pure functions for event counts over time, stored in a bounded number of time buckets. The total stays exact, and the buckets for older
 * events become wider.
 */
import { periodOfWriteCounts, type WriteCountsOverTime, type WriteCountInPeriod } from './summary.ts';

/**
 * LIMIT: a count of writes is split into at most this many time buckets. They take 400 bytes, and are enough to tell the last hour from the
 * last day and the last week.
 */
const partsMax = 12;
/** LIMIT: old time buckets are merged sooner than new ones, but all buckets younger than this count as about equally new. */
const recentMs = 3_600_000;

export function mergeTimeBucketedCounts(a: WriteCountsOverTime, b: WriteCountsOverTime): WriteCountsOverTime {
  const parts: WriteCountInPeriod[] = [];
  for (const part of [...a, ...b].sort(([x], [y]) => x - y)) {
    const last = parts.at(-1);
    if (last !== undefined && part[0] <= last[1]) parts.splice(-1, 1, joinParts(last, part));
    else parts.push(part);
  }
  while (parts.length > partsMax) joinClosest(parts);
  return parts;
}

/** Merges the two adjacent time buckets that span the least time relative to their age, so that recent times stay precise. */
function joinClosest(parts: WriteCountInPeriod[]): void {
  const newestMs = periodOfWriteCounts(parts).toMs;
  const pairs = parts.slice(1).map((next, index) => {
    const both = joinParts(parts[index] ?? next, next);
    return { index, both, blur: (both[1] - both[0]) / (newestMs - both[1] + recentMs) };
  });
  const { index, both } = pairs.reduce((best, pair) => (pair.blur < best.blur ? pair : best));
  parts.splice(index, 2, both);
}

function joinParts([fromMs, toMs, count]: WriteCountInPeriod, later: WriteCountInPeriod): WriteCountInPeriod {
  return [fromMs, Math.max(toMs, later[1]), count + later[2]];
}
