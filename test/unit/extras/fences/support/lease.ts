/** Leases as an API server stores them, with stamps. */
import type { JsonObject } from '../../../../../src/general/json.ts';

export const microTimeOf = (ms: number): string => new Date(ms).toISOString().replace('Z', '000Z');

/** A lease of an hour in `team`. With `appointer`, that manager has written the holder, and another one renews. */
export function leaseOf(name: string, holder: string, renewedMs: number, appointer?: string): JsonObject {
  const time = new Date(renewedMs).toISOString().replace(/\.\d+/, '');
  const entry = (manager: string, ...fields: string[]): JsonObject => ({
    manager,
    operation: 'Update',
    time,
    fieldsV1: { 'f:spec': Object.fromEntries(fields.map((field) => [`f:${field}`, {}])) },
  });
  const managedFields =
    appointer === undefined
      ? [entry('operator', 'holderIdentity', 'renewTime')]
      : [entry(appointer, 'holderIdentity'), entry('operator', 'renewTime')];
  return {
    metadata: { namespace: 'team', name, uid: name, resourceVersion: '5', managedFields },
    spec: { holderIdentity: holder, leaseDurationSeconds: 3_600, renewTime: microTimeOf(renewedMs) },
  };
}
