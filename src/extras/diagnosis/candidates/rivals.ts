/** Detects two workloads that compete for one lock. Only one can lead, so the other does no work. Pure. */
import { parseLockRef } from '../../../core/lock.ts';
import { isIstioLock, isExcludedNamespace } from '../../../policy/built-in.ts';
import { printable } from '../../../text/print/text.ts';
import type { CandidatePod } from '../../../history/candidates.ts';
import { isLockNameIncomplete } from '../evidence/lock-names.ts';
import { isSystemLease } from '../../../policy/election-locks.ts';
import { evidenceLengthMax } from '../../../symptoms/loss.ts';

/** Whether several workloads may use a lock on purpose, as with Istio's locks and the heartbeats of nodes and API servers. */
export function isLockSharedByDesign(lock: string): boolean {
  const ref = parseLockRef(lock);
  return isIstioLock(ref) || isSystemLease(ref);
}

/**
 * The sentence for the finding `two-workloads`. It says "seem to" unless the leader runs, and a running pod of the second workload is
 * trying to get the lock.
 */
export function describeRivals(lock: string, candidates: readonly CandidatePod[]): string | null {
  const rivals = rivalsOf(lock, candidates);
  if (rivals === null) return null;
  const { leader, other } = rivals;
  const want = leader.state === 'runs' && isTrying(other) ? 'want' : 'seem to want';
  const holds = leader.isHolder === true ? 'holds' : 'has held';
  return `two workloads ${want} this lock, and only one can lead: ${nameOf(leader)} ${holds} it, and ${nameOf(other)} ${describeAttempt(other)}`;
}

/** Finds the latest holder, and a candidate of another workload that still exists; null if there is no such pair. */
function rivalsOf(
  lock: string,
  candidates: readonly CandidatePod[],
): Readonly<Record<'leader' | 'other', CandidatePod>> | null {
  if (isLockNameIncomplete(lock) || isLockSharedByDesign(lock)) return null;
  if (candidates.some(({ mayShare }) => mayShare === true)) return null;
  const living = new Set(candidates.filter(mayRival).map(({ workload }) => workload));
  const signs = candidates.filter(({ did }) => did !== 'none').sort((a, b) => a.atMs - b.atMs);
  const leader =
    signs.findLast(({ isHolder }) => isHolder === true) ?? signs.findLast(({ did }) => did === 'held');
  if (leader === undefined || !living.has(leader.workload)) return null;
  const others = signs.filter(({ workload }) => workload !== leader.workload && living.has(workload));
  // If the leader is known to run, a former holder whose namespace was not read is no rival: it may not exist any more.
  const countsAsRival = ({ did, state }: CandidatePod): boolean =>
    leader.state !== 'runs' || state !== 'unknown' || did !== 'held';
  const other = others.findLast(isTrying) ?? others.findLast(countsAsRival);
  return other === undefined ? null : { leader, other };
}

/**
 * Whether a candidate's workload can be a rival. Jobs, static pods and bare pods are no rivals, because they share a lock as the replicas
 * of one workload do.
 */
function mayRival({ workload, state }: CandidatePod): boolean {
  const [kind, namespace = ''] = workload.split('/');
  if (state === 'gone') return false;
  if (kind === 'Deployment' || kind === 'Process') return true;
  // A guess from the pod's name is not trusted: a DaemonSet's pod is named like a Job's, and a StatefulSet's may be named like a static pod
  // of the control plane.
  if (kind === 'Generated') return state === 'runs';
  return kind === 'StatefulSet' && (state === 'runs' || !isExcludedNamespace(namespace));
}

function isTrying({ did, state }: CandidatePod): boolean {
  return state === 'runs' && (did === 'waited' || did === 'failed');
}

function nameOf({ workload, pod }: CandidatePod): string {
  const [kind = '', ...name] = workload.split('/');
  if (kind === 'Process') return `${printable(pod, evidenceLengthMax)}, which is no known pod,`;
  return `the ${kind === 'Generated' ? 'DaemonSet' : kind} ${printable(name.join('/'), evidenceLengthMax)}`;
}

function describeAttempt(other: CandidatePod): string {
  const { did, state } = other;
  const pod = printable(other.pod.slice(other.pod.indexOf('/') + 1), evidenceLengthMax);
  if (isTrying(other))
    return `${did === 'waited' ? 'waits for it' : 'has failed to get it'} with the pod ${pod}`;
  const past = did === 'held' ? 'held it before' : 'has tried to get it';
  return state === 'unknown'
    ? `${past}. That is no problem if it has been removed, scaled to zero or given another lock since`
    : `${past}, and still has pods`;
}
