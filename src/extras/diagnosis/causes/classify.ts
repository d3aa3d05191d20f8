/**
 * Determines why a holder lost its lock. Pure.
 *
 * INVARIANT: each cause needs evidence of its own. None is inferred from the absence of others, and the answer in doubt is `Unknown`.
 */
import { containsPodName } from '../../../core/holder/pod-names.ts';
import { isLiveAtAge, leaseExpiryToleranceMs } from '../../../history/term.ts';
import { isReleasePrompt, earliest, mayHaveReleased, type Circumstances } from './circumstances.ts';
import { wasHandedOnByHolder } from '../evidence/evidence.ts';
import {
  causeProvenBy,
  controlPlaneSign,
  errorBehindTimeouts,
  fatalFailure,
  isUnanswered,
  wasDownForOthers,
} from './failed-requests.ts';
import { isSecondPodRejection } from '../evidence/failure.ts';
import { slowReadMs, wasDelayedInServer } from '../evidence/meanwhile.ts';
import { roundingMs } from '../evidence/timing.ts';
import type { LockLossCause } from '../../../symptoms/loss.ts';

type Found = LockLossCause | null;

/**
 * The rules that each recognise a cause, or return null. The first match wins, because one fault brings on others: a leader that cannot
 * renew exits, the pod of a lost node is deleted, and no node renews its Lease during an outage.
 */
const rules = [
  sharedIdentity,
  earlyTakeover,
  bypassedRelease,
  handover,
  deletedPod,
  serverOutage,
  failedRequests,
  failedProbe,
  containerEnd,
  askedToLeave,
  delayedRequests,
  lostNode,
  causeBehindTimeouts,
  unreachable,
  stall,
  forcedRelease,
];

/** The causes that are too uncertain to report if the Lease may not be an election, or its holder never led. */
const weakCauses: readonly LockLossCause[] = [
  'Unknown',
  'HolderStalled',
  'NoCandidate',
  'ControlPlaneUnavailable',
];

/**
 * The causes of a loss, one for each incident: none if the holder kept the lock after all, and two if the lock then stayed free for another
 * reason.
 */
export function causesOfLockLoss(around: Circumstances): readonly LockLossCause[] {
  const { loss, end } = around;
  // After a late renewal, the same identity still holds the lock, unless the process gave up or was restarted.
  if (loss.ending === 'paused' && loss.gaveUpMs === null && !end?.isOnly) return [];
  // A pod that is rejected because another one leads under its identity is a healthy standby.
  if (loss.ending === 'blocked' && isSecondPod(around)) return [];
  const cause = rootCauseOf(around);
  // If the same identity leads again, and no fault has left a trace, the holder's pod was only replaced.
  const isSameHolder = loss.holder !== null && loss.holder === loss.next?.holder;
  const hasNoTrace = cause === 'Unknown' && !end && loss.gaveUpMs === null;
  if (loss.ending === 'replaced' && isSameHolder && hasNoTrace) return [];
  const isFinished = end?.hasCompleted === true || (cause === 'Crashed' && end?.exitCode === 0);
  const mayNotHaveLed = !loss.isElection || loss.wasOnlyGranted;
  if (mayNotHaveLed && !around.bypass) return weakCauses.includes(cause) || isFinished ? [] : [cause];
  const later = whyVacant(around) ?? whyTakenLate(around);
  if (!later && cause === 'Unknown' && wasDeletedWhileRenewed(around)) return ['LockDeleted'];
  if (!later || later === cause) return [cause];
  return ['Released', 'HolderStalled', 'Unknown'].includes(cause) ? [later] : [cause, later];
}

/** Whether somebody deleted a lock that was still wanted, before its next renewal was overdue. */
function wasDeletedWhileRenewed({ loss, dueMs }: Circumstances): boolean {
  return loss.releaser === 'deleter' && loss.next !== null && (loss.releasedMs ?? 0) <= (dueMs ?? Infinity);
}

/** Why the term ended, as opposed to why the lock then stayed without a leader. */
export function rootCauseOf(around: Circumstances): LockLossCause {
  for (const rule of rules) {
    const cause = rule(around);
    if (cause) return cause;
  }
  return 'Unknown';
}

