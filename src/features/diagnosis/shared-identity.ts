/**
 * Detects a shared identity: several processes renew one lock under the same holder identity, so all of them act as the leader. Both the
 * replicas and the CLI use this file. Pure.
 */
import { hasAllElectionFields, type LockRecord, type LockState } from '../../core/lock.ts';
import { formatDurationInSeconds } from '../../core/message.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { printableTruncatedName } from '../../webhook/judge/lock-view.ts';
import { hasSubsecondPrecision } from './near-miss.ts';
import { InterleavedRenewalDetector } from './renewal-series.ts';

/** The reason of the Event about a shared holder identity, and the annotation that has its evidence without the advice. */
export const sharedIdentityEventReason = 'SharedIdentity';
export const sharedIdentityEvidenceAnnotation = 'lockwarden.dev/evidence';

/**
 * LIMIT: a report that processes share a holder identity counts as current for a minute. Such processes produce new evidence within a
 * minute, even after a brief disturbance, and the Event about them is updated every 30 s.
 */
export const sharedIdentityEvidenceMaxAgeMs = 60_000;

export const sharedIdentityRemedy =
  'Give each process its own identity, such as the pod’s name and a UUID. With hostNetwork, the host name is the node’s.';

/**
 * Whether a violation is by a second pod that uses the holder's identity, under a policy that allows one pod per identity (rule P5). Such a
 * rejection is intended, and an exception for it would bring back two leaders.
 */
export function isSecondPodWithIdentityViolation({
  rule,
  reason,
}: {
  readonly rule?: string;
  readonly reason: string;
}): boolean {
  return rule === 'P5' && reason === 'DuplicateIdentity';
}

export interface SharedIdentityEvidence {
  readonly message: string;
  /** Whether ServiceAccount tokens prove that two pods share the identity. The timing of renewals gives only a suspicion. */
  readonly isProven: boolean;
}

export function evidenceThatTwoPodsShareIdentity(
  holder: string,
  podA: string,
  podB: string,
): SharedIdentityEvidence {
  const names = [printableTruncatedName(podA), printableTruncatedName(podB)].sort().join(' and ');
  const message = `the pods ${names} take turns in renewing it as ${identityOf(holder)}, so both lead`;
  return { message, isProven: true };
}

/**
 * Suspects from the timing of one lock's renewals that several processes share the holder identity, for cases in which no token names the
 * pods. The detector's memory does not grow with the number of renewals.
 */
export class SharedIdentityDetector {
  #series: InterleavedRenewalDetector | null = null;
  #lastAtMs = 0;

  /**
   * Examines a stored write to the lock, whose watch event arrived at `atMs`. Returns the evidence if the timing of renewals suggests that
   * several processes share the identity; otherwise null.
   */
  stored(before: LockState, after: LockState, atMs: number): SharedIdentityEvidence | null {
    const record = lockRecordIfRenewal(before, after);
    const [from, to] = [lockRecordOf(before)?.renewTime?.at ?? null, record?.renewTime?.at ?? null];
    if (record === null || from === null || to === null) {
      this.#series = null;
      return null;
    }
    if (from === to) return null;
    const series = (this.#series ??= new InterleavedRenewalDetector()).add(to - from, atMs - this.#lastAtMs);
    this.#lastAtMs = atMs;
    // A renewTime in whole seconds makes the steady renewals of a single process look uneven, so its pattern is ignored.
    if (series === null || !hasSubsecondPrecision(to)) return null;
    // Every leader renews within its lease. So a pattern of renewals whose period is longer shows no second process, but a single process
    // that restarts again and again.
    if (series.periodMs >= (record.leaseDurationMs ?? 0)) return null;
    const last = this.#series.gapsMs.slice(-2 * series.count).map(formatDurationInSeconds);
    const claim = `${series.count} processes seem to renew it as ${identityOf(record.holder ?? '')}, so ${series.count === 2 ? 'both' : 'all'} lead`;
    const evidence = `each renews every ${formatDurationInSeconds(series.periodMs)}; last gaps: ${last.join(', ')}`;
    return { message: `${claim} (${evidence})`, isProven: false };
  }
}

/**
 * Returns the new lock record if the write continues the same holder's term in a leader election; otherwise null. A change of
 * leaseTransitions starts a new term, because pods that hold a lock one after another under the same identity, as Longhorn's do, increment
 * that counter.
 */
export function lockRecordIfRenewal(before: LockState, after: LockState): LockRecord | null {
  const [then, now] = [lockRecordOf(before), lockRecordOf(after)];
  const goesOn =
    before.uid === after.uid && then?.holder === now?.holder && then?.transitions === now?.transitions;
  return goesOn && hasAllElectionFields(now) ? now : null;
}

function identityOf(holder: string): string {
  return `\`${printableTruncatedName(holder)}\``;
}
