/** The write that releases a Lease for a holder that has died. */
import type { LockRef } from '../../core/lock.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { lockLocation } from '../../kube-client/lock-resources.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { patch } from '../../kube-client/requests.ts';
import type { ResourceVersion } from '../../core/memory/resource-version.ts';
import { formatMicroTime } from '../../core/locks/recorded-time.ts';

/** @throws KubeError; `conflict` if the Lease has changed since `version` */
export async function releaseLease(
  client: KubeClient,
  lock: LockRef,
  version: ResourceVersion,
  atMs: number,
): Promise<void> {
  await patch(client, lockLocation(lock), leaseReleasePatch(version, atMs), {
    query: { fieldManager: 'lockwarden' },
    // After a 429, the holder's renewals may be throttled too, so the release must be decided anew.
    isRepeated: false,
  });
}

/**
 * Releases as client-go does, at the API server's time `atMs`. The holder is the empty string: with null, the .NET client considers the
 * Lease missing and never acquires it again.
 */
export function leaseReleasePatch(version: ResourceVersion, atMs: number): Lease {
  const now = formatMicroTime(atMs);
  return {
    metadata: { resourceVersion: String(version) },
    spec: { holderIdentity: '', leaseDurationSeconds: 1, acquireTime: now, renewTime: now },
  };
}
