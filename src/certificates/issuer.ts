/** Everything that generates keys. It runs on Node's thread pool, so a simulation has to know when it ends. */
import { carryOut } from './carry-out.ts';
import { newLeaf } from './leaf.ts';

export interface Issuer {
  readonly carryOut: typeof carryOut;
  readonly newLeaf: typeof newLeaf;
}

export const webCryptoIssuer: Issuer = { carryOut, newLeaf };
