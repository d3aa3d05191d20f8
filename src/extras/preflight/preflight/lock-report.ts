/** Builds the part of the `lockwarden preflight` report that is about one lock. Pure. */
import { mayHaveStampOfOtherWrite } from '../../../core/holder/clock.ts';
import { isSecondPodViolation } from '../../../symptoms/shared-identity.ts';
import { lastingStaleClause } from '../../../core/clauses.ts';
import type { LockRef } from '../../../core/lock.ts';
import { formatSeconds } from '../../../core/message.ts';
import { clockBehindMaxMs } from '../../../core/rules/stale-renew-time.ts';
import { deniesStaleTimes, type Settings } from '../../../core/settings.ts';
import type { Interval } from '../../../core/time/time.ts';
import { whyExcluded } from '../../../policy/built-in.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import type { ElectionClient } from '../../../inspect/locks/client-form.ts';
import { camelExplanation, wouldRejectCamel } from '../../../inspect/locks/exception.ts';
import type { PastWriteCheckerOptions } from '../past-writes/past-write-checker.ts';
import type { LockFinding } from '../../../inspect/locks/finding-codes.ts';
import { electionRiskFindings } from '../../../inspect/locks/lock-findings.ts';
import type { LockHistory } from '../../../inspect/locks/lock-history.ts';
import { printableName } from '../../../webhook/judge/lock-view.ts';
import {
  clockSkewWarning,
  leaseTooShortWarning,
  leaseTooLongWarning,
  lateRenewalWarning,
  unreadableLockWarning,
  untimedWarning,
} from '../../../inspect/locks/remarks.ts';
import type { ViolationCounts } from '../../../inspect/locks/verdicts.ts';
import { leasesOnlyReason } from '../../../policy/leases-only.ts';

/** What `preflight` has seen of one lock, and how lockwarden would treat it. Values that were not observed are null. */
export interface PreflightLock extends LockRef, Readonly<Omit<ViolationCounts, 'add'>> {
  readonly exists: boolean;
  readonly holder: string | null;
  /** Whether lockwarden would check the writes to this lock. */
  readonly guarded: boolean;
  /** Why the lock is excluded, as a phrase. Null if the lock would be checked. */
  readonly unguardedWhy: string | null;
  /** Set for a ConfigMap or Endpoints lock if the user may not read whether the installation protects only Leases. */
  readonly mayBeExcluded?: true;
  readonly policies: readonly string[];
  readonly client: ElectionClient | null;
  readonly agents: readonly string[];
  readonly leaseDurationMs: number | null;
  readonly writes: number;
  readonly renewals: number;
  readonly renewedEveryMs: number | null;
  readonly longestGapMs: number | null;
  readonly holderChanges: number;
  readonly deletions: number;
  /** How many times the watch or the audit log has missed writes to this lock, or may have. */
  readonly unseen: number;
  /** The holder's clock minus the API server's. */
  readonly clockOffsetMs: Interval | null;
  /** Whether the holder's clock is so far behind that its next takeover would be rejected. */
  readonly nextTakeoverDenied: boolean;
  /** Whether the lock belongs to Apache Camel, which takes locks early by design, and would be rejected without a policy. */
  readonly needsPolicy: boolean;
  readonly remarks: readonly string[];
  /** Risks with or without lockwarden, such as dangerously late renewals. */
  readonly findings: readonly LockFinding[];
}

export function preflightLockOf(
  history: LockHistory,
  { store, ownNamespace }: PastWriteCheckerOptions,
): PreflightLock {
  const { lock, record, renewals, verdicts } = history;
  const effective = store.effectiveFor(lock);
  const needsPolicy =
    effective !== null && wouldRejectCamel(lock, history.lastHeld?.object, effective.settings, null);
  return {
    ...lock,
    exists: history.last !== null,
    holder: record?.holder == null ? null : printableName(record.holder),
    guarded: effective !== null,
    unguardedWhy: effective === null ? whyExcluded(lock, ownNamespace, store.excludesKind(lock)) : null,
    policies: effective?.policies.map(describePolicy) ?? [],
    client: history.client(),
    agents: [...history.agents].map(printableName),
    leaseDurationMs: leaseMsOf(history),
    writes: history.writes,
    renewals: renewals.count,
    renewedEveryMs: renewals.everyMs,
    longestGapMs: renewals.longestMs,
    holderChanges: history.holderChanges,
    deletions: history.deletions,
    unseen: history.unseen,
    clockOffsetMs: history.clockOffset(),
    nextTakeoverDenied: effective !== null && isNextTakeoverDenied(history, effective.settings),
    unjudged: verdicts.unjudged,
    denied: verdicts.denied,
    deniedByDefaults: verdicts.deniedByDefaults,
    deniedByStrict: verdicts.deniedByStrict,
    calls: verdicts.calls,
    offences: verdicts.offences.map((offence) => ({
      ...offence,
      by: offence.by.map(printableName),
    })),
    needsPolicy,
    remarks: effective === null ? [] : remarksAbout(history, effective.settings, needsPolicy),
    findings: electionRiskFindings(history, ownNamespace),
  };
}

