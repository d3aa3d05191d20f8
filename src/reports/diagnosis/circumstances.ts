/** Selects, by lock, pod and time, the evidence that is relevant to one holder's loss of its lock. Pure. */
import { mergeOverlappingPeriods } from '../records/coverage.ts';
import {
  arePodsOfDifferentDeployments,
  hasWorkloadMovedToOtherLock,
  workloadKeyFromPodName,
  type AbandonedLockFact,
} from './abandoned.ts';
import { candidatePodFromDiagnosisFact, isLockWantedByCandidate } from './candidates.ts';
import type { DiagnosisFact, DiagnosisFactOfKind, LockLoss } from './evidence.ts';
import { wasRejectedForDuplicateIdentity } from './failure.ts';
import { wasRequestDelayedInApiServer } from './meanwhile.ts';
import {
  guessPodFromHolderIdentity,
  defaultTerminationGracePeriodMs,
  wasContainerKilledBySignal,
} from './pod-facts.ts';
import {
  isPlaceholderLogTimestamp,
  kubernetesTimestampResolutionMs,
  TimeSortedList,
  simultaneousFailuresWindowMs,
  usualDeadlineMs,
  usualLeaseMs,
} from './timing.ts';

type Failure = DiagnosisFactOfKind<'failed'>;

export interface LockLossCircumstances {
  readonly loss: LockLoss;
  /** The lease duration of the lost lock, or client-go's default if it is not known. */
  readonly leaseMs: number;
  /** The time by which a healthy holder would have renewed the lock again; null if the time of the last renewal is not known. */
  readonly dueMs: number | null;
  /** The holder's requests that failed between its last renewal and the loss of the lock, oldest first. */
  readonly failures: readonly Failure[];
  /** The requests of other processes, for any lock, that failed while this holder could not renew. */
  readonly othersFailed: readonly Failure[];
  /**
   * The requests of any candidate for this lock that failed while the holder could not renew, or soon after. Their errors may name the
   * cause where the holder saw only a timeout.
   */
  readonly aftermath: readonly Failure[];
  /** The log lines that show a fault of etcd, a webhook or the API server around the time at which the lock was lost. */
  readonly signs: readonly DiagnosisFactOfKind<'sign'>[];
  /**
   * The control plane's health as a lockwarden replica measured it while the holder's renewal was late: the latency of reads, and whether
   * other leaders renewed on time.
   */
  readonly meanwhile: DiagnosisFactOfKind<'meanwhile'> | null;
  /** The write that ended the holder's term, if the API server stored that write without lockwarden's approval. */
  readonly bypass: DiagnosisFactOfKind<'bypass'> | null;
  /**
   * The kubelet's killing of the holder's container after a failed liveness or startup probe, if that happened before the next holder took
   * the lock.
   */
  readonly probeKill: DiagnosisFactOfKind<'probeKill'> | null;
  /** Whether the holder's process still tried to renew as the leader a whole lease after another process had begun to lead. */
  readonly hasLedOn: boolean;
  /** The most recent failed request for this lock, by any candidate. Conflicts and rejections for a shared identity do not count. */
  readonly lastFailure: Failure | null;
  /**
   * The requests that RBAC or admission rejected while the lock was free, oldest first. Empty unless a candidate has taken the lock since.
   */
  readonly rejections: readonly Failure[];
  /** The first termination of a container in the holder's pod after the holder was last known to hold the lock. */
  readonly end: DiagnosisFactOfKind<'ended'> | null;
  /** The deletion of the holder's pod, if the pod was deleted before its renewals stopped. */
  readonly deletion: DiagnosisFactOfKind<'deleted'> | null;
  /** Whether the holder's container was killed so close to its pod's deletion that either may have come first. */
  readonly isKilledNearDeletion: boolean;
  /** The latest time at which the containers of the holder's pod are known to have still run without a restart. */
  readonly ranUntilMs: number | null;
  /** The longest pause in the renewals of the node Lease of the holder's node that began around the loss of the lock. */
  readonly nodeSilence: DiagnosisFactOfKind<'node'> | null;
  /**
   * Whether the holder's node has renewed its node Lease since the holder's last renewal, which shows that the pod's status is current.
   * Null if the node has no Lease.
   */
  readonly hasNodeReported: boolean | null;
  /** An outage of the API server that began before the holder's next renewal was due. */
  readonly outage: DiagnosisFactOfKind<'outage'> | null;
  /** Set if the API server was seen to serve other clients during the time in which the holder failed to renew. */
  readonly served: DiagnosisFactOfKind<'served'> | null;
  /** Whether the evidence includes an audit log that covers the time at which the lock was lost. */
  readonly isAudited: boolean;
  /**
   * The evidence that the lock is abandoned: nobody holds it, its workload is gone or uses another lock, and no candidate wants it. Null
   * otherwise.
   */
  readonly abandonment: AbandonedLockFact | null;
  /** Whether the lock has no leader while a candidate's requests for it keep failing. */
  readonly isBlocked: boolean;
  /**
   * Whether the holder's workload may have been uninstalled: the workload is deleted, or a pod of another Deployment has taken the lock.
   */
  readonly mayBeUninstalled: boolean;
}

