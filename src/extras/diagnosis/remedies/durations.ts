/** Computes the durations with which a leader would have kept its lock through a fault, such as an API server outage. Pure. */
import { formatSeconds } from '../../../core/message.ts';
import type { Circumstances } from '../causes/circumstances.ts';
import { isTransientFailure } from '../evidence/failure.ts';
import { formatDiagnosisDuration } from '../causes/sentences.ts';
import { isUndated } from '../evidence/timing.ts';
import { inlineStep } from '../../../text/print/advice.ts';

export interface ElectionDurations {
  readonly leaseMs: number;
  readonly renewDeadlineMs: number;
  readonly retryPeriodMs: number;
}

/** How long a leader could not renew. Unless it `isMeasured`, `ms` is only a lower bound. */
export interface FaultDuration {
  readonly ms: number;
  readonly isMeasured: boolean;
}

/**
 * The length assumed for a fault that was not measured: the disruption that OpenShift's conventions expect.
 * SOURCE: https://github.com/openshift/enhancements/blob/master/CONVENTIONS.md#handling-kube-apiserver-disruption
 */
const assumedFaultMs = 60_000;
/** LIMIT: with a lease that outlasts a longer fault, the failover from a frozen leader or a lost node would take over 4.5 minutes. */
export const outlastedFaultMaxMs = 120_000;
/** LIMIT: a program with this deadline is never advised a longer one, because it outlasts the assumed fault. */
export const sufficientRenewDeadlineMs = 1.5 * assumedFaultMs;

export function estimateFaultDuration(
  around: Circumstances,
  past: Partial<ElectionDurations>,
): FaultDuration {
  const { outage, loss, aftermath } = around;
  if (outage !== null) return { ms: outage.toMs - outage.fromMs, isMeasured: true };
  // A leader gives up only after failing for its renew deadline, so the fault lasted at least that long.
  const deadlineMs = past.renewDeadlineMs ?? (2 / 3) * (past.leaseMs ?? 0);
  const times = [
    loss.isLastRenewal ? loss.atMs : null,
    loss.failing?.fromMs,
    loss.failing?.toMs,
    loss.gaveUpMs,
    aftermath.findLast(isTransientFailure)?.atMs,
  ].filter((ms): ms is number => ms != null && !isUndated(ms));
  return { ms: Math.max(deadlineMs, Math.max(...times) - Math.min(...times)), isMeasured: false };
}

/** The length of fault to prepare for: the assumed one if this fault was too long to outlast, and at least that if it was not measured. */
function outlastedMs({ ms, isMeasured }: FaultDuration): number {
  if (ms > outlastedFaultMaxMs) return assumedFaultMs;
  return isMeasured ? ms : Math.max(ms, assumedFaultMs);
}

/**
 * Computes durations that outlast the fault. The renew deadline is 1.5 times the fault, because the client abandons a hanging request only
 * after half the deadline. The lease is 1.5 times the deadline, because a leader that gives up may wait another half deadline for its
 * release. A longer present lease or a shorter retry period is kept.
 */
export function durationsToOutlast(
  fault: FaultDuration,
  present: Partial<ElectionDurations>,
  retryPeriodMs: number,
): ElectionDurations {
  const roundUp = (ms: number): number => Math.ceil(ms / 5_000) * 5_000;
  const neededMs = roundUp(1.5 * outlastedMs(fault));
  return {
    leaseMs: Math.max(roundUp(1.5 * neededMs), present.leaseMs ?? 0),
    renewDeadlineMs: neededMs,
    retryPeriodMs: Math.min(retryPeriodMs, present.retryPeriodMs ?? Infinity),
  };
}

/** A warning for Events and log lines, which show the advised durations without the steps and caveats. */
export const slowFailoverWarning = (): string =>
  `These durations also slow a failover down, which harms some programs, so run ${inlineStep`lockwarden diagnose LOCK`} before you set them.`;

export function describeAdvisedDurations(fault: FaultDuration, durations: ElectionDurations): string {
  const { leaseMs, renewDeadlineMs, retryPeriodMs } = durations;
  const these = `renew deadline of ${formatSeconds(renewDeadlineMs)}, with a lease of ${formatSeconds(leaseMs)} and a retry period of ${formatSeconds(retryPeriodMs)},`;
  const lasted = fault.isMeasured
    ? `The API server was away for ${formatDiagnosisDuration(fault.ms)}`
    : `The fault lasted at least ${formatDiagnosisDuration(fault.ms)}`;
  const usual = `${formatSeconds(assumedFaultMs)}, the disruption that OpenShift’s conventions expect`;
  if (fault.ms > outlastedFaultMaxMs)
    return `${lasted}, and no useful lease outlasts that. A ${these} outlasts ${usual}.`;
  if (!fault.isMeasured)
    return fault.ms > assumedFaultMs
      ? `${lasted}; a ${these} outlasts that.`
      : `The length of the fault is not known, so assume ${usual}. A ${these} outlasts that.`;
  return `${lasted}; a ${these} would have kept this leader.`;
}
