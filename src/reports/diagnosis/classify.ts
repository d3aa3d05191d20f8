/**
 * Names the first cause of a loss. Pure.
 *
 * INVARIANT: each cause needs evidence for itself. None follows from the mere absence of the others, and the answer in doubt is `Unknown`.
 */
import { identityContainsPodName } from '../../core/pod-names.ts';
import { isLeaseLiveAtAge, leaseExpiryToleranceMs } from '../history/term.ts';
import { mayDeletedPodHaveReleasedLock, type LockLossCircumstances } from './circumstances.ts';
import type { LockLossCause } from './evidence.ts';
import {
  lossCauseProvenByFailedRequest,
  isUnansweredRequest,
  laterRequestExplainingTimeout,
  failedRequestThatCostLock,
  logLineShowingControlPlaneFault,
  wasApiServerDownForOtherClients,
} from './failed-requests.ts';
import { wasRejectedForDuplicateIdentity } from './failure.ts';
import { wasRequestDelayedInApiServer, slowEtcdReadThresholdMs } from './meanwhile.ts';
import { wasContainerKilledBySignal } from './pod-facts.ts';
import { kubernetesTimestampResolutionMs } from './timing.ts';

/**
 * The rules that find a cause. The first match wins, because one fault brings on others: a leader that cannot renew exits, the pod of a
 * lost node is deleted, and no node reports during an outage.
 */
const rules: readonly ((around: LockLossCircumstances) => LockLossCause | null)[] = [
  sharedIdentity,
  takeover,
  bypassedRelease,
  handover,
  deletion,
  outage,
  failedRequests,
  failedProbe,
  containerEnd,
  request,
  heldUp,
  lostNode,
  explainedByOthers,
  unreachable,
  stall,
];

/** The causes that are not reported for a Lease that may not be an election, or for a holder that never led. */
const weakCauses: readonly LockLossCause[] = [
  'Unknown',
  'HolderStalled',
  'NoCandidate',
  'ControlPlaneUnavailable',
];

/** The causes of the incidents in the circumstances: none if the holder kept its lock, and two if the lock stayed vacant for another reason. */
export function causesOfLockLoss(around: LockLossCircumstances): readonly LockLossCause[] {
  const { loss, end } = around;
  // After a late renewal, the same identity still holds the lock. That is a loss only if the process logged that it gave up, or was
  // restarted.
  if (loss.ending === 'paused' && loss.gaveUpMs === null && end?.isOnly !== true) return [];
  // A standby that a policy rejects is healthy.
  if (loss.ending === 'blocked' && isSecondPod(around)) return [];
  const cause = rootCauseOfLockLoss(around);
  const isFinished = cause === 'Crashed' && end?.exitCode === 0;
  if ((!loss.isElection || loss.wasOnlyGranted === true) && around.bypass === null)
    return weakCauses.includes(cause) || isFinished ? [] : [cause];
  const later = whyVacant(around) ?? whyTakenLate(around);
  if (later === null || later === cause) return [cause];
  return ['Released', 'HolderStalled', 'Unknown'].includes(cause) ? [later] : [cause, later];
}

/** Why the term ended. Any other cause of the loss says why the lock stayed vacant. */
export function rootCauseOfLockLoss(around: LockLossCircumstances): LockLossCause {
  for (const rule of rules) {
    const cause = rule(around);
    if (cause !== null) return cause;
  }
  return 'Unknown';
}

function isSecondPod({ failures }: LockLossCircumstances): boolean {
  const last = failures.findLast(({ error }) => error === 'admission');
  return last !== undefined && wasRejectedForDuplicateIdentity(last);
}

