/** Detects two workloads that compete for one lock. Only one can lead, so the other does no work. Pure. */
import { parseLockRef } from '../../core/lock.ts';
import { isIstioLock, isExcludedNamespace } from '../../policy/built-in.ts';
import { printable } from '../../text/print/text.ts';
import type { ElectionCandidatePod } from '../history/candidates.ts';
import { isNodeOrApiServerLease } from './elections.ts';
import { evidenceTextMaxLength } from './evidence.ts';
import { isLockNameIncomplete } from './lock-names.ts';

export const twoWorkloadsOneLockAdvice =
  'If they manage different objects, give each a lock name or a lock namespace of its own; the setting is often called election id. If they manage the same objects, keep the one lock, because two would mean two leaders, and stop the one that you do not need.';

export function isLockSharedByDesign(lock: string): boolean {
  const ref = parseLockRef(lock);
  return isIstioLock(ref) || isNodeOrApiServerLease(ref);
}

/**
 * The sentence for the finding `two-workloads`. It says "seem to" unless a running pod of the second workload is trying to get the lock.
 */
export function describeCompetingWorkloads(
  lock: string,
  candidates: readonly ElectionCandidatePod[],
): string | null {
  const rivals = rivalsOf(lock, candidates);
  if (rivals === null) return null;
  const { leader, other } = rivals;
  const want = leader.state === 'runs' && isTrying(other) ? 'want' : 'seem to want';
  const holds = leader.isHolder === true ? 'holds' : 'has held';
  return `two workloads ${want} this lock, and only one can lead: ${nameOf(leader)} ${holds} it, and ${nameOf(other)} ${deedOf(other)}`;
}

function rivalsOf(
  lock: string,
  candidates: readonly ElectionCandidatePod[],
): Readonly<Record<'leader' | 'other', ElectionCandidatePod>> | null {
  if (
    isLockNameIncomplete(lock) ||
    isLockSharedByDesign(lock) ||
    candidates.some(({ mayShare }) => mayShare === true)
  )
    return null;
  const living = new Set(candidates.filter(mayRival).map(({ workload }) => workload));
  const signs = candidates.filter(({ did }) => did !== 'none').sort((a, b) => a.atMs - b.atMs);
  const leader =
    signs.findLast(({ isHolder }) => isHolder === true) ?? signs.findLast(({ did }) => did === 'held');
  if (leader === undefined || !living.has(leader.workload)) return null;
  const others = signs.filter(({ workload }) => workload !== leader.workload && living.has(workload));
  // If the leader is known to run, a former holder whose namespace was not read is no rival: it may not exist any more.
  const isTelling = ({ did, state }: ElectionCandidatePod): boolean =>
    leader.state !== 'runs' || state !== 'unknown' || did !== 'held';
  const other = others.findLast(isTrying) ?? others.findLast(isTelling);
  return other === undefined ? null : { leader, other };
}

/** Jobs, static pods and bare pods are no rivals, because they share a lock as the replicas of one workload do. */
function mayRival({ workload, state }: ElectionCandidatePod): boolean {
  const [kind, namespace = ''] = workload.split('/');
  if (state === 'gone') return false;
  if (kind === 'Deployment' || kind === 'Process') return true;
  // A guess from the pod's name is not trusted: a DaemonSet's pod is named like a Job's, and a StatefulSet's may be named like a static pod
  // of the control plane.
  if (kind === 'Generated') return state === 'runs';
  return kind === 'StatefulSet' && (state === 'runs' || !isExcludedNamespace(namespace));
}

function isTrying({ did, state }: ElectionCandidatePod): boolean {
  return state === 'runs' && (did === 'waited' || did === 'failed');
}

function nameOf({ workload, pod }: ElectionCandidatePod): string {
  const [kind = '', ...name] = workload.split('/');
  if (kind === 'Process') return `${printable(pod, evidenceTextMaxLength)}, which is no known pod,`;
  return `the ${kind === 'Generated' ? 'DaemonSet' : kind} ${printable(name.join('/'), evidenceTextMaxLength)}`;
}

function deedOf(other: ElectionCandidatePod): string {
  const { did, state } = other;
  const pod = printable(other.pod.slice(other.pod.indexOf('/') + 1), evidenceTextMaxLength);
  if (isTrying(other))
    return `${did === 'waited' ? 'waits for it' : 'has failed to get it'} with the pod ${pod}`;
  const past = did === 'held' ? 'held it before' : 'has tried to get it';
  return state === 'unknown'
    ? `${past}. That is no problem if it has been removed, scaled to zero or given another lock since`
    : `${past}, and still has pods`;
}
