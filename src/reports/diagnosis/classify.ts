/**
 * Determines the root cause for which a holder lost its lock. Pure.
 *
 * INVARIANT: each cause needs evidence of its own. No cause is inferred merely because other causes are absent, and the answer in doubt is
 * `Unknown`.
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
 * The rules that find the cause of a lost lock. The first match wins, because one fault brings on others: a leader that cannot renew exits,
 * the pod of a lost node is deleted, and no node renews its Lease during an API server outage.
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

/**
 * The causes that are too uncertain to report as incidents if the Lease may not be used for leader election, or if its holder never led.
 */
const weakCauses: readonly LockLossCause[] = [
  'Unknown',
  'HolderStalled',
  'NoCandidate',
  'ControlPlaneUnavailable',
];

/**
 * Returns the cause of each incident to report for one lost lock: no cause if the holder kept the lock after all, and two causes if the
 * lock then stayed without a leader for a different reason.
 */
export function causesOfLockLoss(around: LockLossCircumstances): readonly LockLossCause[] {
  const { loss, end } = around;
  // After a late renewal, the same identity still holds the lock. The lock counts as lost only if the process logged that it gave up, or if
  // its container was restarted.
  if (loss.ending === 'paused' && loss.gaveUpMs === null && end?.isOnly !== true) return [];
  // A pod that lockwarden rejects because another pod already leads under the same identity is a healthy standby, and no incident.
  if (loss.ending === 'blocked' && isSecondPod(around)) return [];
  const cause = rootCauseOfLockLoss(around);
  const isFinished = cause === 'Crashed' && end?.exitCode === 0;
  if ((!loss.isElection || loss.wasOnlyGranted === true) && around.bypass === null)
    return weakCauses.includes(cause) || isFinished ? [] : [cause];
  const later = whyVacant(around) ?? whyTakenLate(around);
  if (later === null || later === cause) return [cause];
  return ['Released', 'HolderStalled', 'Unknown'].includes(cause) ? [later] : [cause, later];
}

/** Returns why the holder's term ended, as opposed to why the lock then stayed without a leader. */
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
  // Two processes share an identity if the earlier leader still runs a whole lease after the later one took the lock. With different
  // identities, the earlier leader would have given up by then.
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

/**
 * Whether the lock was stolen in two steps: somebody other than the holder released or deleted it while it was being renewed, and the next
 * holder took it before the old lease would have expired.
 */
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
 * Returns the cause of a lost lock whose release bypassed the webhook, so that it is unknown who released it. If the holder kept leading
 * until it found the lock taken, somebody else released the lock, and the cause is `TakenEarly`.
 */
function bypassedRelease({ bypass, loss, deletion }: LockLossCircumstances): LockLossCause | null {
  if (bypass === null || loss.ending !== 'released' || deletion !== null) return null;
  return loss.gaveUpMs !== null && loss.gaveUpMs > (loss.next?.atMs ?? Infinity) ? 'TakenEarly' : 'Unknown';
}

/**
 * Returns the cause `Released` (an orderly handover) if coordinated leader election asked the holder to step down. Such a holder stops
 * renewing and logs a failed renewal, and not every program then releases its lock.
 */
function request({ loss }: LockLossCircumstances): LockLossCause | null {
  return loss.wasAskedToLeave === true ? 'Released' : null;
}

function handover({ loss, leaseMs, deletion, probeKill }: LockLossCircumstances): LockLossCause | null {
  if (loss.ending === 'released' && loss.wasAskedToLeave === true) return 'Released';
  if (loss.ending !== 'released' || loss.gaveUpMs !== null) return null;
  if (probeKill !== null && deletion === null) return 'ProbeFailed';
  // A release counts as an orderly handover only if it came soon after the last renewal or the pod was deleted, because client-go also
  // releases a lock that it has failed to renew.
  const isPrompt = !loss.isLastRenewal || (loss.releasedMs ?? 0) - loss.atMs < leaseMs / 2;
  return isPrompt || deletion !== null ? 'Released' : null;
}

