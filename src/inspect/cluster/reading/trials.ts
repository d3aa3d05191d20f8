/**
 * Finds out with dry runs whether lockwarden protects the locks of one namespace. That is for a team, which may write its own locks, but may
 * not read lockwarden's objects. `review` leaves these dry runs out, by their identity.
 */
import { describeLock, hasRecordInAnnotation, type LockRef } from '../../../core/lock.ts';
import { leaderAnnotation } from '../../../core/locks/annotation.ts';
import { formatMicroTime } from '../../../core/locks/recorded-time.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { dryRunHolderIdentity as identity } from '../../../core/names/canary.ts';
import { builtInDefaults } from '../../../core/settings.ts';
import { expiryOf } from '../../../core/time/expiry.ts';
import { oneSecondIntervalFrom } from '../../../core/time/time.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import { lockLocation, type LockObject } from '../../../kube-client/lock-resources.ts';
import { collectionPath, objectPath } from '../../../kube-client/paths.ts';
import { sendObjectRequest } from '../../../kube-client/requests.ts';
import { apiVersion, policyResources } from '../../../policy/api.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import { missingDateHeaderError } from './installation.ts';
import { rejecterOf } from '../checks/rejecter.ts';
import { needsTrial } from '../checks/trial-verdict.ts';
import { lockRowOf, lockRowsOf } from '../rows/lock-rows.ts';
import type { ClusterSnapshot, TakeoverTrial, Trials } from '../snapshot/snapshot.ts';

const query = { dryRun: 'All', fieldManager: identity };

/** LIMIT: so few dry runs at once overload no replica, and one that hangs delays only each batch. */
const batchSize = 10;
/** LIMIT: a renewal rarely falls between the read and the dry run, and hardly ever so many times in a row. */
const attemptsMax = 4;

/**
 * Adds a team's dry runs to a snapshot, if the user may not read what the protection depends on.
 *
 * @param only the lock to try, for a command about one
 * @throws KubeError only if the API server does not send its time
 */
export async function withTrials(
  client: KubeClient,
  snapshot: ClusterSnapshot,
  only?: LockRef,
): Promise<ClusterSnapshot> {
  const { team, own, context } = snapshot;
  if (team === undefined || own.doubt?.kind !== 'Denied') return snapshot;
  const rows = only === undefined ? lockRowsOf(snapshot) : [lockRowOf(snapshot, only)];
  const locks = rows.filter((row) => row !== null).filter(needsTrial);
  const trials = await runTrials(client, team.namespace, locks, context.policies.store);
  return { ...snapshot, team: { ...team, trials } };
}

/**
 * Like `withTrials`, for a command that need not be a team's. A user who may not write the locks, such as a CI job with a role of its own,
 * learns more from the list of missing permissions, and so gets the snapshot as it is.
 */
export async function withTrialsIfPermitted(
  client: KubeClient,
  snapshot: ClusterSnapshot,
  namespace: string | null,
  only?: LockRef,
): Promise<ClusterSnapshot> {
  if (namespace === null || namespace === snapshot.ownNamespace) return snapshot;
  const tried = await withTrials(client, { ...snapshot, team: { namespace } }, only);
  const takeovers = tried.team?.trials?.takeovers;
  return takeovers === undefined || takeovers.values().some(({ kind }) => kind === 'denied')
    ? snapshot
    : tried;
}

/** Tries an early takeover of each lock. */
async function runTrials(
  client: KubeClient,
  namespace: string,
  locks: readonly LockRef[],
  store: PolicyStore,
): Promise<Trials> {
  const takeovers = new Map<string, TakeoverTrial>();
  const tryOne = async (lock: LockRef): Promise<void> => {
    const { toleranceMs } = store.effectiveFor(lock)?.settings ?? builtInDefaults;
    takeovers.set(describeLock(lock), await tryTakeover(client, lock, toleranceMs));
  };
  for (let start = 0; start < locks.length; start += batchSize)
    await Promise.all(locks.slice(start, start + batchSize).map(tryOne));
  const isAnswered = [...takeovers.values()].some(({ kind }) => kind === 'rejected' || kind === 'warned');
  return { webhook: isAnswered ? 'works' : await tryInvalidPolicy(client, namespace), takeovers };
}

