/** Formats the results of policy tests as JSON. Times are in milliseconds, and line numbers refer to the suite's file. */
import { apiVersion } from '../../../policy/api.ts';
import { formatData } from '../../../text/print/data.ts';
import { describeVerdict } from '../outcome.ts';
import type { StepResult } from '../play.ts';
import { countTests, type SuiteResult, type TestResult } from '../result.ts';
import type { TestStep } from '../test-case.ts';

export function jsonReportOf(results: readonly SuiteResult[], tookMs: number): string {
  const suites = results.map(({ name, path, tests }) => ({ name, path, tests: tests.map(testReport) }));
  const { passed, failed } = countTests(results);
  const report = { apiVersion, kind: 'LockTestReport', passed, failed, tookMs: Math.round(tookMs), suites };
  return formatData(report, 'json');
}

function testReport(result: TestResult): object {
  const { test, passed, why, cause, steps: played, coveredBy, scale, tookMs } = result;
  const { name, line, lock } = test;
  const steps = test.steps.map((step, index) => stepReport(step, played[index]));
  return {
    name,
    line,
    passed,
    why,
    ...(cause !== undefined && { cause }),
    lock,
    coveredBy,
    scale,
    tookMs: Math.round(tookMs),
    steps,
  };
}

function stepReport(step: TestStep, played: StepResult | undefined): object {
  return {
    line: step.line,
    atMs: step.at,
    actor: step.actor.name,
    action: step.action,
    expected: describeVerdict(step.expect),
    got: played === undefined ? null : describeVerdict(played.outcome),
    passed: played?.passed ?? null,
    message: played?.outcome.message ?? played?.outcome.failure ?? null,
  };
}
