/** The cure for a lost election. It seldom depends on the cause: longer durations outlast a fault, and an early release lowers their price. Pure. */
import { formatDurationInSeconds } from '../../../core/message.ts';
import { mayDeletedPodHaveReleasedLock, type LockLossCircumstances } from '../circumstances.ts';
import type { LockLossCause } from '../evidence.ts';
import { isUnansweredRequest, mostInformativeFailedRequest } from '../failed-requests.ts';
import { isTransientFailure } from '../failure.ts';
import { wasContainerKilledBySignal } from '../pod-facts.ts';
import { stepToRaisePolicyLeaseLimit } from './bounds.ts';
import {
  describeAdvisedElectionDurations,
  electionDurationsToOutlastFault,
  estimateFaultDuration,
  longestFaultToOutlastMs,
  type LeaderElectionDurations,
  type FaultDurationEstimate,
} from './durations.ts';
import {
  slowerFailoverWarningStep,
  stepToApplyEarlyReleasePolicy,
  exitCodeNotProvingProcessEnd,
} from './early-release.ts';
import {
  disableElectionForOneReplicaHint,
  lowCpuLimitHint,
  livenessProbeFailsInOutageHint,
  probeKillsWaitingCandidateHint,
} from './pod-hints.ts';
import { electionLibraryWithoutDurations } from './programs.ts';
import { predictEarlyLockRelease, type EarlyLockReleasePrediction } from './prospect.ts';
import {
  nodeBoundLeaderWarning,
  currentRenewDeadlineMs,
  wereDurationsRaisedSinceLoss,
  whyCurrentDurationsSuffice,
  whyLongerLeaseRisksSplitBrain,
  whyProgramShouldKeepShortLease,
} from './restraint.ts';
import {
  stepForHardCodedDurations,
  stepToSetElectionDurations,
  stepNamingDurationSettings,
} from './setting-steps.ts';
import { joinApplicableSentences, buildRemedyStep, type RemedyStep } from './step.ts';
import { gatherRemedyInputs, type ClusterLookupsForRemedy, type RemedyInputs } from './subject.ts';

export type { ClusterLookupsForRemedy } from './subject.ts';

/** The key `remedy` of an incident in the JSON of `diagnose`. */
export interface LockLossRemedy {
  /** The advised durations of the election. Null if no longer ones are advised. */
  readonly durations: LeaderElectionDurations | null;
  /** The durations in words, with the fault that they outlast; or else what to do instead. */
  readonly summary: string | null;
  /** The steps, in the order in which to take them. */
  readonly steps: readonly RemedyStep[];
}

type Steps = readonly (RemedyStep | null)[];

/**
 * LIMIT: with an early release, the retry period decides how long a failover takes. Without one the lease decides, and client-go's default
 * of 2 s needs half as many writes.
 */
const [releasedRetryMs, usualRetryMs] = [1_000, 2_000];

export function remedyForLockLoss(
  cause: LockLossCause,
  around: LockLossCircumstances,
  site: ClusterLookupsForRemedy,
): LockLossRemedy | null {
  if (hasNoSuccessor(cause, around, site)) return null;
  const subject = gatherRemedyInputs(around, site);
  const fault = estimateFaultDuration(around, subject.past);
  const isEndless = around.loss.ending === 'blocked' && fault.ms > longestFaultToOutlastMs;
  if (!wasFault(cause, around) || isEndless) return remedyAfterEnd(cause, subject);
  const { durations, summary, steps } = planFor(cause, fault, subject);
  const hints = wereDurationsRaisedSinceLoss(subject) ? [] : [cpuStep(cause, subject), idleStep(subject)];
  return { durations, summary, steps: [...steps, ...hints].filter((each) => each !== null) };
}

/** Neither durations nor an early release help if the holder's workload was removed, or if no pod can take the lock. */
function hasNoSuccessor(
  cause: LockLossCause,
  around: LockLossCircumstances,
  site: ClusterLookupsForRemedy,
): boolean {
  const { loss, failures, isBlocked, mayBeUninstalled } = around;
  if (loss.next === null && site.isElectionOff?.(loss.lock) === true) return true;
  if (cause === 'PodDeleted') return mayBeUninstalled;
  return cause === 'Unknown' && failures.length === 0 && isBlocked;
}

