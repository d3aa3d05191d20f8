/**
 * Tests whether the stand-in works, for `lockwarden status`. Its objects do not show that: on an API server whose cache of Leases is not
 * being updated, the stand-in either does nothing, or rejects in the webhook's place, and lockwarden's leader needs some time to notice
 * (docs/decisions/0012-stand-in.md#a-frozen-view).
 */
import { isAdmissionPolicy } from '../../webhook/registration/admission-paths.ts';
import type { AdmissionPolicy, KubeObject } from '../../kube-client/objects.ts';
import { timestampToUnixMs } from '../../kube-client/unix-ms.ts';
import { isQuotedRenewTimeStale } from '../../webhook/registration/stale-view.ts';
import {
  answersCachedHeartbeatQuery,
  readFrozenLeaseViewsAnnotation,
  policySkipsFrozenLeaseViews,
  type CachedHeartbeatRenewTime,
} from '../../webhook/heartbeat/frozen-view.ts';
import { isHeartbeatLeaseUnexpired } from '../../webhook/heartbeat/heartbeat-record.ts';
import { leaseRecordFromSpec } from '../../election/record.ts';
import { fetchHeartbeatsSeenByApiServers } from '../../webhook/canary/canary-path.ts';
import type { LockwardenHealthObjects } from '../../inspect/cluster/health-objects.ts';
import { foundObjectOrNull } from '../../inspect/cluster/installation.ts';
import type { ClientAndNamespaces } from '../../inspect/cluster/read.ts';

type Objects = Pick<LockwardenHealthObjects, 'configuration' | 'standIn' | 'heartbeat' | 'nowMs'>;

/**
 * LIMIT: for this long after the webhook configuration was written, `status --wait` waits for a missing stand-in to be created.
 * lockwarden's leading replica writes the stand-in right after the configuration, and managedFields timestamps have whole seconds.
 */
const writtenWithinMs = 2_000;
/**
 * LIMIT: for this long after the stand-in was written, API servers may still be loading it. They load admission policies once a second, and
 * managedFields timestamps have whole seconds.
 */
const loadedWithinMs = 3_000;
/**
 * LIMIT: once the stand-in has existed for this long, lockwarden's leading replica has had time to report any API server with an outdated
 * cache of Leases. The replica reports a server after the stand-in there has not reacted to its test requests for 15 seconds.
 */
const noticedWithinMs = 30_000;
/**
 * LIMIT: the command tests the stand-in over this many connections. A load balancer may hide an API server from so few, but lockwarden's
 * leader tests each server anyway.
 */
const connections = 4;

/**
 * Asks API servers, with dry runs, which renewal of lockwarden's heartbeat Lease the stand-in sees in their caches. The result is empty
 * unless the command's earlier dry-run theft of lockwarden's test Lease has reached the webhook; not every user may send such dry runs.
 */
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
 * Whether it is still unconfirmed that the stand-in sees the current heartbeat Lease, by which it detects an outage of lockwarden. If no
 * API server has answered, the stand-in is trusted once lockwarden's leading replica has had time to test it. The stand-in of an earlier
 * lockwarden version cannot be tested, and is trusted too.
 *
 * @param answers the renewal of the heartbeat Lease that each API server saw, when asked after `objects` were read
 */
export function isStandInUnverified(answers: readonly CachedHeartbeatRenewTime[], objects: Objects): boolean {
  if (answeringPolicyIn(objects) === null) return false;
  return answers.length === 0 ? isNew(objects) : !answers.every((seen) => isCurrent(seen, objects));
}

/** The reason why `lockwarden status --wait` does not yet count the stand-in as working; null if there is none. */
export async function readReasonToWaitForStandIn(
  scope: ClientAndNamespaces,
  objects: LockwardenHealthObjects,
): Promise<string | null> {
  const answers = await readHeartbeatsSeenByStandIn(scope, objects);
  const awaited = (answers.length === 0 ? [undefined] : answers).map((seen) =>
    reasonToWaitForStandIn(seen, objects),
  );
  return awaited.find((each) => each !== null) ?? null;
}

/**
 * Describes what `lockwarden status --wait` still waits for, given one API server's answer about the stand-in, or returns null.
 *
 * @param seen the renewal of the heartbeat Lease that the server's stand-in saw, asked after `objects` were read; undefined if no server
 * answered
 */
export function reasonToWaitForStandIn(
  seen: CachedHeartbeatRenewTime | undefined,
  objects: Objects,
): string | null {
  if (objects.heartbeat.kind === 'unread') return null;
  const [policy, views] = [
    answeringPolicyIn(objects),
    readFrozenLeaseViewsAnnotation(foundObjectOrNull(objects.heartbeat)),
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

/**
 * Whether an API server's stand-in sees the current heartbeat Lease. The Lease must be unexpired, because an outdated cache cannot be told
 * from a current one while nobody renews the Lease.
 */
function isCurrent(seen: CachedHeartbeatRenewTime, objects: Objects): boolean {
  const record = leaseRecordFromSpec(foundObjectOrNull(objects.heartbeat)?.spec);
  return seen !== null && !isOutdated(seen, objects) && isHeartbeatLeaseUnexpired(record, objects.nowMs);
}

/** Whether the stand-in was just installed. All its objects must be new, because a policy change rewrites only some. */
function isNew(objects: Objects): boolean {
  return objects.standIn.every((each) => ageMsOf(foundObjectOrNull(each), objects) < noticedWithinMs);
}

/** The time since an object's last write, by managedFields. It is absolute, as a future time only shows that clocks differ. */
function ageMsOf(object: KubeObject | null, { nowMs }: Objects): number {
  const stamps = (object?.metadata?.managedFields ?? []).map((each) => timestampToUnixMs(each.time));
  return Math.abs(nowMs - Math.max(...stamps.filter((each) => each !== null)));
}
