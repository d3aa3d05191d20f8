/** What `locks` reports from a snapshot. Pure. */
import type { FindingCode } from '../../history/finding-codes.ts';
import { assessCluster, worstProblemForAllLocks } from '../cluster/assessment.ts';
import type { ClusterProblem } from '../cluster/causes.ts';
import type { LockwardenHealth } from '../cluster/guard.ts';
import type { UnreadData } from '../cluster/limits.ts';
import { locksWithRejectedCandidatesIn, type LockWithRejectedCandidates } from '../cluster/lockouts.ts';
import type { LockRow } from '../cluster/rows/lock-rows.ts';
import { unreadDataOfSnapshot, type ClusterSnapshot } from '../cluster/snapshot.ts';
import { unmatchedPoliciesIn, type UnmatchedPolicy } from '../cluster/unmatched-policies.ts';
import { kubeSystemAddOnPolicyYaml } from './add-on-policy.ts';

export interface LockListing {
  readonly rows: readonly LockRow[];
  readonly state: LockwardenHealth['state'];
  /** The worst cause that limits the protection of all locks. */
  readonly cause: ClusterProblem | null;
  /** The locks of the namespace that have no leader because of lockwarden. */
  readonly lockedOut: readonly LockWithRejectedCandidates[];
  readonly unmatchedPolicies: readonly UnmatchedPolicy[];
  /** Null: all namespaces. */
  readonly namespace: string | null;
  readonly ownNamespace: string;
  readonly limits: readonly UnreadData[];
  /** The findings that cannot be made without a watch. */
  readonly needWatch: readonly FindingCode[];
  /** The risks that no request can reveal, as clauses of a sentence. */
  readonly blindSpots: readonly string[];
  /** The policy that would protect the add-ons of `kube-system`, as YAML. Null if there are none, or the policies are not known. */
  readonly addOnPolicy: string | null;
}

/** A rejected pod leaves no trace in its lock. */
const secondPods =
  'whether a policy rejects a second pod with the holder’s identity; `lockwarden review --cluster` shows rejections';

export function lockListingOf(snapshot: ClusterSnapshot, namespace: string | null): LockListing {
  const { own, context, findings, ownNamespace } = snapshot;
  const { store, errors } = context.policies;
  const { rows, causes } = assessCluster(snapshot);
  const rejectsSecondPods =
    own.state === 'Running' &&
    rows.some((row) => store.effectiveFor(row)?.settings.onePodPerIdentity === true);
  return {
    rows,
    state: own.state,
    cause: worstProblemForAllLocks(causes),
    lockedOut: locksWithRejectedCandidatesIn(snapshot, rows, namespace),
    unmatchedPolicies: unmatchedPoliciesIn(snapshot, rows, namespace),
    namespace,
    ownNamespace,
    limits: unreadDataOfSnapshot(snapshot),
    // Replicas watch too, and report what they see.
    needWatch: ['Running', 'Suspended'].includes(own.state) ? [] : unreported(rows),
    blindSpots: rejectsSecondPods ? [...findings.blindSpots, secondPods] : findings.blindSpots,
    addOnPolicy:
      errors.length === 0 ? kubeSystemAddOnPolicyYaml(rows.filter(isAddOnLockWithoutPolicy), store) : null,
  };
}

/**
 * The findings that need a watch, apart from those that replicas have reported. A user who cannot see that replicas run may still see their
 * reports.
 */
function unreported(rows: readonly LockRow[]): readonly FindingCode[] {
  const reported = new Set(rows.flatMap(({ findings }) => findings.map(({ code }) => code)));
  return (['shared-identity', 'near-miss'] as const).filter((code) => !reported.has(code));
}

/** Whether it is the lock of an add-on in `kube-system` that a policy could protect, and none covers. */
export function isAddOnLockWithoutPolicy(row: LockRow): boolean {
  return row.enforcement === null && row.hasLease && row.isAddOn === true;
}
