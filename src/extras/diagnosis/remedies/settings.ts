/** Reads the durations from a container's settings, and builds the commands that change them. Pure. */
import type { Container, Pod } from '../../../kube-client/objects.ts';
import { containersOf } from '../../../kube-client/pod-reports.ts';
import { parseDurationMs } from '../../../policy/duration.ts';
import { quoteForShell } from '../../../text/print/shell.ts';
import {
  workloadCommand,
  patchContainerCommand,
  type ContainerPatch,
  type DeployedCandidate,
} from './deployed.ts';
import type { ElectionDurations } from './durations.ts';
import type { ProgramProfile, DurationUnit } from './programs.ts';
import {
  containerFlags,
  containerVariables,
  type ContainerSetting,
} from '../candidates/container-settings.ts';

export type DurationSettings = Readonly<Partial<Record<keyof ElectionDurations, ContainerSetting>>>;

const keys = ['leaseMs', 'renewDeadlineMs', 'retryPeriodMs'] as const;

const meanings: Readonly<Record<keyof ElectionDurations, RegExp>> = {
  leaseMs: /leaseduration/,
  renewDeadlineMs: /renew(?:al)?(?:deadline|duration)/,
  retryPeriodMs: /retryperiod/,
};

const election = /leader|(?<!s)elect/i;

/**
 * Whether a setting's name says that it is the duration `key`. A program has other leases and retries too, so the name must mention leader
 * election, or be nothing but the duration's name.
 */
function means(key: keyof ElectionDurations, name: string): boolean {
  const letters = name.toLowerCase().replaceAll(/[^a-z]/g, '');
  const rest = letters.replace(meanings[key], '');
  return rest !== letters && (election.test(name) || /^(?:lease)?(?:seconds|ms)?$/.test(rest));
}

/** Finds the flag or variable that sets each duration in a container. The last occurrence counts, and a flag overrides a variable. */
export function findDurationSettings(
  container: Container | null | undefined,
  program: ProgramProfile | null,
): DurationSettings {
  const all = [...containerVariables(container), ...containerFlags(container)];
  return program === null
    ? guessedSettings(all)
    : lastOfEach(all, (key, { name }) => name.replace(/^-+/, '--') === program.settings[key]);
}

function lastOfEach(
  all: readonly ContainerSetting[],
  isFor: (key: keyof ElectionDurations, setting: ContainerSetting) => boolean,
): DurationSettings {
  return Object.fromEntries(keys.map((key) => [key, all.findLast((each) => isFor(key, each))]));
}

/**
 * Guesses the settings of an unrecognised program from their names. A generic name such as `--retry-period` needs caution: it may pace
 * other work, which the advice must not change.
 */
function guessedSettings(all: readonly ContainerSetting[]): DurationSettings {
  const named = keys.filter((key) => all.some(({ name }) => means(key, name) && election.test(name)));
  const mayBePlain = (key: keyof ElectionDurations): boolean => named.length < 2 && !named.includes(key);
  const settings = lastOfEach(
    all,
    (key, each) =>
      means(key, each.name) && unitOf(each) !== null && (election.test(each.name) || mayBePlain(key)),
  );
  // No election library would accept a retry period that is not below the deadline, so it is an unrelated setting.
  const { retryPeriodMs = 0, renewDeadlineMs = Infinity } = configuredDurations(settings);
  return retryPeriodMs < renewDeadlineMs
    ? settings
    : Object.fromEntries(Object.entries(settings).filter(([key]) => key !== 'retryPeriodMs'));
}

/** The container whose settings mention leader election; undefined unless exactly one does. */
export function electingContainerName(pod: Pod): string | undefined {
  const elects = (container: Container): boolean =>
    [...containerVariables(container), ...containerFlags(container)].some(
      ({ name }) => /leader.?elect/i.test(name) || means('leaseMs', name),
    );
  const [only, ...others] = containersOf(pod).filter(elects);
  return others.length > 0 ? undefined : only?.name;
}

/**
 * Guesses the unit of a setting from its value and its name. Null if the value is no duration or number, as when it comes from a ConfigMap.
 */
