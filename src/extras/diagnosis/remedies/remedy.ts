/**
 * Builds the remedy: the advice on how to keep a leader from losing its lock again. It seldom depends on the cause: longer durations
 * outlast a fault, and an early release of a dead holder's lock keeps failover fast despite them. Pure.
 */
import { slowRenewalsAdvice } from '../evidence/slow-renewals.ts';
import { formatSeconds } from '../../../core/message.ts';
import { mayHaveReleased, type Circumstances } from '../causes/circumstances.ts';
import { isUnanswered, clearestFailure } from '../causes/failed-requests.ts';
import { isTransientFailure } from '../evidence/failure.ts';
import { wasKilledBySignal } from '../evidence/pod-facts.ts';
import { leaseLimitStep } from './bounds.ts';
import {
  describeAdvisedDurations,
  durationsToOutlast,
  estimateFaultDuration,
  outlastedFaultMaxMs,
  type ElectionDurations,
  type FaultDuration,
} from './durations.ts';
import { slowFailoverStep, earlyReleaseStep, unprovenExitCode } from './early-release.ts';
import { lowCpuLimitHint, outageProbeHint, waitingProbeHint } from './pod-hints.ts';
import { libraryWithoutDurations } from './programs.ts';
import { predictRelease, type ReleasePrediction } from './release-prediction.ts';
import {
  nodeBoundLeaderWarning,
  currentRenewDeadlineMs,
  wereDurationsRaised,
  whyDurationsSuffice,
  splitBrainWarning,
  whyKeepShortLease,
} from './restraint.ts';
import { hardCodedStep, setDurationsStep, whereToSetStep } from './setting-steps.ts';
import { joinSentences, buildRemedyStep, type RemedyStep } from './step.ts';
import { gatherRemedyInputs, type RemedyLookups, type RemedyInputs } from './inputs.ts';
import type { LockLossCause } from '../../../symptoms/loss.ts';

export type { RemedyLookups } from './inputs.ts';

/** The key `remedy` of an incident in the JSON output of `diagnose`. */
export interface LockLossRemedy {
  /** The advised durations; null if longer ones are not advised. */
  readonly durations: ElectionDurations | null;
  /** The durations and the fault that they outlast, in words; or else what to do instead. */
  readonly summary: string | null;
  /** To be taken in order. They are worded when they are read, because a text shows those of few incidents. */
  readonly steps: readonly RemedyStep[];
}

type Steps = readonly (RemedyStep | null)[];

/** LIMIT: with an early release, the retry period decides how long a failover takes. */
const releasedRetryMs = 1_000;
/** LIMIT: without an early release the lease decides, and client-go's default of 2 s needs half as many writes. */
const usualRetryMs = 2_000;

/** Builds the remedy for one incident; null if neither longer durations nor anything else here would help. */
export function remedyFor(
  cause: LockLossCause,
  around: Circumstances,
  lookups: RemedyLookups,
): LockLossRemedy | null {
  if (hasNoSuccessor(cause, around, lookups)) return null;
  const inputs = gatherRemedyInputs(around, lookups);
  const fault = estimateFaultDuration(around, inputs.past);
  const isEndless = around.loss.ending === 'blocked' && fault.ms > outlastedFaultMaxMs;
  if (!wasPassingFault(cause, around) || isEndless) return remedyAfterEnd(cause, inputs);
  const { durations, summary, steps } = planFor(cause, fault, inputs);
  return {
    durations,
    summary,
    get steps() {
      const hints = wereDurationsRaised(inputs) ? [] : [cpuStep(cause, inputs), restartIdleStep(inputs)];
      return [...steps(), ...hints].filter((each) => each !== null);
    },
  };
}

/** Whether no pod is going to take the lock. Neither longer durations nor an early release would then help. */
function hasNoSuccessor(cause: LockLossCause, around: Circumstances, lookups: RemedyLookups): boolean {
  const { loss, failures, isBlocked, mayBeUninstalled } = around;
  if (loss.next === null && lookups.isElectionOff?.(loss.lock) === true) return true;
  if (cause === 'PodDeleted') return mayBeUninstalled;
  return cause === 'Unknown' && failures.length === 0 && isBlocked;
}

