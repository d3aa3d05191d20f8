/**
 * Keeps the candidates of a lock: the pods that compete for it. They are kept apart from its terms, so that they add no cost to a renewal.
 * Pure.
 */

export interface CandidatePod {
  /** `NAMESPACE/NAME`, or the identity of a holder that is no known pod. */
  readonly pod: string;
  /** The pod's workload as `KIND/NAMESPACE/NAME`, from its ownerReferences if it was read, or else guessed from its name. */
  readonly workload: string;
  /** What the pod last did with the lock. `none`: it only belongs to another candidate's workload, in any revision. */
  readonly did: 'held' | 'failed' | 'waited' | 'none';
  /** When it did that, in Unix milliseconds; 0 if never. */
  readonly atMs: number;
  /** Whether the pod still runs. `unknown`: the namespace's pods were not listed, so it or another replica may run. */
  readonly state: 'runs' | 'gone' | 'unknown';
  /** The holder's identity, if the pod's log names it. */
  readonly waitsFor: string | null;
  /** Whether it holds the lock at the end of the diagnosed period. */
  readonly isHolder?: boolean;
  /** Whether the lock is used as a mutex, or is named after a candidate's node. Workloads may share such a lock on purpose. */
  readonly mayShare?: boolean;
}

/** LIMIT: the candidates that are kept for each lock. A few rollouts of a few workloads create fewer pods. */
const candidatesMax = 32;

/** Keeps the latest sighting of each pod, oldest first. A full list drops the oldest pod whose workload has another, or else the oldest. */
export function withCandidate(known: readonly CandidatePod[], seen: CandidatePod): readonly CandidatePod[] {
  const same = known.find(({ pod }) => pod === seen.pod);
  if (same !== undefined && same.atMs > seen.atMs) return known;
  const all = [...known.filter((each) => each !== same), seen].sort((a, b) => a.atMs - b.atMs);
  if (all.length <= candidatesMax) return all;
  const droppedIndex = all.findIndex(
    (each, index) => all.findLastIndex((other) => other.workload === each.workload) > index,
  );
  return all.toSpliced(Math.max(0, droppedIndex), 1);
}
