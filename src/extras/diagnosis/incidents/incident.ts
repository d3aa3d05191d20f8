/** Turns evidence into incidents. An incident reports one lost lock, with its cause, evidence and advice in words. Pure. */
import { rejectedCandidateFact } from '../candidates/demand.ts';
import { bypassAdvice } from '../../../features/bypasses/bypass.ts';
import { adviceByCause, blockerOf, mayBeAuditGap } from '../remedies/advice.ts';
import { lossesFromBypasses } from '../causes/bypassed-losses.ts';
import { circumstancesOf, earliest, type Circumstances } from '../causes/circumstances.ts';
import { causesOfLockLoss, rootCauseOf } from '../causes/classify.ts';
import {
  gaveUpAfterTakeover,
  type DiagnosisEvidence,
  type DiagnosisFactOfKind,
} from '../evidence/evidence.ts';
import { describeAdmitter } from '../evidence/failure.ts';
import { indexFacts } from '../evidence/fact-index.ts';
import {
  causeProvenBy,
  clearestFailure,
  errorBehindTimeouts,
  isUnanswered,
} from '../causes/failed-requests.ts';
import { withPodsCorrected, KnownPods } from '../evidence/known-pods.ts';
import { withLocksCompleted } from '../evidence/lock-names.ts';
import { mergeLosses } from '../evidence/merge.ts';
import { remedyFor, type RemedyLookups, type LockLossRemedy } from '../remedies/remedy.ts';
import { describeLossEvidence, formatDiagnosisDuration } from '../causes/sentences.ts';
import { isUndated, roundingMs } from '../evidence/timing.ts';
import { withLaterRejections } from '../causes/vacancy.ts';
import { TimeSortedList } from '../../../general/time-sorted-list.ts';
import type { DiagnosisFact, LockLoss, LockLossCause, ExplainedLoss } from '../../../symptoms/loss.ts';

/** An element of `incidents` in the JSON output of `diagnose`. Times are RFC 3339; unknown values are null. */
export interface LockLossIncident extends ExplainedLoss {
  /** The lock as `lease/NAMESPACE/NAME`, with `?` for any part that the candidate's log does not name. */
  readonly lock: string;
  readonly nextHolder: string | null;
  /** The time of a candidate's last failed or rejected request. */
  readonly failedUntil: string | null;
  /** Why no workload needs the lock any more, such as "the workload NAME is gone". */
  readonly abandoned?: string;
  /** A label that incidents with a common cause share. It names an outage, a node, a webhook, a coordinated election, or else the lock. */
  readonly group: string;
  /** How to prevent such an incident: `durations` (`leaseMs`, `renewDeadlineMs`, `retryPeriodMs`), and `steps` (`text`, `command`). */
  readonly remedy: LockLossRemedy | null;
}

/** An element of `otherFailures` in the JSON output: the failed requests for one lock that belong to no incident. */
export interface OtherFailures {
  readonly lock: string;
  readonly count: number;
  readonly first: string;
  readonly last: string;
  /** The error of the last one. */
  readonly message: string;
}

export interface LockLossDiagnosis {
  /** Oldest first. */
  readonly incidents: readonly LockLossIncident[];
  /** The locks that have no leader only because their workload is gone or uses another lock. Nothing failed for them. */
  readonly abandoned: readonly LockLossIncident[];
  readonly otherFailures: readonly OtherFailures[];
}

type Failure = DiagnosisFactOfKind<'failed'>;

interface Explained {
  readonly circumstances: Circumstances;
  readonly incidents: readonly LockLossIncident[];
}

const noLookups: RemedyLookups = {
  ownNamespace: 'lockwarden-system',
  candidateOf: () => null,
  leaseMsOf: () => null,
};

/** The causes that show no fault, only that the holder stopped. They make no incident if no workload needs the lock any more. */
const plainEnds: readonly LockLossCause[] = ['Released', 'PodDeleted', 'NoCandidate', 'Unknown'];

const iso = (ms: number) => new Date(ms).toISOString();

/**
 * Merges the evidence, and explains each loss in it. A candidate whose requests keep failing gets an incident too, unless another pod of
 * its workload is known to lead. A leader that kept its lock through a fault gets none. `sinceMs` limits only `otherFailures`.
 */