/** LIMIT: the time allowed for a renewal to reach the API server, or for the container runtime to notice a process's exit. */
const latencyMs = 750;
/**
 * LIMIT: a deleted pod may still send requests for this long after its grace period: the API server accepts its token for ten more seconds,
 * and the runtime takes a few seconds to kill it.
 */
const afterGraceMs = 15_000;
/**
 * LIMIT: a node's clock, which dates the end of a container, may differ unnoticed by this much from the API server's clock, which dates
 * renewals and deletions.
 */
const nodeSkewMs = 4_000;
/** LIMIT: the longest time that the kubelet waits before it restarts a container in CrashLoopBackOff. */
const backOffMs = 300_000;

/**
 * LIMIT: the API server counts as working throughout a lease even if three seconds pass without evidence, or the evidence comes up to 1.5 s
 * after the lease. In a quiet cluster, successful requests are seen only every few seconds.
 */
export const [holeMinMs, afterLeaseMs] = [3_000, 1_500];

/**
 * LIMIT: failed requests up to 45 s after a lock was lost may still explain the loss: a webhook's own error comes up to 30 s after the
 * request, and a new candidate waits for a lease before it writes.
 */
const aftermathMs = 45_000;
/**
 * LIMIT: a lookup returns at most this many pieces of evidence before and after a given time. The longest common lease is too short to
 * contain more of one kind.
 */
const nearMax = 100;
/**
 * LIMIT: this many observations of the holder's pod are considered before and after a lock was lost. Each lockwarden replica reads the pod
 * about a dozen times per loss, and a cluster has a few replicas.
 */
const neighboursMax = 40;

const timeOf = (fact: DiagnosisFact): number =>
  'atMs' in fact ? fact.atMs : fact.kind === 'served' || fact.kind === 'outage' ? fact.fromMs : fact.toMs;
const noFacts = new TimeSortedList<DiagnosisFact>([], timeOf);

/** Indexes evidence by kind, subject and time, so that the evidence around each of many lost locks is found quickly. */
export class DiagnosisFactIndex {
  /** Lists of evidence under the keys `KIND` and `KIND SUBJECT`, where the subject is a lock, a pod or a workload. */
  readonly #timelines = new Map<string, TimeSortedList<DiagnosisFact>>();

  constructor(facts: readonly DiagnosisFact[]) {
    const served = [false, true].flatMap((isAudited) =>
      mergeOverlappingPeriods(ofKind(facts, 'served').filter((each) => each.isAudited === isAudited)).map(
        (period) => ({
          kind: 'served' as const,
          isAudited,
          ...period,
        }),
      ),
    );
    // Duplicate outages are removed, because an API server outage is reported again with every lock that was lost in it.
    const outages = new Map(
      ofKind(facts, 'outage').map((each) => [`${each.fromMs} ${each.toMs} ${each.isAudited}`, each]),
    );
    const all = [
      ...facts.filter(({ kind }) => kind !== 'served' && kind !== 'outage'),
      ...served,
      ...outages.values(),
    ];
    const subjectOf = (fact: DiagnosisFact): string =>
      'workload' in fact ? fact.workload : 'lock' in fact ? fact.lock : 'pod' in fact ? (fact.pod ?? '') : '';
    for (const keyOf of [
      ({ kind }: DiagnosisFact): string => kind,
      (fact: DiagnosisFact): string => `${fact.kind} ${subjectOf(fact)}`,
    ])
      for (const [key, each] of Map.groupBy(all, keyOf))
        this.#timelines.set(key, new TimeSortedList(each, timeOf));
  }

