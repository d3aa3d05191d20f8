/**
 * Follows which pod held which lock, from the writes in an audit log. They must come in time order. If the log has no objects, the pod
 * that keeps writing a Lease counts as its holder. Pure.
 */
import type { LockRecord } from '../../../core/lock.ts';
import { areReplicas, hasPodName } from '../../../core/pod-names.ts';
import { setNewest } from '../../records/lru.ts';
import { toleranceMs } from '../tenure.ts';
import { usualDeadlineMs, usualLeaseMs } from '../timing.ts';

export interface TokenPod {
  readonly namespace: string;
  readonly name: string;
  /** It includes the uid, because the pods of a StatefulSet reuse their names. */
  readonly id: string;
}

/** A request in an audit log. Times are Unix milliseconds. */
export interface PodRequest {
  readonly user: string;
  /** Null if the token names no pod. */
  readonly pod: TokenPod | null;
  /** The beginning of the user agent, which is usually the name of the binary. */
  readonly program: string;
  readonly verb: string;
  readonly target: Readonly<Record<'apiGroup' | 'resource' | 'subresource' | 'namespace' | 'name', string>>;
  /** `conflict` is 409, which includes AlreadyExists. */
  readonly result: 'succeeded' | 'conflict' | 'failed';
  readonly isWrite: boolean;
  readonly isDryRun: boolean;
  /** Set if the target is known to be a lock. */
  readonly lock: string | null;
  readonly arrivedMs: number;
  readonly doneMs: number;
}

/** The time in which one pod held one lock. */
export interface Term {
  readonly lock: string;
  readonly pod: TokenPod;
  /** Minus infinity if the term may have begun before the log did. */
  readonly fromMs: number;
  /** Its first write in the log. */
  readonly seenMs: number;
  /** Null if the log has no objects. */
  readonly record: LockRecord | null;
  /** The names of the pods that were seen to hold the lock before. */
  readonly earlierPods: readonly string[];
  renewedMs: number;
  leaseMs: number;
  writes: number;
  /** When the lock was released or taken. Infinity until then. */
  endedMs: number;
}

/** How a pod stood to the locks at one moment. */
export interface Standing {
  readonly held: readonly Term[];
  /** Set for a former holder: it holds no lock of an election, and another pod has the one that it held. */
  readonly lost: { readonly term: Term; readonly successor: Term } | null;
  /** A term of any pod of the same workload at about that time. A pod without `held` and `lost` is then a standby. */
  readonly leader: Term | null;
}

interface FollowedLock {
  /** Oldest first. */
  terms: Term[];
  /** The latest writes in a row by one pod. */
  run: { readonly podId: string; readonly fromMs: number; writes: number } | null;
  renewTime: number | null;
  isHeartbeat: boolean;
}

/** LIMIT: as many locks and pods as `replay` follows locks. Of each, only the latest terms and locks matter. */
const [followedMax, latestMax] = [20_000, 32];
/** LIMIT: a leader takes its lock and keeps renewing it. A label is one write, and the use of a mutex two. */
const leadingWritesMin = 3;
/** LIMIT: usual clients renew five times in a lease, and the longest usual lease is OpenShift's 137 s. */
const [renewalsPerLease, guessedLeaseMaxMs] = [5, 150_000];

export class Terms {
  readonly #locks = new Map<string, FollowedLock>();
  readonly #locksOfPods = new Map<string, Map<string, true>>();
  readonly #lastOfUsers = new Map<string, Term>();

  follows(lock: string): boolean {
    return this.#locks.has(lock);
  }