/** Whether the last rejection by admission was for using the identity of another pod. */
function isSecondPod({ failures }: Circumstances): boolean {
  const last = failures.findLast(({ error }) => error === 'admission');
  return last !== undefined && isSecondPodRejection(last);
}

function sharedIdentity(around: Circumstances): Found {
  const { ending, holder, process, next, gaveUpMs } = around.loss;
  if (ending === 'shared' || isSecondPod(around)) return 'SharedIdentity';
  if (ending !== 'replaced' || gaveUpMs !== null) return null;
  if (process === null || next?.process == null || next.process === process) return null;
  // With an identity of its own, the earlier leader would have given up a lease after the later one took the lock.
  const didEarlierRunOn =
    holder !== null && holder === next.holder && ranAt(around, next.atMs + around.leaseMs);
  return didEarlierRunOn || around.hasLedOn ? 'SharedIdentity' : null;
}

/** Recognises a lock that was taken, deleted or handed on while its holder still led. */
function earlyTakeover(around: Circumstances): Found {
  const { loss, end, bypass } = around;
  const { ending, gaveUpMs, next, releaser, releasedMs } = loss;
  if (wasHandedOnByHolder(loss)) return 'Released';
  if (releaser === 'deleter' && gaveUpMs !== null && gaveUpMs > (releasedMs ?? 0)) return 'LockDeleted';
  const isTaken =
    ending === 'taken' ||
    (ending === 'replaced' && bypass?.change === 'takeover') ||
    wasEmptiedAndTaken(around);
  const hadStopped = earliest(gaveUpMs, end && end.atMs + roundingMs) <= (next?.atMs ?? 0);
  if (!isTaken || hadStopped) return null;
  return releaser === 'deleter' ? 'LockDeleted' : 'TakenEarly';
}

/**
 * Whether the lock was stolen in two steps: somebody else released or deleted it while it was being renewed, and it was taken within the
 * old lease.
 */
function wasEmptiedAndTaken({ loss, leaseMs, dueMs, deletion }: Circumstances): boolean {
  const { holder, next, releaser, releaserPod, releasedMs, atMs } = loss;
  if (!next || releasedMs === null || next.holder === holder || releaser === 'lockwarden' || deletion)
    return false;
  const isReleaser = (identity: string | null) =>
    releaserPod !== null && containsPodName(identity ?? '', releaserPod);
  const isForeign = releaser !== null || (isReleaser(next.holder) && !isReleaser(holder));
  return isForeign && releasedMs <= (dueMs ?? Infinity) && isLiveAtAge(next.atMs - atMs, leaseMs);
}

/**
 * Finds the cause after a release that bypassed the webhook. Nobody knows who sent it, but it was somebody else if the holder led on until
 * it found the lock taken.
 */
function bypassedRelease({ bypass, loss, deletion }: Circumstances): Found {
  if (!bypass || loss.ending !== 'released' || deletion) return null;
  return loss.next && loss.gaveUpMs !== null && loss.gaveUpMs > loss.next.atMs ? 'TakenEarly' : 'Unknown';
}

/** Recognises a live lock that was freed with `lockwarden release`. */
function forcedRelease({ loss, leaseMs }: Circumstances): Found {
  const { releaseNote, releasedMs, isLastRenewal, atMs } = loss;
  if (releaseNote === undefined || releasedMs === null || !isLastRenewal) return null;
  return isLiveAtAge(releasedMs - atMs, leaseMs) ? 'TakenEarly' : null;
}

/** Finds why the holder released its lock itself: in an orderly handover, after a failed probe, or as it crashed. */
function handover(around: Circumstances): Found {
  const { loss, leaseMs, deletion, probeKill, end, abandonment } = around;
  if (loss.ending !== 'released') return null;
  if (loss.wasAskedToLeave) return 'Released';
  if (loss.gaveUpMs !== null) return null;
  if (deletion) return 'Released';
  if (probeKill) return 'ProbeFailed';
  if (!isReleasePrompt(loss, leaseMs)) return null;
  const isSuccessorOverdue = abandonment === null && (loss.vacantMs ?? 0) >= takeoverDueMs(around);
  if (!end?.isCrash || !isSuccessorOverdue) return 'Released';
  return end.reason === 'OOMKilled' ? 'OutOfMemory' : 'Crashed';
}

