/**
 * Reads evidence from lockwarden's log lines about violations and changes of holder. Every version logs these, even one that does not
 * diagnose losses.
 */
import { resolveHolderPod } from '../../../core/holder/holder-pod.ts';
import { accountOf, serviceAccountOf } from '../../../core/holder/identity.ts';
import { containsPodName, workloadOf } from '../../../core/holder/pod-names.ts';
import { printable } from '../../../text/print/text.ts';
import { isSecondPodViolation } from '../../../symptoms/shared-identity.ts';
import { namesCandidate } from '../../../history/election.ts';
import { leaseExpiryToleranceMs } from '../../../history/term.ts';
import { newLoss, type DiagnosisEvidence, type DiagnosisFactOfKind } from './evidence.ts';
import { protectiveReasons } from './failure.ts';
import { guessHolderPod } from './pod-facts.ts';
import { evidenceLengthMax, type LockLoss } from '../../../symptoms/loss.ts';
import { loggedLockName } from '../../../webhook/log/record.ts';

/** The fields that all log lines about a checked write have. docs/reference/logs.md describes them. */
interface LoggedWrite {
  readonly lockKind: string;
  readonly namespace: string;
  readonly name: string;
  readonly holder: string | null;
}

/** A log line about a write that broke a rule. */
export interface LoggedViolatingWrite extends LoggedWrite {
  readonly enforcement: string;
  readonly requester: string;
  readonly wouldBeHolder: string | null;
  /** The name of the sender's pod, from its ServiceAccount token. */
  readonly pod?: string | null;
  readonly rule?: string;
  readonly reason: string;
  readonly dryRun: boolean;
  readonly firstSeen: string;
  readonly lastSeen: string;
}

/** A log line about a change of holder. */
interface LoggedHolderChange extends LoggedWrite {
  readonly transition: string;
  readonly newHolder: string | null;
  readonly requester: string;
  readonly pod: string | null;
  readonly releaseReason: string | null;
  readonly evidence: string;
  readonly elapsedMinMs: number | null;
  readonly elapsedMaxMs: number | null;
  readonly leaseDurationMs: number | null;
}

/**
 * Turns a logged rejection into failed requests, dated at its first and last occurrence. Empty unless it may have kept a legitimate client
 * from renewing or taking the lock.
 */
export function failuresFromRejection(
  record: LoggedViolatingWrite,
): readonly DiagnosisFactOfKind<'failed'>[] {
  const { holder, wouldBeHolder, reason } = record;
  const message = printable(
    `admission webhook "lockwarden" denied the request: ${reason}`,
    evidenceLengthMax,
  );
  if (
    record.enforcement !== 'Deny' ||
    record.dryRun ||
    wouldBeHolder === null ||
    isStepOfTheft(record) ||
    isSecondPodViolation(record) ||
    protectiveReasons.includes(reason)
  )
    return [];
  return [...new Set([record.firstSeen, record.lastSeen])].map((time) => ({
    kind: 'failed',
    atMs: Date.parse(time),
    lock: loggedLockName(record),
    pod: null,
    error: 'admission',
    isHolder: holder === wouldBeHolder,
    process: null,
    isRead: false,
    isAfterRead: false,
    isAudited: false,
    message,
    reason: printable(reason, evidenceLengthMax),
  }));
}

/**
 * Whether a write that keeps the holder's identity came from somebody else. A thief that shortens the lease or removes its timestamps
 * leaves the identity in place, so its write looks like a renewal.
 */
function isStepOfTheft(record: LoggedViolatingWrite): boolean {
  const { holder, wouldBeHolder, reason, pod = null } = record;
  if (holder === null || holder !== wouldBeHolder) return false;
  if (reason === 'ForeignRelease') return true;
  return (
    pod !== null && resolveHolderPod(record, holder)?.certainty === 'likely' && !containsPodName(holder, pod)
  );
}

/**
 * Says how a write that lockwarden let through freed another client's lock: by a release (`stranger`) or a deletion (`deleter`). Null for
 * other writes.
 */
export function foreignReleaserOf({
  reason,
  enforcement,
  dryRun,
}: Pick<LoggedViolatingWrite, 'reason' | 'enforcement' | 'dryRun'>): 'stranger' | 'deleter' | null {
  if (enforcement === 'Deny' || dryRun) return null;
  if (reason === 'ForeignRelease') return 'stranger';
  return reason === 'LiveLockDeleted' ? 'deleter' : null;
}

/** Adds what a logged violation shows: failed requests if it was rejected, or a loss if it freed another client's lock. */
export function addViolationEvidence(
  { facts, losses }: DiagnosisEvidence,
  record: LoggedViolatingWrite,
): void {
  facts.push(...failuresFromRejection(record));
  const releaser = foreignReleaserOf(record);
  if (releaser === null) return;
  const atMs = Date.parse(record.firstSeen);
  const known = { lock: loggedLockName(record), holder: record.holder, atMs, releasedMs: atMs };
  losses.push(newLoss({ ...known, ending: 'freed', releaser, ...freedByOf(record) }));
}

