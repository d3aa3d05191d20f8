import { expect, it } from 'vitest';
import { describedLock, describeLock, lockKinds } from '../../../src/core/lock.ts';

it.each(lockKinds)('the text form of a %s gives back its reference', (kind) => {
  const lock = { kind, namespace: 'lease', name: 'endpoints.example.com' };
  expect(describeLock(lock)).toBe(`${kind.toLowerCase()}/lease/endpoints.example.com`);
  expect(describedLock(describeLock(lock))).toEqual(lock);
});
