/**
 * Decides whether somebody wants to lead a lock that has no leader. If so, that is an outage. Otherwise the lock is abandoned.
 *
 * INVARIANT: commands, Events and gauges all get this answer from `whyAbandoned`, and differ only in the facts that they have.
 */
import { hasWorkloadMoved } from '../evidence/workloads.ts';
import type { Lockout } from '../../../features/lockouts/lockout.ts';
import type { DiagnosisFactOfKind as Fact } from '../evidence/evidence.ts';
import type { FactIndex } from '../evidence/fact-index.ts';
import { noKnownCandidate, type LockLoss } from '../../../symptoms/loss.ts';
import { guessWorkloadKey } from '../../../kube-client/pod-workloads.ts';

/** LIMIT: nobody leaves a broken rollout alone for a day. After that, a program that ignores its old lock is taken not to need it. */
const longVacancyMs = 86_400_000;
/** LIMIT: a shorter term that its holder ends by itself was a task under a mutex. A leader keeps its lock for as long as it runs. */
const taskMaxMs = 600_000;
/** LIMIT: the kubelet's longest wait before it restarts a container in CrashLoopBackOff. */
export const backOffMs = 300_000;
/** LIMIT: more locks of one workload are not compared with the lost one. */
const holdingsMax = 100;

interface Signs {
  /** Whether a candidate waits for the lock, or fails to get it. */
  readonly isAskedFor: boolean;
  /** Whether the holder neither failed to renew, nor crashed, nor was told to stop. */
  readonly wasUndisturbed: boolean;
  /** Whether the holder's process has outlasted its term by more than a shutdown takes. */
  readonly hasOutlivedTerm: boolean;
}

/** Says in a clause why nobody needs the lock any more. Null if somebody wants to lead, or if nobody has looked for pods that might. */
export function whyAbandoned(loss: LockLoss, facts: FactIndex, signs: Signs): string | null {
  const candidates = facts('candidates', loss.lock).all;
  if (signs.isAskedFor || candidates.some((each) => isRecentRejection(each, loss))) return null;
  const key = guessWorkloadKey(loss.pod) ?? '';
  const workload = `the workload ${key.slice(key.indexOf('/') + 1)}`;
  const other = facts('holds', key)
    .near(Infinity, holdingsMax)
    .findLast((each) => replacesLock(each, loss, signs.hasOutlivedTerm));
  if (other) return `${workload} now holds ${other.lock} instead`;
  const gone = facts('gone', key).all.at(-1);
  if (gone) return `${workload} ${gone.isScaledDown ? 'is scaled to zero' : 'is gone'}`;
  const pods = candidates.findLast(({ isRejected }) => isRejected !== true);
  if (pods === undefined) return null;
  if (pods.count === 0) return key === '' ? noKnownCandidate : `${workload} has no pod that wants it`;
  const wasTask = loss.ending === 'released' && (loss.termMs ?? Infinity) < taskMaxMs;
  return wasTask && signs.wasUndisturbed ? 'its last holder has finished its work' : null;
}

/** The fact that lockwarden has rejected a candidate of a lock without a leader. */
export function rejectedCandidateFact({
  lock,
  refusedAtMs,
}: Pick<Lockout, 'lock' | 'refusedAtMs'>): Fact<'candidates'> {
  return { kind: 'candidates', lock, atMs: refusedAtMs, count: 1, isRejected: true };
}

function isRecentRejection({ isRejected, atMs }: Fact<'candidates'>, loss: LockLoss): boolean {
  return isRejected === true && atMs > Math.max(loss.atMs, (loss.vacantMs ?? 0) - backOffMs);
}

/** Whether the workload now uses the lock in `holding` instead of the lost one. It may also need both, as shards and sidecars do. */
export function replacesLock(holding: Fact<'holds'>, loss: LockLoss, hasOutlivedTerm = false): boolean {
  if (holding.lock === loss.lock) return false;
  if (!hasOutlivedTerm && hasWorkloadMoved(holding, loss)) return true;
  // The other signs count only if the workload still holds the other lock, which a replica's earlier report does not show.
  const isHeldNow = holding.seenMs === undefined;
  const withoutKind = (lock: string) => lock.slice(lock.indexOf('/'));
  const hasChangedKind = withoutKind(holding.lock) === withoutKind(loss.lock);
  return isHeldNow && (!loss.isElection || isLongVacant(loss) || hasChangedKind);
}

/** Whether the lock has been without a leader for more than a day. */
export function isLongVacant({ atMs: lostAtMs, vacantMs: seenVacantAtMs }: LockLoss): boolean {
  return seenVacantAtMs !== null && seenVacantAtMs - lostAtMs > longVacancyMs;
}
