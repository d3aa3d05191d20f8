/** Regular expressions for the names of a workload's pods, and for their holder identities. */
import {
  deploymentPodSuffixPattern,
  statefulSetOrdinalPattern,
  randomPodSuffixPattern,
} from '../../core/pod-names.ts';

/** LIMIT: a host name ends after 63 characters, and identities are made of host names. */
export const podNameLengthMax = 63;

/**
 * Kubernetes cuts a generated name after 58 characters, and then adds the random ones.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/storage/names/generate.go (MaxGeneratedNameLength)
 */
const generatedMax = 58;
const hashMax = 10;
/** LIMIT: leaves three characters of the hash. With fewer, the pods of `NAME-cainjector` would look like those of `NAME`. */
export const workloadNameLengthMax = generatedMax - '-'.length - 3;

/** The suffixes of a Deployment's pods. After a long name, the end of the hash and its `-` are cut off. */
function deploymentSuffix(workload: string): string {
  const room = generatedMax - `${workload}-`.length;
  const isCut = room <= hashMax && workload.length <= workloadNameLengthMax;
  return isCut
    ? `(${deploymentPodSuffixPattern}|[4-9bcdf]{${room}}${randomPodSuffixPattern})`
    : deploymentPodSuffixPattern;
}

/** Matches the names of the pods of a workload. It matches no pod of a Deployment whose name is longer than `workloadNameMax`. */
export function workloadPodNamePattern(workload: string): string {
  return `^${escaped(workload)}-(${deploymentSuffix(workload)}|${randomPodSuffixPattern}|${statefulSetOrdinalPattern})$`;
}

/**
 * Matches identities that begin with a pod name of the workload. Most clients add nothing, or `_` and a UUID (controller-runtime). Only a
 * Deployment's pod name may be followed by `-`. After others, it could be another workload's name (`operator-0-backup`).
 */
export function workloadHolderIdentityPattern(workload: string): string {
  return `^${escaped(workload)}-(${deploymentSuffix(workload)}([^a-z0-9]|$)|(${randomPodSuffixPattern}|${statefulSetOrdinalPattern})([^-a-z0-9]|$))`;
}

/** Whether an identity begins with this pod's name. Mirrors `isOfPod` in expressions.ts. */
export function identityStartsWithPodName(pod: string, identity: string): boolean {
  return identity.startsWith(pod) && !/^[a-z0-9]/.test(identity.slice(pod.length));
}

/** The workloads that a pod of this name may belong to, shortest name first. */
export function possibleWorkloadNamesOfPod(pod: string): readonly string[] {
  const prefixes = [2, 1].map((suffixes) => pod.split('-').slice(0, -suffixes).join('-'));
  return prefixes.filter((workload) => new RegExp(workloadPodNamePattern(workload)).test(pod));
}

/** The name of a pod that could be a sibling of this one. */
export function madeUpSiblingPodName(pod: string): string {
  return `${pod.slice(0, -1)}${pod.endsWith('2') ? '4' : '2'}`;
}

function escaped(workload: string): string {
  return workload.replaceAll('.', '[.]');
}
