/** Finds the pods that could take a lock after its last holder. Pure. */
import type { Pod } from '../../../kube-client/objects.ts';
import { isLongVacant } from './demand.ts';
import type { DiagnosisFactOfKind as Fact } from '../evidence/evidence.ts';
import { findElectionFlag } from './election-flags.ts';
import { roundingMs } from '../evidence/timing.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import { differInReplicaSet } from '../../../core/holder/pod-names.ts';
import { guessWorkloadKey, namespacedPodName } from '../../../kube-client/pod-workloads.ts';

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
