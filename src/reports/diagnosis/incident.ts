/**
 * Turns collected evidence into incidents. An incident is the report of one lost lock, with its cause, evidence and advice in words. Pure.
 */
import { webhookBypassAdvice } from '../records/bypass.ts';
import { describeWhyLockIsAbandoned } from './abandoned.ts';
import {
  nameOfBlockingWebhookOrPolicy,
  adviceByLockLossCause,
  isAuditLogGapOnlyEvidenceOfOutage,
} from './advice.ts';
import { lockLossesFromWebhookBypasses } from './bypassed-losses.ts';
import { DiagnosisFactIndex, type LockLossCircumstances } from './circumstances.ts';
import { causesOfLockLoss, rootCauseOfLockLoss } from './classify.ts';
import {
  hasGivenUpOnlyAfterTakeover,
  type LockLossCause,
  type DiagnosisEvidence,
  type DiagnosisFact,
  type DiagnosisFactOfKind,
  type LockLoss,
} from './evidence.ts';
import {
  lossCauseProvenByFailedRequest,
  isUnansweredRequest,
  laterRequestExplainingTimeout,
  mostInformativeFailedRequest,
} from './failed-requests.ts';
import { GuessedPodNameVerifier, evidenceWithPodNamesCorrected } from './known-pods.ts';
import { evidenceWithLockNamesCompleted } from './lock-names.ts';
import { mergeDuplicateLockLosses } from './merge.ts';
import { wasContainerKilledBySignal } from './pod-facts.ts';
import { remedyForLockLoss, type LockLossRemedy, type ClusterLookupsForRemedy } from './remedy/remedy.ts';
import { formatDiagnosisDuration, describeLockLossEvidence } from './sentences.ts';
import { isPlaceholderLogTimestamp, kubernetesTimestampResolutionMs, TimeSortedList } from './timing.ts';

/** One lost lock, as an element of `incidents` in the JSON output of `diagnose`. Times are RFC 3339; unknown values are null. */
export interface LockLossIncident {
  /** The lost lock as `lease/NAMESPACE/NAME`, with `?` for any part that the candidate's log does not name. */
  readonly lock: string;
  readonly cause: LockLossCause;
  /**
   * When the holder stopped leading. For a holder that gave up or froze, this is its last renewal. If the evidence is a log without
   * timestamps, the time lies in 1970.
   */
  readonly time: string;
  /** The holder identity that lost the lock. */
  readonly holder: string | null;
  /** The holder's pod as `NAMESPACE/NAME`, or only its name if a log file does not tell the namespace. */
  readonly pod: string | null;
  readonly nextHolder: string | null;
  /** When the lock had a leader again after the incident. */
  readonly ledAgain: string | null;
  /** The time of the last failed request for the lock in a candidate's log. */
  readonly failedUntil: string | null;
  readonly leaderlessMs: number | null;
  /** Whether the lock still had no leader when it was last observed. */
  readonly ongoing: boolean;
  /** Set if no workload needs the lock any more: a clause that says why, such as "the workload NAME is gone". */
  readonly abandoned?: string;
  /**
   * A label that is the same for incidents with a common cause, so that they can be shown together. It names an outage, a node, a webhook,
   * a coordinated election, or else the lock.
   */
  readonly group: string;
  /** `evidence` and `advice` are sentences for people, whose wording may change between versions. */
  readonly evidence: readonly string[];
  readonly advice: string;
  /**
   * How to prevent such an incident: the advised election `durations` (`leaseMs`, `renewDeadlineMs` and `retryPeriodMs`), and the `steps`
   * to take, each with `text` and `command`.
   */
  readonly remedy: LockLossRemedy | null;
}

/** The failed requests for one lock that belong to no incident: an element of `otherFailures` in the JSON output of `diagnose`. */
export interface FailedRequestsOutsideIncidents {
  readonly lock: string;
  readonly count: number;
  readonly first: string;
  readonly last: string;
  /** The error message of the last failed request for the lock. */
  readonly message: string;
}

export interface LockLossDiagnosis {
  /** The reports of lost locks, oldest first. */
  readonly incidents: readonly LockLossIncident[];
  /** The locks that have no leader only because their workload is gone or uses another lock. Nothing failed for them. */
  readonly abandoned: readonly LockLossIncident[];
  readonly otherFailures: readonly FailedRequestsOutsideIncidents[];
}

const unknownSite: ClusterLookupsForRemedy = {
  ownNamespace: 'lockwarden-system',
  candidateOf: () => null,
  leaseMsOf: () => null,
};

export function lockLossIncidentsInEvidence(evidence: DiagnosisEvidence): readonly LockLossIncident[] {
  return diagnoseLockLosses(evidence).incidents;
}

