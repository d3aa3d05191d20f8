/**
 * Runs policy tests without a cluster. Each test runs with the best and worst cases of request latency and of the API server's rounding of
 * timestamps to seconds. A test whose result differs between these cases fails, because it would be flaky on a real cluster.
 */
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../runtime/clock.ts';
import { describeVerdict } from '../outcome.ts';
import { hasTestPassed, TestStepRunner, type ExecutedTestSteps } from '../play.ts';
import { testResultOf, type SuiteResult, type TestResult } from '../result.ts';
import type { Suite } from '../suite.ts';
import type { Test } from '../test-case.ts';
import { OfflineCluster, type TimingVariation } from './cluster.ts';
import { earlyReleaseModels } from '../seams.ts';

/** LIMIT: the latency of a busy cluster, including retries. */
const latencyMs = 250;
/**
 * LIMIT: a test may run faster than real time only if it still passes when requests are delayed by this much. A real cluster with longer
 * delays counts as too slow.
 */
export const toleratedDelayMs = 500;
const scaleStep = 1.25;

/** The timing in which each step happens exactly when the test file says. */
export const punctual: TimingVariation = { phaseMs: 500, delaysMs: [0] };

/**
 * The two extreme timings. Both start just before a whole second, and delay every other request into the next one. Stamps have whole
 * seconds, so a renewal then looks as old, or as young, as it possibly can. Decisions are monotonic in that age, so a result that holds at
 * both extremes also holds between them.
 */
const oddDelayed: TimingVariation = { phaseMs: 990, delaysMs: [0, latencyMs] };
const evenDelayed: TimingVariation = { phaseMs: 990, delaysMs: [latencyMs, 0] };

/** The phases with which a sped-up test is tried, each with all the delays below, because its steps do not fall on whole seconds. */
const scaledPhasesMs = [0, 200, 400, 600, 800, 990];
const scaledDelaysMs = [
  [toleratedDelayMs, 0],
  [0, toleratedDelayMs],
  [toleratedDelayMs, toleratedDelayMs, 0, 0],
  [0, 0, toleratedDelayMs, toleratedDelayMs],
];

export async function runSuiteOffline(
  suite: Suite,
  clock: Pick<Clock, 'monotonicMs'>,
  signal?: AbortSignal,
): Promise<SuiteResult> {
  const tests: TestResult[] = [];
  for (const test of suite.tests) {
    // A test never yields to the event loop, which would keep Ctrl-C waiting.
    if (signal !== undefined) await setImmediate(undefined, { signal });
    const startedMs = clock.monotonicMs();
    const played = await playExtremes(test, suite);
    tests.push(testResultOf({ ...played, test, scale: 1, tookMs: clock.monotonicMs() - startedMs }, suite));
  }
  return { ...suite, tests };
}

/**
 * Plays a test with both extreme timings. If either extreme fails, reports a run without latency, which is easier to understand. A test
 * that passes only without latency fails as flaky.
 */
async function playExtremes(test: Test, suite: Suite): Promise<ExecutedTestSteps> {
  const first = await playOnce(test, suite, oddDelayed);
  const worst = hasTestPassed(first) ? await playOnce(test, suite, evenDelayed) : first;
  if (hasTestPassed(worst)) return first;
  const usual = await playOnce(test, suite, punctual);
  if (!hasTestPassed(usual)) return usual;

  const number = worst.steps.length;
  const outcomes = [usual.steps[number - 1], worst.steps[number - 1]]
    .map((step) => (step === undefined ? 'nothing' : describeVerdict(step.outcome)))
    .join(', or ');
  const why = `step ${number} hangs on fractions of a second: ${outcomes}; move it by a second or two`;
  return { ...usual, why };
}

/**
 * The smallest factor, from `minimum` up to 1, at which the test still passes offline despite delays. The timing of lockwarden and the API
 * server does not scale, so a test cannot be sped up at will.
 */
export async function smallestScaleOf(test: Test, suite: Suite, minimum: number): Promise<number> {
  for (let scale = minimum; scale < 1; scale *= scaleStep)
    if (await isStable(test, suite, scale)) return scale;
  return 1;
}

async function isStable(test: Test, suite: Suite, scale: number): Promise<boolean> {
  for (const phaseMs of scaledPhasesMs)
    for (const delaysMs of scaledDelaysMs)
      for (const isSplit of [false, true])
        if (!hasTestPassed(await playOnce(test, suite, { phaseMs, delaysMs, isSplit }, scale))) return false;
  return true;
}

export async function playOnce(
  test: Test,
  suite: Suite,
  variation: TimingVariation,
  scale = 1,
): Promise<ExecutedTestSteps> {
  const [EarlyRelease] = await earlyReleaseModels.load();
  const cluster = new OfflineCluster(test.lock, suite, variation, EarlyRelease ? new EarlyRelease() : null);
  return new TestStepRunner(test, cluster, scale).play();
}
