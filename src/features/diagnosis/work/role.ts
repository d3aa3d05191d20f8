/** Tells from the leadership terms of locks whether a pod was a holder, a former holder or a standby when it made a request. Pure. */
import { arePodsOfSameWorkload, identityContainsPodName } from '../../../core/pod-names.ts';
import type { PodBoundToToken } from '../../history/event.ts';
import { minWritesToCountAsLeader } from '../../history/contest.ts';
import { mayBeSharedLivenessLease, leaseExpiryToleranceMs, type LeadershipTerm } from '../../history/term.ts';
import { arePodsOfDifferentReplicaSets } from '../abandoned.ts';

/** A request from an audit log, with the pod that sent it. Times are Unix milliseconds. */
export interface PodRequestInAuditLog {
  readonly user: string;
  /** The pod that sent the request. Null if the request's token is not bound to a pod. */
  readonly pod: PodBoundToToken | null;
  /** The user that the pod impersonated, or null. Admission, and so a fence, sees only the impersonated user. */
  readonly impersonated: string | null;
  /** The beginning of the request's user agent, which is usually the name of the client's binary. */
  readonly program: string;
  /** The Kubernetes API verb of the request. A patch that created its object, as server-side apply can, counts as `create`. */
  readonly verb: string;
  readonly target: Readonly<Record<'apiGroup' | 'resource' | 'subresource' | 'namespace' | 'name', string>>;
  /**
   * The outcome of the request. `conflict` is HTTP 409, which includes AlreadyExists, and `fenced` means that a fence rejected the request.
   */
  readonly result: 'succeeded' | 'conflict' | 'fenced' | 'failed';
  readonly isWrite: boolean;
  readonly isDryRun: boolean;
  /** The name of the lock that the request targets; null unless the target is known to be a lock. */
  readonly lock: string | null;
  /** The name of the request's target, if its kind can be a lock and the audit log lacks the content that would tell; else null. */
  readonly possibleLock: string | null;
  readonly arrivedMs: number;
  readonly doneMs: number;
}

/** A leadership term, with its lock and with the pod whose ServiceAccount token renewed the lock. */
export interface LeadershipTermOfPod extends LeadershipTerm {
  readonly lock: string;
  readonly writer: PodBoundToToken;
}

export interface PodElectionRole {
  /** All leadership terms, by any holder, of the locks that the pod or its ServiceAccount has written. */
  readonly terms: readonly LeadershipTermOfPod[];
  /** `own` lists the pod's leadership terms that began before the request, and `held` those that had not ended by then. */
  readonly own: readonly LeadershipTermOfPod[];
  readonly held: readonly LeadershipTermOfPod[];
  /**
   * Set if the pod is a former holder: it holds no leader-election lock, and another pod has taken the lock that it held. The value has the
   * terms of both pods.
   */
  readonly lost: { readonly term: LeadershipTermOfPod; readonly successor: LeadershipTermOfPod } | null;
  /**
   * The term of the pod in the same workload that led at the time of the request, or was about to win. If this is set and the requesting
   * pod is neither a holder nor a former holder, that pod is a standby.
   */
  readonly leader: LeadershipTermOfPod | null;
  /**
   * Set if the pod patched a Lease in turn with another pod, and the audit log lacks the content. The pods either share a holder identity,
   * or keep one liveness Lease alive together on purpose.
   */
  readonly patched: LeadershipTermOfPod | null;
  /** When a fence last rejected a write by this pod to the request's resource and namespace. Minus infinity if no fence has. */
  readonly fencedMs: number;
}

/**
 * Pairs a leadership term with the pod that wrote the lock. Null if the pod is unknown, or if the Lease has no acquireTime and so only
 * signals liveness. Some home-made elections set no acquireTime either, so they are recognised by the pod's name in the holder identity.
 */
export function leadershipTermOfPodIfElection(
  lock: string,
  term: LeadershipTerm,
): LeadershipTermOfPod | null {
  const { record, client } = term;
  if (client?.pod == null || term.leaseMs === Infinity) return null;
  const mayBeElection =
    record?.acquireTime !== null || identityContainsPodName(record.holder ?? '', client.pod.name);
  return mayBeElection ? { ...term, lock, writer: client.pod } : null;
}

export function podElectionRoleAtRequest(
  { pod, arrivedMs }: PodRequestInAuditLog,
  all: readonly LeadershipTermOfPod[],
  fencedMs: number,
): PodElectionRole {
  // A pod still counts as the holder for a moment after its term ended, to allow for requests that were under way at a handover, and for
  // the differing clocks of several API servers.
  const isHeld = (term: LeadershipTermOfPod): boolean => isHeldAt(term, arrivedMs, leaseExpiryToleranceMs);
  const isOwn = (term: LeadershipTermOfPod): boolean => term.writer.id === pod?.id;
  const { terms = [], doubtful = [] } = Object.groupBy(all, (term) =>
    term.isShared && mayBeSharedLivenessLease(term) ? 'doubtful' : 'terms',
  );
  const own = terms.filter((term) => isOwn(term) && term.fromMs - leaseExpiryToleranceMs <= arrivedMs);
  const held = own.filter(isHeld);
  const others = terms.filter((term) => !isOwn(term) && term.fromMs <= arrivedMs && isHeld(term));
  const losses = own.flatMap((term) => {
    const successor = others.findLast(({ lock }) => lock === term.lock);
    const hasLost =
      successor !== undefined && term.writes >= minWritesToCountAsLeader && !held.includes(term);
    return hasLost ? { term, successor } : [];
  });
  // A Lease that is named after the pod itself shows only that the pod is alive, and not that it leads.
  const leads = held.some((term) => !identityContainsPodName(term.lock, term.writer.name));
  const lost = leads ? null : (losses.at(-1) ?? null);
  const leader = pod && leaderAt(terms, pod, arrivedMs);
  return { terms, own, held, lost, leader, patched: doubtful.findLast(isOwn) ?? null, fencedMs };
}

/**
 * Returns the leadership term, of any pod in the given pod's workload, that was running at `atMs` or about to begin. An upcoming term of
 * another revision does not count, because the rollout to that revision may have turned the election on.
 */
function leaderAt(
  terms: readonly LeadershipTermOfPod[],
  pod: PodBoundToToken,
  atMs: number,
): LeadershipTermOfPod | null {
  const ofWorkload = terms.filter(({ writer }) => writer.id === pod.id || arePodsOfSameWorkload(writer, pod));
  const winsSoon = ({ fromMs, leaseMs, writer }: LeadershipTermOfPod): boolean =>
    atMs < fromMs && fromMs < atMs + leaseMs && !arePodsOfDifferentReplicaSets(writer.name, pod.name);
  const leader = ofWorkload.findLast((term) => term.fromMs <= atMs && isHeldAt(term, atMs, 0));
  return leader ?? ofWorkload.find(winsSoon) ?? null;
}

function isHeldAt({ endedMs, renewedMs, leaseMs }: LeadershipTerm, atMs: number, graceMs: number): boolean {
  return atMs <= Math.min(endedMs + graceMs, renewedMs + leaseMs);
}