export function diagnoseLockLosses(
  found: DiagnosisEvidence,
  sinceMs = 0,
  lookups = noLookups,
): LockLossDiagnosis & { readonly whyAbandoned: ReadonlyMap<string, string> } {
  const evidence = withPodsCorrected(withLocksCompleted(found));
  const pods = new KnownPods(evidence);
  const losses = mergeLosses(evidence);
  const facts = withoutLastTimeouts(evidence.facts, losses);
  const index = indexFacts([...facts, ...(found.lockouts ?? []).map(rejectedCandidateFact)]);
  const seen = losses.map((loss) => circumstancesOf(withLaterRejections(loss, index), index));
  const bypassed = lossesFromBypasses(facts, seen).map((loss) =>
    circumstancesOf(pods.completed(loss), index),
  );
  const explained = [...seen, ...bypassed].map((circumstances) => ({
    circumstances,
    incidents: incidentsOf(circumstances, lookups),
  }));
  const incidents = withoutDuplicates(explained).sort(
    (a, b) => Number(a.time > b.time) - Number(a.time < b.time),
  );
  return {
    incidents: withOutagesGrouped(incidents.filter((each) => !isOnlyAbandoned(each))),
    abandoned: incidents.filter(isOnlyAbandoned),
    otherFailures: otherFailuresOf(facts, explained, sinceMs),
    whyAbandoned: new Map(
      seen.flatMap(({ loss, abandonment: why }) => (why === null ? [] : [[loss.lock, why]])),
    ),
  };
}

/** Drops the timeout that an already replaced leader logs at its renew deadline. It results from the loss, and shows no fault. */
function withoutLastTimeouts(
  facts: readonly DiagnosisFact[],
  losses: readonly LockLoss[],
): readonly DiagnosisFact[] {
  const replaced = losses.filter((loss) => loss.process !== null && gaveUpAfterTakeover(loss));
  const byProcess = Map.groupBy(replaced, ({ process }) => process);
  const isTimeout = (failure: Failure) => isUnanswered(failure) || failure.error === 'limiter';
  const isLast = ({ process, lock, atMs }: Failure) =>
    byProcess
      .get(process)
      ?.some((loss) => loss.lock === lock && Math.abs(atMs - (loss.gaveUpMs ?? 0)) <= roundingMs);
  return facts.filter((fact) => !(fact.kind === 'failed' && isTimeout(fact) && isLast(fact)));
}

/**
 * Lists the incidents, each once. If a blocked candidate's failures also explain why a lock stayed free, only the candidate's incident is
 * kept, because it names the pod.
 */
function withoutDuplicates(all: readonly Explained[]): LockLossIncident[] {
  const byLock = Map.groupBy(
    all,
    ({ circumstances: { loss } }) => `${loss.lock} ${loss.ending === 'blocked'}`,
  );
  return all.flatMap(({ circumstances, incidents }) => {
    const isBlocked = circumstances.loss.ending === 'blocked';
    const opposite = byLock.get(`${circumstances.loss.lock} ${!isBlocked}`) ?? [];
    if (isBlocked) return incidents.map((each) => withVacancy(each, opposite));
    return incidents.filter(
      (each) =>
        !opposite.some((other) => other.incidents.some((one) => repeatsVacancy(one, each, circumstances))),
    );
  });
}

/** Adds the time without a leader to a blocked candidate's incident, unless the incident of the previous term already has it. */
function withVacancy(blocked: LockLossIncident, vacancies: readonly Explained[]): LockLossIncident {
  for (const { circumstances, incidents } of vacancies) {
    const same = incidents.find((each) => repeatsVacancy(blocked, each, circumstances));
    if (same)
      return {
        ...blocked,
        ongoing: same.ongoing,
        leaderlessMs: incidents.length === 1 ? same.leaderlessMs : null,
      };
  }
  return blocked;
}

/** Whether a blocked candidate's incident tells the same as the incident about why the lock stayed free. */
function repeatsVacancy(
  blocked: LockLossIncident,
  vacancy: LockLossIncident,
  circumstances: Circumstances,
): boolean {
  const { cause, time, ledAgain } = vacancy;
  const doOverlap =
    (blocked.failedUntil ?? blocked.time) >= time && blocked.time <= (ledAgain ?? blocked.time);
  return blocked.cause === cause && doOverlap && cause !== rootCauseOf(circumstances);
}

