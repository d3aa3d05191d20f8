/**
 * Collects the evidence on why leaders lost their locks: the ends of their terms, failed requests, and the periods in which the API server
 * worked. incident-audit.ts feeds it the requests of an audit log, in time order. Never throws.
 */
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { formatSeconds } from '../../../core/message.ts';
import {
  isKubectlOrLockwarden,
  isSameClient,
  type AuditedClient,
  type LockWriteEvent,
} from '../../../history/event.ts';
import { latestTerm, emptyHistory, type TermHistory } from '../../../history/history.ts';
import { hasTermExpired, lateRenewalThresholdMs, type LeadershipTerm } from '../../../history/term.ts';
import { setInLruMap } from '../../../general/lru.ts';
import { holdsFact } from '../../diagnosis/evidence/workloads.ts';
import { ApiServerAvailability } from '../../diagnosis/evidence/availability.ts';
import {
  newLoss,
  emptyEvidence,
  type DiagnosisEvidence,
  type DiagnosisFactOfKind,
} from '../../diagnosis/evidence/evidence.ts';
import {
  classifyRequestError,
  isPermanentError,
  shortenedError,
  type LockRequestErrorKind,
} from '../../diagnosis/evidence/failure.ts';
import { defaultGraceMs } from '../../diagnosis/evidence/pod-facts.ts';
import {
  describeClient,
  clientPodName,
  lossFromTerm,
  lossFromChange,
  lossIfLeaderless,
} from '../../diagnosis/evidence/term-losses.ts';
import { usualDeadlineMs, usualLeaseMs } from '../../diagnosis/evidence/timing.ts';
import { locksMax, type FollowedLock } from '../../audit-logs/audit-history.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';

type Failure = DiagnosisFactOfKind<'failed'>;

/** When an audited request arrived and ended, and where it spent its time. */
export interface AuditedTiming {
  readonly arrivedMs: number;
  readonly doneMs: number;
  /** The time spent in each stage. Audit logs have this only for slow requests. */
  readonly spentMs: Readonly<Record<'queue' | 'webhooks' | 'etcd', number>>;
}

interface AuditedFailure extends AuditedTiming {
  readonly lock: LockRef;
  readonly client: AuditedClient;
  readonly status: number;
  readonly message: string;
  readonly isRead: boolean;
  /** The holder in the request body; empty if the audit log lacks it. */
  readonly sentHolder: string;
}

/** One client's consecutive writes to a lock, which were audited without content. */
export interface WriterRun {
  readonly lock: string;
  readonly writer: string;
  readonly fromMs: number;
  toMs: number;
  writes: number;
}

/** What the collector remembers about one lock. */
interface Followed {
  history: TermHistory;
  /** The latest run of writes without content. */
  writerRun: WriterRun | null;
  /** When the lock was created; 0 if the audit log does not show that. */
  createdMs: number;
  /** Whether the last write was a deletion after a release. */
  isCleanedUp: boolean;
  /** The latest holders, oldest first. */
  pods: readonly string[];
  /** Who has held the lock, or failed in a request for it. */
  readonly users: Set<string>;
  /** The failed requests since the last renewal. */
  failures: Failure[];
}

/** LIMIT: bounds memory. Nobody reads more losses or failed requests. */
const foundMax = 200_000;
/**
 * LIMIT: the failed requests kept for each lock between two renewals. A leader and a few candidates make fewer within a lease. Of further
 * ones, only the latest is kept.
 */
const failuresMax = 60;
/**
 * LIMIT: a period without writes is an outage only if three leaders missed a renewal in it. Two may stop together by chance, or with their
 * node.
 */
const silentLeadersMin = 3;
/** LIMIT: a shorter period without writes is no outage. It takes twice as long to cost a typical leader its lock. */
const outageMinMs = 5_000;
/**
 * LIMIT: a request that takes this long is slow. It is longer than lockwarden's webhook timeout, and shorter than the five seconds that
 * client-go waits.
 */
const slowMs = 3_000;
/** LIMIT: enough holders of a lock to include those from before a rollout. */
const podsMax = 8;
/** LIMIT: to guess an unknown lease. Typical clients renew five times per lease. */
const renewalsPerLease = 5;
/** LIMIT: the slowest clients renew every 26 s. */
const retryMaxMs = 30_000;
/** The share of its lease after which a typical leader gives up renewing. */
const renewDeadlineShare = usualDeadlineMs / usualLeaseMs;

