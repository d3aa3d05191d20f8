/** Runs the search by hand, and prints the shortest counterexamples. */
import { parseArgs } from 'node:util';

import { lockKinds } from '../../src/core/lock.ts';
import { builtInDefaults } from '../../src/core/settings.ts';
import { describeStory, search } from './search.ts';
import { describeProgram } from './story.ts';
import type { Setup } from './world.ts';
import { identityForms } from './writes.ts';

const usage = `Usage: node test/search/run.ts [FLAGS]

  --stranger N       writes of the thief (default 2)
  --honest N         writes of the leader and the candidate (default 1)
  --waits N          waits of 4 or 12 s (default 0)
  --faults N         lost writes, slow lookups, late watches, late facts and restarts (default 0)
  --kind KIND        ${lockKinds.join(', ')} (default Lease)
  --identities FORM  ${identityForms.join(', ')} (default "pod and UUID")
  --person           the thief is a person with kubectl, and not a pod of the leader's program
  --kubeconfig       the pods write with the person's kubeconfig
  --found            no replica saw the leader take the lock
  --new              begin before the lock exists
  --moving           each renewal also moves the acquire time
  --max N            stop after so many counterexamples (default 10)

The defaults take about a second. Each further step takes five to fifty times as long.`;

const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({
  options: {
    stranger: text('2'),
    honest: text('1'),
    waits: text('0'),
    faults: text('0'),
    kind: text('Lease'),
    identities: text('pod and UUID'),
    person: { type: 'boolean', default: false },
    kubeconfig: { type: 'boolean', default: false },
    found: { type: 'boolean', default: false },
    new: { type: 'boolean', default: false },
    moving: { type: 'boolean', default: false },
    max: text('10'),
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  console.log(usage);
  process.exit(0);
}

function count(name: 'stranger' | 'honest' | 'waits' | 'faults' | 'max'): number {
  if (!/^\d+$/.test(values[name])) throw new Error(`--${name} needs a whole number`);
  return Number(values[name]);
}

function choice<T extends string>(name: 'kind' | 'identities', choices: readonly T[]): T {
  const chosen = choices.find((each) => each === values[name]);
  if (chosen === undefined) throw new Error(`--${name} needs one of: ${choices.join(', ')}`);
  return chosen;
}

const setup: Setup = {
  kind: choice('kind', lockKinds),
  identities: choice('identities', identityForms),
  leaderPod: values.found ? 'found' : 'seen',
  settings: builtInDefaults,
  thief: values.person ? 'person' : 'stranger',
  ...(values.kubeconfig && { hasKubeconfig: true }),
  ...(values.new && { isNew: true }),
  ...(values.moving && { movesAcquireTime: true }),
};
const depth = {
  stranger: count('stranger'),
  honest: count('honest'),
  waits: count('waits'),
  faults: count('faults'),
};
const { states, counterexamples, excused } = await search(setup, depth, count('max'));
const program = describeProgram(setup);
for (const [name, story] of excused)
  console.log(`Documented (${name}). ${program}, ${describeStory(story)}\n`);
for (const story of counterexamples) console.log(`${program}, ${describeStory(story)}\n`);
const cpuS = Math.round(process.cpuUsage().user / 1e6);
console.log(`${states} states, ${counterexamples.length} counterexamples, ${cpuS} s of processor time`);
process.exitCode = counterexamples.length === 0 ? 0 : 1;
