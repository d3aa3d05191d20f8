/** Selects, by lock, pod and time, the facts that bear on one loss of a lock. Pure. */
import { differInDeployment } from '../evidence/workloads.ts';
import { candidateFromFact, isLockWanted } from '../candidates/candidates.ts';
import type { DiagnosisFactOfKind as Fact } from '../evidence/evidence.ts';
import type { FactIndex } from '../evidence/fact-index.ts';
import { isSecondPodRejection } from '../evidence/failure.ts';
import { wasDelayedInServer } from '../evidence/meanwhile.ts';
import { defaultGraceMs as graceMs, guessHolderPod, wasKilledBySignal } from '../evidence/pod-facts.ts';
import { isUndated, roundingMs, simultaneousMs, usualDeadlineMs, usualLeaseMs } from '../evidence/timing.ts';
import { backOffMs, whyAbandoned } from '../candidates/demand.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import { guessWorkloadKey } from '../../../kube-client/pod-workloads.ts';

type Failure = Fact<'failed'>;

/** The loss, and the few values about it on which the selection of all other facts depends. */
interface Basis {
  readonly loss: LockLoss;
  /** The lease duration, or client-go's default if it is not known. */
  readonly leaseMs: number;
  /** The first end of a container in the holder's pod after it was last known to hold the lock. */
  readonly end: (Fact<'ended'> & { readonly isKilled: boolean; readonly isCrash: boolean }) | null;
  /** When a healthy holder would have renewed again; null if its last renewal is not known. */
  readonly dueMs: number | null;
}

interface RequestEvidence {
  /** The holder's requests that failed between its last renewal and the loss, oldest first. */
  readonly failures: readonly Failure[];
  /** The other requests that failed meanwhile, for any lock. The holder's process may have made them too, as when it tries to release. */
  readonly othersFailed: readonly Failure[];
  /** Any requests for this lock that failed meanwhile or soon after. They may name the cause where the holder saw only a timeout. */
  readonly aftermath: readonly Failure[];
  /** The latest failure for this lock by any candidate, apart from conflicts and rejections for a shared identity. */
  readonly lastFailure: Failure | null;
  /** What RBAC or admission rejected while the lock was free, oldest first. Empty unless a candidate has taken it since. */
  readonly rejections: readonly Failure[];
  /** Whether the holder still tried to renew a whole lease after another process had begun to lead. */
  readonly hasLedOn: boolean;
}

interface PodEvidence {
  /** The kill after a failed liveness or startup probe, if it came before the next holder. */
  readonly probeKill: Fact<'probeKill'> | null;
  /** The pod's deletion, if it came before the renewals stopped. */
  readonly deletion: Fact<'deleted'> | null;
  /** Whether the container was killed so close to the pod's deletion that either may have come first. */
  readonly isKilledNearDeletion: boolean;
  /** Until when the containers are known to have run without a restart. */
  readonly ranUntilMs: number | null;
  /** The longest pause in the renewals of the node's Lease that began around the loss. */
  readonly nodeSilence: Fact<'node'> | null;
  /** Whether the node has renewed its Lease since the holder was due to renew, so the pod's status is current. Null without a Lease. */
  readonly hasNodeReported: boolean | null;
}

interface ControlPlaneEvidence {
  /** Log lines that show a fault of etcd, a webhook or the API server around the loss. */
  readonly signs: readonly Fact<'sign'>[];
  /** What a replica measured while the renewal was late: the latency of reads, and whether other leaders renewed on time. */
  readonly meanwhile: Fact<'meanwhile'> | null;
  /** An outage of the API server that began before the next renewal was due. */
  readonly outage: Fact<'outage'> | null;
  /** The period in which the holder failed to renew, if the API server served other clients during it. */
  readonly served: Fact<'served'> | null;
  /** Whether an audit log covers the time of the loss. */
  readonly isAudited: boolean;
  /** The write that ended the term, if the API server stored it without lockwarden's approval. */
  readonly bypass: Fact<'bypass'> | null;
}