function otherFailuresOf(
  facts: readonly DiagnosisFact[],
  explained: readonly Explained[],
  sinceMs: number,
): OtherFailures[] {
  const all = facts.filter((fact) => fact.kind === 'failed');
  const audited = new TimeSortedList(
    all.filter(({ isAudited }) => isAudited),
    ({ atMs }) => atMs,
  );
  // A candidate's log and the audit log may show the same request.
  const isRepeat = ({ isAudited, lock, atMs }: Failure) =>
    !isAudited && audited.between(atMs - roundingMs, atMs + roundingMs).some((each) => each.lock === lock);
  const covered = new Set(explained.flatMap(failuresCoveredBy));
  const others = [...new Set(all)]
    .filter((each) => !covered.has(each) && !isRepeat(each))
    .filter(({ atMs }) => atMs >= sinceMs || isUndated(atMs))
    .sort((a, b) => a.atMs - b.atMs);
  return [...Map.groupBy(others, ({ lock }) => lock)].map(([lock, failures]) => ({
    lock,
    count: failures.length,
    first: iso(failures[0]?.atMs ?? 0),
    last: iso(failures.at(-1)?.atMs ?? 0),
    message: failures.at(-1)?.message ?? '',
  }));
}

/** The failed requests that a loss's incidents account for: the holder's, and those of other candidates with the same error. */
function failuresCoveredBy({ circumstances, incidents }: Explained): readonly Failure[] {
  if (incidents.length === 0) return [];
  const { failures, aftermath, rejections } = circumstances;
  const errors = new Set([...failures, errorBehindTimeouts(circumstances)].map((each) => each?.error));
  const rejected = rejections.filter((each) => incidents.some(({ cause }) => cause === causeProvenBy(each)));
  return [...failures, ...aftermath.filter(({ error }) => errors.has(error)), ...rejected];
}

/** Builds the incidents of one loss, one for each of its causes. */
export function incidentsOf(circumstances: Circumstances, lookups = noLookups): readonly LockLossIncident[] {
  const { lock, holder, pod, next, vacantMs, failing, atMs } = circumstances.loss;
  const stoppedMs = stoppedLeadingMs(circumstances);
  const abandoned = circumstances.abandonment;
  const untilMs = abandoned === null ? (next?.atMs ?? vacantMs) : null;
  const adviceIfAbandoned = 'Nothing: this is no outage, and the lock may be deleted.';
  return causesOfLockLoss(circumstances).map((cause) => ({
    lock,
    cause,
    time: iso(stoppedMs ?? next?.atMs ?? atMs),
    holder,
    pod,
    nextHolder: next?.holder ?? null,
    ledAgain: next && iso(next.atMs),
    failedUntil: failing && iso(failing.toMs),
    leaderlessMs:
      stoppedMs === null || untilMs === null ? null : Math.max(0, Math.round(untilMs - stoppedMs)),
    ongoing: !next && untilMs !== null,
    ...wordsOf(cause, focusOn(cause, circumstances), lookups),
    ...(abandoned !== null && { abandoned, ...(plainEnds.includes(cause) && { advice: adviceIfAbandoned }) }),
  }));
}

/** Whether an incident shows no fault, and only that nobody needs the lock any more. */
export function isOnlyAbandoned({ abandoned, cause }: LockLossIncident): boolean {
  return abandoned !== undefined && plainEnds.includes(cause);
}

/**
 * Narrows the failed requests to those that show the cause. If only the candidates' later failures show it, the incident describes those
 * instead of the holder's.
 */
function focusOn(cause: LockLossCause, circumstances: Circumstances): Circumstances {
  const { loss, lastFailure, rejections } = circumstances;
  const shows = (failure: Failure | null) => failure !== null && causeProvenBy(failure) === cause;
  const failures = (loss.vacantMs !== null && lastFailure ? [lastFailure] : rejections).filter(shows);
  return failures.length > 0 && !shows(clearestFailure(circumstances))
    ? { ...circumstances, failures }
    : circumstances;
}

