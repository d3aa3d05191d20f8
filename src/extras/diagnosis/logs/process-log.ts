/** Follows one process through its log, and finds when it led, and when it had a streak of failed requests for the lock. Pure. */
import { hostInIdentity } from '../../../core/holder/pod-names.ts';
import { looksLikePodName } from '../evidence/known-pods.ts';
import { printable } from '../../../text/print/text.ts';
import type { TimePeriod } from '../../../features/summary/coverage.ts';
import { truncatedIdentity, newLoss, type DiagnosisEvidence } from '../evidence/evidence.ts';
import { isPermanentError } from '../evidence/failure.ts';
import { formatPartialLockName, unknownLockName, type PartialLockName } from '../evidence/lock-names.ts';
import { isUndated, usualDeadlineMs, usualLeaseMs } from '../evidence/timing.ts';
import type { Remark } from './remarks.ts';
import { libraryWordings } from './wordings.ts';
import { isSystemLease } from '../../../policy/election-locks.ts';
import { evidenceLengthMax, type LockLoss } from '../../../symptoms/loss.ts';

export interface DatedRemark extends Remark {
  readonly atMs: number;
}

/** The process whose lines are read. `fromMs` and `toMs` are the start and end of the whole log. */
interface LoggingProcess extends TimePeriod {
  readonly id: string;
  /** Its pod, if that is known. If the name has no namespace, the lock's is assumed. */
  readonly pod: string | null;
  readonly container: string | undefined;
  /** Whether the user supplied the log as a file, and so declared it a candidate's. False for a log from the cluster. */
  readonly isGiven: boolean;
}

type KnownProcess = LoggingProcess & { readonly client: string | undefined };

/** Adds the acquisitions, losses and failed requests that one process has logged. `remarks` must be in time order. */
export function addProcessEvidence(
  evidence: DiagnosisEvidence,
  remarks: readonly DatedRemark[],
  process: LoggingProcess,
): void {
  const identity = remarks.find((each) => each.identity !== null)?.identity ?? '';
  const candidacies = new Map<string, Candidacy>();
  const locks = locksOf(remarks);
  // With hostNetwork, the host name in the identity is the node's.
  const host = hostInIdentity(identity) ?? '';
  const lockNames = [unknownLockName, ...new Set(locks)].map(formatPartialLockName);
  const pod = process.pod ?? (lockNames.some((lock) => looksLikePodName(host, lock)) ? host : null);
  const byLock = Map.groupBy(remarks, (_, index) => formatPartialLockName(locks[index] ?? unknownLockName));
  const elections = new Set(locks.filter((_, index) => remarks[index]?.isVague === false));
  let stoppingMs = -Infinity;
  for (const [index, remark] of remarks.entries()) {
    const lock = locks[index] ?? unknownLockName;
    if (remark.step === 'stopping') stoppingMs = remark.atMs;
    else if (remark.step === 'standing' || remark.step === 'acquired') stoppingMs = -Infinity;
    if (remark.step === 'stopping' || (!process.isGiven && !elections.has(lock))) continue;
    const key = formatPartialLockName(lock);
    const getsNamespace = pod !== null && !pod.includes('/') && lock.namespace !== unknownLockName.namespace;
    const candidacy =
      candidacies.get(key) ??
      new Candidacy(
        evidence,
        key,
        {
          ...process,
          client: clientOf(byLock.get(key) ?? []),
          pod: getsNamespace ? `${lock.namespace}/${pod}` : pod,
        },
        isSystemLease(lock),
      );
    candidacies.set(key, candidacy);
    candidacy.take(remark, stoppingMs);
  }
  for (const candidacy of candidacies.values()) candidacy.end();
}

/**
 * The election library that most likely wrote the log. The most specific match wins, because other libraries copy client-go's messages, and
 * a program adds its own.
 */
function clientOf(remarks: readonly DatedRemark[]): string | undefined {
  const exact = remarks.filter(({ isVague }) => !isVague);
  // Any program may happen to word errors, a shutdown or another leader as a known library does, so such lines are the last resort.
  const own = exact.filter(({ step }) => !['failed', 'following', 'stopping'].includes(step));
  const names = new Set((own.length > 0 ? own : exact).map(({ client }) => client));
  return libraryWordings.findLast(({ name }) => names.has(name))?.name;
}

