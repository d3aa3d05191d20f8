/** The cure for a lost election. It seldom depends on the cause: longer durations outlast a fault, and an early release takes their price away. Pure. */
import { seconds } from '../../core/message.ts';
import { at, listAt, textAt } from '../../locks/json.ts';
import { openShiftPrefix } from '../../policy/built-in.ts';
import { listed } from '../../print/words.ts';
import type { Circumstances } from '../circumstances.ts';
import type { Cause, Loss } from '../evidence.ts';
import { isTimeout, tellingFailure } from '../failed-requests.ts';
import { isPassing } from '../failure.ts';
import { podKey, timeAt, wasKilled } from '../pod-facts.ts';
import { deployedOf, type Candidate, type Deployed } from './deployed.ts';
import { describeDurations, durationsFor, faultLengthOf, outlastMaxMs, type Durations } from './durations.ts';
import { obstacleToRelease, releaseStep, type RemedyStep } from './early-release.ts';
import { aloneHint, cpuHint, offSwitchOf, probeHint, stillGuards } from './pod-hints.ts';
import { clientWithoutDurations, optionsOf, programOf, type Program } from './programs.ts';
import {
  changeCommand,
  changesFor,
  durationSettingsOf,
  electingContainerOf,
  presentDurations,
  type DurationSettings,
} from './settings.ts';

/** docs/diagnose.md describes the keys. */
export interface Remedy {
  /** Null if longer ones would not have helped. */
  readonly durations: Durations | null;
  /** The durations in words, with the fault that they outlast. */
  readonly summary: string | null;
  readonly steps: readonly RemedyStep[];
}

/** The parts of a cluster that a remedy names. */
export interface Site {
  readonly ownNamespace: string;
  readonly candidateOf: (loss: Loss) => Candidate | null;
  /** The lease that a lock has now. */
  readonly leaseMsOf: (lock: string) => number | null;
}

interface Subject {
  readonly around: Circumstances;
  readonly ownNamespace: string;
  readonly deployed: Deployed | null;
  readonly program: Program | null;
  readonly settings: DurationSettings;
  readonly obstacle: string | null;
}

/** LIMIT: with an early release, the retry period decides the failover. Without one the lease does, and client-go's default writes half as much. */
const [releasedRetryMs, usualRetryMs] = [1_000, 2_000];

export function remedyOf(cause: Cause, around: Circumstances, site: Site): Remedy | null {
  const subject = subjectOf(around, site);
  const { program, settings, obstacle } = subject;
  const { loss } = around;
  const past = pastDurations(subject);
  const leaseMs = Math.max(site.leaseMsOf(loss.lock) ?? 0, past.leaseMs ?? 0);
  const present = { ...past, ...(leaseMs > 0 && { leaseMs }), ...presentDurations(settings) };
  const fault = faultLengthOf(around, past);
  const isEndless = loss.ending === 'blocked' && fault.ms > outlastMaxMs;
  if (!wasFault(cause, around) || isEndless) {
    const steps = stepsAfterEnd(cause, subject);
    return steps.length === 0 ? null : { durations: null, summary: null, steps };
  }
  const wanted = durationsFor(fault, present, obstacle === null ? releasedRetryMs : usualRetryMs);
  const durations = program?.fit?.(wanted) ?? wanted;
  const steps = [
    ...durationSteps(subject, durations),
    ...hintsFor(cause, subject, durations),
    ...idleSteps(around),
  ];
  const sentences = [doubtAbout(cause, around), describeDurations(fault, durations, past)];
  return { durations, summary: sentences.filter((each) => each !== null).join(' '), steps };
}

function subjectOf(around: Circumstances, { ownNamespace, candidateOf }: Site): Subject {
  const { loss } = around;
  const candidate = candidateOf(loss);
  const deployed =
    candidate &&
    deployedOf(candidate, loss.container ?? electingContainerOf(candidate.pod) ?? around.end?.container);
  const program = programOf(loss.lock.split('/')[2] ?? '', loss.client, textAt(deployed?.container, 'image'));
  const settings = durationSettingsOf(deployed?.container, program);
  return {
    around,
    ownNamespace,
    deployed,
    program,
    settings,
    obstacle: obstacleToRelease(loss.lock, program, deployed),
  };
}

