/** Builds the report of `lockwarden diagnose` from log files, a cluster or both. */
import type { KubeClient } from '../../../kube-client/client.ts';
import type { WriterRun } from '../audit/audited-locks.ts';
import { emptyEvidence, type DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import {
  diagnoseLockLosses,
  type LockLossDiagnosis,
  type LockLossIncident,
} from '../../diagnosis/incidents/incident.ts';
import {
  isLockNameIncomplete,
  formatPartialLockName,
  mayBeSameLock,
  unknownLockName,
  type PartialLockName,
} from '../../diagnosis/evidence/lock-names.ts';
import { belongsToLockout, lockoutIncidents } from '../lockouts/incidents.ts';
import type { RemedyLookups } from '../../diagnosis/remedies/remedy.ts';
import { isUndated } from '../../diagnosis/evidence/timing.ts';
import { findWaitingCandidates, type WaitingCandidate } from './waiting.ts';
import {
  timeCoverageOf,
  spanningPeriodOf,
  subtractPeriods,
  type TimeCoverage,
  type TimePeriod,
} from '../../../features/summary/coverage.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { LockwardenError } from '../../../runtime/errors.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import type { AuditLogSource } from '../../audit-logs/audit-log.ts';
import { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import type { LockProblem } from '../../../inspect/locks/finding-codes.ts';
import { culpritsIn, type Culprit } from '../../../commands/review/culprits.ts';
import { withFreedBy } from '../../../inspect/logs/freeings.ts';
import { loggedLockName } from '../../../webhook/log/record.ts';
import type { LoggedEvidence, LogLineCounts } from './log-evidence.ts';
import { ClusterEvidenceReader, type ClusterQuestion } from './cluster.ts';
import { withDeleters } from './deleters.ts';
import { readFileEvidence, type FilesReading } from './files.ts';
import { readLockProblems, findSharedLocks, withoutRepeats } from './findings.ts';
import { readLiveLocks } from './live-locks.ts';
import { buildWorkReport, type WorkReport } from './work.ts';

interface DiagnosisQuestion {
  /** The locks to diagnose. A part that is `?` matches everything. */
  readonly scope: PartialLockName;
  readonly logs: readonly string[];
  readonly audit: AuditLogSource;
  /** The cluster to read. Null if only files are read. */
  readonly cluster: { readonly client: KubeClient; readonly namespace: string | null } | null;
  readonly ownNamespace: string;
  /** How far to look back. Null selects the default: one day for a cluster, or the whole of the files. */
  readonly sinceAgoMs: number | null;
  readonly clock: Clock;
  readonly progress?: AuditLogSource['progress'];
}

export interface DiagnosisReport extends LockLossDiagnosis {
  readonly sinceMs: number | null;
  /** The present problems of the locks, except those that an incident already reports. */
  readonly findings: readonly LockProblem[];
  /** The users who freed held locks, unless an incident is about that. */
  readonly culprits: readonly Culprit[];
  readonly sources: readonly LogLineCounts[];
  readonly waiting: readonly WaitingCandidate[];
  readonly writers: readonly WriterRun[];
  /** Whether pods worked at once. Null if no audit log was given. */
  readonly work: WorkReport | null;
  /** The periods that the evidence covers. Null if no period was asked for, and no source has timestamps. */
  readonly coverage: TimeCoverage | null;
  readonly caveats: readonly string[];
  /** Whether a part of the files was left out because of a limit, so that there may be more incidents. */
  readonly isCut: boolean;
  /**
   * Whether the cluster has a lock that the user asked about. `unknown`: none was found, but a kind of lock could not be listed. Null: no
   * cluster was read.
   */
  readonly hasLock: 'yes' | 'no' | 'unknown' | null;
}

/** LIMIT: how far the diagnosis of a cluster looks back by default. It includes last night whenever the user asks. */
const usualSinceMs = 86_400_000;

/**
 * Whether the lock is one that the user asked about. If the user named one lock, evidence that names none counts only if log files were
 * given: those were chosen for that lock, whereas any pod of a cluster may have some other election.
 */
function isAskedAbout(lock: string, { scope, logs }: DiagnosisQuestion): boolean {
  return (
    mayBeSameLock(formatPartialLockName(scope), lock) &&
    (logs.length > 0 || isLockNameIncomplete(scope.name) || !isLockNameIncomplete(lock))
  );
}

/**
 * Reads the evidence, and diagnoses the losses in it.
 *
 * @throws LockwardenError if no file can be used; KubeError if no kind of lock can be listed
 */
export async function buildDiagnosisReport(question: DiagnosisQuestion): Promise<DiagnosisReport> {
  const { scope, logs, ownNamespace, clock } = question;
  const isWanted = (lock: string): boolean => isAskedAbout(lock, question);
  const evidence: LoggedEvidence = emptyEvidence();
  const files = await readFilesInto(evidence, question, isWanted);
  // The cluster has not been read yet, so these losses are all from the files.
  const inFiles = question.cluster && [...new Set(evidence.losses.map(({ lock }) => lock))];
  const sinceAgoMs = question.sinceAgoMs ?? (question.cluster === null ? null : usualSinceMs);
  const cluster = await readClusterInto(evidence, question, { isWanted, sinceAgoMs: sinceAgoMs ?? 0 });
  const present = cluster && (await readLockProblems(evidence, cluster));
  const nowMs = cluster?.nowMs ?? clock.wallMs();
  const sinceMs = sinceAgoMs === null ? null : nowMs - sinceAgoMs;
  const fromMs = sinceMs ?? 0;
  const lookups = { ...(await clusterLookups(question, cluster)), ...adviceChecks(files, present?.problems) };
  const { incidents: lost, abandoned, otherFailures } = diagnoseLockLosses(evidence, fromMs, lookups);
  const renewedMsOf = (lock: string) => cluster?.renewedMsOf(lock) ?? null;
  const lockouts = lockoutIncidents(evidence, lost, renewedMsOf);
  const incidents = withStuck([...lost, ...lockouts], cluster?.stuck ?? [], fromMs);
  const isShown = ({ lock }: { readonly lock: string }): boolean =>
    files.covers(lock) || cluster?.covers(lock) === true;
  const hidden = incidents.filter((each) => !isShown(each));
  const workQuestion = { scope, isWanted: files.covers, ownNamespace, sinceMs: fromMs };
  const work = files.overlaps && buildWorkReport(files.overlaps, workQuestion);
  const hasLock = cluster && hasLockIn(cluster, scope);
  const notFound = isLockNameIncomplete(scope.name) ? noLock : noSuchLock;
  const nameDoubts = [...files.doubts, ...(hasLock === 'no' ? [notFound] : [])];
  // Pods that wrote at once, or failed to acquire the lock, show that the name and the namespace are right.
  const isBlocked =
    lockouts.some(isShown) || (cluster?.losses() ?? []).some(({ ending }) => ending === 'blocked');
  const isNameConfirmed = (work?.concurrent.length ?? 0) > 0 || isBlocked;
  const deleted = new Set(incidents.filter(({ cause }) => cause === 'LockDeleted').map(({ lock }) => lock));
  const { freeings = [] } = evidence;
  const isUnreported = (lock: string, lastMs: number): boolean =>
    lastMs >= fromMs && isShown({ lock }) && !deleted.has(lock);
  const unreported = freeings.filter(({ record, lastMs }) => isUnreported(loggedLockName(record), lastMs));
  const deletions = (cluster?.deletions() ?? []).filter(({ lock, lastMs }) => isUnreported(lock, lastMs));
  const period = sinceMs === null ? null : { fromMs, toMs: nowMs };
  return {
    sinceMs,
    incidents: incidents.filter(isShown),
    abandoned: abandoned.filter((each) => isShown(each) && isSince(each, fromMs) && mayExist(each, cluster)),
    findings: withoutRepeats(
      [...findSharedLocks(evidence, cluster).filter(isShown), ...(present?.problems ?? [])],
      { incidents, abandoned },
    ),
    culprits: withDeleters(culpritsIn(withFreedBy(unreported, freeings)), deletions),
    otherFailures: otherFailures.filter((each) => isShown(each) && !belongsToLockout(each, lockouts, lost)),
    // Without log files, a candidate counts as waiting for the lock only if its container still runs now.
    waiting: findWaitingCandidates(evidence, logs.length > 0 ? fromMs : nowMs, cluster?.holders).filter(
      isShown,
    ),
    work,
    sources: [...files.sources, ...(cluster?.logs.sources ?? [])],
    writers: files.writers.filter(({ toMs }) => toMs >= fromMs),
    coverage: coverageWith(files.seen, cluster?.coverage ?? null, period),
    caveats: [
      ...files.caveats,
      ...(work?.caveats ?? []),
      ...otherLocksIn(inFiles, hidden),
      ...(isNameConfirmed ? [] : nameDoubts),
      ...(cluster?.caveats ?? []),
      ...(present?.caveats ?? []),
    ],
    isCut: files.isCut,
    hasLock,
  };
}

async function readFilesInto(
  evidence: DiagnosisEvidence,
  question: DiagnosisQuestion,
  isWanted: (lock: string) => boolean,
): Promise<FilesReading> {
  const { audit, clock } = question;
  const files = await readFileEvidence({ ...question, nowMs: clock.wallMs(), isWanted }, evidence);
  const isUsable =
    audit.files.length > 0 || files.sources.some((each) => each.electionLines + each.otherLines > 0);
  if (!isUsable && question.cluster === null)
    throw new LockwardenError('StorageFailed', files.caveats.join('; '));
  return files;
}

async function readClusterInto(
  evidence: DiagnosisEvidence,
  { cluster: asked, scope, clock, ownNamespace, progress }: DiagnosisQuestion,
  wanted: Pick<ClusterQuestion, 'isWanted' | 'sinceAgoMs'>,
): Promise<ClusterEvidenceReader | null> {
  if (asked === null) return null;
  const place = { ...asked, clock, ownNamespace };
  const question = { ...place, ...wanted, isNamed: !isLockNameIncomplete(scope.name) };
  const cluster = new ClusterEvidenceReader(question, await ClusterReader.begin(place), evidence);
  progress?.begin(() => cluster.logs.progress);
  await cluster.read().finally(() => progress?.end());
  return cluster;
}

/** Combines the periods that the files and the cluster cover within `period`. Without `period`, the result spans all covered periods. */
function coverageWith(
  ofFiles: readonly TimePeriod[],
  ofCluster: TimeCoverage | null,
  period: TimePeriod | null,
): TimeCoverage | null {
  const seen = [...ofFiles, ...(ofCluster?.seen ?? [])];
  // Where no log file fills a gap, keep the known reason why the cluster's records are missing.
  const unseen = (ofCluster?.gaps ?? []).flatMap((gap) =>
    gap.cause === 'NoRecord' ? [] : subtractPeriods([gap], ofFiles).map((part) => ({ ...gap, ...part })),
  );
  const asked = period ?? spanningPeriodOf(seen);
  return asked && timeCoverageOf(asked, [...seen, ...unseen], unseen);
}

/**
 * Warns that the files show incidents of locks that the user did not ask about (`hidden`).
 *
 * @param inFiles the locks that lost a leader according to the files; null if they are the only source
 */
function otherLocksIn(
  inFiles: readonly string[] | null,
  hidden: readonly LockLossIncident[],
): readonly string[] {
  const [first, ...more] = hidden.filter(
    ({ lock }) => inFiles?.some((each) => mayBeSameLock(each, lock)) ?? true,
  );
  if (first === undefined) return [];
  return [
    `the files have ${countWithNoun(1 + more.length, 'incident')} of other locks than were asked about, such as ${first.lock}`,
  ];
}

/** What the remedies may ask about a lock's pods and its present state. Without a cluster, there are no answers. */
async function clusterLookups(
  { ownNamespace, cluster: asked }: DiagnosisQuestion,
  cluster: ClusterEvidenceReader | null,
): Promise<RemedyLookups> {
  return {
    ownNamespace,
    candidateOf: (loss) => cluster?.candidateOf(loss) ?? null,
    leaseMsOf: (lock) => cluster?.leasesMs.get(lock) ?? null,
    ...(asked && cluster && { liveLockOf: await readLiveLocks({ ...asked, ownNamespace }, cluster) }),
  };
}

/** Detects when the usual advice for a lost lock would not help: the former leader kept writing, or the election is off. */
function adviceChecks(
  { overlaps }: FilesReading,
  problems: readonly LockProblem[] = [],
): Pick<RemedyLookups, 'wroteAfterLoss' | 'isElectionOff'> {
  return {
    wroteAfterLoss: (loss) => overlaps?.wroteAfterLoss(loss) ?? false,
    isElectionOff: (lock) => problems.some((each) => each.lock === lock && each.code === 'no-election'),
  };
}

/**
 * Merges the outages found in logs (`lost`) with those that the locks' present state shows (`stuck`). A broken leader annotation is
 * reported from the lock, which says more than a blocked candidate's log. A lock that has been free since before `sinceMs`, with no known
 * pod, is dropped as a leftover.
 */
function withStuck(
  lost: readonly LockLossIncident[],
  stuck: readonly LockLossIncident[],
  sinceMs: number,
): readonly LockLossIncident[] {
  const nameOf = (lock: string): string => lock.slice(lock.indexOf('/'));
  const broken = new Set(
    stuck.filter(({ cause }) => cause === 'BrokenRecord').map(({ lock }) => nameOf(lock)),
  );
  const isRepeated = ({ cause, lock }: LockLossIncident): boolean =>
    cause === 'BrokenRecord' && broken.has(nameOf(lock));
  return [
    ...lost.filter((each) => isSince(each, sinceMs) && !isRepeated(each)),
    ...stuck.filter(
      ({ cause, pod, time }) => cause !== 'NoCandidate' || pod !== null || Date.parse(time) >= sinceMs,
    ),
  ].sort((a, b) => Number(a.time > b.time) - Number(a.time < b.time));
}

const noLock =
  'there is no lock there now; check the name of the namespace if you expected one, or ask again in a minute if it was just deleted';
const noSuchLock =
  'there is no such lock in the cluster now; check its name and namespace if you expected one, or ask again in a minute if it was just deleted';

/** Whether the lock may still exist. Records of a lost leader outlive the lock, but a deleted lock needs no cleanup. */
function mayExist({ lock }: LockLossIncident, cluster: ClusterEvidenceReader | null): boolean {
  return cluster === null || cluster.holders.has(lock) || cluster.loader.unlisted.length > 0;
}

function hasLockIn(
  { holders, loader }: ClusterEvidenceReader,
  { kind }: PartialLockName,
): 'yes' | 'no' | 'unknown' {
  if (holders.size > 0) return 'yes';
  const mayBeHidden = loader.unlisted.some(
    (each) => kind === unknownLockName.kind || kind === each.toLowerCase(),
  );
  return mayBeHidden ? 'unknown' : 'no';
}

/**
 * Whether the incident belongs to the period since `sinceMs`. An older loss counts only if the lock is still leaderless although its
 * program runs, because most old expired locks belong to programs that are gone.
 */
function isSince(
  { time, ledAgain, ongoing, cause, failedUntil }: LockLossIncident,
  sinceMs: number,
): boolean {
  const lastMs = Date.parse(ledAgain ?? failedUntil ?? time);
  return lastMs >= sinceMs || isUndated(lastMs) || (ongoing && cause === 'NoCandidate');
}