interface DemandEvidence {
  /** Why nobody wants to lead. Null if somebody leads or may want to. */
  readonly abandonment: string | null;
  /** Whether the lock has no leader while a candidate's requests keep failing. */
  readonly isBlocked: boolean;
  /** Whether the workload is deleted, or a pod of another Deployment has taken the lock. */
  readonly mayBeUninstalled: boolean;
}

/** One loss of a lock, with all the facts that bear on it. */
export type Circumstances = Basis & RequestEvidence & PodEvidence & ControlPlaneEvidence & DemandEvidence;

/** The basis, all facts, and the period from `fromMs` to `toMs` in which a failed request may have cost the holder its lock. */
interface Scope extends Basis {
  readonly facts: FactIndex;
  readonly fromMs: number;
  readonly toMs: number;
}

/** LIMIT: the time for a renewal to reach the API server, or for the container runtime to notice an exit. */
const latencyMs = 750;
/** LIMIT: a deleted pod may send requests this long after its grace period. Its token lasts ten more seconds, and the kill takes a few. */
const afterGraceMs = 15_000;
/** LIMIT: the unnoticed difference between a node's clock, which dates containers, and the API server's, which dates writes. */
const nodeSkewMs = 4_000;
/**
 * LIMIT: a quiet cluster has a successful request only every few seconds. So the API server counts as working throughout a lease even if
 * the evidence has a hole this long, or comes this long after the lease.
 */
const holeMinMs = 3_000;
export const afterLeaseMs = 1_500;
/** LIMIT: a webhook's own error comes up to 30 s after the request, and a new candidate waits for a lease before it writes. */
const aftermathMs = 45_000;
/** LIMIT: the facts to look at before and after a given time. The longest common lease is too short for more of one kind. */
const nearMax = 100;
/** LIMIT: the same for facts about a pod. Each of a few replicas reads the pod about a dozen times for each loss. */
const podFactsMax = 40;

export function circumstancesOf(loss: LockLoss, facts: FactIndex): Circumstances {
  const leaseMs = loss.leaseMs ?? usualLeaseMs;
  const end = endOf(loss, leaseMs, facts);
  const basis = { loss, leaseMs, end, dueMs: dueMsOf(loss, leaseMs, end) };
  const [fromMs, toMs] = failurePeriodOf(basis);
  const scope = { ...basis, facts, fromMs, toMs };
  const requests = requestEvidence(scope);
  const stoppedMs = basis.dueMs ?? requests.failures[0]?.atMs ?? loss.gaveUpMs;
  const pod = podEvidence(scope, stoppedMs);
  return {
    ...basis,
    ...requests,
    ...pod,
    ...controlPlaneEvidence(scope, stoppedMs ?? fromMs + renewalWaitMs(loss, leaseMs)),
    ...demandEvidence(scope, pod, requests),
  };
}

function factsOfPod<Kind extends 'ended' | 'probeKill' | 'deleted' | 'running' | 'node'>(
  kind: Kind,
  { pod, atMs }: LockLoss,
  facts: FactIndex,
) {
  return pod === null ? [] : facts(kind, pod).near(atMs, podFactsMax);
}

/** Finds the end of a container in the holder's pod that may belong to this loss. */
function endOf(loss: LockLoss, leaseMs: number, facts: FactIndex): Basis['end'] {
  const { atMs, heldMs, gaveUpMs, next } = loss;
  const sinceMs = loss.isLastRenewal ? atMs : (gaveUpMs ?? heldMs ?? atMs - backOffMs - 2 * leaseMs);
  const untilMs = Math.max(next?.atMs ?? atMs + 2 * leaseMs, (gaveUpMs ?? 0) + leaseMs);
  // A pod's status shows only the last end of a crash loop. So a later end counts too, while a released lock stays free.
  const freeAtMs = loss.ending === 'released' ? loss.vacantMs : null;
  const isOfCrashLoop = (each: Fact<'ended'>) =>
    freeAtMs !== null && each.restarts > 2 && each.atMs > freeAtMs - 2 * backOffMs;
  const end = factsOfPod('ended', loss, facts).find(
    (each) => each.atMs + roundingMs > sinceMs && (each.atMs <= untilMs || isOfCrashLoop(each)),
  );
  if (!end) return null;
  // A container that is restarted has not finished its work, whatever its exit code.
  return {
    ...end,
    isKilled: wasKilledBySignal(end),
    isCrash: !end.hasCompleted && (end.exitCode !== 0 || end.restarts > 0),
  };
}

