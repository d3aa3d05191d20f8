/** The candidates of a lock are the pods that want it. They are kept beside its terms, so that a renewal costs nothing more. Pure. */

export interface ElectionCandidatePod {
  /** `NAMESPACE/NAME`. A holder that is no known pod has its identity here. */
  readonly pod: string;
  /** `KIND/NAMESPACE/NAME`: by the pod's owner if the pod was read, and else by its name. */
  readonly workload: string;
  /** What the pod was last seen to do with the lock. `none`: it is only a replica of a candidate, in any revision. */
  readonly did: 'held' | 'failed' | 'waited' | 'none';
  /** When the pod did that, in Unix milliseconds; 0 for `none`. */
  readonly atMs: number;
  /** `unknown`: the pods of its namespace were not listed, so it or another replica may run. */
  readonly state: 'runs' | 'gone' | 'unknown';
  /** The holder that the pod waits for, if its log names one. */
  readonly waitsFor: string | null;
  /** Whether the pod holds the lock at the end of the evidence. */
  readonly isHolder?: boolean;
  /** Whether the pod uses the lock as a mutex, or as the lock of its node. Several workloads may do so on purpose. */
  readonly mayShare?: boolean;
}

/** LIMIT: more pods than a few rollouts of a few workloads have. */
const candidatesMax = 32;

/**
 * Adds a candidate, and keeps only the latest entry of each pod, oldest first. Beyond the limit, the oldest pod is dropped that is not the
 * last of its workload.
 */
export function withCandidateAddedOrUpdated(
  known: readonly ElectionCandidatePod[],
  seen: ElectionCandidatePod,
): readonly ElectionCandidatePod[] {
  const same = known.find(({ pod }) => pod === seen.pod);
  if (same !== undefined && same.atMs > seen.atMs) return known;
  const all = [...known.filter((each) => each !== same), seen].sort((a, b) => a.atMs - b.atMs);
  if (all.length <= candidatesMax) return all;
  const spare = all.findIndex(
    (each, index) => all.findLastIndex((other) => other.workload === each.workload) > index,
  );
  return all.toSpliced(Math.max(0, spare), 1);
}
