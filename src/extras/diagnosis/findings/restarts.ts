/** Infers from the restarts of a holder's container that it has lost its lock, and describes a holder that keeps restarting. */
import type { Pod } from '../../../kube-client/objects.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { newLoss, type DiagnosisEvidence, type DiagnosisFactOfKind } from '../evidence/evidence.ts';
import type { LockLossIncident } from '../incidents/incident.ts';
import { parseOptionalTimestampMs, lifecycleFactsOfPod } from '../evidence/pod-facts.ts';

/**
 * LIMIT: a container's end is related to an acquisition or loss within this time. The kubelet waits at most five minutes before a restart,
 * and the new process then waits for a lease.
 */
const returnMaxMs = 420_000;

/**
 * Adds a loss for each current holder whose container has restarted. `holders` maps each lock to its current holder, and `pods` has all
 * pods in their namespaces. `evidence` must already have the container ends of these pods.
 */
export function addRestartLosses(
  evidence: DiagnosisEvidence,
  holders: ReadonlyMap<string, string | null>,
  pods: ReadonlyMap<string, Pod>,
  podOfLock: (lock: string) => string | null,
): void {
  const ends = evidence.facts.filter(
    (fact): fact is DiagnosisFactOfKind<'ended'> => fact.kind === 'ended' && fact.isOnly,
  );
  const lastEnds = new Map(ends.toSorted((a, b) => a.atMs - b.atMs).map((end) => [end.pod, end.atMs]));
  const taken = Map.groupBy(
    evidence.acquisitions.toSorted((a, b) => a.atMs - b.atMs),
    ({ lock }) => lock,
  );
  for (const [lock, holder] of holders) {
    const key = podOfLock(lock) ?? '';
    const pod = pods.get(key);
    const endedMs = lastEnds.get(key);
    const acquiredMs = taken.get(lock)?.at(-1)?.atMs;
    if (pod === undefined || endedMs === undefined || acquiredMs === undefined) continue;
    const startedMs = parseOptionalTimestampMs(pod.status?.containerStatuses?.[0]?.state?.running?.startedAt);
    const known = { lock, ending: 'replaced', pod: key, atMs: endedMs, isElection: true } as const;
    // An identity that is just the pod's name survives a restart, so only the restart, and not the lock, reveals the loss.
    const isIdentityKept = acquiredMs < endedMs && key.endsWith(`/${holder ?? ''}`);
    if (isIdentityKept && startedMs !== null)
      evidence.losses.push(
        newLoss({ ...known, holder, heldMs: acquiredMs, next: { holder, atMs: startedMs } }),
      );
    const hasPredecessor = evidence.losses.some(
      (each) => each.lock === lock && each.next?.atMs === acquiredMs,
    );
    const isAcquiredAfterRestart = acquiredMs >= endedMs && acquiredMs - endedMs < returnMaxMs;
    // If a workload has only one replica, the previous holder must have been an earlier process in the same pod. The lock shows
    // that loss without a pod, so this adds it again with one, and `mergeLosses` joins the two.
    if (hasPredecessor && isAcquiredAfterRestart && isOnlyReplica(pod, pods))
      evidence.losses.push(newLoss({ ...known, next: { holder, atMs: acquiredMs } }));
  }
}

function isOnlyReplica(pod: Pod, pods: ReadonlyMap<string, Pod>): boolean {
  const accountOf = ({ metadata, spec }: Pod): string =>
    `${metadata?.namespace ?? ''}/${spec?.serviceAccountName ?? ''}`;
  return [...pods.values()].every((each) => each === pod || accountOf(each) !== accountOf(pod));
}

/** LIMIT: a container keeps restarting only if it has done so three times. Two restarts may be chance. */
const restartsMin = 3;
/** LIMIT: it must also restart every six hours on average. A few restarts of a long-lived pod may be chance. */
const restartEveryMs = 6 * 3_600_000;

/**
 * Says in a clause that the holder's container keeps restarting, and what to do; null if it does not. `incidents` are its lock's recent
 * losses.
 */
export function describeHolderRestarts(
  pod: Pod | null,
  incidents: readonly LockLossIncident[],
  nowMs: number,
): string | null {
  const last = incidents.at(-1);
  if (pod === null || last === undefined) return null;
  const ageMs = nowMs - (parseOptionalTimestampMs(pod.metadata?.creationTimestamp) ?? 0);
  // The container must have ended near the last loss, because others in the pod may restart without harm.
  const end = lifecycleFactsOfPod(pod, nowMs)
    .filter((fact) => fact.kind === 'ended')
    .find(
      ({ atMs, restarts }) =>
        restarts >= restartsMin &&
        ageMs / restarts <= restartEveryMs &&
        Math.abs(atMs - Date.parse(last.time)) < returnMaxMs,
    );
  if (end === undefined) return null;
  const next =
    last.cause === 'Unknown'
      ? `if it misses its renew deadline, a longer lease and deadline help; ${inlineStep`lockwarden diagnose`} reads its log`
      : `the cause was ${last.cause}; ${inlineStep`lockwarden diagnose`} says what to change`;
  return `its holder’s container ${end.container} has restarted ${end.restarts} times, last with exit code ${end.exitCode}: ${next}`;
}
