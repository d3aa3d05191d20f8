/**
 * Tests whether the stand-in works: the admission policies that reject early takeovers while lockwarden's heartbeat Lease is not renewed.
 * Its objects do not show that. On an API server whose cache of Leases has stopped updating (a frozen view), it either does nothing or
 * rejects in the webhook's place, and the leader needs some time to notice (docs/development/decisions/0012-stand-in.md#a-frozen-view).
 */
import { isAdmissionPolicy } from '../../webhook/registration/admission-paths.ts';
import type { AdmissionPolicy } from '../../kube-client/objects.ts';
import { isQuoteStale } from '../../webhook/registration/stale-view.ts';
import { theftEntryOf } from '../../webhook/registration/webhook-configuration.ts';
import {
  answersHeartbeatQuestion,
  readFrozenViews,
  skipsFrozenViews,
  type SeenHeartbeat,
} from '../../webhook/heartbeat/frozen-view.ts';
import { isHeartbeatLive } from '../../webhook/heartbeat/heartbeat-record.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import { fetchSeenHeartbeats } from '../../webhook/canary/probe-connection.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { ageMsOf } from '../../inspect/cluster/snapshot/write-age.ts';
import { foundOrNull } from '../../inspect/cluster/snapshot/object-read.ts';
import type { HealthObjects } from '../../inspect/cluster/snapshot/own-objects.ts';

type Objects = Pick<HealthObjects, 'configuration' | 'standIn' | 'heartbeat' | 'nowMs'>;

/**
 * LIMIT: how long after the webhook configuration was written the stand-in is awaited. The leader writes it right afterwards, but a busy
 * API server takes seconds for that. The short wait is for installations that may want no stand-in, as under audit-only.
 */
const writtenWithinMs = { wanted: 30_000, perhaps: 2_000 };
/**
 * LIMIT: for this long after the stand-in was written, API servers may still be loading it. They load admission policies once a second, a
 * busy one needs further seconds to compile them, and managedFields timestamps have whole seconds.
 */
const loadedWithinMs = 5_000;
/**
 * LIMIT: once the stand-in has existed for this long, the leader has had time to report a frozen view. It does so after the stand-in has
 * not reacted to its test requests for 15 seconds.
 */
const noticedWithinMs = 30_000;
/** LIMIT: a load balancer may hide an API server from so few connections, but the leader tests each server anyway. */
const connections = 4;

/**
 * Asks with dry runs which renewal of the heartbeat the stand-in sees. Empty unless the command's earlier theft of the canary has reached
 * the webhook; not every user may send such dry runs.
 */
export function readSeenHeartbeats(
  { client, clock }: ReadScope,
  { canary, namespace }: HealthObjects,
): Promise<readonly SeenHeartbeat[]> {
  const addresses = Array.from({ length: connections }, () => null);
  const { signal } = new AbortController();
  return canary === 'proven'
    ? fetchSeenHeartbeats(client, addresses, { clock, namespace, signal })
    : Promise.resolve([]);
}

/**
 * Whether it is unconfirmed that the stand-in sees the current heartbeat. If no API server has answered, it is trusted once the leader has
 * had time to test it. A printed stand-in that cannot be tested is trusted too.
 *
 * @param answers the renewal that each API server saw, when asked after `objects` were read
 */
export function isStandInUnverified(answers: readonly SeenHeartbeat[], objects: Objects): boolean {
  if (answeringPolicyIn(objects) === null) return false;
  return answers.length === 0 ? isTooNewToTrust(objects) : !answers.every((seen) => isCurrent(seen, objects));
}

/** Tests the stand-in, and says what to wait for. Null if there is nothing to wait for. */
export async function readStandInWait(scope: ReadScope, objects: HealthObjects): Promise<string | null> {
  const answers = await readSeenHeartbeats(scope, objects);
  const awaited = (answers.length === 0 ? [undefined] : answers).map((seen) => standInWaitOf(seen, objects));
  return awaited.find((each) => each !== null) ?? null;
}

/**
 * Says what to wait for, given one API server's answer. Null if there is nothing to wait for.
 * @param seen the renewal that one API server's stand-in saw, asked after `objects` were read; undefined if no server answered
 */
export function standInWaitOf(seen: SeenHeartbeat | undefined, objects: Objects): string | null {
  if (objects.heartbeat.kind === 'unread') return null;
  const policy = answeringPolicyIn(objects);
  const views = readFrozenViews(foundOrNull(objects.heartbeat));
  if (policy === null && mayBeSetUpSoon(objects)) return 'the leader to set up the stand-in';
  const isLoading = objects.standIn.some((each) => ageMsOf(foundOrNull(each), objects) < loadedWithinMs);
  const loading = 'the API server to load the stand-in';
  const mayStillBeFrozen = policy !== null && views.length === 0 && isTooNewToTrust(objects);
  const awaitedProof = mayStillBeFrozen ? 'proof that the stand-in sees the heartbeat (at most 30s)' : null;
  if (seen === undefined) return awaitedProof;
  // The API server's cache has no heartbeat.
  if (seen === null) return policy !== null && isLoading ? loading : awaitedProof;
  if (!isOutdated(seen, objects)) return isCurrent(seen, objects) ? null : awaitedProof;
  if (views.includes(seen) && skipsFrozenViews(policy, views)) return isLoading ? loading : null;
  return 'the stand-in to leave thefts to the webhook (an API server sees an outdated heartbeat)';
}

/**
 * Whether the webhook configuration is so new that the leader may still set up the stand-in. A leader that has registered the webhook for
 * provable thefts wants a stand-in too, and fills in the objects that exist.
 */
function mayBeSetUpSoon(objects: Objects): boolean {
  const configuration = foundOrNull(objects.configuration);
  const isWanted =
    theftEntryOf(configuration) !== undefined && objects.standIn.every(({ kind }) => kind === 'found');
  return ageMsOf(configuration, objects) < writtenWithinMs[isWanted ? 'wanted' : 'perhaps'];
}

function answeringPolicyIn({ standIn }: Objects): AdmissionPolicy | null {
  const found = standIn.map(foundOrNull).filter((each) => each !== null);
  return found.filter(isAdmissionPolicy).find(answersHeartbeatQuestion) ?? null;
}

function isOutdated(seen: string, objects: Objects): boolean {
  const heartbeat = foundOrNull(objects.heartbeat);
  return heartbeat === null || isQuoteStale(seen, heartbeat.spec?.renewTime ?? '');
}

/**
 * Whether an API server's stand-in sees the current heartbeat. The heartbeat must be unexpired, because a frozen view cannot be told from a
 * current one while nobody renews it.
 */
function isCurrent(seen: SeenHeartbeat, objects: Objects): boolean {
  const record = leaseRecordFromSpec(foundOrNull(objects.heartbeat)?.spec);
  return seen !== null && !isOutdated(seen, objects) && isHeartbeatLive(record, objects.nowMs);
}

/**
 * Whether the stand-in is too new for the leader to have noticed a frozen view. Both admission policies must be new, because a change of
 * lock policies rewrites one. The bindings may be as old as the manifests.
 */
function isTooNewToTrust(objects: Objects): boolean {
  return objects.standIn
    .map(foundOrNull)
    .every((each) => (each !== null && !isAdmissionPolicy(each)) || ageMsOf(each, objects) < noticedWithinMs);
}
