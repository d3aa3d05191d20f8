/**
 * The operations that generate keys and sign certificates. They run on Node's thread pool, so tests with a virtual clock wrap this
 * interface to learn when they finish.
 */
import { carryOutRotationStep } from './carry-out.ts';
import { issueLeafWithIntermediates } from './leaf.ts';

export interface CertificateIssuer {
  readonly carryOut: typeof carryOutRotationStep;
  readonly newLeaf: typeof issueLeafWithIntermediates;
}

export const webCryptoIssuer: CertificateIssuer = {
  carryOut: carryOutRotationStep,
  newLeaf: issueLeafWithIntermediates,
};
