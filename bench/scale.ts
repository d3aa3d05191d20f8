/**
 * Measures how lockwarden scales with locks and policies. It runs as in its image, on an embedded control plane.
 *
 * The first steps add locks, each with its shared facts. The later ones add policies to the largest number of locks. Each step measures
 * the startup time, idle memory and CPU time, the heap after garbage collection, and takeovers with and without lockwarden. The last step
 * without policies also measures the cost of a watch event, and the recovery after cut connections and after a crash of the API server.
 *
 *   node bench/scale.ts [--locks 1000,10000,100000] [--policies 1000,10000] [--starts 1] [--idle 10] [--takeovers 200] [--events 5]
 *                       [--memory MIB]
 *   node bench/scale.ts --draw     only draws docs/performance-scale.svg, from bench/results/scale.json
 *
 * `--starts` and `--takeovers` are counts per step. `--idle` and `--events` are seconds. A replica has the heap that Node would choose
 * under the memory limit `--memory`. Default: the limit of the manifests, doubled until the replica remembers all locks.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { buildProgram } from '../tools/image/program.ts';
import { root } from '../test/project/style/tree.ts';
import { program } from './support/replica.ts';
import { writeResult } from './support/result.ts';
import { drawChart, type Series } from './support/scale/chart.ts';
import { describeRow } from './support/scale/figures.ts';
import { growPolicies, Locks } from './support/scale/locks.ts';
import { limitFor, renewalsBytes } from './support/scale/memory.ts';
import { measureStep, type Effort, type Row, type ScaleStep } from './support/scale/steps.ts';
import { Testbed } from './support/scale/testbed.ts';

const { values: flags } = parseArgs({
  options: {
    locks: { type: 'string', default: '1000,10000,100000' },
    policies: { type: 'string', default: '1000,10000' },
    starts: { type: 'string', default: '1' },
    idle: { type: 'string', default: '10' },
    takeovers: { type: 'string', default: '200' },
    events: { type: 'string', default: '5' },
    memory: { type: 'string' },
    draw: { type: 'boolean', default: false },
  },
});
const countsIn = (list: string): readonly number[] =>
  list
    .split(',')
    .filter((each) => each !== '')
    .map(Number);
const effort: Effort = {
  starts: Number(flags.starts),
  idleSeconds: Number(flags.idle),
  takeovers: Number(flags.takeovers),
  eventSeconds: Number(flags.events),
};
/** LIMIT: this many locks can be taken over in a second or two, so a few rounds are enough. */
const dueMax = 250;

async function measure(testbed: Testbed): Promise<Series> {
  const locks = new Locks(testbed.client, dueMax);
  const rowOf = async (step: Omit<ScaleStep, 'limitMiB'>): Promise<Row> => {
    const limitMiB = flags.memory === undefined ? limitFor(locks.count) : Number(flags.memory);
    const row = await measureStep(testbed, locks, { ...step, limitMiB }, effort);
    process.stdout.write(`${describeRow(row)}\n`);
    return row;
  };
  const series = { locks: [] as Row[], policies: [] as Row[] };
  const lockCounts = countsIn(flags.locks);
  for (const count of lockCounts) {
    await locks.grow(count);
    series.locks.push(await rowOf({ policies: 0, disturbs: count === lockCounts.at(-1) }));
  }
  for (const count of countsIn(flags.policies)) {
    await growPolicies(testbed.client, series.policies.at(-1)?.policies ?? 0, count);
    series.policies.push(await rowOf({ policies: count, disturbs: false }));
  }
  return series;
}

if (!flags.draw) {
  const bytes = renewalsBytes();
  process.stdout.write(`renewals add ${bytes.toFixed(0)} bytes to the heap of a lock\n`);
  await buildProgram(program);
  const testbed = await Testbed.open();
  try {
    await writeResult('scale', { effort, renewalsBytes: bytes, ...(await measure(testbed)) });
  } finally {
    await testbed.close();
  }
}
const stored = JSON.parse(await readFile(join(root, 'bench/results/scale.json'), 'utf8')) as Series;
process.stdout.write(`${await drawChart(stored)}\n`);
