/** Adds the problems that `lockwarden locks` finds to `lockwarden diagnose`, so that a user need not run both commands. */
import { KubeError } from '../../kube-client/errors.ts';
import { parseLockRef } from '../../core/lock.ts';
import { isLockwardensOwnLock } from '../../core/neighbours.ts';
import { findCandidatesByLock, podWithWorkloadAndState } from '../../features/diagnosis/candidates.ts';
import type { DiagnosisEvidence } from '../../features/diagnosis/evidence.ts';
import type { LockLossDiagnosis, LockLossIncident } from '../../features/diagnosis/incident.ts';
import { describeCompetingWorkloads } from '../../features/diagnosis/rivals.ts';
import type { FindingCode, LockProblem } from '../../inspect/locks/finding-codes.ts';
import { claimsNobodyStands, findingsOf } from '../../inspect/locks/lock-findings.ts';
import { unreadDataWarningLines, type UnreadData } from '../../inspect/cluster/limits.ts';
import { LockLoader } from '../../inspect/cluster/lock-loader.ts';
import { readSnapshotLockDetails } from '../../inspect/cluster/read-cluster.ts';
import { resultOrKubeError, type ClientAndNamespaces } from '../../inspect/cluster/read.ts';
import { BestEffortClusterReader } from '../../inspect/cluster/reading.ts';
import { problemsOfAllLocks } from '../../inspect/cluster/rows/lock-rows.ts';
import type { ClusterEvidenceReader } from './cluster.ts';

interface ClusterProblems {
  readonly problems: readonly LockProblem[];
  readonly caveats: readonly string[];
}

/**
 * Finds the present problems of the diagnosed locks. It reads the locks again, because reading logs may have taken most of a minute. If
 * that fails, the rest of the diagnosis is still reported.
 */
export async function readCurrentLockProblems(
  scope: ClientAndNamespaces,
  cluster: ClusterEvidenceReader,
): Promise<ClusterProblems> {
  if (cluster.holders.size === 0) return { problems: [], caveats: [] };
  const read = await resultOrKubeError(readLocks(scope, [...cluster.holders.keys()]));
  const { problems, limits } =
    read instanceof KubeError
      ? { problems: [], limits: [{ consequence: 'the locks were not read again', error: read }] }
      : read;
  const reasons = unreadDataWarningLines(limits).filter((each) => !cluster.caveats.includes(each));
  return {
    problems: problems.filter(
      ({ lock, code }) =>
        cluster.covers(lock) &&
        !isLockwardensOwnLock(parseLockRef(lock), scope.ownNamespace) &&
        !(claimsNobodyStands(code) && cluster.isLockedOut(lock)),
    ),
    caveats: reasons.length === 0 ? [] : [`findings may be missing: ${reasons.join('; ')}`],
  };
}

/**
 * Finds the present problems of the locks in the diagnosed namespace, and of the diagnosed locks (`asked`) in other namespaces. @throws
 * KubeError
 */
async function readLocks(
  scope: ClientAndNamespaces,
  asked: readonly string[],
): Promise<{ readonly problems: readonly LockProblem[]; readonly limits: readonly UnreadData[] }> {
  const { namespace, ownNamespace } = scope;
  const reading = await BestEffortClusterReader.begin(scope);
  const loader = new LockLoader(reading);
  const error = await loader.list(reading);
  if (error !== null) throw error;
  for (const lock of asked.map(parseLockRef))
    if (namespace !== null && lock.namespace !== namespace)
      await reading.attempt('a lock in another namespace was not checked', loader.get(reading, lock));
  const { lockLimits, context, findings } = await readSnapshotLockDetails(reading, loader, {
    isThorough: true,
  });
  const { locks, seenAt, pods } = loader;
  const seen = { ownNamespace, locks, seenAt, pods: pods.index, arePodsCurrent: true, context, findings };
  // Warn about unreadable policies, but not about other data that is read with them, such as fences: no problem of a lock depends on that
  // data.
  const ofPolicies = context.limits.filter(({ error: each }) =>
    context.policies.errors.some((one) => one === each),
  );
  return { problems: problemsOfAllLocks(seen), limits: [...lockLimits, ...ofPolicies, ...findings.limits] };
}

/** Finds the locks that two workloads compete for. The logs of waiting candidates show cases that `locks` cannot see. */
export function findWorkloadsSharingOneLock(
  evidence: DiagnosisEvidence,
  cluster: ClusterEvidenceReader | null,
): readonly LockProblem[] {
  const pods = [...(cluster?.pods.values() ?? [])].map(podWithWorkloadAndState);
  return [
    ...findCandidatesByLock(evidence, pods, (namespace) => cluster?.hasListed(namespace) === true),
  ].flatMap(([lock, candidates]) =>
    findingsOf({ 'two-workloads': describeCompetingWorkloads(lock, candidates) }).map((finding) => ({
      lock,
      ...finding,
    })),
  );
}

const isVacancy = ({ ongoing, abandoned }: LockLossIncident): boolean => ongoing || abandoned !== undefined;

/** For each kind of lock problem, whether a diagnosed loss of the leader already reports the same thing, with its cause. */
const repeatedBy: Readonly<Partial<Record<FindingCode, (incident: LockLossIncident) => boolean>>> = {
  expired: isVacancy,
  'no-candidate': isVacancy,
  'pod-gone': isVacancy,
  'shared-identity': ({ cause }) => cause === 'SharedIdentity',
  restarts: ({ cause }) => cause !== 'Released',
  unreadable: ({ cause }) => cause === 'BrokenRecord',
};

/** Removes duplicate problems of a lock, and those that a diagnosed loss of its leader already reports. */
export function withoutAlreadyReportedProblems(
  problems: readonly LockProblem[],
  { incidents, abandoned }: Pick<LockLossDiagnosis, 'incidents' | 'abandoned'>,
): readonly LockProblem[] {
  const byLock = Map.groupBy([...incidents, ...abandoned], ({ lock }) => lock);
  return [...Map.groupBy(problems, ({ lock, code }) => `${lock} ${code}`).values()]
    .flatMap((same) => same.slice(0, 1))
    .filter(({ lock, code }) => !(byLock.get(lock) ?? []).some((each) => repeatedBy[code]?.(each) === true));
}
