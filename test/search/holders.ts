/** The holders whose locks `sequences.ts` tries to steal, and the writers around each. */
import { garbageCollectorUser } from '../../src/core/holder/identity.ts';
import type { LockKind, Requester } from '../../src/core/lock.ts';
import { replacementUid } from './fates.ts';
import { namespace } from './writes.ts';

/** The names of the leader's pod and of its rival's. */
export const workloads = {
  Deployment: ['orders-5d8f7c9b6d-x2x4z', 'orders-5d8f7c9b6d-m9q4z'],
  StatefulSet: ['orders-0', 'orders-1'],
  DaemonSet: ['orders-x7k2b', 'orders-m9q4z'],
} as const;

const uuids = ['0f8e5c1a-7b3d-4e2f-9a6c-1d2e3f4a5b6c', '9a1b2c3d-1111-4e2f-9a6c-6b5a4f3e2d1c'] as const;
const nodes = ['alder', 'birch'] as const;

export const identities = {
  'pod and UUID': (pod: string, index: 0 | 1) => `${pod}_${uuids[index]}`,
  pod: (pod: string) => pod,
  'pod and Service': (pod: string) => `${pod}.orders.${namespace}.svc`,
  UUID: (_: string, index: 0 | 1) => uuids[index],
  node: (_: string, index: 0 | 1) => nodes[index],
  'node and UUID': (_: string, index: 0 | 1) => `${nodes[index]}_${uuids[index]}`,
} as const;

/** The pods of other workloads. Some have names that also occur in the holder's identity. */
export const neighbours = {
  'a Job': { name: 'cleanup-x7k2b', node: 'cedar' },
  'a Job on the leader’s node': { name: 'cleanup-x7k2b', node: nodes[0] },
  'a pod that is named like the workload': { name: 'orders', node: 'cedar' },
  'a pod on a node that is named like the workload': { name: 'shell', node: 'orders' },
  'a pod that is named like the namespace': { name: namespace, node: 'cedar' },
} as const;

export interface Holder {
  readonly kind: LockKind;
  readonly workload: keyof typeof workloads;
  readonly identity: keyof typeof identities;
  /** How the candidates write: with their pods' tokens, with a kubeconfig, or as people with kubectl. */
  readonly login: 'token' | 'kubeconfig' | 'kubectl';
  /** It took the lock before lockwarden was installed. */
  readonly wasThereFirst: boolean;
  readonly isCreatedEmpty: boolean;
  readonly hasRenewed: boolean;
  readonly countsTransitions: boolean;
  readonly durationS: number | null;
  readonly neighbour: keyof typeof neighbours;
}

export const thiefNames = ['a rival', 'another workload', 'a kubeconfig', 'kubectl'] as const;
/** The collector only deletes, and the replacement is the pod that gets the name of the holder's. */
export type WriterName = 'the holder' | 'the collector' | 'the replacement' | (typeof thiefNames)[number];

export interface Writer {
  readonly requester: Requester;
  readonly manager: string;
  readonly identity: string;
}

/** Every thief but kubectl writes under the holder's field manager, which any client may choose. */
export function writersAround(holder: Holder): Readonly<Record<WriterName, Writer>> {
  const manager = holder.login === 'kubectl' ? 'kubectl-create' : 'manager';
  const userOf = (username: string): Requester => ({ username, groups: [], pod: null });
  const podOf = (account: string, pod: { name: string; node: string; uid?: string }): Requester => ({
    ...userOf(`system:serviceaccount:${namespace}:${account}`),
    pod: { uid: pod.name, ...pod },
  });
  const candidateOf = (index: 0 | 1): Writer => {
    const name = workloads[holder.workload][index];
    const requester =
      holder.login === 'token' ? podOf('orders', { name, node: nodes[index] }) : userOf('orders');
    return { requester, manager, identity: identities[holder.identity](name, index) };
  };
  const [name] = workloads[holder.workload];
  return {
    'the holder': candidateOf(0),
    'the replacement': {
      requester: podOf('orders', { name, node: nodes[1], uid: replacementUid }),
      manager,
      identity: identities[holder.identity](name, 1),
    },
    'the collector': { requester: userOf(garbageCollectorUser), manager, identity: '' },
    'a rival': candidateOf(1),
    'another workload': { requester: podOf('tool', neighbours[holder.neighbour]), manager, identity: 'tool' },
    'a kubeconfig': { requester: userOf('imitator'), manager, identity: 'imitator' },
    kubectl: { requester: userOf('jane'), manager: 'kubectl-patch', identity: 'by-hand' },
  };
}
