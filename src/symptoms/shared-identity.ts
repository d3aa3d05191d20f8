/** Detects a shared identity: several processes renew one lock under the same identity, so all of them lead. Pure. */
import { hasAllElectionFields, type LockRecord, type LockState } from '../core/lock.ts';
import { formatSeconds } from '../core/message.ts';
import { lockRecordOf } from '../core/time/stamps.ts';
import { printableName } from '../webhook/judge/lock-view.ts';
import { hasSubsecondPrecision } from './near-miss.ts';
import { RenewalSeriesDetector } from './renewal-series.ts';

/** The reason of the Event, and the annotation that has its evidence without the advice. */
export const sharedIdentityReason = 'SharedIdentity';
export const sharingAnnotation = 'lockwarden.dev/evidence';

/** LIMIT: such processes produce new evidence within a minute, even after a brief disturbance, and the Event is updated every 30 s. */
export const sharingAgeMaxMs = 60_000;

export const sharedIdentityRemedy =
  'Give each process its own identity, such as the pod’s name and a UUID. With hostNetwork, the host name is the node’s.';

/**
 * Whether a violation is that of a second pod under the holder's identity. Rule P5 allows one pod per identity. Its rejections are
 * intended, and an exception would bring back two leaders.
 */
export function isSecondPodViolation({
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
  /** Whether ServiceAccount tokens prove it. The timing of renewals gives only a suspicion. */
  readonly isProven: boolean;
}

export function provenSharing(holder: string, podA: string, podB: string): SharedIdentityEvidence {
  const names = [printableName(podA), printableName(podB)].sort().join(' and ');
  const message = `the pods ${names} take turns in renewing it as ${identityOf(holder)}, so both lead`;
  return { message, isProven: true };
}

/** Detects a shared identity from the timing of one lock's renewals, for when no token names the pods. Its memory does not grow. */
export class SharedIdentityDetector {
  #series: RenewalSeriesDetector | null = null;
  #lastAtMs = 0;

  /** Takes in a stored write, whose watch event arrived at `atMs`. Returns null unless the timing suggests several processes. */
  stored(before: LockState, after: LockState, atMs: number): SharedIdentityEvidence | null {
    const record = lockRecordIfRenewal(before, after);
    const from = lockRecordOf(before)?.renewTime?.at ?? null;
    const to = record?.renewTime?.at ?? null;
    if (record === null || from === null || to === null) {
      this.#series = null;
      return null;
    }
    if (from === to) return null;
    const series = (this.#series ??= new RenewalSeriesDetector()).add(to - from, atMs - this.#lastAtMs);
    this.#lastAtMs = atMs;
    // A renewTime in whole seconds makes the steady renewals of a single process look uneven.
    if (series === null || !hasSubsecondPrecision(to)) return null;
    // Every leader renews within its lease, so a longer period shows a single process that keeps restarting.
    if (series.periodMs >= (record.leaseDurationMs ?? 0)) return null;
    const last = this.#series.gapsMs.slice(-2 * series.count).map(formatSeconds);
    const claim = `${series.count} processes seem to renew it as ${identityOf(record.holder ?? '')}, so ${series.count === 2 ? 'both' : 'all'} lead`;
    const evidence = `each renews every ${formatSeconds(series.periodMs)}; last gaps: ${last.join(', ')}`;
    return { message: `${claim} (${evidence})`, isProven: false };
  }
}

/**
 * The new record, if the write continues the same term of an election; otherwise null. Pods that hold a lock one after another under one
 * identity, as Longhorn's do, increment leaseTransitions.
 */
export function lockRecordIfRenewal(before: LockState, after: LockState): LockRecord | null {
  const then = lockRecordOf(before);
  const now = lockRecordOf(after);
  const goesOn =
    before.uid === after.uid && then?.holder === now?.holder && then?.transitions === now?.transitions;
  return goesOn && hasAllElectionFields(now) ? now : null;
}

function identityOf(holder: string): string {
  return `\`${printableName(holder)}\``;
}
