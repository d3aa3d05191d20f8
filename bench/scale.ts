/**
 * Measures how lockwarden scales with locks and policies. It runs as in its image, on an embedded control plane.
 *
 * Each step measures the startup time, idle memory, heap after garbage collection, takeover latency with and without lockwarden, and the
 * time to resynchronise after cut connections and after an API server crash. The largest step also measures the cost of a watch event
 * and of counting a policy's locks. The results are extrapolated to 5,000 nodes and 100,000 locks.
 *
 *   node bench/scale.ts [--locks 100,316,1000,3162,10000] [--policies 0,1,10,100,1000] [--policy-locks 1000]
 *                       [--starts 3] [--idle 10] [--takeovers 300] [--events 15]
 *   node bench/scale.ts --draw     only extrapolates and draws docs/performance-scale.svg, from bench/results/scale.json
 *
 * `--starts` and `--takeovers` are counts per step. `--idle` and `--events` are seconds. A series with an empty list keeps its stored
 * results.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { buildProgram } from '../tools/image/program.ts';
import { root } from '../test/style/tree.ts';
import { program } from './support/replica.ts';
import { writeResult } from './support/result.ts';
import { clusterCost, describeCost, largeCluster } from './support/scale/cost.ts';
import { describeLargestStep, describeRow, figuresOf } from './support/scale/figures.ts';
import { Testbed } from './support/scale/testbed.ts';
import { growPolicies, Locks } from './support/scale/locks.ts';
import { drawChart } from './support/scale/chart.ts';
import {
  measureLargestStep,
  measureStep,
  type LargestStep,
  type Effort,
  type Row,
} from './support/scale/steps.ts';

const { values: flags } = parseArgs({
  options: {
    locks: { type: 'string', default: '100,316,1000,3162,10000' },
    policies: { type: 'string', default: '0,1,10,100,1000' },
    'policy-locks': { type: 'string', default: '1000' },
    starts: { type: 'string', default: '3' },
    idle: { type: 'string', default: '10' },
    takeovers: { type: 'string', default: '300' },
    events: { type: 'string', default: '15' },
    draw: { type: 'boolean', default: false },
  },
});
const stepsIn = (list: string): readonly number[] =>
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

interface Result {
  readonly locks: readonly Row[];
  readonly policies: readonly Row[];
  /** Null: no series of locks was measured. */
  readonly atMost: LargestStep | null;
}

async function withTestbed<T>(work: (testbed: Testbed, locks: Locks) => Promise<T>): Promise<T> {
  const testbed = await Testbed.open();
  try {
    return await work(testbed, new Locks(testbed.client, dueMax));
  } finally {
    await testbed.close();
  }
}

function printRow(row: Row): Row {
  process.stdout.write(`${describeRow(row)}\n`);
  return row;
}

function measureLocks(steps: readonly number[]): Promise<Pick<Result, 'locks' | 'atMost'>> {
  return withTestbed(async (testbed, locks) => {
    const rows: Row[] = [];
    let atMost: LargestStep | null = null;
    for (const count of steps) {
      await locks.grow(count);
      const [row, more] = await measureStep(testbed, locks, 0, effort, {
        restarts: true,
        andThen: (replica, idle) =>
          count === steps.at(-1)
            ? measureLargestStep(testbed, replica, locks, { busy: idle.busy, seconds: effort.eventSeconds })
            : Promise.resolve(null),
      });
      rows.push(printRow(row));
      atMost = more;
    }
    return { locks: rows, atMost };
  });
}

function measurePolicies(steps: readonly number[]): Promise<readonly Row[]> {
  return withTestbed(async (testbed, locks) => {
    await locks.grow(Number(flags['policy-locks']));
    const rows: Row[] = [];
    let present = 0;
    for (const count of steps) {
      await growPolicies(testbed.client, present, count);
      present = count;
      const [row] = await measureStep(testbed, locks, count, effort, {
        restarts: false,
        andThen: () => Promise.resolve(null),
      });
      rows.push(printRow(row));
    }
    return rows;
  });
}

/** A series that is left out keeps its stored results. */
async function measure(): Promise<Result> {
  await buildProgram(program);
  const [lockSteps, policySteps] = [stepsIn(flags.locks), stepsIn(flags.policies)];
  const before = lockSteps.length === 0 || policySteps.length === 0 ? await storedResult() : null;
  const ofLocks = lockSteps.length > 0 ? await measureLocks(lockSteps) : before;
  const ofPolicies = policySteps.length > 0 ? await measurePolicies(policySteps) : before?.policies;
  return { locks: ofLocks?.locks ?? [], atMost: ofLocks?.atMost ?? null, policies: ofPolicies ?? [] };
}

/** The results of the last run. They are empty if there was none. */
async function storedResult(): Promise<Result> {
  const nothing = '{"locks":[],"policies":[],"atMost":null}';
  const text = await readFile(join(root, 'bench/results/scale.json'), 'utf8').catch(() => nothing);
  return JSON.parse(text) as Result;
}

const { locks, policies, atMost } = flags.draw ? await storedResult() : await measure();
const figures = atMost === null || locks.length < 2 ? null : figuresOf(locks, atMost);
const cost = figures === null ? null : clusterCost(figures, largeCluster);
if (!flags.draw) await writeResult('scale', { effort, locks, policies, atMost, figures, cost });
if (atMost !== null) process.stdout.write(`${describeLargestStep(atMost)}\n`);
if (cost !== null) process.stdout.write(`${describeCost(cost).join('\n')}\n`);
process.stdout.write(`${await drawChart({ locks, policies })}\n`);
