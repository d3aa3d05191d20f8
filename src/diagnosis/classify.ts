/**
 * Names the first cause of a loss. Pure.
 *
 * INVARIANT: each cause needs evidence for itself. None follows from the mere absence of the others, and the answer in doubt is `Unknown`.
 */
import type { Cause, FactOf } from './evidence.ts';
import type { ErrorKind } from './failure.ts';
import { roundingMs, type Circumstances } from './circumstances.ts';

/** The order matters: a leader that cannot renew exits, the pod of a lost node is deleted, and no node reports during an outage. */
const rules: readonly ((around: Circumstances) => Cause | null)[] = [
  handover,
  deletion,
  outage,
  failedRequests,
  containerEnd,
  lostNode,
  unreachable,
  stall,
];

/** Causes that say nothing about a Lease that is not known to be an election. */
const weakCauses: readonly Cause[] = ['Unknown', 'HolderStalled', 'NoCandidate', 'ControlPlaneUnavailable'];

/** The causes of the incidents in the circumstances: none if the holder kept its lock, and two if the lock stayed vacant for another reason. */
export function causesOf(around: Circumstances): readonly Cause[] {
  const { loss, end } = around;
  // After a pause, the same identity goes on. It has lost the lock only if its process says so, or is another one.
  if (loss.ending === 'paused' && loss.gaveUpMs === null && end?.isOnly !== true) return [];
  const cause = firstCause(around);
  const isFinished = cause === 'Crashed' && end?.exitCode === 0;
  if (!loss.isElection) return weakCauses.includes(cause) || isFinished ? [] : [cause];
  const later = whyVacant(around);
  if (later === null || later === cause) return [cause];
  return ['Released', 'HolderStalled', 'Unknown'].includes(cause) ? [later] : [cause, later];
}

function firstCause(around: Circumstances): Cause {
  for (const rule of rules) {
    const cause = rule(around);
    if (cause !== null) return cause;
  }
  return 'Unknown';
}

function handover({ loss, leaseMs, end, deletion }: Circumstances): Cause | null {
  const { ending, gaveUpMs, next } = loss;
  if (ending === 'taken') {
    const stoppedMs = Math.min(gaveUpMs ?? Infinity, (end?.atMs ?? Infinity) + roundingMs);
    return stoppedMs <= (next?.atMs ?? 0) ? null : 'TakenEarly';
  }
  if (ending !== 'released' || gaveUpMs !== null) return null;
  // client-go also releases a lock that it has failed to renew.
  const isPrompt = !loss.isLastRenewal || (loss.releasedMs ?? 0) - loss.atMs < leaseMs / 2;
  return isPrompt || deletion !== null ? 'Released' : null;
}

function deletion(around: Circumstances): Cause | null {
  // Without the end of the term, it is not known whether the pod released its lock.
  return around.deletion !== null && around.loss.ending !== 'replaced' ? 'PodDeleted' : null;
}

function outage({ outage, loss, leaseMs, end, failures }: Circumstances): Cause | null {
  if (outage === null || loss.ending === 'blocked') return null;
  if (end !== null && (end.atMs + roundingMs <= outage.fromMs || end.reason === 'OOMKilled')) return null;
  const first = failures[0];
  if (first !== undefined && causeByError[first.error] !== undefined && first.atMs < outage.fromMs)
    return null;
  // Some clients exit at their first error. All others outlast a short outage.
  const endedInIt = end !== null && !wasKilled(end) && end.atMs <= outage.toMs;
  const isLong = outage.toMs - Math.max(outage.fromMs, loss.heldMs ?? 0) >= leaseMs / 2;
  return isLong || endedInIt || failures.length > 0 ? 'ControlPlaneUnavailable' : null;
}

export const causeByError: Readonly<Partial<Record<ErrorKind, Cause>>> = {
  forbidden: 'Forbidden',
  admission: 'BlockedByAdmission',
  throttled: 'Throttled',
  limiter: 'Throttled',
  unavailable: 'ControlPlaneUnavailable',
};

/**
 * The failure that tells most. It is the first one with a clear error: an API server that has just started refuses requests for a moment.
 * The rate limiter counts only by itself, because it also fails a request whose time other failures have used up.
 */
export function tellingFailure({ failures }: Pick<Circumstances, 'failures'>): FactOf<'failed'> | null {
  const clear = failures.find(({ error }) => error !== 'noAnswer' && error !== 'limiter');
  const limited = failures.filter(({ error }) => error === 'limiter');
  const isLimited = limited.length >= 2 && limited.length > failures.length / 2;
  return clear ?? (isLimited ? limited[0] : failures.find(({ error }) => error === 'noAnswer')) ?? null;
}

/** LIMIT: a process that gives up because of an error does so within its retry period. */
const reactionMs = 3_000;

/** One failure that the holder outlived explains nothing. */
function lastingFailure(around: Circumstances): FactOf<'failed'> | null {
  const { failures, loss, end } = around;
  const stoppedMs = loss.gaveUpMs ?? (end === null || wasKilled(end) ? Infinity : end.atMs);
  const isLasting = failures.length > 1 || stoppedMs - (failures[0]?.atMs ?? 0) <= reactionMs;
  return isLasting ? tellingFailure(around) : null;
}

function failedRequests(around: Circumstances): Cause | null {
  const failure = lastingFailure(around);
  return failure && (causeByError[failure.error] ?? null);
}

/** SOURCE: https://www.gnu.org/software/bash/manual/html_node/Exit-Status.html (128 plus the signal; runtimes report the same) */
export function wasKilled({ exitCode }: FactOf<'ended'>): boolean {
  return exitCode > 128 && exitCode < 160;
}

