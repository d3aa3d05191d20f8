/**
 * Validates the durations of an election, and computes for how long a renewal guarantees leadership.
 *
 * A leader counts its lease from when it *sent* a renewal. Other candidates count from when they saw the renewal, which is later. The
 * leader is therefore safe if it stops working within the lease duration, minus a margin, after sending, however late the response arrives.
 */
import { LockwardenError } from '../runtime/errors.ts';

/** client-go's LeaseDuration, RenewDeadline and RetryPeriod, in milliseconds. */
export interface ElectionTiming {
  /**
   * How long other candidates wait, after the last renewal that they saw, before they take over. The Lease stores this duration rounded
   * down to whole seconds, so it must be at least 1 s.
   */
  readonly leaseDurationMs: number;
  /** How long a leader keeps retrying a failing renewal before it gives up leadership. */
  readonly renewDeadlineMs: number;
  /**
   * The pause between attempts to acquire or renew the Lease. A candidate that is not leading waits a random 1 to 2.2 times this period, so
   * that candidates do not retry in step.
   */
  readonly retryPeriodMs: number;
}

/**
 * The durations of Kubernetes' own components.
 * SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/config/v1alpha1/defaults.go
 */
export const defaultElectionTiming: ElectionTiming = {
  leaseDurationMs: 15_000,
  renewDeadlineMs: 10_000,
  retryPeriodMs: 2_000,
};

/**
 * A waiting candidate adds a random jitter of up to this factor times the retry period, as in client-go.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/leaderelection/leaderelection.go (JitterFactor)
 */
export const jitterFactor = 1.2;
/**
 * LIMIT: a leader stops at least this fraction of the lease duration before its lease expires, because other candidates' clocks may run
 * faster. Under NTP, clock rates differ by 0.05 %, or by a few percent during a correction.
 */
const marginRatio = 1 / 20;
/** LIMIT: the shortest timeout. As in client-go, it is otherwise half the renew deadline, so that a hung request can be retried. */
const requestTimeoutMinMs = 1_000;

/** The fixed settings of one candidate's state machine. */
export interface StateMachineConfig {
  readonly identity: string;
  readonly leaseDurationSeconds: number;
  readonly renewDeadlineMs: number;
  readonly retryPeriodMs: number;
  readonly requestTimeoutMs: number;
  /** For how long a renewal guarantees leadership, counted from when it was sent. */
  readonly certainMs: number;
  /** Whether the Lease is released when leadership ends, instead of being left to expire. */
  readonly releases: boolean;
}

type CandidateSettings = Pick<StateMachineConfig, 'identity' | 'releases'>;

/**
 * Derives the state machine's settings from the election's durations. `timing` must have passed `checkTiming` and
 * `checkLeaseDurationSeconds`.
 */
export function machineConfigOf(timing: ElectionTiming, candidacy: CandidateSettings): StateMachineConfig {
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
 * Returns a warning if the lease is too short, and null if it covers the renew deadline, the retry period and a margin.
 *
 * This elector stops in time with any durations. client-go counts its lease from the response to a renewal, so with a shorter lease one
 * slow response can give it two leaders at once.
 */
export function riskyTimingWarning(timing: ElectionTiming): string | null {
  const { leaseDurationMs, renewDeadlineMs, retryPeriodMs } = timing;
  const neededMs = renewDeadlineMs + retryPeriodMs + marginOf(timing);
  const writtenMs = Math.floor(leaseDurationMs / 1000) * 1000;
  if (writtenMs >= neededMs) return null;
  return `a lease of ${writtenMs} ms leaves its leader less time to renew than the renew deadline and the retry period promise; make it at least ${Math.ceil(neededMs / 1000)} s`;
}

function marginOf({ leaseDurationMs }: ElectionTiming): number {
  return Math.ceil(leaseDurationMs * marginRatio);
}

/**
 * Checks that the durations fit together. These are the same checks as client-go's, in the same order.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function checkTiming({ leaseDurationMs, renewDeadlineMs, retryPeriodMs }: ElectionTiming): void {
  // Each condition states the valid case, so that a duration of NaN is rejected too.
  requireValidArgument(
    leaseDurationMs > renewDeadlineMs,
    'the lease duration must be longer than the renew deadline',
  );
  requireValidArgument(
    renewDeadlineMs > retryPeriodMs * jitterFactor,
    `the renew deadline must be longer than ${jitterFactor} times the retry period`,
  );
  requireValidArgument(leaseDurationMs > 0, 'the lease duration must be positive');
  requireValidArgument(renewDeadlineMs > 0, 'the renew deadline must be positive');
  requireValidArgument(retryPeriodMs > 0, 'the retry period must be positive');
}

/**
 * Checks the duration in whole seconds, as the Lease stores it. client-go has no such check.
 *
 * @throws LockwardenError `UsageInvalid`
 */
export function checkLeaseDurationSeconds({ leaseDurationMs, renewDeadlineMs }: ElectionTiming): void {
  const writtenMs = Math.floor(leaseDurationMs / 1000) * 1000;
  // SOURCE: the API server requires `leaseDurationSeconds` to be a positive int32,
  // https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/apis/coordination/validation/validation.go
  requireValidArgument(
    writtenMs >= 1000,
    'the lease duration must be at least a second: a Lease counts in seconds',
  );
  requireValidArgument(writtenMs < 2 ** 31 * 1000, 'the lease duration must fit into 31 bits of seconds');
  requireValidArgument(
    writtenMs > renewDeadlineMs,
    'the lease duration must be longer than the renew deadline in whole seconds, which is what a Lease counts in',
  );
}

export function requireValidArgument(holds: boolean, message: string): void {
  if (!holds) throw new LockwardenError('UsageInvalid', message);
}