function planFor(
  cause: LockLossCause,
  fault: FaultDurationEstimate,
  subject: RemedyInputs,
): Omit<LockLossRemedy, 'steps'> & { readonly steps: Steps } {
  const { program, present, live } = subject;
  const harmful = whyLongerLeaseRisksSplitBrain(cause, subject);
  if (harmful !== null) return { durations: null, summary: harmful, steps: [] };
  const prospect = predictEarlyLockRelease(subject);
  const outlasting = (kept: Partial<LeaderElectionDurations>): LeaderElectionDurations => {
    const wanted = electionDurationsToOutlastFault(
      fault,
      kept,
      prospect.kind === 'never' ? usualRetryMs : releasedRetryMs,
    );
    return program?.fit?.(wanted) ?? wanted;
  };
  const needed = outlasting({});
  const unsuited = whyProgramShouldKeepShortLease(subject, needed);
  if (unsuited !== null)
    return { durations: null, summary: unsuited, steps: [stepNamingDurationSettings(subject)] };
  const enough = whyCurrentDurationsSuffice(subject, fault, needed);
  if (enough !== null) return { durations: null, summary: enough, steps: remainingSteps(subject, prospect) };

  const durations = outlasting(present);
  const warning = nodeBoundLeaderWarning(subject, durations.leaseMs);
  const summary = joinApplicableSentences([
    warning,
    doubtAbout(cause, subject.around),
    describeAdvisedElectionDurations(fault, durations),
    `But a leader that has lost its lock, as after a freeze, can then work on for up to ${formatDurationInSeconds(durations.renewDeadlineMs)}.`,
    live?.isFenced === true && 'Its fence rejects only the writes that it covers.',
  ]);
  if (program !== null && Object.keys(program.settings).length === 0)
    return { durations, summary, steps: [stepForHardCodedDurations(program, subject)] };
  const bounds = stepToRaisePolicyLeaseLimit(subject, durations.leaseMs);
  // The policy comes before the settings, so that the long lease is never without it.
  const steps = [
    slowerFailoverWarningStep(subject, prospect, durations),
    stepToApplyEarlyReleasePolicy(subject, prospect, durations),
    subject.deployed && livenessProbeFailsInOutageHint(subject.deployed, program, durations),
    bounds,
    stepToSetElectionDurations(subject, durations, warning === null && bounds === null),
    ...podSteps(subject, durations),
  ];
  return { durations, summary, steps };
}

/** The steps that may still be missing if the durations are long enough already. */
function remainingSteps(subject: RemedyInputs, prospect: EarlyLockReleasePrediction): Steps {
  const { deployed, program, around } = subject;
  const durations = presentOf(subject);
  const isProbeSuspect = program?.probeAsksApiServer === true || around.probeKill !== null;
  return [
    stepToApplyEarlyReleasePolicy(subject, prospect, durations),
    deployed && isProbeSuspect ? livenessProbeFailsInOutageHint(deployed, program, durations) : null,
  ];
}

function presentOf(subject: RemedyInputs): LeaderElectionDurations {
  const { leaseMs, loss } = subject.around;
  const retryPeriodMs = loss.everyMs ?? usualRetryMs;
  return { leaseMs, renewDeadlineMs: currentRenewDeadlineMs(subject), retryPeriodMs, ...subject.present };
}

const faults: readonly LockLossCause[] = [
  'ControlPlaneUnavailable',
  'HolderStalled',
  'Throttled',
  'BlockedByAdmission',
  'Forbidden',
  'Unknown',
];

/** Whether renewals failed or were late, for a reason that may pass by itself. */
function wasFault(cause: LockLossCause, around: LockLossCircumstances): boolean {
  const { loss, end } = around;
  const failure = mostInformativeFailedRequest(around);
  if (!faults.includes(cause) || loss.ending === 'waiting' || loss.client === electionLibraryWithoutDurations)
    return false;
  // A part of a log may begin after its process took the lock. A candidate's write gets half the deadline too.
  if (loss.ending === 'blocked') {
    const mayHelp = loss.isCandidate !== true || failure?.isAfterRead === true;
    return mayHelp && failure !== null && isTransientFailure(failure) && failure.error !== 'unauthorized';
  }
  if (failure !== null) return cause === 'Unknown' || isTransientFailure(failure);
  if (cause !== 'Unknown') return true;
  if (loss.gaveUpMs !== null) return true;
  return end === null
    ? ['expired', 'paused'].includes(loss.ending)
    : !wasContainerKilledBySignal(end) && end.exitCode !== 0;
}