/** Decides whether to advise longer durations after a fault, and lists the steps. */
function planFor(
  cause: LockLossCause,
  fault: FaultDuration,
  inputs: RemedyInputs,
): Omit<LockLossRemedy, 'steps'> & { readonly steps: () => Steps } {
  const { program, present } = inputs;
  const harmful = slowRenewalsAdvice(inputs.around.loss) ?? splitBrainWarning(cause, inputs);
  if (harmful !== null) return { durations: null, summary: harmful, steps: () => [] };
  const prediction = predictRelease(inputs);
  const outlasting = (kept: Partial<ElectionDurations>): ElectionDurations => {
    const wanted = durationsToOutlast(
      fault,
      kept,
      prediction.kind === 'never' ? usualRetryMs : releasedRetryMs,
    );
    return program?.fit?.(wanted) ?? wanted;
  };
  const needed = outlasting({});
  const unsuited = whyKeepShortLease(inputs, needed);
  if (unsuited !== null) return { durations: null, summary: unsuited, steps: () => [whereToSetStep(inputs)] };
  const enough = whyDurationsSuffice(inputs, fault, needed);
  if (enough !== null)
    return { durations: null, summary: enough, steps: () => remainingSteps(inputs, prediction) };

  const durations = outlasting(present);
  const warning = nodeBoundLeaderWarning(inputs, durations.leaseMs);
  const summary = joinSentences([
    warning,
    doubtAbout(cause, inputs.around),
    describeAdvisedDurations(fault, durations),
    `But a leader that has lost its lock, as after a freeze, can then work on for up to ${formatSeconds(durations.renewDeadlineMs)}.`,
  ]);
  const steps = () => longerDurationSteps(inputs, prediction, durations, { mayPatch: warning === null });
  return { durations, summary, steps };
}

function longerDurationSteps(
  inputs: RemedyInputs,
  prediction: ReleasePrediction,
  durations: ElectionDurations,
  { mayPatch }: { readonly mayPatch: boolean },
): Steps {
  const { program } = inputs;
  if (program !== null && Object.keys(program.settings).length === 0) return [hardCodedStep(program, inputs)];
  const limitStep = leaseLimitStep(inputs, durations.leaseMs);
  // The policy comes before the longer durations, so that the long lease is never in force without it.
  return [
    slowFailoverStep(inputs, prediction, durations),
    earlyReleaseStep(inputs, prediction, durations),
    inputs.deployed && outageProbeHint(inputs.deployed, program, durations),
    limitStep,
    setDurationsStep(inputs, durations, { mayPatch: mayPatch && limitStep === null }),
    probeStep(inputs, durations.leaseMs),
  ];
}

/** The steps that remain if the durations are long enough. */
function remainingSteps(inputs: RemedyInputs, prediction: ReleasePrediction): Steps {
  const { deployed, program, around } = inputs;
  const durations = presentDurationsOf(inputs);
  const isProbeSuspect = program?.probeAsksApiServer === true || around.probeKill !== null;
  return [
    earlyReleaseStep(inputs, prediction, durations),
    deployed && isProbeSuspect ? outageProbeHint(deployed, program, durations) : null,
  ];
}

function presentDurationsOf(inputs: RemedyInputs): ElectionDurations {
  const { leaseMs, loss } = inputs.around;
  const retryPeriodMs = loss.everyMs ?? usualRetryMs;
  return { leaseMs, renewDeadlineMs: currentRenewDeadlineMs(inputs), retryPeriodMs, ...inputs.present };
}

const passingFaults: readonly LockLossCause[] = [
  'ControlPlaneUnavailable',
  'HolderStalled',
  'Throttled',
  'BlockedByAdmission',
  'Forbidden',
  'Unknown',
];

/** Whether renewals failed or were late for a reason that may pass, so that longer durations could have helped. */
function wasPassingFault(cause: LockLossCause, around: Circumstances): boolean {
  const { loss, end } = around;
  const failure = clearestFailure(around);
  if (!passingFaults.includes(cause) || loss.ending === 'waiting' || loss.client === libraryWithoutDurations)
    return false;
  // Longer durations can help a blocked process too: a partial log may begin after it took the lock, and a candidate's write also times
  // out after half the renew deadline.
  if (loss.ending === 'blocked') {
    const mayHelp = loss.isCandidate !== true || failure?.isAfterRead === true;
    return mayHelp && failure !== null && isTransientFailure(failure) && failure.error !== 'unauthorized';
  }
  if (failure !== null) return cause === 'Unknown' || isTransientFailure(failure);
  if (cause !== 'Unknown') return true;
  if (loss.gaveUpMs !== null) return true;
  return end === null
    ? ['expired', 'paused'].includes(loss.ending)
    : !wasKilledBySignal(end) && end.exitCode !== 0;
}

