/** Picks the failed request, or the other line of a log, that tells why a holder could not renew. Pure. */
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

/** The cause that a failed request proves. Null for an error that can have several causes, such as a timeout. */
export function lossCauseProvenByFailedRequest({ error, isHolder }: Failure): LockLossCause | null {
  return error === 'noLock' && isHolder ? 'LockDeleted' : (causeByError[error] ?? null);
}

export function isUnansweredRequest({ error }: Failure): boolean {
  return error === 'noAnswer';
}

const unclear: readonly LockRequestErrorKind[] = ['noAnswer', 'limiter', 'conflict', 'other'];

/**
 * The failed request that best explains a loss. For a holder it is the first one with a clear error, because an API server that has just
 * started rejects requests for a moment. For a blocked candidate, it is the most frequent error.
 */
export function mostInformativeFailedRequest({
  failures,
  loss,
}: Pick<LockLossCircumstances, 'failures' | 'loss'>): Failure | null {
  const byError = Map.groupBy(failures, ({ error }) => error);
  const countOf = (error: LockRequestErrorKind): number => byError.get(error)?.length ?? 0;
  const kinds = [...byError.keys()].filter(
    // An API server rejects a single request when it cannot look up the token in time.
    (error) =>
      !unclear.includes(error) && (error !== 'unauthorized' || countOf(error) > 1 || failures.length === 1),
  );
  if (loss.ending === 'blocked') kinds.sort((a, b) => countOf(b) - countOf(a));
  // The client's rate limiter is blamed only if it causes most failures, because it also fails a request whose time other failures have
  // used up.
  const isLimited = countOf('limiter') >= 2 && countOf('limiter') > failures.length / 2;
  const rest: readonly LockRequestErrorKind[] = isLimited ? ['limiter'] : ['noAnswer', 'other', 'conflict'];
  return [...kinds, ...rest].flatMap((error) => byError.get(error)?.[0] ?? [])[0] ?? null;
}

/** LIMIT: a process that exits because of an error does so within its retry period. */
const reactionMs = 3_000;

/**
 * The failed request that explains a loss, unless it was a single one that the holder survived: a later success would have moved the renew
 * deadline.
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

/** Whether the holder tried to renew, and its own errors leave the cause open. */
function isUnexplained(around: LockLossCircumstances): boolean {
  const { loss, failures } = around;
  const telling = failedRequestThatCostLock(around);
  return (
    (loss.gaveUpMs !== null || failures.length > 0) && (telling === null || unclear.includes(telling.error))
  );
}

/** A later request for the same lock that waited long enough to get the real error. */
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
  // Without the holder's log, a slow etcd explains renewals that stopped while the API server served nobody in time.
  if (!isUnexplained(around))
    return !loss.isLogged && dueMs !== null && served === null ? find('etcd') : null;
  // A webhook delays only writes.
  const isOfWrites =
    failures.length > 0 && failures.every((each) => isUnansweredRequest(each) && !each.isRead);
  return find('etcd') ?? (served === null ? find('refused') : null) ?? (isOfWrites ? find('webhook') : null);
}

/**
 * The locks of the control plane. Their holders use the network of the node on which the API server runs, so their timeouts point to the
 * API server.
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
  // Timeouts of writes alone may come from a webhook.
  if (![...failures, ...silent].some(({ isRead }) => isRead)) return false;
  if (silent.some(({ lock }) => lock !== loss.lock && controlPlaneLock.test(lock))) return true;
  // The locks of one pod fail together if its own network does, and two pods may share a node.
  const others = silent.filter(({ pod }) => pod === null || pod !== loss.pod);
  return new Set(others.map(({ lock, pod, isHolder }) => pod ?? `${lock} ${isHolder}`)).size >= 2;
}
