import { expect, test } from 'vitest';
import { classifyRequestError } from '../../../../src/features/diagnosis/failure.ts';

test.each([
  ['"not-expired.leases.lockwarden.dev"', null],
  [String.raw`\"not-expired.leases.lockwarden.dev\"`, null],
  ['"fail.leases.lockwarden.dev"', 'admission'],
])('a failed call of %s is the fault %s', (name, kind) => {
  const message = `Internal error occurred: failed calling webhook ${name}: dial tcp 10.0.0.1:443: connect: connection refused`;
  expect(classifyRequestError(message, 500)).toBe(kind);
});
