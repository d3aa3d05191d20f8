import { expect, it } from 'vitest';
import {
  unstampedRenewalSince,
  withLandmark,
  type Landmarks,
  type Sighting,
} from '../../../../src/core/memory/unstamped.ts';
import { monotonicMs, serverMs } from '../../../../src/core/time/time.ts';
import { heldByA, record, stored, t0 } from '../../../support/locks.ts';

const landmark = (version: number, ms: number) => ({ version, stampedAt: serverMs(t0 + ms) });
const landmarks = [landmark(5, -4_000), landmark(9, -2_000), landmark(11, 0)];
const seenAt = monotonicMs(100_000);

/** The greatest age of a renewal with the version 10, which a replica sees at `t0`. */
function ageOf(aheadMs: number | null, more: Partial<Sighting> = {}): number {
  const renewed = aheadMs === null ? null : t0 + aheadMs;
  const state = { ...stored(record({ renewed }), t0, null), version: 10 };
  const serverNow = { min: t0 - 500, max: t0 };
  return seenAt - unstampedRenewalSince({ state, source: 'watch', at: seenAt, serverNow, ...more });
}

it.each<[string, number, number | null, Partial<Sighting>]>([
  ['its renew time', 300, -300, { landmarks }],
  ['its arrival if the clock is ahead', 0, 30_000, {}],
  ['the last earlier write to any lock if the clock is behind', 2_000, -60_000, { landmarks }],
  ['that write if it has no time', 2_000, null, { landmarks }],
  ['its renew time in a list, whatever was written before', 60_000, -60_000, { landmarks, source: 'list' }],
  ['the list if the clock is less than a second ahead', 0, 900, { source: 'list' }],
  ['nothing in a list if the clock is further ahead', Infinity, 1_100, { source: 'list' }],
  ['nothing if the API server’s time is unknown', Infinity, 0, { serverNow: null }],
  ['nothing here if it has a stamp', Infinity, 0, { state: heldByA }],
])('a renewal is dated by %s', (_, ageMs, aheadMs, more) => expect(ageOf(aheadMs, more)).toBe(ageMs));

it('keeps the first stamped renewal of each of the last four seconds', () => {
  const renewals = [1, 2, 3, 4, 5].flatMap((second) => [
    landmark(10 * second, 1_000 * second),
    landmark(10 * second + 1, 1_000 * second),
    { version: 10 * second + 2, stampedAt: null },
  ]);
  const kept = renewals.reduce<Landmarks>(withLandmark, []);
  expect(kept.map(({ version }) => version)).toEqual([20, 30, 40, 50]);
});