function sharedIdentity(around: LockLossCircumstances): LockLossCause | null {
  const { ending, holder, process, next, gaveUpMs } = around.loss;
  if (ending === 'shared' || isSecondPod(around)) return 'SharedIdentity';
  if (
    ending !== 'replaced' ||
    process === null ||
    next?.process == null ||
    next.process === process ||
    gaveUpMs !== null
  )
    return null;
  // With another identity, the first process would have given up within its lease.
  const isSameIdentity =
    holder !== null && holder === next.holder && ranAt(around, next.atMs + around.leaseMs);
  return isSameIdentity || around.hasLedOn ? 'SharedIdentity' : null;
}

function takeover(around: LockLossCircumstances): LockLossCause | null {
  const { loss, end } = around;
  const { ending, gaveUpMs, next, releaser, releasedMs } = loss;
  const stoppedMs = Math.min(gaveUpMs ?? Infinity, (end?.atMs ?? Infinity) + kubernetesTimestampResolutionMs);
  if (releaser === 'deleter' && gaveUpMs !== null && gaveUpMs > (releasedMs ?? 0)) return 'LockDeleted';
  const isTaken = ending === 'taken' || (ending === 'replaced' && around.bypass?.change === 'takeover');
  if ((!isTaken && !wasEmptiedAndTaken(around)) || stoppedMs <= (next?.atMs ?? 0)) return null;
  return releaser === 'deleter' ? 'LockDeleted' : 'TakenEarly';
}

/** Whether somebody other than the holder freed a lock that was being renewed, and the next term began before the old lease had expired. */
function wasEmptiedAndTaken({ loss, leaseMs, dueMs, deletion }: LockLossCircumstances): boolean {
  const { holder, next, releaser, releaserPod: pod, releasedMs, atMs } = loss;
  if (
    next === null ||
    releasedMs === null ||
    next.holder === holder ||
    releaser === 'lockwarden' ||
    deletion !== null
  )
    return false;
  const isByNext =
    pod !== null &&
    identityContainsPodName(next.holder ?? '', pod) &&
    !identityContainsPodName(holder ?? '', pod);
  return (
    (releaser !== null || isByNext) &&
    releasedMs <= (dueMs ?? Infinity) &&
    isLeaseLiveAtAge(next.atMs - atMs, leaseMs)
  );
}

/**
 * The cause of a release that bypassed lockwarden, so that its author is unknown. A holder that led on until it found the lock taken has
 * not released it.
 */
function bypassedRelease({ bypass, loss, deletion }: LockLossCircumstances): LockLossCause | null {
  if (bypass === null || loss.ending !== 'released' || deletion !== null) return null;
  return loss.gaveUpMs !== null && loss.gaveUpMs > (loss.next?.atMs ?? Infinity) ? 'TakenEarly' : 'Unknown';
}

/**
 * A holder that a coordinated election asks to step down stops renewing, and logs a failure to renew. Not every program then releases its
 * lock.
 */
function request({ loss }: LockLossCircumstances): LockLossCause | null {
  return loss.wasAskedToLeave === true ? 'Released' : null;
}

function handover({ loss, leaseMs, deletion, probeKill }: LockLossCircumstances): LockLossCause | null {
  if (loss.ending === 'released' && loss.wasAskedToLeave === true) return 'Released';
  if (loss.ending !== 'released' || loss.gaveUpMs !== null) return null;
  if (probeKill !== null && deletion === null) return 'ProbeFailed';
  // client-go also releases a lock that it has failed to renew.
  const isPrompt = !loss.isLastRenewal || (loss.releasedMs ?? 0) - loss.atMs < leaseMs / 2;
  return isPrompt || deletion !== null ? 'Released' : null;
}

