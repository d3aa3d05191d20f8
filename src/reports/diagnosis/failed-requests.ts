/** Picks the failed request, or the log line about a control-plane fault, that best explains why a holder could not renew. Pure. */
import type { LockLossCircumstances } from './circumstances.ts';
import type { LockLossCause, DiagnosisFactOfKind } from './evidence.ts';
import type { LockRequestErrorKind } from './failure.ts';
import { wasContainerKilledBySignal } from './pod-facts.ts';
import { simultaneousFailuresWindowMs, usualDeadlineMs } from './timing.ts';

type Failure = DiagnosisFactOfKind<'failed'>;

const causeByError: Readonly<Partial<Record<LockRequestErrorKind, LockLossCause>>> = {
  forbidden: 'Forbidden',
  unauthorized: 'Forbidden',
  admission: 'BlockedByAdmission',
  throttled: 'Throttled',
  limiter: 'Throttled',
  unavailable: 'ControlPlaneUnavailable',
  certificate: 'BadCertificate',
  noNamespace: 'NamespaceMissing',
  noLock: 'LockMissing',
  brokenRecord: 'BrokenRecord',
  invalid: 'InvalidLock',
};

/** Returns the cause of a lost lock that a request's error proves; null if the error has several causes, as a timeout has. */
export function lossCauseProvenByFailedRequest({ error, isHolder }: Failure): LockLossCause | null {
  return error === 'noLock' && isHolder ? 'LockDeleted' : (causeByError[error] ?? null);
}

export function isUnansweredRequest({ error }: Failure): boolean {
  return error === 'noAnswer';
}

const unclear: readonly LockRequestErrorKind[] = ['noAnswer', 'limiter', 'conflict', 'other'];

/**
 * Returns the failed request that best explains a lost lock. For a holder, that is the first request with an unambiguous error, because
 * later errors may come from a restarting API server, which briefly rejects requests. For a candidate that never got the lock, it is a
 * request with the most frequent error.
 */
export function mostInformativeFailedRequest({
  failures,
  loss,
}: Pick<LockLossCircumstances, 'failures' | 'loss'>): Failure | null {
  const byError = Map.groupBy(failures, ({ error }) => error);
  const countOf = (error: LockRequestErrorKind): number => byError.get(error)?.length ?? 0;
  const kinds = [...byError.keys()].filter(
    // A single 401 among other errors is ignored: an API server also answers 401 when it cannot look up a valid token in time.
    (error) =>
      !unclear.includes(error) && (error !== 'unauthorized' || countOf(error) > 1 || failures.length === 1),
  );
  if (loss.ending === 'blocked') kinds.sort((a, b) => countOf(b) - countOf(a));
  // The client's rate limiter is blamed only if it causes most of the failures, because the limiter also fails a request whose deadline
  // earlier failures have used up.
  const isLimited = countOf('limiter') >= 2 && countOf('limiter') > failures.length / 2;
  const rest: readonly LockRequestErrorKind[] = isLimited ? ['limiter'] : ['noAnswer', 'other', 'conflict'];
  return [...kinds, ...rest].flatMap((error) => byError.get(error)?.[0] ?? [])[0] ?? null;
}

/**
 * LIMIT: a process's exit is blamed on a failed request only if it follows within this time, because a process that exits over a failed
 * request does so within its retry period.
 */
const reactionMs = 3_000;

/**
 * Returns the failed request that explains a lost lock. Null if only one request failed and the holder kept running long after it, because
 * a later renewal must then have succeeded.
 */
export function failedRequestThatCostLock(around: LockLossCircumstances): Failure | null {
  const { failures, loss, end } = around;
  const { atMs, error } = failures[0] ?? { atMs: 0, error: null };
  const deadlineMs = error === 'unauthorized' ? reactionMs : usualDeadlineMs;
  const hasStopped =
    loss.gaveUpMs === null
      ? end !== null && !wasContainerKilledBySignal(end) && end.atMs - atMs <= reactionMs
      : loss.gaveUpMs - atMs <= deadlineMs;
  return failures.length > 1 || hasStopped || loss.ending === 'blocked'
    ? mostInformativeFailedRequest(around)
    : null;
}

