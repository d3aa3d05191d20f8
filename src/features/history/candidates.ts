/**
 * Keeps the list of the pods that compete for a lock. The list is kept apart from the lock's leadership terms, so that it adds no cost to
 * processing a renewal. Pure.
 */

export interface ElectionCandidatePod {
  /** The candidate's pod as `NAMESPACE/NAME`. For a holder that is no known pod, this is the holder's identity. */
  readonly pod: string;
  /** The workload as `KIND/NAMESPACE/NAME`, from the pod's ownerReferences if the pod was read, or else guessed from its name. */
  readonly workload: string;
  /**
   * The last thing that the pod was seen to do with the lock. `none` means that the pod was never seen at the lock, and only belongs to the
   * workload of another candidate, in any revision.
   */
  readonly did: 'held' | 'failed' | 'waited' | 'none';
  /** When the pod was last seen to hold the lock, wait for it or fail to get it, in Unix milliseconds; 0 if never. */
  readonly atMs: number;
  /** Whether the pod still runs. `unknown` means that its namespace's pods were not listed, so it or another replica may run. */
  readonly state: 'runs' | 'gone' | 'unknown';
  /** The identity of the holder that the pod is waiting for, if the pod's log names it. */
  readonly waitsFor: string | null;
  /** Whether the pod holds the lock at the end of the diagnosed period. */
  readonly isHolder?: boolean;
  /** Whether the pod uses the lock as a mutex, or the lock is named after its node. Workloads may share such a lock on purpose. */
  readonly mayShare?: boolean;
}

/** LIMIT: at most this many candidate pods are kept per lock, which is more than a few rollouts of a few workloads create. */
const candidatesMax = 32;

/**
 * Returns the list of a lock's candidates with a new sighting added. The list keeps only the latest sighting of each pod, oldest first. If
 * the list is full, the oldest pod is dropped whose workload has another pod in the list.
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