function deletion(around: LockLossCircumstances): LockLossCause | null {
  const { deletion, loss, leaseMs, end } = around;
  if (deletion === null) return null;
  if (loss.ending !== 'replaced' && loss.ending !== 'silent') return 'PodDeleted';
  // The leader's process had ended before its pod was deleted.
  if (
    loss.heldMs !== null &&
    end?.isOnly === true &&
    end.atMs + kubernetesTimestampResolutionMs < deletion.fromMs
  )
    return null;
  // The end of the term was not seen. But a successor that did not wait for a whole lease has found the lock released.
  const nextMs = loss.next?.atMs ?? Infinity;
  if (loss.isLastRenewal) {
    if (nextMs - loss.atMs >= (2 / 3) * leaseMs) return 'PodDeleted';
    // If the holder wrote nothing after its deletion, somebody else may have released the lock.
    return mayDeletedPodHaveReleasedLock(around) ? 'Released' : 'Unknown';
  }
  // The last renewal may have come a whole retry period before the pod's deletion.
  const leftMs = leaseMs - Math.max(leaseMs / 3, (loss.everyMs ?? 0) + leaseExpiryToleranceMs);
  return nextMs - deletion.fromMs < leftMs ? 'Released' : 'PodDeleted';
}

function outage({
  outage,
  loss,
  leaseMs,
  dueMs,
  end,
  failures,
}: LockLossCircumstances): LockLossCause | null {
  if (
    outage === null ||
    loss.ending === 'waiting' ||
    (loss.ending === 'blocked' && !failures.every(isUnansweredRequest))
  )
    return null;
  if (
    end !== null &&
    (end.atMs + kubernetesTimestampResolutionMs <= outage.fromMs || end.reason === 'OOMKilled')
  )
    return null;
  // A process that was killed before its next renewal was due has not been affected by the outage.
  if (end !== null && wasContainerKilledBySignal(end) && end.atMs <= (dueMs ?? -Infinity)) return null;
  const first = failures[0];
  if (first !== undefined && lossCauseProvenByFailedRequest(first) !== null && first.atMs < outage.fromMs)
    return null;
  // Some clients exit at their first error. All others outlast a short outage.
  const endedInIt = end !== null && !wasContainerKilledBySignal(end) && end.atMs <= outage.toMs;
  const metUntilMs = Math.min(outage.toMs, loss.next?.atMs ?? Infinity);
  const isLong = metUntilMs - Math.max(outage.fromMs, loss.heldMs ?? 0) >= leaseMs / 2;
  return isLong || endedInIt || failures.length > 0 ? 'ControlPlaneUnavailable' : null;
}

function failedRequests(around: LockLossCircumstances): LockLossCause | null {
  const failure = failedRequestThatCostLock(around);
  return failure && lossCauseProvenByFailedRequest(failure);
}

/** A failed probe is the cause only if no renewal had failed before it. The rules for failed renewals come before this one. */
function failedProbe({ probeKill, failures, meanwhile }: LockLossCircumstances): LockLossCause | null {
  const hadFailed =
    failures.some(({ atMs }) => atMs < (probeKill?.atMs ?? 0)) ||
    (meanwhile?.server != null && wasRequestDelayedInApiServer(meanwhile.server));
  return probeKill === null || hadFailed ? null : 'ProbeFailed';
}

/** Finds where the holder's requests were delayed, by comparing them with the reads that a lockwarden replica made at the same time. */
function heldUp({ meanwhile, failures, loss, end }: LockLossCircumstances): LockLossCause | null {
  if (meanwhile === null) return null;
  const { answerMs, peers, server } = meanwhile;
  const hasTimedOut =
    failures.some(isUnansweredRequest) ||
    (!loss.isLogged && end !== null && !wasContainerKilledBySignal(end));
  if (answerMs >= slowEtcdReadThresholdMs) {
    // Slow reads alone may be the replica's own trouble, unless the API server answered other requests at once.
    const isShared =
      hasTimedOut || (server !== null && (wasRequestDelayedInApiServer(server) || peers.late > peers.onTime));
    return isShared ? 'ControlPlaneUnavailable' : null;
  }
  if (server !== null && server.writeMs > 0) return 'BlockedByAdmission';
  if (server !== null && (server.queuedIn !== null || (server.fullLevel !== null && hasTimedOut)))
    return 'Throttled';
  // Reads wait for a slow disk of etcd too. Only admission delays writes alone.
  const timeouts = failures.filter(isUnansweredRequest);
  const isOfWrites =
    timeouts.some(({ isAfterRead }) => isAfterRead) && !timeouts.some(({ isRead }) => isRead);
  return isOfWrites ? 'BlockedByAdmission' : null;
}

