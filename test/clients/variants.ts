/** Each election library, with each kind of lock that it supports. */
import type { Client } from './programs.ts';

/** The keys are client-go's names. */
export const resourcesOf = {
  leases: ['leases'],
  configmaps: ['configmaps'],
  endpoints: ['endpoints'],
  configmapsleases: ['leases', 'configmaps'],
  endpointsleases: ['leases', 'endpoints'],
} as const;
export type LockType = keyof typeof resourcesOf;

export const variants: [Client, LockType][] = [
  ['client-go', 'leases'],
  ['fabric8', 'leases'],
  ['official Java', 'leases'],
  ['Java as Spring', 'configmaps'],
  ['Python', 'leases'],
  ['old client-go', 'configmaps'],
  ['fabric8', 'configmaps'],
  ['official Java', 'configmaps'],
  ['Python', 'configmaps'],
  ['old client-go', 'endpoints'],
  ['official Java', 'endpoints'],
  ['old client-go', 'configmapsleases'],
  ['old client-go', 'endpointsleases'],
];
