import { expect, it } from 'vitest';
import * as writes from '../../../../src/core/memory/admitted.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { heldByA } from '../../../support/locks.ts';
import { version, renewed, watched, after } from './steps.ts';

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

it('a flood of takeovers does not push out a deletion', () => {
  const flood = Array.from({ length: 50 }, () => ({ ...creation(held.uid), replaces: 10 }));
  expect([deletion, ...flood].reduce(writes.withAdmittedWrite, writes.noAdmittedWrites)).toContain(deletion);
});

it('a write whose object or version is unknown is forgotten with the next stored state', () => {
  const unplaced = [creation(''), { ...creation(held.uid), replaces: null }];
  expect(writes.stillPending(unplaced, { ...held, version: 0 }, at)).toEqual([]);
});

it('a write can have led to a state only if it replaced a version since the last one that was seen', () => {
  const previous = after([watched(held)]).stored;
  const claims = [9, 10, 11, 12].map((replaces) => ({ ...creation(held.uid), replaces }));
  expect(writes.admittedClaims(claims, previous, { ...held, version: 12 })).toEqual(claims.slice(1, 3));
  expect(writes.admittedClaims(claims, previous, { ...held, version: null })).toEqual(claims);
});

it('a forced release is recognised only by a write of the same content to the same object', () => {
  const free = version(11, { holder: null });
  const freeWrite = { kind: 'free', uid: free.uid, replaces: 10, traces: writes.tracesOf(free), at } as const;
  const states = [free, version(11, { holder: null, transitions: 1 }), { ...free, uid: 'new' }];
  expect(states.map((state) => writes.isFreedByForce([freeWrite], null, state))).toEqual([
    true,
    false,
    false,
  ]);
});

it('states without a version are the same if they have the same object and renewal', () => {
  const unversioned = { ...version(10), version: null };
  expect(writes.isSameLockVersion(unversioned, version(10))).toBe(true);
  expect(writes.isSameLockVersion(version(10), unversioned)).toBe(true);
  expect(writes.isSameLockVersion(unversioned, version(10, {}, 'new'))).toBe(false);
  expect(writes.isSameLockVersion(unversioned, renewed)).toBe(false);
});