/** A timeout does not show its cause, but a later error or another line of the log may. */
function explainedByOthers(around: LockLossCircumstances): LockLossCause | null {
  const [later, sign] = [laterRequestExplainingTimeout(around), logLineShowingControlPlaneFault(around)];
  if (later !== null) return lossCauseProvenByFailedRequest(later) ?? 'ControlPlaneUnavailable';
  return sign && (sign.about === 'webhook' ? 'BlockedByAdmission' : 'ControlPlaneUnavailable');
}

function containerEnd(around: LockLossCircumstances): LockLossCause | null {
  const { end, loss, dueMs, leaseMs } = around;
  if (end === null || loss.gaveUpMs !== null || around.deletion !== null) return null;
  const isOom = end.reason === 'OOMKilled';
  const cause = isOom ? 'OutOfMemory' : around.isKilledNearDeletion ? 'Unknown' : 'Crashed';
  if (dueMs === null) {
    // A process that exits by itself may have released its lock, or have given up. Only its log excludes the latter.
    const isAbrupt = isOom || (loss.isLogged && end.exitCode !== 0 && end.exitCode !== 143);
    return end.isOnly && isAbrupt && loss.ending === 'replaced' ? cause : null;
  }
  if (loss.isClockOff && !isOom && !wasContainerKilledBySignal(end)) return null;
  // A process stalls for a while before the kernel kills it for its memory.
  return end.atMs <= (isOom ? loss.atMs + leaseMs : dueMs) ? cause : null;
}

/** LIMIT: a kubelet reports four times in each lease. One report may be late; after two, the node is away. */
const [nodeLate, nodeLost] = [0.3, 0.6];

function isSilent({ nodeSilence: node }: LockLossCircumstances, share: number): boolean {
  return node !== null && node.toMs - node.fromMs >= share * node.leaseMs;
}

function lostNode(around: LockLossCircumstances): LockLossCause | null {
  return isSilent(around, nodeLost) && around.loss.releasedMs === null ? 'NodeLost' : null;
}

function unreachable(around: LockLossCircumstances): LockLossCause | null {
  const failure = failedRequestThatCostLock(around);
  if (failure === null || around.served !== null) return null;
  return failure.error === 'refused' || wasApiServerDownForOtherClients(around)
    ? 'ControlPlaneUnavailable'
    : null;
}

/** LIMIT: a kubelet reports the end of a container within two seconds. */
const reportMs = 2_000;

/** Whether the pod's status shows that the holder's process still ran at `atMs`. The status of a silent node's pods is stale. */
function ranAt(around: LockLossCircumstances, atMs: number): boolean {
  const isCurrent = around.hasNodeReported !== false && !isSilent(around, nodeLate);
  return isCurrent && (around.ranUntilMs ?? 0) >= atMs;
}

function stall(around: LockLossCircumstances): LockLossCause | null {
  const { loss, leaseMs, failures, served } = around;
  if (!loss.isLastRenewal || ['freed', 'failing', 'shared'].includes(loss.ending)) return null;
  if (loss.ending === 'silent' && loss.gaveUpMs === null) return null;
  const expiredMs = loss.atMs + leaseMs;
  if (failures.length === 0 && loss.isLogged && (loss.gaveUpMs ?? 0) > expiredMs) return 'HolderStalled';
  if (served === null || isSilent(around, nodeLate)) return null;
  if (failures.length === 0) return ranAt(around, expiredMs + reportMs) ? 'HolderStalled' : null;
  if (loss.gaveUpMs !== null && neverArrived(around)) return 'HolderStalled';
  // A timeout may come from a webhook or a queue in the API server. It did not if the audit log has no such request.
  const isCutOff = failures.every((each) =>
    served.isAudited
      ? !each.isAudited && each.error !== 'conflict' && lossCauseProvenByFailedRequest(each) === null
      : each.error === 'refused',
  );
  return isCutOff && loss.gaveUpMs !== null && !wasApiServerDownForOtherClients(around)
    ? 'HolderStalled'
    : null;
}

