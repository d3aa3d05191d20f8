/** The advice on where and how to set a program's durations. Pure. */
import { joinWords } from '../../../text/print/words.ts';
import { whereToEdit } from './deployed.ts';
import type { ElectionDurations } from './durations.ts';
import { isServerSideApplied } from '../../../kube-client/owner.ts';
import { durationOptionsOf, type ProgramProfile } from './programs.ts';
import { changeSettingsCommand, settingChangesFor, type SettingChange } from './settings.ts';
import { buildRemedyStep, type RemedyStep } from './step.ts';
import type { RemedyInputs } from './inputs.ts';
import { containerVariables } from '../candidates/container-settings.ts';

/** The step that sets the advised durations. `mayPatch` is false if the user must decide something first. The step then has no command. */
export function setDurationsStep(
  inputs: RemedyInputs,
  durations: ElectionDurations,
  { mayPatch }: { readonly mayPatch: boolean },
): RemedyStep {
  const { program, deployed, settings, around } = inputs;
  const changes = settingChangesFor(durations, settings, program);
  const place = deployed && whereToEdit(deployed);
  // Changing only the lease or only the deadline does not help, or keeps the program from starting, so a command needs both settings.
  if (program === null && (settings.leaseMs === undefined || settings.renewDeadlineMs === undefined))
    return buildRemedyStep([
      `Look for these durations in the program’s --help or chart, and keep any that is longer already. They are called ${durationOptionsOf(around.loss.client)}.`,
      changes.length > 0 &&
        `The pod sets only ${joinWords(changes.map(({ name }) => name))}, which is not enough.`,
      place,
    ]);
  const command =
    deployed && mayPatch && program?.place === undefined ? changeSettingsCommand(deployed, changes) : null;
  const before = changes.map(({ name, present }) =>
    present?.value ? `${name} from ${present.value}` : name,
  );
  const sentences = [
    command === null
      ? `Set ${assignments(changes)} in ${placeOfSettings(inputs)}.`
      : `Change ${joinWords(before)}, and copy that into your manifests.`,
    command !== null &&
      isServerSideApplied(deployed?.workload?.object) &&
      'Otherwise their next server-side apply fails with a conflict.',
    place,
    chartValues(inputs, durations),
    program !== null &&
      changes.some((each) => each.present === undefined) &&
      'Check that your version has these settings.',
    program === null &&
      settings.retryPeriodMs === undefined &&
      'The pod does not set the retry period, so look for it in the program’s --help.',
    program?.note,
  ];
  return buildRemedyStep(sentences, command);
}

function assignments(changes: readonly SettingChange[]): string {
  return joinWords(
    changes.map(
      ({ name, value, present }) => `${name}=${value}${present?.value ? ` (now ${present.value})` : ''}`,
    ),
  );
}

function chartValues({ program, deployed }: RemedyInputs, durations: ElectionDurations): string | null {
  if (deployed?.owner?.hasChart !== true || program?.place !== undefined) return null;
  return program?.chart === undefined
    ? 'If the chart has no values for them, look for one that adds arguments or variables, such as extraArgs.'
    : `The chart’s values are ${assignments(settingChangesFor(durations, {}, { ...program, settings: program.chart }))}.`;
}

function placeOfSettings({ program, deployed, settings }: RemedyInputs): string {
  const variable = (name: string): string =>
    containerVariables(deployed?.container).findLast((each) => each.name === name)?.value ?? '';
  const name = Object.values(program?.settings ?? {})[0] ?? settings.leaseMs?.name ?? '';
  return (
    program?.place?.(variable) ??
    `the ${name.startsWith('-') ? 'flags' : 'environment'} of ${program?.name ?? 'the pod'}`
  );
}

/** The step that only names the settings, for a user who wants to raise the durations against the advice. */
export function whereToSetStep(inputs: RemedyInputs): RemedyStep | null {
  const names = Object.values(inputs.program?.settings ?? {});
  if (names.length === 0) return null;
  return buildRemedyStep([
    `If you accept that price, the durations come from ${joinWords(names)} in ${placeOfSettings(inputs)}.`,
  ]);
}

/** The step for a program whose durations cannot be configured. */
export function hardCodedStep(program: ProgramProfile, { deployed }: RemedyInputs): RemedyStep {
  const workload = deployed?.workload?.object;
  const replicas = workload === undefined ? null : (workload.spec?.replicas ?? 1);
  const ask = `No flag of ${program.name} sets them, so ask its maintainers for ${durationOptionsOf('client-go')}.`;
  if (replicas !== null && replicas > 1)
    return buildRemedyStep([ask, 'Until then, leave it as it is: it has a standby already.']);
  return buildRemedyStep([
    ask,
    `Until then, a second replica shortens the gap${replicas === null ? ', if it has only one' : ''}.`,
    deployed && whereToEdit(deployed),
  ]);
}
