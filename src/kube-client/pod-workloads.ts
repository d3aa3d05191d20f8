/** Tells which workload a pod belongs to, from its owner or from its name. Pure. */
import type { Pod } from './objects.ts';
import { isInFinalPhase } from './pod-reports.ts';
import type { CandidatePod } from '../history/candidates.ts';
import { workloadOf, type Workload } from '../core/holder/pod-names.ts';

/** A pod that was listed in the cluster. It is `gone` if it has finished or is being deleted. */
export interface ListedPod extends Pick<CandidatePod, 'pod' | 'workload'> {
  readonly state: 'runs' | 'gone';
  /** The name of its node; empty if it is not known. */
  readonly node: string;
}

export function listedPodOf(pod: Pod): ListedPod {
  const hasEnded = pod.metadata?.deletionTimestamp != null || isInFinalPhase(pod);
  return {
    pod: namespacedPodName(pod),
    workload: ownerKeyOf(pod),
    state: hasEnded ? 'gone' : 'runs',
    node: pod.spec?.nodeName ?? '',
  };
}

/** The workload that controls a pod: for a Deployment's pod, the Deployment and not its ReplicaSet. Null for a bare pod or a static pod. */
export function workloadOwningPod({
  metadata,
}: Pod): { readonly kind: string; readonly name: string } | null {
  const { labels = {}, ownerReferences = [] } = metadata ?? {};
  const { kind = 'Node', name = '' } = ownerReferences.find(({ controller }) => controller === true) ?? {};
  // A static pod is owned by its Node, which is no workload: the static pods of one node have nothing else in common.
  if (kind === 'Node') return null;
  // SOURCE: https://kubernetes.io/docs/concepts/workloads/controllers/deployment/ (a ReplicaSet is named DEPLOYMENT-HASH)
  const hash = `-${labels['pod-template-hash'] ?? ''}`;
  return kind === 'ReplicaSet' && name.endsWith(hash)
    ? { kind: 'Deployment', name: name.slice(0, -hash.length) }
    : { kind, name };
}

/** The key of the workload that owns a pod. It equals the key that is guessed from the pod's name, wherever that name shows the owner. */
function ownerKeyOf(pod: Pod): string {
  const owner = workloadOwningPod(pod);
  if (owner === null) return `Pod/${namespacedPodName(pod)}`;
  const { kind, name } = owner;
  // `Generated` is the kind that is guessed for a DaemonSet, because its pods are named like those of a Job.
  const byName = kind === 'ReplicaSet' ? guessWorkloadKey(namespacedPodName(pod)) : null;
  return byName ?? `${kind === 'DaemonSet' ? 'Generated' : kind}/${pod.metadata?.namespace ?? ''}/${name}`;
}

export function workloadKey(namespace: string, { kind, name }: Workload): string {
  return `${kind}/${namespace}/${name}`;
}

/** Guesses the key of a pod's workload from the pod's `NAMESPACE/NAME`. Null if the name suggests no workload. */
export function guessWorkloadKey(pod: string | null): string | null {
  const [namespace = '', name = ''] = pod?.split('/') ?? [];
  const workload = workloadOf(name);
  return workload && workloadKey(namespace, workload);
}

export function namespacedPodName({ metadata }: Pod): string {
  return `${metadata?.namespace ?? ''}/${metadata?.name ?? ''}`;
}
