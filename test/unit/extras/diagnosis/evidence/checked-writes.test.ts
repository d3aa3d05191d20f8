import { expect, it } from 'vitest';
import { failuresFromRejection } from '../../../../../src/extras/diagnosis/evidence/checked-writes.ts';
import { record } from '../../../../support/webhook/log-records.ts';

const leader = 'orders-7d4b9c6f5d-x2b4k';
const sibling = 'orders-7d4b9c6f5d-q8w2z';
const holder = `${leader}_0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e`;

it.each([
  ['the holder’s own write', 'StrippedTiming', leader, [true]],
  ['a write without a pod', 'StrippedTiming', null, [true]],
  ['the same write by another pod', 'StrippedTiming', sibling, []],
  ['a foreign shortening', 'ForeignRelease', null, []],
] as const)(
  'a rejection that keeps the holder is a failed renewal only if it may be the holder’s: %s',
  (_, reason, pod, isHolder) => {
    const facts = failuresFromRejection({ ...record(), holder, wouldBeHolder: holder, reason, pod });
    expect(facts.map((each) => each.isHolder)).toEqual(isHolder);
  },
);
