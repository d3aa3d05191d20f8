/** Finds the pods that could take a lock after its last holder. Pure. */
import type { Pod } from '../../kube-client/objects.ts';
import { differInReplicaSet, guessWorkloadKey } from '../evidence/workloads.ts';
import { isLongVacant } from './demand.ts';
import type { DiagnosisFactOfKind as Fact, LockLoss } from '../evidence/evidence.ts';
import { findElectionFlag } from './election-flags.ts';
import { namespacedPodName } from '../evidence/pod-facts.ts';
import { roundingMs } from '../evidence/timing.ts';

/** Whether a pod runs the program that held the lock. Both are named as `NAMESPACE/NAME`. */
export function isHeir(pod: string, loss: LockLoss): boolean {
  if (pod === loss.pod) return true;
  const workload = guessWorkloadKey(loss.pod);
  if (workload === null || workload !== guessWorkloadKey(pod)) return false;
  return !isLongVacant(loss) || !differInReplicaSet(pod, loss.pod ?? '');
}

/**
 * Builds the fact that `count` pods could take the lock. `only` is the pod itself if there is just one, because a single replica may have
 * turned its election off.
 */
export function candidatesFact(loss: LockLoss, count: number, only: Pod | null): Fact<'candidates'> {
  const isOff = only !== null && mayHaveChanged(only, loss) && findElectionFlag(only)?.isOn === false;
  return { kind: 'candidates', lock: loss.lock, atMs: loss.vacantMs ?? loss.atMs, count: isOff ? 0 : count };
}

/** Whether a pod may have other flags than the holder had. A flag that the holder had too is about another election. */
function mayHaveChanged(pod: Pod, loss: LockLoss): boolean {
  return guessWorkloadKey(loss.pod)?.startsWith('Deployment/')
    ? differInReplicaSet(namespacedPodName(pod), loss.pod ?? '')
    : Date.parse(pod.metadata?.creationTimestamp ?? '') > loss.atMs - roundingMs;
}
