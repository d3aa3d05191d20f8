/** Regular expressions for the names of a workload's pods, and for their holder identities. */
import {
  deploymentPodSuffixPattern,
  statefulSetOrdinalPattern,
  randomPodSuffixPattern,
} from '../../core/holder/pod-names.ts';

/** LIMIT: identities are made of host names, which are cut at this length. */
export const podNameLengthMax = 63;

/**
 * The longest prefix of a generated name. Kubernetes cuts the prefix of a generated name after 58 characters, and then appends the random
 * characters.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/storage/names/generate.go (MaxGeneratedNameLength)
 */
const generatedMax = 58;
const hashMax = 10;
/**
 * LIMIT: the longest Deployment name whose pods a fence recognises. It leaves three characters of the pod template hash in the pod's name;
 * with fewer, the pods of `NAME-cainjector` would look like those of `NAME`.
 */
export const workloadNameLengthMax = generatedMax - '-'.length - 3;

/**
 * The pattern for what follows a Deployment's name in the names of its pods. After a long name, Kubernetes cuts off the end of the pod
 * template hash and its `-`.
 */
function deploymentSuffix(workload: string): string {
  const room = generatedMax - `${workload}-`.length;
  const isCut = room <= hashMax && workload.length <= workloadNameLengthMax;
  return isCut
    ? `(${deploymentPodSuffixPattern}|[4-9bcdf]{${room}}${randomPodSuffixPattern})`
    : deploymentPodSuffixPattern;
}

/** Matches the names of a workload's pods, but none of a Deployment whose name is longer than `workloadNameLengthMax`. */
export function podNamePattern(workload: string): string {
  return `^${escaped(workload)}-(${deploymentSuffix(workload)}|${randomPodSuffixPattern}|${statefulSetOrdinalPattern})$`;
}

/**
 * Matches identities that begin with a pod name of the workload. Most clients add nothing, or `_` and a UUID (controller-runtime). Only a
 * Deployment's pod name may be followed by `-`, because after other pod names the result could name another workload (`operator-0-backup`).
 */
export function holderIdentityPattern(workload: string): string {
  return `^${escaped(workload)}-(${deploymentSuffix(workload)}([^a-z0-9]|$)|(${randomPodSuffixPattern}|${statefulSetOrdinalPattern})([^-a-z0-9]|$))`;
}

/** Whether an identity is the pod's name, alone or followed by a separator. It must agree with `isOfPod` in expressions.ts. */
export function startsWithPodName(pod: string, identity: string): boolean {
  return identity.startsWith(pod) && !/^[a-z0-9]/.test(identity.slice(pod.length));
}

/** The names that a pod's workload may have, shortest first. */
export function possibleWorkloadsOf(pod: string): readonly string[] {
  const prefixes = [2, 1].map((suffixes) => pod.split('-').slice(0, -suffixes).join('-'));
  return prefixes.filter((workload) => new RegExp(podNamePattern(workload)).test(pod));
}

/** Makes up the name of another pod of the same workload, by changing the last character. */
export function madeUpSiblingOf(pod: string): string {
  return `${pod.slice(0, -1)}${pod.endsWith('2') ? '4' : '2'}`;
}

function escaped(workload: string): string {
  return workload.replaceAll('.', '[.]');
}
