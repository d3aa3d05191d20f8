/**
 * Finds out which pod holds a lock, and as which user it writes. The admission request of a takeover shows both; for other holders, the pod
 * is read in the background. A found pod is shared with the other replicas, and the user is kept to check whether policies would reject the
 * holder.
 */
import { observedClockBehindMs } from '../../core/holder/clock.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { isKubeError } from '../../kube-client/errors.ts';
import { podUserOf, withNamedUser, type HolderUser } from '../../kube-client/holder-requester.ts';
import { Loop, retryAfterOf } from '../../runtime/loop.ts';
import { podProcessesOf, readPodByName } from '../../kube-client/pod-reports.ts';
import { TokenBucket } from '../../runtime/token-bucket.ts';
import type { Decision } from '../../core/decision.ts';
import { expiryOf } from '../../core/time/expiry.ts';
import { matchPodToHolder } from '../../core/holder/found-pod.ts';
import { identityLengthMax, guessPodNames, resolveHolderPod } from '../../core/holder/holder-pod.ts';
import { describeLock, type RecordWithRequester, type LockRef, type LockWrite } from '../../core/lock.ts';
import { holderTermOf } from '../../core/holder/process.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../core/memory/stored.ts';
import { messageOf } from '../../runtime/errors.ts';
import { isNodeLease } from '../../policy/built-in.ts';
import { setInLruMap } from '../../general/lru.ts';
import type { CommonDependencyKeys, PickDependencies } from '../replica/context.ts';

/** The cached user of a lock's holder. */
interface Known {
  readonly holder: string;
  /** The user as which the holder writes. Null if its pod was not found. */
  readonly requester: HolderUser | null;
  /** The holder's pod when the user was cached. Empty if it was not known. */
  readonly podUid: string;
}

/** LIMIT: each entry takes about 500 bytes. */
const knownMax = 10_000;
/** LIMIT: beyond this many locks, a holder's user is looked up only when a policy or a fence needs it. */
const inAdvanceMax = 1_000;
/** LIMIT: 100 locks a second. A cluster with 300 elections takes three seconds, and one with 100,000 a quarter of an hour. */
const batchMax = 10;
/** The pause after each batch, which gives that rate. */
const pauseMs = 100;
/** LIMIT: a pass over this many queued locks blocks admission requests for only a few milliseconds. */
const scanMax = 500;
/** LIMIT: if another replica has admitted the takeover, it has shared the pod's name by then, and no search is needed. */
const settleMs = 1_000;
const transitionsToNewHolder: readonly Decision['transition'][] = ['create-held', 'acquire', 'takeover'];

type Options = PickDependencies<CommonDependencyKeys | 'memories' | 'ownNamespace' | 'sync'>;

/** Why a lock is looked up: it has a new holder, or a policy or a fence needs the holder's user. */
type LookupCause = 'newHolder' | 'userNeeded';

interface HoldingOptions {
  /** Also looks up the user of the pod that the identity names. It differs from the writer if an operator writes the lock for that pod. */
  readonly withNamedPodUser?: boolean;
  readonly isWanted?: (holding: RecordWithRequester) => boolean;
}

function lacksNamedPodUser({ requester }: Known): boolean {
  return requester !== null && requester.named === undefined;
}

/** Looks up the pods and users of holders in the background, at a limited rate. */
export class HolderPodResolver extends Loop {
  readonly #options: Options;
  readonly #known = new Map<string, Known>();
  /** The locks to look up, the earliest due first. */
  readonly #queue = new Map<string, { lock: LockRef; dueAt: number; cause: LookupCause }>();
  /** Locks that are looked up only after their next renewal, usually because the lease has expired. */
  readonly #dormant = new Set<string>();
  /** LIMIT: no decision depends on a holder's user, so lookups need not keep up with changes of holder. */
  readonly #userLookups = new TokenBucket({ burst: inAdvanceMax, perSecond: 5 });
  /** LIMIT: lookups resume soon after a missing permission is granted. The loop's own back-off would reset whenever no lookup is due. */
  readonly #backoff = new Backoff({ capMs: 5_000 });
  #hasWarned = false;