/**
 * How long after one renewal the next is due. A healthy holder may take a little longer than usual, but not until its renew deadline, at
 * which it exits by itself.
 */
function renewalWaitMs(loss: LockLoss, leaseMs: number): number {
  const everyMs = loss.everyMs ?? leaseMs / 5;
  return Math.min(1.2 * everyMs + latencyMs, Math.max(leaseMs / 2, everyMs + latencyMs));
}

function dueMsOf(loss: LockLoss, leaseMs: number, end: Basis['end']): number | null {
  if (!loss.isLastRenewal) return null;
  const dueMs = loss.atMs + renewalWaitMs(loss, leaseMs);
  // A leader of unknown rhythm that was killed within two thirds of a lease may have missed no renewal: Camel renews that seldom. Another
  // clock dates the pod's deletion, which may therefore seem to come a second after the kill that it caused.
  const wasKilledInTime =
    loss.everyMs === null && end?.isOnly && end.isKilled && end.atMs <= loss.atMs + (2 / 3) * leaseMs;
  return wasKilledInTime ? Math.max(dueMs, end.atMs + roundingMs) : dueMs;
}

/** The period in which a failed request may have cost the holder its lock. It is empty if nothing dates the trouble. */
function failurePeriodOf({ loss, leaseMs, end }: Basis): [fromMs: number, toMs: number] {
  const { ending, atMs, gaveUpMs, failing, next } = loss;
  // A period excludes its start, so it begins a millisecond before the first failure.
  if (ending === 'blocked') return [atMs - 1, failing?.toMs ?? next?.atMs ?? Infinity];
  if (!loss.isLastRenewal) {
    const beganMs = (failing?.fromMs ?? Infinity) - 1;
    if (gaveUpMs === null) return failing ? [beganMs, failing.toMs] : [atMs, atMs];
    return [Math.max(loss.heldMs ?? 0, Math.min(beganMs, gaveUpMs - leaseMs)), gaveUpMs + roundingMs];
  }
  // The API server logs a hung request only after the client abandons it, so the period ends a second after the holder gave up.
  const limitMs = earliest(
    gaveUpMs && gaveUpMs + roundingMs,
    next?.atMs,
    loss.releasedMs,
    end && end.atMs + roundingMs,
  );
  return [atMs, Math.min(Math.max(atMs + leaseMs, failing?.toMs ?? 0), limitMs)];
}

/** The earliest of the known times; Infinity if none is known. */
export function earliest(...times: (number | null | undefined)[]): number {
  return Math.min(...times.filter((each) => each != null));
}

