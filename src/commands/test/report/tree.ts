/** Formats the results of policy tests for the terminal, as a tree of suites, tests and steps. */
import type { TextStyler } from '../../../text/print/terminal.ts';
import { printable, escapeCiCommands } from '../../../text/print/text.ts';
import { padToWidth, textWidth } from '../../../text/print/width.ts';
import { describeVerdict, messagesOf, type StepOutcome } from '../outcome.ts';
import type { StepResult } from '../play.ts';
import { countTests, type SuiteResult, type TestResult } from '../result.ts';

const indent = ' '.repeat(11);
/** LIMIT: leaves lockwarden's messages of at most 1,024 characters whole. */
const textMax = 1_100;

export function treeReportOf(
  suites: readonly SuiteResult[],
  tookMs: number,
  paint: TextStyler,
  untested: readonly string[] = [],
): string {
  const lines = suitesToShow(suites).flatMap((suite) => [...suiteLines(suite, paint), '']);
  const { passed, failed } = countTests(suites);
  const counts =
    failed === 0
      ? paint('green', `${passed} passed`)
      : `${paint('red', `${failed} failed`)}, ${passed} passed`;
  const took = tookMs < 1_000 ? `${Math.round(tookMs)} ms` : `${(tookMs / 1_000).toFixed(1)} s`;
  // The last line repeats the result, because a long report scrolls the first off the screen.
  const tests = suites.flatMap((suite) => suite.tests);
  const causes = [...new Set(tests.flatMap(({ cause }) => cause ?? []))].map((cause) =>
    escapeCiCommands(`The cluster decided the result: ${printable(cause, textMax)}.`),
  );
  const head = [
    `${counts} in ${took}`,
    ...causes,
    ...untested.map((each) => escapeCiCommands(`${printable(each, textMax)}.`)),
  ];
  return [...head, '', ...lines.map(escapeCiCommands), `${nextStep(tests, untested)}\n`].join('\n');
}

/** Leaves out the suites in which all is well. A single test is always shown, so that `--run NAME` says what its steps got. */
function suitesToShow(suites: readonly SuiteResult[]): readonly SuiteResult[] {
  const { passed, failed } = countTests(suites);
  return passed + failed === 1 ? suites : suites.filter(({ tests }) => tests.some(needsAttention));
}

/** Whether a test failed, or passed although a check could not be evaluated. */
function needsAttention({ passed, steps }: TestResult): boolean {
  return !passed || steps.some(({ outcome }) => outcome.failure !== undefined);
}

function nextStep(tests: readonly TestResult[], untested: readonly string[]): string {
  const failures = tests.filter(({ passed }) => !passed);
  if (failures.length === 0 && untested.length > 0)
    return 'All passed, but what is named at the top is NOT tested. Next: check its namespace and its `match` or `lock`, or add tests.';
  if (failures.length === 0) return 'All passed.';
  const ofSuites = failures.filter(({ cause }) => cause === undefined).length;
  if (ofSuites === 0)
    return 'Some FAILED because of the cluster. Next: remove the cause that is named at the top.';
  const which = ofSuites === failures.length ? '' : ' of the tests that also fail without --cluster';
  return `Some FAILED. Next: correct the policy or the expectation${which}; --run NAME repeats one test.`;
}

function* suiteLines({ name, path, tests }: SuiteResult, paint: TextStyler): Generator<string> {
  yield `${paint('bold', escapeCiCommands(printable(name, textMax)))} ${paint('dim', printable(path, textMax))}`;
  for (const test of tests) {
    const isLast = test === tests.at(-1);
    yield `${isLast ? '└─' : '├─'} ${titleOf(test, paint)}`;
    for (const line of testLines(test, printable(path, textMax), paint))
      yield `${isLast ? '  ' : '│ '} ${line}`.trimEnd();
  }
}

function titleOf({ test, passed, coveredBy, scale }: TestResult, paint: TextStyler): string {
  const title = `${passed ? paint('green', 'ok') : paint('red', 'FAILED')} ${printable(test.name, textMax)}`;
  const notes = (coveredBy ?? ['excluded']).map((note) => printable(note, textMax));
  if (scale !== 1) notes.push(`in ${scale.toFixed(2)} of its time`);
  return notes.length === 0 ? title : `${title}${paint('dim', ` (${notes.join(', ')})`)}`;
}

function* testLines({ test, why, steps }: TestResult, path: string, paint: TextStyler): Generator<string> {
  const width = steps.reduce((widest, step) => Math.max(widest, textWidth(labelOf(step))), 0);
  const skipped = test.steps.length - steps.length;
  for (const step of steps) {
    const { outcome } = step;
    const label = `   ${padToWidth(labelOf(step), width)}  `;
    if (step.passed) {
      yield paint('dim', `${label}${describeVerdict(outcome)}${noteOn(step)}`);
      if (outcome.failure !== undefined) yield `${indent}${printable(outcome.failure, textMax)}`;
      continue;
    }
    yield `${label}${paint('red', 'not as expected')}`;
    yield paint('green', `${indent}- expected: ${describeVerdict(step.expect)}`);
    yield paint('red', `${indent}+ got:      ${describeVerdict(outcome)}`);
    for (const message of messagesOf(outcome)) yield `${indent}${printable(message, textMax)}`;
    if (step.expect.kind === 'allow' && (outcome.kind === 'audit' || outcome.kind === 'warn'))
      yield `${indent}${passingHint(outcome)}`;
    yield paint('dim', `${indent}at ${path}:${step.line}`);
    if (skipped > 0) yield paint('dim', `   ${skipped} more not played`);
  }
  if (why === null) return;
  yield `   ${paint('red', printable(why, textMax))}`;
  yield paint('dim', `   at ${path}:${test.line}`);
}

/** Explains why `expect: allow` fails for a write that passes, and says what to write instead. */
function passingHint({ kind, reasons: [reason] }: StepOutcome): string {
  const how = kind === 'audit' ? 'lockwarden records it' : 'with a warning';
  return `The write passes, but ${how}. If that is right, write: expect: { ${kind}: ${reason ?? 'REASON'} }`;
}

function noteOn({ expect, outcome }: StepResult): string {
  if (outcome.skippedWebhook === true) return ' (lockwarden is not asked)';
  return outcome.kind === expect.kind ? '' : ' (the record was checked offline)';
}

function labelOf({ at, actor, action }: StepResult): string {
  return `${formatStepTime(at).padStart(6)}  ${printable(`${actor.name} ${action}`, textMax)}`;
}

/** Formats the time of a step, such as `5s`, `1m30s`, `2d` or `250ms`. */
export function formatStepTime(ms: number): string {
  if (ms > 0 && ms < 1_000) return `${ms}ms`;
  const parts = [
    `${Math.floor(ms / 86_400_000)}d`,
    `${Math.floor(ms / 3_600_000) % 24}h`,
    `${Math.floor(ms / 60_000) % 60}m`,
    `${(ms % 60_000) / 1_000}s`,
  ];
  return ms === 0 ? '0s' : parts.filter((part) => parseFloat(part) > 0).join('');
}
