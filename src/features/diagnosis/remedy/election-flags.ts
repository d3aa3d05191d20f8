/** Reads from a pod's command-line flags and environment variables whether its leader election is turned on. Pure. */
import type { Container, Pod } from '../../../kube-client/objects.ts';
import { containersOf } from '../../../kube-client/pod-reports.ts';
import { commandLineFlagsOfContainer, envVarsOfContainer } from './settings.ts';

interface LeaderElectOnOffFlag {
  readonly isOn: boolean;
  /** The flag or environment variable as the pod's spec has it, such as `--leader-elect=false`. */
  readonly text: string;
}

/**
 * Matches the names of flags and variables that turn leader election on or off, such as `--enable-leader-election` and
 * `LEADER_ELECTION_DISABLE`. Names are lower-cased and stripped of dashes, dots and underscores before matching.
 */
const switchName = /^(?:enable|(disable|no))?leaderelect(?:ion)?(?:enabled?|(disabled?))?$/;

/** Returns the flag or variable that turns the election on in any container, or else one that turns it off; null if none does. */
export function findLeaderElectFlagInPod(pod: Pod): LeaderElectOnOffFlag | null {
  const flags = containersOf(pod).flatMap((container) => decidingFlagOf(container) ?? []);
  return flags.find(({ isOn }) => isOn) ?? flags[0] ?? null;
}

/**
 * Returns the setting that decides whether a container's leader election is on. A flag overrides an environment variable, and a later flag
 * overrides an earlier flag.
 */
function decidingFlagOf(container: Container): LeaderElectOnOffFlag | null {
  const last = [...envVarsOfContainer(container), ...commandLineFlagsOfContainer(container)].findLast(
    ({ name }) => meaningOf(name) !== null,
  );
  // `--leader-elect false` is ambiguous: Go ignores the argument after a boolean flag, but other languages take it as the value.
  if (last === undefined || last.word?.offset === 0) return null;
  const { name, value } = last;
  const isTrue = /^(?:true|1)$/i.test(value) || (value === '' && name.startsWith('-'));
  // A value other than true, false, 1 or 0 leaves it unknown whether the election is on. Such a value may refer to another object, as in
  // `$(ELECT)`.
  if (!isTrue && !/^(?:false|0)$/i.test(value)) return null;
  return { isOn: isTrue === (meaningOf(name) === 'on'), text: value === '' ? name : `${name}=${value}` };
}

function meaningOf(name: string): 'on' | 'off' | null {
  const match = switchName.exec(name.toLowerCase().replaceAll(/[-_.]/g, ''));
  return match && ((match[1] ?? match[2]) === undefined ? 'on' : 'off');
}
