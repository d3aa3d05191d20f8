/** Picks from a snapshot of the cluster what `lockwarden explain` needs about one lock. Pure. */
import { describeLock, type LockRef } from '../../core/lock.ts';
import { remedyForReason } from '../../core/reasons.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { findBlockingFailure, describeFailure, worstFailureOf } from '../../webhook/replica/tasks.ts';
import {
  isSuspendedIn,
  protectionWhileDown,
  rejectsAtOnce,
  likeliestThiefOf,
  type Protection,
} from '../../features/protection/protection.ts';
import type { Lockout } from '../../features/lockouts/lockout.ts';
import { theftMethodsFor } from '../../features/protection/thefts.ts';
import { assessCluster, worstGeneralProblem } from '../../inspect/cluster/checks/assessment.ts';
import { holderClockOf, provenBehindMs } from '../../inspect/cluster/checks/holder-clock.ts';
import { ignoredLabelsIn } from '../../inspect/cluster/checks/ignored-labels.ts';
import type { LockWithHolderProcess } from '../../inspect/cluster/reading/one-lock.ts';
import {
  currentLockoutsIn,
  isEnforcementKnown,
  protectionIn,
  theftTargetIn,
} from '../../inspect/cluster/rows/claims.ts';
import { lockRowOf, shownFindingsOf } from '../../inspect/cluster/rows/lock-rows.ts';
import { unreadDataOf, type ClusterSnapshot } from '../../inspect/cluster/snapshot/snapshot.ts';
import { policyFaultsOf } from './cluster-faults.ts';
import type { ExplanationInputs } from './explanation.ts';

export function explanationInputsIn(
  snapshot: ClusterSnapshot,
  lock: LockRef,
  found: LockWithHolderProcess,
  readFaults: readonly string[],
  clock = found.state && holderClockOf(found.state, theftTargetIn(snapshot, lock).now.min),
): ExplanationInputs {
  const { context, own } = snapshot;
  const { store, errors } = context.policies;
  const key = describeLock(lock);
  const row = lockRowOf(snapshot, lock);
  const target = theftTargetIn(snapshot, lock);
  const protection = protectionIn(snapshot, lock);
  // The API server does not call the webhook for a ConfigMap or Endpoints object without a leader annotation, whatever the policies say.
  const effective = found.state?.reading.kind === 'none' ? null : store.effectiveFor(lock);
  const account = context.accounts.get(key) ?? null;
  const record = lockRecordOf(found.state);
  const fences = context.fences && (context.fences.get(key) ?? []);
  const failure = own.obstacle?.isUnprovable
    ? findBlockingFailure(own.failures, 'proof')
    : worstFailureOf(own.failures);
  const { causes, lockedOut } = assessCluster(snapshot, row === null ? [] : [row]);
  const lockouts = lockedOut.filter((each) => each.lock === key);
  const lockoutAdvice = adviceFor(currentLockoutsIn(snapshot).find((each) => each.lock === key));
  const holding =
    record?.holder == null || clock === null
      ? null
      : { record, requester: account, clockBehindMs: provenBehindMs(clock) };
  return {
    ...found,
    ...whileDownIn(snapshot, lock, protection),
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
    ...(protection === null
      ? failure && { failure: `a replica ${describeFailure(failure)}` }
      : { protection }),
    ...(effective && { thief: likeliestThiefOf(target, effective.settings) }),
    cause: worstGeneralProblem(causes),
    ifHolderDies: snapshot.context.forecastOf(snapshot, lock),
    ...(lockoutAdvice !== null && lockouts.length > 0 && { lockoutAdvice }),
    fences,
    faults: [
      ...lockouts.map(({ message }) => `it has no leader: ${message}`),
      ...policyFaultsOf(store, lock, holding),
      ...(fences?.length && isSuspendedIn(own.installation, lock.namespace)
        ? [
            'during a suspension, a fence rejects only if it was printed by an earlier release, or for an installation in another namespace',
          ]
        : []),
      ...ignoredLabelsIn(snapshot, lock.namespace).map(({ message }) => message),
      ...readFaults,
    ],
    limits: unreadDataOf(snapshot),
  };
}

/** Whether lockwarden is installed and turned on. Null if an unread webhook configuration leaves that open. */
function isInstalledIn({ own: { obstacle }, objects }: ClusterSnapshot): boolean | null {
  if (obstacle === null) return true;
  if (obstacle.kind === 'NotInstalled' || obstacle.kind === 'TurnedOff') return false;
  return objects.configuration.kind === 'unread' ? null : true;
}

/** Says what to correct to end a lockout. Null if there is none, or if it only takes a release. */
function adviceFor(lockout: Lockout | undefined): string | null {
  if (lockout === undefined) return null;
  const general = 'Correct the policy that rejects its candidate, or that candidate.';
  return remedyForReason(lockout.reason) ?? (lockout.isReleasable === false ? general : null);
}

/** Works out what protects the lock while lockwarden is down. */
function whileDownIn(
  snapshot: ClusterSnapshot,
  lock: LockRef,
  protection: Protection | null,
): Pick<ExplanationInputs, 'whileDown' | 'gapWhileDown' | 'rejectsAtOnce' | 'checksReleases'> {
  const { own, context } = snapshot;
  const target = theftTargetIn(snapshot, lock);
  if (target.memory.stored?.state.reading.kind === 'none' || context.policies.store.excludesKind(lock))
    return { whileDown: 'Nothing', gapWhileDown: protection?.gaps[0] ?? null };
  const isUnread = ['Denied', 'ReadFailed', 'CopyBehind'].some((kind) => kind === own.doubt?.kind);
  if (isUnread || own.state === 'Elsewhere') return { whileDown: 'Unknown' };
  const settings = context.policies.store.effectiveFor(lock)?.settings ?? null;
  const { by, gap, checksReleases = false } = protectionWhileDown(own.installation, target, settings);
  if (by !== 'Closed' && context.durationless.has(describeLock(lock)))
    return {
      whileDown: 'Nothing',
      gapWhileDown: { cause: 'Untimed', ways: theftMethodsFor(lock), subjects: [] },
    };
  const dependsOnStandIn = lock.kind === 'Lease' && gap?.cause === 'NoStandIn';
  if (dependsOnStandIn && own.standIn === 'Unknown') return { whileDown: 'Unknown' };
  const atOnce = rejectsAtOnce(own.installation, target, settings);
  return { whileDown: by, gapWhileDown: gap, checksReleases, rejectsAtOnce: atOnce };
}
