/** Reads which candidates lockwarden rejects: from the replicas' ConfigMap, and from Events, which a team may read too. */
import {
  lockedOutReason,
  lockoutEndedReason,
  lockoutInEvent,
  lockoutKey,
} from '../../../features/lockouts/lockout-event.ts';
import { currentLockouts, readLockouts, type Lockout } from '../../../features/lockouts/lockout.ts';
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import { get } from '../../../kube-client/requests.ts';
import { configMaps, coreEvents } from '../../../kube-client/resources.ts';
import { lockoutsConfigMapName } from '../../../webhook/replica/names.ts';
import { listServed, type ReadScope } from './read.ts';

/** The lockouts that go on, as the Events show them. @throws KubeError */
export async function readLockoutsInEvents(scope: ReadScope, nowMs: number): Promise<readonly Lockout[]> {
  const recent = await listLockouts(scope, lockedOutReason);
  if (currentLockouts(recent, nowMs).length === 0) return [];
  const ended = new Set((await listLockouts(scope, lockoutEndedReason)).map(lockoutKey));
  const open = recent.filter((each) => !ended.has(lockoutKey(each)));
  return currentLockouts(open, nowMs);
}

/**
 * The lockouts that either source has, also those that have ended. The ConfigMap has only the first few of many, and Events can be dropped.
 *
 * @throws KubeError if neither can be read
 */
export async function readRecentLockouts(scope: ReadScope, nowMs: number): Promise<readonly Lockout[]> {
  const [published, inEvents] = await Promise.all([
    resultOrKubeError(readPublished(scope, nowMs)),
    resultOrKubeError(listLockouts(scope, lockedOutReason)),
  ]);
  if (published instanceof KubeError && inEvents instanceof KubeError) throw inEvents;
  return [published, inEvents].flatMap((each) => (each instanceof KubeError ? [] : each));
}

/** The lockouts that go on, from the first source that the user may read. @throws KubeError */
export async function readCurrentLockouts(scope: ReadScope, nowMs: number): Promise<readonly Lockout[]> {
  const published = await resultOrKubeError(readPublished(scope, nowMs));
  return published instanceof KubeError ? readLockoutsInEvents(scope, nowMs) : published;
}

async function readPublished(
  { client, ownNamespace }: ReadScope,
  nowMs: number,
): Promise<readonly Lockout[]> {
  const place = { ...configMaps, namespace: ownNamespace, name: lockoutsConfigMapName };
  return readLockouts(await get(client, place), nowMs);
}

async function listLockouts({ client, namespace }: ReadScope, reason: string): Promise<readonly Lockout[]> {
  const events = await listServed(client, { ...coreEvents, namespace, fieldSelector: `reason=${reason}` });
  return events.filter((event) => event.reason === reason).flatMap((event) => lockoutInEvent(event) ?? []);
}