/**
 * LIMIT: the last renewal is known if the logged bounds of the lease's age are this close. The managedFields timestamp and the API server's
 * time are each known only to a second.
 */
const exactMs = 2_500;

/**
 * Adds the acquisition or the loss that a logged change of holder shows. With `hasRaced`, several writes competed, and the winner is not
 * known.
 */
export function addChangeEvidence(
  evidence: DiagnosisEvidence,
  change: LoggedHolderChange,
  changedMs: number,
  hasRaced = false,
): void {
  const { holder, newHolder, elapsedMinMs: min, elapsedMaxMs: max, leaseDurationMs: leaseMs } = change;
  const lock = loggedLockName(change);
  const winner = hasRaced ? null : newHolder;
  if (change.transition === 'acquire' || change.transition === 'create-held') {
    const taken = { lock, atMs: changedMs, holder: winner, pod: null };
    evidence.acquisitions.push({ ...taken, isElection: false, isLogged: false, mayHaveFailed: true });
  }
  const isLastRenewal =
    min !== null && max !== null && max - min <= exactMs && change.evidence !== 'recorded';
  const ending = holder === null ? null : endingOf(change, isLastRenewal);
  if (ending === null) return;
  const atMs = isLastRenewal ? Math.max(0, changedMs - (min + max) / 2) : changedMs;
  const writer = ending === 'taken' && !hasRaced ? requesterPodName(change) : null;
  const end =
    newHolder === null
      ? {
          releasedMs: changedMs,
          releaser: releaserOf(change),
          releaserPod: change.pod,
          ...(ending === 'freed' && freedByOf(change)),
          ...releaseNoteOf(change),
        }
      : {
          isElection: change.pod === null || namesCandidate(newHolder, change.pod),
          next: { holder: winner, atMs: changedMs, ...(writer !== null && { writer }) },
        };
  evidence.losses.push(
    newLoss({ lock, ending, holder, leaseMs, atMs, isLastRenewal, ...end, ...ownPodOf(change) }),
  );
}

function freedByOf({ requester }: { readonly requester: string }): Partial<LockLoss> {
  return requester === '' ? {} : { freedBy: printable(requester, evidenceLengthMax) };
}

function releaseNoteOf({ requester, releaseReason }: LoggedHolderChange): Partial<LockLoss> {
  if (releaseReason === null) return {};
  return {
    releaseNote: printable(`${accountOf(requester)} freed it by hand: ${releaseReason}`, evidenceLengthMax),
  };
}

/** The requester's pod as `NAMESPACE/NAME`. The namespace is that of its ServiceAccount, and may not be the lock's. */
function requesterPodName({ pod, requester }: LoggedHolderChange): string | null {
  const account = serviceAccountOf({ username: requester });
  return account === null || pod === null ? null : `${account.namespace}/${pod}`;
}

/** The requester's pod, if the holder's identity names it. */
function ownPodOf(change: LoggedHolderChange): Partial<LockLoss> {
  const pod = requesterPodName(change);
  return pod !== null && containsPodName(change.holder ?? '', change.pod ?? '')
    ? { pod, isPodKnown: true }
    : {};
}

/**
 * Who other than the holder released the lock; null if nothing points to anybody else. Another pod of the holder's workload is a
 * `stranger`, even if the replica never saw the holder's pod write.
 */
function releaserOf(change: LoggedHolderChange): LockLoss['releaser'] {
  const { holder, pod, releaseReason, requester } = change;
  if (releaseReason !== null || requester.endsWith(':lockwarden')) return 'lockwarden';
  const named = resolveHolderPod(change, holder ?? '');
  if (pod === null || named?.certainty !== 'likely' || containsPodName(holder ?? '', pod)) return null;
  return workloadOf(pod)?.name === workloadOf(named.name)?.name ? 'stranger' : null;
}

/** How a logged change ended the holder's term; null if it is not taken as the end of one. */
function endingOf(change: LoggedHolderChange, isLastRenewal: boolean): LockLoss['ending'] | null {
  const { holder, pod, elapsedMaxMs, leaseDurationMs } = change;
  switch (change.transition) {
    case 'release':
      return releaserOf(change) === null ? 'released' : 'freed';
    case 'delete':
      return guessHolderPod(loggedLockName(change), holder ?? '') === `${change.namespace}/${pod ?? ''}`
        ? 'released'
        : null;
    case 'takeover':
      if (change.evidence === 'recorded') return 'replaced';
      if ((elapsedMaxMs ?? Infinity) < (leaseDurationMs ?? 0) - leaseExpiryToleranceMs) return 'taken';
      return isLastRenewal ? 'expired' : 'replaced';
    default:
      return null;
  }
}