/** SOURCE: https://github.com/openshift/library-go/blob/master/pkg/config/leaderelection/leaderelection.go */
const openShiftDurations = { leaseMs: 137_000, renewDeadlineMs: 107_000 };

/** The durations at the time of the loss. The workload may have been changed since, as by this very remedy. */
function pastDurations({ around: { loss }, deployed, program }: Subject): Partial<Durations> {
  const usual = loss.lock.includes(`/${openShiftPrefix}`) ? openShiftDurations : {};
  const createdMs = timeAt(deployed?.pod, 'metadata', 'creationTimestamp') ?? 0;
  const isLoser = podKey(deployed?.pod) === loss.pod && createdMs <= loss.atMs;
  const name = textAt(deployed?.container, 'name');
  const container = listAt(deployed?.pod, 'spec', 'containers').find(
    (each) => isLoser && textAt(each, 'name') === name,
  );
  return {
    ...(loss.leaseMs === null ? usual : { leaseMs: loss.leaseMs }),
    ...presentDurations(durationSettingsOf(container, program)),
  };
}

const faults: readonly Cause[] = [
  'ControlPlaneUnavailable',
  'HolderStalled',
  'Throttled',
  'BlockedByAdmission',
  'Forbidden',
  'Unknown',
];

/** Whether renewals failed or were late, for a reason that may pass by itself. */
function wasFault(cause: Cause, around: Circumstances): boolean {
  const { loss, end } = around;
  const failure = tellingFailure(around);
  if (!faults.includes(cause) || loss.ending === 'waiting' || loss.client === clientWithoutDurations)
    return false;
  // A part of a log may begin after its process took the lock. A candidate's write gets half the deadline too.
  if (loss.ending === 'blocked') {
    const mayHelp = loss.isCandidate !== true || failure?.isAfterRead === true;
    return mayHelp && failure !== null && isPassing(failure) && failure.error !== 'unauthorized';
  }
  if (failure !== null) return cause === 'Unknown' || isPassing(failure);
  if (cause !== 'Unknown') return true;
  if (loss.gaveUpMs !== null) return true;
  return end === null ? ['expired', 'paused'].includes(loss.ending) : !wasKilled(end) && end.exitCode !== 0;
}

/** The condition under which longer durations help, if the evidence does not show that a leader tried to renew. */
function doubtAbout(cause: Cause, { loss, failures, end }: Circumstances): string | null {
  if (loss.ending === 'blocked')
    return failures.some(({ isAfterRead }) => isAfterRead)
      ? null
      : 'This helps only if the process was leading.';
  const isUnseen = cause === 'Unknown' && failures.length === 0 && loss.gaveUpMs === null && end === null;
  return isUnseen ? 'This helps only if the leader was alive, and not after a crash.' : null;
}

function durationSteps(subject: Subject, durations: Durations): readonly RemedyStep[] {
  const { program, deployed, obstacle, ownNamespace, around } = subject;
  const { leaseMs } = durations;
  if (program !== null && Object.keys(program.settings).length === 0) {
    const off = offSwitchOf(deployed, program) ?? '';
    const text = `No flag of ${program.name} sets them, so ask its maintainers for ${optionsOf('client-go')}. Until then, a second replica shortens the gap. Or run one replica with the strategy Recreate and ${off}. ${stillGuards}`;
    return [{ text, command: null }];
  }
  const price = `After a crash, or a rollout without a release, the next leader then waits up to ${seconds(leaseMs)}`;
  if (obstacle !== null)
    return [settingStep(subject, durations), { text: `${price}; ${obstacle}.`, command: null }];
  const release = releaseStep({ lock: around.loss.lock, deployed, ownNamespace, ...durations });
  const text =
    release === null
      ? `${price}.`
      : `${price}. The next step removes that price, but a frozen leader or a lost node still costs the whole lease.`;
  return [settingStep(subject, durations), { text, command: null }, ...(release === null ? [] : [release])];
}

