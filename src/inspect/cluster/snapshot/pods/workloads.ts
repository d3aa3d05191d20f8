/**
 * Keeps a cluster's pods with their workloads and revisions, so that the other candidates for a lock can be found from its holder's pod.
 * Pure.
 */
import type { Pod } from '../../../../kube-client/objects.ts';
import type { WatchedObject } from '../../../../kube-client/resource.ts';
import { listedPodOf, workloadOwningPod, type ListedPod } from '../../../../kube-client/pod-workloads.ts';

type NamedPod = Pick<WatchedObject<Pod>, 'namespace' | 'name'>;

/** A pod that is not being deleted. */
export interface WorkloadPod extends ListedPod, NamedPod {
  /** The hash of the pod's template; empty if no label has it. */
  readonly revision: string;
  readonly createdMs: number;
}

export class WorkloadPodStore {
  readonly #byNamespace = new Map<string, Map<string, WorkloadPod>>();

  put({ namespace, name, object }: WatchedObject<Pod>): void {
    const listed = listedPodOf(object);
    if (listed.state === 'gone') {
      this.remove({ namespace, name });
      return;
    }
    const createdMs = Date.parse(object.metadata?.creationTimestamp ?? '');
    const replica = { ...listed, namespace, name, revision: revisionOf(object), createdMs };
    this.#byNamespace.getOrInsertComputed(namespace, () => new Map()).set(name, replica);
  }

  remove({ namespace, name }: NamedPod): void {
    this.#byNamespace.get(namespace)?.delete(name);
  }

  /** Finds a pod by `NAMESPACE/NAME`. Null if it is unknown or being deleted. */
  get(pod: string): WorkloadPod | null {
    const [namespace = '', name = ''] = pod.split('/');
    return this.#byNamespace.get(namespace)?.get(name) ?? null;
  }

  all(): readonly WorkloadPod[] {
    return [...this.#byNamespace.values()].flatMap((pods) => [...pods.values()]);
  }
}

/** The owner as kubectl names it, such as `deployment/NAME`, or else the pod itself. */
export function workloadNameOf(name: string, pod: Pod): string {
  const owner = workloadOwningPod(pod) ?? { kind: 'Pod', name };
  return `${owner.kind.toLowerCase()}/${owner.name}`;
}

/** The labels with the revision of a pod: of a Deployment, a StatefulSet or DaemonSet, and an Argo Rollout. */
const revisionLabels = ['pod-template-hash', 'controller-revision-hash', 'rollouts-pod-template-hash'];

function revisionOf({ metadata }: Pod): string {
  return revisionLabels.map((label) => metadata?.labels?.[label]).find(Boolean) ?? '';
}

/** Whether a pod has another revision than the leader, and is not older. */
export function isNewerRevision(replica: WorkloadPod, leader: WorkloadPod): boolean {
  return replica.revision !== leader.revision && replica.createdMs >= leader.createdMs;
}
