/**
 * Collects evidence about lost locks from the requests in an audit log, which must come in time order. Besides the ends of leadership
 * terms, it records what only an audit log shows: the requests that failed, and the periods in which the API server worked. Never throws.
 */
import { describeLock, type LockRef } from '../../core/lock.ts';
import { formatDurationInSeconds } from '../../core/message.ts';
import { printable } from '../../text/print/text.ts';
import {
  isKubectlOrLockwarden,
  isSameClient,
  type ClientInAuditLog,
  type LockWriteEvent,
} from '../history/event.ts';
import {
  mostRecentlyRenewedTerm,
  emptyLeadershipHistory,
  type LockLeadershipHistory,
} from '../history/history.ts';
import { hasLeaseOfTermExpiredAt, lateRenewalThresholdMs, type LeadershipTerm } from '../history/term.ts';
import { setInLruMap } from '../../runtime/lru.ts';
import { factThatWorkloadHoldsLock } from './abandoned.ts';
import { ApiServerAvailability } from './contact.ts';
import { mayBeElectionLock } from './elections.ts';
import {
  lockLossWithDefaults,
  emptyDiagnosisEvidence,
  evidenceTextMaxLength,
  type DiagnosisEvidence,
  type DiagnosisFact,
  type DiagnosisFactOfKind,
  type LockLoss,
} from './evidence.ts';
import { classifyLockRequestError, isPermanentError, type LockRequestErrorKind } from './failure.ts';
import { defaultTerminationGracePeriodMs } from './pod-facts.ts';
import {
  displayNameOfAuditedClient,
  podNameOfAuditedClient,
  lockLossFromEndedTerm,
  lockLossFromTermChange,
  lockLossIfStillLeaderless,
} from './term-losses.ts';
import { usualDeadlineMs, usualLeaseMs } from './timing.ts';

type Failure = DiagnosisFactOfKind<'failed'>;

export interface RequestTimingInAuditLog {
  readonly arrivedMs: number;
  readonly doneMs: number;
  /** How long the request spent in the API server's queue, in webhooks and in etcd. Audit logs have this only for slow requests. */
  readonly spentMs: Readonly<Record<'queue' | 'webhooks' | 'etcd', number>>;
}

/** A lock, with its history of holders after an audited write. `key` is `lease/NAMESPACE/NAME`. */
interface WrittenLock {
  readonly lock: LockRef;
  readonly key: string;
  readonly history: LockLeadershipHistory;
}

interface FailedLockRequestInAuditLog extends RequestTimingInAuditLog {
  readonly lock: LockRef;
  readonly client: ClientInAuditLog;
  readonly status: number;
  readonly message: string;
  readonly isRead: boolean;
  /** The holder identity in the body of the failed request; empty if the audit log does not have it. */
  readonly sentHolder: string;
}

/** A run of consecutive writes by one client to a lock, which the audit log shows without request bodies. */
export interface ConsecutiveLockWritesByClient {
  readonly lock: string;
  readonly writer: string;
  readonly fromMs: number;
  toMs: number;
  writes: number;
}

interface Followed {
  history: LockLeadershipHistory;
  /** The latest run of one client's writes to this lock that the audit log shows without request bodies. */
  blind: ConsecutiveLockWritesByClient | null;
  /** When the lock was created, in Unix milliseconds; 0 if the audit log does not show the creation. */
  createdMs: number;
  /** Whether the last write to the lock was a deletion that followed a release. */
  isCleanedUp: boolean;
  /** The most recent pods that have written the lock as its holder, oldest first. */
  pods: readonly string[];
  /** The Kubernetes user names that have held the lock, or whose requests for the lock failed. */
  readonly users: Set<string>;
  /** The requests for the lock that have failed since its last renewal. */
  failures: Failure[];
}

/**
 * LIMIT: to bound memory, 20,000 locks are tracked, as in `lockwarden replay`, and 200,000 lost locks or failed requests are kept, which is
 * more than anybody reads.
 */
