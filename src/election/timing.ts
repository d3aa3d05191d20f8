/**
 * The timing of an election, and how long a renewal guarantees leadership.
 *
 * A leader counts its lease from when it *sent* a renewal. Other candidates count from when they saw it, which is later. So the leader is
 * safe if it stops within the lease duration, minus a margin, of sending, however late the answer arrives.
 */
import { LockwardenError } from '../runtime/errors.ts';

/** The three durations of client-go, in milliseconds. */
export interface Timing {
  /** How long others wait after the last renewal that they saw. Written in whole seconds, rounded down; at least 1 s. */
  readonly leaseDurationMs: number;
  /** For how long a leader goes on trying to renew before it gives up. */
  readonly renewDeadlineMs: number;
  /** The pause between attempts. A standby's pause is drawn from one to 2.2 times this, so that candidates spread. */
  readonly retryPeriodMs: number;
}

/** SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/config/v1alpha1/defaults.go */
export const defaultElectionTiming: Timing = {
  leaseDurationMs: 15_000,
  renewDeadlineMs: 10_000,
  retryPeriodMs: 2_000,
};

/** SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go (JitterFactor) */
export const jitterFactor = 1.2;
/** LIMIT: clock rates under NTP differ by 0.05 %, or by a few percent during a correction. A twentieth of the lease covers both. */
const marginRatio = 1 / 20;
/** LIMIT: as in client-go, the timeout is half the renew deadline, so that a hung request can be retried, but at least this. */
const requestTimeoutMinMs = 1_000;

/** The configuration of the state machine. */
export interface StateMachineConfig {
  readonly identity: string;
  /** The lease duration as it is written into the Lease. */
  readonly leaseDurationSeconds: number;
  readonly renewDeadlineMs: number;
  readonly retryPeriodMs: number;
  /** How long a single request may take. */
  readonly requestTimeoutMs: number;
  /** For how long leadership is certain from the sending of a renewal that succeeded. */
  readonly certainMs: number;
  /** Whether the lease is given back when leadership ends. */
  readonly releases: boolean;
}

export interface CandidateSettings {
  readonly identity: string;
  readonly releases: boolean;
}

/** Derives the configuration of the state machine. `timing` must have passed `checkTiming` and `checkWrittenDuration`. */
export function deriveStateMachineConfig(timing: Timing, candidacy: CandidateSettings): StateMachineConfig {
  const { leaseDurationMs, renewDeadlineMs, retryPeriodMs } = timing;
  const leaseDurationSeconds = Math.floor(leaseDurationMs / 1000);
  const lastsMs = leaseDurationSeconds * 1000 - marginOf(timing);
  return {
    ...candidacy,
    leaseDurationSeconds,
    renewDeadlineMs,
    retryPeriodMs,
    requestTimeoutMs: Math.max(requestTimeoutMinMs, renewDeadlineMs / 2),
    certainMs: Math.min(retryPeriodMs + renewDeadlineMs, lastsMs),
  };
}

/**
 * A one-sentence warning if `timing` is valid but risky, or null.
 *
 * This elector stops in time with any durations. client-go counts from the answer instead, so without this headroom one slow answer gives
 * it two leaders at once.
 */
export function riskyTimingWarning(timing: Timing): string | null {
  const { leaseDurationMs, renewDeadlineMs, retryPeriodMs } = timing;
  const neededMs = renewDeadlineMs + retryPeriodMs + marginOf(timing);
  const writtenMs = Math.floor(leaseDurationMs / 1000) * 1000;
  if (writtenMs >= neededMs) return null;
  return `a lease of ${writtenMs} ms leaves its leader less time to renew than the renew deadline and the retry period promise; make it at least ${Math.ceil(neededMs / 1000)} s`;
}

function marginOf({ leaseDurationMs }: Timing): number {
  return Math.ceil(leaseDurationMs * marginRatio);
}

/**
 * The same checks as client-go, in the same order.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function checkTiming({ leaseDurationMs, renewDeadlineMs, retryPeriodMs }: Timing): void {
  // Each check states the valid case, so that NaN fails it.
  requireValidUsage(
    leaseDurationMs > renewDeadlineMs,
    'the lease duration must be longer than the renew deadline',
  );
  requireValidUsage(
    renewDeadlineMs > retryPeriodMs * jitterFactor,
    `the renew deadline must be longer than ${jitterFactor} times the retry period`,
  );
  requireValidUsage(leaseDurationMs > 0, 'the lease duration must be positive');
  requireValidUsage(renewDeadlineMs > 0, 'the renew deadline must be positive');
  requireValidUsage(retryPeriodMs > 0, 'the retry period must be positive');
}

/**
 * Checks the duration as it is written into the Lease, in whole seconds. client-go does not check this.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function checkLeaseDurationSeconds({ leaseDurationMs, renewDeadlineMs }: Timing): void {
  const writtenMs = Math.floor(leaseDurationMs / 1000) * 1000;
  // SOURCE: leaseDurationSeconds must be positive, and is an int32:
  // https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/apis/coordination/validation/validation.go
  requireValidUsage(
    writtenMs >= 1000,
    'the lease duration must be at least a second: a Lease counts in seconds',
  );
  requireValidUsage(writtenMs < 2 ** 31 * 1000, 'the lease duration must fit into 31 bits of seconds');
  requireValidUsage(
    writtenMs > renewDeadlineMs,
    'the lease duration must be longer than the renew deadline in whole seconds, which is what a Lease counts in',
  );
}

/** @throws LockwardenError `UsageInvalid` unless `holds` */
export function requireValidUsage(holds: boolean, message: string): void {
  if (!holds) throw new LockwardenError('UsageInvalid', message);
}