function settingStep({ program, deployed, settings, around }: Subject, durations: Durations): RemedyStep {
  const changes = changesFor(durations, settings, program);
  const options = optionsOf(around.loss.client);
  // One of the two alone helps nothing, or keeps the program from starting.
  if (program === null && (settings.leaseMs === undefined || settings.renewDeadlineMs === undefined)) {
    const found = changes.map(({ name }) => name);
    const seen = found.length === 0 ? '' : ` The pod sets only ${listed(found)}, which is not enough.`;
    const text = `Look for these durations in the program’s --help or chart, and keep any that is longer already. They are called ${options}.${seen}`;
    return { text, command: null };
  }
  if (changes.every(({ value, present }) => value === present?.value))
    return { text: 'The workload has these durations now.', command: null };
  const command = deployed && program?.place === undefined ? changeCommand(deployed, changes) : null;
  const assignments = changes.map(
    ({ name, value, present }) => `${name}=${value}${present?.value ? ` (now ${present.value})` : ''}`,
  );
  const before = changes.map((each) =>
    each.present?.value ? `${each.name} from ${each.present.value}` : each.name,
  );
  const isVariable = changes.every(({ name }) => !name.startsWith('-'));
  const place =
    program?.place ?? `the ${isVariable ? 'environment' : 'flags'} of ${program?.name ?? 'the pod'}`;
  const sentences = [
    command === null
      ? `Set ${listed(assignments)} in ${place}.`
      : `Change ${listed(before)}, and copy that into your chart or manifests.`,
    program !== null &&
      changes.some((each) => each.present === undefined) &&
      'Check that your version has these settings.',
    program === null &&
      settings.retryPeriodMs === undefined &&
      'The pod does not set the retry period, so look for it in the program’s --help.',
    program?.note ?? false,
  ];
  return { text: sentences.filter((each) => each !== false).join(' '), command };
}

function hintsFor(
  cause: Cause,
  { deployed, program, around }: Subject,
  { leaseMs }: Durations,
): readonly RemedyStep[] {
  if (deployed === null) return [];
  // A standby that runs shows that the probe does not depend on leading.
  const hasStandby = Number(at(deployed.workload?.object, 'status', 'readyReplicas')) > 1;
  const isFixed = program !== null && Object.keys(program.settings).length === 0;
  const hints = [
    around.outage === null && (around.failures.every(isTimeout) || cause === 'Unknown')
      ? cpuHint(deployed)
      : null,
    hasStandby || isFixed ? null : probeHint(deployed, leaseMs, around.probeKill !== null),
    isFixed ? null : aloneHint(deployed, program),
  ];
  return hints.filter((each) => each !== null);
}

/** Some programs neither exit nor stand again when their client has given up. The others say in their last words that they exit. */
function idleSteps({ loss, end }: Circumstances): readonly RemedyStep[] {
  if (loss.gaveUpMs === null || loss.next !== null || end !== null || loss.client !== 'client-go') return [];
  const text =
    'The log shows no new leader. If the process still runs without standing again, restart it; it must exit or stand again when it loses the lock.';
  return [{ text, command: null }];
}

const ends: readonly Cause[] = ['Crashed', 'OutOfMemory', 'ProbeFailed', 'PodDeleted'];

/** The process has ended, or no candidate lives long enough. Only the wait for the next leader can be shortened. */
function stepsAfterEnd(
  cause: Cause,
  { around, deployed, obstacle, ownNamespace }: Subject,
): readonly RemedyStep[] {
  const { loss, leaseMs, end } = around;
  const retryPeriodMs = loss.everyMs ?? usualRetryMs;
  const isVacant = loss.next === null && loss.vacantMs !== null;
  // A single restart shows no loop.
  const wasProbed = end === null ? cause === 'ProbeFailed' : end.restarts > 1 && end.reason !== 'OOMKilled';
  const hasWaited = ends.includes(cause) && loss.releasedMs === null && loss.ending !== 'replaced';
  const steps = [
    deployed && wasProbed && isVacant ? probeHint(deployed, leaseMs, true) : null,
    deployed && cause === 'ProbeFailed' ? cpuHint(deployed) : null,
    hasWaited && obstacle === null
      ? releaseStep({ lock: loss.lock, deployed, ownNamespace, leaseMs, retryPeriodMs })
      : null,
  ];
  return steps.filter((each) => each !== null);
}
