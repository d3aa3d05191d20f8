/** Tells from the terms of locks whether a pod was a holder, a former holder or a standby when it made a request. Pure. */
import { arePodsOfSameWorkload, identityContainsPodName } from '../../../core/pod-names.ts';
import type { PodBoundToToken } from '../../history/event.ts';
import { minWritesToCountAsLeader } from '../../history/contest.ts';
import { mayBeSharedLivenessLease, leaseExpiryToleranceMs, type LeadershipTerm } from '../../history/term.ts';
import { arePodsOfDifferentReplicaSets } from '../abandoned.ts';

/** A request in an audit log. Times are Unix milliseconds. */
export interface PodRequestInAuditLog {
  readonly user: string;
  /** The pod that sent the request. Null if the token names no pod. */
  readonly pod: PodBoundToToken | null;
  /** The user that the pod has impersonated. Admission sees only that one. */
  readonly impersonated: string | null;
  /** The beginning of the user agent, which is usually the name of the binary. */
  readonly program: string;
  /** The verb of the request. A patch that has created its object counts as `create`. */
  readonly verb: string;
  readonly target: Readonly<Record<'apiGroup' | 'resource' | 'subresource' | 'namespace' | 'name', string>>;
  /** `conflict` is 409, which includes AlreadyExists. `fenced`: a fence has rejected the request. */
  readonly result: 'succeeded' | 'conflict' | 'fenced' | 'failed';
  readonly isWrite: boolean;
  readonly isDryRun: boolean;
  /** The lock's name, if the target is known to be a lock. */
  readonly lock: string | null;
  /** Set if the target is of a kind that can be a lock, and the log lacks the content that would tell. */
  readonly possibleLock: string | null;
  readonly arrivedMs: number;
  readonly doneMs: number;
}

/** A term of an election, with the pod whose token has renewed it. */
export interface LeadershipTermOfPod extends LeadershipTerm {
  readonly lock: string;
  readonly writer: PodBoundToToken;
}

export interface PodElectionRole {
  /** The terms of the locks that the pod or its user has written. */
  readonly terms: readonly LeadershipTermOfPod[];
  /** `own` has the pod's terms until the request, and `held` those of them that had not ended. */
  readonly own: readonly LeadershipTermOfPod[];
  readonly held: readonly LeadershipTermOfPod[];
  /** Set for a former holder: it holds no lock of an election, and another pod has the one that it held. */
  readonly lost: { readonly term: LeadershipTermOfPod; readonly successor: LeadershipTermOfPod } | null;
  /** The term of a pod of the same workload that led then, or was about to win. A pod without `held` and `lost` is then a standby. */
  readonly leader: LeadershipTermOfPod | null;
  /** A Lease of unknown content that the pod patched in turn with another: a shared identity, or a heartbeat that they share on purpose. */
  readonly patched: LeadershipTermOfPod | null;
  /** When a fence last rejected the pod's write to this resource in this namespace. Minus infinity if none did. */
  readonly fencedMs: number;
}

/**
 * A term with the pod that wrote it. Null without a pod, and for a heartbeat, which has no acquire time. Some home-made elections have none
 * either, but they name their pod.
 */
export function leadershipTermWithPod(lock: string, term: LeadershipTerm): LeadershipTermOfPod | null {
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
  // The tolerance is for requests that were under way at a handover, and for the clocks of several API servers.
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
  // A Lease that is named after its pod shows only that the pod is alive.
  const leads = held.some((term) => !identityContainsPodName(term.lock, term.writer.name));
  const lost = leads ? null : (losses.at(-1) ?? null);
  const leader = pod && leaderAt(terms, pod, arrivedMs);
  return { terms, own, held, lost, leader, patched: doubtful.findLast(isOwn) ?? null, fencedMs };
}

/**
 * The term of the pod's workload that ran at `atMs`, or was about to begin. A later term of another revision does not count, because that
 * rollout may have turned the election on.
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
