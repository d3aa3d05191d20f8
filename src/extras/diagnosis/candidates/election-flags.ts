/** Reads from a pod's flags and variables whether its election is turned on. Pure. */
import type { Container, Pod } from '../../../kube-client/objects.ts';
import { containersOf } from '../../../kube-client/pod-reports.ts';
import { containerFlags, containerVariables } from './container-settings.ts';

interface ElectionFlag {
  readonly isOn: boolean;
  /** As the pod's spec has it, such as `--leader-elect=false`. */
  readonly text: string;
}

/** Matches names such as `--enable-leader-election` and `LEADER_ELECTION_DISABLE`, in lower case and without punctuation. */
const switchName = /^(?:enable|(disable|no))?leaderelect(?:ion)?(?:enabled?|(disabled?))?$/;

/** Finds the flag or variable that turns a pod's election on or off. If its containers disagree, one that turns it on wins. */
export function findElectionFlag(pod: Pod): ElectionFlag | null {
  const flags = containersOf(pod).flatMap((container) => decidingFlagOf(container) ?? []);
  return flags.find(({ isOn }) => isOn) ?? flags[0] ?? null;
}

/**
 * The setting that decides in one container; null if there is none, or its value is unclear. A flag overrides a variable, and a later flag
 * an earlier one.
 */
function decidingFlagOf(container: Container): ElectionFlag | null {
  const last = [...containerVariables(container), ...containerFlags(container)].findLast(
    ({ name }) => meaningOf(name) !== null,
  );
  // `--leader-elect false` is ambiguous: Go ignores the argument after a boolean flag, but other languages take it as the value.
  const isValueSeparate = last?.word?.offset === 0;
  if (last === undefined || isValueSeparate) return null;
  const { name, value } = last;
  const isTrue = /^(?:true|1)$/i.test(value) || (value === '' && name.startsWith('-'));
  // Any other value may refer to another object, as in `$(ELECT)`.
  if (!isTrue && !/^(?:false|0)$/i.test(value)) return null;
  return { isOn: isTrue === (meaningOf(name) === 'on'), text: value === '' ? name : `${name}=${value}` };
}

function meaningOf(name: string): 'on' | 'off' | null {
  const match = switchName.exec(name.toLowerCase().replaceAll(/[-_.]/g, ''));
  if (match === null) return null;
  const negation = match[1] ?? match[2];
  return negation === undefined ? 'on' : 'off';
}
