/** Finds the problems and anomalies in the row of a lock, each with an explanation. Pure. */
import { flappingHolderChangesMin, flappingWindowMs } from '../../../../core/flapping.ts';
import type { LockRecord, LockRef } from '../../../../core/lock.ts';
import { deadHolderPodReportsOf, type DurationlessLock } from '../../../../core/locks/leaseless-holders.ts';
import { formatDurationInSeconds } from '../../../../core/message.ts';
import {
  isForeignLockInOwnNamespace,
  isLockwardensOwnLock,
  lockInOwnNamespaceAdvice,
} from '../../../../core/neighbours.ts';
import { responsiblePolicyFor, floorAndOwnSettings, type Settings } from '../../../../core/settings.ts';
import { formatTimeSpan } from '../../../../core/span.ts';
import type { MonotonicMs } from '../../../../core/time.ts';
import type { LockDisplayState } from '../../../../enforcement/judge/lock-view.ts';
import { mayBeElectionLock } from '../../../../reports/diagnosis/elections.ts';
import { printable } from '../../../../text/print/text.ts';
import { formatRfc3339Seconds } from '../../../../text/print/words.ts';
import { apacheCamelTakeoverExplanation } from '../../../history/exception.ts';
import type { FindingCode } from '../../../history/finding-codes.ts';
import {
  findingsFromMessages,
  recentElectionRiskMessages,
  type ElectionRiskMessages,
  type LockFinding,
} from '../../../history/lock-findings.ts';
import type { LockHistory } from '../../../history/lock-history.ts';
import {
  holderClockSkewWarning,
  leaseTooShortWarning,
  leaseTooLongWarning,
  renewalAfterExpiryWarning,
  unreadableLockWarning,
  missingLeaseTimingWarning,
} from '../../../history/remarks.ts';
import type { HolderPod } from '../pods/pod-index.ts';
import type { LockDiagnosis } from '../snapshot.ts';

interface FindingInputs {
  readonly view: LockDisplayState;
  readonly pod: HolderPod | null;
  readonly history: LockHistory;
  readonly at: MonotonicMs;
  /** Null if no policy or default covers the lock. */
  readonly settings: Settings | null;
  /** Why the lock is excluded; null if its writes are checked. */
  readonly unguardedWhy: string | null;
  readonly ownNamespace: string;
  readonly leaseless: DurationlessLock | null;
  /** The policy without which lockwarden would reject the lock's program. */
  readonly policy: string | null;
  /** Makes the policy that would leave one leader, if its identity is shared. */
  readonly onePodPolicy: () => string | null;
  readonly diagnosed?: LockDiagnosis | undefined;
  /** Why nobody needs the lock any more. */
  readonly abandoned?: string | undefined;
  readonly hazards?: ElectionRiskMessages | undefined;
}

/** LIMIT: client-go's candidates retry every 2 s plus up to 120 % jitter: 4.4 s. Until then, an expired lock is no finding. */
const candidateRetryMs = 5_000;
/** LIMIT: the longest Kubernetes name. */
const nameMax = 253;

/** A program that may not use the lock leaves no trace in it, so only its log can tell an outage from a leftover. */
const unlessWanted =
  'The lock may be deleted, unless a pod fails to take it: `lockwarden diagnose` reads the logs';

export function findingsForLockRow(inputs: FindingInputs): readonly LockFinding[] {
  const { view, history, settings, unguardedWhy, leaseless, policy, abandoned } = inputs;
  const unguarded = unguardedWhy && `it is not checked: ${unguardedWhy}`;
  if (electsNobody(inputs)) return findingsFromMessages({ unguarded });
  // The other findings are about an election, and this lock no longer has one. A watch may have shown a new holder meanwhile.
  if (abandoned !== undefined && (view.lease === 'expired' || view.lease === 'free'))
    return findingsFromMessages({
      abandoned: `${printable(abandoned)}. ${unlessWanted}`,
      unguarded,
    });
  const held = history.record?.holder == null ? null : history.record;
  const foreseen = recentElectionRiskMessages(history, inputs.ownNamespace, inputs.at, inputs.hazards);
  const findings = findingsFromMessages({
    ...foreseen,
    expired: expired(inputs),
    'no-candidate': noCandidate(inputs) ?? foreseen['no-candidate'],
    'pod-gone': leaseless === null ? podGone(inputs) : holdersGone(leaseless),
    'needs-policy':
      policy && `${apacheCamelTakeoverExplanation}, and lockwarden rejects that while the lease is live`,
    restarts: inputs.diagnosed?.restarts ?? null,
    flapping: flapping(inputs) ?? foreseen.flapping,
    // The heartbeat carries the time of its last proof, and a new label makes any of lockwarden's Leases look late.
    'clock-off': isLockwardensOwnLock(view, inputs.ownNamespace)
      ? null
      : holderClockSkewWarning(history, ' (--watch tells)'),
    durations: leaseTooLongWarning(view, held) ?? (settings && held && durations(held, settings, history)),
    untimed:
      settings !== null && leaseless === null && view.lease === 'untimed'
        ? missingLeaseTimingWarning(held)
        : null,
    unreadable: unreadableLockWarning(history),
    'own-namespace': isForeignLockInOwnNamespace(view, inputs.ownNamespace) ? lockInOwnNamespaceAdvice : null,
    unguarded,
  });
  return findings.map((each) => withPolicy(each, inputs));
}

