/** Tells a theft that a policy lets pass from a takeover that is early by design, and follows it until it is stored. Pure. */
import type { Decision, Violation } from '../../core/decision.ts';
import type { LockWrite } from '../../core/lock.ts';
import { matchesAnyName } from '../../core/names/known-programs.ts';
import type { ViolationReason } from '../../core/reasons.ts';
import { isIstioLock, unenforcedLockNames } from '../../policy/built-in.ts';

/** Each takes a live lock, or opens it to the next candidate. A deletion does not, because the lease outlives the object. */
const theftReasons: readonly ViolationReason[] = [
  'PrematureTakeover',
  'PrematureRecreation',
  'ForeignRelease',
  'StrippedTiming',
  'StrippedRecord',
  'EvidenceTampered',
];

/** The violation for which `Deny` would have rejected an allowed write as part of a theft. */
export function theftIn(
  { lock, dryRun, isOfCamel }: LockWrite,
  { outcome, violations }: Decision,
): Violation | null {
  if (outcome === 'Deny' || dryRun) return null;
  const found = violations.find(({ reason, isCapped }) => isCapped !== true && theftReasons.includes(reason));
  if (found === undefined) return null;
  return isOfCamel === true || isIstioLock(lock) || matchesAnyName(unenforcedLockNames, lock.name)
    ? null
    : found;
}

export interface Suspect {
  /** Identifies the allowed write among the stored ones. */
  readonly key: string;
  readonly holder: string;
  /** Until when that holder's lease is certainly live, on the monotonic clock. */
  readonly liveUntil: number;
  readonly isStored: boolean;
}

export interface StoredWrite {
  readonly key: string;
  readonly holder: string | null;
  readonly hasNewRenewTime: boolean;
  readonly at: number;
}

/** `open`: the suspect's write is stored, and nobody has taken the lock yet. `pending`: it may still be stored. */
export function fateOf(suspect: Suspect, write: StoredWrite): 'stolen' | 'open' | 'pending' | 'harmless' {
  const { holder } = write;
  const isTaken = holder !== null && holder !== suspect.holder;
  if (!suspect.isStored && write.key === suspect.key) return isTaken ? 'stolen' : 'open';
  if (write.at > suspect.liveUntil) return 'harmless';
  if (!suspect.isStored) return 'pending';
  if (isTaken) return 'stolen';
  return holder !== null && write.hasNewRenewTime ? 'harmless' : 'open';
}
