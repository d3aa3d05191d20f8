import { expect, it } from 'vitest';
import {
  parseLockRef,
  describeLock,
  emptyLockRecord,
  hasAllElectionFields,
  lockKinds,
} from '../../../src/core/lock.ts';
import { serverMs } from '../../../src/core/time/time.ts';

it.each(lockKinds)('the text form of a %s gives back its reference', (kind) => {
  const lock = { kind, namespace: 'lease', name: 'endpoints.example.com' };
  expect(describeLock(lock)).toBe(`${kind.toLowerCase()}/lease/endpoints.example.com`);
  expect(parseLockRef(describeLock(lock))).toEqual(lock);
});

it('only a record with all five fields is an election', () => {
  const time = { raw: '1970-01-01T00:00:00Z', at: serverMs(0) };
  const full = { holder: 'a', leaseDurationMs: 15_000, renewTime: time, acquireTime: time, transitions: 0 };
  expect(hasAllElectionFields(full)).toBe(true);
  expect(hasAllElectionFields(null)).toBe(false);
  for (const field of Object.keys(emptyLockRecord))
    expect(hasAllElectionFields({ ...full, [field]: null })).toBe(false);
});
