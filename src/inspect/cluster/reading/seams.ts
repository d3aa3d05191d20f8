/** What extras add to the reading of a cluster. */
import type { LockRef } from '../../../core/lock.ts';
import type { EffectivePolicy } from '../../../policy/effective.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import { Seam } from '../../../runtime/seam.ts';
import type { LoadedPolicies } from '../snapshot/loaded-policies.ts';
import type { FailoverForecasts, FindingEvidence, HolderDetails } from '../snapshot/snapshot.ts';
import type { ClusterReader } from './cluster-reader.ts';
import type { LockLoader } from './lock-loader.ts';
import type { FetchedLock } from './one-lock.ts';

/** Finds the problems of locks that the lock objects alone do not show, for `status`, `locks` and `explain`. */
export const findingReaders = new Seam<{
  readonly readFindingEvidence: (
    reading: ClusterReader,
    loader: LockLoader,
    policies: LoadedPolicies,
    options: { readonly isThorough: boolean },
  ) => Promise<FindingEvidence>;
}>();

/** Reads what is needed to say, for the locks in `holders`, what would happen if their holders died. */
export const forecastReaders = new Seam<{
  readonly readForecasts: (
    reading: ClusterReader,
    loader: LockLoader,
    store: PolicyStore,
    holders: ReadonlyMap<string, HolderDetails>,
  ) => Promise<FailoverForecasts>;
}>();

/** A lock that an installed fence depends on. */
export interface FencedLock extends Pick<FetchedLock, 'memory' | 'now'> {
  readonly effective: EffectivePolicy | null;
}

/** Finds the faults of one lock's fences for `explain`, each as a clause. `fenced` is null if it has no installed fence. */
export const fenceFaultReaders = new Seam<{
  readonly readFenceFaults: (
    client: ClusterReader['client'],
    lock: LockRef,
    fenced: FencedLock | null,
  ) => Promise<readonly string[]>;
}>();
