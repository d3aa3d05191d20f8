/**
 * Whether the stand-in is known to work. Its objects do not show that: at an API server with a frozen view of Leases it either does nothing,
 * or rejects in the webhook's place, and the leader needs some time to notice (docs/decisions/0012-stand-in.md#a-frozen-view).
 */
import { isAdmissionPolicy } from '../../../enforcement/cel/admission-paths.ts';
import type { AdmissionPolicy, KubeObject } from '../../../api-server/objects.ts';
import { timestampToUnixMs } from '../../../api-server/unix-ms.ts';
import { isQuotedRenewTimeStale } from '../../../enforcement/cel/stale-view.ts';
import {
  answersCachedHeartbeatQuery,
  frozenLeaseViewsNotedIn,
  policySkipsFrozenLeaseViews,
  type CachedHeartbeatRenewTime,
} from '../../../enforcement/stand-in/frozen-view.ts';
import { isHeartbeatLive } from '../../../enforcement/stand-in/guard.ts';
import { leaseRecordFromSpec } from '../../../election/record.ts';
import { fetchHeartbeatsSeenByApiServers } from '../../../replica/probe/canary-path.ts';
import type { LockwardenHealthObjects } from '../cluster/guard-objects.ts';
import { foundObjectOrNull } from '../cluster/installation.ts';
import type { ClientAndNamespaces } from '../cluster/read.ts';

type Objects = Pick<LockwardenHealthObjects, 'configuration' | 'standIn' | 'heartbeat' | 'nowMs'>;

/** LIMIT: the leader writes the stand-in right after the webhook configuration. Stamps have whole seconds. */
const writtenWithinMs = 2_000;
/** LIMIT: API servers load admission policies once a second. Stamps have whole seconds. */
const loadedWithinMs = 3_000;
/** LIMIT: the leader notes a frozen view once an API server has been silent for 15 seconds. */
const noticedWithinMs = 30_000;
/** LIMIT: a load balancer may hide a server from so few connections. The leader asks each server. */
const connections = 4;

/** What API servers say about the heartbeat. Empty for a user who may make no dry run on the canary. */
export function readHeartbeatsSeenByStandIn(
  { client, clock }: ClientAndNamespaces,
  { canary, namespace }: LockwardenHealthObjects,
): Promise<readonly CachedHeartbeatRenewTime[]> {
  const addresses = Array.from({ length: connections }, () => null);
  const { signal } = new AbortController();
  return canary === 'proven'
    ? fetchHeartbeatsSeenByApiServers(client, addresses, { clock, namespace, signal })
    : Promise.resolve([]);
}

/**
 * Whether nothing shows yet that the stand-in sees the current heartbeat. Without an answer, the leader's check counts once it has had its
 * time. The stand-in of an earlier release cannot be asked, so it is not doubted.
 *
 * @param answers those of API servers that were asked after `objects` were read
 */
export function isStandInUnverified(answers: readonly CachedHeartbeatRenewTime[], objects: Objects): boolean {
  if (answeringPolicyIn(objects) === null) return false;
  return answers.length === 0 ? isNew(objects) : !answers.every((seen) => isCurrent(seen, objects));
}

/** What `status --wait` still waits for, or null. */
export async function readPendingStandInCondition(
  scope: ClientAndNamespaces,
  objects: LockwardenHealthObjects,
): Promise<string | null> {
  const answers = await readHeartbeatsSeenByStandIn(scope, objects);
  const awaited = (answers.length === 0 ? [undefined] : answers).map((seen) =>
    pendingStandInConditionFor(seen, objects),
  );
  return awaited.find((each) => each !== null) ?? null;
}

/** @param seen the answer of an API server that was asked after `objects` were read; undefined without one */
export function pendingStandInConditionFor(
  seen: CachedHeartbeatRenewTime | undefined,
  objects: Objects,
): string | null {
  if (objects.heartbeat.kind === 'unread') return null;
  const [policy, views] = [
    answeringPolicyIn(objects),
    frozenLeaseViewsNotedIn(foundObjectOrNull(objects.heartbeat)),
  ];
  const isLoading = objects.standIn.some(
    (each) => ageMsOf(foundObjectOrNull(each), objects) < loadedWithinMs,
  );
  const loading = 'the API server to load the stand-in';
  const mayLearn = policy !== null && views.length === 0 && isNew(objects);
  const proof = mayLearn ? 'proof that the stand-in sees the heartbeat (at most 30s)' : null;
  if (seen === undefined) return proof;
  if (seen === null) {
    if (policy !== null) return isLoading ? loading : proof;
    const mayFollow = ageMsOf(foundObjectOrNull(objects.configuration), objects) < writtenWithinMs;
    return mayFollow ? 'the leader to set up the stand-in' : null;
  }
  if (!isOutdated(seen, objects)) return isCurrent(seen, objects) ? null : proof;
  if (views.includes(seen) && policySkipsFrozenLeaseViews(policy, views)) return isLoading ? loading : null;
  return 'the stand-in to leave thefts to the webhook (an API server sees an outdated heartbeat)';
}

function answeringPolicyIn({ standIn }: Objects): AdmissionPolicy | null {
  const found = standIn.map(foundObjectOrNull).filter((each) => each !== null);
  return found.filter(isAdmissionPolicy).find(answersCachedHeartbeatQuery) ?? null;
}

function isOutdated(seen: string, objects: Objects): boolean {
  const heartbeat = foundObjectOrNull(objects.heartbeat);
  return heartbeat === null || isQuotedRenewTimeStale(seen, heartbeat.spec?.renewTime ?? '');
}

/** A frozen view looks like any other while the heartbeat stands still. */
function isCurrent(seen: CachedHeartbeatRenewTime, objects: Objects): boolean {
  const record = leaseRecordFromSpec(foundObjectOrNull(objects.heartbeat)?.spec);
  return seen !== null && !isOutdated(seen, objects) && isHeartbeatLive(record, objects.nowMs);
}

/** A lock policy changes only some of the objects, so the oldest one dates the installation. */
function isNew(objects: Objects): boolean {
  return objects.standIn.every((each) => ageMsOf(foundObjectOrNull(each), objects) < noticedWithinMs);
}

/** The time since an object's last write. A time in managedFields that lies in the future shows only that clocks differ. */
function ageMsOf(object: KubeObject | null, { nowMs }: Objects): number {
  const stamps = (object?.metadata?.managedFields ?? []).map((each) => timestampToUnixMs(each.time));
  return Math.abs(nowMs - Math.max(...stamps.filter((each) => each !== null)));
}
