/** Matches locks to workloads by the pod names of their holders. A workload's key is `KIND/NAMESPACE/NAME`. Pure. */
import { describeLock, type LockRef, type LockState } from '../../../core/lock.ts';
import { differInReplicaSet } from '../../../core/holder/pod-names.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';
import { roundingMs } from './timing.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import { guessWorkloadKey } from '../../../kube-client/pod-workloads.ts';

/** LIMIT: a new lock replaces a workload's old one if it appears within ten minutes, after which Kubernetes calls a rollout failed. */
const rolloutMs = 600_000;

/**
 * Whether the names of two pods show that they belong to different Deployments. Pod names of other forms prove nothing, because the static
 * pods of one program have different names on different nodes.
 */
export function differInDeployment(a: string | null, b: string | null): boolean {
  const keys = [a, b].map(guessWorkloadKey);
  // A log or an identity may not tell a pod's namespace, so only the names are compared.
  const [ofA, ofB] = keys.map((key) => key?.split('/')[2]);
  return keys.every((key) => key?.startsWith('Deployment/') === true) && ofA !== ofB;
}

/** The fact that `pod`'s workload holds an unexpired lock; empty if the name suggests no workload. */
export function holdsFact(
  pod: string | null,
  known: Pick<DiagnosisFactOfKind<'holds'>, 'lock' | 'atMs' | 'earlierPods'>,
): readonly DiagnosisFactOfKind<'holds'>[] {
  const workload = guessWorkloadKey(pod);
  return pod === null || workload === null ? [] : [{ kind: 'holds', workload, holderPod: pod, ...known }];
}

/** Builds the same fact as `holdsFact` from a lock object. The earlier holders are known only if the lock has never changed hands. */
export function holdsFactFromState(
  lock: LockRef,
  state: LockState,
  pod: string | null,
): readonly DiagnosisFactOfKind<'holds'>[] {
  const earlierPods = lockRecordOf(state)?.transitions === 0 ? [] : null;
  return holdsFact(pod, {
    lock: describeLock(lock),
    atMs: state.createdAt ?? 0,
    earlierPods,
  });
}

/**
 * Whether the workload that lost a lock has switched to the lock in `holding`, as when a rollout renames the lock. A lock that was in use
 * together with the lost one does not count, because shards hold one lock each.
 */
export function hasWorkloadMoved(
  holding: DiagnosisFactOfKind<'holds'>,
  { lock, pod, atMs, vacantMs }: Pick<LockLoss, 'lock' | 'pod' | 'atMs' | 'vacantMs'>,
): boolean {
  const { workload, holderPod, earlierPods, seenMs = Infinity } = holding;
  // An older sighting proves nothing: the workload may have given the other lock up since, as in a rollback.
  if (seenMs < (vacantMs ?? atMs)) return false;
  if (pod === null || holding.lock === lock || workload !== guessWorkloadKey(pod)) return false;
  const createdAfterLossMs = holding.atMs + roundingMs - atMs;
  if (!workload.startsWith('Deployment/')) return createdAfterLossMs >= 0 && createdAfterLossMs < rolloutMs;
  if (!differInReplicaSet(holderPod, pod)) return false;
  return earlierPods?.every((each) => differInReplicaSet(each, pod)) ?? createdAfterLossMs > -rolloutMs;
}
