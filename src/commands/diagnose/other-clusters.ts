/**
 * Drops evidence about other clusters. A pod may run the control plane of another cluster, and log the name of a lock that this cluster has
 * too.
 */
import { hostInIdentity } from '../../core/holder/pod-names.ts';
import { guessWorkloadKey } from '../../diagnosis/evidence/workloads.ts';
import {
  isCandidateFact,
  type DiagnosisEvidence,
  type LockAcquisition,
} from '../../diagnosis/evidence/evidence.ts';
import { usualLeaseMs } from '../../diagnosis/evidence/timing.ts';

/** Forgets what a workload has logged about a lock if one of its pods claims to have won it while another process held it. */
export function dropOtherClusters({ acquisitions, losses, facts }: DiagnosisEvidence): void {
  const keyOf = ({ lock, pod }: Pick<LockAcquisition, 'lock' | 'pod'>) =>
    `${lock} ${guessWorkloadKey(pod) ?? pod}`;
  const stored = new Map(
    acquisitions.filter(({ untilMs }) => untilMs !== undefined).map((each) => [each.lock, each]),
  );
  const foreign = new Set(acquisitions.filter((each) => isRefuted(each, stored.get(each.lock))).map(keyOf));
  if (foreign.size === 0) return;
  keepOnly(acquisitions, (each) => !foreign.has(keyOf(each)));
  keepOnly(losses, (each) => !foreign.has(keyOf(each)));
  keepOnly(facts, (each) => !isCandidateFact(each) || !foreign.has(keyOf(each)));
}

/**
 * Whether a pod logs an acquisition in the middle of the stored term of a holder from another namespace. Only an identity of the form
 * `HOST_UUID` rules out that the pod shares it, or has inherited it.
 */
function isRefuted({ isLogged, atMs, pod }: LockAcquisition, term: LockAcquisition | undefined): boolean {
  if (!isLogged || term === undefined || hostInIdentity(term.holder ?? '') === null) return false;
  const isOther = pod?.split('/')[0] !== term.pod?.split('/')[0];
  return isOther && atMs > term.atMs + usualLeaseMs && atMs < (term.untilMs ?? 0);
}

function keepOnly<Item>(items: Item[], fits: (item: Item) => boolean): void {
  for (const item of items.splice(0)) if (fits(item)) items.push(item);
}
