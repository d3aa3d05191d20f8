/**
 * The promise as it really is, and the two properties that the search checks against it. Nothing here reads a replica's memory, so a bug in
 * lockwarden cannot excuse itself. Each exception is one that docs/limits.md names.
 */
import { fieldsOf, type LockObject } from './object.ts';
import { identityOf, isCandidate, type Pod, type Program, type Write } from './writes.ts';

/** The last promise that an honest pod has stored, until it lets go of it or its process ends. */
interface HonestPromise {
  readonly pod: Pod;
  readonly untilMs: number;
}

export interface Truth {
  readonly promise: HonestPromise | null;
  /** Until then the name belongs to `holder`. A stranger's renewals count here. */
  readonly claim: { readonly holder: string; readonly untilMs: number } | null;
  /** The documented exception that the steps so far have used, if any. */
  readonly exception: Exception | null;
  /** Somebody has tried to end the claim who is not its holder. */
  readonly isDisturbed: boolean;
  /** A stranger has released the lock or cut it short, because a lookup was slow. */
  readonly wasEmptied: boolean;
  /** A stranger has deleted the lock. */
  readonly wasDeleted?: boolean;
  /** A write has passed without an answer about the pod behind a bare UUID. */
  readonly wasUnanswered?: boolean;
  /** The holder has deleted the lock, and it is gone. */
  readonly isUnlocked?: boolean;
  /** The holder has deleted the lock, and only a finalizer keeps it. */
  readonly hasLetGo: boolean;
  /** The claim was made on a lock whose deletion had begun. Each replica sees that for itself, and none tells of it. */
  readonly isAfterDeletion: boolean;
  /** The renew time of the last holder does not agree with its stamp. */
  readonly isStampOff: boolean;
}

/**
 * - `late fact`: a replica has waited in vain for a fact or for its watch, or one of them has been late for seconds.
 * - `outdated fact`: a stranger has ended a promise, and a replica rejects because it has yet to hear that the holder has let go since.
 * - `restart`: a replica has restarted or lost its watch during a theft. It had not told of a step, or finds a lock that looks released.
 * - `slow lookup`: the proof of the holder's end did not come in time. Or, without an answer about the pod behind a bare UUID, a stranger
 *   has passed twice, has taken the lock under that UUID, or has shortened the lease and then edited or deleted the lock.
 * - `lost fact`: the holder has deleted its lock, and the replica that checked that has restarted or lost its watch before it told the other.
 * - `outage`: no replica answers, and the Lease does not show that its holder leads, or has died.
 * - `stamps alone`: a replica has not seen the last renewal, and the renew time does not agree with its stamp.
 * - `appointed`: the stranger has stored the leader's identity itself, when the lock was free.
 * - `not yet renewed`: no token ties the holder to one pod, and a person frees its lock before the first renewal.
 * - `like a mutex`: a person deletes the lock of a holder whose pod is not known, and whose identity is not `HOST_UUID`.
 */
export type Exception =
  | 'late fact'
  | 'outdated fact'
  | 'restart'
  | 'slow lookup'
  | 'lost fact'
  | 'outage'
  | 'stamps alone'
  | 'appointed'
  | 'not yet renewed'
  | 'like a mutex';

export const noTruth: Truth = {
  promise: null,
  claim: null,
  exception: null,
  isDisturbed: false,
  wasEmptied: false,
  hasLetGo: false,
  isStampOff: false,
  isAfterDeletion: false,
};

/** LIMIT: the last second of a lease is open to everybody, and stamps have whole seconds. */
const impreciseMs = 1_000;

interface Time {
  readonly nowMs: number;
  readonly toleranceMs: number;
}

/** Whether `object` gives the name to somebody else while an honest promise is certainly live. */
export function isTheft(truth: Truth, object: LockObject | null, program: Program, time: Time): boolean {
  const { promise } = truth;
  if (promise === null || !isLive(truth, time)) return false;
  const { holder } = fieldsOf(object);
  return object?.record === 'garbled' || (holder !== null && holder !== identityOf(promise.pod, program));
}

/** Whether an honest pod has every right to its write: no other identity has a claim that may be live. */
export function isRightful({ claim }: Truth, pod: Pod, program: Program, nowMs: number): boolean {
  return claim === null || claim.holder === identityOf(pod, program) || nowMs >= claim.untilMs;
}

export function letsGo({ actor, request }: Write): boolean {
  if (!isCandidate(actor)) return false;
  return request.verb === 'delete' || fieldsOf(request.content).holder === null;
}

/** The truth after `write` has turned the object `old` into `object`. */
export function afterWrite(
  before: Truth,
  write: Write,
  [old, object]: readonly [LockObject | null, LockObject | null],
  program: Program,
  time: Time,
): Truth {
  const then = fieldsOf(old);
  const now = fieldsOf(object);
  // With a kubeconfig, the holder's own deletion looks like a person's. Its successor may have to wait, but only for the rest of the lease.
  if (letsGo(write) && object === null && program.hasKubeconfig) return { ...noTruth, claim: before.claim };
  // A deletion that waits for a finalizer leaves the record, and so the claim, as it is.
  if (letsGo(write))
    return now.holder === null
      ? {
          ...noTruth,
          wasEmptied: before.wasEmptied,
          ...(before.wasDeleted === true && { wasDeleted: true }),
          ...(object === null && { isUnlocked: true }),
        }
      : { ...before, hasLetGo: true };
  if (object === null || now.holder === null) {
    const isGivenUp = before.hasLetGo && object === null;
    return isGivenUp
      ? noTruth
      : { ...before, isDisturbed: true, ...(object === null && { wasDeleted: true }) };
  }
  const isStampOff =
    Math.abs(
      (now.renewed ?? 0) - (object.byHand?.owns.includes('renewed') ? object.byHand.at : object.stampedAt),
    ) > impreciseMs;
  const isCut = (now.durationS ?? 0) < (then.durationS ?? 0) || object.terminating;
  const truth = { ...before, isStampOff, isDisturbed: before.isDisturbed || isCut };
  if (now.holder === then.holder && now.renewed === then.renewed && now.durationS === then.durationS)
    return truth;
  const untilMs = time.nowMs + (now.durationS ?? 0) * 1_000;
  const claim = { holder: now.holder, untilMs };
  const renewed = {
    hasLetGo: false,
    ...(before.isUnlocked === true && { isUnlocked: false }),
    isAfterDeletion: object.terminating,
  };
  const { actor } = write;
  if (isCandidate(actor)) {
    // A new term owes nothing to earlier steps.
    const term = now.holder === then.holder ? truth : { ...truth, exception: null };
    return { ...term, promise: { pod: actor, untilMs }, claim, ...renewed };
  }
  if (now.holder === then.holder) {
    const longest = Math.max(untilMs, truth.claim?.untilMs ?? 0);
    return { ...truth, claim: { ...claim, untilMs: longest }, ...renewed };
  }
  const isAppointed = now.holder === identityOf('leader', program) && !isLive(truth, time);
  return { ...truth, claim, exception: isAppointed ? 'appointed' : truth.exception, ...renewed };
}

function isLive({ promise }: Truth, { nowMs, toleranceMs }: Time): boolean {
  return promise !== null && nowMs <= promise.untilMs - toleranceMs - impreciseMs;
}
