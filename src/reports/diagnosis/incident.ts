/** Turns evidence into incidents: a loss with its cause, in words. Pure. */
import { webhookBypassAdvice } from '../records/bypass.ts';
import { describeWhyLockIsAbandoned } from './abandoned.ts';
import {
  nameOfBlockingWebhookOrPolicy,
  adviceByLockLossCause,
  isOutageOnlyAuditLogSilence,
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

/** An entry of `incidents` in the JSON of `diagnose`. Times are RFC 3339, and unknown values are null. */
export interface LockLossIncident {
  /** `lease/NAMESPACE/NAME`, with `?` for a part that the log does not name. */
  readonly lock: string;
  readonly cause: LockLossCause;
  /** When the holder stopped leading: its last renewal, if it gave up or froze. A log without times gives 1970. */
  readonly time: string;
  /** The identity that lost the lock. */
  readonly holder: string | null;
  /** The holder's pod. It lacks its namespace if a saved log does not tell it. */
  readonly pod: string | null;
  /** The identity that took the lock. */
  readonly nextHolder: string | null;
  /** When somebody led again. */
  readonly ledAgain: string | null;
  /** The time of the last failed request in a candidate's log. */
  readonly failedUntil: string | null;
  /** How long nobody led. */
  readonly leaderlessMs: number | null;
  /** Whether nobody led when the lock was last seen. */
  readonly ongoing: boolean;
  /** Set if nobody needs the lock any more. It is a clause that says why. */
  readonly abandoned?: string;
  /** What incidents with a common cause share: an outage, a node, a webhook, a coordinated election, or else the lock. */
  readonly group: string;
  /** `evidence` and `advice` are sentences for people, whose wording may change. */
  readonly evidence: readonly string[];
  readonly advice: string;
  /**
   * The advised `durations` (`leaseMs`, `renewDeadlineMs` and `retryPeriodMs`), and the `steps` to take, each with `text` and `command`.
   */
  readonly remedy: LockLossRemedy | null;
}

/** An entry of `otherFailures` in the JSON of `diagnose`: the failed requests for one lock that belong to no incident. */
export interface FailedRequestsOutsideIncidents {
  readonly lock: string;
  readonly count: number;
  readonly first: string;
  readonly last: string;
  /** The error of the last failed request. */
  readonly message: string;
}

export interface LockLossDiagnosis {
  /** Oldest first. */
  readonly incidents: readonly LockLossIncident[];
  /** The locks that were left behind without a fault. They are no incidents. */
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
 * Finds all incidents in the evidence. Other failed requests before `sinceMs` are left out.
 *
 * A candidate whose requests keep failing has an incident too, unless a replica of it is known to lead. A leader that kept its lock through
 * a fault has none. An abandoned lock keeps its incident if its last holder ended by a fault.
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
 * A blocked candidate's incident also says why a lock stayed vacant. It is the one that stays, because it names the pod. `counterparts` are
 * the lock's ended terms for a blocked candidate, and its blocked candidates for an ended term.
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
      // The time without a leader is counted for the end of the term, if that is an incident too.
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
 * Removes the timeout that a replaced leader logs when its renew deadline ends. It follows from the loss, and says nothing about the API
 * server or the next holder.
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

/** Removes the failed requests of a candidate's log that the audit log has too. */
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

/** The holder's failures, and those of the other candidates that met the same error. */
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

/** The causes that say no more than that the holder has stopped. */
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
  // The cause may be a failure of the candidates that came after the holder.
  const later = (whole.loss.vacantMs !== null && lastFailure !== null ? [lastFailure] : rejections).filter(
    isAbout,
  );
  const around =
    later.length > 0 && !isAbout(mostInformativeFailedRequest(whole)) ? { ...whole, failures: later } : whole;
  const ofCause = around.bypass === null ? adviceByLockLossCause[cause](around) : webhookBypassAdvice;
  // No duration and no early release stops a pod that works without the lock, and an abandoned lock needs neither.
  const hasWorkedOn = site.hasWorkedOn?.(around.loss) === true;
  const hasRemedy = around.bypass === null && around.abandonment === null && !hasWorkedOn;
  const isInDoubt = cause === 'ControlPlaneUnavailable' && isOutageOnlyAuditLogSilence(around);
  const remedy = hasRemedy && !isInDoubt ? remedyForLockLoss(cause, around, site) : null;
  return {
    group: groupOf(cause, around),
    evidence: [...describeLockLossEvidence(cause, around), ...(hasWorkedOn ? [workedOn] : [])],
    // The advice includes the remedy's summary, because Events and log lines show no `remedy`.
    advice: [ofCause, remedy?.summary].filter((each) => each != null).join(' '),
    remedy,
  };
}

/**
 * When the holder stopped leading: it released the lock, lost it to another, or was killed. Otherwise its last renewal counts, so that its
 * log does not shorten an outage. Giving up counts only if the last renewal is not known.
 */
function stoppedLeadingMs({ loss, end, leaseMs, bypass }: LockLossCircumstances): number | null {
  const { ending, atMs, next, isLastRenewal } = loss;
  // Somebody else may have released the lock, while its holder went on.
  if (ending === 'released' && bypass !== null && loss.gaveUpMs === null && end === null) return null;
  if (ending === 'blocked' || ending === 'waiting') return atMs;
  const signs = [ending === 'released' ? loss.releasedMs : null];
  if (!isLastRenewal) signs.push(loss.gaveUpMs);
  if (end !== null && (!isLastRenewal || wasContainerKilledBySignal(end))) signs.push(end.atMs);
  if (ending === 'taken') signs.push(next?.atMs ?? null);
  const firstMs = Math.min(...signs.filter((each) => each !== null));
  // A leader that notices its loss only after its successor came has stopped renewing at an unknown time.
  if (!isLastRenewal) return Number.isFinite(firstMs) && !hasGivenUpOnlyAfterTakeover(loss) ? firstMs : null;
  return firstMs <= atMs + leaseMs ? Math.max(atMs, firstMs) : atMs;
}

/** The key that the incidents of a common cause share. */
function groupOf(cause: LockLossCause, around: LockLossCircumstances): string {
  if (cause === 'NodeLost') return `the node ${around.nodeSilence?.node ?? ''}`;
  if (cause === 'Released' && around.loss.wasAskedToLeave === true)
    return 'on request of a coordinated election';
  const admitter = cause === 'BlockedByAdmission' ? nameOfBlockingWebhookOrPolicy(around) : null;
  return admitter ?? around.loss.lock;
}

/** LIMIT: the leaders that one outage costs give up within their leases, of which few are longer. */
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

/** How long nobody led, as a clause; null if that is not known. */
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
  // Many programs leave a free Lease behind after each task.
  if (cause === 'Released' && ongoing && holder === null) return 'free since then';
  if (leaderlessMs === null) return ongoing ? 'no leader now' : null;
  return ongoing
    ? `no leader for ${formatDiagnosisDuration(leaderlessMs)} so far`
    : `no leader for ${formatDiagnosisDuration(leaderlessMs)}`;
}
