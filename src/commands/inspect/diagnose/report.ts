/** Answers why leaders lost their locks, from files, a cluster or both. */
import type { KubeClient } from '../../../api-server/client.ts';
import type { ConsecutiveLockWritesByClient } from '../../../reports/diagnosis/audited-locks.ts';
import { emptyDiagnosisEvidence, type DiagnosisEvidence } from '../../../reports/diagnosis/evidence.ts';
import {
  diagnoseLockLosses,
  type LockLossDiagnosis,
  type LockLossIncident,
} from '../../../reports/diagnosis/incident.ts';
import {
  isLockNameIncomplete,
  formatPartialLockName,
  mayBeSameLock,
  unknownLockName,
  type PartialLockName,
} from '../../../reports/diagnosis/lock-names.ts';
import {
  areFailuresExplainedByLockout,
  incidentsForLockedOutCandidates,
} from '../../../reports/diagnosis/lockouts.ts';
import type { ClusterLookupsForRemedy } from '../../../reports/diagnosis/remedy/remedy.ts';
import { isPlaceholderLogTimestamp } from '../../../reports/diagnosis/timing.ts';
import { findCandidatesWaitingForLocks, type WaitingCandidate } from '../../../reports/diagnosis/waiting.ts';
import {
  computeReportTimeCoverage,
  periodSpanningAll,
  subtractPeriods,
  type ReportTimeCoverage,
  type TimePeriod,
} from '../../../reports/records/coverage.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { LockwardenError, usageError } from '../../../runtime/errors.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import type { AuditLogSource } from '../../history/audit-log.ts';
import { BestEffortClusterReader } from '../cluster/reading.ts';
import type { LockProblem } from '../cluster/rows/lock-rows.ts';
import type { LineCountsOfLogSource } from '../logs/log-evidence.ts';
import { ClusterEvidenceReader, type ClusterDiagnosisOptions } from './cluster.ts';
import { readEvidenceFromLogFiles, type LogFileReadResult } from './files.ts';
import {
  readCurrentLockProblems,
  findWorkloadsSharingOneLock,
  withoutAlreadyReportedProblems,
} from './findings.ts';
import { readLockSettingsForRemedies } from './live-locks.ts';
import { buildSplitBrainWritesReport, type SplitBrainWritesReport } from './work.ts';

export interface DiagnoseCommandOptions {
  /** The locks that are asked about. A part that is `?` matches all. */
  readonly scope: PartialLockName;
  readonly logs: readonly string[];
  readonly audit: AuditLogSource;
  /** Null: only the files are read. */
  readonly cluster: { readonly client: KubeClient; readonly namespace: string | null } | null;
  readonly ownNamespace: string;
  /** Null: a day of a cluster, or all of the files. */
  readonly sinceAgoMs: number | null;
  readonly clock: Clock;
  /** Shows how far the reading of the cluster is. */
  readonly progress?: AuditLogSource['progress'];
}

export interface DiagnosisReport extends LockLossDiagnosis {
  readonly sinceMs: number | null;
  /** The problems that no incident shows. */
  readonly findings: readonly LockProblem[];
  readonly sources: readonly LineCountsOfLogSource[];
  readonly waiting: readonly WaitingCandidate[];
  readonly writers: readonly ConsecutiveLockWritesByClient[];
  /** Whether two pods worked at once. Null without an audit log. */
  readonly work: SplitBrainWritesReport | null;
  /** The part of the period that the sources cover. Null if no source has a time. */
  readonly coverage: ReportTimeCoverage | null;
  readonly caveats: readonly string[];
  /** Whether the cluster has a lock that was asked about. `unknown`: none was found, but a kind could not be listed. Null: it was not read. */
  readonly hasLock: 'yes' | 'no' | 'unknown' | null;
}

/** LIMIT: a day always includes last night, whenever one asks. */
const usualSinceMs = 86_400_000;

/** A file is given because it is about the lock, even if it does not name it. Any pod of a cluster may have an election. */
function isAskedAbout(lock: string, { scope, logs }: DiagnoseCommandOptions): boolean {
  return (
    mayBeSameLock(formatPartialLockName(scope), lock) &&
    (logs.length > 0 || isLockNameIncomplete(scope.name) || !isLockNameIncomplete(lock))
  );
}