function requestEvidence({ loss, leaseMs, facts, fromMs, toMs }: Scope): RequestEvidence {
  const { ending, process, next } = loss;
  const ofLock = facts('failed', loss.lock);
  const isRealFailure = (each: Failure) => !isSecondPodRejection(each);
  const during = (list: typeof ofLock, untilMs: number) =>
    fromMs < toMs ? list.between(fromMs, untilMs, 10 * nearMax).filter(isRealFailure) : [];
  // Logs without timestamps all begin at the same made-up time, so only failures of the same process can be compared.
  const isOther = (each: Failure) =>
    !isOfHolder(each, loss) && (!isUndated(toMs) || each.process === process);
  const freeSinceMs = loss.releasedMs ?? (loss.isLastRenewal ? loss.atMs + leaseMs : null);
  const whileFree =
    next && freeSinceMs !== null ? ofLock.between(freeSinceMs, next.atMs).filter(isRealFailure) : [];
  const afterNext =
    next && ending === 'replaced' && process !== null
      ? ofLock.between(next.atMs + leaseMs, Infinity, nearMax)
      : [];
  return {
    failures: ofLock.between(fromMs, toMs).filter((each) => isOfHolder(each, loss)),
    othersFailed: during(facts('failed'), toMs + simultaneousMs).filter(isOther),
    aftermath: during(ofLock, Math.min(toMs + aftermathMs, Math.max(toMs, next?.atMs ?? Infinity))),
    lastFailure:
      ofLock.near(Infinity, nearMax).findLast((each) => each.error !== 'conflict' && isRealFailure(each)) ??
      null,
    rejections: whileFree.filter(({ error }) => error === 'forbidden' || error === 'admission'),
    hasLedOn: afterNext.some(
      (each) => each.process === process && each.isHolder && each.error === 'conflict',
    ),
  };
}

/** Whether a failed request came from the holder of this loss, or from its blocked candidate. */
function isOfHolder(failure: Failure, { lock, pod, process, ending }: LockLoss): boolean {
  const differ = (a: string | null, b: string | null) => a !== null && b !== null && a !== b;
  if (failure.lock !== lock || (process !== null && differ(pod, failure.pod))) return false;
  // A holder's log may be spread over several files that do not name its pod, so only a blocked candidate is limited to one file.
  return ending === 'blocked' ? !differ(process, failure.process) : failure.isHolder;
}

function podEvidence(scope: Scope, stoppedMs: number | null): PodEvidence {
  const { loss, end, dueMs, facts } = scope;
  const { atMs } = loss;
  const deletions = factsOfPod('deleted', loss, facts);
  const deletedByMs = stoppedMs ?? loss.releasedMs ?? loss.next?.atMs ?? atMs;
  const aliveMs = loss.isLastRenewal ? atMs : (stoppedMs ?? loss.heldMs ?? atMs);
  const nodeReports = factsOfPod('node', loss, facts);
  const silentByMs = (dueMs ?? atMs) + roundingMs;
  return {
    probeKill: probeKillOf(scope),
    deletion:
      deletions.find(({ fromMs, toMs }) => fromMs <= deletedByMs && toMs + afterGraceMs >= aliveMs) ?? null,
    isKilledNearDeletion: deletions.some(
      ({ fromMs }) => end?.isKilled && Math.abs(fromMs - end.atMs) <= nodeSkewMs,
    ),
    ranUntilMs: ranUntil(scope),
    nodeSilence: nodeReports.findLast(({ fromMs, toMs }) => fromMs <= silentByMs && toMs > atMs) ?? null,
    hasNodeReported: nodeReports.length === 0 ? null : nodeReports.some(({ fromMs }) => fromMs > silentByMs),
  };
}

function probeKillOf({ loss, leaseMs, end, facts }: Scope): PodEvidence['probeKill'] {
  const { atMs, isLastRenewal, releasedMs, gaveUpMs } = loss;
  const aliveMs = isLastRenewal ? atMs : (releasedMs ?? gaveUpMs ?? end?.atMs ?? atMs - leaseMs);
  // The kill may precede the last renewal, because a process may go on renewing during its grace period.
  const sinceMs = Math.max(aliveMs - graceMs - afterGraceMs, isLastRenewal ? 0 : (loss.heldMs ?? 0));
  const untilMs =
    earliest(aliveMs + 4 * leaseMs, releasedMs, gaveUpMs, end?.atMs, loss.next?.atMs) + roundingMs;
  const kills = factsOfPod('probeKill', loss, facts).filter(
    (each) => each.atMs >= sinceMs && each.atMs <= untilMs,
  );
  return kills.findLast(({ message }) => !end || message.includes(` ${end.container} `)) ?? null;
}

