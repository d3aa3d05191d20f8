/**
 * The X.509 library, which fails to load unless the polyfill for decorator metadata is loaded before it. The imports are dynamic, because
 * the bundler does not keep the order of static ones in a chunk that is loaded later.
 */
await import('reflect-metadata');

export const x509 = await import('@peculiar/x509');
export type { Extension, Name, PublicKey } from '@peculiar/x509';
