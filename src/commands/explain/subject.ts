/** Picks from a snapshot of the cluster what `lockwarden explain` needs about one lock. Pure. */
import { describeLock, type LockRef, type RecordWithRequester, type Requester } from '../../core/lock.ts';
import { remedyForReason } from '../../core/reasons.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { findBlockingFailure, describeFailure, worstFailureOf } from '../../webhook/replica/tasks.ts';
import { isSuspendedIn, likeliestThiefOf } from '../../features/protection/protection.ts';
import { assessCluster, worstGeneralProblem } from '../../inspect/cluster/checks/assessment.ts';
import {
  holderClockOf,
  provenBehindMs,
  type HolderClock,
} from '../../inspect/cluster/checks/holder-clock.ts';
import { ignoredLabelsIn } from '../../inspect/cluster/checks/ignored-labels.ts';
import type { LockWithHolderProcess } from '../../inspect/cluster/reading/one-lock.ts';
import {
  currentLockoutsIn,
  isEnforcementKnown,
  protectionIn,
  theftTargetIn,
} from '../../inspect/cluster/rows/claims.ts';
import { lockRowOf, shownFindingsOf, trialOf } from '../../inspect/cluster/rows/lock-rows.ts';
import { unreadDataOf, type ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { policyFaultsOf } from './cluster-faults.ts';
import { shownLimitsOf } from '../../inspect/cluster/snapshot/team-limits.ts';
import { noLeaderPrefix, type ExplanationInputs } from './explanation.ts';
import { whileDownIn, type WhileDown } from './while-down.ts';

const suspendedFenceFault =
  'during a suspension, a fence rejects only if it was printed by an earlier release, or for an installation in another namespace';

/** Gathers what `explain` says about one lock. `clock` is that of its holder, by default as its last renewal shows it. */
export function explanationInputsIn(
  snapshot: ClusterSnapshot,
  lock: LockRef,
  found: LockWithHolderProcess,
  faultsFromReading: readonly string[],
  clock = found.state && holderClockOf(found.state, theftTargetIn(snapshot, lock).now.min),
): ExplanationInputs {
  const { context, own } = snapshot;
  const { store, errors } = context.policies;
  const key = describeLock(lock);
  const row = lockRowOf(snapshot, lock);
  const target = theftTargetIn(snapshot, lock);
  // The API server does not call the webhook for a ConfigMap or Endpoints object without a leader annotation, whatever the policies say.
  const effective = found.state?.reading.kind === 'none' ? null : store.effectiveFor(lock);
  const account = context.accounts.get(key) ?? null;
  const fences = context.fences && (context.fences.get(key) ?? []);
  const { causes, lockedOut } = assessCluster(snapshot, row === null ? [] : [row]);
  const lockouts = lockedOut.filter((each) => each.lock === key);
  const lockoutAdvice = lockouts.length === 0 ? null : lockoutAdviceIn(snapshot, key);
  return {
    ...found,
    ...protectionInputsIn(snapshot, lock),
    ...trialOf(snapshot, lock),
    lock,
    now: target.now,
    object: snapshot.locks.get(lock)?.last?.object,
    pod: row?.pod ?? null,
    findings: row === null ? [] : shownFindingsOf(row),
    durationless: context.durationless.get(key) ?? null,
    account,
    effective,
    store,
    arePoliciesKnown: errors.length === 0 || store.excludesKind(lock),
    isEnforcementKnown: isEnforcementKnown(snapshot),
    installedAtMs: own.installation.installedAtMs,
    isInstalled: isInstalledIn(snapshot),
    ...(effective && { thief: likeliestThiefOf(target, effective.settings) }),
    cause: worstGeneralProblem(causes),
    ifHolderDies: snapshot.context.forecastOf(snapshot, lock),
    ...(lockoutAdvice !== null && { lockoutAdvice }),
    fences,
    faults: [
      ...lockouts.map(({ message }) => noLeaderPrefix + message),
      ...policyFaultsOf(store, lock, presentHolderOf(found, account, clock)),
      ...(fences?.length && isSuspendedIn(own.installation, lock.namespace) ? [suspendedFenceFault] : []),
      ...ignoredLabelsIn(snapshot, lock.namespace).map(({ message }) => message),
      ...faultsFromReading,
    ],
    limits: unreadDataOf(snapshot),
    shownLimits: shownLimitsOf(snapshot),
  };
}

/** How well the lock is protected, now and while lockwarden is down. If the first is not known, a replica's failure may say why. */
function protectionInputsIn(
  snapshot: ClusterSnapshot,
  lock: LockRef,
): WhileDown & Pick<ExplanationInputs, 'protection' | 'failure'> {
  const protection = protectionIn(snapshot, lock);
  const whileDown = whileDownIn(snapshot, lock, protection);
  if (protection !== null) return { ...whileDown, protection };
  const { obstacle, failures } = snapshot.own;
  const failure = obstacle?.isUnprovable ? findBlockingFailure(failures, 'proof') : worstFailureOf(failures);
  return { ...whileDown, ...(failure && { failure: `a replica ${describeFailure(failure)}` }) };
}

/** What is needed to check whether the policies would reject the present holder. Null if the lock is free. */
function presentHolderOf(
  { state }: LockWithHolderProcess,
  requester: Requester | null,
  clock: HolderClock | null,
): RecordWithRequester | null {
  const record = lockRecordOf(state);
  if (record?.holder == null || clock === null) return null;
  return { record, requester, clockBehindMs: provenBehindMs(clock) };
}

/** Whether lockwarden is installed and turned on. Null if an unread webhook configuration leaves that open. */
function isInstalledIn({ own: { obstacle }, objects }: ClusterSnapshot): boolean | null {
  if (obstacle === null) return true;
  if (obstacle.kind === 'NotInstalled' || obstacle.kind === 'TurnedOff') return false;
  return objects.configuration.kind === 'unread' ? null : true;
}

/** Says what to correct to end a lockout. Null if there is none, or if it only takes a release. */
function lockoutAdviceIn(snapshot: ClusterSnapshot, lock: string): string | null {
  const lockout = currentLockoutsIn(snapshot).find((each) => each.lock === lock);
  if (lockout === undefined) return null;
  const general = 'Correct the policy that rejects its candidate, or that candidate.';
  return remedyForReason(lockout.reason) ?? (lockout.isReleasable === false ? general : null);
}
