// Prints the failed tests and `N passed, N failed, N skipped` from vitest's JSON reports. Exits with 1 if a run failed or no test passed.
// Arguments: `NAME=EXIT_CODE` for each run, whose report is reports/NAME.json. After a second attempt, the first is in NAME-first.json.
import { existsSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';

function readReport(name) {
  const path = `reports/${name}.json`;
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : null;
}

/** The runs print their failures too, but thousands of lines earlier. */
function printFailures(heading, files) {
  const start = (text) => text.split('\n').slice(0, 8).join('\n').slice(0, 800).replaceAll(/^/gm, '    ');
  for (const { name, message, assertionResults } of files) {
    const title = `${heading} ${relative('.', name)}`;
    if (message) console.log(`${title}\n${start(message)}`);
    for (const { status, fullName, failureMessages } of assertionResults)
      if (status === 'failed') console.log(`${title} > ${fullName}\n${start(failureMessages.join('\n'))}`);
  }
}

function totalsOf(name, code) {
  const [report = null, second] = [readReport(`${name}-first`), readReport(name)].filter(
    (each) => each !== null,
  );
  if (report === null) {
    console.log(`${name}: no tests were run; see what failed before them`);
    return { passed: 0, failed: 1, skipped: 0 };
  }
  const first = report.testResults ?? [];
  const again = second?.testResults ?? [];
  const replaced = first.filter((file) => again.some((each) => each.name === file.name));
  printFailures('FAILED AT THE FIRST ATTEMPT', replaced);
  printFailures('FAILED', [...first.filter((file) => !replaced.includes(file)), ...again]);

  const count = (files, status) =>
    files.flatMap(({ assertionResults }) => assertionResults).filter((each) => each.status === status).length;
  const corrected = (total, status) => total - count(replaced, status) + count(again, status);
  return {
    passed: corrected(report.numPassedTests, 'passed'),
    // A run can fail without a failed test, for example on a lint, type or import error.
    failed: Math.max(corrected(report.numFailedTests, 'failed'), Number(code !== '0')),
    skipped: corrected(report.numPendingTests, 'skipped'),
  };
}

const totals = process.argv.slice(2).map((argument) => totalsOf(...argument.split('=')));
const sum = (what) => totals.reduce((total, each) => total + each[what], 0);
console.log(`${sum('passed')} passed, ${sum('failed')} failed, ${sum('skipped')} skipped`);
process.exitCode = sum('failed') > 0 || sum('passed') === 0 ? 1 : 0;