function wordsOf(cause: LockLossCause, circumstances: Circumstances, lookups: RemedyLookups) {
  const { loss, bypass, abandonment } = circumstances;
  const advice = bypass ? bypassAdvice : adviceByCause[cause](circumstances);
  const evidence = [...describeLossEvidence(cause, circumstances)];
  const wroteAfterLoss = lookups.wroteAfterLoss?.(loss) === true;
  if (wroteAfterLoss) evidence.push('The pod went on writing after it had lost the lock: see FormerLeader.');
  // Neither longer durations nor an early release would stop a pod that works without the lock, or help a lock that nobody needs.
  const isFutile = bypass !== null || abandonment !== null || wroteAfterLoss;
  const isInDoubt = cause === 'ControlPlaneUnavailable' && mayBeAuditGap(circumstances);
  const remedy = isFutile || isInDoubt ? null : remedyFor(cause, circumstances, lookups);
  return {
    group: groupOf(cause, circumstances),
    evidence,
    // Events and log lines show only the advice, so it repeats the remedy's summary.
    advice: [advice, remedy?.summary].filter((each) => each != null).join(' '),
    remedy,
  };
}

/**
 * When the holder stopped leading: when it released the lock, lost it to a takeover, or was killed; otherwise its last renewal. The time at
 * which it gave up counts only if that renewal is not known, so that reading the holder's log does not shorten the time without a leader.
 */
function stoppedLeadingMs({ loss, end, leaseMs, bypass }: Circumstances): number | null {
  const { ending, atMs, gaveUpMs } = loss;
  // Somebody else may have sent a release that bypassed the webhook, while the holder kept leading.
  if (ending === 'released' && bypass && gaveUpMs === null && !end) return null;
  if (ending === 'blocked' || ending === 'waiting') return atMs;
  const takenMs = ending === 'taken' ? loss.next?.atMs : null;
  const endedMs = ending === 'released' ? loss.releasedMs : takenMs;
  if (loss.isLastRenewal) {
    const firstMs = earliest(endedMs, end?.isKilled ? end.atMs : null);
    return firstMs <= atMs + leaseMs ? Math.max(atMs, firstMs) : atMs;
  }
  // A leader that noticed the loss only after the takeover has stopped renewing at an unknown time.
  const firstMs = earliest(endedMs, gaveUpMs, end?.atMs);
  return Number.isFinite(firstMs) && !gaveUpAfterTakeover(loss) ? firstMs : null;
}

function groupOf(cause: LockLossCause, circumstances: Circumstances): string {
  const { loss, nodeSilence } = circumstances;
  if (cause === 'NodeLost') return `the node ${nodeSilence?.node ?? ''}`;
  if (cause === 'Released' && loss.wasAskedToLeave) return 'on request of a coordinated election';
  const blocker = cause === 'BlockedByAdmission' ? blockerOf(circumstances) : null;
  return blocker === null ? loss.lock : describeAdmitter(blocker);
}

/** LIMIT: closer losses belong to the same outage. Leaders give up within a lease, and few leases are longer. */
const sameOutageMs = 60_000;

/** Gives the losses of one outage of the control plane a common group. The incidents must be oldest first. */
function withOutagesGrouped(incidents: readonly LockLossIncident[]): readonly LockLossIncident[] {
  let group = '';
  let lastMs = -Infinity;
  return incidents.map((incident) => {
    const atMs = Date.parse(incident.time);
    if (incident.cause !== 'ControlPlaneUnavailable' || isUndated(atMs)) return incident;
    if (atMs - lastMs > sameOutageMs) group = `the outage at ${incident.time.slice(0, 19)}Z`;
    lastMs = atMs;
    return { ...incident, group };
  });
}

/** A clause on the effect, such as "no leader for 20 s" or "two led at once"; null if it is not known. */
export function describeLeaderlessTime(incident: LockLossIncident): string | null {
  const { leaderlessMs, ongoing, cause, abandoned, holder } = incident;
  if (abandoned !== undefined) return `the lock is abandoned, because ${abandoned}`;
  if (cause === 'SharedIdentity') return holder === null ? 'two seem to have led at once' : 'two led at once';
  const isRecreatedByHolder = cause === 'LockDeleted' && holder !== null && holder === incident.nextHolder;
  if (cause === 'TakenEarly' || (cause === 'LockDeleted' && !isRecreatedByHolder))
    return 'two may have led at once';
  // Many programs leave a released Lease behind after each task, so it is called free, not leaderless.
  if (cause === 'Released' && ongoing && holder === null) return 'free since then';
  if (leaderlessMs === null) return ongoing ? 'no leader now' : null;
  return `no leader for ${formatDiagnosisDuration(leaderlessMs)}${ongoing ? ' so far' : ''}`;
}