const [locksMax, foundMax] = [20_000, 200_000];
/**
 * LIMIT: the number of failed requests kept per lock between two renewals, which is more than a leader and a few candidates make within a
 * lease. Of any further failures, only the latest is kept.
 */
const failuresMax = 60;
/**
 * LIMIT: a period without writes counts as an API server outage only if three leaders missed a renewal in it, because two may stop together
 * by chance, or with their node.
 */
const silentLeadersMin = 3;
/**
 * LIMIT: a period without lock writes must last five seconds to count as an API server outage. The shortest outage that costs a typical
 * leader its lock is twice as long.
 */
const holeMinMs = 5_000;
/**
 * LIMIT: an audited request counts as slow from three seconds on, which is longer than lockwarden's webhook timeout and shorter than the
 * five seconds that client-go waits.
 */
const slowMs = 3_000;
/** LIMIT: this many holder pods are remembered per lock, enough to include the holders from before a rollout. */
const podsMax = 8;
/**
 * LIMIT: an unknown lease duration is estimated as five renewal intervals of at most 30 s, because typical clients renew five times per
 * lease, and the slowest every 26 s.
 */
const [renewalsPerLease, retryMaxMs] = [5, 30_000];

export class AuditLogEvidenceCollector {
  readonly writers: ConsecutiveLockWritesByClient[] = [];
  readonly #evidence = emptyDiagnosisEvidence();
  readonly #followed = new Map<string, Followed>();
  /** The pods that have written a lock. Only deletions of these pods are recorded as evidence. */
  readonly #pods = new Map<string, true>();
  readonly #goneWorkloads = new Map<string, DiagnosisFactOfKind<'gone'>>();
  readonly #contact = new ApiServerAvailability({ isAudited: true, periodsMax: 100_000 });
  readonly #ownNamespace: string;
  /**
   * When admission last rejected or failed a request for a lock. A webhook can stop all lock writes while the API server works, so a period
   * without lock writes around that time is not taken for an API server outage.
   */
  #admissionMs = 0;
  #slowEtcdMs = 0;
  /** Whether evidence from the audit log was dropped, because the log had too many lost locks or failed requests. */
  isCut = false;

  constructor(ownNamespace: string) {
    this.#ownNamespace = ownNamespace;
  }