/**
 * Finds every lost lock in the evidence, and reports each as an incident with its cause. Failed requests that belong to no incident are
 * listed only from `sinceMs` on.
 *
 * A candidate whose requests keep failing gets an incident too, unless another pod of its workload is known to lead. A leader that kept its
 * lock through a fault gets no incident. A lock that no workload needs any more gets an incident only if a fault ended its last holder.
 */
export function diagnoseLockLosses(
  found: DiagnosisEvidence,
  sinceMs = 0,
  site = unknownSite,
): LockLossDiagnosis {
  const evidence = evidenceWithPodNamesCorrected(evidenceWithLockNamesCompleted(found));
  const pods = new GuessedPodNameVerifier(evidence);
  const losses = mergeDuplicateLockLosses(evidence);
  const relevant = withoutLastTimeouts(evidence.facts, losses);
  const facts = new DiagnosisFactIndex(relevant);
  const others = new Set(relevant.filter((fact) => fact.kind === 'failed'));
  const seen = losses.map((loss) => facts.circumstancesOf(loss));
  const bypassed = lockLossesFromWebhookBypasses(relevant, seen).map((loss) =>
    facts.circumstancesOf(pods.completed(loss)),
  );
  const explained = [...seen, ...bypassed].map((around) => {
    const ofLoss = incidentsOfOneLockLoss(around, site);
    if (ofLoss.length > 0) for (const failure of explainedBy(around, ofLoss)) others.delete(failure);
    return { around, incidents: ofLoss };
  });
  const byLock = Map.groupBy(
    explained,
    ({ around: { loss } }) => `${loss.lock} ${loss.ending === 'blocked'}`,
  );
  const incidents = explained.flatMap((each) => {
    const { lock, ending } = each.around.loss;
    return toldOnce(each, byLock.get(`${lock} ${ending !== 'blocked'}`) ?? []);
  });
  const recent = withoutRepeats(relevant, others)
    .filter(({ atMs }) => atMs >= sinceMs || isPlaceholderLogTimestamp(atMs))
    .sort((a, b) => a.atMs - b.atMs);
  incidents.sort((a, b) => Number(a.time > b.time) - Number(a.time < b.time));
  return {
    incidents: withOutagesGrouped(incidents.filter((each) => !isLockAbandonedWithoutFault(each))),
    abandoned: incidents.filter(isLockAbandonedWithoutFault),
    otherFailures: [...Map.groupBy(recent, ({ lock }) => lock)].map(([lock, failures]) => ({
      lock,
      count: failures.length,
      first: new Date(failures[0]?.atMs ?? 0).toISOString(),
      last: new Date(failures.at(-1)?.atMs ?? 0).toISOString(),
      message: failures.at(-1)?.message ?? '',
    })),
  };
}

interface Explained {
  readonly around: LockLossCircumstances;
  readonly incidents: readonly LockLossIncident[];
}

/**
 * Avoids reporting the same failure twice. If a candidate's failing requests also explain why a lock stayed without a leader, only the
 * candidate's incident is kept, because it names the pod. `counterparts` are the lock's ended terms when called for a failing candidate,
 * and the lock's failing candidates when called for an ended term.
 */
function toldOnce(
  { around, incidents }: Explained,
  counterparts: readonly Explained[],
): readonly LockLossIncident[] {
  if (around.loss.ending !== 'blocked')
    return incidents.filter(
      (each) => !counterparts.some((other) => other.incidents.some((one) => explains(one, each, around))),
    );
  return incidents.map((each) => {
    for (const vacancy of counterparts) {
      const same = vacancy.incidents.find((one) => explains(each, one, vacancy.around));
      // The time without a leader is counted only once: if the end of the previous holder's term is an incident too, that incident carries
      // the time, and the failing candidate's incident does not.
      const leaderlessMs = vacancy.incidents.length === 1 ? (same?.leaderlessMs ?? null) : null;
      if (same !== undefined) return { ...each, ongoing: same.ongoing, leaderlessMs };
    }
    return each;
  });
}

function explains(
  blocked: LockLossIncident,
  { cause, time, ledAgain }: LockLossIncident,
  vacancy: LockLossCircumstances,
): boolean {
  const isAtOnce =
    (blocked.failedUntil ?? blocked.time) >= time && blocked.time <= (ledAgain ?? blocked.time);
  return blocked.cause === cause && isAtOnce && cause !== rootCauseOfLockLoss(vacancy);
}

/**
 * Removes from the evidence the timeout that an already replaced leader logs when its renew deadline passes. That timeout is a result of
 * the lost lock, and says nothing about the API server or the next holder.
 */