/** Whether the holder's requests timed out without reaching the API server, and only the holder's node was affected. */
function neverArrived({ meanwhile, failures }: LockLossCircumstances): boolean {
  if (
    meanwhile?.server == null ||
    meanwhile.answerMs >= slowEtcdReadThresholdMs ||
    !failures.every(isUnansweredRequest)
  )
    return false;
  // No webhook delays a read.
  return meanwhile.peers.late === 0 || meanwhile.peers.areLateOnNode || failures.some(({ isRead }) => isRead);
}

/**
 * How long a lock may be without a leader before it counts as having no candidate. A new candidate waits for a whole lease, and then tries
 * again.
 */
export function allowedLeaderlessTimeMs(leaseMs: number): number {
  return Math.max(10_000, Math.min(leaseMs, 120_000) + 5_000);
}

/** When a candidate should have taken the lock at the latest. */
export function latestExpectedTakeoverTimeMs({ loss, leaseMs, outage }: LockLossCircumstances): number {
  return (
    Math.max(loss.releasedMs ?? loss.atMs + leaseMs, outage?.toMs ?? 0) + allowedLeaderlessTimeMs(leaseMs)
  );
}

/** LIMIT: candidates try again within half a minute, and lockwarden logs repeated rejections late. */
const retryMaxMs = 60_000;

/** Why nobody has taken the lock; null if somebody has, or it is too early to ask. */
function whyVacant(around: LockLossCircumstances): LockLossCause | null {
  const { loss, leaseMs, lastFailure } = around;
  if (
    loss.next !== null ||
    loss.vacantMs === null ||
    loss.ending === 'silent' ||
    // A candidate that fails will not take the lock by waiting.
    (loss.vacantMs < latestExpectedTakeoverTimeMs(around) && !around.isBlocked)
  )
    return null;
  const openMs = loss.releasedMs ?? loss.atMs + leaseMs;
  if (lastFailure !== null && lastFailure.atMs > Math.max(openMs, loss.vacantMs - retryMaxMs))
    return lossCauseProvenByFailedRequest(lastFailure);
  // A process that was restarted may be trying and failing, so only one that has run all along counts.
  return ranAt(around, latestExpectedTakeoverTimeMs(around)) ? 'NoCandidate' : null;
}

/** LIMIT: an API server that has just started rejects requests for a few seconds. */
const lockoutMinMs = 10_000;

/** Why the lock stayed free for long, if its candidates were rejected until shortly before one took it. */
function whyTakenLate({ loss, rejections }: LockLossCircumstances): LockLossCause | null {
  const last = rejections.at(-1);
  if (last === undefined || last.atMs < (loss.next?.atMs ?? Infinity) - retryMaxMs) return null;
  const isLong = rejections.some(
    ({ error, atMs }) => error === last.error && atMs <= last.atMs - lockoutMinMs,
  );
  return isLong ? lossCauseProvenByFailedRequest(last) : null;
}

/** False while a later look at the holder's pod and node could still change the cause. */
export function isLockLossCauseFinal(around: LockLossCircumstances, nowMs: number): boolean {
  const { loss, leaseMs, end, ranUntilMs } = around;
  if (end !== null || !['Unknown', 'HolderStalled'].includes(rootCauseOfLockLoss(around))) return true;
  const stoppedMs = Math.min(loss.atMs + leaseMs, loss.next?.atMs ?? Infinity);
  if (loss.ending === 'paused' || ranUntilMs === null) return nowMs >= stoppedMs + reportMs;
  return ranUntilMs >= stoppedMs + reportMs && around.hasNodeReported !== false;
}
