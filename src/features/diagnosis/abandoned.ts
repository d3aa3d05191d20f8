/** Matches locks to workloads by the pod names of their holders. Pure. */
import type { Deployment } from '../../kube-client/objects.ts';
import type { Resource } from '../../kube-client/paths.ts';
import { daemonSets, deployments, statefulSets } from '../../kube-client/resources.ts';
import { describeLock, type LockRef, type LockState } from '../../core/lock.ts';
import { workloadOf, type Workload } from '../../core/pod-names.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import type { DiagnosisFactOfKind, LockLoss } from './evidence.ts';
import { roundingMs } from './timing.ts';

/**
 * LIMIT: a workload's new lock counts as the replacement of its old lock if it appears within ten minutes, the time after which Kubernetes
 * calls a stalled rollout failed.
 */
const rolloutMs = 600_000;

/** StatefulSets and DaemonSets can share the TypeScript type of a Deployment, because all fields of that type are optional. */
export const apiResourceByWorkloadKind: Readonly<Record<Workload['kind'], Resource<Deployment>>> = {
  Deployment: deployments,
  StatefulSet: statefulSets,
  Generated: daemonSets,
};

export function workloadKindOfResource(resource: string): Workload['kind'] | null {
  const kinds = ['Deployment', 'StatefulSet', 'Generated'] as const;
  return kinds.find((kind) => apiResourceByWorkloadKind[kind].plural === resource) ?? null;
}

export function namespacedWorkloadKey(namespace: string, { kind, name }: Workload): string {
  return `${kind}/${namespace}/${name}`;
}

/** Guesses `KIND/NAMESPACE/NAME` of a pod's workload from the pod's `NAMESPACE/NAME`; null if the name suggests no workload. */
export function workloadKeyFromPodName(pod: string | null): string | null {
  const [namespace = '', name = ''] = pod?.split('/') ?? [];
  const workload = workloadOf(name);
  return workload && namespacedWorkloadKey(namespace, workload);
}

/**
 * Whether the names of two pods show that they belong to different Deployments. Pod names of other forms prove nothing, because static pods
 * of one program have different names on different nodes.
 */
export function arePodsOfDifferentDeployments(a: string | null, b: string | null): boolean {
  const keys = [a, b].map(workloadKeyFromPodName);
  // Only the Deployments' names are compared, because a log or a holder identity may not tell the namespace of a pod.
  const [ofA, ofB] = keys.map((key) => key?.split('/')[2]);
  return keys.every((key) => key?.startsWith('Deployment/') === true) && ofA !== ofB;
}

/** Whether two pods' names show different ReplicaSets. Only a Deployment's pods have a revision hash in their names. */
export function arePodsOfDifferentReplicaSets(a: string, b: string): boolean {
  const [ofA = '', ofB = ''] = [a, b].map((pod) => pod.slice(pod.indexOf('/') + 1));
  const randomLength = 5;
  return (
    workloadOf(ofA)?.kind === 'Deployment' && ofA.slice(0, -randomLength) !== ofB.slice(0, -randomLength)
  );
}

/** Builds the evidence that `pod`'s workload holds an unexpired lock; empty if the pod's name suggests no workload. */
export function factThatWorkloadHoldsLock(
  pod: string | null,
  known: Pick<DiagnosisFactOfKind<'holds'>, 'lock' | 'atMs' | 'earlierPods'>,
): readonly DiagnosisFactOfKind<'holds'>[] {
  const workload = workloadKeyFromPodName(pod);
  return pod === null || workload === null ? [] : [{ kind: 'holds', workload, holderPod: pod, ...known }];
}

export function factThatWorkloadHoldsLockFromState(
  lock: LockRef,
  state: LockState,
  pod: string | null,
): readonly DiagnosisFactOfKind<'holds'>[] {
  const earlierPods = lockRecordOf(state)?.transitions === 0 ? [] : null;
  return factThatWorkloadHoldsLock(pod, {
    lock: describeLock(lock),
    atMs: state.createdAt ?? 0,
    earlierPods,
  });
}

/**
 * Whether the workload that lost a lock has moved to another lock, as when a rollout renames the lock. A lock that was in use at the same
 * time as the lost lock does not count, because the shards of a workload hold one lock each.
 */
export function hasWorkloadMovedToOtherLock(
  holding: DiagnosisFactOfKind<'holds'>,
  { lock, pod, atMs, vacantMs }: Pick<LockLoss, 'lock' | 'pod' | 'atMs' | 'vacantMs'>,
): boolean {
  const { workload, holderPod, earlierPods, seenMs = Infinity } = holding;
  // Evidence that the workload held another lock before the lost lock was last seen without a leader proves nothing: the workload may have
  // given the other lock up since, as when a rollout that renamed the lock is rolled back.
  if (seenMs < (vacantMs ?? atMs)) return false;
  if (pod === null || holding.lock === lock || workload !== workloadKeyFromPodName(pod)) return false;
  const laterMs = holding.atMs + roundingMs - atMs;
  if (!workload.startsWith('Deployment/')) return laterMs >= 0 && laterMs < rolloutMs;
  if (!arePodsOfDifferentReplicaSets(holderPod, pod)) return false;
  return earlierPods?.every((each) => arePodsOfDifferentReplicaSets(each, pod)) ?? laterMs > -rolloutMs;
}