/** The lock of each line. Partial names complete each other, and a line without one gets that of the nearest line. */
function locksOf(remarks: readonly DatedRemark[]): readonly PartialLockName[] {
  const byName = new Map<string, PartialLockName>();
  const namespaces = new Map(
    remarks.flatMap(({ lock }) =>
      lock.namespace === unknownLockName.namespace ? [] : [[lock.name, lock.namespace]],
    ),
  );
  const keyOf = ({ namespace, name }: PartialLockName): string =>
    `${namespace === unknownLockName.namespace ? (namespaces.get(name) ?? namespace) : namespace}/${name}`;
  for (const { lock } of remarks) {
    const known = byName.get(keyOf(lock));
    // An election in both a ConfigMap and a Lease of the same name is reported as the Lease.
    const kind =
      known === undefined || lock.kind === 'lease' || known.kind === unknownLockName.kind
        ? lock.kind
        : known.kind;
    if (kind !== known?.kind)
      byName.set(keyOf(lock), { ...lock, kind, namespace: keyOf(lock).split('/')[0] ?? '' });
  }
  const named = remarks.filter(({ lock }) => lock.name !== unknownLockName.name && !isSystemLease(lock));
  const nameless =
    [...byName.values()].findLast(({ name }) => name === unknownLockName.name) ?? unknownLockName;
  let next = 0;
  const locks = remarks.map((remark) => {
    if (remark === named[next]) next += 1;
    if (remark.lock.name !== unknownLockName.name) return byName.get(keyOf(remark.lock)) ?? unknownLockName;
    const before = named[next - 1];
    const after = named[next];
    const isBefore =
      after === undefined || remark.atMs - (before?.atMs ?? -Infinity) <= after.atMs - remark.atMs;
    const nearest = isBefore ? before : after;
    return (nearest && byName.get(keyOf(nearest.lock))) ?? nameless;
  });
  // The kind may also come from lines that do not name the lock, such as the error about a rejected creation.
  const kinds = new Map(
    remarks.flatMap(({ lock: { kind } }, index) =>
      kind === unknownLockName.kind ? [] : [[locks[index], kind]],
    ),
  );
  const typed = new Map(
    [...new Set(locks)].map((lock) => [
      lock,
      lock.kind === unknownLockName.kind ? { ...lock, kind: kinds.get(lock) ?? lock.kind } : lock,
    ]),
  );
  return locks.map((lock) => typed.get(lock) ?? lock);
}

/** LIMIT: after this long without a logged failure, a request has succeeded: the slowest common candidates retry once a minute. */
const retryMaxMs = 75_000;
/** LIMIT: the same for a leader, which retries more often because it has a renew deadline. */
const renewRetryMaxMs = 30_000;
/**
 * LIMIT: a candidate that succeeds in the end was blocked only if it failed for a minute. Less is normal while a cluster or a pod starts.
 */
const blockedMinMs = 60_000;
/** LIMIT: lines this soon after a shutdown signal, or after giving up, belong to the same exit. It is twice the default grace period. */
const exitMs = 60_000;
/** LIMIT: an error this soon after giving up is still a failed renewal: old versions of client-go log a hung request only then. */
const lateErrorMs = 1_000;
/**
 * LIMIT: an election that starts again this soon after a loss is the same process. A loop takes milliseconds, and no container restarts
 * that fast.
 */
const sameProcessMs = 250;

/** Tracks whether one process leads, waits or fails in the election for one lock. */
class Candidacy {
  readonly #evidence: DiagnosisEvidence;
  readonly #lock: string;
  readonly #process: KnownProcess;
  readonly #isSystemLease: boolean;
  /** When it last acquired the lock; null while it does not lead. */
  #heldMs: number | null = null;
  /** The line with which its last term ended; null if it has acquired the lock since. */
  #gaveUp: DatedRemark | null = null;
  /** The requests that have failed since the last success. */
  #streak: DatedRemark[] = [];
  /** Whether any request seems to have succeeded so far. */
  #hasSucceeded = false;
  /** The first line with the other holder's current renewTime. It tells for how long that holder has not renewed. */
  #waiting: DatedRemark | null = null;
  /** Whether it has tried to acquire the lock since it last led. */
  #isStanding = false;
  /** Whether it has missed its renew deadline, and is trying to recover its lease. */
  #isRecovering = false;
  /** The new holder that it found while it still believed that it led. */
  #next: LockLoss['next'] = null;
  /** The index of its latest loss in `evidence.losses`; -1 if there is none. */
  #lossIndex = -1;
  /** Whether the program, and not only its library, has logged the loss, as programs do before they exit. */
  #hasProgramLoggedLoss = false;
  /** The last other holder that it has named. For a leader-for-life lock, that is the pod that owns it. */
  #owner: string | null = null;
  /** The period in which it has waited for a leader-for-life lock, as with operator-lib. */
  #queuing: TimePeriod | null = null;
  /** The last line that shows it waiting, and the holder that it has heard of. Null once it has acquired the lock or given up. */
  #standby: { readonly atMs: number; readonly waitsFor: string | null } | null = null;