  /** Takes a write that was stored. `record` is null if the log has no object, and has no holder after a deletion. */
  wrote(lock: string, request: PodRequest, record: LockRecord | null): void {
    const { pod, verb, doneMs } = request;
    const isOlderThanLog = !this.#locks.has(lock) && verb !== 'create';
    const followed = this.#locks.get(lock) ?? { terms: [], run: null, renewTime: null, isHeartbeat: false };
    setNewest(this.#locks, lock, followed, followedMax);
    if (record !== null && !applyRecord(followed, record, doneMs)) return;
    if (pod === null || followed.isHeartbeat || (record !== null && !mayBeElection(record, pod))) return;

    const last = followed.terms.findLast((term) => term.pod.id === pod.id);
    const goesOn = last?.endedMs === Infinity;
    // Several pods may patch one heartbeat on purpose. Nearly all electors send updates.
    if (goesOn && record === null && verb === 'patch' && followed.run?.podId !== pod.id) {
      Object.assign(followed, { terms: [], isHeartbeat: true });
      this.#lastOfUsers.delete(request.user);
      return;
    }
    endOthers(followed, pod, doneMs);
    const fromMs = isOlderThanLog ? -Infinity : doneMs;
    const term = goesOn ? last : beginTerm(followed, { lock, pod, fromMs, seenMs: doneMs, record });
    term.leaseMs = record?.leaseDurationMs ?? guessedLeaseMs(doneMs - (last?.renewedMs ?? doneMs));
    term.renewedMs = doneMs;
    term.writes += 1;
    const locks = this.#locksOfPods.get(pod.id) ?? new Map<string, true>();
    setNewest(locks, lock, true, latestMax);
    setNewest(this.#locksOfPods, pod.id, locks, followedMax);
    setNewest(this.#lastOfUsers, request.user, term, followedMax);
  }

  /** The answer is reliable only after the writes of the following minute were added, because they show whether a term went on. */
  standingOf({ pod, user, arrivedMs }: PodRequest): Standing {
    const terms = [...(this.#locksOfPods.get(pod?.id ?? '')?.keys() ?? [])].flatMap(
      (lock) => this.#locks.get(lock)?.terms ?? [],
    );
    const own = terms.filter((term) => term.pod.id === pod?.id && term.fromMs - toleranceMs <= arrivedMs);
    const held = own.filter((term) => isHeldAt(term, arrivedMs));
    const others = terms.filter(
      (term) => term.pod.id !== pod?.id && term.fromMs <= arrivedMs && isHeldAt(term, arrivedMs),
    );
    const losses = own.flatMap((term) => {
      const successor = others.findLast(({ lock }) => lock === term.lock);
      const hasLost = successor !== undefined && term.writes >= leadingWritesMin && !held.includes(term);
      return hasLost ? { term, successor } : [];
    });
    // A Lease that is named after its pod shows only that the pod is alive.
    const leads = held.some((term) => !hasPodName(term.lock, term.pod.name));
    const last = this.#lastOfUsers.get(user);
    const isOfWorkload =
      last !== undefined && pod !== null && (last.pod.id === pod.id || areReplicas(last.pod, pod));
    const leader = isOfWorkload && isHeldAt(last, arrivedMs) ? last : null;
    return { held, lost: leads ? null : (losses.at(-1) ?? null), leader };
  }
}

/** Whether two pods held one lock together. */
export function areSimultaneous(a: Term, b: Term): boolean {
  return Math.max(a.fromMs, b.fromMs) < Math.min(a.endedMs, b.endedMs);
}

/** The tolerance is for requests that were under way at a handover, and for the clocks of several API servers. */
function isHeldAt({ endedMs, renewedMs, leaseMs }: Term, atMs: number): boolean {
  return atMs <= Math.min(endedMs + toleranceMs, renewedMs + leaseMs);
}

function beginTerm(
  followed: FollowedLock,
  known: Pick<Term, 'lock' | 'pod' | 'fromMs' | 'seenMs' | 'record'>,
): Term {
  const earlierPods = [...new Set(followed.terms.map(({ pod }) => pod.name))];
  const term = { ...known, earlierPods, renewedMs: 0, leaseMs: 0, writes: 0, endedMs: Infinity };
  followed.terms = [...followed.terms, term].slice(-latestMax);
  return term;
}

/** Ends the terms that the record does not continue. Returns whether the write has taken or renewed the lock. */
function applyRecord(followed: FollowedLock, record: LockRecord, atMs: number): boolean {
  const { holder, transitions, renewTime } = record;
  const isOver = (term: Term): boolean =>
    holder === null ||
    (term.record !== null && (term.record.holder !== holder || term.record.transitions !== transitions));
  const ended = followed.terms.filter((term) => term.endedMs === Infinity && isOver(term));
  for (const term of ended) term.endedMs = atMs;
  const before = followed.renewTime;
  followed.renewTime = holder === null ? null : (renewTime?.at ?? null);
  return holder !== null && (ended.length > 0 || followed.renewTime !== before);
}

/** Heartbeats have no acquire time. Some home-made elections have none either, but they name their pod. */
function mayBeElection({ holder, acquireTime, leaseDurationMs }: LockRecord, pod: TokenPod): boolean {
  return leaseDurationMs !== null && (acquireTime !== null || hasPodName(holder ?? '', pod.name));
}

/** Pods that share an identity renew in turn. Another pod's term is over if that pod has fallen silent, or this one renews alone. */
function endOthers(followed: FollowedLock, pod: TokenPod, atMs: number): void {
  const run = followed.run?.podId === pod.id ? followed.run : { podId: pod.id, fromMs: atMs, writes: 0 };
  followed.run = run;
  run.writes += 1;
  for (const term of followed.terms) {
    if (term.endedMs !== Infinity || term.pod.id === pod.id) continue;
    const isSilent = atMs - term.renewedMs > (usualDeadlineMs / usualLeaseMs) * term.leaseMs;
    if (isSilent || (term.record === null && run.writes >= leadingWritesMin)) term.endedMs = run.fromMs;
  }
}

function guessedLeaseMs(gapMs: number): number {
  return Math.min(Math.max(usualLeaseMs, renewalsPerLease * gapMs), guessedLeaseMaxMs);
}
