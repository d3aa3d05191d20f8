/** The warnings of `preflight` and `locks` about misconfigured locks. Each function returns null if its warning does not apply. */
import { protectedLeaseMaxMs, type LockRecord } from '../../core/lock.ts';
import { formatSeconds } from '../../core/message.ts';
import { formatTimeSpan } from '../../core/time/span.ts';
import { stampResolutionMs } from '../../core/time/time.ts';
import { mayBeElection } from '../../history/election.ts';
import type { LockHistory } from './lock-history.ts';
import { hasElectionLease } from '../../core/holder/running-election.ts';

/** LIMIT: a smaller offset does no harm, and the clocks of the API servers may differ as much. */
const clockOffMs = 1_000;
/** LIMIT: the longest delay of a write, whatever the lease. The longest common renew deadline is OpenShift's 107 s. */
const writeDelayMaxMs = 120_000;

export function unreadableLockWarning({ last }: LockHistory): string | null {
  if (last?.state.reading.kind !== 'unreadable') return null;
  return `its record cannot be read (${last.state.reading.why}), so there is no promise to protect`;
}

export function untimedWarning(held: LockRecord | null): string | null {
  if (held === null || (held.renewTime !== null && held.leaseDurationMs !== null)) return null;
  if (held.leaseDurationMs !== null && held.acquireTime !== null)
    return 'it is held without a renew time, and its acquire time does not prove that the lease is live, so takeovers pass until it does: check the holder’s clock, or have it write a renew time';
  return `it is held without ${held.leaseDurationMs === null ? 'a duration' : 'a renew time'}, so it promises no time: takeovers of it pass, and no setting of lockwarden changes that`;
}

export function leaseTooShortWarning(held: LockRecord | null, toleranceMs: number): string | null {
  const leaseDurationMs = held?.leaseDurationMs ?? null;
  if (held?.renewTime == null || leaseDurationMs === null) return null;
  if (leaseDurationMs <= toleranceMs)
    return `its lease of ${formatSeconds(leaseDurationMs)} is no longer than the tolerance of ${formatSeconds(toleranceMs)}, so it is not protected: make it longer`;
  if (leaseDurationMs <= toleranceMs + stampResolutionMs)
    return `of its lease of ${formatSeconds(leaseDurationMs)} only ${formatSeconds(leaseDurationMs - toleranceMs)} is protected, and nothing by a replica that has just started: make it longer`;
  return null;
}

/**
 * LIMIT: a leader that cannot renew goes on working for at least this share of its lease. A lock does not show the renew deadline, so the
 * share is lower than the four fifths of client-go's defaults, and does not accuse a program that stops early.
 */
const workingShareMin = 2 / 3;

/** Warns of an election whose lease is not protected until its leader stops. */
export function leaseOpensEarlyWarning(held: LockRecord, toleranceMs: number): string | null {
  const leaseDurationMs = held.leaseDurationMs ?? Infinity;
  const protectedMs = Math.max(0, leaseDurationMs - toleranceMs - 2 * stampResolutionMs);
  if (!hasElectionLease(held) || protectedMs >= leaseDurationMs * workingShareMin) return null;
  return `its lease of ${formatSeconds(leaseDurationMs)} may be open to takeovers ${formatSeconds(protectedMs)} after a renewal, when a leader that cannot renew usually still works: make it ${formatSeconds(leaseDurationMs - protectedMs)} longer than the renew deadline and the retry period together`;
}

export function leaseTooLongWarning(held: LockRecord | null): string | null {
  const leaseMs = held?.leaseDurationMs ?? 0;
  if (leaseMs <= protectedLeaseMaxMs) return null;
  return `its lease lasts ${formatTimeSpan(leaseMs)}, and candidates wait that long for a holder that has died: make it shorter`;
}

export function lateRenewalWarning(
  { renewals: { longestMs, everyMs }, term }: LockHistory,
  leaseMs: number | null,
): string | null {
  if (longestMs === null || everyMs === null || leaseMs === null || longestMs < leaseMs) return null;
  if (term !== null && !mayBeElection(term)) return null;
  return everyMs >= leaseMs
    ? `its holder renews every ${formatSeconds(everyMs)}, later than its lease of ${formatSeconds(leaseMs)} expires: anybody may take it in between`
    : `once its holder did not renew for ${formatSeconds(longestMs)}, longer than its lease of ${formatSeconds(leaseMs)}: anybody might have taken it`;
}

/**
 * Warns of a holder whose clock differs from the API server's. `hint` is appended if the clock seems to be behind, but no observed renewal
 * confirms that.
 */
export function clockSkewWarning(history: LockHistory, hint = ''): string | null {
  const { min, max } = history.clockOffset() ?? { min: 0, max: 0 };
  if (min > clockOffMs)
    return `its holder’s clock is ${formatSeconds(min)} or more ahead of the API server’s`;
  if (max >= -clockOffMs || maySlowWritesExplain(-max, history)) return null;
  const behind = `its holder’s clock is ${formatSeconds(-max)} or more behind the API server’s`;
  const isWatched = history.offset.bounds() !== null;
  return isWatched ? behind : `${behind}, unless its holder has written something else since${hint}`;
}

/**
 * Whether a clock may only seem to be behind because its holder's writes were slow, as on an overloaded node or API server. A client gives
 * a write up at its renew deadline, which is less than its lease.
 */
function maySlowWritesExplain(behindMs: number, { offset, lastHeld }: LockHistory): boolean {
  const delayMaxMs = Math.min(lastHeld?.record.leaseDurationMs ?? Infinity, writeDelayMaxMs);
  return behindMs < delayMaxMs && offset.ceilingMs >= -clockOffMs;
}
