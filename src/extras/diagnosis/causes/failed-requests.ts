/** Picks the failed request, or the log line about the control plane, that best explains why a holder could not renew. Pure. */
import type { Circumstances } from './circumstances.ts';
import type { DiagnosisFactOfKind as Fact } from '../evidence/evidence.ts';
import { isDenial, type LockRequestErrorKind as ErrorKind } from '../evidence/failure.ts';
import { simultaneousMs, usualDeadlineMs } from '../evidence/timing.ts';
import type { LockLossCause } from '../../../symptoms/loss.ts';

type Failure = Fact<'failed'>;

const causeByError: Partial<Record<ErrorKind, LockLossCause>> = {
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

/** The errors that, taken alone, do not show why a request failed. */
const unclear: readonly ErrorKind[] = ['noAnswer', 'limiter', 'conflict', 'other'];

/** The cause that a failed request proves. Null if the error has several possible causes, as a timeout has. */
export function causeProvenBy({ error, isHolder }: Failure): LockLossCause | null {
  return error === 'noLock' && isHolder ? 'LockDeleted' : (causeByError[error] ?? null);
}

export function isUnanswered({ error }: Failure): boolean {
  return error === 'noAnswer';
}

/**
 * Picks the failed request that best explains the loss. For a holder, that is the first one with a clear error, because a restarting API
 * server briefly rejects later ones. For a candidate that never got the lock, it is one with the most frequent error.
 */
export function clearestFailure({
  failures,
  loss,
}: Pick<Circumstances, 'failures' | 'loss'>): Failure | null {
  const byError = Map.groupBy(failures, ({ error }) => error);
  const count = (error: ErrorKind) => byError.get(error)?.length ?? 0;
  // An API server also answers 401 when it cannot look up a valid token in time, so a single one among other errors is ignored.
  const isStray = (error: ErrorKind) => error === 'unauthorized' && count(error) === 1 && failures.length > 1;
  const clear = [...byError.keys()].filter((error) => !unclear.includes(error) && !isStray(error));
  if (loss.ending === 'blocked') clear.sort((a, b) => count(b) - count(a));
  // The client's rate limiter also fails a request whose deadline earlier failures have used up, so it must cause most of them.
  const isLimited = count('limiter') >= 2 && count('limiter') > failures.length / 2;
  const fallbacks: ErrorKind[] = isLimited ? ['limiter'] : ['noAnswer', 'other', 'conflict'];
  return [...clear, ...fallbacks].flatMap((error) => byError.get(error)?.[0] ?? [])[0] ?? null;
}

/** LIMIT: a process that exits over a failed request does so within its retry period. */
const reactionMs = 3_000;

/**
 * The failed request that cost the holder its lock. That is the clearest one, unless it was the only one and the holder ran on for long: a
 * later renewal must then have succeeded.
 */
export function fatalFailure(around: Circumstances): Failure | null {
  const { failures, loss, end } = around;
  const [first] = failures;
  if (!first) return null;
  const hasExitedSoon = end?.isKilled === false && end.atMs - first.atMs <= reactionMs;
  const giveUpWithinMs = first.error === 'unauthorized' ? reactionMs : usualDeadlineMs;
  const hasStopped = loss.gaveUpMs === null ? hasExitedSoon : loss.gaveUpMs - first.atMs <= giveUpWithinMs;
  return failures.length > 1 || hasStopped || loss.ending === 'blocked' ? clearestFailure(around) : null;
}

/** Whether the holder tried and failed to renew, but its own errors, such as timeouts, do not say why. */
function isUnexplained(around: Circumstances): boolean {
  const fatal = fatalFailure(around);
  return fatal ? unclear.includes(fatal.error) : around.loss.gaveUpMs !== null || around.failures.length > 0;
}

/** A later request for the lock that waited long enough to get the real error behind the holder's timeouts. */
export function errorBehindTimeouts(around: Circumstances): Failure | null {
  if (!isUnexplained(around)) return null;
  const own = new Set(around.failures);
  const namesCause = (failure: Failure) =>
    failure.error === 'unavailable' ||
    (failure.error === 'refused' && !around.served) ||
    (failure.error === 'admission' && !isDenial(failure));
  return around.aftermath.find((each) => !own.has(each) && namesCause(each)) ?? null;
}

/** A log line about etcd, the API server or a webhook that explains the loss. */
export function controlPlaneSign(around: Circumstances): Fact<'sign'> | null {
  const { signs, failures, served, loss, dueMs } = around;
  const find = (subject: Fact<'sign'>['about']) => signs.find(({ about }) => about === subject) ?? null;
  // Without the holder's log, a slow etcd is enough to explain renewals that stopped while the API server served nobody in time.
  if (!isUnexplained(around)) return !loss.isLogged && dueMs !== null && !served ? find('etcd') : null;
  // Admission never delays reads.
  const didOnlyWritesTimeOut =
    failures.length > 0 && failures.every((each) => isUnanswered(each) && !each.isRead);
  return find('etcd') ?? (served ? null : find('refused')) ?? (didOnlyWritesTimeOut ? find('webhook') : null);
}

/**
 * Matches the locks of the control plane's components. They use the network of the API server's node, so their timeouts point to the API
 * server.
 */
const controlPlaneLock =
  /\/kube-system\/(?:kube-scheduler|kube-controller-manager|cloud-controller-manager|k3s|rke2)/;

/** Whether the failed requests of other processes show that the API server was down, and not just out of the holder's reach. */
export function wasDownForOthers({ loss, failures, othersFailed }: Circumstances): boolean {
  const has = (...errors: ErrorKind[]) => othersFailed.some(({ error }) => errors.includes(error));
  if (has('refused', 'unavailable')) return true;
  if (has('forbidden', 'admission', 'throttled')) return false;
  const ownMs = [failures[0]?.atMs, failures.at(-1)?.atMs, loss.gaveUpMs].filter((each) => each != null);
  const fromMs = Math.min(...ownMs) - simultaneousMs;
  const toMs = Math.max(...ownMs) + simultaneousMs;
  const timeouts = othersFailed.filter(
    (each) => isUnanswered(each) && each.atMs >= fromMs && each.atMs <= toMs,
  );
  // A webhook can make writes time out, so a read must have timed out too.
  if (![...failures, ...timeouts].some(({ isRead }) => isRead)) return false;
  if (timeouts.some(({ lock }) => lock !== loss.lock && controlPlaneLock.test(lock))) return true;
  // It takes two other pods: all locks of one pod fail together with its network, and one other pod may share the holder's node.
  const others = timeouts.filter(({ pod }) => pod === null || pod !== loss.pod);
  return new Set(others.map(({ lock, pod, isHolder }) => pod ?? `${lock} ${isHolder}`)).size >= 2;
}