/** @throws LockwardenError if no file can be used; KubeError if no kind of lock can be listed */
export async function buildDiagnosisReport(question: DiagnoseCommandOptions): Promise<DiagnosisReport> {
  const { scope, logs, ownNamespace, clock } = question;
  const isWanted = (lock: string): boolean => isAskedAbout(lock, question);
  const evidence = emptyDiagnosisEvidence();
  const files = await readFilesInto(evidence, question, isWanted);
  const inFiles = question.cluster && [...new Set(evidence.losses.map(({ lock }) => lock))];
  const sinceAgoMs = question.sinceAgoMs ?? (question.cluster && usualSinceMs);
  const cluster = await readClusterInto(evidence, question, { isWanted, sinceAgoMs: sinceAgoMs ?? 0 });
  const present =
    question.cluster &&
    cluster &&
    (await readCurrentLockProblems({ ...question.cluster, clock, ownNamespace }, cluster));
  const nowMs = cluster?.nowMs ?? clock.wallMs();
  const sinceMs = sinceAgoMs && nowMs - sinceAgoMs;
  const fromMs = sinceMs ?? 0;
  const site = { ...(await siteOf(question, cluster)), ...restraintsOf(files, present?.problems) };
  const { incidents: lost, abandoned, otherFailures } = diagnoseLockLosses(evidence, fromMs, site);
  const renewedMsOf = (lock: string) => cluster?.renewedMsOf(lock) ?? null;
  const lockouts = incidentsForLockedOutCandidates(evidence, lost, renewedMsOf);
  const incidents = withStuck([...lost, ...lockouts], cluster?.stuck ?? [], fromMs);
  const isShown = ({ lock }: { readonly lock: string }): boolean =>
    files.covers(lock) || cluster?.covers(lock) === true;
  const hidden = incidents.filter((each) => !isShown(each));
  const work =
    files.overlaps &&
    buildSplitBrainWritesReport(files.overlaps, {
      scope,
      isWanted: files.covers,
      ownNamespace,
      sinceMs: fromMs,
    });
  const hasLock = cluster && hasLockIn(cluster, scope);
  const notFound = isLockNameIncomplete(scope.name) ? noLock : noSuchLock;
  const doubts = [...files.doubts, ...(hasLock === 'no' ? [notFound] : [])];
  // Pods that worked at once, or that could not get the lock, show that the name and the namespace are right.
  const isBlocked =
    lockouts.some(isShown) || (cluster?.losses() ?? []).some(({ ending }) => ending === 'blocked');
  const absent = (work?.concurrent.length ?? 0) > 0 || isBlocked ? [] : doubts;
  const period = sinceMs === null ? null : { fromMs, toMs: nowMs };
  return {
    sinceMs,
    incidents: incidents.filter(isShown),
    abandoned: abandoned.filter((each) => isShown(each) && isSince(each, fromMs) && mayExist(each, cluster)),
    findings: withoutAlreadyReportedProblems(
      [...findWorkloadsSharingOneLock(evidence, cluster).filter(isShown), ...(present?.problems ?? [])],
      { incidents, abandoned },
    ),
    otherFailures: otherFailures.filter(
      (each) => isShown(each) && !areFailuresExplainedByLockout(each, lockouts),
    ),
    // In a cluster, only a container that still runs is waiting.
    waiting: findCandidatesWaitingForLocks(
      evidence,
      logs.length > 0 ? fromMs : nowMs,
      cluster?.holders,
    ).filter(isShown),
    work,
    sources: [...files.sources, ...(cluster?.sources ?? [])],
    writers: files.writers.filter(({ toMs }) => toMs >= fromMs),
    coverage: coverageWith(files.seen, cluster?.coverage ?? null, period),
    caveats: [
      ...files.caveats,
      ...(work?.caveats ?? []),
      ...otherLocksIn(inFiles, hidden),
      ...absent,
      ...(cluster?.caveats ?? []),
      ...(present?.caveats ?? []),
    ],
    hasLock,
  };
}

async function readFilesInto(
  evidence: DiagnosisEvidence,
  question: DiagnoseCommandOptions,
  isWanted: (lock: string) => boolean,
): Promise<LogFileReadResult> {
  const { logs, audit, clock } = question;
  if ([...logs, ...audit.files].filter((file) => file === '-').length > 1)
    throw usageError('give `-` once only');
  const files = await readEvidenceFromLogFiles({ ...question, nowMs: clock.wallMs(), isWanted }, evidence);
  const isUsable =
    audit.files.length > 0 || files.sources.some((each) => each.electionLines + each.otherLines > 0);
  if (!isUsable && question.cluster === null)
    throw new LockwardenError('StorageFailed', files.caveats.join('; '));
  return files;
}

