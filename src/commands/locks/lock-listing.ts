/** Builds the report of `lockwarden locks` from a snapshot of the cluster. Pure. */
import type { FindingCode } from '../../inspect/locks/finding-codes.ts';
import { assessCluster, worstGeneralProblem } from '../../inspect/cluster/checks/assessment.ts';
import type { ClusterProblem } from '../../inspect/cluster/checks/causes.ts';
import type { LockwardenHealth } from '../../inspect/cluster/snapshot/health/health.ts';
import { ignoredLabelsIn, type IgnoredLabel } from '../../inspect/cluster/checks/ignored-labels.ts';
import type { UnreadData } from '../../inspect/cluster/snapshot/limits.ts';
import { lockedOutLocksIn, type LockedOutLock } from '../../inspect/cluster/checks/lockouts.ts';
import {
  fenceProblemOf,
  policyProblemsIn,
  type PolicyProblem,
} from '../../inspect/cluster/checks/policy-problems.ts';
import type { LockRow } from '../../inspect/cluster/rows/lock-rows.ts';
import { shownLimitsOf } from '../../inspect/cluster/snapshot/team-limits.ts';
import { hasTrials, unreadDataOf, type ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import {
  unmatchedPoliciesIn,
  type UnmatchedPolicy,
} from '../../inspect/cluster/checks/unmatched-policies.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { addOnPolicyYaml } from './add-on-policy.ts';

export interface LockListing {
  readonly rows: readonly LockRow[];
  readonly state: LockwardenHealth['state'];
  /** The worst problem that weakens the protection of all locks. */
  readonly cause: ClusterProblem | null;
  readonly lockedOut: readonly LockedOutLock[];
  readonly unmatchedPolicies: readonly UnmatchedPolicy[];
  readonly policyProblems: readonly PolicyProblem[];
  readonly ignoredLabels: readonly IgnoredLabel[];
  /** The namespace that is listed. Null means all. */
  readonly namespace: string | null;
  readonly ownNamespace: string;
  /** What could not be read. */
  readonly limits: readonly UnreadData[];
  /** The part of `limits` that a table mentions. */
  readonly shownLimits: readonly UnreadData[];
  /** Whether a team's dry runs answer in place of lockwarden's objects. */
  readonly isTried: boolean;
  /** The problems that show only in a watch of renewals, if no replica is known to be watching. */
  readonly needWatch: readonly FindingCode[];
  /** Risks that the API does not reveal, such as webhooks loaded from files. Each is a clause of a sentence. */
  readonly blindSpots: readonly string[];
  /** The YAML that would protect the add-ons in `kube-system`. Null if none needs it, or policies are unreadable. */
  readonly addOnPolicy: string | null;
}

/** A blind spot: rejecting a second pod that uses the holder's identity leaves no trace in the lock. */
const secondPods = (): string =>
  `whether a policy rejects a second pod with the holder’s identity; ${inlineStep`lockwarden review --cluster`} shows rejections`;

/** A blind spot: with the component leases-only, no replica watches ConfigMap and Endpoints locks. */
const olderRenewals = 'the renewals of ConfigMap and Endpoints locks, unless you add --watch';

export function lockListingOf(snapshot: ClusterSnapshot, namespace: string | null): LockListing {
  const { own, context, findings, ownNamespace } = snapshot;
  const { store, errors } = context.policies;
  const { rows, causes } = assessCluster(snapshot);
  const invalidFences = (context.invalidFences ?? []).map(fenceProblemOf);
  const rejectsSecondPods =
    own.state === 'Running' &&
    rows.some((row) => store.effectiveFor(row)?.settings.onePodPerIdentity === true);
  return {
    rows,
    state: own.state,
    cause: worstGeneralProblem(causes),
    lockedOut: lockedOutLocksIn(snapshot, rows, namespace),
    unmatchedPolicies: unmatchedPoliciesIn(snapshot, rows, namespace),
    policyProblems: [...policyProblemsIn(context.policies, namespace), ...invalidFences],
    ignoredLabels: ignoredLabelsIn(snapshot, namespace),
    namespace,
    ownNamespace,
    limits: unreadDataOf(snapshot),
    shownLimits: shownLimitsOf(snapshot),
    isTried: hasTrials(snapshot),
    // Replicas watch all renewals, and report problems in Events.
    needWatch: ['Running', 'Suspended'].includes(own.state) ? [] : unreported(rows),
    blindSpots: [
      ...findings.blindSpots,
      ...(rejectsSecondPods ? [secondPods()] : []),
      ...(rows.some(({ isOlderInUse }) => isOlderInUse) ? [olderRenewals] : []),
    ],
    addOnPolicy: errors.length === 0 ? addOnPolicyYaml(rows.filter(isUncoveredAddOn), store) : null,
  };
}

/**
 * The problems that only a watch of renewals would show. A problem is left out if a replica's Event has reported it for some lock: a user
 * who may not read whether replicas run may still read their Events.
 */
function unreported(rows: readonly LockRow[]): readonly FindingCode[] {
  const reported = new Set(rows.flatMap(({ findings }) => findings.map(({ code }) => code)));
  return (['shared-identity', 'near-miss'] as const).filter((code) => !reported.has(code));
}

/** Whether the lock is an add-on's, and excluded although a policy could protect it. */
export function isUncoveredAddOn(row: LockRow): boolean {
  return row.enforcement === null && row.hasLease && row.isAddOn === true;
}