/** Finds the cause if the holder's pod was deleted. The time of the next takeover may show that it had released the lock. */
function deletedPod(around: Circumstances): Found {
  const { deletion, loss, leaseMs, end } = around;
  if (!deletion) return null;
  if (loss.ending !== 'replaced' && loss.ending !== 'silent') return 'PodDeleted';
  const hadEnded = loss.heldMs !== null && end?.isOnly && end.atMs + roundingMs < deletion.fromMs;
  if (hadEnded) return null;
  // No release was seen, but a successor that did not wait for a whole lease must have found the lock released.
  const nextMs = loss.next?.atMs ?? Infinity;
  if (loss.isLastRenewal) {
    if (nextMs - loss.atMs >= (2 / 3) * leaseMs) return 'PodDeleted';
    // If the holder wrote nothing after the deletion, somebody else may have released the lock.
    return mayHaveReleased(around) ? 'Released' : 'Unknown';
  }
  // The last renewal may have come a whole retry period before the deletion, so less than a lease may have been left.
  const leftMs = leaseMs - Math.max(leaseMs / 3, (loss.everyMs ?? 0) + leaseExpiryToleranceMs);
  return nextMs - deletion.fromMs < leftMs ? 'Released' : 'PodDeleted';
}

function serverOutage({ outage, loss, leaseMs, dueMs, end, failures }: Circumstances): Found {
  if (!outage || loss.ending === 'waiting') return null;
  if (loss.ending === 'blocked' && !failures.every(isUnanswered)) return null;
  // The outage is not the cause if the holder had ended, was killed, or had clear errors, before it mattered.
  if (end && (end.atMs + roundingMs <= outage.fromMs || end.reason === 'OOMKilled')) return null;
  if (end?.isKilled && end.atMs <= (dueMs ?? -Infinity)) return null;
  const [first] = failures;
  if (first && causeProvenBy(first) && first.atMs < outage.fromMs) return null;
  // Some clients exit at their first error, and all others outlast a short outage.
  const exitedInIt = end?.isKilled === false && end.atMs <= outage.toMs;
  const outageInTermMs = earliest(outage.toMs, loss.next?.atMs) - Math.max(outage.fromMs, loss.heldMs ?? 0);
  return outageInTermMs >= leaseMs / 2 || exitedInIt || first ? 'ControlPlaneUnavailable' : null;
}

function failedRequests(around: Circumstances): Found {
  const failure = fatalFailure(around);
  return failure && causeProvenBy(failure);
}

/** Recognises a kill after a failed probe. A probe is blamed only if no renewal had failed before the kubelet killed the container. */
function failedProbe({ probeKill, failures, meanwhile }: Circumstances): Found {
  if (!probeKill || failures.some(({ atMs }) => atMs < probeKill.atMs)) return null;
  return meanwhile?.server && wasDelayedInServer(meanwhile.server) ? null : 'ProbeFailed';
}

/** Recognises a holder whose container crashed, ran out of memory or completed as its renewals stopped. */
function containerEnd({ end, loss, dueMs, leaseMs, deletion, isKilledNearDeletion }: Circumstances): Found {
  if (!end || loss.gaveUpMs !== null || deletion) return null;
  if (end.hasCompleted && end.atMs <= loss.atMs + leaseMs) return 'Released';
  const isOom = end.reason === 'OOMKilled';
  const causeUnlessOom = isKilledNearDeletion ? 'Unknown' : 'Crashed';
  const cause = isOom ? 'OutOfMemory' : causeUnlessOom;
  if (dueMs === null) {
    // A process that exited by itself may have released its lock or given up. Only its log and an exit code other than 0 or
    // 143 (SIGTERM) rule that out.
    const isAbrupt = isOom || (loss.isLogged && end.exitCode !== 0 && end.exitCode !== 143);
    return end.isOnly && isAbrupt && loss.ending === 'replaced' ? cause : null;
  }
  if (loss.isClockOff && !isOom && !end.isKilled) return null;
  // A process that runs out of memory stalls for a while before it is killed.
  return end.atMs <= (isOom ? loss.atMs + leaseMs : dueMs) ? cause : null;
}