function deletion(around: LockLossCircumstances): LockLossCause | null {
  const { deletion, loss, leaseMs, end } = around;
  if (deletion === null) return null;
  if (loss.ending !== 'replaced' && loss.ending !== 'silent') return 'PodDeleted';
  // The pod's deletion is not the cause if the leader's process had already ended before it.
  if (
    loss.heldMs !== null &&
    end?.isOnly === true &&
    end.atMs + kubernetesTimestampResolutionMs < deletion.fromMs
  )
    return null;
  // No evidence shows whether the deleted pod released its lock. But a successor that took the lock without waiting for a whole lease must
  // have found it released.
  const nextMs = loss.next?.atMs ?? Infinity;
  if (loss.isLastRenewal) {
    if (nextMs - loss.atMs >= (2 / 3) * leaseMs) return 'PodDeleted';
    // If the holder wrote nothing after its pod was deleted, somebody else may have released the lock, so the cause is unknown.
    return mayDeletedPodHaveReleasedLock(around) ? 'Released' : 'Unknown';
  }
  // The last renewal may have come a whole retry period before the pod's deletion, so less than a lease may have been left.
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
  // An API server outage is not the cause if the holder's process was killed before its next renewal was due.
  if (end !== null && wasContainerKilledBySignal(end) && end.atMs <= (dueMs ?? -Infinity)) return null;
  const first = failures[0];
  if (first !== undefined && lossCauseProvenByFailedRequest(first) !== null && first.atMs < outage.fromMs)
    return null;
  // A short API server outage counts as the cause only if the holder exited during it or had failed requests. Some clients exit at their
  // first error, and all other clients outlast a short outage.
  const endedInIt = end !== null && !wasContainerKilledBySignal(end) && end.atMs <= outage.toMs;
  const metUntilMs = Math.min(outage.toMs, loss.next?.atMs ?? Infinity);
  const isLong = metUntilMs - Math.max(outage.fromMs, loss.heldMs ?? 0) >= leaseMs / 2;
  return isLong || endedInIt || failures.length > 0 ? 'ControlPlaneUnavailable' : null;
}

function failedRequests(around: LockLossCircumstances): LockLossCause | null {
  const failure = failedRequestThatCostLock(around);
  return failure && lossCauseProvenByFailedRequest(failure);
}

/**
 * Blames a failed liveness or startup probe for the lost lock, but only if no renewal had failed before the kubelet killed the container.
 * The rules for failed renewals are tried earlier.
 */
function failedProbe({ probeKill, failures, meanwhile }: LockLossCircumstances): LockLossCause | null {
  const hadFailed =
    failures.some(({ atMs }) => atMs < (probeKill?.atMs ?? 0)) ||
    (meanwhile?.server != null && wasRequestDelayedInApiServer(meanwhile.server));
  return probeKill === null || hadFailed ? null : 'ProbeFailed';
}

/**
 * Finds out whether etcd, admission or API Priority and Fairness delayed the holder's requests, by comparing those requests with the reads
 * that a lockwarden replica made at the same time.
 */
function heldUp({ meanwhile, failures, loss, end }: LockLossCircumstances): LockLossCause | null {
  if (meanwhile === null) return null;
  const { answerMs, peers, server } = meanwhile;
  const hasTimedOut =
    failures.some(isUnansweredRequest) ||
    (!loss.isLogged && end !== null && !wasContainerKilledBySignal(end));
  if (answerMs >= slowEtcdReadThresholdMs) {
    // A lockwarden replica's slow reads may be a problem of that replica alone. They prove a slow control plane only if the holder timed
    // out too, or if the replica could still read the API server's /debug endpoints while other clients' requests were delayed.
    const isShared =
      hasTimedOut || (server !== null && (wasRequestDelayedInApiServer(server) || peers.late > peers.onTime));
    return isShared ? 'ControlPlaneUnavailable' : null;
  }
  if (server !== null && server.writeMs > 0) return 'BlockedByAdmission';
  if (server !== null && (server.queuedIn !== null || (server.fullLevel !== null && hasTimedOut)))
    return 'Throttled';
  // If only writes timed out while reads succeeded, admission is the cause: a slow etcd disk would delay reads too.
  const timeouts = failures.filter(isUnansweredRequest);
  const isOfWrites =
    timeouts.some(({ isAfterRead }) => isAfterRead) && !timeouts.some(({ isRead }) => isRead);
  return isOfWrites ? 'BlockedByAdmission' : null;
}

/**
 * Returns the cause of a lock that was lost through timeouts. A timeout does not tell its cause, so the cause is taken from the error of a
 * later request, or from a log line about etcd, a webhook or the API server.
 */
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
    // If the last renewal's time is unknown, a process that exited by itself may have released its lock or given up. It counts as crashed
    // only if its log was read and its exit code is abnormal.
    const isAbrupt = isOom || (loss.isLogged && end.exitCode !== 0 && end.exitCode !== 143);
    return end.isOnly && isAbrupt && loss.ending === 'replaced' ? cause : null;
  }
  if (loss.isClockOff && !isOom && !wasContainerKilledBySignal(end)) return null;
  // An OOM kill up to a whole lease after the last renewal counts as the cause of the lost lock, because a process stalls for a while
  // before it is killed.
  return end.atMs <= (isOom ? loss.atMs + leaseMs : dueMs) ? cause : null;
}