async function readClusterInto(
  evidence: DiagnosisEvidence,
  { cluster: asked, scope, clock, ownNamespace, progress }: DiagnoseCommandOptions,
  wanted: Pick<ClusterDiagnosisOptions, 'isWanted' | 'sinceAgoMs'>,
): Promise<ClusterEvidenceReader | null> {
  if (asked === null) return null;
  const place = { ...asked, clock, ownNamespace };
  const question = { ...place, ...wanted, isNamed: !isLockNameIncomplete(scope.name) };
  const cluster = new ClusterEvidenceReader(question, await BestEffortClusterReader.begin(place), evidence);
  progress?.begin(() => cluster.logs.progress);
  await cluster.read().finally(() => progress?.end());
  return cluster;
}

/** Without a `period`, the answer is about all that the sources cover. */
function coverageWith(
  ofFiles: readonly TimePeriod[],
  ofCluster: ReportTimeCoverage | null,
  period: TimePeriod | null,
): ReportTimeCoverage | null {
  const seen = [...ofFiles, ...(ofCluster?.seen ?? [])];
  // The cluster's gaps keep their known reasons, where no file covers them.
  const unseen = (ofCluster?.gaps ?? []).flatMap((gap) =>
    gap.cause === 'NoRecord' ? [] : subtractPeriods([gap], ofFiles).map((part) => ({ ...gap, ...part })),
  );
  const asked = period ?? periodSpanningAll(seen);
  return asked && computeReportTimeCoverage(asked, [...seen, ...unseen], unseen);
}

/** A caveat about the `hidden` incidents that come from files. `inFiles` has the locks of those, or is null if only files were read. */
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

async function siteOf(
  { ownNamespace, cluster: asked }: DiagnoseCommandOptions,
  cluster: ClusterEvidenceReader | null,
): Promise<ClusterLookupsForRemedy> {
  return {
    ownNamespace,
    candidateOf: (loss) => cluster?.candidateOf(loss) ?? null,
    leaseMsOf: (lock) => cluster?.leasesMs.get(lock) ?? null,
    ...(asked &&
      cluster && { liveLockOf: await readLockSettingsForRemedies({ ...asked, ownNamespace }, cluster) }),
  };
}

/** The cases in which no remedy helps. */
function restraintsOf(
  { overlaps }: LogFileReadResult,
  problems: readonly LockProblem[] = [],
): Pick<ClusterLookupsForRemedy, 'hasWorkedOn' | 'isElectionOff'> {
  return {
    hasWorkedOn: (loss) => overlaps?.hasWorkedOn(loss) ?? false,
    isElectionOff: (lock) => problems.some((each) => each.lock === lock && each.code === 'no-election'),
  };
}

/** The state of a lock says more than the log of a candidate that it blocks. A free lock that is old was left by a program that is gone. */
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

/** Stored incidents outlive their lock, and one that was deleted needs no cleaning up. */
function mayExist({ lock }: LockLossIncident, cluster: ClusterEvidenceReader | null): boolean {
  return cluster === null || cluster.holders.has(lock) || cluster.unlistedKinds.length > 0;
}

function hasLockIn(
  { holders, unlistedKinds }: ClusterEvidenceReader,
  { kind }: PartialLockName,
): 'yes' | 'no' | 'unknown' {
  if (holders.size > 0) return 'yes';
  const mayBeHidden = unlistedKinds.some(
    (each) => kind === unknownLockName.kind || kind === each.toLowerCase(),
  );
  return mayBeHidden ? 'unknown' : 'no';
}

/** An old lock that has expired was usually left by a program that is gone. It still matters only if that program runs. */
function isSince(
  { time, ledAgain, ongoing, cause, failedUntil }: LockLossIncident,
  sinceMs: number,
): boolean {
  const lastMs = Date.parse(ledAgain ?? failedUntil ?? time);
  return lastMs >= sinceMs || isPlaceholderLogTimestamp(lastMs) || (ongoing && cause === 'NoCandidate');
}