function unitOf({ name, value }: ContainerSetting): DurationUnit | null {
  if (parseDurationMs(value) !== null) return 'duration';
  if (!/^\d+$/.test(value)) return null;
  return /(?:ms|millis\w*)$/i.test(name) || Number(value) >= 1_000 ? 'milliseconds' : 'seconds';
}

export function configuredDurations(settings: DurationSettings): Partial<ElectionDurations> {
  const entries = keys.flatMap((key) => {
    const setting = settings[key];
    const unit = setting && unitOf(setting);
    if (setting === undefined || unit == null) return [];
    const ms = parseDurationMs(setting.value) ?? Number(setting.value) * (unit === 'seconds' ? 1_000 : 1);
    return [[key, ms] as const];
  });
  return Object.fromEntries(entries);
}

export interface SettingChange {
  readonly name: string;
  readonly value: string;
  readonly present: ContainerSetting | undefined;
}

/**
 * Lists the names and values that set these durations. A setting is included only if the container has it already, or programs.ts lists it.
 */
export function settingChangesFor(
  durations: ElectionDurations,
  settings: DurationSettings,
  program: ProgramProfile | null,
): readonly SettingChange[] {
  return keys.flatMap((key) => {
    const present = settings[key];
    const name = present?.name ?? program?.settings[key];
    if (name === undefined) return [];
    const unit = (present && unitOf(present)) ?? program?.unit ?? 'duration';
    const seconds = Math.ceil(durations[key] / 1_000);
    const values = { duration: `${durations[key] / 1_000}s`, seconds, milliseconds: durations[key] };
    return { name, value: String(values[unit]), present };
  });
}

/** Builds the kubectl commands that change the settings. Null if the user must make the change by hand. */
export function changeSettingsCommand(
  deployed: DeployedCandidate,
  changes: readonly SettingChange[],
): string | null {
  const { flags = [], variables = [] } = Object.groupBy(changes, ({ name }) =>
    name.startsWith('-') ? 'flags' : 'variables',
  );
  const patch = flagChanges(deployed.container, flags);
  const setEnv = workloadCommand(deployed, 'set env');
  if (patch === null || setEnv === null) return null;
  const assignments = variables.map(({ name, value }) => quoteForShell(`${name}=${value}`));
  const container = quoteForShell(deployed.container?.name ?? '');
  return [
    ...(flags.length === 0 ? [] : [patchContainerCommand(deployed, patch)]),
    ...(variables.length === 0 ? [] : [`${setEnv} -c ${container} ${assignments.join(' ')}`]),
  ].join('\n');
}

/** The JSON Patch operations that set the flags; null if a new flag cannot be added safely. */
function flagChanges(
  container: Container | null,
  flags: readonly SettingChange[],
): readonly ContainerPatch[] | null {
  const words = new Map<string, string>();
  const added: string[] = [];
  // Values are replaced from the end of each argument, so that earlier offsets stay valid.
  const offsetOf = ({ present }: SettingChange): number => present?.word?.offset ?? 0;
  for (const { name, value, present } of flags.toSorted((a, b) => offsetOf(b) - offsetOf(a))) {
    if (present?.word === undefined) added.push(`${name}=${value}`);
    else {
      const { path, text, offset } = present.word;
      const word = words.get(path) ?? text;
      words.set(path, `${word.slice(0, offset)}${value}${word.slice(offset + present.value.length)}`);
    }
  }
  // A new flag is appended only to a list that already has flags. After a shell script the shell would swallow the flag, and as the first
  // argument it would replace the image's default arguments.
  const list = container?.args?.length ? 'args' : 'command';
  const isBesideFlags = container?.[list]?.some((word) => /^--[\w.-]+(?:=|$)/.test(word)) ?? false;
  if (added.length > 0 && !isBesideFlags) return null;
  return [
    ...[...words]
      .map(([path, value]) => ({ op: 'replace' as const, path, value }))
      .sort((a, b) => a.path.localeCompare(b.path)),
    ...added.map((value) => ({ op: 'add' as const, path: `${list}/-`, value })),
  ];
}
