/**
 * `npm test`, and with `--all`, `npm run test:all`. Lint and types are checked while the tests run, and a failure of one does not hide
 * the others. Further arguments go to vitest. If they name files, those run instead of the usual ones.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { parseCLI } from 'vitest/node';
import { messageOf } from '../../src/runtime/errors.ts';
import { findGo } from '../../src/commands/start/sandbox/go-program.ts';
import { clientGo } from '../../test/support/control-plane.ts';
import { allTests, needsGo, quickTests } from './selection.ts';

async function passes(command: string, args: readonly string[]): Promise<boolean> {
  const child = spawn(command, args, { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code === 0;
}

/** Resolves to the reason why Go cannot be used, or to null. */
function problemWithGo(): Promise<string | null> {
  return findGo(clientGo, {}).then(() => null, messageOf);
}

const isAll = process.argv[2] === '--all';
const args = process.argv.slice(isAll ? 3 : 2);
const namesFiles = parseCLI(['vitest', 'run', ...args]).filter.length > 0;
const chosen = namesFiles ? [] : (isAll ? allTests : quickTests)();
if (!isAll && !namesFiles) process.env['LOCKWARDEN_QUICK'] = '1';
// Many tests start the command from its source, and this cache halves the time of each start.
process.env['NODE_COMPILE_CACHE'] ??= resolve('node_modules/.cache/node');
const problem = await problemWithGo();
const skipped = problem === null ? [] : chosen.filter(needsGo);
const running = chosen.filter((path) => !skipped.includes(path));

// The linter, which checks types too, ends before the unit tests do, so it does not slow the elections that follow them.
const [isClean, tests] = await Promise.all([
  passes('npm', ['run', '-s', 'lint']),
  passes('vitest', ['run', ...running, ...args]),
]);

if (skipped.length > 0) {
  console.log(
    `These tests were skipped, because they run programs that are written in Go. ${problem ?? ''}.`,
  );
  for (const path of skipped) console.log(`  ${path}`);
}
const results = Object.entries({ 'lint and types': isClean, tests });
console.log(results.map(([name, isPassed]) => `${name}: ${isPassed ? 'passed' : 'FAILED'}`).join(', '));
process.exitCode = results.every(([, isPassed]) => isPassed) ? 0 : 1;