  circumstancesOf(loss: LockLoss): LockLossCircumstances {
    const leaseMs = loss.leaseMs ?? usualLeaseMs;
    const everyMs = loss.everyMs ?? leaseMs / 5;
    // A healthy holder may take a little longer than its usual interval to renew. That wait must stay below the renew deadline, at which a
    // leader exits by itself.
    const waitMs = Math.min(1.2 * everyMs + latencyMs, Math.max(leaseMs / 2, everyMs + latencyMs));
    const ofPod = <Kind extends DiagnosisFact['kind']>(kind: Kind): readonly DiagnosisFactOfKind<Kind>[] =>
      loss.pod === null ? [] : this.#of(kind, loss.pod).near(loss.atMs, neighboursMax);
    const end = endOf(loss, leaseMs, ofPod('ended'));
    const dueMs = loss.isLastRenewal
      ? Math.max(loss.atMs + waitMs, killedInTimeMs(loss, leaseMs, end))
      : null;
    const [fromMs, toMs] = troubleOf(loss, leaseMs, end);
    const ofLock = this.#of('failed', loss.lock);
    const failures = ofLock.between(fromMs, toMs).filter((each) => isOfHolder(each, loss));
    const stoppedMs = dueMs ?? failures[0]?.atMs ?? loss.gaveUpMs;
    const lastFailure =
      ofLock
        .near(Infinity, nearMax)
        .findLast((each) => each.error !== 'conflict' && !wasRejectedForDuplicateIdentity(each)) ?? null;
    const ranUntilMs = ranUntil(loss, ofPod('ended'), ofPod('running'));
    return {
      loss,
      leaseMs,
      dueMs,
      failures,
      ...this.#surroundingsOf(loss, fromMs, toMs),
      bypass: bypassOf(loss, leaseMs, this.#of('bypass', loss.lock)),
      hasLedOn: hasLedOn(loss, leaseMs, ofLock),
      lastFailure,
      rejections: rejectionsOf(loss, leaseMs, ofLock),
      end,
      probeKill: probeKillOf(loss, leaseMs, end, ofPod('probeKill')),
      deletion: deletionOf(loss, stoppedMs, ofPod('deleted')),
      isKilledNearDeletion: isKilledNear(end, ofPod('deleted')),
      ranUntilMs,
      ...nodeOf(loss, dueMs, ofPod('node')),
      outage: this.#outageOf(loss, fromMs, stoppedMs ?? fromMs + waitMs),
      served: dueMs === null ? null : this.#servedDuring(loss.atMs + 0.4 * leaseMs, loss.atMs + leaseMs),
      isAudited: this.#isAuditedAt(loss.atMs),
      ...this.#demandFor(loss, leaseMs, ranUntilMs),
      mayBeUninstalled: this.#mayBeUninstalled(loss),
    };
  }

  #mayBeUninstalled({ lock, pod, next, atMs }: LockLoss): boolean {
    const gone = this.#of('gone', workloadKeyFromPodName(pod) ?? '').all.at(-1);
    if (gone?.isScaledDown === false && gone.atMs + defaultTerminationGracePeriodMs + afterGraceMs >= atMs)
      return true;
    return (
      next?.holder != null &&
      arePodsOfDifferentDeployments(guessPodFromHolderIdentity(lock, next.holder), pod)
    );
  }

