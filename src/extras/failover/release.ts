/** The write that releases a Lease for a holder that has died. */
import type { LockRef, LockState } from '../../core/lock.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { lockLocation } from '../../kube-client/lock-resources.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { patch } from '../../kube-client/requests.ts';
import type { ResourceVersion } from '../../core/memory/resource-version.ts';
import { releasePatch } from '../../core/locks/release.ts';
import { isOfJavaClient } from '../../core/names/java-client.ts';

type VersionedState = LockState & { readonly version: ResourceVersion };

/**
 * Releases the Lease, provided that it is still at the version of `state`.
 * @throws KubeError; `conflict` if the Lease has changed since `state`
 */
export async function releaseLease(
  client: KubeClient,
  lock: LockRef,
  state: VersionedState,
  atMs: number,
): Promise<void> {
  await patch(client, lockLocation(lock), leaseReleasePatch(state, atMs), {
    query: { fieldManager: 'lockwarden' },
    // After a 429, the holder's renewals may be throttled too, so the release must be decided anew.
    retriesThrottled: false,
  });
}

/** The patch that releases a Lease, with its version as a precondition. `atMs` is the API server's time. */
export function leaseReleasePatch(state: VersionedState, atMs: number): Lease {
  return {
    metadata: { resourceVersion: String(state.version) },
    ...releasePatch({ kind: 'Lease', isOfJava: isOfJavaClient(state), atMs }),
  };
}