function withoutLastTimeouts(
  facts: readonly DiagnosisFact[],
  losses: readonly LockLoss[],
): readonly DiagnosisFact[] {
  const replaced = losses.filter((loss) => loss.process !== null && hasGivenUpOnlyAfterTakeover(loss));
  const byProcess = Map.groupBy(replaced, ({ process }) => process);
  const isLast = ({ process, lock, atMs }: DiagnosisFactOfKind<'failed'>): boolean =>
    (byProcess.get(process) ?? []).some(
      (loss) =>
        loss.lock === lock && Math.abs(atMs - (loss.gaveUpMs ?? 0)) <= kubernetesTimestampResolutionMs,
    );
  const isOutOfTime = (failure: DiagnosisFactOfKind<'failed'>): boolean =>
    isUnansweredRequest(failure) || failure.error === 'limiter';
  return facts.filter((fact) => fact.kind !== 'failed' || !isOutOfTime(fact) || !isLast(fact));
}

/** Removes the failed requests in a candidate's log that also appear in the audit log, so that none is counted twice. */
function withoutRepeats(
  facts: readonly DiagnosisFact[],
  failures: Iterable<DiagnosisFactOfKind<'failed'>>,
): DiagnosisFactOfKind<'failed'>[] {
  const all = facts.filter((fact) => fact.kind === 'failed');
  const audited = new TimeSortedList(
    all.filter(({ isAudited }) => isAudited),
    ({ atMs }) => atMs,
  );
  return [...failures].filter(
    ({ isAudited, lock, atMs }) =>
      isAudited ||
      !audited
        .between(atMs - kubernetesTimestampResolutionMs, atMs + kubernetesTimestampResolutionMs)
        .some((each) => each.lock === lock),
  );
}

/** Returns the failed requests that a lost lock's incidents account for: the holder's, and other candidates' with the same error. */
function explainedBy(
  around: LockLossCircumstances,
  incidents: readonly LockLossIncident[],
): readonly DiagnosisFactOfKind<'failed'>[] {
  const { failures, aftermath, rejections } = around;
  const errors = new Set([...failures, laterRequestExplainingTimeout(around)].map((each) => each?.error));
  const costly = rejections.filter((each) =>
    incidents.some(({ cause }) => cause === lossCauseProvenByFailedRequest(each)),
  );
  return [...failures, ...aftermath.filter(({ error }) => errors.has(error)), ...costly];
}

export function incidentsOfOneLockLoss(
  around: LockLossCircumstances,
  site = unknownSite,
): readonly LockLossIncident[] {
  const { lock, holder, pod, next, vacantMs, failing } = around.loss;
  const stoppedMs = stoppedLeadingMs(around);
  const abandoned = around.abandonment && describeWhyLockIsAbandoned(around.abandonment);
  const untilMs = abandoned === null ? (next?.atMs ?? vacantMs) : null;
  return causesOfLockLoss(around).map((cause) => ({
    lock,
    cause,
    time: new Date(stoppedMs ?? next?.atMs ?? around.loss.atMs).toISOString(),
    holder,
    pod,
    nextHolder: next?.holder ?? null,
    ledAgain: next && new Date(next.atMs).toISOString(),
    failedUntil: failing && new Date(failing.toMs).toISOString(),
    leaderlessMs:
      stoppedMs === null || untilMs === null ? null : Math.max(0, Math.round(untilMs - stoppedMs)),
    ongoing: next === null && untilMs !== null,
    ...wordsOf(cause, around, site),
    ...(abandoned !== null && { abandoned, ...(plainEnds.includes(cause) && { advice: leftoverAdvice }) }),
  }));
}

/**
 * The causes of a lost lock that show no fault, only that the holder stopped. A lock that no workload needs any more is no incident if it
 * was lost for one of these causes.
 */
const plainEnds: readonly LockLossCause[] = ['Released', 'PodDeleted', 'NoCandidate', 'Unknown'];
const leftoverAdvice = 'Nothing: this is no outage, and the lock may be deleted.';

export function isLockAbandonedWithoutFault({ abandoned, cause }: LockLossIncident): boolean {
  return abandoned !== undefined && plainEnds.includes(cause);
}

const workedOn = 'The pod went on writing after it had lost the lock: see FormerLeader.';

