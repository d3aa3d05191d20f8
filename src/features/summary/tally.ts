/** A tally counts events over time, in a bounded number of buckets. The total stays exact, and older buckets become wider. Pure. */
import { tallyPeriodOf, type WriteTally, type TallyBucket } from './summary.ts';

/** LIMIT: these buckets take 400 bytes, and are enough to tell the last hour from the last day and the last week. */
const partsMax = 12;
/** LIMIT: old buckets are merged sooner than new ones, but all younger than this count as about equally new. */
const recentMs = 3_600_000;

export function mergeTallies(a: WriteTally, b: WriteTally): WriteTally {
  const parts: TallyBucket[] = [];
  for (const part of [...a, ...b].sort(([x], [y]) => x - y)) {
    const last = parts.at(-1);
    if (last !== undefined && part[0] <= last[1]) parts.splice(-1, 1, joinParts(last, part));
    else parts.push(part);
  }
  while (parts.length > partsMax) joinClosest(parts);
  return parts;
}

/** Merges the two neighbours that span the least time relative to their age, so that recent times stay precise. */
function joinClosest(parts: TallyBucket[]): void {
  const newestMs = tallyPeriodOf(parts).toMs;
  const pairs = parts.slice(1).map((next, index) => {
    const both = joinParts(parts[index] ?? next, next);
    return { index, both, blur: (both[1] - both[0]) / (newestMs - both[1] + recentMs) };
  });
  const { index, both } = pairs.reduce((best, pair) => (pair.blur < best.blur ? pair : best));
  parts.splice(index, 2, both);
}

function joinParts([fromMs, toMs, count]: TallyBucket, later: TallyBucket): TallyBucket {
  return [fromMs, Math.max(toMs, later[1]), count + later[2]];
}
