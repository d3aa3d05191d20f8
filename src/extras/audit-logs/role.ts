/** Tells from the terms of locks whether a pod was a holder, a former holder or a standby when it made a request. Pure. */
import { isSameWorkload, containsPodName, differInReplicaSet } from '../../core/holder/pod-names.ts';
import type { PodBoundToToken } from '../../history/event.ts';
import { leaderWritesMin } from '../../history/contest.ts';
import { mayBeLivenessLease, leaseExpiryToleranceMs, type LeadershipTerm } from '../../history/term.ts';

/** A request in an audit log, with what is needed to recognise a leader's work. Times are Unix milliseconds. */
export interface PodRequest {
  readonly user: string;
  /** The pod that sent it; null if the token is not bound to one. */
  readonly pod: PodBoundToToken | null;
  /** The user that the pod impersonated, if any. Admission, and so a fence, sees only that user. */
  readonly impersonated: string | null;
  /** The beginning of the user agent, usually the name of the binary. */
  readonly program: string;
  /** The request's verb. A patch that created its object, as server-side apply can, counts as `create`. */
  readonly verb: string;
  readonly target: Readonly<Record<'apiGroup' | 'resource' | 'subresource' | 'namespace' | 'name', string>>;
  /** How the request ended. `conflict` is HTTP 409, which includes AlreadyExists. `fenced`: a fence rejected it. */
  readonly result: 'succeeded' | 'conflict' | 'fenced' | 'failed';
  readonly isWrite: boolean;
  readonly isDryRun: boolean;
  /** The target's name as a lock; null unless it is known to be one. */
  readonly lock: string | null;
  /** The target's name, if its kind can be a lock and the audit log lacks the content that would tell. */
  readonly possibleLock: string | null;
  readonly arrivedMs: number;
  readonly doneMs: number;
}

/** A term whose pod is known. `writer` is the pod whose token renewed the lock. */
export interface PodTerm extends LeadershipTerm {
  readonly lock: string;
  readonly writer: PodBoundToToken;
}

/** What a pod was in its elections at the time of a request. */
export interface PodElectionRole {
  /** All terms, by any holder, of the locks that the pod or its ServiceAccount has written. */
  readonly terms: readonly PodTerm[];
  /** The pod's terms that began before the request. `held` are those that had not ended by then. */
  readonly own: readonly PodTerm[];
  readonly held: readonly PodTerm[];
  /** Set for a former holder: it holds no election's lock, and another pod has taken the one that it held. */
  readonly lost: { readonly term: PodTerm; readonly successor: PodTerm } | null;
  /**
   * The term in the pod's workload that was running, or about to begin. If it is set, a pod that is no holder or former holder is a
   * standby.
   */
  readonly leader: PodTerm | null;
  /**
   * Set if the pod patched a Lease in turn with another, without a logged body. They either share an identity, or a liveness Lease on purpose.
   */
  readonly patched: PodTerm | null;
  /** When a fence last rejected this pod's write to the request's resource and namespace; minus infinity if none has. */
  readonly fencedMs: number;
}

/**
 * Adds the lock and the pod to a term. Null if the pod is unknown, if the lock has no duration, or if the Lease has no acquireTime and so
 * only signals liveness. Some home-made elections set none either, and are recognised by the pod's name in the identity.
 */
export function podTermOf(lock: string, term: LeadershipTerm): PodTerm | null {
  const { record, client } = term;
  if (client?.pod == null || term.leaseMs === Infinity) return null;
  const mayBeElection = record?.acquireTime !== null || containsPodName(record.holder ?? '', client.pod.name);
  return mayBeElection ? { ...term, lock, writer: client.pod } : null;
}

export function electionRoleAt(
  { pod, arrivedMs }: PodRequest,
  all: readonly PodTerm[],
  fencedMs: number,
): PodElectionRole {
  // The tolerance allows for requests that were under way at a handover, and for the clocks of several API servers.
  const isHeld = (term: PodTerm): boolean => isHeldAt(term, arrivedMs, leaseExpiryToleranceMs);
  const isOwn = (term: PodTerm): boolean => term.writer.id === pod?.id;
  const { terms = [], doubtful = [] } = Object.groupBy(all, (term) =>
    term.isShared && mayBeLivenessLease(term) ? 'doubtful' : 'terms',
  );
  const own = terms.filter((term) => isOwn(term) && term.fromMs - leaseExpiryToleranceMs <= arrivedMs);
  const held = own.filter(isHeld);
  const others = terms.filter((term) => !isOwn(term) && term.fromMs <= arrivedMs && isHeld(term));
  const losses = own.flatMap((term) => {
    const successor = others.findLast(({ lock }) => lock === term.lock);
    const hasLost = successor !== undefined && term.writes >= leaderWritesMin && !held.includes(term);
    return hasLost ? { term, successor } : [];
  });
  // A Lease that is named after the pod itself shows only that the pod is alive, and not that it leads.
  const leads = held.some((term) => !containsPodName(term.lock, term.writer.name));
  const lost = leads ? null : (losses.at(-1) ?? null);
  const leader = pod && leaderAt(terms, pod, arrivedMs);
  return { terms, own, held, lost, leader, patched: doubtful.findLast(isOwn) ?? null, fencedMs };
}

/**
 * Finds the term in the pod's workload that runs at `atMs`, or begins within a lease. An upcoming term of another revision does not count,
 * because that rollout may have turned the election on.
 */
function leaderAt(terms: readonly PodTerm[], pod: PodBoundToToken, atMs: number): PodTerm | null {
  const ofWorkload = terms.filter(({ writer }) => writer.id === pod.id || isSameWorkload(writer, pod));
  const winsSoon = ({ fromMs, leaseMs, writer }: PodTerm): boolean =>
    atMs < fromMs && fromMs < atMs + leaseMs && !differInReplicaSet(writer.name, pod.name);
  const leader = ofWorkload.findLast((term) => term.fromMs <= atMs && isHeldAt(term, atMs, 0));
  return leader ?? ofWorkload.find(winsSoon) ?? null;
}

function isHeldAt({ endedMs, renewedMs, leaseMs }: LeadershipTerm, atMs: number, graceMs: number): boolean {
  return atMs <= Math.min(endedMs + graceMs, renewedMs + leaseMs);
}

/**
 * Matches the requests that are no leader's work. Every candidate writes Leases and Events, and requests such as TokenReviews or exec store
 * nothing.
 */
const noWork =
  /^(coordination|events|authentication|authorization)\.k8s\.io\/|^\/events\/|\/(token|exec|attach|portforward|proxy)$/;

export function mayBeLeaderWork(target: Omit<PodRequest['target'], 'namespace' | 'name'>): boolean {
  return (
    target.resource !== '' && !noWork.test(`${target.apiGroup}/${target.resource}/${target.subresource}`)
  );
}
