// Prints the times of each phase, the slowest files, the failed tests and `N passed, N failed, N skipped` from vitest's JSON reports.
// Exits with 1 if a run failed or no test passed.
// Arguments: `NAME=EXIT_CODE` for each run, whose report is reports/NAME.json.
import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';

/** @typedef {Record<`num${'Passed' | 'Failed' | 'Pending'}Tests`, number> & { testResults?: import('vitest/node').JsonTestResult[] }} Report */

/** @param {string} name */
function readReport(name) {
  const path = `reports/${name}.json`;
  /** @type {unknown} */
  const report = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : null;
  return /** @type {Report | null} */ (report);
}

/**
 * The runs print their failures too, but thousands of lines earlier.
 * @param {Report['testResults']} files
 */
function printFailures(files = []) {
  /** @param {string} text */
  const start = (text) => text.split('\n').slice(0, 8).join('\n').slice(0, 800).replaceAll(/^/gm, '    ');
  for (const { name, message, assertionResults, status: ofFile } of files) {
    const title = `FAILED ${relative('.', name)}`;
    const hasFailedTest = assertionResults.some(({ status }) => status === 'failed');
    // The report has no message for a hook that fails within `describe`.
    if (message || (ofFile === 'failed' && !hasFailedTest))
      console.log(`${title}\n${start(message || 'a hook has failed; see the output of its run')}`);
    for (const { status, fullName, failureMessages } of assertionResults)
      if (status === 'failed')
        console.log(`${title} > ${fullName}\n${start(failureMessages?.join('\n') ?? '')}`);
  }
}

/** @param {number} seconds */
const column = (seconds) => `${String(Math.round(seconds)).padStart(6)} s`;

function printPhases() {
  const rows = readFileSync('reports/phases.tsv', 'utf8').trim().split('\n');
  const phases = rows
    .map((row) => row.split('\t'))
    .map(([name = '', seconds, cpu]) => ({ name, seconds: Number(seconds), cpu: Number(cpu) }));
  /** @param {'seconds' | 'cpu'} what */
  const total = (what) => phases.reduce((sum, each) => sum + each[what], 0);
  console.log('    time     CPU  phase');
  for (const { name, seconds, cpu } of [
    ...phases,
    { name: 'in all', seconds: total('seconds'), cpu: total('cpu') },
  ])
    console.log(`${column(seconds)}${column(cpu)}  ${name}`);
}

/** @param {string[]} names */
function printSlowest(names) {
  const files = names
    .flatMap((name) => readReport(name)?.testResults ?? [])
    .map(({ name, startTime, endTime }) => ({
      name: relative('.', name),
      seconds: (endTime - startTime) / 1000,
    }));
  console.log('the 20 slowest files, from their first test to their last:');
  for (const { name, seconds } of files.sort((a, b) => b.seconds - a.seconds).slice(0, 20))
    console.log(`${column(seconds)}  ${name}`);
}

/**
 * @param {string} name
 * @param {string | undefined} code
 */
function totalsOf(name, code) {
  const report = readReport(name);
  if (report === null) {
    console.log(`${name}: no tests were run; see what failed before them`);
    return { passed: 0, failed: 1, skipped: 0 };
  }
  printFailures(report.testResults);
  // The unit tests of `npm test` run again later, with all their cases, and count only then.
  const repeated = (name === 'tests' ? (report.testResults ?? []) : [])
    .filter((file) => !file.name.includes('/test/smoke/'))
    .flatMap((file) => file.assertionResults);
  /** @param {string} status */
  const repeatedWith = (status) => repeated.filter((each) => each.status === status).length;
  return {
    passed: report.numPassedTests - repeatedWith('passed'),
    // A run can fail without a failed test, for example on a lint, type or import error.
    failed: Math.max(report.numFailedTests, Number(code !== '0')),
    skipped: report.numPendingTests - repeatedWith('skipped'),
  };
}

const runs = process.argv.slice(2).map((argument) => argument.split('='));
printPhases();
printSlowest(runs.map(([name = '']) => name));
const totals = runs.map(([name = '', code]) => totalsOf(name, code));
/** @param {'passed' | 'failed' | 'skipped'} what */
const sum = (what) => totals.reduce((total, each) => total + each[what], 0);
console.log(`${sum('passed')} passed, ${sum('failed')} failed, ${sum('skipped')} skipped`);
process.exitCode = sum('failed') > 0 || sum('passed') === 0 ? 1 : 0;
