/**
 * The operations that generate keys and sign certificates. They run on Node's thread pool, so tests with a virtual clock wrap this
 * interface to learn when they finish.
 */
import type { carryOutStep } from './carry-out.ts';
import type { issueLeaf } from './leaf.ts';

export interface CertificateIssuer {
  readonly carryOut: typeof carryOutStep;
  readonly newLeaf: typeof issueLeaf;
}

/** Loads the X.509 library at its first call, because most replicas never issue a certificate. */
export const webCryptoIssuer: CertificateIssuer = {
  async carryOut(...given) {
    const library = await import('./carry-out.ts');
    return library.carryOutStep(...given);
  },
  async newLeaf(...given) {
    const library = await import('./leaf.ts');
    return library.issueLeaf(...given);
  },
};