function ranUntil({ loss, facts }: Scope): number | null {
  const { atMs, isClockOff } = loss;
  // On a node whose clock is behind, the restart that ended the term seems to lie before the last renewal.
  const sinceMs = atMs - (isClockOff ? backOffMs : nodeSkewMs);
  if (factsOfPod('ended', loss, facts).some((each) => each.atMs > sinceMs && each.atMs <= atMs)) return null;
  return factsOfPod('running', loss, facts).findLast(({ fromMs }) => fromMs <= atMs)?.toMs ?? null;
}

/** Whether a deleted pod may have released its lock unseen. A last write well before the deletion was a renewal. */
export function mayHaveReleased({ loss, deletion }: Circumstances): boolean {
  if (loss.ending !== 'silent') return loss.ending === 'replaced';
  return deletion !== null && loss.atMs + roundingMs >= deletion.fromMs;
}

function controlPlaneEvidence(scope: Scope, stoppedMs: number): ControlPlaneEvidence {
  const { loss, leaseMs, dueMs, facts, fromMs, toMs } = scope;
  const { lock, atMs } = loss;
  const endedMs = earliest(atMs + leaseMs, loss.next?.atMs);
  const bypasses = facts('bypass', lock).between(atMs - simultaneousMs, endedMs + simultaneousMs);
  const coversLoss = (each: Fact<'served'>) =>
    each.fromMs <= atMs + roundingMs && each.toMs >= atMs - roundingMs;
  return {
    signs: fromMs < toMs ? signsOf(scope) : [],
    meanwhile:
      fromMs < toMs ? bestMeasurement(facts('meanwhile', lock).between(fromMs, fromMs + leaseMs)) : null,
    outage: outageOf(scope, stoppedMs),
    served: dueMs === null ? null : servedDuring(atMs + 0.4 * leaseMs, atMs + leaseMs, facts),
    isAudited: facts('served')
      .near(atMs, nearMax)
      .some((each) => each.isAudited && coversLoss(each)),
    bypass: bypasses.find(({ holder }) => holder === (loss.holder ?? holder)) ?? null,
  };
}

/** Finds the log lines about faults of the control plane around the loss. Unrelated pods are ignored: they may run their own etcd. */
function signsOf({ loss, facts, fromMs, toMs }: Scope): readonly Fact<'sign'>[] {
  return facts('sign')
    .between(Math.min(fromMs, toMs - usualDeadlineMs) - simultaneousMs, toMs + simultaneousMs, 10 * nearMax)
    .filter(({ pod }) => pod === null || pod === loss.pod || pod.startsWith('kube-system/'));
}

/**
 * Picks the most telling of the replicas' measurements. Prefers data from the API server's /debug endpoints, and then the fastest reads:
 * each replica asks one API server, and one fast answer shows that the control plane as a whole was not slow.
 */
function bestMeasurement(all: readonly Fact<'meanwhile'>[]): Fact<'meanwhile'> | null {
  return (
    all.find(({ server }) => server && wasDelayedInServer(server)) ??
    all.find(({ server }) => server) ??
    all.toSorted((a, b) => a.answerMs - b.answerMs)[0] ??
    null
  );
}

function outageOf(scope: Scope, stoppedMs: number): Fact<'outage'> | null {
  // An outage explains the loss only if it began before the takeover, which may precede the renewal that was due.
  const endedMs = earliest(stoppedMs, scope.loss.next?.atMs);
  const outages = scope
    .facts('outage')
    .near(stoppedMs, nearMax)
    .filter(({ fromMs, toMs }) => fromMs <= endedMs && toMs > scope.fromMs);
  // Of several reports of one outage, only the one that ends last has seen its end.
  return outages.sort((a, b) => b.toMs - a.toMs).find((each) => !isRefuted(each, scope)) ?? null;
}

/**
 * Whether other evidence disproves a reported outage. If a write was stored during an outage, only the reporting replica was cut off. If an
 * audit log lacks writes that must have happened, a piece of that log is missing.
 */