  constructor(evidence: DiagnosisEvidence, lock: string, process: KnownProcess, isSystem: boolean) {
    this.#evidence = evidence;
    this.#lock = lock;
    this.#process = process;
    this.#isSystemLease = isSystem;
  }

  /** Takes in the next line. `stoppingMs` is when the process was told to stop, or -Infinity. */
  take(remark: DatedRemark, stoppingMs: number): void {
    const { step, atMs, error } = remark;
    const last = this.#streak.at(-1);
    if (last !== undefined && atMs - last.atMs > retryMaxMs) this.#endStreak('silence');
    this.#followLoss(remark);
    const wasToldToStop = atMs - stoppingMs <= exitMs;
    // A request that fails during shutdown, such as the release, is no failed renewal.
    if (wasToldToStop && step === 'failed' && this.#streak.length === 0)
      this.#addFailures([remark], { isHolder: false });
    else if (error !== null) this.#onFailure(remark);
    if (step === 'gaveUp' || step === 'lastWords' || (step === 'vacant' && this.#heldMs !== null))
      this.#endTerm(remark, wasToldToStop);
    else if (step === 'recovering') {
      this.#endTerm(remark, wasToldToStop);
      this.#isRecovering = true;
    } else if (step === 'replaced') this.#onReplaced(remark);
    else if (step === 'queuing') this.#queuing = { fromMs: this.#queuing?.fromMs ?? atMs, toMs: atMs };
    else if (step === 'standing') this.#onStanding();
    else if (step === 'acquired' || step === 'holding' || step === 'following') this.#onSuccess(remark);
    this.#followStandby(remark);
  }

  #followStandby({ step, atMs, other, isVague }: DatedRemark): void {
    const isWaiting = step === 'standing' || step === 'following' || step === 'queuing';
    if (this.#heldMs !== null || step === 'gaveUp' || step === 'lastWords') this.#standby = null;
    // A vague line such as "new leader elected" does not by itself show waiting: a leader that has given up logs it too, and so do programs
    // without a Kubernetes lock.
    else if (isWaiting && (!isVague || this.#standby !== null))
      this.#standby = { atMs, waitsFor: other ?? this.#standby?.waitsFor ?? null };
  }

  /**
   * Notes whether the same process stood again after a loss. A log from the cluster covers one run of a container, but a file may span
   * restarts, and so needs stronger evidence.
   */
  #followLoss({ step, atMs }: DatedRemark): void {
    if (step === 'gaveUp' || step === 'lastWords') this.#hasProgramLoggedLoss = step === 'lastWords';
    const loss = this.#evidence.losses[this.#lossIndex];
    if (loss === undefined || this.#gaveUp === null || (step !== 'standing' && step !== 'acquired')) return;
    const isAtOnce = !isUndated(atMs) && atMs - this.#gaveUp.atMs <= sameProcessMs;
    const showsNoExit = !this.#hasProgramLoggedLoss;
    const isSameProcess = this.#process.isGiven ? isAtOnce && showsNoExit : isAtOnce || showsNoExit;
    if (isSameProcess) this.#evidence.losses[this.#lossIndex] = { ...loss, hasStoodAgain: true };
  }

  #onStanding(): void {
    // A new attempt, as after a restart, ends a leader's streak. A candidate's streak continues across restarts.
    if (this.#heldMs !== null) this.#endStreak('silence');
    this.#heldMs = null;
    this.#isStanding = true;
    this.#isRecovering = false;
  }

  #onReplaced({ other: holder, atMs }: DatedRemark): void {
    const next = holder === null ? null : { holder: truncatedIdentity(holder), atMs };
    const loss = this.#evidence.losses[this.#lossIndex];
    if (this.#isRecovering && loss !== undefined) this.#evidence.losses[this.#lossIndex] = { ...loss, next };
    else this.#next = next;
  }

  /** Adds what is still open when the log ends: a streak of failures, or a wait for the lock. */
  end(): void {
    // A healthy standby logs the same lines, so this is reported only for a file that the user supplied. In a cluster, the owning pod shows
    // whether the lock is stuck.
    if (
      this.#queuing !== null &&
      this.#process.isGiven &&
      this.#process.toMs - this.#queuing.toMs <= retryMaxMs
    ) {
      const owner = this.#owner === null ? '' : printable(this.#owner, evidenceLengthMax);
      this.#addLoss({ ending: 'waiting', atMs: this.#queuing.fromMs, isElection: true, owner });
    }
    const lastMs = this.#streak.at(-1)?.atMs ?? 0;
    const quietMs = Math.max(renewRetryMaxMs, 2 * longestGapMs(this.#streak));
    const isFailing = this.#streak.length > 0 && this.#process.toMs - lastMs <= quietMs;
    this.#endStreak(isFailing ? 'end' : 'silence');
    if (!isFailing) this.#recordStandby();
  }

  /**
   * Records that the process waits for the lock. A standby logs nothing further, so a container waits until its log ends. In a file only
   * the last such line counts, because lines of other pods may follow.
   */
  #recordStandby(): void {
    if (this.#standby === null || this.#isSystemLease) return;
    const { id: process, pod, isGiven, toMs } = this.#process;
    const atMs = isGiven ? this.#standby.atMs : toMs;
    const waitsFor = truncatedIdentity(this.#standby.waitsFor);
    this.#evidence.facts.push({ kind: 'stands', atMs, lock: this.#lock, pod, process, waitsFor });
  }

  #onFailure(remark: DatedRemark): void {
    const last = this.#streak.at(-1);
    // klog writes an error once for each severity up to its own.
    if (last?.atMs === remark.atMs && last.message === remark.message && last.step === remark.step) return;
    const gaveUpMs = this.#gaveUp?.atMs ?? -Infinity;
    if (this.#isRecovering) this.#addFailures([remark], { isHolder: false });
    else if (remark.atMs - gaveUpMs <= lateErrorMs) this.#addFailures([remark], { isHolder: true });
    // An undated error after giving up is still a failed renewal: such lines may be in any order, and a process that has not stood again
    // makes no new request.
    else if (isUndated(remark.atMs) && this.#gaveUp !== null && !this.#isStanding)
      this.#addFailures([{ ...remark, atMs: gaveUpMs }], { isHolder: true });
    else this.#streak.push(remark);
  }

  #onSuccess(remark: DatedRemark): void {
    const { step, atMs, isVague, renewedMs } = remark;
    // A line about another leader does not end the term: a leader logs that it gives up only after such a line.
    if (step === 'following' && (this.#heldMs !== null || isVague)) return;
    this.#endStreak('success');
    this.#hasSucceeded = true;
    if (step === 'following') {
      this.#owner = remark.other ?? this.#owner;
      if (renewedMs !== this.#waiting?.renewedMs) this.#waiting = remark;
      const { atMs: sinceMs } = this.#waiting;
      if (renewedMs !== null && atMs - sinceMs > usualLeaseMs && atMs - renewedMs > blockedMinMs)
        this.#addLoss({ ending: 'waiting', atMs: sinceMs, isElection: true });
      return;
    }
    // Programs often repeat what their library has logged, so a second acquisition starts no new term.
    const isKnown =
      this.#heldMs !== null && (step === 'holding' || isVague || atMs - this.#heldMs < usualDeadlineMs);
    if (isKnown) return;
    this.#heldMs = atMs;
    this.#gaveUp = null;
    this.#queuing = null;
    this.#isStanding = false;
    this.#isRecovering = false;
    const { id: process, pod } = this.#process;
    const taken = { lock: this.#lock, atMs, holder: null, pod, process };
    if (step === 'acquired') this.#evidence.acquisitions.push({ ...taken, isElection: true, isLogged: true });
  }

  /** Ends the term, and records a loss unless the process was told to stop and no request had failed. */
  #endTerm(remark: DatedRemark, wasToldToStop: boolean): void {
    const { atMs, step } = remark;
    const before = this.#gaveUp;
    const repeatWithinMs = step === 'gaveUp' && before?.step === step ? usualDeadlineMs : exitMs;
    const isRepeat = before !== null && atMs - before.atMs <= repeatWithinMs;
    if (isRepeat || this.#isRecovering) return;
    const streak = this.#streak;
    const start = streak.findLastIndex(
      (each, index) => each.atMs - (streak[index - 1]?.atMs ?? -Infinity) > renewRetryMaxMs,
    );
    this.#addFailures(streak, { isHolder: true });
    // Only the failures since the last long pause led to the loss.
    const failing = periodOf(streak.slice(Math.max(0, start)));
    const known = { atMs, heldMs: this.#heldMs, gaveUpMs: atMs, failing, isElection: true, isLogged: true };
    this.#lossIndex = -1;
    if (!wasToldToStop || failing !== null)
      this.#lossIndex = this.#addLoss({ ...known, ending: 'gaveUp', next: this.#next });
    this.#streak = [];
    this.#heldMs = null;
    this.#gaveUp = remark;
    this.#isStanding = false;
    this.#next = null;
  }

  /**
   * Records the current streak of failures, and a loss if it was bad enough. `by` says what ended it: a request succeeded, the failures
   * just stopped, or the log ends while they go on.
   */
  #endStreak(by: 'success' | 'silence' | 'end'): void {
    const all = this.#streak;
    const heldMs = this.#heldMs;
    if (all.length === 0) return;
    this.#streak = [];
    this.#addFailures(all, { isHolder: heldMs !== null });
    // Neither a rate limiter's delay nor a conflict that client-go resolves at once keeps a client from its lock.
    const streak = all.filter(
      ({ step, error }) => step !== 'waited' && (step !== 'fastPathFailed' || error !== 'conflict'),
    );
    const failing = periodOf(streak);
    if (failing === null) return;
    const known = { atMs: failing.fromMs, failing, isElection: true };
    const isStillFailing =
      by === 'end' && lengthMs(streak) >= usualDeadlineMs && longestGapMs(streak) <= renewRetryMaxMs;
    if (heldMs !== null && isStillFailing)
      this.#addLoss({ ...known, ending: 'failing', heldMs, isLogged: true });
    else if (heldMs === null && this.#isBlocked(streak, by))
      this.#addLoss({ ...known, ending: 'blocked', isCandidate: this.#isStanding });
    this.#hasSucceeded ||= !streak.some(({ error }) => isPermanentError(error));
  }

  /** Whether a candidate's streak of failures is long or clear enough to say that it was kept from the lock. */
  #isBlocked(streak: readonly DatedRemark[], by: 'success' | 'silence' | 'end'): boolean {
    const permanentErrors = streak.filter(({ error }) => isPermanentError(error)).length;
    // Transient errors that match only vague patterns may be about a Lease that is no election.
    if (permanentErrors === 0 && streak.every(({ isVague }) => isVague)) return false;
    if (streak.length >= 4 && lengthMs(streak) >= blockedMinMs) return true;
    if (by !== 'end') return by === 'silence' && permanentErrors >= 2 && lengthMs(streak) >= usualDeadlineMs;
    const isFromStart = permanentErrors > 0 || (streak[0]?.atMs ?? 0) - this.#process.fromMs <= blockedMinMs;
    const hasNeverSucceeded =
      !this.#hasSucceeded && isFromStart && streak.some(({ error }) => error !== 'conflict');
    return hasNeverSucceeded || permanentErrors >= 2 || streak.length >= 3;
  }

  #addFailures(failures: readonly DatedRemark[], { isHolder }: { readonly isHolder: boolean }): void {
    const { id: process, pod } = this.#process;
    for (const { atMs, step, error, message } of failures) {
      // A GET that the rate limiter never sent does not show whether the API server answers reads.
      const isGet = step === 'readFailed' || (step === 'failed' && /\b(?:Get "?|GET at: )http/.test(message));
      const isRead = (isGet && !message.includes('rate limiter')) || step === 'gaveUp';
      const how = { isHolder, isRead, isAfterRead: step === 'writeFailed', isAudited: false };
      const request = { atMs, lock: this.#lock, pod, process, ...how };
      this.#evidence.facts.push({ kind: 'failed', ...request, error: error ?? 'other', message });
    }
  }

  /** Adds a loss of this process, and returns its index in `evidence.losses`. A node's or an API server's Lease gets no loss, and -1. */
  #addLoss(known: Pick<LockLoss, 'ending' | 'atMs'> & Partial<LockLoss>): number {
    if (this.#isSystemLease) return -1;
    const { id: process, pod, client, container } = this.#process;
    const origin = {
      pod,
      process,
      ...(client !== undefined && { client }),
      ...(container !== undefined && { container }),
    };
    return this.#evidence.losses.push(newLoss({ lock: this.#lock, ...origin, ...known })) - 1;
  }
}

function periodOf(streak: readonly DatedRemark[]): TimePeriod | null {
  const first = streak[0];
  const last = streak.at(-1);
  return first === undefined || last === undefined ? null : { fromMs: first.atMs, toMs: last.atMs };
}

function lengthMs(streak: readonly DatedRemark[]): number {
  return (streak.at(-1)?.atMs ?? 0) - (streak[0]?.atMs ?? 0);
}

function longestGapMs(streak: readonly DatedRemark[]): number {
  return streak.reduce((max, { atMs }, index) => Math.max(max, atMs - (streak[index - 1]?.atMs ?? atMs)), 0);
}
