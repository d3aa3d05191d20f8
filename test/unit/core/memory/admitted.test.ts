import { expect, it } from 'vitest';
import * as writes from '../../../../src/core/memory/admitted.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { heldByA } from '../../../support/locks.ts';

const at = monotonicMs(0);
const held = { ...heldByA, version: 10 };
const deletion: writes.AdmittedWrite = { kind: 'ended', state: held, attribution: 'other', at };
const creation = (uid: string): writes.AdmittedWrite => ({
  kind: 'asserted',
  uid,
  replaces: 'nothing',
  holder: 'a',
  renewTime: null,
  pod: null,
  at,
});

it('a flood of creations pushes out neither a deletion nor a takeover', () => {
  const takeover = { ...creation(held.uid), replaces: 10 };
  const flood = Array.from({ length: 50 }, (_, index) => creation(`failed-${index}`));
  expect([deletion, takeover, ...flood].reduce(writes.withAdmittedWrite, writes.noAdmittedWrites)).toEqual([
    deletion,
    takeover,
    ...flood.slice(-8),
  ]);
});

it('a write is forgotten once its version is replaced, and a failed creation after three minutes', () => {
  const admitted = [deletion, creation('failed')];
  expect(writes.stillPending(admitted, held, monotonicMs(180_000))).toEqual(admitted);
  expect(writes.stillPending(admitted, { ...held, version: 11 }, at)).toEqual([creation('failed')]);
  expect(writes.stillPending(admitted, held, monotonicMs(180_001))).toBe(writes.noAdmittedWrites);
});
