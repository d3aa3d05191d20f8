/** Tells a theft that a policy lets pass from a takeover that is early by design, and follows it until it is stored. Pure. */
import type { Decision, Violation } from '../../core/decision.ts';
import type { LockRecord, LockRef, LockWrite } from '../../core/lock.ts';
import { matchesAnyName } from '../../core/names/known-programs.ts';
import { compatibleProfile, reasonsWith } from '../../core/reasons.ts';
import { isIstioLock, unenforcedLockNames } from '../../policy/built-in.ts';

export const theftMessage = 'lock stolen';

/**
 * The violations that are part of a theft: each takes a live lock, or opens it to the next candidate. A deletion does not, because the
 * lease outlives the object. Nor does a write that only gets a warning by default.
 */
export const theftReasons = reasonsWith('stopsTheft').filter(
  (reason) => compatibleProfile[reason] === 'Deny',
);

/** The violation for which `Deny` would have rejected an allowed write as part of a theft. */
export function theftIn(
  { lock, dryRun, isOfCamel }: LockWrite,
  { outcome, violations }: Decision,
): Violation | null {
  if (outcome === 'Deny' || dryRun) return null;
  const found = violations.find(({ reason, isCapped }) => isCapped !== true && theftReasons.includes(reason));
  if (found === undefined) return null;
  return isOfCamel === true || isEarlyByName(lock) ? null : found;
}

/** Whether a lock's name shows that its program takes over early by design. */
export function isEarlyByName(lock: LockRef): boolean {
  return isIstioLock(lock) || matchesAnyName(unenforcedLockNames, lock.name);
}

/** An allowed write that takes a live lock, or opens it to the next candidate. It is followed until its fate is known. */
export interface Suspect {
  /** Identifies the allowed write among the stored ones. */
  readonly key: string;
  readonly holder: string;
  /** Until when that holder's lease is certainly live, on the monotonic clock. */
  readonly liveUntil: number;
  readonly isStored: boolean;
}

/** A write that the watch has shown. `at` is its arrival, on the monotonic clock. */
export interface StoredWrite {
  readonly key: string;
  readonly holder: string | null;
  readonly hasNewRenewTime: boolean;
  readonly at: number;
}

/**
 * What has become of a suspect. `open`: the suspect's write is stored, and nobody has taken the lock yet. `pending`: it may still be
 * stored.
 */
export type Fate = 'stolen' | 'open' | 'pending' | 'harmless';

/** Decides what a stored write means for a suspect. */
export function fateOf(suspect: Suspect, write: StoredWrite): Fate {
  const { holder } = write;
  const isTaken = holder !== null && holder !== suspect.holder;
  if (!suspect.isStored && write.key === suspect.key) return isTaken ? 'stolen' : 'open';
  if (write.at > suspect.liveUntil) return 'harmless';
  if (!suspect.isStored) return 'pending';
  if (isTaken) return 'stolen';
  return holder !== null && write.hasNewRenewTime ? 'harmless' : 'open';
}

/** The fields of a lock's record that are compared with a listed lock, to tell whether a write was stored. */
export type Claim = Pick<LockRecord, 'holder' | 'transitions'> &
  Record<'acquiredMs' | 'renewedMs', number | null>;

/**
 * Decides what a listed lock means for a suspect. A list hides the writes since the last event, so the suspect's own write is judged by its
 * traces.
 * @param takenAt when the listed holder got the lock, at the latest
 */
export function fateInList(suspect: Suspect, written: Claim, listed: Claim, takenAt: number): Fate {
  const isOther = ({ holder }: Claim): boolean => holder !== null && holder !== suspect.holder;
  if (isOther(written)) {
    const isSameTerm = listed.holder === written.holder && listed.acquiredMs === written.acquiredMs;
    // The thief may have lost or released the lock since. A rival that won the race has the same count.
    const endedTerms = (listed.transitions ?? 0) + Number(listed.holder === null);
    return isSameTerm || endedTerms > (written.transitions ?? Infinity) ? 'stolen' : 'harmless';
  }
  if (takenAt > suspect.liveUntil) return 'harmless';
  if (isOther(listed)) return 'stolen';
  return listed.holder === null || listed.renewedMs === written.renewedMs ? 'open' : 'harmless';
}