/** The condition under which longer durations help, if the evidence does not show that a leader tried to renew. */
function doubtAbout(cause: LockLossCause, around: LockLossCircumstances): string | null {
  const { loss, failures, end } = around;
  if (loss.ending === 'blocked')
    return failures.some(({ isAfterRead }) => isAfterRead)
      ? null
      : 'This helps only if the process was leading.';
  if (cause !== 'Unknown' || mostInformativeFailedRequest(around) !== null) return null;
  return failures.length === 0 && loss.gaveUpMs === null && end === null
    ? 'This helps only if the leader was alive, and not after a crash or a freeze.'
    : 'This helps only if the leader’s requests failed, and not after a freeze.';
}

function podSteps({ deployed, program, around }: RemedyInputs, durations: LeaderElectionDurations): Steps {
  if (deployed === null) return [];
  // A standby that runs shows that the probe does not depend on leading.
  const hasStandby = (deployed.workload?.object.status?.readyReplicas ?? 0) > 1;
  return [
    hasStandby
      ? null
      : probeKillsWaitingCandidateHint(deployed, durations.leaseMs, around.probeKill !== null),
    disableElectionForOneReplicaHint(deployed, program),
  ];
}

function cpuStep(cause: LockLossCause, { deployed, around }: RemedyInputs): RemedyStep | null {
  const maybeSlow =
    around.outage === null && (around.failures.every(isUnansweredRequest) || cause === 'Unknown');
  return deployed && maybeSlow ? lowCpuLimitHint(deployed) : null;
}

/**
 * The advice to restart a program that neither exits nor rejoins the election after its client has given up. The other programs log that
 * they exit.
 */
function idleStep({ around: { loss, end }, program }: RemedyInputs): RemedyStep | null {
  if (loss.gaveUpMs === null || loss.next !== null || end !== null || loss.client !== 'client-go')
    return null;
  if (loss.hasStoodAgain === true || program?.shrugsOffLoss === true) return null;
  return buildRemedyStep([
    'The log shows no new leader. If the process still runs without standing again, restart it; it must exit or stand again when it loses the lock.',
  ]);
}

const ends: readonly LockLossCause[] = ['Crashed', 'OutOfMemory', 'ProbeFailed', 'PodDeleted'];

/** The remedy if the leader's process has ended, or no candidate lives long enough. Only the wait for the next leader can be shortened. */
function remedyAfterEnd(cause: LockLossCause, subject: RemedyInputs): LockLossRemedy | null {
  const { around, deployed } = subject;
  const { loss, leaseMs, end } = around;
  const isVacant = loss.next === null && loss.vacantMs !== null;
  // A single restart does not show that a probe kills each new process.
  const wasProbed = end === null ? cause === 'ProbeFailed' : end.restarts > 1 && end.reason !== 'OOMKilled';
  const hasWaited =
    ends.includes(cause) && loss.releasedMs === null && !mayDeletedPodHaveReleasedLock(around);
  // No release helps a candidate whose requests fail.
  const release = hasWaited && !around.isBlocked ? releaseAfterEnd(cause, subject) : null;
  const steps = [
    deployed && wasProbed && isVacant ? probeKillsWaitingCandidateHint(deployed, leaseMs, true) : null,
    deployed && cause === 'ProbeFailed' ? lowCpuLimitHint(deployed) : null,
    release,
  ].filter((each) => each !== null);
  const summary =
    release &&
    'A policy with `deadHolder: {action: Release}` may shorten the wait for the next leader, up to three times in ten minutes.';
  return steps.length === 0 ? null : { durations: null, summary, steps };
}

/** The step that applies a policy for early releases. Null if it would not have freed the lock after this kind of crash or deletion. */
function releaseAfterEnd(cause: LockLossCause, subject: RemedyInputs): RemedyStep | null {
  const prospect = predictEarlyLockRelease(subject);
  const mayReturn = prospect.kind === 'released' && prospect.end === 'pod' && cause !== 'PodDeleted';
  if (mayReturn || subject.around.end?.exitCode === exitCodeNotProvingProcessEnd) return null;
  return stepToApplyEarlyReleasePolicy(subject, prospect, presentOf(subject));
}