/** Whether the holder tried and failed to renew, but its own errors, such as timeouts, do not reveal the cause. */
function isUnexplained(around: LockLossCircumstances): boolean {
  const { loss, failures } = around;
  const telling = failedRequestThatCostLock(around);
  return (
    (loss.gaveUpMs !== null || failures.length > 0) && (telling === null || unclear.includes(telling.error))
  );
}

/** Returns a later request for the same lock that waited long enough to get the real error behind the holder's timeouts. */
export function laterRequestExplainingTimeout(around: LockLossCircumstances): Failure | null {
  const { aftermath, failures, served } = around;
  if (!isUnexplained(around)) return null;
  const own = new Set(failures);
  const tells = ({ error, message }: Failure): boolean =>
    error === 'unavailable' ||
    (error === 'refused' && served === null) ||
    (error === 'admission' && !message.includes('denied'));
  return aftermath.find((each) => !own.has(each) && tells(each)) ?? null;
}

export function logLineShowingControlPlaneFault(
  around: LockLossCircumstances,
): DiagnosisFactOfKind<'sign'> | null {
  const { signs, failures, served, loss, dueMs } = around;
  const find = (subject: DiagnosisFactOfKind<'sign'>['about']): DiagnosisFactOfKind<'sign'> | null =>
    signs.find(({ about }) => about === subject) ?? null;
  // If the holder's log was not read, a log line about a slow etcd is enough to explain renewals that stopped while the API server served
  // nobody in time.
  if (!isUnexplained(around))
    return !loss.isLogged && dueMs !== null && served === null ? find('etcd') : null;
  // A failing webhook explains the holder's timeouts only if all of them were writes, because admission never delays reads.
  const isOfWrites =
    failures.length > 0 && failures.every((each) => isUnansweredRequest(each) && !each.isRead);
  return find('etcd') ?? (served === null ? find('refused') : null) ?? (isOfWrites ? find('webhook') : null);
}

/**
 * Matches the locks of control-plane components. Those components use the network of the node on which the API server runs, so their
 * timeouts point to the API server rather than to the network.
 */
const controlPlaneLock =
  /\/kube-system\/(?:kube-scheduler|kube-controller-manager|cloud-controller-manager|k3s|rke2)/;

export function wasApiServerDownForOtherClients({
  loss,
  failures,
  othersFailed,
}: LockLossCircumstances): boolean {
  const has = (...errors: readonly LockRequestErrorKind[]): boolean =>
    othersFailed.some(({ error }) => errors.includes(error));
  if (has('refused', 'unavailable')) return true;
  if (has('forbidden', 'admission', 'throttled')) return false;
  const ownMs = [failures[0]?.atMs, failures.at(-1)?.atMs, loss.gaveUpMs].filter((each) => each != null);
  const [fromMs, toMs] = [
    Math.min(...ownMs) - simultaneousFailuresWindowMs,
    Math.max(...ownMs) + simultaneousFailuresWindowMs,
  ];
  const silent = othersFailed.filter(
    (each) => isUnansweredRequest(each) && each.atMs >= fromMs && each.atMs <= toMs,
  );
  // Timeouts show an API server outage only if a read timed out too, because a webhook can make writes time out.
  if (![...failures, ...silent].some(({ isRead }) => isRead)) return false;
  if (silent.some(({ lock }) => lock !== loss.lock && controlPlaneLock.test(lock))) return true;
  // Timeouts point to the API server only if at least two other pods had them. All locks of one pod fail together when its own network
  // fails, and one other pod may share the holder's node.
  const others = silent.filter(({ pod }) => pod === null || pod !== loss.pod);
  return new Set(others.map(({ lock, pod, isHolder }) => pod ?? `${lock} ${isHolder}`)).size >= 2;
}