  /** Determines whether a lock without a leader is abandoned, and whether a candidate is trying and failing to take it. */
  #demandFor(
    loss: LockLoss,
    leaseMs: number,
    ranUntilMs: number | null,
  ): Pick<LockLossCircumstances, 'abandonment' | 'isBlocked'> {
    if (loss.next !== null || loss.vacantMs === null) return { abandonment: null, isBlocked: false };
    const candidates = [this.#of('failed', loss.lock), this.#of('stands', loss.lock)].flatMap((facts) =>
      facts.near(Infinity, nearMax).flatMap(candidatePodFromDiagnosisFact),
    );
    const sinceMs = Math.max(loss.atMs, loss.vacantMs - backOffMs);
    const workload = workloadKeyFromPodName(loss.pod) ?? '';
    const gone = this.#of('gone', workload).all.at(-1);
    // The pods of a removed workload keep running and failing for a while, so only their later requests show that the lock is still needed.
    // Requests from the pods of another workload show that at any time.
    const endedMs = Math.max(
      loss.atMs + leaseMs + defaultTerminationGracePeriodMs,
      (gone?.atMs ?? 0) + defaultTerminationGracePeriodMs + afterGraceMs,
    );
    const staying = candidates.filter(
      ({ pod, atMs }) => atMs > endedMs || arePodsOfDifferentDeployments(pod, loss.pod),
    );
    const holdings = (ranUntilMs ?? 0) > endedMs ? [] : this.#of('holds', workload).near(Infinity, nearMax);
    const abandonment = holdings.findLast((each) => hasWorkloadMovedToOtherLock(each, loss)) ?? gone ?? null;
    return {
      abandonment: isLockWantedByCandidate(staying, sinceMs) ? null : abandonment,
      isBlocked: isLockWantedByCandidate(
        staying.filter(({ did }) => did === 'failed'),
        sinceMs,
      ),
    };
  }

  #isAuditedAt(ms: number): boolean {
    return this.#of('served')
      .near(ms, nearMax)
      .some(
        (each) =>
          each.isAudited &&
          each.fromMs <= ms + kubernetesTimestampResolutionMs &&
          each.toMs >= ms - kubernetesTimestampResolutionMs,
      );
  }

  #of<Kind extends DiagnosisFact['kind']>(
    kind: Kind,
    subject?: string,
  ): TimeSortedList<DiagnosisFactOfKind<Kind>> {
    const timeline = this.#timelines.get(subject === undefined ? kind : `${kind} ${subject}`);
    return (timeline ?? noFacts) as unknown as TimeSortedList<DiagnosisFactOfKind<Kind>>;
  }

  #surroundingsOf(
    loss: LockLoss,
    fromMs: number,
    toMs: number,
  ): Pick<LockLossCircumstances, 'othersFailed' | 'aftermath' | 'signs' | 'meanwhile'> {
    if (fromMs >= toMs) return { othersFailed: [], aftermath: [], signs: [], meanwhile: null };
    const untilMs = Math.min(toMs + aftermathMs, Math.max(toMs, loss.next?.atMs ?? Infinity));
    // Logs without timestamps all begin at the same made-up time, so only failures of the same process can be compared.
    const isOther = (each: Failure): boolean =>
      !isOfHolder(each, loss) &&
      !wasRejectedForDuplicateIdentity(each) &&
      (!isPlaceholderLogTimestamp(toMs) || each.process === loss.process);
    // A control-plane fault that an unrelated pod logs is ignored, because that pod may run an etcd of its own.
    const isOfCluster = ({ pod }: DiagnosisFactOfKind<'sign'>): boolean =>
      pod === null || pod === loss.pod || pod.startsWith('kube-system/');
    const seen = this.#of('meanwhile', loss.lock).between(fromMs, fromMs + (loss.leaseMs ?? usualLeaseMs));
    return {
      othersFailed: this.#of('failed')
        .between(fromMs, toMs + simultaneousFailuresWindowMs, 10 * nearMax)
        .filter(isOther),
      aftermath: this.#of('failed', loss.lock)
        .between(fromMs, untilMs, 10 * nearMax)
        .filter((each) => !wasRejectedForDuplicateIdentity(each)),
      signs: this.#of('sign')
        .between(
          Math.min(
            fromMs - simultaneousFailuresWindowMs,
            toMs - usualDeadlineMs - simultaneousFailuresWindowMs,
          ),
          toMs + simultaneousFailuresWindowMs,
          10 * nearMax,
        )
        .filter(isOfCluster),
      // Of the replicas' measurements of the control plane, one that includes data from the API server's /debug endpoints is preferred.
      // Otherwise the one with the fastest reads is used: each replica asks one API server, and one fast answer shows that the control
      // plane as a whole was not slow.
      meanwhile:
        seen.find(({ server }) => server !== null && wasRequestDelayedInApiServer(server)) ??
        seen.find(({ server }) => server !== null) ??
        seen.toSorted((a, b) => a.answerMs - b.answerMs)[0] ??
        null,
    };
  }

  #outageOf(loss: LockLoss, fromMs: number, stoppedMs: number): LockLossCircumstances['outage'] {
    const near = this.#of('outage').near(stoppedMs, nearMax);
    // An API server outage can explain the lost lock only if the outage began before the next holder's takeover, which may precede the time
    // at which the next renewal was due.
    const endedMs = Math.min(stoppedMs, loss.next?.atMs ?? Infinity);
    const outages = near.filter((each) => each.fromMs <= endedMs && each.toMs > fromMs);
    // Of several reports of one API server outage, only the one that ends last has seen the outage's end.
    return outages.sort((a, b) => b.toMs - a.toMs).find((each) => !this.#isRefuted(each, loss)) ?? null;
  }

  /**
   * Whether other evidence disproves a reported API server outage. If a write was stored during the outage, only the reporting replica was
   * cut off. If an audit log lacks writes that must have happened, a piece of that log is missing.
   */
  #isRefuted(outage: DiagnosisFactOfKind<'outage'>, { next, ending }: LockLoss): boolean {
    const isInside = (ms: number): boolean => ms > outage.fromMs + 3_000 && ms < outage.toMs - 3_000;
    // A takeover disproves an outage only if it lies a whole lease before the outage's end: the client sets acquireTime when it sends the
    // request, and a starting API server keeps the request waiting.
    const isEarly = next !== null && isInside(next.atMs) && isInside(next.atMs + usualLeaseMs);
    const middleMs = (outage.fromMs + outage.toMs) / 2;
    const served = this.#of('served').near(middleMs, nearMax);
    return (
      (ending === 'replaced' && (outage.isAudited || isEarly)) ||
      served.some((each) => isInside(Math.max(each.fromMs, Math.min(each.toMs, middleMs))))
    );
  }

  /**
   * Returns the evidence that the API server worked throughout a period. Null if part of the period lacks such evidence for so long that a
   * holder might have been unable to renew.
   */
  #servedDuring(fromMs: number, toMs: number): LockLossCircumstances['served'] {
    const periods = this.#of('served')
      .near(fromMs, nearMax)
      .filter((each) => each.toMs >= fromMs && each.fromMs <= toMs + afterLeaseMs);
    const holeMaxMs = Math.max(holeMinMs, 0.4 * (toMs - fromMs));
    let untilMs = fromMs;
    for (const each of periods)
      if (each.fromMs - untilMs <= holeMaxMs) untilMs = Math.max(untilMs, each.toMs);
    if (periods.length === 0 || toMs - untilMs > holeMaxMs) return null;
    return { kind: 'served', fromMs, toMs, isAudited: periods.some(({ isAudited }) => isAudited) };
  }
}