function isRefuted(
  { fromMs, toMs, isAudited }: Fact<'outage'>,
  { loss: { next, ending }, facts }: Scope,
): boolean {
  const isInside = (ms: number) => ms > fromMs + 3_000 && ms < toMs - 3_000;
  // A takeover counts only a whole lease before the end: the client sets acquireTime when it sends, and a starting API server lets it wait.
  const wasTakenInOutage = next && isInside(next.atMs) && isInside(next.atMs + usualLeaseMs);
  if (ending === 'replaced' && (isAudited || wasTakenInOutage)) return true;
  const middleMs = (fromMs + toMs) / 2;
  const served = facts('served').near(middleMs, nearMax);
  return served.some((each) => isInside(Math.max(each.fromMs, Math.min(each.toMs, middleMs))));
}

/**
 * The fact that the API server worked throughout a period. Null if the evidence has a hole so long that a holder might have been unable to
 * renew.
 */
function servedDuring(fromMs: number, toMs: number, facts: FactIndex): Fact<'served'> | null {
  const periods = facts('served')
    .near(fromMs, nearMax)
    .filter((each) => each.toMs >= fromMs && each.fromMs <= toMs + afterLeaseMs);
  const holeMaxMs = Math.max(holeMinMs, 0.4 * (toMs - fromMs));
  let untilMs = fromMs;
  for (const each of periods) if (each.fromMs - untilMs <= holeMaxMs) untilMs = Math.max(untilMs, each.toMs);
  if (periods.length === 0 || toMs - untilMs > holeMaxMs) return null;
  return { kind: 'served', fromMs, toMs, isAudited: periods.some(({ isAudited }) => isAudited) };
}

/**
 * Whether the release came within half a lease of the last renewal; true if that renewal is not known. client-go also releases a lock that
 * it has failed to renew, so only a prompt release is orderly.
 */
export function isReleasePrompt(loss: LockLoss, leaseMs: number): boolean {
  return !loss.isLastRenewal || (loss.releasedMs ?? 0) - loss.atMs < leaseMs / 2;
}

function demandEvidence(
  { loss, leaseMs, end, facts }: Scope,
  { ranUntilMs, deletion, probeKill }: PodEvidence,
  { failures }: RequestEvidence,
): DemandEvidence {
  const { lock, pod, atMs, next, vacantMs } = loss;
  const workload = guessWorkloadKey(pod) ?? '';
  const gone = facts('gone', workload).all.at(-1);
  const lingersUntilMs = (gone?.atMs ?? 0) + graceMs + afterGraceMs;
  const mayBeUninstalled =
    (gone?.isScaledDown === false && lingersUntilMs >= atMs) ||
    (next?.holder != null && differInDeployment(guessHolderPod(lock, next.holder), pod));
  if (next || vacantMs === null) return { abandonment: null, isBlocked: false, mayBeUninstalled };

  // The pods of a removed workload keep running and failing for a while, so only their later requests show that the lock is still needed.
  // Those of another workload show it at any time.
  const endedMs = Math.max(atMs + leaseMs + graceMs, lingersUntilMs);
  const candidates = [facts('failed', lock), facts('stands', lock)]
    .flatMap((list) => list.near(Infinity, nearMax).flatMap(candidateFromFact))
    .filter((each) => each.atMs > endedMs || differInDeployment(each.pod, pod));
  const failing = candidates.filter(({ did }) => did === 'failed');
  const sinceMs = Math.max(atMs, vacantMs - backOffMs);
  const signs = {
    isAskedFor: isLockWanted(candidates, sinceMs),
    wasUndisturbed:
      !deletion &&
      !probeKill &&
      !end?.isCrash &&
      failures.length === 0 &&
      loss.gaveUpMs === null &&
      isReleasePrompt(loss, leaseMs),
    hasOutlivedTerm: (ranUntilMs ?? 0) > endedMs,
  };
  return {
    abandonment: whyAbandoned(loss, facts, signs),
    isBlocked: isLockWanted(failing, sinceMs),
    mayBeUninstalled,
  };
}