async function tryTakeover(client: KubeClient, lock: LockRef, toleranceMs: number): Promise<TakeoverTrial> {
  for (let attempt = 1; ; attempt += 1) {
    const result = await resultOrKubeError(sendTakeover(client, lock, toleranceMs));
    if (!(result instanceof KubeError)) return result;
    if (result.kind !== 'conflict' || attempt === attemptsMax) return trialOfError(result);
  }
}

/** Sends the takeover with the version that was seen to be live, so that it cannot pass because the holder has just left. */
async function sendTakeover(client: KubeClient, lock: LockRef, toleranceMs: number): Promise<TakeoverTrial> {
  const place = lockLocation(lock);
  // A request with a query is never answered from an earlier response.
  const latest = { method: 'GET', query: { resourceVersion: '' } } as const;
  const { object, dateMs } = await sendObjectRequest<LockObject>(client, place, latest);
  if (dateMs === null) throw missingDateHeaderError();
  const expiry = expiryOf(readLock(lock.kind, object), null, oneSecondIntervalFrom(dateMs), toleranceMs);
  if (expiry.verdict !== 'live') return { kind: 'vacant' };
  const { warnings } = await client.request({
    method: 'PATCH',
    path: objectPath(place),
    query,
    contentType: 'application/merge-patch+json',
    body: takeoverPatch(lock, object, dateMs, expiry.leaseDurationMs),
  });
  if (warnings.some(isAboutEarlyTakeover)) return { kind: 'warned' };
  // Such a warning tells of an exception, as for an exempt user, which need not hold for a thief.
  const other = warnings.find((each) => /\[(?:lockwarden |CouldNotJudge\])/.test(each));
  return other === undefined ? { kind: 'passed' } : { kind: 'unclear', answer: other };
}

function takeoverPatch(lock: LockRef, { metadata }: LockObject, nowMs: number, durationMs: number): object {
  const version = { resourceVersion: metadata?.resourceVersion };
  const takenAt = (time: string) => ({ holderIdentity: identity, acquireTime: time, renewTime: time });
  if (!hasRecordInAnnotation(lock.kind)) return { metadata: version, spec: takenAt(formatMicroTime(nowMs)) };
  const record = {
    ...takenAt(formatRfc3339Seconds(nowMs)),
    leaseDurationSeconds: Math.ceil(durationMs / 1_000),
  };
  return { metadata: { ...version, annotations: { [leaderAnnotation]: JSON.stringify(record) } } };
}

function trialOfError(error: KubeError): TakeoverTrial {
  if (error.kind === 'not-found') return { kind: 'vacant' };
  if (error.missing !== null) return { kind: 'denied', answer: error.message };
  const rejecter = rejecterOf(error);
  if (rejecter !== null && rejecter !== 'replica') return { kind: 'unanswered' };
  const isRejected = rejecter === 'replica' && isAboutEarlyTakeover(error.message);
  return isRejected ? { kind: 'rejected' } : { kind: 'unclear', answer: error.message };
}

/** Looks for the rule in brackets, a stable part of the message. An exempt writer gets the same reason under another clause than U15. */
function isAboutEarlyTakeover(message: string): boolean {
  return message.includes('[lockwarden U15 PrematureTakeover, ');
}

/**
 * Shows whether lockwarden is called and not suspended, even if it only records thefts. It then rejects a policy whose expression cannot be
 * parsed, which the API server would accept.
 */
async function tryInvalidPolicy(client: KubeClient, namespace: string): Promise<Trials['webhook']> {
  const path = collectionPath({ ...policyResources.LockPolicy, namespace });
  const spec = { conditions: [{ name: identity, expression: '(', message: identity }] };
  const body = { apiVersion, kind: 'LockPolicy', metadata: { name: identity }, spec };
  const answer = await resultOrKubeError(client.request({ method: 'POST', path, query, body }));
  if (!(answer instanceof KubeError)) return 'idle';
  return rejecterOf(answer) === 'replica' ? 'works' : 'untried';
}