function ofKind<Kind extends DiagnosisFact['kind']>(
  facts: readonly DiagnosisFact[],
  kind: Kind,
): DiagnosisFactOfKind<Kind>[] {
  return facts.filter((fact): fact is DiagnosisFactOfKind<Kind> => fact.kind === kind);
}

/**
 * If the leader's container was killed within two thirds of a lease after the last renewal, and the renewal interval is unknown, returns
 * the time of the kill; otherwise 0. Such a leader may not have missed a renewal, because some programs, such as Camel, renew that seldom.
 */
function killedInTimeMs(
  { atMs, everyMs }: LockLoss,
  leaseMs: number,
  end: LockLossCircumstances['end'],
): number {
  const isKilled = end !== null && end.isOnly && wasContainerKilledBySignal(end);
  // A second is added to the time of the container's kill, because the node's clock dates the kill and the API server's clock dates the
  // pod's deletion, so the deletion may seem to come a second after the kill that it caused.
  return everyMs === null && isKilled && end.atMs <= atMs + (2 / 3) * leaseMs
    ? end.atMs + kubernetesTimestampResolutionMs
    : 0;
}

/** Returns the start and end of the period in which a failed request may have caused the holder to lose its lock. */
function troubleOf(
  loss: LockLoss,
  leaseMs: number,
  end: LockLossCircumstances['end'],
): readonly [number, number] {
  const { ending, atMs, gaveUpMs, failing, next } = loss;
  if (ending === 'blocked') return [atMs - 1, failing?.toMs ?? next?.atMs ?? Infinity];
  if (!loss.isLastRenewal) {
    const beganMs = (failing?.fromMs ?? Infinity) - 1;
    if (gaveUpMs === null) return failing === null ? [atMs, atMs] : [beganMs, failing.toMs];
    return [
      Math.max(loss.heldMs ?? 0, Math.min(beganMs, gaveUpMs - leaseMs)),
      gaveUpMs + kubernetesTimestampResolutionMs,
    ];
  }
  const endMs = end === null ? null : end.atMs + kubernetesTimestampResolutionMs;
  // The period in which failed requests may explain the loss ends a second after the holder gave up, because the API server logs a hung
  // request only after the client abandons it.
  const limits = [
    gaveUpMs && gaveUpMs + kubernetesTimestampResolutionMs,
    next?.atMs,
    loss.releasedMs,
    endMs,
  ].filter((each) => each != null);
  return [atMs, Math.min(Math.max(atMs + leaseMs, failing?.toMs ?? 0), ...limits)];
}

