/** The cure for a lost election. It seldom depends on the cause: longer durations outlast a fault, and an early release takes their price away. Pure. */
import { seconds } from '../../core/message.ts';
import { at, listAt, textAt } from '../../locks/json.ts';
import { listed } from '../../print/words.ts';
import type { Circumstances } from '../circumstances.ts';
import type { Cause, Loss } from '../evidence.ts';
import { tellingFailure, wasKilled } from '../failed-requests.ts';
import { isPassing } from '../failure.ts';
import { podKey, timeAt } from '../pod-facts.ts';
import { deployedOf, type Candidate, type Deployed } from './deployed.ts';
import { describeDurations, durationsFor, faultLengthOf, outlastMaxMs, type Durations } from './durations.ts';
import { obstacleToRelease, releaseStep, type RemedyStep } from './early-release.ts';
import { aloneHint, cpuHint, offSwitchOf, probeHint, stillGuards } from './pod-hints.ts';
import { clientWithoutDurations, optionsOf, programOf, type Program } from './programs.ts';
import {
  changeCommand,
  changesFor,
  durationSettingsOf,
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
  const present = { ...past, ...presentDurations(settings) };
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
  return { durations, summary: describeDurations(fault, durations, past), steps };
}

function subjectOf(around: Circumstances, { ownNamespace, candidateOf }: Site): Subject {
  const { loss } = around;
  const candidate = candidateOf(loss);
  const deployed = candidate && deployedOf(candidate, loss.container);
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

/** The durations at the time of the loss. The workload may have been changed since, as by this very remedy. */
function pastDurations({ around: { loss }, deployed, program }: Subject): Partial<Durations> {
  const createdMs = timeAt(deployed?.pod, 'metadata', 'creationTimestamp') ?? 0;
  const isLoser = podKey(deployed?.pod) === loss.pod && createdMs <= loss.atMs;
  const name = textAt(deployed?.container, 'name');
  const container = listAt(deployed?.pod, 'spec', 'containers').find(
    (each) => isLoser && textAt(each, 'name') === name,
  );
  return {
    ...(loss.leaseMs !== null && { leaseMs: loss.leaseMs }),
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

function durationSteps(subject: Subject, durations: Durations): readonly RemedyStep[] {
  const { program, deployed, obstacle, ownNamespace, around } = subject;
  const { leaseMs } = durations;
  if (program !== null && Object.keys(program.settings).length === 0) {
    const off = offSwitchOf(deployed, program) ?? '';
    const text = `No flag of ${program.name} sets them, so ask its maintainers for ${optionsOf('client-go')}. Until then, a second replica shortens the gap. Or run one replica with the strategy Recreate and ${off}. ${stillGuards}`;
    return [{ text, command: null }];
  }
  const price =
    obstacle === null
      ? releaseStep({ lock: around.loss.lock, deployed, ownNamespace, ...durations })
      : {
          text: `After a crash, the next leader then waits up to ${seconds(leaseMs)}; ${obstacle}.`,
          command: null,
        };
  return [settingStep(subject, durations), price];
}

function settingStep({ program, deployed, settings, around }: Subject, durations: Durations): RemedyStep {
  const changes = changesFor(durations, settings, program);
  const options = optionsOf(around.loss.client);
  // One of the two alone helps nothing, or keeps the program from starting.
  if (program === null && (settings.leaseMs === undefined || settings.renewDeadlineMs === undefined)) {
    const seen = deployed?.container == null ? '' : 'Its pod does not set all of them. ';
    return {
      text: `${seen}Look for them in the program’s --help or chart. They are called ${options}.`,
      command: null,
    };
  }
  if (changes.every(({ value, present }) => value === present?.value))
    return { text: 'The workload has these durations now.', command: null };
  const command = deployed && program?.place === undefined ? changeCommand(deployed, changes) : null;
  const assignments = changes.map(
    ({ name, value, present }) => `${name}=${value}${present?.value ? ` (now ${present.value})` : ''}`,
  );
  const owner = program === null ? 'the pod' : program.name;
  const place = program?.place === undefined ? '' : `, in ${program.place}`;
  const now = listed(changes.map(({ present }) => present?.value ?? '').filter((value) => value !== ''));
  const sentences = [
    command === null
      ? `Give ${owner} ${listed(assignments)}${place}.`
      : `Set them${now === '' ? '' : ` (now ${now})`}, and copy the change into your chart or manifests.`,
    program !== null &&
      changes.some(({ present }) => present === undefined) &&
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
    cause === 'Unknown' || cause === 'HolderStalled' ? cpuHint(deployed) : null,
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
  const wasProbed =
    cause === 'ProbeFailed' || (isVacant && end !== null && end.restarts > 1 && end.reason !== 'OOMKilled');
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
