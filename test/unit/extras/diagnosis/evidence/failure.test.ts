import { expect, test } from 'vitest';
import type { DiagnosisFactOfKind } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import {
  classifyRequestError,
  isDenial,
  isSecondPodRejection,
} from '../../../../../src/extras/diagnosis/evidence/failure.ts';

test.each([
  ['"not-expired.leases.lockwarden.dev"', null],
  [String.raw`\"not-expired.leases.lockwarden.dev\"`, null],
  ['"fail.leases.lockwarden.dev"', 'admission'],
])('a failed call of %s is the fault %s', (name, kind) => {
  const message = `Internal error occurred: failed calling webhook ${name}: dial tcp 10.0.0.1:443: connect: connection refused`;
  expect(classifyRequestError(message, 500)).toBe(kind);
});

test.each([
  [{ message: 'denied the request', reason: 'DuplicateIdentity' }, true],
  [{ message: 'denied the request; [lockwarden P5 DuplicateIdentity, p]' }, true],
  [{ message: 'its holder is "[lockwarden P5 DuplicateIdentity"', reason: 'HolderMismatch' }, false],
  [{ message: 'denied the request; [lockwarden P5 CouldNotJudge, p]' }, false],
])('whether %j is the rejection of a second pod: %s', (failure, expected) =>
  expect(isSecondPodRejection(failure as DiagnosisFactOfKind<'failed'>)).toBe(expected),
);

test.each([
  [{ message: 'in any words', reason: 'HolderMismatch' }, true],
  [{ message: 'admission webhook "a.example.com" denied the request: no' }, true],
  [{ message: "ValidatingAdmissionPolicy 'a' with binding 'b' denied request: no" }, true],
  [{ message: 'failed calling webhook "denied-images.example.com": context deadline exceeded' }, false],
  [{ message: 'failed calling webhook "a.example.com": connect: permission denied' }, false],
])('whether %j is a denial: %s', (failure, expected) =>
  expect(isDenial(failure as DiagnosisFactOfKind<'failed'>)).toBe(expected),
);
