/**
 * The evidence from which lockwarden diagnoses why a leader lost its lock: the losses and facts of `symptoms/loss.ts`, and the acquisitions.
 * Logs, audit logs, the cluster and the replicas all produce it, so one classification serves them all.
 */
import { passesToReplica } from '../../../core/holder/holder-pod.ts';
import type { Lockout } from '../../../features/lockouts/lockout.ts';
import { printable } from '../../../text/print/text.ts';
import { isUndated, roundingMs } from './timing.ts';
import type { HolderPodFinder } from '../../../core/locks/durationless-holders.ts';
import { evidenceLengthMax, type LockLoss, type DiagnosisFact } from '../../../symptoms/loss.ts';

/** Whether the holder's own pod wrote another pod of its workload into the live lock. */
export function wasHandedOnByHolder({ ending, releaser, holder, next }: LockLoss): boolean {
  const [namespace = '', name = ''] = next?.writer?.split('/') ?? [];
  if (ending !== 'taken' || releaser !== null) return false;
  return passesToReplica({ namespace, name, uid: '' }, holder ?? '', next?.holder ?? '');
}

/** Builds a loss from the fields that are known. Truncates the identities, because any tenant can make them arbitrarily long. */
export function newLoss(known: Pick<LockLoss, 'lock' | 'ending' | 'atMs'> & Partial<LockLoss>): LockLoss {
  const { holder = null, next = null } = known;
  return {
    pod: null,
    process: null,
    isLastRenewal: false,
    heldMs: null,
    leaseMs: null,
    everyMs: null,
    isElection: false,
    isClockOff: false,
    releasedMs: null,
    releaserPod: null,
    releaser: null,
    gaveUpMs: null,
    failing: null,
    isLogged: false,
    vacantMs: null,
    ...known,
    holder: truncatedIdentity(holder),
    next: next && { ...next, holder: truncatedIdentity(next.holder) },
  };
}

/**
 * Whether the holder gave up only after another had taken the lock. A running leader gives up before its lease expires, so such a holder
 * was frozen, or its lock was stolen.
 */
export function gaveUpAfterTakeover({ gaveUpMs, next }: LockLoss): boolean {
  return gaveUpMs !== null && !isUndated(gaveUpMs) && gaveUpMs > (next?.atMs ?? Infinity) + roundingMs;
}

export function truncatedIdentity(holder: string | null): string | null {
  return holder && printable(holder, evidenceLengthMax);
}

export type DiagnosisFactOfKind<Kind extends DiagnosisFact['kind']> = Extract<DiagnosisFact, { kind: Kind }>;

/** Whether the fact is about a candidate's attempt to get or keep a lock. */
export function isCandidateFact(fact: DiagnosisFact): fact is DiagnosisFactOfKind<'failed' | 'stands'> {
  return fact.kind === 'failed' || fact.kind === 'stands';
}

export interface LockAcquisition {
  readonly lock: string;
  readonly atMs: number;
  readonly holder: string | null;
  readonly pod: string | null;
  readonly process?: string | null;
  /** Until when the new holder is known to have kept the lock. */
  readonly untilMs?: number;
  /** Whether it is known to be part of an election, as when an election library reported it. */
  readonly isElection: boolean;
  /** Whether it comes from the new holder's own log. */
  readonly isLogged: boolean;
  /** Whether it is only known that the webhook allowed the write, and not that it was stored. */
  readonly mayHaveFailed?: boolean;
}

/** A lockout, in which lockwarden rejects candidates while nobody leads, as one replica or one candidate's log reports it. */
export interface ObservedLockout extends Pick<Lockout, 'lock' | 'reason' | 'isReleasable' | 'refusedAtMs'> {
  readonly sinceMs: number;
  /** The last renewal before the lockout, if it is known. */
  readonly renewedAtMs?: number | undefined;
  /** The rejected user or pod; null if the log does not name it. */
  readonly candidate: string | null;
  /** When the lockout ended; null if it lasted until the end of the log or report. */
  readonly endedAtMs: number | null;
}

/** Everything that a diagnosis has collected. The lists are unsorted, and may have duplicates. */
export interface DiagnosisEvidence {
  readonly losses: LockLoss[];
  readonly facts: DiagnosisFact[];
  readonly acquisitions: LockAcquisition[];
  lockouts?: ObservedLockout[];
  /** Looks up the pods of holders. Absent unless the evidence was read from a cluster. */
  findPod?: HolderPodFinder;
}

export function emptyEvidence(): DiagnosisEvidence {
  return { losses: [], facts: [], acquisitions: [] };
}