/** A caveat for longer durations, if the evidence does not show that a leader tried to renew. */
function doubtAbout(cause: LockLossCause, around: Circumstances): string | null {
  const { loss, failures } = around;
  if (loss.ending === 'blocked')
    return failures.some(({ isAfterRead }) => isAfterRead)
      ? null
      : 'A longer lease helps only if the process was leading.';
  if (cause !== 'Unknown' || clearestFailure(around) !== null) return null;
  return 'A longer lease helps only if the leader’s requests failed, and not after a freeze.';
}

function probeStep({ deployed, around }: RemedyInputs, leaseMs: number): RemedyStep | null {
  // A ready standby shows that the probes also pass in a pod that does not lead.
  if (deployed === null || (deployed.workload?.object.status?.readyReplicas ?? 0) > 1) return null;
  return waitingProbeHint(deployed, leaseMs, { hasKilled: around.probeKill !== null });
}

function cpuStep(cause: LockLossCause, { deployed, around }: RemedyInputs): RemedyStep | null {
  const maybeSlow = around.outage === null && (around.failures.every(isUnanswered) || cause === 'Unknown');
  return deployed && maybeSlow ? lowCpuLimitHint(deployed) : null;
}

/**
 * Advises a restart for a program that seems neither to have exited nor to have stood again after client-go gave up. Programs that exit say
 * so in their logs.
 */
function restartIdleStep({ around: { loss, end }, program }: RemedyInputs): RemedyStep | null {
  if (loss.gaveUpMs === null || loss.next !== null || end !== null || loss.client !== 'client-go')
    return null;
  if (loss.hasStoodAgain === true || program?.shrugsOffLoss === true) return null;
  return buildRemedyStep([
    'The log shows no new leader. If the process still runs without standing again, restart it; it must exit or stand again when it loses the lock.',
  ]);
}

const processEnds: readonly LockLossCause[] = ['Crashed', 'OutOfMemory', 'ProbeFailed', 'PodDeleted'];

/**
 * The remedy for a loss that no passing fault caused. If the leader's process ended, or no candidate lives long enough to win, longer
 * durations do not help. Only the wait for the next leader can be shortened.
 */
function remedyAfterEnd(cause: LockLossCause, inputs: RemedyInputs): LockLossRemedy | null {
  const { around, deployed } = inputs;
  const { loss, leaseMs, end } = around;
  const isVacant = loss.next === null && loss.vacantMs !== null;
  // A single restart does not show that the probe kills each new process.
  const mayProbeKill =
    end === null ? cause === 'ProbeFailed' : end.restarts > 1 && end.reason !== 'OOMKilled';
  const hasWaited = processEnds.includes(cause) && loss.releasedMs === null && !mayHaveReleased(around);
  // Candidates whose requests fail could not take a released lock either.
  const release = hasWaited && !around.isBlocked ? releaseAfterEnd(cause, inputs) : null;
  const steps = [
    deployed && mayProbeKill && isVacant ? waitingProbeHint(deployed, leaseMs, { hasKilled: true }) : null,
    deployed && cause === 'ProbeFailed' ? lowCpuLimitHint(deployed) : null,
    release,
  ].filter((each) => each !== null);
  const summary =
    release &&
    'A policy with `deadHolder: {action: Release}` may shorten the wait for the next leader, up to three times in ten minutes.';
  return steps.length === 0 ? null : { durations: null, summary, steps };
}

/** Advises an early release after the leader's process ended. Null if the policy would not release the lock after such an end. */
function releaseAfterEnd(cause: LockLossCause, inputs: RemedyInputs): RemedyStep | null {
  const prediction = predictRelease(inputs);
  const needsPodToEnd = prediction.kind === 'released' && prediction.end === 'pod';
  if (needsPodToEnd && cause !== 'PodDeleted') return null;
  if (inputs.around.end?.exitCode === unprovenExitCode) return null;
  return earlyReleaseStep(inputs, prediction, presentDurationsOf(inputs));
}
