/** Adds the problems that `lockwarden locks` finds to `lockwarden diagnose`, so that a user need not run both commands. */
import { describeLock, parseLockRef } from '../../../core/lock.ts';
import { isOwnLock } from '../../../core/names/neighbours.ts';
import { findCandidatesByLock } from '../../diagnosis/candidates/candidates.ts';
import type { DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import type { LockLossDiagnosis, LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { describeRivals } from '../../diagnosis/candidates/rivals.ts';
import type { FindingCode, LockProblem } from '../../../inspect/locks/finding-codes.ts';
import { claimsNoCandidate, findingsOf } from '../../../inspect/locks/lock-findings.ts';
import { firstOfEach } from '../../../general/lists.ts';
import { unreadDataLines } from '../../../inspect/cluster/snapshot/limits.ts';
import { readLockContext } from '../../../inspect/cluster/reading/read-cluster.ts';
import { summarizeLosses } from '../findings/brief-diagnosis.ts';
import { readFindingEvidence } from '../findings/read-findings.ts';
import { problemsOfAllLocks } from '../../../inspect/cluster/rows/lock-rows.ts';
import type { ClusterEvidenceReader } from './cluster.ts';
import { listedPodOf } from '../../../kube-client/pod-workloads.ts';

/** Finds the problems of the diagnosed locks, as of the moment at which `cluster` listed them. */
export async function readLockProblems(
  evidence: DiagnosisEvidence,
  cluster: ClusterEvidenceReader,
): Promise<{ readonly problems: readonly LockProblem[]; readonly caveats: readonly string[] }> {
  if (cluster.holders.size === 0) return { problems: [], caveats: [] };
  const { reading, loader } = cluster;
  const { namespace, ownNamespace } = reading;
  const { locks, seenAt, pods } = loader;
  locks.keepOnly(
    (lock) => (namespace ?? lock.namespace) === lock.namespace || cluster.covers(describeLock(lock)),
  );
  const context = await readLockContext(reading, loader);
  const losses = summarizeLosses(evidence, cluster.presentPods, cluster.pods, cluster.nowMs);
  const findings = await readFindingEvidence(reading, loader, context.policies, { isThorough: true }, losses);
  const seen = { ownNamespace, locks, seenAt, pods: pods.index, arePodsCurrent: true, context, findings };
  // No problem of a lock depends on what is read with the policies, such as fences.
  const ofPolicies = context.limits.filter(({ error }) =>
    context.policies.errors.some((one) => one === error),
  );
  const reasons = unreadDataLines([...ofPolicies, ...findings.limits]);
  return {
    problems: problemsOfAllLocks(seen).filter(
      ({ lock, code }) =>
        cluster.covers(lock) &&
        !isOwnLock(parseLockRef(lock), ownNamespace) &&
        !(claimsNoCandidate(code) && cluster.isLockedOut(lock)),
    ),
    caveats: reasons.length === 0 ? [] : [`findings may be missing: ${reasons.join('; ')}`],
  };
}

/** Finds the locks that two workloads want. The logs of waiting candidates show cases that `locks` cannot see. */
export function findSharedLocks(
  evidence: DiagnosisEvidence,
  cluster: ClusterEvidenceReader | null,
): readonly LockProblem[] {
  const pods = [...(cluster?.pods.values() ?? [])].map(listedPodOf);
  return [
    ...findCandidatesByLock(evidence, pods, (namespace) => cluster?.hasListedPods(namespace) === true),
  ].flatMap(([lock, candidates]) =>
    findingsOf({ 'two-workloads': describeRivals(lock, candidates) }).map((finding) => ({
      lock,
      ...finding,
    })),
  );
}

const isVacancy = ({ ongoing, abandoned }: LockLossIncident): boolean => ongoing || abandoned !== undefined;

/** Whether an incident already reports the same thing as a finding, with its cause. */
const repeatedBy: Readonly<Partial<Record<FindingCode, (incident: LockLossIncident) => boolean>>> = {
  expired: isVacancy,
  'no-candidate': isVacancy,
  'pod-gone': isVacancy,
  'shared-identity': ({ cause }) => cause === 'SharedIdentity',
  restarts: ({ cause }) => cause !== 'Released',
  unreadable: ({ cause }) => cause === 'BrokenRecord',
};

/** Keeps one problem for each lock and code, and none that an incident already reports. */
export function withoutRepeats(
  problems: readonly LockProblem[],
  { incidents, abandoned }: Pick<LockLossDiagnosis, 'incidents' | 'abandoned'>,
): readonly LockProblem[] {
  const byLock = Map.groupBy([...incidents, ...abandoned], ({ lock }) => lock);
  return firstOfEach(problems, ({ lock, code }) => `${lock} ${code}`).filter(
    ({ lock, code }) => !(byLock.get(lock) ?? []).some((each) => repeatedBy[code]?.(each) === true),
  );
}