function isOfHolder(failure: Failure, { lock, pod, process, ending }: LockLoss): boolean {
  const isOtherPod = process !== null && pod !== null && failure.pod !== null && failure.pod !== pod;
  // Failed requests from another log file may be the holder's, because a log file that does not name its pod may be one of several files of
  // the same process. They are ignored only when diagnosing a candidate whose requests kept failing.
  const isOtherLog =
    ending === 'blocked' && process !== null && failure.process !== null && failure.process !== process;
  return failure.lock === lock && !isOtherPod && !isOtherLog && (failure.isHolder || ending === 'blocked');
}

function rejectionsOf(
  loss: LockLoss,
  leaseMs: number,
  failures: TimeSortedList<Failure>,
): readonly Failure[] {
  const openMs = loss.releasedMs ?? (loss.isLastRenewal ? loss.atMs + leaseMs : null);
  if (openMs === null || loss.next === null) return [];
  return failures
    .between(openMs, loss.next.atMs)
    .filter(
      (each) =>
        (each.error === 'forbidden' || each.error === 'admission') && !wasRejectedForDuplicateIdentity(each),
    );
}

/**
 * Whether the holder may have released its lock during the deletion of its pod, without the evidence showing the release. A last write that
 * came well before the deletion was a renewal, not a release.
 */
export function mayDeletedPodHaveReleasedLock({ loss, deletion }: LockLossCircumstances): boolean {
  if (loss.ending !== 'silent') return loss.ending === 'replaced';
  return deletion !== null && loss.atMs + kubernetesTimestampResolutionMs >= deletion.fromMs;
}

function hasLedOn(
  { ending, process, next }: LockLoss,
  leaseMs: number,
  failures: TimeSortedList<Failure>,
): boolean {
  if (ending !== 'replaced' || process === null || next === null) return false;
  const later = failures.between(next.atMs + leaseMs, Infinity, nearMax);
  return later.some((each) => each.process === process && each.isHolder && each.error === 'conflict');
}

function probeKillOf(
  loss: LockLoss,
  leaseMs: number,
  end: LockLossCircumstances['end'],
  kills: readonly DiagnosisFactOfKind<'probeKill'>[],
): LockLossCircumstances['probeKill'] {
  const aliveMs = loss.isLastRenewal
    ? loss.atMs
    : (loss.releasedMs ?? loss.gaveUpMs ?? end?.atMs ?? loss.atMs - leaseMs);
  // A kill for a failed probe may precede the last renewal, because a process may go on renewing during its grace period.
  const sinceMs = Math.max(
    aliveMs - defaultTerminationGracePeriodMs - afterGraceMs,
    loss.isLastRenewal ? 0 : (loss.heldMs ?? 0),
  );
  const limits = [loss.releasedMs, loss.gaveUpMs, end?.atMs, loss.next?.atMs].filter((each) => each != null);
  const untilMs = Math.min(aliveMs + 4 * leaseMs, ...limits) + kubernetesTimestampResolutionMs;
  const isOfContainer = ({ message }: DiagnosisFactOfKind<'probeKill'>): boolean =>
    end === null || message.includes(` ${end.container} `);
  return (
    kills.findLast((each) => each.atMs >= sinceMs && each.atMs <= untilMs && isOfContainer(each)) ?? null
  );
}