function wordsOf(
  cause: LockLossCause,
  whole: LockLossCircumstances,
  site: ClusterLookupsForRemedy,
): Pick<LockLossIncident, 'group' | 'evidence' | 'advice' | 'remedy'> {
  const { lastFailure, rejections } = whole;
  const isAbout = (failure: LockLossCircumstances['lastFailure']): boolean =>
    failure !== null && lossCauseProvenByFailedRequest(failure) === cause;
  // If the incident's cause is shown only by the candidates' requests that failed after the holder was gone, the incident describes those
  // requests instead of the holder's.
  const later = (whole.loss.vacantMs !== null && lastFailure !== null ? [lastFailure] : rejections).filter(
    isAbout,
  );
  const around =
    later.length > 0 && !isAbout(mostInformativeFailedRequest(whole)) ? { ...whole, failures: later } : whole;
  const ofCause = around.bypass === null ? adviceByLockLossCause[cause](around) : webhookBypassAdvice;
  // Longer durations or an early release are not advised if the pod kept working without the lock, which neither would stop, or if no
  // workload needs the lock any more.
  const hasWorkedOn = site.hasWorkedOn?.(around.loss) === true;
  const hasRemedy = around.bypass === null && around.abandonment === null && !hasWorkedOn;
  const isInDoubt = cause === 'ControlPlaneUnavailable' && isAuditLogGapOnlyEvidenceOfOutage(around);
  const remedy = hasRemedy && !isInDoubt ? remedyForLockLoss(cause, around, site) : null;
  return {
    group: groupOf(cause, around),
    evidence: [...describeLockLossEvidence(cause, around), ...(hasWorkedOn ? [workedOn] : [])],
    // The incident's `advice` text ends with a copy of `remedy.summary`, because Events and log lines show only the advice.
    advice: [ofCause, remedy?.summary].filter((each) => each != null).join(' '),
    remedy,
  };
}

/**
 * Returns when the holder stopped leading: when it released the lock, lost it to a takeover, or was killed. Otherwise the time of its last
 * renewal is used, so that reading the holder's log does not shorten the reported time without a leader. The time at which the holder gave
 * up is used only if the last renewal is not known.
 */
function stoppedLeadingMs({ loss, end, leaseMs, bypass }: LockLossCircumstances): number | null {
  const { ending, atMs, next, isLastRenewal } = loss;
  // After a release that got past the webhook unchecked, it is unknown when the holder stopped: somebody else may have released the lock
  // while the holder kept leading.
  if (ending === 'released' && bypass !== null && loss.gaveUpMs === null && end === null) return null;
  if (ending === 'blocked' || ending === 'waiting') return atMs;
  const signs = [ending === 'released' ? loss.releasedMs : null];
  if (!isLastRenewal) signs.push(loss.gaveUpMs);
  if (end !== null && (!isLastRenewal || wasContainerKilledBySignal(end))) signs.push(end.atMs);
  if (ending === 'taken') signs.push(next?.atMs ?? null);
  const firstMs = Math.min(...signs.filter((each) => each !== null));
  // A leader that noticed the loss of its lock only after the takeover has stopped renewing at an unknown time.
  if (!isLastRenewal) return Number.isFinite(firstMs) && !hasGivenUpOnlyAfterTakeover(loss) ? firstMs : null;
  return firstMs <= atMs + leaseMs ? Math.max(atMs, firstMs) : atMs;
}

function groupOf(cause: LockLossCause, around: LockLossCircumstances): string {
  if (cause === 'NodeLost') return `the node ${around.nodeSilence?.node ?? ''}`;
  if (cause === 'Released' && around.loss.wasAskedToLeave === true)
    return 'on request of a coordinated election';
  const admitter = cause === 'BlockedByAdmission' ? nameOfBlockingWebhookOrPolicy(around) : null;
  return admitter ?? around.loss.lock;
}

/**
 * LIMIT: locks that were lost at most this far apart are attributed to the same API server outage. Leaders give up within a lease, and few
 * leases are longer.
 */
const sameOutageMs = 60_000;

function withOutagesGrouped(incidents: readonly LockLossIncident[]): readonly LockLossIncident[] {
  let [group, lastMs] = ['', -Infinity];
  return incidents.map((incident) => {
    if (incident.cause !== 'ControlPlaneUnavailable') return incident;
    const atMs = Date.parse(incident.time);
    if (isPlaceholderLogTimestamp(atMs)) return incident;
    if (atMs - lastMs > sameOutageMs) group = `the outage at ${incident.time.slice(0, 19)}Z`;
    lastMs = atMs;
    return { ...incident, group };
  });
}

/** Returns a clause on an incident's effect, such as "no leader for 20 s" or "two led at once"; null if it is not known. */
export function describeLeaderlessTime({
  leaderlessMs,
  ongoing,
  cause,
  abandoned,
  holder,
}: LockLossIncident): string | null {
  if (abandoned !== undefined) return `the lock is abandoned, because ${abandoned}`;
  if (cause === 'SharedIdentity') return holder === null ? 'two seem to have led at once' : 'two led at once';
  if (cause === 'TakenEarly' || cause === 'LockDeleted') return 'two may have led at once';
  // A released Lease with no known holder is called free, not leaderless: many programs leave one behind after each task.
  if (cause === 'Released' && ongoing && holder === null) return 'free since then';
  if (leaderlessMs === null) return ongoing ? 'no leader now' : null;
  return ongoing
    ? `no leader for ${formatDiagnosisDuration(leaderlessMs)} so far`
    : `no leader for ${formatDiagnosisDuration(leaderlessMs)}`;
}