  constructor(options: Options) {
    const { memories, sleep } = options;
    super({
      check: (signal) => this.#check(signal),
      onError: (error) => this.#failed(error),
      retryAfterMs: (error) => this.#backoff.nextMs(retryAfterOf(error)),
      retryMs: pauseMs,
      sleep,
    });
    this.#options = options;
    memories.onShown((lock, before, after) => this.#shown(lock, before, after));
    void options.sync.done.then(() => this.wake());
  }

  /** Remembers the requester of an allowed write that gives a lock a new holder. */
  decided({ lock, after, requester, dryRun }: LockWrite, { outcome, transition }: Decision): void {
    if (outcome === 'Deny' || dryRun || !transitionsToNewHolder.includes(transition)) return;
    const holder = lockRecordOf(after)?.holder ?? null;
    if (holder !== null) this.#remember(lock, { holder, requester, podUid: requester.pod?.uid ?? '' });
  }

  /**
   * A lock's record and its holder's user, or null if it has no holder. An unknown user is looked up in the background, for a later call.
   * A holder that `isWanted` turns down gives null too, and costs no lookup.
   */
  holdingOf(
    lock: LockRef,
    { withNamedPodUser = false, isWanted }: HoldingOptions = {},
  ): RecordWithRequester | null {
    const { stored } = this.#options.memories.memoryOf(lock);
    const record = lockRecordOf(stored?.state ?? null);
    if (stored === null || record?.holder == null) return null;
    const known = this.#knownOf(lock, record.holder);
    const holding = {
      record,
      requester: known?.requester ?? null,
      clockBehindMs: observedClockBehindMs(stored),
    };
    if (isWanted?.(holding) === false) return null;
    const isMissing = known === null || (withNamedPodUser && lacksNamedPodUser(known));
    if (isMissing && !this.#queue.has(describeLock(lock))) this.#enqueue(lock, 'userNeeded');
    return holding;
  }

  #shown(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    const isSameTerm = after?.term === before?.term;
    if (isSameTerm && this.#dormant.size === 0) return;
    const key = describeLock(lock);
    const wasDormant = this.#dormant.delete(key);
    if (!wasDormant && isSameTerm) return;
    this.#queue.delete(key);
    if (after === null) this.#known.delete(key);
    const isOfWorkload = !isNodeLease(lock) && lock.namespace !== this.#options.ownNamespace;
    if (after?.holder != null && isOfWorkload) this.#enqueue(lock, 'newHolder');
  }

  #knownOf(lock: LockRef, holder: string): Known | null {
    const known = this.#known.get(describeLock(lock));
    const pod = this.#options.memories.holderPod(lock);
    return known?.holder === holder && (pod === null || pod.uid === known.podUid) ? known : null;
  }

  #remember(lock: LockRef, known: Known): void {
    if (known.holder.length <= identityLengthMax)
      setInLruMap(this.#known, describeLock(lock), known, knownMax);
  }

  #enqueue(lock: LockRef, cause: LookupCause): void {
    const dueAt = this.#options.clock.monotonicMs() + settleMs;
    this.#queue.set(describeLock(lock), { lock, dueAt, cause });
    if (this.#queue.size === 1) this.wake();
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { sync, clock } = this.#options;
    if (!sync.isDone) return Infinity;
    const lookups: Promise<void>[] = [];
    const atOnce = this.#backoff.attempts === 0 ? batchMax : 1;
    const queuedBefore = this.#queue.size;
    for (const [key, { lock, dueAt, cause }] of this.#queue) {
      const isPassFull = lookups.length === atOnce || queuedBefore - this.#queue.size === scanMax;
      if (dueAt > clock.monotonicMs() || isPassFull) break;
      this.#queue.delete(key);
      const lookup = this.#lookUp(lock, cause, signal);
      if (lookup !== null) lookups.push(lookup);
    }
    const failure = (await Promise.allSettled(lookups)).find((each) => each.status === 'rejected');
    if (failure !== undefined) throw failure.reason;
    if (lookups.length > 0) this.#backoff.reset();
    // A plain sleep, so that waking the loop cannot exceed the rate limit.
    if (lookups.length > 0) await this.#options.sleep(pauseMs, signal);
    const [next] = this.#queue.values();
    return next === undefined ? Infinity : Math.max(1, next.dueAt - clock.monotonicMs());
  }

  /** Starts the lookup of a holder's pod or user. Null if no request is needed, or the rate limit allows none. */
  #lookUp(lock: LockRef, cause: LookupCause, signal: AbortSignal): Promise<void> | null {
    const { client, memories, clock } = this.#options;
    const at = clock.monotonicMs();
    const holder = memories.memoryOf(lock).stored?.holder ?? null;
    if (holder === null || holder.length > identityLengthMax) return null;
    const pod = resolveHolderPod(lock, holder, memories.holderPod(lock));
    if (pod === null) return null;
    const withUnknownPod = cause === 'newHolder' ? memories.storedIfPodUnknown(lock) : null;
    if (withUnknownPod !== null) {
      const { verdict } = expiryOf(withUnknownPod.state, null, memories.serverTimeAt(at), 0);
      if (verdict !== 'expired') return this.#search(lock, withUnknownPod, signal);
      // The search waits for the next renewal, because most clusters have many abandoned locks.
      this.#dormant.add(describeLock(lock));
    }
    const isNeeded = cause === 'userNeeded';
    const isWantedInAdvance = this.#known.size < inAdvanceMax && (pod.uid !== '' || withUnknownPod !== null);
    const isWanted = isNeeded || isWantedInAdvance;
    const known = this.#knownOf(lock, holder);
    const isMissing = known === null || (isNeeded && lacksNamedPodUser(known));
    if (!isWanted || !isMissing) return null;
    if (!this.#userLookups.take(at)) return null;
    if (known?.requester)
      return withNamedUser(client, known.requester, { ...lock, identity: holder }, signal).then((requester) =>
        this.#remember(lock, { ...known, requester }),
      );
    return readPodByName(client, pod, signal).then((object) =>
      this.#remember(lock, { holder, requester: podUserOf(object, pod), podUid: pod.uid }),
    );
  }

  /**
   * Searches for the holder's pod, by reading each pod whose name the identity may contain.
   * @throws KubeError, after queueing the lock again
   */
  async #search(lock: LockRef, stored: ObservedStoredLock, signal: AbortSignal): Promise<void> {
    const { client, memories } = this.#options;
    const holderTerm = holderTermOf(stored.state);
    if (holderTerm === null) return;
    const { namespace } = lock;
    const { holder } = holderTerm;
    for (const name of guessPodNames(holder)) {
      const object = await readPodByName(client, { namespace, name }, signal).catch((error: unknown) => {
        this.#enqueue(lock, 'newHolder');
        throw error;
      });
      const report = podProcessesOf(object);
      if (report === null) continue;
      const match = matchPodToHolder(report, holderTerm);
      const pod = { namespace, name, uid: report.uid };
      if (match === 'yes') memories.found(lock, stored, pod);
      if (match === 'not yet') this.#dormant.add(describeLock(lock));
      if (this.#knownOf(lock, holder) === null)
        this.#remember(lock, { holder, requester: podUserOf(object, pod), podUid: pod.uid });
      if (match !== 'no') return;
    }
  }

  #failed(error: unknown): void {
    const { logger } = this.#options;
    const fields = { reason: messageOf(error) };
    // Other components already report an unreachable API server.
    if (this.#hasWarned || !isKubeError(error, 'forbidden')) logger.debug(fields, 'holder not looked up');
    else logger.warn(fields, 'pods cannot be read, so leaders that were there first are not fully protected');
    this.#hasWarned ||= isKubeError(error, 'forbidden');
  }
}
