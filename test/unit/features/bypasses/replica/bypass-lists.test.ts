import { expect, test } from 'vitest';
import { BypassLists, bypassIntervalMs } from '../../../../../src/features/bypasses/replica/bypass-lists.ts';

const atMs = 1_800_000_000_000;
const bypass = { lock: 'lease/shop/orders', change: 'takeover', holder: 'a', newHolder: 'b', atMs } as const;

/** The reports of one replica about a write, after the other has allowed `keys` and has then died. */
function reportsAfter(keys: readonly string[], isTheft: boolean) {
  const own = new BypassLists('own');
  const other = new BypassLists('other');
  for (const key of keys) other.allowed(key, atMs, true);
  const entries = new Map([['other', other.entry(atMs, 0)!]]);
  own.stored({
    id: 'u@2',
    key: 'write',
    uid: 'u',
    bypass,
    seenAt: 0,
    isTheft,
    replicasAsked: () => ['own', 'other'],
  });
  return Array.from({ length: 10 }).flatMap((_, round) => {
    own.entry(atMs + round * bypassIntervalMs, round * bypassIntervalMs);
    return own.compare(entries).map((each) => each.bypass);
  });
}

const flood = Array.from({ length: 300 }, (_, index) => `handover ${index}`);

test('a flood of handovers at a replica that dies does not hide a theft', () => {
  expect(reportsAfter(flood, true)).toEqual([{ ...bypass, unconfirmedBy: 'other' }]);
});

test('a handover that such a flood has pushed out of the list raises no alarm', () => {
  expect(reportsAfter(['write', ...flood], false)).toEqual([]);
});

test('a takeover that the dead replica has listed as allowed raises no alarm', () => {
  expect(reportsAfter([...flood, 'write'], true)).toEqual([]);
});