function endOf(
  loss: LockLoss,
  leaseMs: number,
  ends: readonly DiagnosisFactOfKind<'ended'>[],
): LockLossCircumstances['end'] {
  const { atMs, heldMs, gaveUpMs, next } = loss;
  const sinceMs = loss.isLastRenewal ? atMs : (gaveUpMs ?? heldMs ?? atMs - backOffMs - 2 * leaseMs);
  const untilMs = Math.max(next?.atMs ?? atMs + 2 * leaseMs, (gaveUpMs ?? 0) + leaseMs);
  const isOfLoss = (each: DiagnosisFactOfKind<'ended'>): boolean =>
    each.atMs + kubernetesTimestampResolutionMs > sinceMs && each.atMs <= untilMs;
  return ends.filter(isOfLoss).sort((a, b) => a.atMs - b.atMs)[0] ?? null;
}

function deletionOf(
  loss: LockLoss,
  stoppedMs: number | null,
  deletions: readonly DiagnosisFactOfKind<'deleted'>[],
): LockLossCircumstances['deletion'] {
  const beforeMs = stoppedMs ?? loss.releasedMs ?? loss.next?.atMs ?? loss.atMs;
  const aliveMs = loss.isLastRenewal ? loss.atMs : (stoppedMs ?? loss.heldMs ?? loss.atMs);
  return deletions.find(({ fromMs, toMs }) => fromMs <= beforeMs && toMs + afterGraceMs >= aliveMs) ?? null;
}

function isKilledNear(
  end: LockLossCircumstances['end'],
  deletions: readonly DiagnosisFactOfKind<'deleted'>[],
): boolean {
  if (end === null || !wasContainerKilledBySignal(end)) return false;
  return deletions.some(({ fromMs }) => Math.abs(fromMs - end.atMs) <= nodeSkewMs);
}

function ranUntil(
  { atMs, isClockOff }: LockLoss,
  ends: readonly DiagnosisFactOfKind<'ended'>[],
  runs: readonly DiagnosisFactOfKind<'running'>[],
): number | null {
  // If a container terminated shortly before the last renewal, it is unknown how long the holder ran: on a node whose clock is behind, the
  // restart that ended the holder's term seems to lie before that renewal.
  const sinceMs = atMs - (isClockOff ? backOffMs : nodeSkewMs);
  if (ends.some((each) => each.atMs > sinceMs && each.atMs <= atMs)) return null;
  return runs.findLast(({ fromMs }) => fromMs <= atMs)?.toMs ?? null;
}

function nodeOf(
  { atMs }: LockLoss,
  dueMs: number | null,
  reports: readonly DiagnosisFactOfKind<'node'>[],
): Pick<LockLossCircumstances, 'nodeSilence' | 'hasNodeReported'> {
  const sinceMs = (dueMs ?? atMs) + kubernetesTimestampResolutionMs;
  const silences = reports.filter(({ fromMs, toMs }) => fromMs <= sinceMs && toMs > atMs);
  return {
    nodeSilence: silences.sort((a, b) => a.toMs - b.toMs).at(-1) ?? null,
    hasNodeReported: reports.length === 0 ? null : reports.some(({ fromMs }) => fromMs > sinceMs),
  };
}

function bypassOf(
  loss: LockLoss,
  leaseMs: number,
  all: TimeSortedList<DiagnosisFactOfKind<'bypass'>>,
): DiagnosisFactOfKind<'bypass'> | null {
  const untilMs = Math.min(loss.atMs + leaseMs, loss.next?.atMs ?? Infinity) + simultaneousFailuresWindowMs;
  const inTerm = all.between(loss.atMs - simultaneousFailuresWindowMs, untilMs);
  return inTerm.find(({ holder }) => holder === (loss.holder ?? holder)) ?? null;
}
