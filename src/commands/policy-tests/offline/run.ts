/**
 * Runs tests offline, with the extremes of request delay and stamp rounding. If the result depends on them, the test would be
 * flaky on a real cluster, so it fails.
 */
import type { Clock } from '../../../runtime/clock.ts';
import { describeVerdict } from '../outcome.ts';
import { hasTestPassed, TestStepRunner, type ExecutedTestSteps } from '../play.ts';
import { testResultOf, type SuiteResult, type TestResult } from '../result.ts';
import type { Suite } from '../suite.ts';
import type { Test } from '../test-case.ts';
import { OfflineCluster, type TimingVariation } from './cluster.ts';

/** LIMIT: the latency of a request on a busy cluster, including retries. */
const latencyMs = 250;
/** LIMIT: a shortened test must give the same result with delays up to this. */
export const toleratedRequestDelayMs = 500;
const scaleStep = 1.25;

/** No delays: the timing that the reader of a test has in mind. */
const punctual: TimingVariation = { phaseMs: 500, delaysMs: [0] };

/**
 * The two extreme timings start just before a whole second, and delay every other request into the next second.
 * That makes a renewal look as old, or as young, as the whole seconds in `managedFields` allow.
 * Decisions are monotonic in that age, so a result that holds at both extremes also holds between them.
 */
const oddDelayed: TimingVariation = { phaseMs: 990, delaysMs: [0, latencyMs] };
const evenDelayed: TimingVariation = { phaseMs: 990, delaysMs: [latencyMs, 0] };

/** The times of scaled tests are not whole seconds, so they need more variations. */
const scaledPhasesMs = [0, 200, 400, 600, 800, 990];
const scaledDelaysMs = [
  [toleratedRequestDelayMs, 0],
  [0, toleratedRequestDelayMs],
  [toleratedRequestDelayMs, toleratedRequestDelayMs, 0, 0],
  [0, 0, toleratedRequestDelayMs, toleratedRequestDelayMs],
];

export async function runSuiteOffline(suite: Suite, clock: Pick<Clock, 'monotonicMs'>): Promise<SuiteResult> {
  const tests: TestResult[] = [];
  for (const test of suite.tests) {
    const startedMs = clock.monotonicMs();
    const played = await playExtremes(test, suite);
    tests.push(testResultOf({ ...played, test, scale: 1, tookMs: clock.monotonicMs() - startedMs }, suite));
  }
  return { ...suite, tests };
}

/** Plays a test with both extreme timings. If one fails, the run without delays is reported. */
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
 * The smallest time scale, from `minimum` up, at which the test passes despite delays; 1 if there is none. The timing of lockwarden and
 * the API server does not scale, so a test cannot be shortened at will.
 */
export async function smallestPassingTimeScale(test: Test, suite: Suite, minimum: number): Promise<number> {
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

function playOnce(
  test: Test,
  suite: Suite,
  variation: TimingVariation,
  scale = 1,
): Promise<ExecutedTestSteps> {
  return new TestStepRunner(test, new OfflineCluster(test.lock, suite, variation), scale).play();
}
