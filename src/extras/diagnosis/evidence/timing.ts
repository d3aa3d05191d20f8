/** The default durations of an election, and the tolerances of a diagnosis. Pure. */

/**
 * The default lease of Kubernetes' components.
 * SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/config/v1alpha1/defaults.go
 */
export const usualLeaseMs = 15_000;
/** The default renew deadline of Kubernetes' components, from the same source. */
export const usualDeadlineMs = 10_000;
/** LIMIT: the times of container states, deletions and managedFields are rounded down to seconds, so they may be this early. */
export const roundingMs = 1_000;
/** LIMIT: failures this close together count as one fault, because leaders renew every few seconds. */
export const simultaneousMs = 5_000;

/**
 * Whether a time is made up. The lines of a log without timestamps get times counted from the start of 1970, so that they coincide with no
 * real event.
 */
export function isUndated(ms: number): boolean {
  return ms < 1e10;
}
