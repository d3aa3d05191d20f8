/**
 * The operations that generate keys and sign certificates. They run on Node's thread pool, so tests with a virtual clock wrap this
 * interface to learn when they finish.
 */
import { carryOutStep } from './carry-out.ts';
import { issueLeaf } from './leaf.ts';

export const webCryptoIssuer = { carryOut: carryOutStep, newLeaf: issueLeaf } as const;

export type CertificateIssuer = typeof webCryptoIssuer;
