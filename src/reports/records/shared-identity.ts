/** A shared identity: several processes renew one election under the same name, so all of them lead. Replicas and commands share this. Pure. */
import { hasAllElectionFields, type LockRecord, type LockState } from '../../core/lock.ts';
import { formatDurationInSeconds } from '../../core/message.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { printableTruncatedName } from '../../enforcement/judge/lock-view.ts';
import { hasSubsecondPrecision } from './near-miss.ts';
import { InterleavedRenewalDetector } from './renewal-series.ts';

/** The reason of the Event that replicas keep on the lock, and the annotation that has its evidence without the advice. */
export const sharedIdentityEventReason = 'SharedIdentity';
export const sharedIdentityEvidenceAnnotation = 'lockwarden.dev/evidence';

/** LIMIT: processes that share an identity show it anew within a minute, even after a hiccup. Their Event is updated every 30 s. */
export const sharedIdentityEvidenceMaxAgeMs = 60_000;

export const sharedIdentityRemedy =
  'Give each process its own identity, such as the pod’s name and a UUID. With hostNetwork, the host name is the node’s.';

/** Whether a violation is the rejection of a second pod (P5). A policy asks for that, and an exception would bring two leaders back. */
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
  /** Whether the tokens of pods prove the shared identity. The timing of renewals alone proves nothing. */
  readonly isProven: boolean;
}

/** The evidence that two pods take turns in renewing a lock under one identity. */
export function evidenceOfPodsRenewingInTurn(
  holder: string,
  podA: string,
  podB: string,
): SharedIdentityEvidence {
  const names = [printableTruncatedName(podA), printableTruncatedName(podB)].sort().join(' and ');
  const message = `the pods ${names} take turns in renewing it as ${identityOf(holder)}, so both lead`;
  return { message, isProven: true };
}

/** Suspects a shared identity from the rhythm of one lock, where no token names the pods. Its size does not grow with the number of renewals. */
export class SharedIdentityDetector {
  #series: InterleavedRenewalDetector | null = null;
  #lastAtMs = 0;

  /** Takes a stored write, which arrived at `atMs`. */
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
    // Whole seconds make a steady rhythm look uneven.
    if (series === null || !hasSubsecondPrecision(to)) return null;
    // Each leader renews within its lease. A longer period is that of a process that restarts again and again.
    if (series.periodMs >= (record.leaseDurationMs ?? 0)) return null;
    const last = this.#series.gapsMs.slice(-2 * series.count).map(formatDurationInSeconds);
    const claim = `${series.count} processes seem to renew it as ${identityOf(record.holder ?? '')}, so ${series.count === 2 ? 'both' : 'all'} lead`;
    const evidence = `each renews every ${formatDurationInSeconds(series.periodMs)}; last gaps: ${last.join(', ')}`;
    return { message: `${claim} (${evidence})`, isProven: false };
  }
}

/**
 * The new record, if the write continues the term of an election. Pods that hold a lock one after another under the same name, as those of
 * Longhorn do, count a transition each time.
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
