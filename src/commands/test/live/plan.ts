/**
 * Plans `test --cluster`: each test's stage (its own namespaces and policies), its speed, and which tests run together. Planning runs the
 * tests offline, which keeps the CPU busy, so no test may run on the cluster meanwhile.
 */
import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { smallestScaleOf } from '../offline/run.ts';
import { testResultOf } from '../result.ts';
import type { Suite } from '../suite.ts';
import { unseenFailureOf, whyStageDiffers } from './rehearsal.ts';
import type { LiveTestResult, TestAttempt } from './retry.ts';
import { stageOf, type Stage } from './stage.ts';

/** A test that is ready to play on a cluster, with its stage and its speed. */
export interface Job extends TestAttempt {
  readonly suite: Suite;
  readonly stage: Stage;
}

/** LIMIT: the tests of several suites play in rounds of this many. More save little time, and delay the steps on a small machine. */
const roundSize = 16;

interface Plan {
  readonly jobs: readonly Job[];
  /** The failures of the tests that are not played: they cannot pass on a stage, or they fail in a way that a client cannot see. */
  readonly unfit: readonly LiveTestResult[];
}

/** Gives each test a stage and the highest speed that it tolerates, or fails it if playing it would prove nothing. */
export async function liveTestPlanOf(
  suite: Suite,
  attempts: readonly TestAttempt[],
  signal: AbortSignal,
): Promise<Plan> {
  const jobs: Job[] = [];
  const unfit: LiveTestResult[] = [];
  for (const { test, scale } of attempts) {
    // Offline runs never yield to the event loop, which would keep Ctrl-C waiting.
    await setImmediate(undefined, { signal });
    const stage = stageOf(test, suite, () => randomBytes(5).toString('hex'));
    const why = await whyStageDiffers(test, suite, stage);
    const failure = why === null ? await unseenFailureOf(test, suite) : { steps: [], why };
    if (failure === null) jobs.push({ suite, test, stage, scale: await smallestScaleOf(test, suite, scale) });
    else unfit.push({ ...testResultOf({ ...failure, test, scale: 1, tookMs: 0 }, suite), delayMs: 0 });
  }
  return { jobs, unfit };
}

/** Splits jobs into rounds. A round lasts as long as its longest job, so jobs of similar length play together. */
export function roundsOf(jobs: readonly Job[]): readonly (readonly Job[])[] {
  const waiting = jobs.toSorted((a, b) => lengthOf(b) - lengthOf(a));
  const rounds: Job[][] = [];
  while (waiting.length > 0) rounds.push(waiting.splice(0, roundSize));
  return rounds;
}

/** How long the steps of the longest job take, in milliseconds. */
export function durationOf(jobs: readonly Job[]): number {
  return Math.max(...jobs.map(lengthOf));
}

function lengthOf({ test: { start, steps }, scale }: Job): number {
  return ((start?.renewedMs ?? 0) + (steps.at(-1)?.at ?? 0)) * scale;
}
