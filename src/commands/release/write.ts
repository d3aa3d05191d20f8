/** Makes the writes of `lockwarden release`: the lock without a holder, and an Event. */
import type { KubeConfig } from '@kubernetes/client-node';
import { createKubeClient, type KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { EventContent } from '../../kube-client/event.ts';
import { lockLocation, type LockObject } from '../../kube-client/lock-resources.ts';
import type { AuthenticatedUser } from '../../kube-client/own-user.ts';
import { sendObjectRequest, type ObjectResponse } from '../../kube-client/requests.ts';
import { accountOf, releasersGroup } from '../../core/holder/identity.ts';
import type { LockRef } from '../../core/lock.ts';
import { releaseFieldManager, releaseReasonAnnotation } from '../../core/locks/write.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import { mergePatch } from '../../core/locks/merge-patch.ts';
import { placeholderFor, releasePatch } from '../../core/locks/release.ts';
import { printable } from '../../text/print/text.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { createEvent } from '../../kube-client/event-recorder.ts';

export interface ReleaseRequest {
  readonly scope: ReadScope;
  readonly config: KubeConfig;
  readonly lock: LockRef;
  readonly user: AuthenticatedUser;
  readonly reason: string;
  readonly force: boolean;
  /** The only holder whose lock may be released. Null for any. */
  readonly holder: string | null;
  readonly dryRun: boolean;
}

/** The version that the command has checked and is about to overwrite. `atMs` is the API server's time. */
export interface LockToRelease {
  /** Null if the lock was deleted. */
  readonly object: LockObject | null;
  /** The present holder, or the last one. Null if it is not known. */
  readonly holder: string | null;
  /** Whether the record is that of the official Java client. */
  readonly isOfJava: boolean;
  readonly atMs: number;
}

/** LIMIT: Kubernetes allows 1,024 bytes in the note of an Event. */
const noteMax = 1_000;

/**
 * Writes the lock without a holder. With `--force`, impersonates the same user plus the group that may release any lock. If RBAC denies
 * that, it retries as the plain user, which is enough while lockwarden is down or knows nothing about the holder.
 *
 * @throws KubeError, of the kind `conflict` or `already-exists` if somebody has written the lock since it was read
 */
export async function writeReleasedLock(
  release: ReleaseRequest,
  shown: LockToRelease,
): Promise<ObjectResponse<LockObject>> {
  const { scope, config, lock, user, force, dryRun } = release;
  const query = { fieldManager: releaseFieldManager, ...(dryRun && { dryRun: 'All' }) };
  const method = shown.object === null ? 'POST' : 'PUT';
  const body = released(release, shown);
  const writeWith = (client: KubeClient) =>
    sendObjectRequest(client, lockLocation(lock), { method, query, body });
  if (!force) return writeWith(scope.client);
  // The API server adds `system:authenticated` by itself, and few users may impersonate it.
  const groups = [...user.groups.filter((group) => group !== 'system:authenticated'), releasersGroup];
  using releaser = createKubeClient(config, { impersonate: { user: user.name, groups } });
  try {
    return await writeWith(releaser);
  } catch (error) {
    if (!(error instanceof KubeError) || error.missing?.verb !== 'impersonate') throw error;
    return await writeWith(scope.client);
  }
}

/**
 * The lock's object without a holder, and with the reason as an annotation. It keeps the resourceVersion, so a concurrent write causes a
 * conflict.
 */
function released({ lock, reason }: ReleaseRequest, shown: LockToRelease): LockObject {
  const freed = mergePatch(shown.object ?? placeholderFor(lock), releasePatch({ ...shown, kind: lock.kind }));
  return mergePatch(freed, { metadata: { annotations: { [releaseReasonAnnotation]: reason } } });
}

/** Creates an Event that says who freed the lock, and why. @throws KubeError */
export async function recordReleaseEvent(
  release: ReleaseRequest,
  { object, holder, atMs }: LockToRelease,
): Promise<void> {
  const { scope, lock, user, reason } = release;
  const was = holder === null ? '' : ` (it was held by ${holder})`;
  const event: EventContent = {
    regarding: { apiVersion: apiVersionOf(lock.kind), ...lock, uid: object?.metadata?.uid ?? '' },
    type: 'Normal',
    reason: 'LockReleased',
    action: 'Release',
    note: printable(`${accountOf(user.name)} freed it by hand: ${reason}${was}`, noteMax),
  };
  await createEvent(scope.client, event, atMs, releaseFieldManager);
}