/** Takes in the relevant requests of an audit log one by one, and returns the evidence in them at the end. */
export class AuditEvidenceCollector {
  readonly writers: WriterRun[] = [];
  readonly #evidence = emptyEvidence();
  readonly #followed = new Map<string, Followed>();
  /** The pods that have written a lock. Only their deletions are evidence. */
  readonly #pods = new Map<string, true>();
  readonly #goneWorkloads = new Map<string, DiagnosisFactOfKind<'gone'>>();
  readonly #availability = new ApiServerAvailability({ isAudited: true, periodsMax: 100_000 });
  readonly #ownNamespace: string;
  /** When admission last rejected or failed a request. A webhook can stop all writes to locks, so a pause around that time is no outage. */
  #admissionMs = 0;
  #slowEtcdMs = 0;
  /** Whether evidence was dropped, because there was too much. */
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
   * The locks that a ServiceAccount of the namespace has held, or failed to get. Every audit log names ServiceAccounts, but not every one
   * names pods.
   */
  locksUsedFrom(namespace: string): readonly string[] {
    const isOwn = (user: string): boolean => user.startsWith(`system:serviceaccount:${namespace}:`);
    return [...this.#followed].filter(([, { users }]) => [...users].some(isOwn)).map(([key]) => key);
  }

  /**
   * Notes a stored write to any lock or liveness Lease, which shows that the API server worked. Call this before passing the same write to
   * `wrote`.
   */
  stored(times: AuditedTiming): void {
    this.#noteSlowEtcd(times);
    // A write that took seconds does not show that a leader could have renewed in time.
    if (times.doneMs - times.arrivedMs < slowMs) this.#noteApiServerWorked(times.doneMs);
  }

  /** Notes a stored write to a lock, with the losses that it causes or reveals. */
  wrote({ lock, key, history }: Pick<FollowedLock, 'lock' | 'key' | 'history'>, write: LockWriteEvent): void {
    if (!this.#followed.has(key) && !mayBeElectionLock(lock, this.#ownNamespace)) return;
    const followed = this.#follow(key);
    const before = latestTerm(followed.history);
    const term = latestTerm(history);
    const { did, client, atMs } = write;
    const pod = clientPodName(client);
    followed.history = history;
    followed.isCleanedUp = did === 'deleted' && before?.release != null;
    if (pod !== null) setInLruMap(this.#pods, pod, true, locksMax);
    if (write.isCreation === true) followed.createdMs = atMs;
    if (did === 'wrote' || (did === 'deleted' && term?.record === null))
      this.#noteWriter(key, followed, write);
    for (const change of history.changes)
      this.#addLoss(
        withFailingPeriod(lossFromChange(key, change), change.from, followed.failures, change.atMs),
      );

    // Only an acquisition or a renewal ends a run of failed requests. A release or an edit does not show that anybody can lead.
    if (term !== null && (term.release !== null || term.renewedMs !== atMs)) return;
    if (!hasLease(before) && followed.failures.some((each) => each.pod === pod)) {
      const blocked = blockedLoss(key, followed.failures);
      this.#addLoss(blocked && newLoss({ ...blocked, next: { holder: write.record?.holder ?? null, atMs } }));
    }
    for (const failure of followed.failures.splice(0)) this.#add('facts', failure);
    if (term === null || client === null) return;
    followed.users.add(client.user);
    if (pod !== null && followed.pods.at(-1) !== pod)
      followed.pods = [...followed.pods.filter((each) => each !== pod), pod].slice(-podsMax);
  }

  /** Notes a failed request for a lock, unless the error is normal in an election, or kubectl or lockwarden sent it. */
  failed(request: AuditedFailure): void {
    const { lock, client, doneMs: atMs, status, sentHolder, isRead } = request;
    this.#noteSlowEtcd(request);
    const { error, spent } = errorOf(request);
    if (error === null || isKubectlOrLockwarden(client.agent) || !mayBeElectionLock(lock, this.#ownNamespace))
      return;
    if (error === 'admission') this.#admissionMs = atMs;
    const key = describeLock(lock);
    const { failures, users, history } = this.#follow(key);
    users.add(client.user);
    const term = latestTerm(history);
    const pod = clientPodName(client);
    const isHolder =
      isSameClient(term?.client ?? null, client) &&
      (sentHolder === '' || sentHolder === term?.record?.holder || pod !== null);
    const how = { isHolder, isRead, isAfterRead: false, isAudited: true, error };
    const message = shortenedError(`${status} ${request.message}${spent}`.trim());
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
        toMs: fromMs + defaultGraceMs,
      });
  }

  workloadChanged(workload: string, isDeleted: boolean, atMs: number): void {
    const fact = { kind: 'gone', workload, atMs, isScaledDown: false } as const;
    if (isDeleted) setInLruMap(this.#goneWorkloads, workload, fact, locksMax);
    else this.#goneWorkloads.delete(workload);
  }

  /**
   * Returns all evidence, including the locks that have no leader at the end. Call this after the whole log is read. `endMs` dates its last
   * event.
   */
  evidence(endMs: number): DiagnosisEvidence {
    const { losses, facts } = this.#evidence;
    const all = [...this.#followed];
    return {
      losses: losses.concat(all.flatMap(([key, followed]) => lossAtEnd(key, followed, endMs) ?? [])),
      facts: facts.concat(
        all.flatMap(([, { failures }]) => failures),
        all.flatMap(([key, followed]) => holdingAtEnd(key, followed, endMs)),
        [...this.#goneWorkloads.values()],
        this.#availability.facts(),
      ),
      acquisitions: [],
    };
  }

  /** Returns what is remembered about a lock, which is nothing yet if it is new. */
  #follow(key: string): Followed {
    const followed = this.#followed.get(key) ?? {
      history: emptyHistory,
      writerRun: null,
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

  /** Counts a write without content in its client's run of writes. */
  #noteWriter(lock: string, followed: Followed, { client, atMs }: LockWriteEvent): void {
    const writer = describeClient(client);
    if (followed.writerRun?.writer !== writer) {
      followed.writerRun = { lock, writer, fromMs: atMs, toMs: atMs, writes: 0 };
      if (this.writers.length < foundMax) this.writers.push(followed.writerRun);
      else this.isCut = true;
    }
    followed.writerRun.toMs = atMs;
    followed.writerRun.writes += 1;
  }

  /** Records a sign of a slow etcd if the request waited long for it, at most once every `slowMs`. */
  #noteSlowEtcd({ spentMs: { etcd }, doneMs }: AuditedTiming): void {
    if (etcd < slowMs || doneMs - this.#slowEtcdMs < slowMs) return;
    this.#slowEtcdMs = doneMs;
    const message = `etcd took ${formatSeconds(etcd)} for one request`;
    this.#add('facts', { kind: 'sign', atMs: doneMs, about: 'etcd', pod: null, message });
  }

  /**
   * Notes that the API server worked at `atMs`. If nothing was stored for a while before `atMs`, although several leaders were due to
   * renew, that period is an outage.
   */
  #noteApiServerWorked(atMs: number): void {
    const lastMs = this.#availability.servedMs ?? atMs;
    if (atMs - lastMs >= outageMinMs && this.#admissionMs < lastMs) {
      const silent = new Set<string>();
      for (const { history } of this.#followed.values()) {
        const term = latestTerm(history);
        if (term?.release !== null || term.renewals === 0) continue;
        const lateMs = term.renewedMs + lateRenewalThresholdMs(term);
        if (lateMs > lastMs && lateMs < atMs)
          silent.add(term.pod ?? term.record?.holder ?? describeClient(term.client));
      }
      if (silent.size >= silentLeadersMin) this.#availability.failed(atMs);
    }
    this.#availability.served(atMs);
  }
}

function hasLease(term: LeadershipTerm | null): boolean {
  return term !== null && term.leaseMs !== Infinity;
}

/** The `holds` fact of a lock that is still held when the log ends; otherwise empty. */
function holdingAtEnd(
  lock: string,
  { history, pods, createdMs }: Followed,
  endMs: number,
): readonly DiagnosisFact[] {
  const term = latestTerm(history);
  if (term?.release !== null || !hasLease(term) || hasTermExpired(term, endMs)) return [];
  return holdsFact(pods.at(-1) ?? null, {
    lock,
    atMs: createdMs,
    earlierPods: pods.slice(0, -1),
  });
}

/** The loss that is still open when the log ends: the lock has no leader, or the requests for it keep failing. Otherwise null. */
function lossAtEnd(
  key: string,
  { history, failures, isCleanedUp }: Followed,
  endMs: number,
): LockLoss | null {
  const term = latestTerm(history);
  if (term === null || !hasLease(term)) return blockedLoss(key, failures);
  // A lock that is deleted and not created again was cleaned up, not lost. Without request bodies, deletions are the only releases that can be
  // recognised.
  if (term.release !== null && (term.release.by === 'deleter' || term.record === null)) return null;
  if (isCleanedUp && failures.length === 0) return null;
  const mayBeTakenOver = history.contest?.rivals.some((each) => mayHaveTaken(each, term, endMs)) === true;
  const vacancy = mayBeTakenOver ? null : lossIfLeaderless(key, term, endMs);
  const failingMs = (failures.findLast(({ isHolder }) => isHolder)?.atMs ?? 0) - term.renewedMs;
  const isFailing = failingMs >= renewDeadlineShare * term.leaseMs;
  const loss = vacancy ?? (isFailing ? lossFromTerm(key, term, 'failing') : null);
  return withFailingPeriod(loss, term, failures, endMs);
}

/**
 * Adds the period of the holder's failed renewals to a loss with an unknown lease, if the lock was not renewed until `untilMs`. Otherwise
 * only failures within client-go's default of 15 s would count, and slower leaders have not even tried by then. The time until the first
 * failure stands in for an unknown renewal interval.
 */
function withFailingPeriod(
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
  const isOver = untilMs - term.renewedMs >= renewDeadlineShare * leaseMs;
  if (leaseMs <= usualLeaseMs || !isOver || toMs === undefined) return loss;
  return { ...loss, failing: { fromMs, toMs } };
}

/**
 * Whether a rival's later write without content may have been a takeover, so that the lock cannot be called expired. Once the rival's lease
 * is over too, it can still be said that the writes have stopped.
 */
function mayHaveTaken(rival: LeadershipTerm, term: LeadershipTerm, endMs: number): boolean {
  return rival.renewedMs > term.renewedMs && (term.record !== null || !hasTermExpired(rival, endMs));
}

/**
 * The `blocked` loss for a lock that nobody was seen to hold. Null unless requests were rejected more than once, or kept failing for a
 * minute.
 */
function blockedLoss(lock: string, failures: readonly Failure[]): LockLoss | null {
  const permanent = failures.filter(({ error }) => isPermanentError(error));
  const isRejected = permanent.length >= 2;
  const recent = failures.slice(-4).map(({ atMs }) => atMs);
  const lastsAMinute = recent.length === 4 && (recent[3] ?? 0) - (failures[0]?.atMs ?? 0) >= 60_000;
  const isFrequent = (recent[2] ?? 0) - (recent[0] ?? 0) < 150_000;
  const keepsFailing = lastsAMinute && isFrequent;
  const [first] = isRejected ? permanent : failures;
  if (first === undefined || !(isRejected || keepsFailing)) return null;
  const failing = { fromMs: first.atMs, toMs: recent.at(-1) ?? first.atMs };
  return newLoss({
    lock,
    ending: 'blocked',
    atMs: first.atMs,
    pod: first.pod,
    failing,
    isElection: !isRejected,
  });
}

/** For each stage in which a request can hang: the kind of error that this means, and the words for it. */
const slowStages = [
  { stage: 'webhooks', error: 'admission', words: 'webhooks took' },
  { stage: 'etcd', error: 'unavailable', words: 'etcd took' },
  { stage: 'queue', error: 'throttled', words: 'it was queued for' },
] as const;

/**
 * Classifies a failed request. `error` is null if it is normal in an election, as a conflict is. For a timeout, the audit log tells where
 * the request hung, which the client never learns.
 */
function errorOf({ status, message, spentMs }: AuditedFailure): {
  readonly error: LockRequestErrorKind | null;
  readonly spent: string;
} {
  const slow = status === 504 ? slowStages.find(({ stage }) => spentMs[stage] >= slowMs) : undefined;
  if (slow !== undefined)
    return { error: slow.error, spent: ` (${slow.words} ${formatSeconds(spentMs[slow.stage])})` };
  const error = classifyRequestError(message, status);
  const isNormal = error === 'conflict' || error === 'noLock' || (error === 'other' && status < 500);
  return { error: isNormal ? null : error, spent: '' };
}
