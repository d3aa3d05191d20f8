/** The end of an outage of the control plane: every lease has expired, and all locks change hands at once. */
import { setTimeout as sleep } from 'node:timers/promises';

import { median, quantile } from '../statistics.ts';
import type { Feed } from './feed.ts';
import type { Lease } from './leases.ts';
import { startSender } from './sender.ts';

export const stormLocks = 1_000;
export const stormLeaseSeconds = 5;
const stormMs = 2_000;
/** Every fifth lock has a second candidate, which takes it this soon after the first. */
const [thiefEvery, thiefAfterMs] = [5, 100];
/** After this time the API server stores the write unchecked. */
const timeoutMs = 2_000;

export interface Storm {
  readonly takeovers: number;
  readonly takeoversRejected: number;
  readonly thefts: number;
  readonly theftsPassed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Lets the leases expire, and then takes them over. */
export async function storm(feed: Feed, url: string): Promise<Storm> {
  using sender = await startSender(url);
  await sleep(1_000 * (stormLeaseSeconds + 2));
  const took: number[] = [];
  const take = async (before: Lease): Promise<Lease | null> => {
    const { after, isAllowed, tookMs } = await sender.takeOver(before);
    took.push(tookMs);
    if (!isAllowed && tookMs < timeoutMs) return null;
    feed.store([after]);
    return after;
  };
  const counts = { takeovers: stormLocks, takeoversRejected: 0, thefts: 0, theftsPassed: 0 };
  const turns = feed.leases.map(async (lease) => {
    await sleep((stormMs * lease.index) / stormLocks);
    const held = await take(lease);
    if (held === null) counts.takeoversRejected += 1;
    if (held === null || lease.index % thiefEvery !== 0) return;
    await sleep(thiefAfterMs);
    counts.thefts += 1;
    if ((await take(feed.leases[lease.index] ?? held)) !== null) counts.theftsPassed += 1;
  });
  await Promise.all(turns);
  return { ...counts, p50Ms: median(took), p99Ms: quantile(took, 0.99), maxMs: Math.max(...took) };
}
