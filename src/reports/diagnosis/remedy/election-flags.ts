/** Reads from a pod's flags and variables whether its election is turned on. Pure. */
import type { Container, Pod } from '../../../api-server/objects.ts';
import { commandLineFlagsOfContainer, envVarsOfContainer } from './settings.ts';

export interface LeaderElectOnOffFlag {
  readonly isOn: boolean;
  /** The flag or variable as the pod has it, such as `--leader-elect=false`. */
  readonly text: string;
}

/** Matches names without their dashes, dots and underscores, such as `--enable-leader-election` and `LEADER_ELECTION_DISABLE`. */
const switchName = /^(?:enable|(disable|no))?leaderelect(?:ion)?(?:enabled?|(disabled?))?$/;

/** The flag that turns the election on in any container, or else the one that turns it off. Null if the pod's spec does not tell. */
export function findLeaderElectFlagInPod({ spec }: Pod): LeaderElectOnOffFlag | null {
  const flags = (spec?.containers ?? []).flatMap((container) => decidingFlagOf(container) ?? []);
  return flags.find(({ isOn }) => isOn) ?? flags[0] ?? null;
}

/** A flag overrides a variable, and a later flag an earlier one. */
function decidingFlagOf(container: Container): LeaderElectOnOffFlag | null {
  const last = [...envVarsOfContainer(container), ...commandLineFlagsOfContainer(container)].findLast(
    ({ name }) => meaningOf(name) !== null,
  );
  // Go does not take the next argument for the value of a boolean flag, but other languages do.
  if (last === undefined || last.word?.offset === 0) return null;
  const { name, value } = last;
  const isTrue = /^(?:true|1)$/i.test(value) || (value === '' && name.startsWith('-'));
  // The value may come from another object, as in `$(ELECT)`.
  if (!isTrue && !/^(?:false|0)$/i.test(value)) return null;
  return { isOn: isTrue === (meaningOf(name) === 'on'), text: value === '' ? name : `${name}=${value}` };
}

function meaningOf(name: string): 'on' | 'off' | null {
  const match = switchName.exec(name.toLowerCase().replaceAll(/[-_.]/g, ''));
  return match && ((match[1] ?? match[2]) === undefined ? 'on' : 'off');
}
