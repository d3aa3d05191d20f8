/** Finds and explains the problems and anomalies of one lock, for the lock's row in `lockwarden locks`. Pure. */
import { flappingSentence, isFlapping } from '../../../core/memory/flapping.ts';
import { releasedLeaseDurationMs, type LockRecord, type LockRef } from '../../../core/lock.ts';
import {
  deadHolderReportsOf,
  type DurationlessLock,
  type HolderPod,
} from '../../../core/locks/durationless-holders.ts';
import { formatSeconds } from '../../../core/message.ts';
import { isNeighbourLock, isOwnLock, neighbourLockAdvice } from '../../../core/names/neighbours.ts';
import {
  deniesStaleTimes,
  responsiblePolicyFor,
  floorAndOwnSettings,
  type Settings,
} from '../../../core/settings.ts';
import { formatTimeSpan } from '../../../core/time/span.ts';
import type { MonotonicMs } from '../../../core/time/time.ts';
import type { LockDisplayState } from '../../../webhook/judge/lock-view.ts';
import { mayBeElection } from '../../../history/election.ts';
import { formatStep, inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import { camelExplanation } from '../../locks/exception.ts';
import type { FindingCode, LockFinding } from '../../locks/finding-codes.ts';
import { electionRiskFindings, findingsOf } from '../../locks/lock-findings.ts';
import type { LockHistory } from '../../locks/lock-history.ts';
import {
  clockSkewWarning,
  leaseOpensEarlyWarning,
  leaseTooShortWarning,
  leaseTooLongWarning,
  lateRenewalWarning,
  unreadableLockWarning,
  untimedWarning,
} from '../../locks/remarks.ts';
import type { PodIndex } from '../snapshot/pods/pod-index.ts';
import type { LockDiagnosis } from '../snapshot/snapshot.ts';
import { objectNameLengthMax } from '../../../core/names/object-name.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';

interface FindingInputs {
  readonly view: LockDisplayState;
  readonly pod: HolderPod | null;
  readonly pods: PodIndex;
  /** The holder's process is proven to have ended. */
  readonly hasEnded: boolean;
  readonly history: LockHistory;
  readonly at: MonotonicMs;
  /** The settings in force. Null if neither a policy nor the defaults cover the lock. */
  readonly settings: Settings | null;
  /** Why the lock is not checked: it is excluded, or lockwarden is not registered. Null if neither is known. */
  readonly whyUnchecked: string | null;
  readonly ownNamespace: string;
  readonly durationless: DurationlessLock | null;
  /** The YAML of the policy for a program that takes over early by design, as Apache Camel does. */
  readonly camelPolicy: string | null;
  /** The YAML to suggest for a shared identity. */
  readonly onePodPolicy: () => string | null;
  readonly diagnosed?: LockDiagnosis | undefined;
  /** Why the lock seems abandoned, such as a deleted workload. */
  readonly abandoned?: string | undefined;
  readonly hazards?: readonly LockFinding[] | undefined;
}

/** LIMIT: a candidate may be about to take an expired lock. client-go retries every 2 s plus up to 120 % jitter: 4.4 s. */
const candidateRetryMs = 5_000;
/** LIMIT: most programs leave their lock to expire when their pod is replaced. Up to this lease, that wait is an ordinary handover. */
const handoverMaxMs = 60_000;

/**
 * The advice for an abandoned lock. A pod that fails to acquire a lock leaves no trace in it, so only its log can tell an outage from a
 * leftover.
 */
const adviceToDelete = (): string =>
  `The lock may be deleted, unless a pod fails to take it: ${inlineStep`lockwarden diagnose`} reads the logs`;
/** The advice under `staleRenewTime: Deny`. A replica reports the rejection of a candidate only after some seconds. */
const adviceOnStaleTimes = (): string =>
  `Or a policy rejects its candidates because their clocks are behind, and then deleting the lock does not help: ${inlineStep`lockwarden diagnose`} reads the logs`;

export function rowFindingsOf(inputs: FindingInputs): readonly LockFinding[] {
  const { view, history, settings, whyUnchecked, durationless, camelPolicy, abandoned } = inputs;
  const unguarded = whyUnchecked && `it is not checked: ${whyUnchecked}`;
  if (electsNobody(inputs)) return findingsOf({ unguarded });
  // The other checks are about a running election. The watch may have delivered a new holder since the diagnosis.
  if (abandoned !== undefined && (view.lease === 'expired' || view.lease === 'free')) {
    const advice = settings !== null && deniesStaleTimes(settings) ? adviceOnStaleTimes() : adviceToDelete();
    return findingsOf({ abandoned: `${printable(abandoned)}. ${advice}`, unguarded });
  }
  const held = history.record?.holder == null ? null : history.record;
  // A release sets the lease to one second, and some clients leave their identity in the lock. That says nothing about their leases.
  const mayBeReleased = view.lease === 'expired' && held?.leaseDurationMs === releasedLeaseDurationMs;
  const timed = mayBeReleased ? null : held;
  const foreseen = electionRiskFindings(history, inputs.ownNamespace, inputs.hazards, inputs.at);
  const messages = {
    expired: expired(inputs),
    'no-candidate': noCandidate(inputs),
    'pod-gone': durationless === null ? podGone(inputs) : holdersGone(durationless),
    'needs-policy': camelPolicy && `${camelExplanation}, and lockwarden rejects that while the lease is live`,
    restarts: inputs.diagnosed?.restarts ?? crashedAfterRelease(inputs),
    flapping: flapping(inputs),
    // The renew times of lockwarden's own Leases can look too old with a correct clock. The heartbeat's is that of the last proof, and a
    // later write to any of them, as to add a label, renews the managedFields timestamp.
    'clock-off': isOwnLock(view, inputs.ownNamespace)
      ? null
      : clockSkewWarning(history, ' (--watch can prove it)'),
    durations: leaseTooLongWarning(held) ?? (settings && timed && durations(timed, settings, history)),
    untimed:
      settings !== null && durationless === null && view.lease === 'untimed' ? untimedWarning(held) : null,
    unreadable: unreadableLockWarning(history),
    'own-namespace': isNeighbourLock(view, inputs.ownNamespace) ? neighbourLockAdvice : null,
    unguarded,
    ...(isExpiredTimer(inputs) && { expired: null, 'no-candidate': null, 'pod-gone': null }),
  };
  return findingsOf(messages, foreseen).map((each) => withPolicy(each, inputs));
}

/**
 * Whether a Lease is only a liveness signal, like a node's, so that its expiry is not a missing leader. An expired Lease that is named
 * after its holder and has no acquire time counts as one in any namespace.
 */
function electsNobody({ view, history: { record }, settings, ownNamespace }: FindingInputs): boolean {
  if (view.namespace === ownNamespace) return false;
  if (!mayBeElectionLock(view, ownNamespace)) return settings === null;
  if (record?.holder == null || record.acquireTime !== null || record.leaseDurationMs === null) return false;
  return view.lease === 'expired' && `-${view.name}`.endsWith(`-${record.holder}`);
}

/**
 * Whether an expired Lease seems to be a timer, which is meant to expire, and no election. A diagnosed incident speaks for an election: a
 * replica has seen renewals, or the holder has failed.
 */
function isExpiredTimer({ view, history: { term }, pod, diagnosed, ownNamespace }: FindingInputs): boolean {
  if (view.lease !== 'expired' || term === null || isOwnLock(view, ownNamespace)) return false;
  if (term.use === null && diagnosed !== undefined) return false;
  return !mayBeElection({ ...term, pod: pod?.name ?? null });
}

const onePodInForce =
  'The policy that leaves one leader is in force. This report ends within a minute after it has taken effect';

/** Adds the YAML of the policy that would solve a finding, or says that this policy is in force already. */
function withPolicy(finding: LockFinding, inputs: FindingInputs): LockFinding {
  const { code, message } = finding;
  if (code !== 'needs-policy' && code !== 'shared-identity') return finding;
  if (code === 'shared-identity' && inputs.settings?.onePodPerIdentity === true)
    return { ...finding, message: `${message}. ${onePodInForce}` };
  const policy = code === 'needs-policy' ? inputs.camelPolicy : inputs.onePodPolicy();
  return policy === null ? finding : { ...finding, policy };
}

/** The findings of a ConfigMap lock without a leader annotation. */
export function durationlessFindingsOf(durationless: DurationlessLock): readonly LockFinding[] {
  return findingsOf({ 'pod-gone': holdersGone(durationless) });
}

function holdersGone(durationless: DurationlessLock): string | null {
  const all = deadHolderReportsOf(durationless, formatStep);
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
  const why = cause === undefined ? '' : ` (${cause}: see ${inlineStep`lockwarden diagnose`})`;
  return `its lease of ${formatSeconds(leaseDurationMs)} expired ${formatTimeSpan(overMs)} ago, and nobody has taken it${why}`;
}

function noCandidate({ view: { lease }, diagnosed }: FindingInputs): string | null {
  const incident = diagnosed?.open.find(({ cause }) => cause === 'NoCandidate');
  if (incident === undefined || (lease !== 'free' && lease !== 'expired')) return null;
  return `nobody has led since ${formatRfc3339Seconds(Date.parse(incident.time))}, although the pod ${printable(incident.pod ?? '')} runs: see ${inlineStep`lockwarden diagnose`}`;
}

/** Describes a free lock whose last holder has crashed. Many programs release their lock on the way out, even if they exit for an error. */
function crashedAfterRelease({ view: { lease }, diagnosed }: FindingInputs): string | null {
  const incident = diagnosed?.open.find(({ cause }) => cause === 'Crashed' || cause === 'OutOfMemory');
  if (incident === undefined || lease !== 'free') return null;
  return `nobody has led since ${formatRfc3339Seconds(Date.parse(incident.time))}, and the process in its last holder’s pod ${printable(incident.pod ?? '')} has ended (${incident.cause}: see ${inlineStep`lockwarden diagnose`})`;
}

/**
 * Describes a holder whose pod no longer runs. A guessed pod is not reported while the lease is live, because the identity may name
 * something else.
 */
function podGone({ pod, hasEnded, view: { lease, leaseDurationMs } }: FindingInputs): string | null {
  if (hasEnded && lease === 'live' && (leaseDurationMs ?? 0) <= handoverMaxMs) return null;
  if (pod?.state !== 'gone' || lease === 'free') return null;
  const name = printable(`${pod.namespace}/${pod.name}`, 2 * objectNameLengthMax);
  const caveat = lease === 'live' && !hasEnded ? ', but its process may still run' : '';
  if (pod.told === 'judged') return `the pod ${name} took it, and is gone or has ended${caveat}`;
  if (lease === 'live') return null;
  return `by its identity its holder is the pod ${name}, and no such pod runs`;
}

/**
 * Describes a lock that keeps changing holders. Only the losses that the command has seen count. A holder whose pod is gone was replaced,
 * which is no fault.
 */
function flapping({ history, at, pods }: FindingInputs): string | null {
  const { namespace } = history.lock;
  const losses = history.losses.filter(
    ({ holder }) => pods.byIdentity(holder, namespace, { isLive: false })?.state !== 'gone',
  );
  return isFlapping(losses, at) ? flappingSentence : null;
}

function durations(held: LockRecord, settings: Settings, history: LockHistory): string | null {
  const leaseMs = held.leaseDurationMs;
  if (leaseMs === null) return null;
  for (const each of floorAndOwnSettings(settings)) {
    const { min, max } = each.leaseDurationMs;
    const policy = responsiblePolicyFor(each, 'LeaseDurationOutOfBounds');
    if (min !== null && leaseMs < min)
      return `its lease of ${formatSeconds(leaseMs)} is shorter than the ${formatSeconds(min)} that ${policy} asks for`;
    if (max !== null && leaseMs > max)
      return `its lease of ${formatSeconds(leaseMs)} is longer than the ${formatSeconds(max)} that ${policy} allows`;
  }
  return (
    leaseTooShortWarning(held, settings.toleranceMs) ??
    lateRenewalWarning(history, leaseMs) ??
    leaseOpensEarlyWarning(held, settings.toleranceMs)
  );
}

/** Whether a finding is about one of lockwarden's own locks, and only a symptom of its outage. Commands report the outage instead. */
export function isDueToOwnOutage(code: FindingCode, lock: LockRef, ownNamespace: string): boolean {
  return (code === 'expired' || code === 'pod-gone') && isOwnLock(lock, ownNamespace);
}