function containerEnd(around: Circumstances): Cause | null {
  const { end, loss, dueMs, leaseMs } = around;
  if (end === null || loss.gaveUpMs !== null || around.deletion !== null) return null;
  const isOom = end.reason === 'OOMKilled';
  const cause = isOom ? 'OutOfMemory' : 'Crashed';
  if (dueMs === null) {
    // A process that exits by itself may have released its lock, or have given up. Only its log excludes the latter.
    const isAbrupt = isOom || (loss.isLogged && end.exitCode !== 0 && end.exitCode !== 143);
    return end.isOnly && isAbrupt && loss.ending === 'replaced' ? cause : null;
  }
  if (loss.isClockOff && !isOom && !wasKilled(end)) return null;
  // A process stalls for a while before the kernel kills it for its memory.
  return end.atMs <= (isOom ? loss.atMs + leaseMs : dueMs) ? cause : null;
}

/** LIMIT: a kubelet reports four times in each lease. One report may be late; after two, the node is away. */
const [nodeLate, nodeLost] = [0.3, 0.6];

function isSilent({ nodeSilence: node }: Circumstances, share: number): boolean {
  return node !== null && node.toMs - node.fromMs >= share * node.leaseMs;
}

function lostNode(around: Circumstances): Cause | null {
  return isSilent(around, nodeLost) && around.loss.releasedMs === null ? 'NodeLost' : null;
}

function unreachable(around: Circumstances): Cause | null {
  const failure = lastingFailure(around);
  if (failure === null || around.served !== null) return null;
  return failure.error === 'refused' || wasAwayForOthers(around) ? 'ControlPlaneUnavailable' : null;
}

function wasAwayForOthers({ failures, othersFailed }: Circumstances): boolean {
  const has = (...errors: readonly ErrorKind[]): boolean =>
    othersFailed.some(({ error }) => errors.includes(error));
  if (has('refused', 'unavailable')) return true;
  if (has('forbidden', 'admission', 'throttled')) return false;
  // One other timeout may be chance, and timeouts of writes alone may come from a webhook.
  const silent = othersFailed.filter(({ error }) => error === 'noAnswer');
  const processes = new Set(silent.map(({ lock, pod, isHolder }) => pod ?? `${lock ?? ''} ${isHolder}`));
  return processes.size >= 2 && [...failures, ...silent].some(({ isRead }) => isRead);
}

/** LIMIT: a kubelet reports the end of a container within two seconds. */
const reportMs = 2_000;

/** Whether the pod's status shows that the holder's process still ran at `atMs`. The status of a silent node's pods is stale. */
function ranAt(around: Circumstances, atMs: number): boolean {
  const isCurrent = around.hasNodeReported !== false && !isSilent(around, nodeLate);
  return isCurrent && (around.ranUntilMs ?? 0) >= atMs;
}

function stall(around: Circumstances): Cause | null {
  const { loss, leaseMs, failures, served } = around;
  if (!loss.isLastRenewal || loss.ending === 'freed' || loss.ending === 'failing') return null;
  const expiredMs = loss.atMs + leaseMs;
  if (failures.length === 0 && loss.isLogged && (loss.gaveUpMs ?? 0) > expiredMs) return 'HolderStalled';
  if (served === null || isSilent(around, nodeLate)) return null;
  if (failures.length === 0) return ranAt(around, expiredMs + reportMs) ? 'HolderStalled' : null;
  // A timeout may come from a webhook or a queue in the API server. It did not if the audit log has no such request.
  const isCutOff = failures.every(({ error, isAudited }) =>
    served.isAudited ? !isAudited && causeByError[error] === undefined : error === 'refused',
  );
  return isCutOff && loss.gaveUpMs !== null && !wasAwayForOthers(around) ? 'HolderStalled' : null;
}

/** How long a lock may be without a leader before nobody is standing: a new candidate waits for a whole lease, and then tries again. */
export function graceMs(leaseMs: number): number {
  return Math.max(10_000, Math.min(leaseMs, 120_000) + 5_000);
}

/** When a candidate should have taken the lock at the latest. */
export function overdueMs({ loss, leaseMs, outage }: Circumstances): number {
  return Math.max(loss.releasedMs ?? loss.atMs + leaseMs, outage?.toMs ?? 0) + graceMs(leaseMs);
}

/** LIMIT: candidates try again within half a minute, and lockwarden logs repeated refusals late. */
const retryMaxMs = 60_000;

/** Why nobody has taken the lock; null if somebody has, or it is too early to ask. */
function whyVacant(around: Circumstances): Cause | null {
  const { loss, leaseMs, lastFailure } = around;
  if (loss.next !== null || loss.vacantMs === null || loss.vacantMs < overdueMs(around)) return null;
  const openMs = loss.releasedMs ?? loss.atMs + leaseMs;
  if (lastFailure !== null && lastFailure.atMs > Math.max(openMs, loss.vacantMs - retryMaxMs))
    return causeByError[lastFailure.error] ?? null;
  // A process that was restarted may be trying and failing, so only one that has run all along counts.
  return ranAt(around, overdueMs(around)) ? 'NoCandidate' : null;
}

/** False while a later look at the holder's pod and node could still change the cause. */
export function isSettled(around: Circumstances, nowMs: number): boolean {
  const { loss, leaseMs, end, ranUntilMs } = around;
  if (end !== null || !['Unknown', 'HolderStalled'].includes(firstCause(around))) return true;
  const stoppedMs = Math.min(loss.atMs + leaseMs, loss.next?.atMs ?? Infinity);
  if (loss.ending === 'paused' || ranUntilMs === null) return nowMs >= stoppedMs + reportMs;
  return ranUntilMs >= stoppedMs + reportMs && around.hasNodeReported !== false;
}