/**
 * Recognises a holder that a coordinated election asked to step down. It logs a failed renewal, and not every program then releases its
 * lock.
 */
function askedToLeave({ loss }: Circumstances): Found {
  return loss.wasAskedToLeave ? 'Released' : null;
}

/** Tells etcd, admission and API Priority and Fairness apart, by comparing the holder's requests with a replica's reads at that time. */
function delayedRequests({ meanwhile, failures, loss, end }: Circumstances): Found {
  if (!meanwhile) return null;
  const { answerMs, peers, server } = meanwhile;
  const timeouts = failures.filter(isUnanswered);
  const hasTimedOut = timeouts.length > 0 || (!loss.isLogged && end?.isKilled === false);
  if (answerMs >= slowReadMs) {
    // Slow reads may be a problem of that replica alone, unless the holder timed out too, or the replica could still read the /debug
    // endpoints while other clients were delayed.
    const wereOthersDelayed = server && (wasDelayedInServer(server) || peers.late > peers.onTime);
    return hasTimedOut || wereOthersDelayed ? 'ControlPlaneUnavailable' : null;
  }
  if (server && server.writeMs > 0) return 'BlockedByAdmission';
  if (server?.queuedIn != null) return 'Throttled';
  if (server?.fullLevel != null && hasTimedOut) return 'Throttled';
  // A slow etcd disk would delay reads too.
  const didOnlyWritesTimeOut =
    timeouts.some(({ isAfterRead }) => isAfterRead) && !timeouts.some(({ isRead }) => isRead);
  return didOnlyWritesTimeOut ? 'BlockedByAdmission' : null;
}

/** LIMIT: the share of a node's lease without a renewal after which the node is late. A kubelet renews four times per lease. */
const nodeLateShare = 0.3;
/** LIMIT: the share after which the node is gone, because it has missed two renewals. */
const nodeLostShare = 0.6;

/** Whether the holder's node has not renewed its Lease for at least that `share` of the Lease's duration. */
function isNodeSilent({ nodeSilence: node }: Circumstances, share: number): boolean {
  return node !== null && node.toMs - node.fromMs >= share * node.leaseMs;
}

function lostNode(around: Circumstances): Found {
  return isNodeSilent(around, nodeLostShare) && around.loss.releasedMs === null ? 'NodeLost' : null;
}

/** Takes the cause from the error of a later request, or from a log line, because a timeout does not say why it happened. */
function causeBehindTimeouts(around: Circumstances): Found {
  const later = errorBehindTimeouts(around);
  if (later) return causeProvenBy(later) ?? 'ControlPlaneUnavailable';
  const sign = controlPlaneSign(around);
  return sign && (sign.about === 'webhook' ? 'BlockedByAdmission' : 'ControlPlaneUnavailable');
}

/** Recognises an API server that refused the holder's connections, or was down for other clients too. */
function unreachable(around: Circumstances): Found {
  const failure = fatalFailure(around);
  if (!failure || around.served) return null;
  return failure.error === 'refused' || wasDownForOthers(around) ? 'ControlPlaneUnavailable' : null;
}

/** LIMIT: the kubelet takes this long to report the end of a container. */
const reportMs = 2_000;

/** Whether the pod's status shows that the holder still ran at `atMs`. The status is stale once the node has stopped reporting. */
function ranAt(around: Circumstances, atMs: number): boolean {
  const isCurrent = around.hasNodeReported !== false && !isNodeSilent(around, nodeLateShare);
  return isCurrent && (around.ranUntilMs ?? 0) >= atMs;
}

function stall(around: Circumstances): Found {
  return hasStalled(around) ? 'HolderStalled' : null;
}

