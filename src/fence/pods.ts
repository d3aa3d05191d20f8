/** Regular expressions for the names of a workload's pods, and for their holder identities. */

/**
 * The suffixes of pod names: a hash and five random characters for a Deployment, only the characters for a DaemonSet, and a number for a
 * StatefulSet. The alphabets are exact, so that `operator-webhook-…` does not match `operator`.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/util/rand/rand.go (String; SafeEncodeString of a decimal number)
 */
const random = '[bcdfghjklmnpqrstvwxz2456789]{5}';
const hashAndRandom = `[4-9bcdf]{6,10}-${random}`;
const ordinal = '[0-9]{1,4}';

/** LIMIT: a host name ends after 63 characters, and identities are made of host names. */
export const podNameMax = 63;

/**
 * Matches the names of the pods of a workload.
 * LIMIT: a Deployment name of more than 46 characters is truncated in pod names. Then nothing matches, and nobody is refused.
 */
export function podPattern(workload: string): string {
  return `^${escaped(workload)}-(${hashAndRandom}|${random}|${ordinal})$`;
}

/**
 * Matches identities that begin with a pod name of the workload. Most clients add nothing, or `_` and a UUID (controller-runtime). Only a
 * Deployment's pod name may be followed by `-`. After others, it could be another workload's name (`operator-0-backup`).
 */
export function identityPattern(workload: string): string {
  return `^${escaped(workload)}-(${hashAndRandom}([^a-z0-9]|$)|(${random}|${ordinal})([^-a-z0-9]|$))`;
}

/** Whether an identity begins with this pod's name. Mirrors `isOfPod` in expressions.ts. */
export function isIdentityOf(pod: string, identity: string): boolean {
  return identity.startsWith(pod) && !/^[a-z0-9]/.test(identity.slice(pod.length));
}

/** The workloads that a pod of this name may belong to, shortest name first. */
export function workloadsOf(pod: string): readonly string[] {
  const prefixes = [2, 1].map((suffixes) => pod.split('-').slice(0, -suffixes).join('-'));
  return prefixes.filter((workload) => new RegExp(podPattern(workload)).test(pod));
}

function escaped(workload: string): string {
  return workload.replaceAll('.', '[.]');
}
