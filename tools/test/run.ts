/**
 * `npm test`, and with `--all`, `npm run test:all`. Lint and types are checked while the tests run, and a failure of one does not hide
 * the others. Further arguments go to vitest. If they name files, those run instead of the usual ones.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { parseCLI } from 'vitest/node';
import { messageOf } from '../../src/errors.ts';
import { findGo } from '../../src/sandbox/go-program.ts';
import { clientGo } from '../../test/support/control-plane.ts';
import { failedFiles, forgetFailures, keepFirstReport, mayRunAgain } from './second-attempt.ts';
import { allTests, needsGo, quickTests } from './selection.ts';

async function passes(command: string, args: readonly string[]): Promise<boolean> {
  const [code] = (await once(spawn(command, args, { stdio: 'inherit' }), 'exit')) as [number | null];
  return code === 0;
}

async function check(): Promise<Record<string, boolean>> {
  const types = await passes('npm', ['run', '-s', 'typecheck']);
  return { types, lint: await passes('npm', ['run', '-s', 'lint']) };
}

/** Resolves to the reason why Go cannot be used, or to null. */
function problemWithGo(): Promise<string | null> {
  return findGo(clientGo, {}).then(() => null, messageOf);
}

const isAll = process.argv[2] === '--all';
const args = process.argv.slice(isAll ? 3 : 2);
const namesFiles = parseCLI(['vitest', 'run', ...args]).filter.length > 0;
const chosen = namesFiles ? [] : (isAll ? allTests : quickTests)();
const problem = await problemWithGo();
const skipped = problem === null ? [] : chosen.filter(needsGo);
const running = chosen.filter((path) => !skipped.includes(path));

async function test(): Promise<boolean> {
  forgetFailures();
  if (await passes('vitest', ['run', ...running, ...args])) return true;
  const failed = failedFiles();
  if (!isAll || !mayRunAgain(failed)) return false;
  console.log(`A second attempt, one file at a time: ${failed.join(', ')}`);
  keepFirstReport();
  return passes('vitest', ['run', ...failed, '--no-file-parallelism']);
}

const [checks, tests] = await Promise.all([check(), test()]);

if (skipped.length > 0) {
  console.log(
    `These tests were skipped, because they run programs that are written in Go. ${problem ?? ''}.`,
  );
  for (const path of skipped) console.log(`  ${path}`);
}
const results = Object.entries({ ...checks, tests });
console.log(results.map(([name, isPassed]) => `${name}: ${isPassed ? 'passed' : 'FAILED'}`).join(', '));
process.exitCode = results.every(([, isPassed]) => isPassed) ? 0 : 1;