/**
 * LIMIT: the shares of a node Lease's duration without a renewal after which the node counts as late and as lost. A kubelet renews four
 * times per lease: one renewal may be late, but two missed renewals mean that the node is gone.
 */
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

/** LIMIT: a pod's status lags by up to two seconds, the time that the kubelet takes to report the end of a container. */
const reportMs = 2_000;

/**
 * Whether the pod's status shows that the holder's process still ran at `atMs`. False if the pod's node has stopped renewing its Lease,
 * because the status is then stale.
 */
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
  // The holder's timeouts may come from a webhook or a queue in the API server. They show a holder that was cut off from the network only
  // if the audit log has no trace of those requests.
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
  // A read that timed out also points to the holder's network, because admission webhooks never delay reads.
  return meanwhile.peers.late === 0 || meanwhile.peers.areLateOnNode || failures.some(({ isRead }) => isRead);
}

/**
 * How long an expired or released lock may stay without a leader before it counts as having no candidate. A new candidate first waits for a
 * whole lease, and then tries again.
 */
export function allowedLeaderlessTimeMs(leaseMs: number): number {
  return Math.max(10_000, Math.min(leaseMs, 120_000) + 5_000);
}

/** The time by which a working candidate should have taken a lock that expired or was released. */
export function latestExpectedTakeoverTimeMs({ loss, leaseMs, outage }: LockLossCircumstances): number {
  return (
    Math.max(loss.releasedMs ?? loss.atMs + leaseMs, outage?.toMs ?? 0) + allowedLeaderlessTimeMs(leaseMs)
  );
}

/**
 * LIMIT: a failed request explains why a lock has no leader only if it is at most a minute old. Candidates retry within half a minute, and
 * lockwarden logs repeated rejections with a delay.
 */
const retryMaxMs = 60_000;

/** Returns the reason why nobody has taken a lost lock; null if somebody has taken it, or if it is too early to tell. */
function whyVacant(around: LockLossCircumstances): LockLossCause | null {
  const { loss, leaseMs, lastFailure } = around;
  if (
    loss.next !== null ||
    loss.vacantMs === null ||
    loss.ending === 'silent' ||
    // If a candidate's requests are failing, the cause is reported before a takeover is overdue, because waiting will not help.
    (loss.vacantMs < latestExpectedTakeoverTimeMs(around) && !around.isBlocked)
  )
    return null;
  const openMs = loss.releasedMs ?? loss.atMs + leaseMs;
  if (lastFailure !== null && lastFailure.atMs > Math.max(openMs, loss.vacantMs - retryMaxMs))
    return lossCauseProvenByFailedRequest(lastFailure);
  // The cause `NoCandidate` is reported only if the former holder has run without a restart, because a restarted process may be trying to
  // take the lock and failing.
  return ranAt(around, latestExpectedTakeoverTimeMs(around)) ? 'NoCandidate' : null;
}

/**
 * LIMIT: rejections of candidates explain a late takeover only if they went on for this long, because a starting API server rejects
 * requests for a few seconds.
 */
const lockoutMinMs = 10_000;

/** Returns why a free lock was taken late, if RBAC or admission rejected its candidates until shortly before; otherwise null. */
function whyTakenLate({ loss, rejections }: LockLossCircumstances): LockLossCause | null {
  const last = rejections.at(-1);
  if (last === undefined || last.atMs < (loss.next?.atMs ?? Infinity) - retryMaxMs) return null;
  const isLong = rejections.some(
    ({ error, atMs }) => error === last.error && atMs <= last.atMs - lockoutMinMs,
  );
  return isLong ? lossCauseProvenByFailedRequest(last) : null;
}

/** False while a later read of the holder's pod and node could still change the diagnosed cause of the lost lock. */
export function isLockLossCauseFinal(around: LockLossCircumstances, nowMs: number): boolean {
  const { loss, leaseMs, end, ranUntilMs } = around;
  if (end !== null || !['Unknown', 'HolderStalled'].includes(rootCauseOfLockLoss(around))) return true;
  const stoppedMs = Math.min(loss.atMs + leaseMs, loss.next?.atMs ?? Infinity);
  if (loss.ending === 'paused' || ranUntilMs === null) return nowMs >= stoppedMs + reportMs;
  return ranUntilMs >= stoppedMs + reportMs && around.hasNodeReported !== false;
}