/** Whether the component leases-only excludes the lock. */
export function isKindExcluded({ unguardedWhy }: PreflightLock): boolean {
  return unguardedWhy === leasesOnlyReason;
}

function leaseMsOf({ lastHeld }: LockHistory): number | null {
  return lastHeld?.record.leaseDurationMs ?? null;
}

/**
 * Whether the holder's next takeover would be rejected. If the holder's clock is far behind, its new lease already looks expired, and is
 * rejected as `StaleRenewTime`. That rule does not apply to renewals, so the problem shows only when the client next takes a lock.
 */
function isNextTakeoverDenied(history: LockHistory, { enforcement, toleranceMs }: Settings): boolean {
  const offset = history.clockOffset();
  const leaseMs = leaseMsOf(history);
  if (enforcement.StaleRenewTime !== 'Deny' || offset === null || leaseMs === null) return false;
  // Without an observed renewal, the offset comes from a stamp in `managedFields`, which may be that of another write.
  const isWatched = history.offset.bounds() !== null;
  if (!isWatched && history.last !== null && mayHaveStampOfOtherWrite(history.last.state)) return false;
  return -offset.max >= leaseMs + toleranceMs;
}

function remarksAbout(history: LockHistory, settings: Settings, needsPolicy: boolean): readonly string[] {
  const record = history.lastHeld?.record ?? null;
  const { asked, renewals } = history.verdicts.calls;
  const client = history.client();
  const clock = clockSkewWarning(history);
  return [
    unreadableLockWarning(history),
    untimedWarning(record),
    leaseTooShortWarning(record, settings.toleranceMs),
    leaseTooLongWarning(record),
    lateRenewalWarning(history, leaseMsOf(history)),
    clock && withConsequence(clock, history, settings),
    asked > 0 &&
      `${asked} of the first ${renewals} renewals would be sent to lockwarden, because they are not plain`,
    history.verdicts.offences.some(isSecondPodViolation) &&
      'its policy rejects a second pod with the holder’s identity: that is wanted, and does not count as a denial',
    needsPolicy && `${camelExplanation}: it would be denied without the policy below`,
    client?.name === 'Istio' &&
      settings.enforcement.PrematureTakeover === 'Deny' &&
      `${client.name} takes live locks by rules of its own: it would be denied, because PrematureTakeover is set to Deny for this lock`,
  ].filter((remark) => typeof remark === 'string');
}

/** Adds to the warning about a holder's wrong clock what that means for its election. */
function withConsequence(clock: string, history: LockHistory, settings: Settings): string {
  if (isNextTakeoverDenied(history, settings)) {
    const lease = formatSeconds(leaseMsOf(history) ?? 0);
    const isForGood = deniesStaleTimes(settings) || -(history.clockOffset()?.max ?? 0) > clockBehindMaxMs;
    const clause = deniesStaleTimes(settings) ? lastingStaleClause : 'S1';
    const until = isForGood
      ? 'however long it waits'
      : `until that lock has been expired for another ${lease}`;
    return `${clock}, and its lease is only ${lease}: its renewals pass, but its next takeover of a lock would be denied (${clause} StaleRenewTime) ${until}; set the clock, or the time zone if the client writes local time`;
  }
  if (history.client()?.judgesBy !== 'the recorded time') return `${clock}: lockwarden does not go by it`;
  const compared = `${clock}, and its candidates compare the recorded time with theirs`;
  return (history.clockOffset()?.min ?? 0) > 0
    ? `${compared}: they wait longer than they need to`
    : `${compared}: they will take a live lock, and be denied; set the clock`;
}
