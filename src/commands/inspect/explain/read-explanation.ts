/** Reads what `explain` reports from a cluster. */
import { describeLock, type LockRef } from '../../../core/lock.ts';
import type { ProcessState } from '../../../core/process.ts';
import type { Settings } from '../../../core/settings.ts';
import { blockerOf, describeFailure, worstOf } from '../../../enforcement/judge/failures.ts';
import { isHeartbeat } from '../../../reports/diagnosis/elections.ts';
import { holderOf } from '../cluster/pods/holder.ts';
import type { HolderPod } from '../cluster/pods/pod-index.ts';
import type { Cause } from '../../../enforcement/judge/gaps.ts';
import {
  protectionOf,
  protectionWhileDown,
  thiefOf,
  withoutLease,
} from '../../../enforcement/judge/protection.ts';
import { waysFor, type Target } from '../../../enforcement/judge/thefts.ts';
import type { LeaselessLock } from '../../../core/locks/leaseless-holders.ts';
import { readGuard, type GuardReading } from '../cluster/guard.ts';
import { HolderPods } from '../cluster/pods/holder-pods.ts';
import { readFences, readObject } from '../cluster/installation.ts';
import { LeaselessLocks } from '../cluster/leaseless-locks.ts';
import { findLock, type FoundLock } from '../cluster/one-lock.ts';
import { requirePolicies } from '../cluster/policies.ts';
import type { ClusterScope } from '../cluster/read.ts';
import { faultsOf, holdingOf } from './cluster-faults.ts';
import { hindrancesOf } from './early-release.ts';
import { explanationOf, type Explanation, type Subject } from './explanation.ts';

type Claims = Pick<Subject, 'protection' | 'failure' | 'whileDown' | 'gapWhileDown' | 'thief'>;

/** @throws KubeError */
export async function readExplanation(scope: ClusterScope, lock: LockRef): Promise<Explanation> {
  const { client, clock, ownNamespace } = scope;
  const [{ store, statuses }, found, allFences] = await Promise.all([
    requirePolicies(client, lock.namespace, ownNamespace),
    findLock(scope, lock),
    readFences(client),
  ]);
  const pod = await podOf(scope, lock, found);
  const [reading, holding, holderProcess, [leaseless, unread]] = await Promise.all([
    readGuard(client, ownNamespace, store),
    holdingOf(client, lock, found, pod),
    processForReplicas(scope, found),
    readLeaseless(scope, lock, found),
  ]);
  const fences = allFences === null ? null : (allFences.get(describeLock(lock)) ?? []);
  // The API server does not send such an object to lockwarden, whatever the policies say.
  const lacksRecord = found.state?.reading.kind === 'none';
  const effective = lacksRecord ? null : store.effectiveFor(lock);
  const isSuspended = reading.suspension !== null;
  const known = { client, clock, ownNamespace, found, effective, statuses, isSuspended };
  const target = {
    lock,
    memory: found.memory,
    now: found.now,
    holder: holding?.requester ?? null,
    holderProcess,
  };
  const claims = claimsOf(reading, target, effective?.settings ?? null, found.caveat === null);
  return explanationOf({
    ...found,
    caveat: unread ?? found.caveat,
    leaseless,
    pod,
    account: holding?.requester ?? null,
    lock,
    effective,
    fences,
    isInstalled: reading.obstacle?.kind !== 'NotInstalled' && reading.obstacle?.kind !== 'TurnedOff',
    faults: await faultsOf(client, lock, { ...known, store, holding, hasFences: (fences?.length ?? 0) > 0 }),
    ...(await hindrancesOf(lock, known)),
    ...claims,
    ...(lacksRecord && unprotected(lock, leaseless === null ? 'NoRecord' : 'Untimed')),
    ...(!lacksRecord && leaseless !== null && leaselessClaims(lock, claims)),
  });
}

async function podOf(
  { client }: ClusterScope,
  lock: LockRef,
  { memory, now }: FoundLock,
): Promise<HolderPod | null> {
  const holder = holderOf({ lock, memory }, now);
  if (holder === null || isHeartbeat(lock)) return null;
  const pods = new HolderPods({ client, namespace: lock.namespace });
  await pods.find([holder]);
  return pods.index.resolve(holder);
}

/** Also resolves to a caveat, or null. */
async function readLeaseless(
  scope: ClusterScope,
  lock: LockRef,
  { object, holderPod, now }: FoundLock,
): Promise<readonly [LeaselessLock | null, string | null]> {
  const locks = new LeaselessLocks();
  if (object !== null) locks.saw(lock, object, true);
  const [caveat = null] = await locks.read(scope, { nowMs: now.min, holderPodOf: () => holderPod });
  return [locks.found.get(describeLock(lock)) ?? null, caveat];
}

function unprotected(lock: LockRef, cause: Cause): Claims {
  const gap = { cause, ways: waysFor(lock), subjects: [] };
  return { protection: { state: 'Nothing', gaps: [gap] }, whileDown: 'Nothing', gapWhileDown: gap };
}

function leaselessClaims(lock: LockRef, claims: Claims): Claims {
  if (claims.whileDown !== 'Closed') return unprotected(lock, 'Untimed');
  return { ...claims, ...(claims.protection && { protection: withoutLease(lock, claims.protection) }) };
}

/** A replica may read pods. If this user may not, the holder's pod is taken to run. */
async function processForReplicas({ client }: ClusterScope, found: FoundLock): Promise<ProcessState> {
  const { holderPod: pod, holderProcess } = found;
  if (pod === null || holderProcess !== 'unknown') return pod === null ? 'running' : holderProcess;
  const read = await readObject(
    client,
    `/api/v1/namespaces/${pod.namespace}/pods/${encodeURIComponent(pod.name)}`,
  );
  return read.kind === 'refused' ? 'running' : 'unknown';
}

function claimsOf(
  { guard, standIn, doubt, obstacle }: GuardReading,
  target: Target,
  settings: Settings | null,
  hasFacts: boolean,
): Claims {
  const protection = protectionOf(guard, target, settings);
  const { by, gap } = protectionWhileDown(guard, target, settings);
  // `Unknown` is reported only if the answer depends on something that could not be read.
  const isDownKnown = standIn !== 'Unknown' || target.lock.kind !== 'Lease' || gap?.cause !== 'NoStandIn';
  const failures = guard.failures ?? [];
  const failure = obstacle?.isUnprovable ? blockerOf(failures, 'proof') : worstOf(failures);
  const isKnown = doubt === null && (hasFacts || protection.gaps[0]?.cause !== 'HolderUnknown');
  return {
    ...(isKnown ? { protection } : failure && { failure: `a replica ${describeFailure(failure)}` }),
    ...(isDownKnown ? { whileDown: by, gapWhileDown: gap } : { whileDown: 'Unknown' }),
    ...(settings && { thief: thiefOf(target, settings) }),
  };
}