  get locks(): readonly string[] {
    return [...this.#followed.keys()];
  }

  follows(lock: LockRef): boolean {
    return this.#followed.has(describeLock(lock));
  }

  /**
   * Returns the locks that any ServiceAccount of the namespace has held, or failed to get. ServiceAccounts are used because every audit log
   * names them, but not every audit log names pods.
   */
  locksUsedFrom(namespace: string): readonly string[] {
    const isOwn = (user: string): boolean => user.startsWith(`system:serviceaccount:${namespace}:`);
    return [...this.#followed].filter(([, { users }]) => [...users].some(isOwn)).map(([key]) => key);
  }

  /**
   * Records that the API server stored a write to any lock or liveness Lease, as evidence that the API server worked at that time. Call
   * this method before passing the same write to the method `wrote`.
   */
  stored(times: RequestTimingInAuditLog): void {
    this.#timed(times);
    // Only fast writes count as evidence that the API server worked: a write that took seconds does not show that a leader could have
    // renewed in time.
    if (times.doneMs - times.arrivedMs < slowMs) this.#served(times.doneMs);
  }

  wrote({ lock, key, history }: WrittenLock, write: LockWriteEvent): void {
    if (!this.#followed.has(key) && !mayBeElectionLock(lock, this.#ownNamespace)) return;
    const followed = this.#open(key);
    const [before, term] = [mostRecentlyRenewedTerm(followed.history), mostRecentlyRenewedTerm(history)];
    const { did, client, atMs } = write;
    const pod = podNameOfAuditedClient(client);
    followed.history = history;
    followed.isCleanedUp = did === 'deleted' && before?.release != null;
    if (pod !== null) setInLruMap(this.#pods, pod, true, locksMax);
    if (write.isCreation === true) followed.createdMs = atMs;
    if (did === 'wrote' || (did === 'deleted' && term?.record === null))
      this.#noteWriter(key, followed, write);
    for (const change of history.changes)
      this.#addLoss(
        withFailures(lockLossFromTermChange(key, change), change.from, followed.failures, change.atMs),
      );

    // Only an acquisition or a renewal ends a run of failed requests. A release or an edit does not show that anybody can lead.
    if (term !== null && (term.release !== null || term.renewedMs !== atMs)) return;
    if (!hasLease(before) && followed.failures.some((each) => each.pod === pod)) {
      const blocked = blockedLoss(key, followed.failures);
      this.#addLoss(
        blocked && lockLossWithDefaults({ ...blocked, next: { holder: write.record?.holder ?? null, atMs } }),
      );
    }
    for (const failure of followed.failures.splice(0)) this.#add('facts', failure);
    if (term === null || client === null) return;
    followed.users.add(client.user);
    if (pod !== null && followed.pods.at(-1) !== pod)
      followed.pods = [...followed.pods.filter((each) => each !== pod), pod].slice(-podsMax);
  }

  failed(request: FailedLockRequestInAuditLog): void {
    const { lock, client, doneMs: atMs, status, sentHolder, isRead } = request;
    this.#timed(request);
    const { error, spent } = errorOf(request);
    if (error === null || isKubectlOrLockwarden(client.agent) || !mayBeElectionLock(lock, this.#ownNamespace))
      return;
    if (error === 'admission') this.#admissionMs = atMs;
    const key = describeLock(lock);
    const { failures, users, history } = this.#open(key);
    users.add(client.user);
    const [term, pod] = [mostRecentlyRenewedTerm(history), podNameOfAuditedClient(client)];
    const isHolder =
      isSameClient(term?.client ?? null, client) &&
      (sentHolder === '' || sentHolder === term?.record?.holder || pod !== null);
    const how = { isHolder, isRead, isAfterRead: false, isAudited: true, error };
    const message = printable(`${status} ${request.message}${spent}`.trim(), evidenceTextMaxLength);
    const failure: Failure = { kind: 'failed', atMs, lock: key, pod, process: null, ...how, message };
    failures[Math.min(failures.length, failuresMax)] = failure;
  }

  podDeleted(pod: string, reason: string, fromMs: number): void {
    if (this.#pods.has(pod))
      this.#add('facts', {
        kind: 'deleted',
        pod,
        reason,
        fromMs,
        toMs: fromMs + defaultTerminationGracePeriodMs,
      });
  }

  workloadChanged(workload: string, isDeleted: boolean, atMs: number): void {
    const fact = { kind: 'gone', workload, atMs, isScaledDown: false } as const;
    if (isDeleted) setInLruMap(this.#goneWorkloads, workload, fact, locksMax);
    else this.#goneWorkloads.delete(workload);
  }

  /** Returns all evidence that was collected, once the whole audit log is read. `endMs` is the time of the log's last event. */
  evidence(endMs: number): DiagnosisEvidence {
    const { losses, facts } = this.#evidence;
    const all = [...this.#followed];
    return {
      losses: losses.concat(all.flatMap(([key, followed]) => lossAtEnd(key, followed, endMs) ?? [])),
      facts: facts.concat(
        all.flatMap(([, { failures }]) => failures),
        all.flatMap(([key, followed]) => holdingAtEnd(key, followed, endMs)),
        [...this.#goneWorkloads.values()],
        this.#contact.facts(),
      ),
      acquisitions: [],
    };
  }

  #open(key: string): Followed {
    const followed = this.#followed.get(key) ?? {
      history: emptyLeadershipHistory,
      blind: null,
      createdMs: 0,
      isCleanedUp: false,
      pods: [],
      users: new Set(),
      failures: [],
    };
    setInLruMap(this.#followed, key, followed, locksMax);
    return followed;
  }

  #add<Key extends 'losses' | 'facts'>(key: Key, item: DiagnosisEvidence[Key][number]): void {
    const list: unknown[] = this.#evidence[key];
    if (list.length < foundMax) list.push(item);
    else this.isCut = true;
  }

  #addLoss(loss: LockLoss | null): void {
    if (loss !== null) this.#add('losses', loss);
  }

  #noteWriter(lock: string, followed: Followed, { client, atMs }: LockWriteEvent): void {
    const writer = displayNameOfAuditedClient(client);
    if (followed.blind?.writer !== writer) {
      followed.blind = { lock, writer, fromMs: atMs, toMs: atMs, writes: 0 };
      if (this.writers.length < foundMax) this.writers.push(followed.blind);
      else this.isCut = true;
    }
    followed.blind.toMs = atMs;
    followed.blind.writes += 1;
  }

  #timed({ spentMs: { etcd }, doneMs }: RequestTimingInAuditLog): void {
    if (etcd < slowMs || doneMs - this.#slowEtcdMs < slowMs) return;
    this.#slowEtcdMs = doneMs;
    const message = `etcd took ${formatDurationInSeconds(etcd)} for one request`;
    this.#add('facts', { kind: 'sign', atMs: doneMs, about: 'etcd', pod: null, message });
  }

  /**
   * Records that the API server stored a write at `atMs`. If no write was stored for a while before, although several leaders were due to
   * renew, that period is recorded as an API server outage.
   */
  #served(atMs: number): void {
    const lastMs = this.#contact.servedMs ?? atMs;
    if (atMs - lastMs >= holeMinMs && this.#admissionMs < lastMs) {
      const silent = new Set<string>();
      for (const { history } of this.#followed.values()) {
        const term = mostRecentlyRenewedTerm(history);
        if (term?.release !== null || term.renewals === 0) continue;
        const lateMs = term.renewedMs + lateRenewalThresholdMs(term);
        if (lateMs > lastMs && lateMs < atMs)
          silent.add(term.pod ?? term.record?.holder ?? displayNameOfAuditedClient(term.client));
      }
      if (silent.size >= silentLeadersMin) this.#contact.failed(atMs);
    }
    this.#contact.served(atMs);
  }
}

/** Whether a holder's term has a lease that can expire. False for a lock record without a lease duration. */
function hasLease(term: LeadershipTerm | null): boolean {
  return term !== null && term.leaseMs !== Infinity;
}

function holdingAtEnd(
  lock: string,
  { history, pods, createdMs }: Followed,
  endMs: number,
): readonly DiagnosisFact[] {
  const term = mostRecentlyRenewedTerm(history);
  if (term?.release !== null || !hasLease(term) || hasLeaseOfTermExpiredAt(term, endMs)) return [];
  return factThatWorkloadHoldsLock(pods.at(-1) ?? null, {
    lock,
    atMs: createdMs,
    earlierPods: pods.slice(0, -1),
  });
}

function lossAtEnd(
  key: string,
  { history, failures, isCleanedUp }: Followed,
  endMs: number,
): LockLoss | null {
  const term = mostRecentlyRenewedTerm(history);
  if (term === null || !hasLease(term)) return blockedLoss(key, failures);
  // A lock that is deleted and not created again was cleaned up, not lost. In an audit log without request bodies, the only releases that
  // can be recognised are deletions.
  if (term.release !== null && (term.release.by === 'deleter' || term.record === null)) return null;
  if (isCleanedUp && failures.length === 0) return null;
  const isHidden = history.contest?.rivals.some((each) => mayHaveTaken(each, term, endMs)) === true;
  const vacancy = isHidden ? null : lockLossIfStillLeaderless(key, term, endMs);
  const failingMs = (failures.findLast(({ isHolder }) => isHolder)?.atMs ?? 0) - term.renewedMs;
  const isFailing = failingMs >= (usualDeadlineMs / usualLeaseMs) * term.leaseMs;
  return withFailures(
    vacancy ?? (isFailing ? lockLossFromEndedTerm(key, term, 'failing') : null),
    term,
    failures,
    endMs,
  );
}

/**
 * Attaches the period of the holder's failed renewals to a lost lock whose lease duration is unknown, if the lock was not renewed until
 * `untilMs`. Without that period, only failures within client-go's default lease of 15 s would count, and slower leaders have not even
 * tried by then. If the holder's renewal interval is unknown, the time until its first failure serves as that interval.
 */
function withFailures(
  loss: LockLoss | null,
  term: LeadershipTerm,
  all: readonly Failure[],
  untilMs: number,
): LockLoss | null {
  const failedMs = all.filter((each) => each.isHolder && each.atMs > term.renewedMs).map(({ atMs }) => atMs);
  const [fromMs] = failedMs;
  if (loss === null || term.record !== null || fromMs === undefined) return loss;
  const gapMs = loss.everyMs === null ? Math.min(fromMs - term.renewedMs, retryMaxMs) : 0;
  const leaseMs = Math.max(term.leaseMs, renewalsPerLease * gapMs);
  const toMs = failedMs.findLast((atMs) => atMs <= term.renewedMs + leaseMs);
  const isOver = untilMs - term.renewedMs >= (usualDeadlineMs / usualLeaseMs) * leaseMs;
  return leaseMs > usualLeaseMs && isOver && toMs !== undefined
    ? { ...loss, failing: { fromMs, toMs } }
    : loss;
}

/**
 * Whether another client's later write, which was audited without its request body, may have been a takeover. If so, the lock cannot be
 * reported as expired. It can still be reported that writes have stopped, once the other client's lease is over too.
 */
function mayHaveTaken(rival: LeadershipTerm, term: LeadershipTerm, endMs: number): boolean {
  return rival.renewedMs > term.renewedMs && (term.record !== null || !hasLeaseOfTermExpiredAt(rival, endMs));
}

/**
 * Reports a blocked candidate for a lock that nobody was seen to hold, if requests were rejected more than once or kept failing for a
 * minute. Null otherwise.
 */
function blockedLoss(lock: string, failures: readonly Failure[]): LockLoss | null {
  const lasting = failures.filter(({ error }) => isPermanentError(error));
  const recent = failures.slice(-4).map(({ atMs }) => atMs);
  const isLong =
    recent.length === 4 &&
    (recent[3] ?? 0) - (failures[0]?.atMs ?? 0) >= 60_000 &&
    (recent[2] ?? 0) - (recent[0] ?? 0) < 150_000;
  const [first] = lasting.length >= 2 ? lasting : isLong ? failures : [];
  if (first === undefined) return null;
  const failing = { fromMs: first.atMs, toMs: recent.at(-1) ?? first.atMs };
  return lockLossWithDefaults({
    lock,
    ending: 'blocked',
    atMs: first.atMs,
    pod: first.pod,
    failing,
    isElection: lasting.length < 2,
  });
}

const errorsBySpent = [
  ['webhooks', 'admission', 'webhooks took'],
  ['etcd', 'unavailable', 'etcd took'],
  ['queue', 'throttled', 'it was queued for'],
] as const;

/**
 * Classifies the error of an audited request; null if the error is part of a normal election, such as a conflict. For a timeout, the audit
 * log tells whether the request hung in a queue, a webhook or etcd, which the client never learns.
 */
function errorOf({ status, message, spentMs }: FailedLockRequestInAuditLog): {
  readonly error: LockRequestErrorKind | null;
  readonly spent: string;
} {
  const slow = status === 504 ? errorsBySpent.find(([where]) => spentMs[where] >= slowMs) : undefined;
  if (slow !== undefined)
    return { error: slow[1], spent: ` (${slow[2]} ${formatDurationInSeconds(spentMs[slow[0]])})` };
  const error = classifyLockRequestError(message, status);
  const isNormal = error === 'conflict' || error === 'noLock' || (error === 'other' && status < 500);
  return { error: isNormal ? null : error, spent: '' };
}
