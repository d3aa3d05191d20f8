/**
 * Runs the search by hand, and prints the shortest counterexamples:
 *
 *     node test/search/run.ts --stranger 5 --honest 1 --waits 0 --faults 0 [--kind ConfigMap] [--identities UUID] [--found] [--max 10]
 */
import { parseArgs } from 'node:util';

import { lockKinds } from '../../src/core/lock.ts';
import { builtInDefaults } from '../../src/core/settings.ts';
import { describeStory, search } from './search.ts';
import { identityForms } from './writes.ts';

const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values } = parseArgs({
  options: {
    stranger: text('3'),
    honest: text('1'),
    waits: text('1'),
    faults: text('0'),
    kind: text('Lease'),
    identities: text('pod and UUID'),
    found: { type: 'boolean', default: false },
    max: text('10'),
  },
});

function count(name: 'stranger' | 'honest' | 'waits' | 'faults' | 'max'): number {
  if (!/^\d+$/.test(values[name])) throw new Error(`--${name} needs a whole number`);
  return Number(values[name]);
}

function choice<T extends string>(name: 'kind' | 'identities', choices: readonly T[]): T {
  const chosen = choices.find((each) => each === values[name]);
  if (chosen === undefined) throw new Error(`--${name} needs one of: ${choices.join(', ')}`);
  return chosen;
}

const { states, counterexamples, excused } = await search(
  {
    kind: choice('kind', lockKinds),
    identities: choice('identities', identityForms),
    leaderPod: values.found ? 'found' : 'seen',
    settings: builtInDefaults,
  },
  { stranger: count('stranger'), honest: count('honest'), waits: count('waits'), faults: count('faults') },
  count('max'),
);
for (const [name, story] of excused) console.log(`Documented exception (${name}), ${describeStory(story)}\n`);
for (const story of counterexamples) console.log(`${describeStory(story)}\n`);
const cpuS = Math.round(process.cpuUsage().user / 1e6);
console.log(`${states} states, ${counterexamples.length} counterexamples, ${cpuS} s of processor time`);
process.exitCode = counterexamples.length === 0 ? 0 : 1;
