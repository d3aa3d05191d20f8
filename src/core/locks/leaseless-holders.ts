/** A lock without lease semantics, with the state of its holders' pods. Pure. */
import type { LockRef, LockState } from '../lock.ts';
import {
  adviceForDeadHolder,
  type DurationlessLockRecord,
  type DurationlessLockHolder,
  type PodTerminationKind,
} from './leaseless.ts';

interface HoldingPod {
  readonly namespace: string;
  readonly name: string;
  /** How the pod is known. `judged`: a replica saw it take the lock. `identity`: the lock names it. */
  readonly told: 'judged' | 'identity';
  readonly state: 'runs' | 'gone' | 'unknown';
}

export interface HolderWithPodState extends DurationlessLockHolder {
  /** The holder's pod. Null if nothing names a pod. */
  readonly pod: HoldingPod | null;
  /** How the holder's pod has ended. Null if it runs, or its state is not known. */
  readonly end: PodTerminationKind | null;
}

export interface DurationlessLock extends DurationlessLockRecord {
  readonly lock: LockRef;
  readonly state: LockState;
  readonly holders: readonly HolderWithPodState[];
}

/** A holder whose pod has ended. The texts are printable, because the API server restricts the names and keys in them. */
export interface DeadHolderPodReport {
  readonly pod: HoldingPod;
  readonly end: PodTerminationKind;
  /** What shows that the pod has ended, as a clause in lower case. */
  readonly evidence: string;
  readonly remedy: string;
}

const endings: Readonly<Record<PodTerminationKind, string>> = {
  deleted: 'is gone',
  finished: 'has ended',
  stopped: 'has no container that runs',
};

export function deadHolderPodReportsOf({
  lock,
  program,
  holders,
}: DurationlessLock): readonly DeadHolderPodReport[] {
  return holders.flatMap(({ identity, role, pod, end }) => {
    if (pod === null || end === null) return [];
    const held = role === null ? 'it' : `its role ${role}`;
    const evidence = `the pod ${pod.namespace}/${pod.name} holds ${held}, and ${endings[end]}`;
    return { pod, end, evidence, remedy: adviceForDeadHolder(program, { lock, identity, pod, end }) };
  });
}