/**
 * Nobody takes over a heartbeat, so one that has stopped is no lock without a leader. A Lease that is named after its holder, and was never
 * acquired, is a heartbeat in any namespace.
 */
function electsNobody({ view, history: { record }, settings, ownNamespace }: FindingInputs): boolean {
  if (view.namespace === ownNamespace) return false;
  if (!mayBeElectionLock(view, ownNamespace)) return settings === null;
  if (record?.holder == null || record.acquireTime !== null || record.leaseDurationMs === null) return false;
  return view.lease === 'expired' && `-${view.name}`.endsWith(`-${record.holder}`);
}

const onePodInForce =
  'The policy that leaves one leader is in force. This report ends within a minute after it has taken effect';

function withPolicy(finding: LockFinding, { policy, onePodPolicy, settings }: FindingInputs): LockFinding {
  const { code, message } = finding;
  if (code === 'shared-identity' && settings?.onePodPerIdentity === true)
    return { ...finding, message: `${message}. ${onePodInForce}` };
  const cure = code === 'needs-policy' ? policy : code === 'shared-identity' ? onePodPolicy() : null;
  return cure == null ? finding : { ...finding, policy: cure };
}

/** The findings of a ConfigMap that has no election record. */
export function findingsForDurationlessLock(leaseless: DurationlessLock): readonly LockFinding[] {
  return findingsFromMessages({ 'pod-gone': holdersGone(leaseless) });
}

/** Describes the holders whose pods are gone. Each program has its own remedy, so the remedy is part of the message. */
function holdersGone(leaseless: DurationlessLock): string | null {
  const all = deadHolderPodReportsOf(leaseless);
  const remedies = new Set(all.map(({ remedy }) => remedy));
  return all.length === 0
    ? null
    : `${all.map(({ evidence }) => evidence).join('; ')}. ${[...remedies].join(' ')}`;
}

function expired({ view, diagnosed }: FindingInputs): string | null {
  const { lease, leaseDurationMs, renewedAgoMs } = view;
  if (lease !== 'expired' || leaseDurationMs === null || renewedAgoMs === null) return null;
  const overMs = renewedAgoMs.min - leaseDurationMs;
  if (overMs < candidateRetryMs) return null;
  const cause = diagnosed?.open.find(({ cause }) => cause !== 'Unknown' && cause !== 'NoCandidate')?.cause;
  const why = cause === undefined ? '' : ` (${cause}: see \`lockwarden diagnose\`)`;
  return `its lease of ${formatDurationInSeconds(leaseDurationMs)} expired ${formatTimeSpan(overMs)} ago, and nobody has taken it${why}`;
}

function noCandidate({ view: { lease }, diagnosed }: FindingInputs): string | null {
  const incident = diagnosed?.open.find(({ cause }) => cause === 'NoCandidate');
  if (incident === undefined || (lease !== 'free' && lease !== 'expired')) return null;
  return `nobody has led since ${formatRfc3339Seconds(Date.parse(incident.time))}, although the pod ${printable(incident.pod ?? '')} runs: see \`lockwarden diagnose\``;
}

/** An identity may name something other than a pod, so a pod guessed from it is reported only if the lease is not live. */
function podGone({ pod, view: { lease } }: FindingInputs): string | null {
  if (pod?.state !== 'gone' || lease === 'free') return null;
  const name = printable(`${pod.namespace}/${pod.name}`, 2 * nameMax);
  if (pod.told === 'judged') return `the pod ${name} took it, and does not run any more`;
  if (lease === 'live') return null;
  return `by its identity its holder is the pod ${name}, and no such pod runs`;
}

/** Only changes that were seen count. `leaseTransitions` does not: a restore from a backup brings the count of another cluster. */
function flapping({ history, at }: FindingInputs): string | null {
  const recent = history.changedAt.filter((changedAt) => at - changedAt <= flappingWindowMs).length;
  if (recent < flappingHolderChangesMin) return null;
  return `it was seen to change hands ${recent} times in the last ${formatTimeSpan(flappingWindowMs)}`;
}

function durations(held: LockRecord, settings: Settings, { renewals }: LockHistory): string | null {
  const leaseMs = held.leaseDurationMs;
  if (leaseMs === null) return null;
  for (const each of floorAndOwnSettings(settings)) {
    const { min, max } = each.leaseDurationMs;
    const policy = responsiblePolicyFor(each, 'LeaseDurationOutOfBounds');
    if (min !== null && leaseMs < min)
      return `its lease of ${formatDurationInSeconds(leaseMs)} is shorter than the ${formatDurationInSeconds(min)} that ${policy} asks for`;
    if (max !== null && leaseMs > max)
      return `its lease of ${formatDurationInSeconds(leaseMs)} is longer than the ${formatDurationInSeconds(max)} that ${policy} allows`;
  }
  return leaseTooShortWarning(held, settings.toleranceMs) ?? renewalAfterExpiryWarning(renewals, leaseMs);
}

/** Whether a finding only follows from an outage of lockwarden, whose own locks then expire. The outage is reported as the one cause. */
export function isCausedByLockwardenOutage(code: FindingCode, lock: LockRef, ownNamespace: string): boolean {
  return (code === 'expired' || code === 'pod-gone') && isLockwardensOwnLock(lock, ownNamespace);
}
