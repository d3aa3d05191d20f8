/** Everything that generates keys. It runs on Node's thread pool, so a simulation has to know when it ends. */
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
