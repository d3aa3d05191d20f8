/** How a candidate is deployed: its pod, its workload, and the container that runs the election. Pure. */
import type { Container, Deployment, Pod } from '../../../kube-client/objects.ts';
import { containersOf } from '../../../kube-client/pod-reports.ts';
import { shellStep } from '../../../text/print/advice.ts';
import { quoteForShell } from '../../../text/print/shell.ts';
import { ownerOf, type Owner } from '../../../kube-client/owner.ts';

export interface WorkloadObject {
  readonly kind: 'deployment' | 'statefulset' | 'daemonset';
  readonly name: string;
  /** The object. All kinds can share the type of a Deployment, because its fields are optional. */
  readonly object: Deployment;
}

/** A pod and the workload that owns it. `workload` is null if the pod has none, or the user may not read it. */
export interface PodWithWorkload {
  readonly pod: Pod;
  readonly workload: WorkloadObject | null;
}

/** A candidate's pod and workload, with what is needed to advise a change to them. */
export interface DeployedCandidate extends PodWithWorkload {
  /**
   * The container that runs the election; null if it is unknown which of several does. It comes from the workload's template if possible,
   * because the pod may be older, or changed by admission.
   */
  readonly container: Container | null;
  /** The container's JSON Patch path in the workload; null if the template lacks it. */
  readonly path: string | null;
  /** The tool that manages the workload, such as Helm; null if none does. */
  readonly owner: Owner | null;
}

/** Finds the container that runs the election, and the tool that manages the workload. `electing` names that container, if it is known. */
export function deployedCandidateOf(
  candidate: PodWithWorkload,
  electing: string | undefined,
): DeployedCandidate {
  const { pod, workload } = candidate;
  const ofPod = containersOf(pod);
  const ofTemplate = workload?.object.spec?.template?.spec?.containers ?? [];
  const only = [ofPod, ofTemplate].find((containers) => containers.length === 1)?.[0];
  const name = electing ?? only?.name;
  const isIt = (container: Container): boolean => container.name === name;
  const index = ofTemplate.findIndex(isIt);
  return {
    ...candidate,
    owner: workload && ownerOf(workload.object, ['spec', 'template', 'spec', 'containers']),
    container: ofTemplate[index] ?? ofPod.find(isIt) ?? null,
    path: index === -1 ? null : `/spec/template/spec/containers/${index}`,
  };
}

export function hasOwnerOfKind({ pod }: PodWithWorkload, kind: string): boolean {
  return pod.metadata?.ownerReferences?.some((owner) => owner.kind === kind) ?? false;
}

export function isStaticPod(candidate: PodWithWorkload): boolean {
  return hasOwnerOfKind(candidate, 'Node');
}

/** Says where to change a static pod, or a workload that a tool such as Helm manages. Null for others, which kubectl may patch. */
export function whereToEdit(deployed: DeployedCandidate): string | null {
  const { owner } = deployed;
  if (isStaticPod(deployed))
    return 'It is a static pod, so change its manifest on one node at a time, and the configuration of the tool that writes it, such as kubeadm.';
  return (
    owner &&
    `${owner.name} manages this workload, so do not edit it with kubectl. Make the change in ${owner.place}.`
  );
}

/** Builds `kubectl -n NAMESPACE VERB KIND/NAME`. Null if the workload or its container is unknown, or a tool such as Helm manages it. */
export function workloadCommand(
  { pod, workload, path, owner }: DeployedCandidate,
  verb: string,
): string | null {
  if (workload === null || path === null || owner !== null) return null;
  return shellStep`kubectl -n ${pod.metadata?.namespace ?? ''} ${verb.split(' ')} ${workload.kind}/${workload.name}`;
}

/** One operation of a JSON Patch. `path` is relative to the container. */
export interface ContainerPatch {
  readonly op: 'add' | 'replace';
  readonly path: string;
  readonly value: unknown;
}

export function patchContainerCommand(
  deployed: DeployedCandidate,
  changes: readonly ContainerPatch[],
): string | null {
  const lines = changes.map(
    (each) => `  ${JSON.stringify({ ...each, path: `${deployed.path ?? ''}/${each.path}` })}`,
  );
  const start = workloadCommand(deployed, 'patch');
  return start && `${start} --type=json -p ${quoteForShell(`[\n${lines.join(',\n')}]`)}`;
}