/** Whether the holder was frozen or cut off, and so stopped renewing although it had not ended. */
function hasStalled(around: Circumstances): boolean {
  const { loss, leaseMs, failures, served } = around;
  const { ending, gaveUpMs } = loss;
  if (!loss.isLastRenewal || ['freed', 'failing', 'shared'].includes(ending)) return false;
  if (ending === 'silent' && gaveUpMs === null) return false;
  const expiredMs = loss.atMs + leaseMs;
  if (failures.length === 0 && loss.isLogged && (gaveUpMs ?? 0) > expiredMs) return true;
  if (!served || isNodeSilent(around, nodeLateShare)) return false;
  if (failures.length === 0) return ranAt(around, expiredMs + reportMs);
  if (gaveUpMs === null) return false;
  // Timeouts may come from a webhook or a queue. They show a holder that was cut off only if the audit log has no trace of the requests.
  const isCutOff = failures.every((each) =>
    served.isAudited
      ? !each.isAudited && each.error !== 'conflict' && !causeProvenBy(each)
      : each.error === 'refused',
  );
  return neverArrived(around) || (isCutOff && !wasDownForOthers(around));
}

/** Whether the holder's requests timed out without reaching the API server, and only its node was affected. */
function neverArrived({ meanwhile, failures }: Circumstances): boolean {
  if (!meanwhile?.server || meanwhile.answerMs >= slowReadMs) return false;
  const { late, areLateOnNode } = meanwhile.peers;
  // A read that timed out also points to the holder's network, because admission never delays reads.
  return (
    failures.every(isUnanswered) && (late === 0 || areLateOnNode || failures.some(({ isRead }) => isRead))
  );
}

/** How long a free lock may stay without a leader. A new candidate first waits for a whole lease, and then tries again. */
export function leaderlessMaxMs(leaseMs: number): number {
  return Math.max(10_000, Math.min(leaseMs, 120_000) + 5_000);
}

/** By when a working candidate should have taken a lock that expired or was released. */
export function takeoverDueMs({ loss, leaseMs, outage }: Circumstances): number {
  return Math.max(loss.releasedMs ?? loss.atMs + leaseMs, outage?.toMs ?? 0) + leaderlessMaxMs(leaseMs);
}

/** LIMIT: an older failure explains nothing. Candidates retry within half a minute, and lockwarden logs repeats with a delay. */
const retryMaxMs = 60_000;
/** LIMIT: shorter rejections explain nothing, because a starting API server rejects requests for a few seconds. */
const lockoutMinMs = 10_000;

/** Why the lock stays without a leader. Null if somebody has taken it, it is too early to tell, or nothing shows why. */
function whyVacant(around: Circumstances): Found {
  const { loss, leaseMs, lastFailure, isBlocked } = around;
  if (loss.next || loss.vacantMs === null || loss.ending === 'silent') return null;
  // Waiting does not help a candidate whose requests fail.
  if (loss.vacantMs < takeoverDueMs(around) && !isBlocked) return null;
  const freeSinceMs = loss.releasedMs ?? loss.atMs + leaseMs;
  if (lastFailure && lastFailure.atMs > Math.max(freeSinceMs, loss.vacantMs - retryMaxMs))
    return causeProvenBy(lastFailure);
  // A restarted process may be trying to take the lock, and failing.
  return around.abandonment === null && ranAt(around, takeoverDueMs(around)) ? 'NoCandidate' : null;
}

/** Why a free lock was taken only late. Null unless RBAC or admission rejected the candidates until shortly before one took it. */
function whyTakenLate({ loss, rejections }: Circumstances): Found {
  const last = rejections.at(-1);
  if (!last || last.atMs < (loss.next?.atMs ?? Infinity) - retryMaxMs) return null;
  const isLong = rejections.some(
    ({ error, atMs }) => error === last.error && atMs <= last.atMs - lockoutMinMs,
  );
  return isLong ? causeProvenBy(last) : null;
}

/** Whether the cause is settled: false while a later read of the holder's pod and node could still change it. */
export function isCauseFinal(around: Circumstances, nowMs: number): boolean {
  const { loss, leaseMs, end, ranUntilMs } = around;
  if (end || !['Unknown', 'HolderStalled'].includes(rootCauseOf(around))) return true;
  const reportedMs = earliest(loss.atMs + leaseMs, loss.next?.atMs) + reportMs;
  if (loss.ending === 'paused' || ranUntilMs === null) return nowMs >= reportedMs;
  return ranUntilMs >= reportedMs && around.hasNodeReported !== false;
}
